#include "kahuna/gateway/redis/lock_scripts.h"

#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/known_scripts.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/text/encoding.h"
#include "runtime/digest.h"

namespace kahuna::gateway::redis {
namespace {

std::string hash_of(std::string_view text) {
  return text::to_hex(sha1(text));
}

Reply not_known() {
  return Reply::error(
      "ERR scripts are not supported here, except those of known lock libraries: see "
      "docs/redis.md");
}

}  // namespace

Result<Reply> LockScripts::run(std::span<const std::string_view> args, Database& db) {
  if (lower_case(args[0]) == "script") return manage(args);
  return evaluate(args, db);
}

// EVAL text N key… arg…, or EVALSHA with the text's hash.
Result<Reply> LockScripts::evaluate(std::span<const std::string_view> args, Database& db) {
  const std::string command = lower_case(args[0]);
  if (args.size() < 3) return wrong_arity(command);
  const std::optional<int64_t> count = read_integer(args[2]);
  const auto rest = args.subspan(3);
  if (!count) return not_an_integer();
  if (*count < 0) return Reply::error("ERR Number of keys can't be negative");
  const auto keys = static_cast<size_t>(*count);
  if (keys > rest.size())
    return Reply::error("ERR Number of keys can't be greater than number of args");

  const bool by_hash = command == "evalsha";
  const std::string hash = by_hash ? lower_case(args[1]) : hash_of(args[1]);
  const scripts::Known* script = find(hash);
  if (!script && by_hash) return Reply::error("NOSCRIPT No matching script. Please use EVAL.");
  if (!script) script = learn(args[1], hash);
  if (!script) return not_known();
  const auto script_args = rest.subspan(keys);
  if (keys == 0 || script_args.size() < script->args)
    return Reply::error("ERR this script needs a key and " + std::to_string(script->args) +
                        (script->args == 1 ? " argument" : " arguments"));
  return script->run(rest.first(script->one_key ? 1 : keys), script_args, db);
}

Reply LockScripts::manage(std::span<const std::string_view> args) {
  if (args.size() < 2) return wrong_arity("script");
  const std::string verb = lower_case(args[1]);
  if (verb == "load") {
    if (args.size() != 3) return wrong_arity("script|load");
    const std::string hash = hash_of(args[2]);
    return find(hash) || learn(args[2], hash) ? Reply::bulk(hash) : not_known();
  }
  if (verb == "exists") {
    if (args.size() < 3) return wrong_arity("script|exists");
    std::vector<Reply> known;
    for (const std::string_view hash : args.subspan(2))
      known.push_back(Reply::integer(find(lower_case(hash)) ? 1 : 0));
    return Reply::list(std::move(known));
  }
  if (verb == "flush") {
    const std::string how = args.size() == 3 ? lower_case(args[2]) : "sync";
    if (args.size() > 3 || (how != "sync" && how != "async"))
      return Reply::error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    const std::scoped_lock lock(mutex_);
    by_hash_.clear();
    learned_.clear();
    return Reply::ok();
  }
  return Reply::error("ERR unknown subcommand '" + printable(args[1]) + "'. Try SCRIPT HELP.");
}

const scripts::Known* LockScripts::find(const std::string& hash) const {
  const std::scoped_lock lock(mutex_);
  const auto found = by_hash_.find(hash);
  return found == by_hash_.end() ? nullptr : found->second;
}

const scripts::Known* LockScripts::learn(std::string_view text, const std::string& hash) {
  const scripts::Known* script = scripts::find_known(text);
  if (!script) return nullptr;
  const std::scoped_lock lock(mutex_);
  if (by_hash_.emplace(hash, script).second) learned_.push_back(hash);
  if (learned_.size() > kRememberedMax) {
    by_hash_.erase(learned_.front());
    learned_.pop_front();
  }
  return script;
}

}  // namespace kahuna::gateway::redis
