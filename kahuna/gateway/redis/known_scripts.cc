#include "kahuna/gateway/redis/known_scripts.h"

#include <string>
#include <unordered_map>

#include "kahuna/gateway/redis/script_text.h"

namespace kahuna::gateway::redis::scripts {
namespace {

using Table = std::unordered_map<std::string, Known>;  // by normalised text

void add(Table& table, const std::string& text, Known script) {
  table.emplace(normalise(text).value(), script);
}

// Redis' documentation, redlock to 3, redislock to 0.9 and many others.
void add_common(Table& table) {
  const std::string if_held = "if redis.call('get', KEYS[1]) == ARGV[1] then return ";
  add(table, if_held + "redis.call('del', KEYS[1]) else return 0 end", {release, 1, true});
  add(table, if_held + "redis.call('pexpire', KEYS[1], ARGV[2]) else return 0 end",
      {extend, 2, true});
  add(table, if_held + "redis.call('pttl', KEYS[1]) else return -3 end", {time_left, 1, true});
  add(table, "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])", {take, 2, true});
}

void add_redis_py(Table& table) {
  const std::string if_held = R"(
    local token = redis.call('get', KEYS[1])
    if not token or token ~= ARGV[1] then return 0 end)";
  const std::string if_expires = if_held + R"(
    local expiration = redis.call('pttl', KEYS[1])
    if not expiration then expiration = 0 end
    if expiration < 0 then return 0 end)";
  add(table, if_held + " redis.call('del', KEYS[1]) return 1", {release, 1, true});
  add(table, if_held + " redis.call('pexpire', KEYS[1], ARGV[2]) return 1", {extend, 2, true});
  add(table, if_expires + " redis.call('pexpire', KEYS[1], expiration + ARGV[2]) return 1",
      {extend_by, 2, true});
  add(table, if_expires + R"(
    local newttl = ARGV[2]
    if ARGV[3] == "0" then newttl = ARGV[2] + expiration end
    redis.call('pexpire', KEYS[1], newttl)
    return 1)",
      {extend_by_or_to, 3, true});
}

// From version 4.12 on; before it they are the common ones.
void add_redsync(Table& table) {
  add(table, R"(
    local val = redis.call('get', KEYS[1])
    if val == ARGV[1] then return redis.call('del', KEYS[1])
    elseif val == false then return -1
    else return 0 end)",
      {release_or_report, 1, true});
  add(table, R"(
    if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2])
    elseif redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2], 'NX') then return 1
    else return 0 end)",
      {extend_or_take, 2, true});
}

// From version 4 on.
void add_redlock(Table& table) {
  add(table, R"(
    local count = 0
    for i, key in ipairs(KEYS) do
      if redis.call('get', key) == ARGV[1] then
        redis.pcall('del', key)
        count = count + 1
      end
    end
    return count)",
      {release_each, 1});
  for (const std::string number : {"table.getn(KEYS)", "#KEYS"}) {
    const std::string put_each = R"(
      for i, key in ipairs(KEYS) do redis.call('set', key, ARGV[1], 'PX', ARGV[2]) end
      return )" + number;
    add(table,
        "for i, key in ipairs(KEYS) do if redis.call('exists', key) == 1 then return 0 end end" +
            put_each,
        {take_many, 2});
    add(table,
        "for i, key in ipairs(KEYS) do if redis.call('get', key) ~= ARGV[1] then return 0 end end" +
            put_each,
        {extend_many, 2});
  }
}

void add_redislock(Table& table) {
  add(table, R"(
    if redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[3]) then return redis.status_reply('OK') end
    local offset = tonumber(ARGV[2])
    if redis.call('getrange', KEYS[1], 0, offset-1) == string.sub(ARGV[1], 1, offset) then
      return redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[3])
    end)",
      {take_again, 3, true});
  // From version 0.10 on.
  add(table, R"(
    local function pexpire(ttl)
      for _, key in ipairs(KEYS) do redis.call('pexpire', key, ttl) end
    end
    local function canOverrideKeys()
      local offset = tonumber(ARGV[2])
      for _, key in ipairs(KEYS) do
        if redis.call('getrange', key, 0, offset-1) ~= string.sub(ARGV[1], 1, offset) then return false end
      end
      return true
    end
    local setArgs = {}
    for _, key in ipairs(KEYS) do
      table.insert(setArgs, key)
      table.insert(setArgs, ARGV[1])
    end
    if redis.call('msetnx', unpack(setArgs)) ~= 1 then
      if canOverrideKeys() == false then return false end
      redis.call('mset', unpack(setArgs))
    end
    pexpire(ARGV[3])
    return redis.status_reply('OK'))",
      {take_again, 3});
  const std::string if_all_held = R"(
    local values = redis.call('mget', unpack(KEYS))
    for i, _ in ipairs(KEYS) do
      if values[i] ~= ARGV[1] then return false end
    end)";
  add(table, if_all_held + " redis.call('del', unpack(KEYS)) return redis.status_reply('OK')",
      {release_all, 1});
  add(table, if_all_held + R"(
    for _, key in ipairs(KEYS) do redis.call('pexpire', key, ARGV[2]) end
    return redis.status_reply('OK'))",
      {extend_all, 2});
  add(table, if_all_held + R"(
    local minTTL = 0
    for _, key in ipairs(KEYS) do
      local ttl = redis.call('pttl', key)
      if ttl > 0 and (minTTL == 0 or ttl < minTTL) then minTTL = ttl end
    end
    return minTTL)",
      {least_time_left, 1});
}

Table read_texts() {
  Table table;
  for (const auto add_library : {add_common, add_redis_py, add_redsync, add_redlock, add_redislock})
    add_library(table);
  return table;
}

}  // namespace

const Known* find_known(std::string_view text) {
  static const Table kTable = read_texts();
  const auto normalised = normalise(text);
  if (!normalised) return nullptr;
  const auto found = kTable.find(*normalised);
  return found == kTable.end() ? nullptr : &found->second;
}

}  // namespace kahuna::gateway::redis::scripts
