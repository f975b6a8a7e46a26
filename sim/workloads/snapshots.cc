// Clients write keys that lie in several partitions, ask for the time, and read the keys as they were
// then, now and later. Versions give the order of writes, so the judge knows what each read must find.
#include "sim/workloads/snapshots.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "kahuna/client/keys.h"
#include "runtime/probe.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kSnapshotKeys = 6;
constexpr size_t kTimesKept = 8;

// What an operation does is in its function: kWrite, kDelete; kExists asks for the time, kRead reads
// at the time in its argument.
class SnapshotsPlayer final : public Player {
 public:
  explicit SnapshotsPlayer(Issuer& issuer) : issuer_(issuer) {}

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key =
        fmt::format("snap{}/k", draws.chance(1, 2) ? 0 : draws.below(kSnapshotKeys));
    const uint64_t dice = draws.below(10);
    if (dice < 3) return write(key, arrival, draws.chance(1, 5));
    if (dice < 5) return ask_time(key, arrival);
    const std::vector<Timestamp>& times = issuer_.state().times;
    // Writes are under way near the last one.
    const uint64_t back = draws.chance(1, 2) ? 1 : draws.between(1, kTimesKept);
    begin_read(key, arrival, back <= times.size() ? times[times.size() - back] : kLatest, {});
  }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, kLatest, std::move(done));
  }

 private:
  Operation operation(const std::string& key, uint64_t arrival, Function function) {
    Operation op;
    op.family = snapshots_family();
    op.arrival = arrival;
    op.function = function;
    op.key = issuer_.state().history.name(key);
    return op;
  }

  void write(const std::string& key, uint64_t arrival, bool removes) {
    Operation op = operation(key, arrival, removes ? Function::kDelete : Function::kWrite);
    op.writes = true;
    op.argument = removes ? kNothing : issuer_.fresh_value(arrival);
    const OperationNumber number = issuer_.begin(op);
    auto done = [this, number](Result<client::WriteReply> result) {
      Issuer::Done none;
      if (!result) return issuer_.fail(number, result.error(), none);
      issuer_.end(number,
                  {.done = result->done,
                   .revision = result->revision.value(),
                   .stamp = result->stamp.value() == 0 ? kNoStamp : result->stamp.value(),
                   .replayed = result->replayed,
                   .version = version_of(result->version)},
                  none);
    };
    if (removes) return issuer_.client().remove(key, std::nullopt, std::move(done));
    issuer_.client().set(key, value_bytes(op.argument, kValueBytesMin), {}, std::move(done));
  }

  void ask_time(const std::string& key, uint64_t arrival) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kExists));
    client::now(issuer_.client(), std::nullopt, [this, number](Result<Timestamp> now) {
      Issuer::Done none;
      if (!now) return issuer_.fail(number, now.error(), none);
      std::vector<Timestamp>& times = issuer_.state().times;
      times.push_back(*now);
      if (times.size() > kTimesKept) times.erase(times.begin());
      issuer_.end(number, {.done = true, .version = now->value()}, none);
    });
  }

  void begin_read(const std::string& key, uint64_t arrival, Timestamp at, Issuer::Done done) {
    Operation op = operation(key, arrival, Function::kRead);
    op.argument = at == kLatest ? 0 : static_cast<int64_t>(at.value());
    const OperationNumber number = issuer_.begin(op);
    client::read(
        issuer_.client(), key, {.at = at},
        [this, number, done = std::move(done)](Result<std::optional<client::Found>> found) mutable {
          if (!found) return issuer_.fail(number, found.error(), done);
          Reply reply;
          reply.done = found->has_value();
          if (reply.done) {
            const client::Value& value = (*found)->value;
            reply.value = value_of(value.value);
            reply.revision = value.revision.value();
            reply.version = version_of(value.version);
          }
          issuer_.end(number, reply, done);
        });
  }

  Issuer& issuer_;
};

// One key.
class Past {
 public:
  Past(const History& history, NameId key) : history_(history), key_(key) {}

  void add(OperationNumber number) {
    const Operation& op = at(number);
    if (op.writes && op.is_ok() && op.reply.done)
      writes_.push_back(number);
    else if (op.writes && op.is_doubtful())
      doubtful_.push_back(number);
    else if (op.function == Function::kRead && op.is_ok())
      reads_.push_back(number);
  }

  std::optional<std::string> judge() {
    std::sort(writes_.begin(), writes_.end(), [&](OperationNumber a, OperationNumber b) {
      return at(a).reply.revision < at(b).reply.revision;
    });
    for (OperationNumber number : reads_)
      if (auto wrong = judge_read(number)) return wrong;
    return std::nullopt;
  }

 private:
  const Operation& at(OperationNumber number) const { return history_.operations()[number]; }

