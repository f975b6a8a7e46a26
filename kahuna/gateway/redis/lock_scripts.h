// Serves EVAL, EVALSHA and SCRIPT without Lua, for the scripts of lock libraries.
//
//   LS1 a script is recognised by its text, whatever its comments, blanks and quotes
//       (script_text.h), and has the same effect as in Redis (known_scripts.cc). Other scripts are
//       refused;
//   LS2 EVALSHA knows the scripts that this node has seen in EVAL or SCRIPT LOAD. Others get
//       NOSCRIPT, and libraries then send the text.
//
// The loops of a node share one. The keys of EVAL and EVALSHA begin at the fourth
// argument, and the third gives their number. SCRIPT has none.
#pragma once

#include <deque>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>

#include "kahuna/gateway/redis/database.h"
#include "kahuna/gateway/redis/reply.h"

namespace kahuna::gateway::redis {

namespace scripts {
struct Known;
}

class LockScripts {
 public:
  static constexpr size_t kRememberedMax = 1'000;  // texts; the oldest is forgotten first

  // `args`: all of the command, its name first. Errors are those of `db`. After a conflict the same
  // command may run again with another Database. SCRIPT, and all that is refused, leaves `db`
  // alone.
  Result<Reply> run(std::span<const std::string_view> args, Database& db);

 private:
  Result<Reply> evaluate(std::span<const std::string_view> args, Database& db);
  Reply manage(std::span<const std::string_view> args);
  // By its text. Null: it is not known.
  const scripts::Known* learn(std::string_view text, const std::string& hash);
  const scripts::Known* find(const std::string& hash) const;

  mutable std::mutex mutex_;
  std::unordered_map<std::string, const scripts::Known*>
      by_hash_;                      // SHA-1 of the text, in hexadecimal
  std::deque<std::string> learned_;  // its keys, oldest first
};

}  // namespace kahuna::gateway::redis
