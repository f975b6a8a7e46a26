#include "sim/frontends/redis/limiter.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "sim/frontends/redis/model/scripts.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

constexpr const char *kHotKey = "redis-limit", *kUndeclaredKey = "redis-limit-second";
constexpr const char* kLimiterScript =
    "local counts = {redis.call('incr', KEYS[1])} "
    "if ARGV[1] then counts[2] = redis.call('incr', ARGV[1]) end return counts";
constexpr const char* kSlowScript =
    "local count = redis.call('incr', KEYS[1]) for i = 1, 450000 do end return count";
constexpr const char* kPaddedScript =
    "local count = redis.call('incr', KEYS[1]) redis.call('select', ARGV[1]) for i = 1, 2 do "
    "redis.call('set', 'redis-pad/' .. i .. count % 4, string.rep('x', 8200)) end return count";

// `counts` are those of one counter, in the order in which they began.
std::optional<std::string> check_counter(const std::vector<const Count*>& counts) {
  std::vector<uint64_t> starts;
  std::vector<const Count*> answered;
  for (const Count* count : counts) {
    if (!count->is_read && !count->call.is_refused()) starts.push_back(count->call.began);
    if (count->call.is_done()) answered.push_back(count);
  }
  std::ranges::stable_sort(answered, {},
                           [](const Count* each) { return std::pair(each->value, each->is_read); });
  const auto text = [](const Count* count) {
    return fmt::format("#{} finds {} at {}", count->call.operation, count->key, count->value);
  };
  const Count *previous = nullptr, *latest = nullptr;  // `latest` began last
  for (const Count* count : answered) {
    const int64_t most = std::ranges::lower_bound(starts, count->call.ended) - starts.begin();
    if (count->value > most || count->value < (count->is_read ? 0 : 1))
      return fmt::format("{}, after at most {} increments", text(count), most);
    if (previous && previous->value == count->value && !count->is_read)
      return text(previous) + ", and " + text(count);
    if (latest && count->call.precedes(latest->call))
      return text(count) + ", and later " + text(latest);
    if (!latest || count->call.began > latest->call.began) latest = count;
    previous = count;
  }
  return std::nullopt;
}

// The script has more work than the world allows a turn (world_process.cc).
void run_heavy_script(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random) {
  const std::array commands{Command{"EVAL", "for i = 1, 11e6 do end return 1", "0"}};
  Call call = caller.begin(kHotKey, arrival, false);
  const Value reply = caller.send(s, commands, random);
  if (caller.end(call, reply) && reply.number != 1) caller.reject(call, commands[0], reply);
}

}  // namespace

void Limiter::burst(Suspend s, uint64_t arrival, RandomStream& random) {
  constexpr size_t kPaddedCountsMax = 30;  // bounds the bytes of a run
  const bool is_padded =
      caller_.transcript().counts.size() < kPaddedCountsMax && random.chance(1, 6);
  for (uint64_t left = random.between(2, 6); left > 0; --left)
    s.fibers().spawn("redis limiter", [this, arrival, is_padded,
                                       its = random.split("limiter", left)](Suspend w) mutable {
      for (uint64_t calls = its.between(1, 2); calls > 0; --calls)
        if (!caller_.pool.is_stopped()) increment(w, arrival, is_padded, its);
    });
  if (caller_.transcript().counts.empty() && random.chance(1, 3))
    return run_heavy_script(s, caller_, arrival, random);
  if (caller_.transcript().has_limiter_script) return;
  Call load = caller_.begin(kHotKey, arrival, false);
  const std::array commands{Command{"SCRIPT", "LOAD", kLimiterScript}};
  if (caller_.end(load, caller_.send(s, commands, random)))
    caller_.transcript().has_limiter_script = true;
}

void Limiter::increment(Suspend s, uint64_t arrival, bool is_padded, RandomStream& random) {
  Transcript& transcript = caller_.transcript();
  Command command{"EVAL", kLimiterScript, "1", kHotKey};
  if (transcript.has_limiter_script && random.chance(1, 2))
    command = {"EVALSHA", sha_of(kLimiterScript), "1", kHotKey};
  const uint64_t kind = random.below(8);
  const bool has_second = kind < 2;
  if (has_second) command.emplace_back(kUndeclaredKey);
  if (kind == 2) command = {"INCR", kHotKey};
  if (kind == 3 && random.chance(1, 2)) command = {"EVAL", kSlowScript, "1", kHotKey};
  if (kind > 3 && is_padded)
    command = {"EVAL", kPaddedScript, "1", kHotKey, std::to_string(kSpareDatabase)};
  Call call = caller_.begin(has_second ? kUndeclaredKey : kHotKey, arrival);
  std::vector counts{&transcript.counts.emplace_back(call, kHotKey)};
  if (has_second) counts.push_back(&transcript.counts.emplace_back(call, kUndeclaredKey));

  const Value reply = caller_.send(s, std::array{command}, random);
  std::vector<Value> values = flatten(reply);
  if (caller_.end(call, reply) ? values.size() != counts.size() : is_command_error(reply))
    caller_.reject(call, command, reply);
  values.resize(counts.size());
  for (size_t i = 0; i < counts.size(); ++i) {
    counts[i]->call = call;
    counts[i]->value = values[i].number;
  }
}

void Limiter::read(std::string_view key, Issuer::Done done) {
  Count& count = caller_.transcript().counts.emplace_back(caller_.begin(key, kNoArrival, false),
                                                          std::string(key), 0, true);
  auto on_found = [this, &count,
                   done = std::move(done)](Result<std::optional<client::Value>> found) mutable {
    if (!found) return caller_.issuer.fail(count.call.operation, found.error(), done);
    if (*found) count.value = std::strtoll((*found)->value.c_str(), nullptr, 10);
    caller_.end(count.call, Value::integer(count.value), std::move(done));
  };
  caller_.issuer.client().get(key, std::nullopt, std::move(on_found));
}

Judgement check_limiter(const Transcript& transcript) {
  std::map<std::string_view, std::vector<const Count*>> counters;
  for (const Count& count : transcript.counts) counters[count.key].push_back(&count);
  for (const auto& [key, counts] : counters)
    if (std::optional<std::string> text = check_counter(counts)) return violation(*std::move(text));
  return {.checked = transcript.counts.size()};
}

}  // namespace kahuna::sim::redis
