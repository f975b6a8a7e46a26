// Describes a Redis command: its name, its arity, its keys, and the function that executes it.
// commands.cc has a row for each command.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/access/users.h"
#include "kahuna/gateway/redis/commands/database.h"
#include "kahuna/gateway/redis/protocol/reply.h"
#include "kahuna/node/api/request.h"

namespace kahuna::gateway::redis {

struct Client;
struct Scope;
struct ServerContext;  // NOLINT(bugprone-forward-declaration-namespace): context.h defines it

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
  // The first argument is a further key. The command writes it, and only reads the others.
  bool has_destination = false;
  bool skips_empty = false;  // an empty argument among them is no key
  // For keys that follow options. It replaces the positions, except that `first` is not 0.
  Args (*find)(Args args) = nullptr;
};

// For Command::timeout_at: the command waits only if it has the option BLOCK.
inline constexpr int kTimeoutInOption = -2;

// Commands that the connection executes itself.
enum class Control : uint8_t {
  kNone,
  kMulti,
  kExec,
  kDiscard,
  kWatch,
  kUnwatch,
  kQuit,
  kReset,
  kSubscribe,
  kUnsubscribe
};

// Takes a right that a command needs, on a key or on all keys with a prefix.
using NeedRight = std::function<void(access::Right right, std::string_view name, bool is_prefix)>;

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
  Result<Reply> (*run_in_scope)(Args args, Scope& scope) = nullptr;
  Control control = Control::kNone;

  // It runs in a transaction on the leader of its first key, in a batch with others (executor.h).
  bool runs_at_leader = false;
  // A blocking command has the position of its timeout here; -1 is the last. Its `run` checks all
  // arguments and never waits: it returns the reply of a timeout, kNil or kNilList.
  int timeout_at = 0;
  bool may_be_blind = false;     // some of its forms write their keys without reading them
  bool ignores_values = false;   // it reads its keys with Database::peek()
  bool inspects = false;         // its reads leave the order of eviction alone
  bool is_for_scripts = true;    // a script may call it
  bool serves_at_start = false;  // with `run_in_scope`: it does not wait until the node serves
  // With `run_in_scope`: no abort could undo it, so in MULTI it runs after the commit.
  bool follows_commit = false;
  bool sets_state = false;  // of its connection; later commands depend on it
  // With `run_locally`: it does not depend on the commands ahead of it, and need not wait for them.
  bool is_independent = false;
  // Its rights, in place of those on its keys.
  void (*needs)(Args args, const NeedRight& need) = nullptr;

  bool takes(size_t args) const {
    return arity < 0 ? args >= static_cast<size_t>(-arity) : args == static_cast<size_t>(arity);
  }
};

// The index after the command's last key.
size_t end_of_keys(const Command& command, Args args);

template <class Take>
void each_key(const Command& command, Args args, Take take) {
  if (command.keys.first == 0) return;
  if (command.keys.find) {
    for (const std::string_view key : command.keys.find(args)) take(key);
    return;
  }
  if (command.keys.has_destination) take(args[1]);
  const size_t end = end_of_keys(command, args);
  for (auto i = static_cast<size_t>(command.keys.first); i < end;
       i += static_cast<size_t>(command.keys.step))
    if (!args[i].empty() || !command.keys.skips_empty) take(args[i]);
}

// Calls `need` for each right that the command needs.
void each_right(const Command& command, Args args, const NeedRight& need);
// Checks them all. The caller is prepared.
Result<> check_permission(node::Caller& caller, const Command& command, Args args);
// The error for keys that no command may name; empty: they are all right.
std::string refuse_keys(const Command& command, Args args);
std::string refuse_key(std::string_view key);

}  // namespace kahuna::gateway::redis
