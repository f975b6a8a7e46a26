// The query behind backups: raw records in the order of their positions, a page at a time. A request
// names a position and no partition, so a walk follows splits and merges.
//
//   DMP1 the pages of a walk tile all positions. Of meta's records they hold only the users and the quotas;
//   DMP2 a page waits for the intents in its range, as every read does;
//   DMP3 a page of changes holds all records written after `since`, tombstones included, and all live
//      records with a deadline. If the partition has purged a later deletion, the page is whole;
//   DMP4 all deadlines of a page, and its `log_time`, are in key time (format/downtime.h).
#pragma once

#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr CommandKind kDump = kind_of(RequestKind::Dump);
inline constexpr uint32_t kDumpBytesMax = 1 << 20;

struct DumpRequest {
  std::string from = {};
  Timestamp below = {};            // of the position `from`, only versions below this; 0: all
  Timestamp since = {};            // 0: whole pages
  bool history = false;            // every version after `since`, and not just the newest
  uint32_t bytes = kDumpBytesMax;  // the page ends with the record that passes this
  bool shows_markers = false;      // (format/retention_rules.h); otherwise one fails the page
};
std::string encode_dump_request(const DumpRequest& request);
std::optional<DumpRequest> decode_dump_request(std::string_view body);
// The key of the request. It only routes a client to the right node.
std::string dump_key(const DumpRequest& request);

struct DumpPage {
  std::string from = {}, next = {};  // `next` is empty in the last page
  Timestamp below = {};              // for the next request
  std::string rows = {};
  bool is_whole = false;  // earlier backups do not count for [from, next)
  bool has_history = false;
  LogTime log_time = {};  // at which it was read
  Revision first_token{0};
  uint64_t ephemeral_begins = 0;
  PartitionId partition = {};
  ClusterId cluster = {};   // in meta's page
  uint64_t read_bytes = 0;  // unchanged records included
  // In meta's page. A restore makes new records of them.
  int32_t replicas = -1;  // the replication factor; 0: all members; -1: unknown
  std::string backup_schedule = {};

  // Ascending by position, then newest first. The views point into `rows`.
  using Records = std::vector<std::pair<std::string_view, RecordRow>>;
  Result<Records> records() const;
};
Result<DumpPage> decode_dump_page(std::string_view body);

// Whether a page has the users there.
bool is_record_of_users(std::string_view position);

// Ignores intents, and leaves `log_time` at the applied one. The partition owns `ask.from`.
Result<DumpPage> dump_page(StateMachine& state, const DumpRequest& request, Timestamp at);
Result<Answer> read_dump(StateMachine& state, const Query& query);

}  // namespace kahuna::partition
