// A sequential Redis over a plain map, written from Redis' command reference. It shares no logic with
// the server, and knows only the forms of commands that draws.h sends.
#pragma once

#include <compare>
#include <map>
#include <span>

#include "runtime/time.h"
#include "sim/frontends/redis/model/stream_state.h"

namespace kahuna::sim::redis {

// A time to live between two bounds, which began no earlier than `since`.
struct Expiry {
  int64_t min_ms = 0, max_ms = 0;
  Duration since;
  // The node's count may stand still, so only the lower bound falls with time.
  int64_t least_left_ms(Duration now) const { return min_ms - (now - since).millis() - 2; }
  auto operator<=>(const Expiry&) const = default;
};

using Element = std::pair<std::string, std::string>;  // a name with its value, its score or nothing
using Elements = std::vector<Element>;

struct Entry {
  Kind kind = Kind::kString;
  std::string text;
  Elements fields;  // of a collection, in their order
  StreamState stream;
  std::optional<Expiry> expiry;
  auto operator<=>(const Entry&) const = default;
};

struct Watched {
  std::optional<Entry> before;
  bool is_written = false;  // its value, if only with the same one; or a new expiry
  bool is_touched = false;  // also by a write that has changed nothing
  auto operator<=>(const Watched&) const = default;
};

struct Store {
  std::map<std::string, Entry> keys;
  std::map<std::string, Watched> watched;  // by the one connection that uses the keys

  const Entry* find(const std::string& key) const;
  // Creates the entry if it is absent.
  Entry& write(const std::string& key);
  bool erase(const std::string& key);
  void set_expiry(const std::string& key, std::optional<Expiry> expiry);
  auto operator<=>(const Store&) const = default;
};

// The name in a Store of a key of kSpareDatabase.
inline std::string spare_key(const std::string& key) {
  return "~" + key;
}

// The bounds of the time at which a command runs.
struct Moment {
  Duration earliest, latest;  // by World::fastest_clock()
  int64_t wall_ms = 0;        // by the client's clock
  TimeBounds wall;
  // The server's reply to the command. The model reads from it only the choices that a server may make.
  const Value* reply = &kMissingReply;
  // The bounds of a time to live may leave a comparison open. Bit i decides the i-th of these.
  uint32_t guesses = 0, guesses_used = 0;
  bool guess() { return (guesses >> guesses_used++ & 1) != 0; }
};

// False: the name is unknown or arguments are missing, so a transaction with it must abort.
bool is_well_formed(const Command& command);
bool is_write(const Command& command);
// The effect of this write is a choice of the server, such as a random member or an id from its clock.
bool has_chosen_effect(const Command& command);
// As DIGEST answers it.
std::string digest_of(std::string_view text);
// Runs any command but those that control transactions. An error has only the start of its text.
Value apply(Store& store, const Command& command, Moment& moment);
// The error is one that the model gives. Others are refusals of the cluster.
bool is_command_error(const Value& reply);

}  // namespace kahuna::sim::redis