  std::optional<std::string> judge_read(OperationNumber number) {
    const Operation& read = at(number);
    const bool is_latest = read.argument == 0;
    const uint64_t time = is_latest ? kNoStamp - 1 : static_cast<uint64_t>(read.argument);
    if (read.reply.done && read.reply.version != kNoStamp && read.reply.version > time)
      return say("was written after the time of the read", number);
    // The last write that must be seen: at the latest those that had ended before the read began.
    const Operation* last = nullptr;
    OperationNumber last_number = 0;
    for (OperationNumber write : writes_) {
      const Operation& op = at(write);
      const bool counts = is_latest ? op.completed < read.invoked : op.reply.version <= time;
      if (counts) last = &op, last_number = write;
    }
    if (!read.reply.done) {
      const bool gone = !last || last->function == Function::kDelete || may_be_deleted(read) ||
                        (is_latest && was_deleted_meanwhile(read));
      if (gone) return std::nullopt;
      return say("a write is not seen", number, last_number);
    }
    if (last && read.reply.revision < last->reply.revision)
      return say("a write is not seen", number, last_number);
    for (OperationNumber write : writes_) {
      const Operation& op = at(write);
      if (op.reply.revision == read.reply.revision && op.argument != read.reply.value)
        return say("a revision has another value", number, write);
    }
    // Two reads at one time find the same.
    if (!is_latest) {
      const auto [seen, first] = seen_.try_emplace(time, number);
      const Reply& before = at(seen->second).reply;
      if (!first && (before.revision != read.reply.revision || before.value != read.reply.value))
        return say("the past has changed", number, seen->second);
    }
    return std::nullopt;
  }

  bool may_be_deleted(const Operation& read) const {
    return std::any_of(doubtful_.begin(), doubtful_.end(), [&](OperationNumber number) {
      return at(number).function == Function::kDelete && at(number).invoked < read.completed;
    });
  }

  bool was_deleted_meanwhile(const Operation& read) const {
    return std::any_of(writes_.begin(), writes_.end(), [&](OperationNumber number) {
      return at(number).function == Function::kDelete && at(number).invoked < read.completed &&
             at(number).completed > read.invoked;
    });
  }

  std::string say(const std::string& what, OperationNumber number,
                  std::optional<OperationNumber> other = std::nullopt) const {
    std::string text =
        fmt::format("key {}: {}\n  {}", history_.text(key_), what, history_.describe(number));
    if (other) text += "\n  " + history_.describe(*other);
    return text;
  }

  const History& history_;
  const NameId key_;
  std::vector<OperationNumber> writes_, doubtful_, reads_;
  std::map<uint64_t, OperationNumber> seen_;  // by time: a read that found something
};

// What was written before a time was asked for is below it. What others write after it was told may be
// below, too, until somebody reads there at that time.
std::optional<std::string> judge_times(const History& history, const Family* family) {
  struct Event {
    EventNumber at;
    OperationNumber number;
    bool ends;
  };
  std::vector<Event> events;
  for (OperationNumber i = 0; i < history.operations().size(); ++i) {
    const Operation& op = history.operations()[i];
    const bool counts = op.function == Function::kExists || (op.writes && op.reply.done);
    // Until all of an older cluster's partitions go by the timeline, their versions say nothing.
    const bool is_timed =
        op.reply.version != kNoStamp && op.reply.version > kTimelineBegins.value();
    if (op.family != family || !op.is_ok() || !counts || !is_timed) continue;
    events.push_back({op.invoked, i, false});
    events.push_back({op.completed, i, true});
  }
  std::sort(events.begin(), events.end(),
            [](const Event& a, const Event& b) { return a.at < b.at; });
  struct Highest {
    uint64_t version = 0;
    OperationNumber from = 0;
  };
  Highest written, told;  // ended so far
  std::map<OperationNumber, std::pair<Highest, Highest>> before;
  for (const Event& event : events) {
    const Operation& op = history.operations()[event.number];
    if (!event.ends) {
      before[event.number] = {written, told};
      continue;
    }
    const auto& [its_written, its_told] = before[event.number];
    const bool asks = op.function == Function::kExists;
    const uint64_t least = std::max(its_written.version, its_told.version);
    if (asks && op.reply.version <= least) {
      const Highest& by = its_told.version >= least ? its_told : its_written;
      return fmt::format("time goes back\n  {}\n  {}", history.describe(event.number),
                         history.describe(by.from));
    }
    Highest& highest = asks ? told : written;
    if (op.reply.version > highest.version) highest = {op.reply.version, event.number};
  }
  return std::nullopt;
}

class Snapshots final : public Family {
 public:
  std::string_view name() const override { return "snapshots"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 60}, {10, 20}, {60, 15}, {400, 5}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<SnapshotsPlayer>(issuer);
  }
  bool is_work(const Operation& operation) const override {
    return operation.function == Function::kRead;
  }
  std::string_view function_of(const Operation& operation) const override {
    switch (operation.function) {
      case Function::kWrite: return "store";
      case Function::kDelete: return "drop";
      case Function::kExists: return "ask-time";
      default: return "look";
    }
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    for (Function function :
         {Function::kWrite, Function::kDelete, Function::kExists, Function::kRead}) {
      operation.function = function;
      operation.writes = function == Function::kWrite || function == Function::kDelete;
      if (function_of(operation) == name) return true;
    }
    operation = Operation();
    return false;
  }
  Judgement judge(const History& history) const override {
    std::map<NameId, Past> keys;
    Judgement judgement;
    for (OperationNumber i = 0; i < history.operations().size(); ++i) {
      const Operation& op = history.operations()[i];
      if (op.family != this) continue;
      keys.try_emplace(op.key, history, op.key).first->second.add(i);
      ++judgement.checked;
    }
    std::optional<std::string> wrong = judge_times(history, this);
    for (auto& [key, past] : keys)
      if (!wrong) wrong = past.judge();
    if (!wrong) return judgement;
    judgement.finding = Finding::kViolation;
    judgement.kind = "snapshot";
    judgement.text = *wrong;
    return judgement;
  }
};

}  // namespace

const Family* snapshots_family() {
  static const Snapshots family;
  return &family;
}

}  // namespace kahuna::sim
