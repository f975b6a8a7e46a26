#include "sim/frontends/redis/queues.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "sim/frontends/redis/draws.h"
#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {
namespace {

struct QueueStyle {
  const char *push, *pop, *blocking_pop;
  std::string_view head;  // the end that pops take from; empty: a sorted set
  bool is_sorted() const { return head.empty(); }
};

const QueueStyle& style_of(uint64_t era) {
  static constexpr QueueStyle kQueueStyles[Queues::kStyles] = {{"RPUSH", "LPOP", "BLPOP", "LEFT"},
                                                               {"LPUSH", "RPOP", "BRPOP", "RIGHT"},
                                                               {"ZADD", "ZPOPMIN", "BZPOPMIN", ""}};
  return kQueueStyles[era % Queues::kStyles];
}

// The keys of every second era share a bucket, and so a partition.
std::string queue_key(uint64_t era, bool is_second) {
  return fmt::format("{}{}{}{}", Queues::kPrefix, era, era % 2 == 0 ? '-' : '/', int(is_second));
}

uint64_t era_of(const std::string& key) {
  uint64_t era = 0;
  std::from_chars(key.data() + Queues::kPrefix.size(), key.data() + key.size(), era);
  return era;
}

// It stays empty, so that clients wait on it while the queues are full.
std::string idle_key(uint64_t era) {
  return queue_key(era, false) + "-idle";
}

std::string destination_of(const std::string& key) {
  return key + "-moved";
}

Command in_script(const Command& command) {
  Command script{"EVAL", "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))", "1", command[1],
                 command[0]};
  script.insert(script.end(), command.begin() + 2, command.end());
  return script;
}

// Every `step`th text of a reply. Items that are no strings yield texts that nobody has pushed.
std::vector<std::string> texts_in(const Value& reply, size_t step) {
  std::vector<std::string> texts;
  if (reply.type == Value::Type::kNil) return texts;
  const std::vector<Value> values = flatten(reply);
  for (size_t i = 0; i < values.size(); i += step)
    texts.push_back(values[i].type == Value::Type::kBulk ? values[i].text : describe(values[i]));
  return texts;
}

// Sets the keys and the form of the pop, and returns its command.
Command draw_pop(Pop& pop, uint64_t era, uint64_t count, RandomStream& random) {
  const QueueStyle& style = style_of(era);
  const bool is_second = random.chance(1, 5);
  const std::string key = queue_key(era, is_second);
  pop.keys = {key};
  pop.blocks = count == 0 || random.chance(count == 1 ? 3 : 1, 4);
  if (!pop.blocks) {
    pop.count = count;
    Command command{style.pop, key};
    if (count > 1) command.push_back(std::to_string(count));
    return random.chance(1, 4) ? in_script(command) : command;
  }
  const char* timeout =
      std::array{"0.001", "0.02", "0.05", "0.1", "0.3", "0.3", "2"}[random.below(7)];
  if (count > 0 && !style.is_sorted() && random.chance(1, 4)) {
    pop.destination = destination_of(key);
    return {"BLMOVE", key, pop.destination, std::string(style.head), "RIGHT", timeout};
  }
  if (count > 0 && random.chance(1, 3)) return {style.blocking_pop, key, timeout};
  pop.keys.push_back(queue_key(era, !is_second));
  if (random.chance(1, 2)) std::swap(pop.keys[0], pop.keys[1]);
  std::string keys = pop.keys[0] + " " + pop.keys[1];
  const bool has_idle_key = count == 0 || random.chance(2, 3);
  if (has_idle_key) keys.insert(0, idle_key(era) + " ");
  if (random.chance(2, 3))
    return command_of(fmt::format("{} {} {}", style.blocking_pop, keys, timeout));
  return command_of(fmt::format("{} {} {} {} {}", style.is_sorted() ? "BZMPOP" : "BLMPOP", timeout,
                                has_idle_key ? 3 : 2, keys,
                                style.is_sorted() ? "MIN" : style.head));
}

}  // namespace

void Queues::round(Suspend s, uint64_t arrival, RandomStream& random) {
  const uint64_t number = caller_.transcript().queue_rounds++;
  const uint64_t era = number / kRoundsPerEra, third = number % kRoundsPerEra * 3 / kRoundsPerEra;
  const bool grows = third == 1, shrinks = third == 2;
  if (number % 5 == 0) return pop_from_full_queues(s, arrival, era, random);
  for (uint64_t i = 0, calls = random.between(3, 4); i < calls; ++i)
    s.fibers().spawn("redis queue", [=, this, its = random.split("queue", i)](Suspend w) mutable {
      w.sleep_until(w.fibers().clock().now() + Duration::millis(int64_t(its.below(60))));
      if (caller_.pool.is_stopped()) return;
      const std::string key = queue_key(era, its.chance(1, 5));
      if (i < (grows ? 2 : 1)) return push(w, arrival, key, its.between(1, grows ? 24 : 2), its);
      pop(w, arrival, era, shrinks ? its.between(1, 30) : 1, its);
    });
  if (random.chance(2, 3)) wait_in_vain(s, arrival, era, random);
}

