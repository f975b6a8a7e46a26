#include "sim/frontends/redis/model/model.h"

#include <fmt/core.h>
#include <fnmatch.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "runtime/hash.h"
#include "sim/frontends/redis/model/algebra.h"
#include "sim/frontends/redis/model/arguments.h"
#include "sim/frontends/redis/model/choices.h"
#include "sim/frontends/redis/model/collections.h"
#include "sim/frontends/redis/model/scripts.h"
#include "sim/frontends/redis/model/stream_model.h"
#include "sim/frontends/redis/model/substrings.h"

namespace kahuna::sim::redis {
namespace {

constexpr const char *kWrongType = "WRONGTYPE", *kSyntax = "ERR syntax error",
                     *kNoInteger = "ERR value is not an integer",
                     *kNoFloat = "ERR value is not a valid float",
                     *kNoHashInteger = "ERR hash value is not an integer",
                     *kOverflow = "ERR increment or decrement would overflow",
                     *kBadExpiry = "ERR invalid expire time", *kUnknownName = "ERR unknown command",
                     *kArity = "ERR wrong number of arguments", *kNoKey = "ERR no such key",
                     *kSameKey = "ERR source and destination objects are the same",
                     *kNoString = "ERR Key should be of string type";

// Redis takes only the shortest spelling of a number.
std::optional<int64_t> integer_in(const std::string& text) {
  const int64_t number = std::strtoll(text.c_str(), nullptr, 10);
  return std::to_string(number) == text ? std::optional(number) : std::nullopt;
}

// None: `before` is no number.
std::optional<std::string> float_sum(const std::string& before, const std::string& amount) {
  char* end = nullptr;
  // Redis on x86-64 computes with 64 binary digits.
  const auto rounded = [](long double x) {
    const int shift = x == 0 || !std::isfinite(x) ? 0 : 63 - std::ilogb(x);
    return std::scalbn(std::rint(std::scalbn(x, shift)), -shift);
  };
  const long double sum = rounded(rounded(std::strtold(before.c_str(), &end)) + std::stold(amount));
  if (before.empty() || *end != '\0') return std::nullopt;
  std::string text = fmt::format("{:.17f}", sum);
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) text.pop_back();
  return text;
}

// One command on the store.
class Execution {
 public:
  Execution(Store& store, const Command& command, Moment& moment)
      : store_(store),
        arguments_(command),
        name_(command[0]),
        key_(command[command.size() > 1 ? 1 : 0]),
        entry_(store.find(key_)),
        moment_(moment) {}

  bool holds_other_than(Kind kind) const { return entry_ && entry_->kind != kind; }
  bool holds_collection() const { return holds_other_than(Kind::kString); }
  bool holds_string() const { return entry_ && !holds_collection(); }

  // --- strings ---

  Value get() { return holds_string() ? Value::bulk(entry_->text) : Value::nil(); }
  Value strlen() { return Value::integer(entry_ ? std::ssize(entry_->text) : 0); }
  Value digest() { return entry_ ? Value::bulk(digest_of(entry_->text)) : Value::nil(); }
  Value mget() {
    std::vector<Value> values;
    for (const std::string& key : rest(1)) values.push_back(run({"GET", key}, &Execution::get));
    return Value::list(std::move(values));
  }

