// Describes a Redis command: its name, its arity, its keys, and the function that executes it.
// commands.cc has a row for each command.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/database.h"
#include "kahuna/gateway/redis/reply.h"
#include "kahuna/node/api/request.h"

namespace kahuna::gateway::redis {

struct Client;
struct ServerContext;

// A command's name, followed by its arguments.
using Args = std::span<const std::string_view>;

// Runs the common forms of a command as one request to the leader of its key.
struct FastPath {
  // False: it needs a transaction, or is invalid, which the transaction will report.
  bool (*encode)(Args args, partition::Command& command);
  // None: nothing was changed, and the response does not determine the reply. A transaction must
  // run.
  std::optional<Reply> (*decode)(Args args, node::Response& response);
};

// The positions of the keys, as Redis counts them: from `first` to `last`, each `step`. A negative
// `last` counts from the end.
struct Keys {
  int first = 0;  // 0: none
  int last = 0;
  int step = 1;
  bool is_counted = false;  // the argument ahead of them says how many there are
};

// Commands that the connection executes itself.
enum class Control : uint8_t { kNone, kMulti, kExec, kDiscard, kWatch, kUnwatch, kQuit, kReset };

struct Command {
  std::string_view name;  // in lower case
  int arity = 1;          // arguments, the name included; negative: so many or more
  Keys keys;
  bool writes = false;

  // One of these four, or `control`, executes it.
  // ... in a transaction. It may be called several times for one command.
  std::function<Result<Reply>(Args args, Database& db)> run;
  const FastPath* fast_path = nullptr;  // with `run`
  // ... without the cluster.
  Reply (*run_locally)(Args args, Client& client) = nullptr;
  // ... by other requests to the cluster. Its client may be gone meanwhile.
  Result<Reply> (*search)(Suspend s, Args args, ServerContext& context) = nullptr;
  Control control = Control::kNone;

  bool takes(size_t args) const {
    return arity < 0 ? args >= static_cast<size_t>(-arity) : args == static_cast<size_t>(arity);
  }
};

// The index after the command's last key.
size_t end_of_keys(const Command& command, Args args);

template <class Take>
void each_key(const Command& command, Args args, Take take) {
  if (command.keys.first == 0) return;
  const size_t end = end_of_keys(command, args);
  for (auto i = static_cast<size_t>(command.keys.first); i < end;
       i += static_cast<size_t>(command.keys.step))
    take(args[i]);
}

}  // namespace kahuna::gateway::redis