void Queues::pop_from_full_queues(Suspend s, uint64_t arrival, uint64_t era, RandomStream& random) {
  constexpr uint64_t kElements = 4;
  for (const bool is_second : {false, true})
    push(s, arrival, queue_key(era, is_second), kElements, random);
  for (uint64_t i = 0; i < 2 * kElements; ++i) {
    if (i % 2 == 0)
      s.fibers().spawn("redis queue", [=, this, its = random.split("idle", i)](Suspend w) mutable {
        wait_in_vain(w, arrival, era, its);
      });
    s.sleep_until(s.fibers().clock().now() + Duration::millis(40));
    if (caller_.pool.is_stopped()) return;
    pop(s, arrival, era, 0, random);
  }
}

void Queues::wait_in_vain(Suspend s, uint64_t arrival, uint64_t era, RandomStream& random) {
  if (caller_.pool.is_stopped()) return;
  const Command wait{style_of(era).blocking_pop, idle_key(era), "0.2"};
  Call call = caller_.begin(queue_key(era, false), arrival, false);
  const Value reply = caller_.send(s, std::array{wait}, random);
  if (caller_.end(call, reply) && reply.type != Value::Type::kNil)
    caller_.reject(call, wait, reply);
}

void Queues::push(Suspend s, uint64_t arrival, const std::string& key, uint64_t count,
                  RandomStream& random) {
  if (caller_.pool.is_stopped()) return;
  const QueueStyle& style = style_of(era_of(key));
  Push& push = caller_.transcript().pushes.emplace_back(caller_.begin(key, arrival), key);
  const uint64_t form = random.below(4);
  const bool is_multi = form == 0, is_script = form == 1;
  std::vector<Command> commands;
  for (uint64_t i = 0; i < count; ++i) {
    if (i == 0 || (is_multi && i == count / 2)) commands.push_back({style.push, key});
    const std::string number = std::to_string(++caller_.transcript().elements);
    push.elements.push_back(long_word("e" + number, random.between(100, 400)));
    if (style.is_sorted()) commands.back().push_back(number);
    commands.back().push_back(push.elements.back());
  }
  const Command first = commands[0];
  if (is_script) commands = {in_script(first)};
  if (is_multi) {
    commands.insert(commands.begin(), {"MULTI"});
    commands.push_back({"EXEC"});
  }
  const Value reply = caller_.send(s, commands, random);
  const auto is_count = [](const Value& each) { return each.number > 0; };
  if (caller_.end(push.call, reply) ? !std::ranges::all_of(flatten(reply), is_count)
                                    : !is_multi && is_command_error(reply))
    caller_.reject(push.call, first, reply);
}

void Queues::pop(Suspend s, uint64_t arrival, uint64_t era, uint64_t count, RandomStream& random) {
  Pop& pop = caller_.transcript().pops.emplace_back();
  const Command command = draw_pop(pop, era, count, random);
  pop.call = caller_.begin(pop.keys[0], arrival);
  Value reply = caller_.send(s, std::array{command}, random);
  if (is_command_error(reply)) caller_.reject(pop.call, command, reply);
  if (!caller_.end(pop.call, reply)) return;
  pop.key = pop.keys[0];
  if (pop.blocks && pop.destination.empty() && !reply.items.empty()) {
    pop.key = reply.items[0].text;
    reply.items.erase(reply.items.begin());
  }
  pop.elements = texts_in(reply, style_of(era).is_sorted() ? 2 : 1);
}

void Queues::read(Suspend s, const std::string& key, Issuer::Done done) {
  const QueueStyle& style = style_of(era_of(key));
  Transcript& transcript = caller_.transcript();
  Call call = caller_.begin(key, kNoArrival, false);
  const std::optional<Value> left =
      caller_.read_healed(s, read_of_all(style.is_sorted() ? Kind::kSortedSet : Kind::kList, key));
  if (left && !style.is_sorted())
    if (const auto moved = caller_.read_healed(s, read_of_all(Kind::kList, destination_of(key))))
      transcript.destinations[destination_of(key)] = texts_in(*moved, 1);
  caller_.end(call, Value::nil(), std::move(done));
  if (!left) return;
  Pop& rest =
      transcript.pops.emplace_back(Pop{.call = call, .keys = {key}, .count = SIZE_MAX, .key = key});
  rest.elements = texts_in(*left, style.is_sorted() ? 2 : 1);
  if (style.head == "RIGHT") std::ranges::reverse(rest.elements);
}

}  // namespace kahuna::sim::redis
