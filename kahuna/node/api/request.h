// A node's requests and responses as values. They are the same for every protocol, and for clients and peers.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "kahuna/node/api/meter.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/raft/types.h"
#include "kahuna/txn/queued.h"
#include "runtime/deadline.h"
#include "runtime/reason_texts.h"

namespace kahuna::node {

// Requests without a key. partition/state/kinds.h has the other kinds, in the same numbering.
inline constexpr partition::CommandKind
    kStatusRequest = partition::kind_of(partition::RequestKind::Status),
    kMoveLeaderRequest = partition::kind_of(partition::RequestKind::MoveLeader),
    kMembersRequest = partition::kind_of(partition::RequestKind::Members),
    kScrubRequest = partition::kind_of(partition::RequestKind::Scrub),
    kTimestampRequest = partition::kind_of(partition::RequestKind::Timestamp),
    kHoldRequest = partition::kind_of(partition::RequestKind::Hold),
    kListRequest = partition::kind_of(partition::RequestKind::List),
    kWatchRequest = partition::kind_of(partition::RequestKind::Watch),
    kScriptRequest = partition::kind_of(partition::RequestKind::Script),
    kFrontendRequest = partition::kind_of(partition::RequestKind::Frontend);
// Between Redis frontends (api/frontend_channel.h).
inline constexpr partition::CommandKind kRedisRunRequest =
                                            partition::kind_of(partition::RequestKind::RedisRun),
                                        kRedisReadRequest =
                                            partition::kind_of(partition::RequestKind::RedisRead),
                                        kRedisWaitRequest =
                                            partition::kind_of(partition::RequestKind::RedisWait),
                                        kRedisNoticeRequest =
                                            partition::kind_of(partition::RequestKind::RedisNotice);
// From an import to a Redis frontend (kahuna/follow/protocol.h).
inline constexpr partition::CommandKind kRedisFollowRequest =
    partition::kind_of(partition::RequestKind::RedisFollow);
// For the placer (placer.h). Place: the key is the text of an admin command. The other two have bodies of
// schemas/placement.fbs.
inline constexpr partition::CommandKind kPlaceRequest =
                                            partition::kind_of(partition::RequestKind::Place),
                                        kSurveyRequest =
                                            partition::kind_of(partition::RequestKind::Survey),
                                        kReportRequest =
                                            partition::kind_of(partition::RequestKind::Report);

// For operators (operations/README.md).
inline constexpr partition::CommandKind kReportsRequest =
                                            partition::kind_of(partition::RequestKind::Reports),
                                        kActivityRequest =
                                            partition::kind_of(partition::RequestKind::Activity),
                                        kClientsRequest =
                                            partition::kind_of(partition::RequestKind::Clients),
                                        kAuditRequest =
                                            partition::kind_of(partition::RequestKind::Audit),
                                        kSettingRequest =
                                            partition::kind_of(partition::RequestKind::Setting);

// The age of a write that does not wait for a transaction's lock. See Response::is_locked().
inline constexpr Timestamp kNoWait{1};

// About users and roles (auth/directory.h): from a client to any node, and from there to the leader of meta.
inline constexpr partition::CommandKind kUsersRequest =
                                            partition::kind_of(partition::RequestKind::Users),
                                        kUsersRecordRequest =
                                            partition::kind_of(partition::RequestKind::UsersRecord);

class Caller;  // auth/caller.h

// The client of a request, for admission on the other nodes and loops that the request passes.
struct ClientTag {
  uint64_t connection = 0;  // 0: a request of the node itself, which needs no admission
  uint64_t user = 0;        // ClientConnection::user_hash
  uint32_t work_us = 0;
  bool is_bulk = false;  // its flow is not sparse (admission/flow.h)
};

struct Request {
  // Queries use only kind, key and body. The key of a scan is its bucket; see also argument().
  partition::Command command;
  std::string cursor;  // of scans
  uint32_t limit = 0;
  PartitionId partition;   // MoveLeader
  Timestamp at = kLatest;  // reads at that timestamp; not with kinds of the first release
  Timestamp age;           // of the reading transaction (blocking_intents.h); 0: none
  // A sender sets one of these, or neither for this node's default. Service turns `timeout` into
  // `deadline` and clears it. So a copy of the request keeps the deadline, unless it gets a new timeout.
  Duration timeout;
  Deadline deadline = {};

