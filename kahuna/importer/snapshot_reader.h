// Reads keys of Redis with their pages from one snapshot of a cluster, many at a time.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kahuna/client/keys.h"
#include "kahuna/collections/key_expiry.h"
#include "kahuna/rdb/whole_value.h"
#include "runtime/fiber.h"

namespace kahuna::importer {

struct SnapshotKey {
  std::string value;  // as it is stored
  collections::OwnExpiry expiry;
  bool is_of_redis = false;  // FLUSHDB would delete it
  uint64_t lease = 0;        // 0: none
};

class SnapshotReader final : private collections::Storage {
 public:
  // The caller keeps the snapshot readable. Fields that have expired by `now_ms` are absent, or with
  // 0 none.
  SnapshotReader(Suspend s, client::Client& client, Timestamp at, int64_t now_ms)
      : s_(s), client_(client), at_(at), now_ms_(now_ms) {}

  // In the order of the names. Also fetches the pages of small trees, and forgets earlier pages.
  Result<std::vector<std::optional<SnapshotKey>>> read(std::span<const std::string> names);
  // Any bytes that are no valid collection count as a string.
  Result<rdb::WholeValue> whole(std::string_view name, std::string value);

 private:
  using Found = std::vector<std::optional<client::Found>>;

  Result<Found> read_stored(std::span<const std::string> names);
  Result<> fetch_pages(std::vector<std::string> names);

  Result<std::string_view> read_page(std::string_view key, collections::PageId id) override;
  void write_page(std::string_view, collections::PageId, std::string) override {}
  void remove_page(std::string_view, collections::PageId) override {}
  int64_t now_ms() override { return now_ms_; }
  uint64_t random() override { return 0; }

  Suspend s_;
  client::Client& client_;
  const Timestamp at_;
  const int64_t now_ms_;
  std::map<std::string, std::string> pages_;  // by name; empty: there is none
};

}  // namespace kahuna::importer
