#include "sim/frontends/redis/model/group_model.h"

namespace kahuna::sim::redis {
namespace {

// `row` is the item of the server's reply that has the entry if the server found it idle.
bool has_idled(EntryId id, TimeBounds idle, int64_t min_ms, const Value& row) {
  if (idle.min_ms >= min_ms) return true;
  return idle.max_ms >= min_ms &&
         (row.items.empty() ? row : row.items[0]).text == entry_id_text(id);
}

Value summarize_pending(const GroupState& group) {
  if (group.pending.empty())
    return Value::list({Value::integer(0), Value::nil(), Value::nil(), Value::nil()});
  Value owners = Value::list({});
  for (const auto& [name, consumer] : group.consumers)
    if (const int64_t count = group.count_owned(name); count > 0)
      owners.items.push_back(Value::list({Value::bulk(name), Value::bulk(std::to_string(count))}));
  return Value::list({Value::integer(std::ssize(group.pending)),
                      id_reply(group.pending.begin()->first),
                      id_reply(group.pending.rbegin()->first), owners});
}

}  // namespace

Value change_group(StreamState& stream, Arguments words, TimeBounds now) {
  const std::string &verb = words[1], &name = words[3];
  if (verb == "DESTROY") return Value::integer(int64_t(stream.groups.erase(name)));
  if (stream.groups.contains(name) == (verb == "CREATE"))
    return Value::error(verb == "CREATE" ? "BUSYGROUP" : "NOGROUP");
  GroupState& group = stream.groups[name];
  if (verb == "CREATECONSUMER")
    return Value::integer(group.consumers.insert({words[4], {now}}).second);
  if (verb == "DELCONSUMER") {
    group.consumers.erase(words[4]);
    return Value::integer(int64_t(std::erase_if(
        group.pending, [&](const auto& each) { return each.second.owner == words[4]; })));
  }
  group.last_delivered = words[4] == "$" ? stream.last_id : entry_id_of(words[4]);
  const int64_t read = words.number_after("ENTRIESREAD", -1);
  group.entries_read = read < 0 ? std::nullopt : std::optional(std::min(read, stream.added));
  return Value::status("OK");
}

Value acknowledge(StreamState& stream, Arguments words) {
  if (!stream.groups.contains(words[2])) return Value::integer(0);
  size_t count = 0;
  for (const std::string& id : words.from(3))
    count += stream.groups[words[2]].pending.erase(entry_id_of(id));
  return Value::integer(int64_t(count));
}

Value list_pending(const GroupState& group, Arguments words, const Moment& moment) {
  if (words.size() == 3) return summarize_pending(group);
  const auto query =
      words.from(words.has("IDLE") ? 5 : 3);  // low, high, count, and perhaps an owner
  const int64_t min_ms = words.number_after("IDLE", 0);
  std::vector<Value> rows;
  for (const auto& [id, pending] : group.pending) {
    if (rows.size() == std::stoul(query[2])) break;
    if (!is_between(id, query[0], query[1]) || (query.size() > 3 && query[3] != pending.owner))
      continue;
    TimeBounds idle = pending.delivered.idle_at(moment.wall);
    if (!has_idled(id, idle, min_ms, item_of(*moment.reply, rows.size()))) continue;
    idle.min_ms = std::max(idle.min_ms, min_ms);
    rows.push_back(Value::list({id_reply(id), Value::bulk(pending.owner), idle.reply(),
                                Value::integer(pending.deliveries)}));
  }
  return Value::list(std::move(rows));
}

ConsumerCall::ConsumerCall(StreamState& stream, Arguments words, const Moment& moment)
    : stream_(stream),
      words_(words),
      moment_(moment),
      group_(stream.groups.at(words[2])),
      name_(words[3]),
      has_effect_(!group_.consumers.contains(name_)),
      consumer_(group_.consumers[name_]) {}

Value ConsumerCall::read(const std::string& id) {
  if (id != ">") return read_history(entry_id_of(id));
  std::vector<Value> rows;
  for (const auto& [next, fields] : stream_.entries) {
    const EntryId last = group_.last_delivered;
    if (next <= last || std::ssize(rows) == words_.limit_after("COUNT")) continue;
    if (!group_.entries_read || last < stream_.first_id() || stream_.has_gap_from(last))
      group_.entries_read = stream_.ordinal_of(next);
    else
      ++*group_.entries_read;
    group_.last_delivered = next;
    has_effect_ = true;
    rows.push_back(stream_.entry_reply(next));
    if (words_.has("NOACK")) continue;
    group_.pending[next] = {name_, moment_.wall};
    consumer_.active = moment_.wall;
  }
  return Value::list(std::move(rows));
}

Value ConsumerCall::read_history(EntryId after) {
  std::vector<Value> rows;
  for (auto& [id, pending] : group_.pending) {
    if (std::ssize(rows) == words_.limit_after("COUNT")) break;
    if (id <= after || pending.owner != name_) continue;
    rows.push_back(stream_.entry_reply(id));
    if (!stream_.entries.contains(id)) continue;
    pending = {name_, moment_.wall, pending.deliveries + 1};
    has_effect_ = true;
  }
  return Value::list(std::move(rows));
}

Value ConsumerCall::claim() {
  if (const EntryId last = entry_id_of(words_.text_after("LASTID", "0"));
      last > group_.last_delivered) {
    group_.last_delivered = last;
    has_effect_ = true;
  }
  std::vector<Value> rows;
  for (const std::string& word : words_.from(5)) {
    if (word[0] > '9') break;  // an option
    const EntryId id = entry_id_of(word);
    if (!stream_.entries.contains(id)) {
      has_effect_ |= group_.pending.erase(id) > 0;
    } else if (group_.pending.contains(id)) {
      const TimeBounds idle = group_.pending[id].delivered.idle_at(moment_.wall);
      if (has_idled(id, idle, words_.number(4), item_of(*moment_.reply, rows.size())))
        rows.push_back(take(id));
    } else if (words_.has("FORCE")) {
      rows.push_back(take(id));
    }
  }
  return Value::list(std::move(rows));
}

Value ConsumerCall::claim_next() {
  const size_t count = words_.number_after("COUNT", 100);
  const Value& answered = item_of(*moment_.reply, 1);
  std::vector<Value> rows, deleted;
  EntryId cursor;
  size_t scanned = 0;
  for (const auto& [id, pending] : std::map(group_.pending)) {
    if (!is_between(id, words_[5], "+")) continue;
    if (scanned++ == 10 * count || rows.size() + deleted.size() == count) {
      cursor = id;
      break;
    }
    if (!stream_.entries.contains(id)) {
      group_.pending.erase(id);
      deleted.push_back(id_reply(id));
      has_effect_ = true;
    } else if (has_idled(id, pending.delivered.idle_at(moment_.wall), words_.number(4),
                         item_of(answered, rows.size()))) {
      rows.push_back(take(id));
    }
  }
  return Value::list(
      {id_reply(cursor), Value::list(std::move(rows)), Value::list(std::move(deleted))});
}

Value ConsumerCall::take(EntryId id) {
  const int64_t deliveries = group_.pending[id].deliveries + (words_.has("JUSTID") ? 0 : 1);
  group_.pending[id] = {name_, delivery_time(), words_.number_after("RETRYCOUNT", deliveries)};
  consumer_.active = moment_.wall;
  has_effect_ = true;
  return words_.has("JUSTID") ? id_reply(id) : stream_.entry_reply(id);
}

// A time in the future or before 1970 counts as the present.
TimeBounds ConsumerCall::delivery_time() const {
  const auto [min_ms, max_ms] = moment_.wall;
  const int64_t idle = words_.number_after("IDLE", 0),
                time = words_.number_after("TIME", INT64_MAX);
  if (idle > min_ms) return {0, max_ms};
  return {std::min(min_ms - idle, time), std::min(max_ms - idle, time)};
}

bool ConsumerCall::finish() {
  constexpr int64_t kRenewalMs = 1000;  // of a consumer that finds nothing
  TimeBounds& seen = consumer_.seen;
  const TimeBounds now = moment_.wall, idle = seen.idle_at(now);
  if (has_effect_ || idle.min_ms >= kRenewalMs)
    seen = now;
  else if (idle.max_ms >= kRenewalMs)
    seen = {std::max(seen.min_ms, now.min_ms - kRenewalMs), std::max(seen.max_ms, now.max_ms)};
  return has_effect_;
}

}  // namespace kahuna::sim::redis