  Value set() {
    const auto ttl = ttl_option(3);
    if ((has("NX", 3) && has("XX", 3)) || (ttl && has("KEEPTTL", 3))) return Value::error(kSyntax);
    if (ttl && std::stoll(arguments_[*ttl + 1]) <= 0) return Value::error(kBadExpiry);
    const bool compares = arguments_.size() > 3 && arguments_[3].starts_with("IF");
    if (holds_collection() && (has("GET", 3) || compares)) return Value::error(kWrongType);
    Value before = get();
    const bool is_allowed = compares ? meets_condition(3) : !has(entry_ ? "NX" : "XX", 3);
    // An absent key stays untouched if the time is over.
    const bool is_over = ttl && expiry_of(arguments_[*ttl], arguments_[*ttl + 1]).max_ms <= 0;
    if (is_allowed && (entry_ || !is_over)) {
      const auto kept = entry_ && has("KEEPTTL", 3) ? entry_->expiry : std::nullopt;
      store_.write(key_) = {.text = arguments_[2], .expiry = kept};
      if (ttl) expire_as(expiry_of(arguments_[*ttl], arguments_[*ttl + 1]));
    }
    if (has("GET", 3)) return before;
    return is_allowed ? Value::status("OK") : Value::nil();
  }
  Value setnx() {
    return Value::integer(run({"SET", key_, arguments_[2], "NX"}).type == Value::Type::kStatus);
  }
  Value setex() {
    return run({"SET", key_, arguments_[3], name_ == "SETEX" ? "EX" : "PX", arguments_[2]});
  }
  Value getset() { return run({"SET", key_, arguments_[2], "GET"}); }
  Value getdel() {
    Value before = get();
    store_.erase(key_);
    return before;
  }
  Value getex() {
    Value before = get();
    if (has("PERSIST", 2)) persist();
    if (entry_ && ttl_option(2)) expire_as(expiry_of(arguments_[2], arguments_[3]));
    return before;
  }
  Value mset() {
    for (size_t i = 1; i < arguments_.size(); i += 2)
      run({"SET", arguments_[i], arguments_[i + 1]});
    return Value::status("OK");
  }
  Value msetnx() {
    for (size_t i = 1; i < arguments_.size(); i += 2)
      if (store_.find(arguments_[i])) return Value::integer(0);
    mset();
    return Value::integer(1);
  }
  Value msetex() {
    const int64_t found = run({"EXISTS", arguments_[2], arguments_[4]}).number;
    if ((has("NX", 6) && found > 0) || (has("XX", 6) && found < 2)) return Value::integer(0);
    const auto expiry = rest(has("NX", 6) || has("XX", 6) ? 7 : 6);
    for (const size_t i : {2, 4}) {
      Command step{"SET", arguments_[i], arguments_[i + 1]};
      step.insert(step.end(), expiry.begin(), expiry.end());
      run(step);
    }
    return Value::integer(1);
  }
  Value append() { return Value::integer(std::ssize(store_.write(key_).text += arguments_[2])); }
  Value delex() {
    if (arguments_.size() == 2 || !entry_) return del_one();
    if (holds_collection()) return Value::error(kNoString);
    return meets_condition(2) ? del_one() : Value::integer(0);
  }

  // --- numbers ---

  Value incr() {
    const std::optional<int64_t> amount = arguments_.size() > 2 ? integer_in(arguments_[2]) : 1;
    if (!amount) return Value::error(kNoInteger);
    if (holds_collection()) return Value::error(kWrongType);
    Value sum = add(get(), name_.starts_with("DECR") ? -*amount : *amount, kNoInteger);
    if (!sum.is_error()) store_.write(key_).text = std::to_string(sum.number);
    return sum;
  }
  Value incrbyfloat() {
    const auto sum = float_sum(entry_ ? entry_->text : "0", arguments_[2]);
    return sum ? Value::bulk(store_.write(key_).text = *sum) : Value::error(kNoFloat);
  }

  // --- keys ---