  // Set by the sender.
  bool forwarded = false;       // by another node: it is served here or not at all
  bool ephemeral = false;       // for the partition's ephemeral store (ephemeral.h)
  bool own = false;             // sent by a part of this node, on behalf of a client
  bool again = false;           // a retry: an earlier attempt may have been executed
  bool regroups = false;        // Router: kWrongPartition ends it, and its sender regroups the work
  bool is_local = false;        // a read of this node's replica, however old its state is
  bool hides_versions = false;  // a read whose versions no client can use in a condition
  bool inspects = false;        // a read that leaves the order of eviction alone
  bool takes_headers = false;   // a read whose sender reads the pages of strings itself
  bool reads_range = false;     // a keyspace's read that may return a whole page
  bool is_release = false;      // a keyspace's write that ends a lock, a leadership or a lease

  // Set on its way.
  ClientTag client = {};
  bool was_held = false;                 // it has waited for a new partition's leader
  uint8_t crossings = 0;                 // how often it has gone from loop to loop
  raft::Confirmation confirmation = {};  // of a forwarded read
  Timestamp confirmed_at = kLatest;      // `at`, when the follower gave that confirmation
  std::shared_ptr<Caller>
      caller;  // of a script or a kUsersRequest, on the loop that it entered; null: trusted

  partition::CommandKind kind() const { return command.kind; }
  // An admin request has this in the place of a key. MoveLeader, Scrub: a node's name. Members,
  // Place: a command's text. Hold: its id. Reports, Setting: the name of one.
  const std::string& argument() const { return command.key; }
};

// kWaits is for LockQueues alone.
enum class Answer : uint8_t {
  kNone = 0,
  kDone = 1,
  kNotSet = 2,
  kNotFound = 3,
  kFound = 4,
  kWaits = 5
};

// The partition that owns a key, and its leader.
struct Route {
  partition::Descriptor partition;
  NodeId leader;  // none: not known
  std::string address;
};

struct Response {
  Error error{ErrorCode::kOk};
  Answer answer = Answer::kNone;
  Revision revision;
  Watermark stamp;
  Timestamp version;  // Timestamp: the issued one
  Timestamp at;       // of a snapshot read: its timestamp
  bool replayed = false;
  bool provisional = false;  // does not count once the request was sent again
  bool uncertain = false;    // of a read at a time (certain_versions.h)
  bool is_expired = false;   // of a read that finds no key (partition/format/record.h)
  bool waited = false;       // the request has queued for other clients
  txn::Queued queued = txn::Queued::kNo;
  Timestamp age;  // of a transaction that has queued
  std::string value;
  std::optional<partition::ScanPage> page;
  std::string body;
  std::string status;          // JSON
  std::optional<Route> route;  // where to send the next request

  bool ok() const { return error.code == ErrorCode::kOk; }
  // A write with kNoWait met a transaction's lock, and was not executed.
  bool is_locked() const { return answer == Answer::kNotSet && body == txn::kLockedBody; }
};

// The charge for a response (runtime/memory_budget.h): its data, and one copy in a client's protocol.
inline size_t memory_of(const Response& response) {
  constexpr size_t kItemBytes = 256;
  size_t bytes = response.value.size() + response.body.size();
  if (response.page)
    for (const partition::ScanItem& item : response.page->items)
      bytes += kItemBytes + item.key.size() + item.record.value.size();
  return 2 * bytes;
}

// For a response to a client: kWrongType if it has a stored form of Redis in place of a value.
inline Result<> check_values(const Response& response) {
  if (partition::is_stored_form(response.value)) return fail(wrong_type_error({}));
  if (response.page)
    for (const partition::ScanItem& item : response.page->items)
      if (partition::is_stored_form(item.record.value)) return fail(wrong_type_error(item.key));
  return {};
}

inline bool reads_a_page(partition::CommandKind kind) {
  const partition::Kind& row = partition::properties_of(kind);
  return kind == kListRequest || row.scans ||
         (row.keys == partition::KeyPlace::kInKeyspace && row.read);
}

inline Error abandoned_read() {
  return {ErrorCode::kTimeout,
          "the read took too long for a client that has closed its sending side; keep both sides "
          "open"};
}

inline constexpr std::string_view kEphemeralKeysApart =
    "the ephemeral keys of a transaction lie in one partition: give them the same name up to the "
    "last '/'";

inline Ending ending_of(const Response& response) {
  if (response.is_locked()) return Ending::kConflict;
  return ending_of(response.error.code);
}

}  // namespace kahuna::node
