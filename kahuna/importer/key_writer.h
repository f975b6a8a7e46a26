// Writes the keys of an import or an undo, with their pages. Small keys go in batches. A large one is staged: its pages go first,
// under a tree that no value names yet.
//
//   KW1 one commit makes a key visible. Until then it keeps its earlier value;
//   KW2 page 0 of a staged tree has a time to live, which each commit renews. If the import stops,
//       its expiry removes the pages (partition/format/hidden_keys.h);
//   KW3 each commit demands that page 0 is unchanged, so no value names a tree that has lost pages;
//   KW4 a key is skipped only if its own condition fails. Each written key sends one event to the
//       subscribers of Redis.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/client/batches.h"
#include "kahuna/importer/page_store.h"
#include "runtime/fiber.h"

namespace kahuna::importer {

struct StoredKey {
  std::string name, value;  // `name` has the prefix of its database
  std::optional<Time> deadline;
  // These two add to the options of the writer.
  bool if_absent = false, from_redis = false;
  std::optional<Revision> if_revision = {};
  bool deletes = false;    // with `if_revision`
  bool is_held = false;    // (partition/format/held_keys.h); with `from_redis`
  bool recreates = false;  // as in client::BatchedWrite

  // Sets the deadline, also by that of a hash's fields. `now_ms` is `now` since 1970.
  void expire_after(std::optional<int64_t> own_ms, Time now, int64_t now_ms);
};

struct WriteOptions {
  bool if_absent = false;
  bool from_redis = false;  // FLUSHDB deletes the keys
  size_t commit_bytes = size_t{256} << 10;
  Duration staging_ttl = Duration::seconds(120);
  size_t gathered_keys = client::BatchWriter::kGatheredKeys;
  size_t gathered_bytes = client::BatchWriter::kGatheredBytes;
  std::function<void(std::string_view name)> on_skipped = {};  // may be empty
  std::function<Result<>()> before_write = {};  // likewise; an error ends the writing
  uint64_t import_epoch = 0;                    // partition/format/held_keys.h
};

// It must not write after an error.
class KeyWriter {
 public:
  KeyWriter(client::Client& client, WriteOptions options)
      : client_(client),
        options_(std::move(options)),
        batches_(std::make_shared<client::BatchWriter>(client, options_.import_epoch)) {}

  // `pages` holds those of this key, and is free again afterwards.
  Result<> add(Suspend s, StoredKey key, Pages& pages);
  Result<> flush(Suspend s);

  // The keys that are done, in the order of add(). Those that were not written were skipped.
  uint64_t done() const { return done_; }
  uint64_t written() const { return written_; }
  // The name of the next one, if it was added.
  const std::string& first_open() const { return first_open_; }

 private:
  using Writes = std::vector<client::BatchedWrite>;

  // Takes the pages of one commit, from `next` on. Afterwards `next` is 0 if no page is left.
  Result<Writes> take_pages(const StoredKey& key, Pages& pages, uint64_t& next) const;
  // False: the key is skipped.
  Result<bool> stage(Suspend s, const StoredKey& key, Pages& pages);
  // Decides a write that has not taken effect, and sends it again while its condition holds.
  Result<bool> repeat(Suspend s, client::BatchedWrite write, Time sent_at);
  Result<bool> holds(Suspend s, const client::BatchedWrite& write);
  void skip(std::string_view name) const {
    if (options_.on_skipped) options_.on_skipped(name);
  }
  Result<uint64_t> send(Suspend s, Writes writes);

  client::Client& client_;
  const WriteOptions options_;
  const std::shared_ptr<client::BatchWriter> batches_;
  std::vector<std::pair<StoredKey, Writes>> gathered_;
  size_t gathered_bytes_ = 0;
  uint64_t done_ = 0, written_ = 0;
  std::string first_open_;
};

}  // namespace kahuna::importer
