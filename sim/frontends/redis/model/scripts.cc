#include "sim/frontends/redis/model/scripts.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>

#include "kahuna/text/encoding.h"
#include "runtime/check.h"
#include "runtime/digest.h"

namespace kahuna::sim::redis {

class ScriptRun {
 public:
  ScriptRun(Store& store, const Command& command, Moment& moment)
      : keys(std::span(command).subspan(3, std::stoul(command[2]))),
        args(std::span(command).subspan(3 + keys.size())),
        store_(store),
        moment_(moment) {}

  Value call(const Command& command) { return apply(store_, command, moment_); }
  bool exists(const std::string& key) { return call({"EXISTS", key}).number == 1; }
  bool holds(const std::string& key) { return call({"GET", key}).text == args[0]; }
  bool holds_all() {
    return std::ranges::all_of(keys, [&](const std::string& key) { return holds(key); });
  }
  bool exists_any() {
    return std::ranges::any_of(keys, [&](const std::string& key) { return exists(key); });
  }
  Value set_all(const std::string& ttl_ms) {
    for (const std::string& key : keys) call({"SET", key, args[0], "PX", ttl_ms});
    return Value::integer(std::ssize(keys));
  }

  // --- the scripts ---

  Value release() { return holds(keys[0]) ? call({"DEL", keys[0]}) : Value::integer(0); }
  Value release_or_report() { return exists(keys[0]) ? release() : Value::integer(-1); }
  Value release_each() {
    return Value::integer(std::ranges::count_if(keys, [&](const std::string& key) {
      return holds(key) && call({"DEL", key}).number == 1;
    }));
  }
  Value release_all() {
    if (!holds_all()) return Value::nil();
    release_each();
    return Value::status("OK");
  }

  Value time_left() { return holds(keys[0]) ? call({"PTTL", keys[0]}) : Value::integer(-3); }
  Value least_time_left() {
    if (!holds_all()) return Value::nil();
    int64_t least = INT64_MAX, most = INT64_MAX;
    for (const std::string& key : keys) {
      const Value left = call({"PTTL", key});
      if (left.number < 0) continue;
      least = std::min(least, left.number);
      most = std::min(most, left.number + left.slack);
    }
    return least == INT64_MAX ? Value::integer(0) : Value::integer(least, most - least);
  }

  Value extend() {
    return holds(keys[0]) ? call({"PEXPIRE", keys[0], args[1]}) : Value::integer(0);
  }
  Value extend_if_expires() {
    if (!holds(keys[0]) || call({"PTTL", keys[0]}).number < 0) return Value::integer(0);
    if (args.size() > 2 && args[2] != "0") return extend();
    Expiry expiry = *store_.find(keys[0])->expiry;
    expiry.min_ms += std::stoll(args[1]);
    expiry.max_ms += std::stoll(args[1]);
    store_.set_expiry(keys[0], expiry);
    return Value::integer(1);
  }
  Value extend_or_take() { return exists(keys[0]) ? extend() : set_all(args[1]); }
  Value extend_many() { return holds_all() ? set_all(args[1]) : Value::integer(0); }
  Value extend_all() {
    if (!holds_all()) return Value::nil();
    for (const std::string& key : keys) call({"PEXPIRE", key, args[1]});
    return Value::status("OK");
  }

  Value take() { return call({"SET", keys[0], args[0], "NX", "PX", args[1]}); }
  Value take_many() { return exists_any() ? Value::integer(0) : set_all(args[1]); }
  Value take_again() {
    const size_t size = std::stoul(args[1]);
    if (exists(keys[0]) && call({"GET", keys[0]}).text.substr(0, size) != args[0].substr(0, size))
      return Value::nil();
    return call({"SET", keys[0], args[0], "PX", args[2]});
  }

  Value two_commands() {
    const auto middle = args.begin() + 1 + std::stol(args[0]);
    Value first = call({args.begin() + 1, middle});
    if (first.is_error()) return first;
    Value second = call({middle, args.end()});
    return second.is_error() ? second : Value::list({std::move(first), std::move(second)});
  }
  Value fail_halfway() {
    Value reply = call({args.begin(), args.end()});
    return reply.is_error() ? reply : Value::error(kHalfway);
  }
  Value move_back() {
    const std::string key = spare_key(args[2]);
    return exists(key) ? call({"RENAMENX", key, args[2]}) : Value::integer(0);
  }
  Value restore() {
    if (!exists(keys[0])) return Value::nil();
    const auto has = [&](const char* option) { return std::ranges::count(args, option) > 0; };
    if (exists(keys[1]) && !has("REPLACE")) return Value::error("BUSYKEY");
    Entry copy = *store_.find(keys[0]);
    // A dump has the form of Redis 7.0, in which a consumer has only one time.
    for (auto& [name, group] : copy.stream.groups)
      for (auto& [its_name, consumer] : group.consumers) consumer.active = consumer.seen;
    copy.expiry.reset();
    store_.write(keys[1]) = std::move(copy);
    if (args[0] != "0") call({has("ABSTTL") ? "PEXPIREAT" : "PEXPIRE", keys[1], args[0]});
    return Value::status("OK");
  }
  Value read_only() {
    const Command command(args.begin(), args.end());
    return is_write(command) ? Value::error(kReadOnly) : call(command);
  }
  Value timed() {
    const Value& answered = *moment_.reply;
    const Value &before = item_of(answered, 0), &after = item_of(answered, 2);
    const TimeBounds wall = moment_.wall;
    if (!after.items.empty()) {
      const auto [min_ms, max_ms] = std::minmax({millis_of(before), millis_of(after)});
      if (min_ms < wall.min_ms || max_ms > wall.max_ms)
        return Value::list({Value::status("a time in ms of"), wall.reply()});
      moment_.wall = {min_ms, max_ms};
    }
    moment_.reply = &item_of(answered, 1);
    const Value reply = call({args.begin(), args.end()});
    moment_.wall = wall;
    moment_.reply = &answered;
    return reply.is_error() ? reply : Value::list({before, reply, after});
  }

