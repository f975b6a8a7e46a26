#include "sim/frontends/redis/lists.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "sim/checkers/isolation.h"
#include "sim/frontends/redis/transcript.h"
#include "sim/frontends/redis/workload.h"
#include "sim/workloads/lists.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

constexpr uint64_t kListKeys = 4;
constexpr int64_t kAppendsPerEra = 100;  // then other keys take over, so that lists stay short

std::vector<ValueId> list_in(const Value& reply) {
  if (reply.type == Value::Type::kNil) return {};
  return reply.type == Value::Type::kBulk ? list_of(reply.text) : std::vector{kGarbage};
}

}  // namespace

// One command, or MULTI up to EXEC.
struct Lists::Unit {
  std::vector<Command> commands;
  std::vector<Step> steps;  // the last reply has a value for each, unless all reads are answered
};

// The keys of every fourth era share a bucket, and so a partition.
std::vector<std::string> Lists::shuffled_keys(RandomStream& random) const {
  const int64_t era = issuer_.state().history.redis_transcript()->appends / kAppendsPerEra;
  std::vector<std::string> keys;
  for (uint64_t i = 0; i < kListKeys; ++i) {
    keys.push_back(fmt::format("redis-list{}{}{}", era, era % 4 == 3 ? '/' : '-', i));
    std::swap(keys.back(), keys[random.below(keys.size())]);
  }
  return keys;
}

// Without MULTI it has one key, or appends to none.
Lists::Unit Lists::make_unit(std::span<const std::string> keys, uint64_t append_percent,
                             bool is_multi, RandomStream& random) {
  History& history = issuer_.state().history;
  Unit unit;
  if (is_multi) unit.commands.push_back({"MULTI"});
  for (const std::string& key : keys) {
    Step& step = unit.steps.emplace_back(random.chance(append_percent, 100), history.name(key));
    if (step.appends) {
      step.value = ++history.redis_transcript()->appends;
      unit.commands.push_back({"APPEND", key, text_of({step.value})});
    } else if (!unit.commands.empty() && unit.commands.back()[0].ends_with("GET")) {
      unit.commands.back()[0] = "MGET";
      unit.commands.back().push_back(key);
    } else {
      unit.commands.push_back({"GET", key});
    }
  }
  if (is_multi) unit.commands.push_back({"EXEC"});
  return unit;
}

void Lists::send_pipeline(Suspend s, uint64_t arrival, RandomStream& random) {
  std::vector<Unit> units;
  for (uint64_t left = random.between(1, 5); left > 0; --left) {
    std::vector<std::string> keys = shuffled_keys(random);
    const uint64_t kind = random.below(6);
    const bool is_multi = kind == 0, is_mget = kind == 1;
    keys.resize(is_multi || is_mget ? random.between(2, kListKeys) : 1);
    units.push_back(make_unit(keys, is_mget ? 0 : 50, is_multi, random));
  }
  std::unique_ptr<Connection> connection = pool_.take(random);
  send(s, *connection, arrival, std::move(units));
  pool_.give_back(std::move(connection));
}

void Lists::check_and_set(Suspend s, uint64_t arrival, RandomStream& random) {
  History& history = issuer_.state().history;
  std::vector<std::string> keys = shuffled_keys(random);
  keys.resize(random.between(1, 3));
  Unit unit;
  std::vector<Command> reads{{"WATCH"}};
  for (const std::string& key : keys) {
    reads[0].push_back(key);
    reads.push_back({"GET", key});
  }
  const ValueId value = ++history.redis_transcript()->appends;
  const OperationNumber number =
      issuer_.begin_transaction({.family = family(), .arrival = arrival, .value = value});
  std::unique_ptr<Connection> connection = pool_.take(random);
  const std::vector<Value> found = connection->call(s, reads);
  if (std::ranges::any_of(found, [](const Value& v) { return v.is_error() || v.is_unknown(); }))
    return issuer_.give_up(number, {ErrorCode::kUnavailable, "a read failed"});
  Command write{"MSET"};
  for (size_t i = 0; i < keys.size(); ++i) {
    const NameId key = history.name(keys[i]);
    unit.steps.push_back({.key = key, .seen = list_in(found[i + 1]), .answered = true});
    if (i > 0 && random.chance(1, 2)) continue;
    unit.steps.push_back({.appends = true, .key = key, .value = value});
    write.insert(write.end(), {keys[i], found[i + 1].text + text_of({value})});
  }
  history.set_steps(number, unit.steps);
  unit.commands = {{"MULTI"}, write, {"EXEC"}};
  end(number, unit, connection->call(s, unit.commands).back());
  pool_.give_back(std::move(connection));
}

