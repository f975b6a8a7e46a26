#include "sim/application/protocols/redis_knowledge.h"

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/text/encoding.h"
#include "runtime/digest.h"
#include "sim/application/machine.h"

namespace kahuna::sim {
namespace {

// In seconds of true time. None: the command sets no expiry.
std::optional<double> expiry_of(const RedisCommand& command, TrueTime sent) {
  size_t at = 1;
  std::string_view form = command.name;
  if (command.is("SET GETEX")) {
    at = command.find("EX PX EXAT PXAT", command.is("SET") ? 2 : 1) + 1;
    form = command.arg(at - 1);
  } else if (!command.is_expire() && !command.is("SETEX PSETEX")) {
    return std::nullopt;
  }
  const std::optional<int64_t> number = gateway::redis::read_integer(command.arg(at));
  if (!number) return std::nullopt;
  const std::string unit = gateway::redis::lower_case(form);
  const int64_t origin_ns = unit.ends_with("at") ? -kApplicationEpoch.nanos() : sent.nanos();
  return static_cast<double>(origin_ns) / 1e9 +
         static_cast<double>(*number) / (unit.starts_with('p') ? 1000 : 1);
}

}  // namespace

const RedisScript* RedisKnowledge::script_of(const RedisCommand& command) {
  if (command.is("EVALSHA EVALSHA_RO")) {
    const auto found = scripts_.find(gateway::redis::lower_case(command.arg(0)));
    return found == scripts_.end() ? nullptr : &found->second;
  }
  if (!command.is_eval() && !command.is_script_load()) return nullptr;
  const std::string_view source = command.arg(command.is_eval() ? 0 : 1);
  const auto [found, is_new] = scripts_.try_emplace(text::to_hex(sha1(source)));
  if (is_new) found->second = summarize_script(source);
  return &found->second;
}

bool RedisKnowledge::is_renewal(const RedisCommand& command, Place place,
                                const RedisReply* reply) const {
  if ((!command.is_expire() && !command.is("GETEX")) || command.has("NX LT", 2)) return false;
  const double now = static_cast<double>(place.sent.nanos()) / 1e9;
  const std::optional<double> wanted = expiry_of(command, place.sent);
  const auto known = expiries_.find({place.database, std::string(command.arg(0))});
  if (!wanted || *wanted <= now || known == expiries_.end()) return false;
  if (!known->second) return true;
  // A key that exists after its expiry is a new one, such as the counter of the next period.
  if (*known->second < now) return reply && reply->is_negative();
  return *wanted >= *known->second;
}

void RedisKnowledge::record_write(const RedisCommand& command, Place place) {
  const std::pair first{place.database, std::string(command.arg(0))};
  if (const std::optional<double> expiry = expiry_of(command, place.sent)) {
    expiries_[first] = expiry;
  } else if (command.is("SET SETNX GETSET GETDEL PERSIST RENAME") && !command.has("KEEPTTL", 2)) {
    expiries_.erase(first);
  } else if (command.is("DEL UNLINK")) {
    for (const std::string& key : command.args) expiries_.erase({place.database, key});
  } else if (command.is("FLUSHDB FLUSHALL")) {
    expiries_.clear();
  } else if (const RedisScript* script = script_of(command); script && script->sets_expiry) {
    for (const std::string& key : command.script_keys()) expiries_[{place.database, key}].reset();
  }
}

}  // namespace kahuna::sim
