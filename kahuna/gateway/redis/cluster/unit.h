// A unit is the commands of one client that take effect together: a command, the commands of an
// EXEC, or a part of a pipeline.
#pragma once

#include <compare>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/access/users.h"
#include "kahuna/gateway/redis/commands/command.h"
#include "kahuna/txn/attempt.h"

namespace kahuna::gateway::redis {

class Commands;

struct Job {
  const Command* command = nullptr;  // that has `run` or `run_in_scope`
  Args args;
  int database = 0;
  bool continues = false;  // in a divisible unit: the next job belongs to the same EXEC
  bool inspects = false;   // by its command, or by CLIENT NO-TOUCH
};

// Differs after each change of a key. A deleted key differs from one that never existed.
struct KeyState {
  bool exists = false;
  Revision revision;
  Timestamp version;
  friend bool operator==(const KeyState&, const KeyState&) = default;
};

// A key that must not change before EXEC.
struct Watched {
  std::string key;  // with the prefix of its database
  KeyState state;
};

struct Message {
  std::string channel, text;
};

// A blocked client's place among the waiters of a key.
struct Ticket {
  uint64_t since_ns = 0;  // by the wall clock of the client's node; 0: the client does not wait
  uint64_t id = 0;
  friend auto operator<=>(const Ticket&, const Ticket&) = default;
};

struct Unit {
  std::vector<Job> jobs;
  std::vector<Watched> watched;
  std::shared_ptr<const access::Grants> grants;  // for its scripts; null: the cluster has no users
  Ticket ticket;
  bool is_pipeline = false;  // its commands need not be atomic, and have no key in common
  // Its commands need not be atomic, and a batch may end after any of them. Its outcome then has
  // the replies of the first ones, and the others have not run.
  bool is_divisible = false;
  // Its client holds a claim, for which the queues of leaders may be waiting. So it runs on its
  // client's node. The unit of an EXEC takes over the claim. pack() leaves these out.
  bool has_turn = false;
  bool is_import = false;   // it validates the state of an import, and may write held keys
  bool holds_keys = false;  // its commands are those of a followed Redis, and run alone
  Timestamp age;
  txn::ClaimSet held;
};

// The replies, in the order of the jobs. None: a watched key has changed, or other clients are ahead
// of the unit's ticket.
using Replies = std::optional<std::vector<Reply>>;

struct Outcome {
  Replies replies;
  std::vector<Message> messages;  // to be published after the commit
  std::string contended;          // a key where it has met others; pack() leaves it out
  bool must_move = false;         // it had no effect, and belongs in the queue of that key
};

// The first key that it names, with the prefix of its database; empty: there is none.
std::string first_key(const Unit& unit);
bool writes(const Unit& unit);
bool inspects(const Unit& unit);
// The keys of its commands that may write, with their prefixes, up to those of one log entry.
std::vector<std::string> written_keys(const Unit& unit);

struct UnitSize {
  size_t args = 0, bytes = 0;  // watched keys count, too
};
UnitSize unit_size(const Unit& unit);

std::string pack(const Unit& unit);
// The jobs' arguments are views into `args`, and these into `bytes`. False: the bytes are malformed.
bool unpack(std::string_view bytes, const Commands& commands, Unit& unit,
            std::vector<std::string_view>& args);
std::string pack(const Outcome& outcome);
std::optional<Outcome> unpack_outcome(std::string_view bytes);

}  // namespace kahuna::gateway::redis