void Lists::race(Suspend s, uint64_t arrival, RandomStream& random) {
  constexpr int kWrites = 3, kReadPipelinesMax = 10;
  const std::vector<std::string> keys = shuffled_keys(random);
  const auto each_alone = [this, keys](uint64_t append_percent, RandomStream& its) {
    std::vector<Unit> units;
    for (uint64_t i = 0, first = its.below(kListKeys); i < kListKeys; ++i)
      units.push_back(make_unit({&keys[(first + i) % kListKeys], 1}, append_percent, false, its));
    return units;
  };
  const auto is_writing = std::make_shared<bool>(true);
  s.fibers().spawn("redis writer", [=, this, its = random.split("writer")](Suspend w) mutable {
    std::unique_ptr<Connection> writer = pool_.take(its);
    for (int i = 0; i < kWrites && !pool_.is_stopped(); ++i)
      if (!send(w, *writer, arrival,
                its.chance(1, 2) ? each_alone(100, its)
                                 : std::vector{make_unit(keys, 100, true, its)}))
        break;
    *is_writing = false;
    pool_.give_back(std::move(writer));
  });
  std::unique_ptr<Connection> reader = pool_.take(random);
  for (int i = 0; i < kReadPipelinesMax && *is_writing && !pool_.is_stopped(); ++i)
    if (!send(s, *reader, arrival, each_alone(0, random))) break;
  pool_.give_back(std::move(reader));
}

bool Lists::send(Suspend s, Connection& connection, uint64_t arrival, std::vector<Unit> units) {
  const int64_t pipeline = ++issuer_.state().history.redis_transcript()->list_pipelines;
  std::vector<Command> commands;
  std::vector<OperationNumber> numbers;
  for (const Unit& unit : units) {
    commands.insert(commands.end(), unit.commands.begin(), unit.commands.end());
    numbers.push_back(begin(arrival, pipeline, unit.steps));
  }
  const std::vector<Value> replies = connection.call(s, commands);
  for (size_t i = 0, place = 0; i < units.size(); ++i) {
    place += units[i].commands.size();
    end(numbers[i], units[i], replies[place - 1]);
  }
  return !connection.is_closed();
}

OperationNumber Lists::begin(uint64_t arrival, int64_t pipeline, const std::vector<Step>& steps) {
  const auto append = std::ranges::find_if(steps, &Step::appends);
  const OperationNumber number =
      issuer_.begin_transaction({.family = family(),
                                 .argument = pipeline,
                                 .arrival = arrival,
                                 .value = append == steps.end() ? kNothing : append->value});
  issuer_.state().history.set_steps(number, steps);
  return number;
}

void Lists::end(OperationNumber number, Unit& unit, const Value& reply) {
  if (reply.is_unknown()) return issuer_.give_up(number, {ErrorCode::kUnknown, reply.text});
  if (reply.is_error()) return issuer_.give_up(number, {ErrorCode::kUnavailable, reply.text});
  if (unit.commands.back()[0] == "EXEC" && reply.type == Value::Type::kNil)
    return issuer_.give_up(number, {ErrorCode::kTimeout, "a watched key has changed"});
  std::vector<Value> values = flatten(reply);
  values.resize(unit.steps.size());
  for (size_t i = 0; i < unit.steps.size(); ++i) {
    Step& step = unit.steps[i];
    if (step.appends || step.answered) continue;
    step.seen = list_in(values[i]);
    step.answered = true;
  }
  issuer_.state().history.set_steps(number, std::move(unit.steps));
  issuer_.end_transaction(number);
}

void Lists::read(std::string_view key, Issuer::Done done) {
  const NameId name = issuer_.state().history.name(key);
  const OperationNumber number = begin(kNoArrival, 0, {{.key = name}});
  read_list(issuer_, issuer_.client(), number, key, std::move(done));
}

// Each command appends to an imaginary list of its pipeline, after it has read the earlier ones there.
Judgement check_lists(const History& history) {
  History ordered = history;
  std::map<int64_t, std::vector<ValueId>> pipelines;
  for (OperationNumber number = 0; number < history.operations().size(); ++number) {
    const Operation& op = history.operations()[number];
    if (op.family != family() || !op.is_transaction() || !op.is_ok() || op.argument == 0) continue;
    std::vector<ValueId>& earlier = pipelines[op.argument];
    const NameId key = ordered.name(fmt::format("order-of-pipeline-{}", op.argument));
    ordered.add_step(number, {.key = key, .seen = earlier, .answered = true});
    earlier.push_back(std::ssize(earlier) + 1);
    ordered.add_step(number, {.appends = true, .key = key, .value = earlier.back()});
  }
  return check_isolation(ordered, {.family = family()});
}

}  // namespace kahuna::sim::redis