  Value del() {
    return Value::integer(
        std::ranges::count_if(rest(1), [&](const std::string& key) { return store_.erase(key); }));
  }
  Value exists() {
    return Value::integer(std::ranges::count_if(
        rest(1), [&](const std::string& key) { return store_.find(key) != nullptr; }));
  }
  Value type() {
    constexpr const char* kNames[] = {"string", "hash", "list", "set", "zset", "stream"};
    return Value::status(entry_ ? kNames[size_t(entry_->kind)] : "none");
  }
  Value rename() {
    if (!entry_) return Value::error(kNoKey);
    const bool moves = key_ != arguments_[2] && (name_ == "RENAME" || !store_.find(arguments_[2]));
    if (moves) {
      store_.write(arguments_[2]) = *entry_;
      store_.erase(key_);
    }
    return name_ == "RENAME" ? Value::status("OK") : Value::integer(moves);
  }
  Value move() { return entry_ ? run({"RENAMENX", key_, spare_key(key_)}) : Value::integer(0); }
  Value copy() {
    const std::string to = has("DB", 3) ? spare_key(arguments_[2]) : arguments_[2];
    if (key_ == to) return Value::error(kSameKey);
    if (!entry_ || (store_.find(to) && !has("REPLACE", 3))) return Value::integer(0);
    store_.write(to) = *entry_;
    return Value::integer(1);
  }
  Value keys() {
    const std::string& pattern = arguments_[has("MATCH", 1).value_or(0) + 1];
    const auto type = has("TYPE", 1);
    std::vector<Value> found;
    for (const auto& [key, entry] : store_.keys)
      if (fnmatch(pattern.c_str(), key.c_str(), 0) == 0 &&
          (!type || run({"TYPE", key}).text == arguments_[*type + 1]))
        found.push_back(Value::bulk(key));
    return Value::list(std::move(found), Value::Form::kUnordered);
  }
  // Other sessions and workloads have keys, too.
  Value dbsize() { return Value::integer(std::ssize(run({"KEYS", "[^~]*"}).items), INT32_MAX); }

  // --- expiry ---

  Value expire() {
    const std::string unit = name_.starts_with('P') ? "PX" : "EX";
    const Expiry wanted = expiry_of(unit + (name_.ends_with("AT") ? "AT" : ""), arguments_[2]);
    if (!entry_) return Value::integer(0);
    const std::optional<Expiry>& present = entry_->expiry;
    if ((has("NX", 3) && present) || (has("XX", 3) && !present) ||
        (has("GT", 3) && !(present && is_later(wanted, *present))) ||
        (has("LT", 3) && present && is_later(wanted, *present)))
      return Value::integer(0);
    expire_as(wanted);
    return Value::integer(1);
  }
  Value ttl() {
    if (!entry_ || !entry_->expiry) return Value::integer(entry_ ? -1 : -2);
    int64_t least = std::max<int64_t>(entry_->expiry->least_left_ms(moment_.latest), 0);
    int64_t most = entry_->expiry->max_ms;
    if (name_.ends_with("TIME")) least += moment_.wall.min_ms, most += moment_.wall.max_ms;
    if (name_[0] != 'P') least = (least + 500) / 1000, most = (most + 500) / 1000;
    return Value::integer(least, most - least);
  }
  Value persist() {
    if (!entry_ || !entry_->expiry) return Value::integer(0);
    store_.set_expiry(key_, std::nullopt);
    return Value::integer(1);
  }

  // --- hashes ---