  const std::span<const std::string> keys, args;

 private:
  static int64_t millis_of(const Value& time) {
    return std::atoll(item_of(time, 0).text.c_str()) * 1000 +
           std::atoll(item_of(time, 1).text.c_str()) / 1000;
  }

  Store& store_;
  Moment& moment_;
};

namespace {

template <Value (ScriptRun::*kBody)()>
Script script(std::string_view arguments, std::string text) {
  return {arguments, std::move(text), [](ScriptRun& run) { return (run.*kBody)(); }};
}

std::vector<Script> make_scripts() {
  using R = ScriptRun;
  const std::string if_held = "if redis.call('get', KEYS[1]) == ARGV[1] then return ";
  const std::string if_expires =
      "local token = redis.call('get', KEYS[1]) if not token or token ~= ARGV[1] then return 0 end "
      "local expiration = redis.call('pttl', KEYS[1]) if not expiration then expiration = 0 end "
      "if expiration < 0 then return 0 end ";
  const std::string each = "for i, key in ipairs(KEYS) do ";
  const std::string set_each = " then return 0 end end " + each +
                               "redis.call('set', key, ARGV[1], 'PX', ARGV[2]) end return #KEYS";
  const std::string if_all_held =
      "local values = redis.call('mget', unpack(KEYS)) "
      "for i, _ in ipairs(KEYS) do if values[i] ~= ARGV[1] then return false end end ";
  return {
      script<&R::release>("1 $L $T", if_held + "redis.call('del', KEYS[1]) else return 0 end"),
      script<&R::extend>("1 $L $T $P",
                         if_held + "redis.call('pexpire', KEYS[1], ARGV[2]) else return 0 end"),
      script<&R::time_left>("1 $L $T", if_held + "redis.call('pttl', KEYS[1]) else return -3 end"),
      script<&R::take>("1 $L $T $P",
                       "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])"),
      script<&R::extend_if_expires>(
          "1 $L $T $P",
          if_expires + "redis.call('pexpire', KEYS[1], expiration + ARGV[2]) return 1"),
      script<&R::extend_if_expires>(
          "1 $L $T $P $B", if_expires +
                               "local newttl = ARGV[2] if ARGV[3] == '0' then newttl = ARGV[2] + "
                               "expiration end redis.call('pexpire', KEYS[1], newttl) return 1"),
      script<&R::release_or_report>(
          "1 $L $T",
          "local val = redis.call('get', KEYS[1]) if val == ARGV[1] then return redis.call('del', "
          "KEYS[1]) elseif val == false then return -1 else return 0 end"),
      script<&R::extend_or_take>(
          "1 $L $T $P",
          if_held + "redis.call('pexpire', KEYS[1], ARGV[2]) elseif redis.call('set', "
                    "KEYS[1], ARGV[1], 'PX', ARGV[2], 'NX') then return 1 else return 0 end"),
      script<&R::release_each>("2 $4 $5 $T",
                               "local count = 0 " + each +
                                   "if redis.call('get', key) == ARGV[1] then redis.pcall('del', "
                                   "key) count = count + 1 end end return count"),
      script<&R::take_many>("2 $4 $5 $T $P", each + "if redis.call('exists', key) == 1" + set_each),
      script<&R::extend_many>("2 $4 $5 $T $P",
                              each + "if redis.call('get', key) ~= ARGV[1]" + set_each),
      script<&R::take_again>(
          "1 $L $T 2 $P",
          "if redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[3]) then return "
          "redis.status_reply('OK') end local offset = tonumber(ARGV[2]) if redis.call('getrange', "
          "KEYS[1], 0, offset-1) == string.sub(ARGV[1], 1, offset) then return redis.call('set', "
          "KEYS[1], ARGV[1], 'PX', ARGV[3]) end"),
      script<&R::release_all>(
          "2 $4 $5 $T",
          if_all_held + "redis.call('del', unpack(KEYS)) return redis.status_reply('OK')"),
      script<&R::extend_all>(
          "2 $4 $5 $T $P", if_all_held + "for _, key in ipairs(KEYS) do redis.call('pexpire', key, "
                                         "ARGV[2]) end return redis.status_reply('OK')"),
      script<&R::least_time_left>(
          "2 $4 $5 $T",
          if_all_held +
              "local minTTL = 0 for _, key in ipairs(KEYS) do local ttl = redis.call('pttl', key) "
              "if ttl > 0 and (minTTL == 0 or ttl < minTTL) then minTTL = ttl end end "
              "return minTTL")};
}

}  // namespace

std::span<const Script> scripts() {
  static const std::vector<Script> all = make_scripts();
  return all;
}

std::string sha_of(std::string_view text) {
  return text::to_hex(sha1(text));
}

Value run_script(Store& store, const Command& command, Moment& moment) {
  ScriptRun run(store, command, moment);
  if (command[1] == kTwoCommandsScript) return run.two_commands();
  if (command[1] == kFailingScript) return run.fail_halfway();
  if (command[1] == kSpareDatabaseScript) return run.move_back();
  if (command[1] == kRestoreScript) return run.restore();
  if (command[1] == kTimedScript) return run.timed();
  if (command[1] == kReadingScript) return run.read_only();
  for (const Script& each : scripts())
    if (command[1] == (command[0] == "EVAL" ? each.text : sha_of(each.text))) return each.body(run);
  UNREACHABLE("the workload sends only its own scripts");
}

}  // namespace kahuna::sim::redis
