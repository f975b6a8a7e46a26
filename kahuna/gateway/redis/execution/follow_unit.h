// The transaction for one request of an import that follows a Redis. Its first job compares the
// import's state, and its last one writes it (FOL1). The jobs may run several times.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/follow/protocol.h"
#include "kahuna/gateway/redis/cluster/unit.h"
#include "kahuna/gateway/redis/commands/commands.h"

namespace kahuna::gateway::redis {

class FollowUnit {
 public:
  // The references, and the bytes of all arguments and keys, outlive it.
  FollowUnit(const Commands& commands, const follow::Request& request, int64_t now_ms,
             bool has_epochs);
  FollowUnit(const FollowUnit&) = delete;
  FollowUnit& operator=(const FollowUnit&) = delete;

  // One of these two, once. A command that Kahuna lacks, or that has an error reply, becomes a loss.
  void add_commands(std::vector<follow::PackedCommand> commands);
  void add_held_keys(const std::vector<std::string>& keys);
  const Unit& finish();

  // The unit has ended because the state was not the expected one.
  bool is_mismatch(const Error& error) const {
    return has_other_state_ && error.code == ErrorCode::kInvalid;
  }
  follow::Response take_response(bool has_committed);

 private:
  Result<Reply> compare_state(Database& db);
  Result<Reply> write_state(Database& db);
  Result<Reply> end_holds(Args args, Database& db);
  // Empty: the command can run.
  std::string refusal_of(const Command* command, const follow::PackedCommand& packed) const;
  const Command& counting_losses(const Command& command);

  const Commands& known_;
  const follow::Request& request_;
  const int64_t now_ms_;
  const bool has_epochs_;  // by the level of the cluster
  Command first_, last_, for_held_keys_;
  std::map<const Command*, Command> wrapped_;
  std::vector<follow::PackedCommand> commands_;
  std::vector<std::string_view> held_args_;
  std::vector<std::string> refused_;  // before any run
  Unit unit_;

  // Of the last run.
  follow::State found_, next_;
  bool has_other_state_ = false;
  follow::Response response_;
};

}  // namespace kahuna::gateway::redis
