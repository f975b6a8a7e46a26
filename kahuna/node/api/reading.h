// A read of applied state, as a value: asked on one event loop, carried out on the one whose
// partition it is, answered on the first.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/state/kinds.h"
#include "kahuna/raft/types.h"

namespace kahuna::node {

struct ScriptTurn;  // script_turn.h

struct ReadRequest {
  PartitionId partition;
  partition::Query query;
  // Of the partition's ephemeral half: the query, or this command to it, or this script.
  bool ephemeral = false;
  std::optional<partition::Command> command = {};
  std::shared_ptr<const ScriptTurn> script = {};
  raft::Confirmation confirmation = {};
  uint8_t misses = 0;  // replica/disk/disk_reads.h
  bool is_local = false;     // as in Request
  // The leader's state while it expires the keys of this read (loops/shard_expiry.cc).
  LogTime began;              // keys with an earlier deadline must go; 0: it has met none
  uint64_t last_expired = 0;  // the hash of the last expiry that was proposed for it
  std::shared_ptr<const std::string> sweep_from = {};  // null: no sweep is under way
};

// A command that an intent has refused, as the body of its reply: the partition's leader adds the command, so
// that it can be proposed again.
std::string refused_body(std::string_view intent, ByteView command);
struct Refused {
  std::string intent;
  partition::Command command;
};
std::optional<Refused> read_refused(std::string_view body);

using ReadAnswer = partition::Answer;

// Of keys and values.
size_t bytes_of(const ReadAnswer& answer);

// Reads what is applied; the caller has made sure that it is recent enough.
Result<ReadAnswer> read_applied(partition::StateMachine& state, const ReadRequest& request);

}  // namespace kahuna::node