  Value hget() { return field(arguments_[2]); }
  Value hmget() {
    std::vector<Value> values;
    for (const std::string& name : rest(2)) values.push_back(field(name));
    return Value::list(std::move(values));
  }
  Value hgetall() {
    Value all = Value::list({});
    if (!entry_) return all;
    for (const auto& [name, value] : entry_->fields) {
      if (name_ != "HVALS") all.items.push_back(Value::bulk(name));
      if (name_ != "HKEYS") all.items.push_back(Value::bulk(value));
    }
    return all;
  }
  Value hexists() { return Value::integer(hget().type == Value::Type::kBulk); }
  Value hstrlen() { return Value::integer(std::ssize(full_text(hget().text))); }
  Value hlen() { return Value::integer(entry_ ? std::ssize(entry_->fields) : 0); }
  Value hset() {
    store_.write(key_).kind = Kind::kHash;
    auto& fields = store_.write(key_).fields;
    const int64_t before = std::ssize(fields);
    for (size_t i = 2; i < arguments_.size(); i += 2) {
      const auto found = std::ranges::find(fields, arguments_[i], &Element::first);
      (found == fields.end() ? fields.emplace_back() : *found) =
          Element(arguments_[i], arguments_[i + 1]);
    }
    return name_ == "HMSET" ? Value::status("OK") : Value::integer(std::ssize(fields) - before);
  }
  Value hsetnx() { return hexists().number == 1 ? Value::integer(0) : hset(); }
  Value hincrby() {
    Value sum = add(hget(), std::stoll(arguments_[3]), kNoHashInteger);
    if (!sum.is_error()) run({"HSET", key_, arguments_[2], std::to_string(sum.number)});
    return sum;
  }
  Value hincrbyfloat() {
    const auto sum = float_sum(hexists().number == 1 ? hget().text : "0", arguments_[3]);
    if (!sum) return Value::error("ERR hash value is not a float");
    run({"HSET", key_, arguments_[2], *sum});
    return Value::bulk(*sum);
  }
  Value hdel() {
    int64_t count = 0;
    for (const std::string& name : rest(2))
      if (field(name).type == Value::Type::kBulk)
        count += int64_t(std::erase_if(store_.write(key_).fields,
                                       [&](const Element& each) { return each.first == name; }));
    if (entry_ && entry_->fields.empty()) store_.erase(key_);
    return Value::integer(count);
  }
  Value hgetdel() {
    Value values = Value::list({});
    for (const std::string& name : rest(4)) {
      values.items.push_back(run({"HGET", key_, name}));
      run({"HDEL", key_, name});
    }
    return values;
  }

  // --- others ---

  Value substring() { return apply_to_substring(store_, arguments_); }
  Value bitop() { return combine_bits(store_, arguments_); }
  Value lcs() { return common_subsequence(store_, arguments_); }
  Value object() { return inspect_object(store_, arguments_, *moment_.reply); }
  Value choose() {
    return name_.ends_with("SCAN") ? scan_members(store_, arguments_, *moment_.reply)
                                   : choose_members(store_, arguments_, *moment_.reply);
  }
  Value stream() { return apply_to_stream(store_, arguments_, moment_); }
  Value pop() { return pop_from_first(store_, arguments_); }
  Value zrangestore() { return store_range(store_, arguments_); }
  Value combine() { return combine_collections(store_, arguments_); }
  Value transfer() { return move_element(store_, arguments_); }
  Value sort() { return sort_collection(store_, arguments_); }
  Value collection() { return apply_to_collection(store_, arguments_); }
  Value eval() { return run_script(store_, arguments_, moment_); }
  Value script_load() { return Value::bulk(sha_of(arguments_[2])); }
  Value ping() { return Value::status("PONG"); }
  Value echo() { return Value::bulk(arguments_[1]); }

 private:
  std::span<const std::string> rest(size_t from) const {
    return std::span(arguments_).subspan(from);
  }
  // The place of an option.
  std::optional<size_t> has(std::string_view option, size_t from) const {
    for (size_t i = from; i < arguments_.size(); ++i)
      if (arguments_[i] == option) return i;
    return std::nullopt;
  }
  std::optional<size_t> ttl_option(size_t from) const {
    for (const char* unit : {"EX", "PX", "EXAT", "PXAT"})
      if (const auto place = has(unit, from)) return place;
    return std::nullopt;
  }
  Value run(const Command& command) { return apply(store_, command, moment_); }
  Value run(const Command& command, Value (Execution::*body)()) {
    return (Execution(store_, command, moment_).*body)();
  }
  // IFEQ, IFNE, IFDEQ or IFDNE at that place.
  bool meets_condition(size_t place) const {
    const std::string &option = arguments_[place], &wanted = arguments_[place + 1];
    const bool is_equal =
        entry_ && wanted == (option[2] == 'D' ? digest_of(entry_->text) : entry_->text);
    return is_equal == option.ends_with("EQ");
  }
  Value del_one() { return Value::integer(store_.erase(key_)); }
  Value field(const std::string& name) const {
    if (!entry_) return Value::nil();
    const auto found = std::ranges::find(entry_->fields, name, &Element::first);
    return found == entry_->fields.end() ? Value::nil() : Value::bulk(found->second);
  }
  static Value add(const Value& before, int64_t amount, const char* no_integer) {
    const auto number = before.type == Value::Type::kNil ? 0 : integer_in(before.text);
    if (!number) return Value::error(no_integer);
    int64_t sum = 0;
    if (__builtin_add_overflow(*number, amount, &sum)) return Value::error(kOverflow);
    return Value::integer(sum);
  }

