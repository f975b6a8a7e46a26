// The buffered writes of one attempt. A value without requests.
//
//   AW1 the last write of a key wins, unless keep() came between the two;
//   AW2 bytes() is the size of all keys and values that the commit will carry.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/txn/attachment.h"
#include "kahuna/txn/request_sender.h"

namespace kahuna::txn {

class AttemptWrites {
 public:
  // The numbers of partition::Keeps.
  enum class Keeps : uint8_t {
    kNothing,
    kExpiry,
    kValue,
    kEnds,
    kDeadline,
    kLease,
    kNewLease,
    kTaken
  };
  struct Write {
    std::optional<std::string> value;  // none: deleted
    std::optional<Duration> ttl;
    Keeps keeps = Keeps::kNothing;
    uint64_t unit = 0;  // calls of keep() before it
    std::string events;
    Attachment attachment = {};  // with kNewLease

    // 0: none.
    uint64_t ttl_ms() const;
    // Turns the stored item into the one that the attempt reads after this write of a value.
    void apply_to(Item& item) const;
  };

  // The last write of each key, and the earlier ones that count too, in their order.
  const std::map<std::string, Write, std::less<>>& last() const { return last_; }
  const std::multimap<std::string, Write>& kept() const { return kept_; }
  bool empty() const { return last_.empty(); }
  bool contains(std::string_view key) const { return last_.contains(key); }
  const std::string& first_key() const { return first_key_; }
  size_t bytes() const { return bytes_; }

  void add(std::string_view key, Write write);
  // The key ends as it would have without this write, by its time to live and by its lease.
  void add_keeping_expiry(std::string_view key, std::string_view value);
  // All numbers of one sequence are one write, despite keep().
  void add_taken(std::string_view key, uint64_t count);
  uint64_t taken(std::string_view key) const;
  // The key must have been written.
  void set_events(std::string_view key, std::string events);
  void keep() { ++unit_; }

 private:
  std::map<std::string, Write, std::less<>> last_;
  std::multimap<std::string, Write> kept_;
  uint64_t unit_ = 0;
  std::string first_key_;
  size_t bytes_ = 0;
};

}  // namespace kahuna::txn
