// Reads the keys, the history and the leases of a keyspace. Lives for one request.
#pragma once

#include "kahuna/keyspace/layout.h"

namespace kahuna::keyspace {

class View {
 public:
  explicit View(Records& records);
  bool exists() const { return root_.status.id != 0 && !root_.is_destroyed; }
  const Root& root() const { return root_; }

  // Whether a restore has skipped the revision.
  bool is_skipped(int64_t revision) const;

  struct Entry {
    std::string key;
    Mark mark;
  };
  struct Scan {
    std::vector<Entry> entries;
    std::string next;  // the first key that was not looked at; empty: none is left
  };
  // The keys that existed at a revision that is not compacted. Looks at `most` keys.
  Scan scan(const Keys& keys, int64_t revision, size_t most);
  // The key's last change, which may be a deletion.
  Mark newest(std::string_view key);
  // With its value. The change must exist. Only a shared place needs the key.
  Pair pair_at(Place place, std::string_view key, Mark* mark = nullptr);

  Lease lease(int64_t id);
  // Ascending from the key `from` on.
  std::vector<std::string> keys_of(int64_t lease, std::string_view from, size_t most);

  // A page each.
  void read_events(const Request& request, Reply& reply);
  void read_lease_keys(const Request& request, Reply& reply);
  void read_leases(const Request& request, Reply& reply);

 protected:
  std::string name(Shelf shelf, std::string_view rest = {}) const;
  std::string change_name(Place place, std::string_view key) const;
  // `place`, or the first place after the jumps in which it lies.
  Place past_jumps(Place place) const;
  std::string stored_root() const;
  Root root_;
  std::vector<Jump> jumps_;

 private:
  using MarkVisitor = std::function<bool(std::string_view key_part, const Mark& mark)>;
  void visit_marks(Shelf shelf, const Keys& keys, const MarkVisitor& visitor);
  // False also when the range has too many keys to tell.
  bool is_unchanged_since(const Keys& keys, int64_t revision);
  Mark as_of(const Entry& entry, int64_t revision);
  // The keys of the changes at a shared place, from `from` on. The last comes first.
  std::vector<std::string> keys_at(Place place, std::string_view from);
  Records& records_;
};

}  // namespace kahuna::keyspace