  Expiry expiry_of(const std::string& unit, const std::string& number) const {
    const int64_t ms = std::stoll(number) * (unit.starts_with("EX") ? 1000 : 1);
    if (!unit.ends_with("AT")) return {ms, ms, moment_.earliest};
    const int64_t left = ms - moment_.wall_ms;
    return {left - kWallErrorMs, left + kWallErrorMs, moment_.earliest};
  }
  void expire_as(const Expiry& expiry) {
    if (expiry.max_ms <= 0)
      store_.erase(key_);
    else
      store_.set_expiry(key_, expiry);
  }
  bool is_later(const Expiry& wanted, const Expiry& present) {
    if (wanted.min_ms > present.max_ms) return true;
    return wanted.max_ms >= present.least_left_ms(moment_.latest) && moment_.guess();
  }

  Store& store_;
  const Command& arguments_;
  const std::string &name_, &key_;
  const Entry* const entry_;  // of key_; null if it was absent at the start
  Moment& moment_;
};

struct Definition {
  std::string_view names;  // between blanks
  size_t arguments_min;
  std::optional<Kind> needs;
  bool writes;
  Value (Execution::*body)();
};

const Definition* definition_of(const std::string& name) {
  using enum Kind;
  constexpr std::optional<Kind> kAnyType;
  using E = Execution;
  static constexpr Definition kDefinitions[] = {
      {" GET ", 2, kString, false, &E::get},
      {" STRLEN ", 2, kString, false, &E::strlen},
      {" MGET ", 2, kAnyType, false, &E::mget},
      {" SET ", 3, kAnyType, true, &E::set},
      {" SETNX ", 3, kAnyType, true, &E::setnx},
      {" SETEX PSETEX ", 4, kAnyType, true, &E::setex},
      {" GETSET ", 3, kString, true, &E::getset},
      {" GETDEL ", 2, kString, true, &E::getdel},
      {" GETEX ", 2, kString, true, &E::getex},
      {" MSET ", 3, kAnyType, true, &E::mset},
      {" MSETNX ", 3, kAnyType, true, &E::msetnx},
      {" MSETEX ", 6, kAnyType, true, &E::msetex},
      {" SETRANGE SETBIT BITFIELD ", 2, kString, true, &E::substring},
      {" GETRANGE SUBSTR GETBIT BITCOUNT BITPOS BITFIELD_RO ", 2, kString, false, &E::substring},
      {" BITOP ", 4, kAnyType, true, &E::bitop},
      {" LCS ", 3, kAnyType, false, &E::lcs},
      {" DIGEST ", 2, kString, false, &E::digest},
      {" APPEND ", 3, kString, true, &E::append},
      {" DELEX ", 2, kAnyType, true, &E::delex},
      {" INCR DECR INCRBY DECRBY ", 2, kAnyType, true, &E::incr},
      {" INCRBYFLOAT ", 3, kString, true, &E::incrbyfloat},
      {" DEL UNLINK ", 2, kAnyType, true, &E::del},
      {" OBJECT MEMORY ", 3, kAnyType, false, &E::object},
      {" EXISTS TOUCH ", 2, kAnyType, false, &E::exists},
      {" TYPE ", 2, kAnyType, false, &E::type},
      {" RENAME RENAMENX ", 3, kAnyType, true, &E::rename},
      {" MOVE ", 3, kAnyType, true, &E::move},
      {" COPY ", 3, kAnyType, true, &E::copy},
      {" KEYS SCAN ", 2, kAnyType, false, &E::keys},
      {" DBSIZE ", 1, kAnyType, false, &E::dbsize},
      {" EXPIRE PEXPIRE EXPIREAT PEXPIREAT ", 3, kAnyType, true, &E::expire},
      {" TTL PTTL EXPIRETIME PEXPIRETIME ", 2, kAnyType, false, &E::ttl},
      {" PERSIST ", 2, kAnyType, true, &E::persist},
      {" HGET ", 3, kHash, false, &E::hget},
      {" HMGET ", 3, kHash, false, &E::hmget},
      {" HGETALL HKEYS HVALS ", 2, kHash, false, &E::hgetall},
      {" HEXISTS ", 3, kHash, false, &E::hexists},
      {" HLEN ", 2, kHash, false, &E::hlen},
      {" HSET HMSET ", 4, kHash, true, &E::hset},
      {" HSETNX ", 4, kHash, true, &E::hsetnx},
      {" HINCRBY ", 4, kHash, true, &E::hincrby},
      {" HINCRBYFLOAT ", 4, kHash, true, &E::hincrbyfloat},
      {" HSTRLEN ", 3, kHash, false, &E::hstrlen},
      {" HRANDFIELD HSCAN ", 2, kHash, false, &E::choose},
      {" HDEL ", 3, kHash, true, &E::hdel},
      {" HGETDEL ", 5, kHash, true, &E::hgetdel},
      {" LPUSHX RPUSHX ", 3, kList, true, &E::collection},
      {" LPUSH RPUSH LPOP RPOP LSET LINSERT LREM LTRIM ", 2, kList, true, &E::collection},
      {" LLEN LPOS LINDEX LRANGE ", 2, kList, false, &E::collection},
      {" SADD SREM ", 3, kSet, true, &E::collection},
      {" SPOP ", 2, kSet, true, &E::choose},
      {" SRANDMEMBER SSCAN ", 2, kSet, false, &E::choose},
      {" SCARD SISMEMBER SMISMEMBER SMEMBERS ", 2, kSet, false, &E::collection},
      {" ZADD ZINCRBY ZREM ZPOPMIN ZPOPMAX ", 2, kSortedSet, true, &E::collection},
      {" ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREMRANGEBYLEX ", 4, kSortedSet, true, &E::collection},
      {" ZCARD ZSCORE ZRANK ZCOUNT ZRANGE ZRANGEBYSCORE ", 2, kSortedSet, false, &E::collection},
      {" ZREVRANGE ZREVRANGEBYSCORE ", 4, kSortedSet, false, &E::collection},
      {" ZRANGEBYLEX ZREVRANGEBYLEX ZLEXCOUNT ", 4, kSortedSet, false, &E::collection},
      {" ZMSCORE ZREVRANK ", 3, kSortedSet, false, &E::collection},
      {" ZRANDMEMBER ZSCAN ", 2, kSortedSet, false, &E::choose},
      {" ZRANGESTORE ", 5, kAnyType, true, &E::zrangestore},
      {" SUNION SINTER SDIFF SINTERCARD ", 2, kAnyType, false, &E::combine},
      {" ZUNION ZINTER ZDIFF ZINTERCARD ", 3, kAnyType, false, &E::combine},
      {" SUNIONSTORE SINTERSTORE SDIFFSTORE ", 3, kAnyType, true, &E::combine},
      {" ZUNIONSTORE ZINTERSTORE ZDIFFSTORE ", 4, kAnyType, true, &E::combine},
      {" LMPOP ZMPOP BLMPOP BZMPOP BLPOP BRPOP BZPOPMIN BZPOPMAX ", 3, kAnyType, true, &E::pop},
      {" LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH ", 3, kList, true, &E::transfer},
      {" SMOVE ", 4, kSet, true, &E::transfer},
      {" SORT ", 2, kAnyType, true, &E::sort},
      {" SORT_RO ", 2, kAnyType, false, &E::sort},
      {" XADD XTRIM XDEL XDELEX XACKDEL XSETID ", 3, kAnyType, true, &E::stream},
      {" XGROUP XREADGROUP XACK XCLAIM XAUTOCLAIM ", 4, kAnyType, true, &E::stream},
      {" XLEN XRANGE XREVRANGE XREAD XPENDING XINFO ", 2, kAnyType, false, &E::stream},
      {" EVAL_RO ", 3, kAnyType, false, &E::eval},
      {" EVAL EVALSHA ", 3, kAnyType, true, &E::eval},
      {" SCRIPT ", 3, kAnyType, false, &E::script_load},
      {" PING ", 1, kAnyType, false, &E::ping},
      {" ECHO ", 2, kAnyType, false, &E::echo}};
  const std::string word = " " + name + " ";
  for (const Definition& definition : kDefinitions)
    if (definition.names.contains(word)) return &definition;
  return nullptr;
}

}  // namespace

