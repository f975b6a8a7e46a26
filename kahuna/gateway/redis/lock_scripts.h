// Scripts of lock libraries, served without Lua: the commands EVAL, EVALSHA and SCRIPT.
//
//   L1 a script is known by its text, whatever its comments, blanks and quotes (script_text.h), and does what Redis
//      would do (known_scripts.cc). All others are refused;
//   L2 EVALSHA knows the scripts whose texts this node has seen by EVAL or SCRIPT LOAD. Others are answered NOSCRIPT,
//      after which libraries send the text.
//
// A node has one LockScripts, on its home loop. In the table of commands, `run` of all three is
//
//   [&scripts](Args words, Database& work) { return scripts.run(words, work); }
//
// The keys of EVAL and EVALSHA begin with the fourth word, and the third says how many there are. SCRIPT has none.
#pragma once

#include <deque>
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

  // `args`: all of the command, its name first. Errors are those of `db`; when its writes conflict with others', the
  // same words may be run again with another one. SCRIPT, and all that is refused, leaves `db` alone.
  Result<Reply> run(std::span<const std::string_view> args, Database& db);

 private:
  Result<Reply> evaluate(std::span<const std::string_view> args, Database& db);
  Reply manage(std::span<const std::string_view> args);
  // By its text. Null: it is not known.
  const scripts::Known* learn(std::string_view text, const std::string& hash);
  const scripts::Known* find(const std::string& hash) const;

  std::unordered_map<std::string, const scripts::Known*>
      by_hash_;                      // SHA-1 of the text, in hexadecimal
  std::deque<std::string> learned_;  // its keys, oldest first
};

}  // namespace kahuna::gateway::redis