const Entry* Store::find(const std::string& key) const {
  const auto found = keys.find(key);
  return found == keys.end() ? nullptr : &found->second;
}

Entry& Store::write(const std::string& key) {
  if (watched.contains(key)) watched[key].is_written = watched[key].is_touched = true;
  return keys[key];
}

bool Store::erase(const std::string& key) {
  if (!find(key)) return false;
  write(key);
  keys.erase(key);
  return true;
}

void Store::set_expiry(const std::string& key, std::optional<Expiry> expiry) {
  if (watched.contains(key)) {
    watched[key].is_touched = true;
    watched[key].is_written |= keys.at(key).expiry != expiry;
  }
  keys.at(key).expiry = expiry;
}

bool is_well_formed(const Command& command) {
  const Definition* definition = definition_of(command[0]);
  return definition && command.size() >= definition->arguments_min;
}

bool is_write(const Command& command) {
  return is_well_formed(command) && definition_of(command[0])->writes;
}

bool has_chosen_effect(const Command& command) {
  const Arguments words(command);
  if (words[0] == "EVAL" && words[1] == kTimedScript)
    return has_chosen_effect({command.begin() + 4, command.end()});
  if (words[0] == "XADD" || words[0] == "XTRIM") return words.has("*") || words.has("~");
  return words[0] == "SPOP" || (words[0].ends_with("CLAIM") && words[4] != "0");
}

std::string digest_of(std::string_view text) {
  return fmt::format("{:016x}", hash64(as_bytes(text)));
}

Value apply(Store& store, const Command& command, Moment& moment) {
  const Definition* definition = definition_of(command[0]);
  if (!is_well_formed(command)) return Value::error(definition ? kArity : kUnknownName);
  Execution execution(store, command, moment);
  if (definition->needs && execution.holds_other_than(*definition->needs))
    return Value::error(kWrongType);
  return (execution.*definition->body)();
}

bool is_command_error(const Value& reply) {
  for (const char* start : {kWrongType,
                            kSyntax,
                            kNoInteger,
                            kNoFloat,
                            kNoHashInteger,
                            kOverflow,
                            kBadExpiry,
                            kUnknownName,
                            kArity,
                            "EXECABORT",
                            "NOSCRIPT",
                            "NOGROUP",
                            "BUSYGROUP",
                            "BUSYKEY",
                            kReadOnly,
                            "ERR The ",
                            "ERR Invalid ",
                            "ERR unknown subcommand",
                            "ERR One or more scores",
                            "ERR hash value is not a float",
                            "ERR Bad data format",
                            "ERR DUMP payload",
                            kNoKey,
                            kSameKey,
                            kNoString,
                            kHalfway,
                            "ERR index out of range",
                            "ERR idle time not tracked",
                            "ERR the value of this key is not a valid",
                            "ERR invalid cursor",
                            "ERR Protocol error: expected",
                            "ERR Unsupported option",
                            "ERR MULTI",
                            "ERR EXEC",
                            "ERR DISCARD",
                            "ERR WATCH",
                            "ERR NX",
                            "ERR GT",
                            "ERR Number of keys",
                            "ERR this command"})
    if (reply.is_error() && reply.text.starts_with(start)) return true;
  return false;
}

}  // namespace kahuna::sim::redis
