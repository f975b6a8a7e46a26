// Clients write and delete keys while others watch them. A watch reports every change of a key in
// order. Each write, and each delete of an existing key, takes the next revision, so the reported
// revisions have no gap. A watch ends as compacted only after events were destroyed.

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "kahuna/client/watch.h"
#include "runtime/probe.h"
#include "runtime/timer.h"
#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kWatchedKeys = 4;
constexpr Duration kWatchLagMax = Duration::seconds(1);  // without faults
constexpr Duration kWatchRetention = Duration::seconds(600);

// kWrite writes a key, kDelete deletes it. kExists is an event that a watch has reported: `argument` is
// the watch, and the reply is the event. kRead waits until a new watch reports a write. With a watch as its
// `argument`, kRead records that this watch has ended as compacted within the retention.
class WatchesGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    if (std::exchange(has_ended_, false)) watch_.reset();
    if (now() >= away_until_ && (!watch_ || draws.chance(1, 40))) {
      if (!watch_ || draws.chance(2, 3)) return begin(arrival, !watch_ || draws.chance(2, 3));
      // Partitions may split and merge several times before the token is used.
      watch_.reset();
      away_until_ = now() + Duration::millis(static_cast<int64_t>(draws.below(3000)));
    }
    if (watch_ && pending_ && now() > pending_->since + kWatchLagMax) SOMETIMES(sim_watch_lags);
    const std::string key = fmt::format("watched/{}", draws.below(kWatchedKeys));
    const bool writes = draws.chance(4, 5);
    Operation op = operation(key, arrival, writes ? Function::kWrite : Function::kDelete);
    op.value = writes ? issuer_.fresh_value(arrival) : kBlank;
    const OperationNumber number = issuer_.begin(op);
    const int64_t watch = token_.empty() || !key.starts_with(watched_) ? 0 : number_;
    auto done = [this, number, key, watch](Result<client::WriteReply> written) {
      if (!written) return issuer_.fail(number, written.error());
      if (written->done && watch != 0 && watch == number_ && !pending_ &&
          reported_[key] < written->revision)
        pending_ = {key, written->revision, now()};
      issuer_.end(number, {.done = written->done, .revision = written->revision.value()});
    };
    if (writes)
      issuer_.client().set(key, value_bytes(op.value, kValueBytesMin), {}, std::move(done));
    else
      issuer_.client().remove(key, std::nullopt, std::move(done));
  }

  // A new watch must report a write, whatever faults came before.
  void read(std::string_view name, Issuer::Done done) override {
    const std::string key(name);
    const OperationNumber number = issuer_.begin(operation(key, kNoArrival, Function::kRead));
    auto last = std::make_shared<FinalRead>(FinalRead{number, std::move(done)});
    auto seen = [this, last](const std::vector<client::Event>& events, const std::string&) {
      if (!events.empty()) finish(*last, nullptr);
    };
    auto ended = [this, last](const Error& error) { finish(*last, &error); };
    final_watches_[key] = std::make_unique<client::Watch>(
        issuer_.client(), key, client::WatchOptions(), std::move(seen), std::move(ended));
    write_again(key, last);
  }

  void release_client() override {
    watch_.reset();
    final_watches_.clear();
  }

 private:
  struct FinalRead {
    OperationNumber number;
    Issuer::Done done;
    bool ended = false;
  };

  // A write of this client that its watch has not reported yet.
  struct Pending {
    std::string key;
    Revision revision;
    Time since;
  };

  Time now() const { return issuer_.host().clock->now(); }

  void finish(FinalRead& last, const Error* error) {
    if (std::exchange(last.ended, true)) return;
    if (error) return issuer_.fail(last.number, *error, last.done);
    issuer_.end(last.number, {.done = error == nullptr}, last.done);
  }

  // Its watch may begin later than the first of these.
  void write_again(const std::string& key, const std::shared_ptr<FinalRead>& last) {
    if (last->ended) return;
    issuer_.client().set(key, "", {}, [this, key, last](const Result<client::WriteReply>&) {
      Clock& clock = *issuer_.host().clock;
      clock.call_at(clock.now() + Duration::millis(200),
                    lifetime_.guard([this, key, last] { write_again(key, last); }));
    });
  }

  // Replaces the watch. The new one resumes from its token, or begins at the present.
  void begin(uint64_t arrival, bool resumes) {
    client::WatchOptions options{.idle = Duration::seconds(2)};
    // A token that has not been served for a while is the kind that restarts may lose.
    const bool is_old = now() - token_time_ > options.idle;
    if ((resumes || is_old) && !token_.empty()) {
      SOMETIMES(sim_watch_goes_on);
      options.from = token_;
      if (pending_) pending_->since = now();
    } else {
      number_ = issuer_.fresh_value(arrival);
      const uint64_t key = issuer_.draws().below(3 * kWatchedKeys);
      watched_ = "watched/" + (key < kWatchedKeys ? std::to_string(key) : "");
      token_.clear();
      token_time_ = now();
      pending_.reset();
      reported_.clear();
    }
    options.prefix = watched_.ends_with('/');
    has_ended_ = false;
    watch_.reset();
    auto seen = [this](const std::vector<client::Event>& events, const std::string& token) {
      token_ = token;
      token_time_ = now();
      for (const client::Event& event : events) record_event(event);
    };
    auto ended = [this](const Error& error) {
      has_ended_ = true;
      if (error.code != ErrorCode::kTooOld) return;
      note_compacted();
      token_.clear();
    };
    watch_ = std::make_unique<client::Watch>(issuer_.client(), watched_, std::move(options),
                                             std::move(seen), std::move(ended));
  }

  void note_compacted() {
    SOMETIMES(sim_watch_compacted);
    if (may_have_lost_events()) return;
    if (now() - token_time_ > kWatchRetention) return;
    Operation op = operation(watched_, kNoArrival, Function::kRead);
    op.argument = number_;
    issuer_.end(issuer_.begin(op), Reply());
  }

  void record_event(const client::Event& event) {
    reported_[event.key] = event.revision;
    if (pending_ && reported_[pending_->key] >= pending_->revision) pending_.reset();
    Operation op = operation(event.key, kNoArrival, Function::kExists);
    op.argument = number_;
    const OperationNumber number = issuer_.begin(op);
    Reply reply{.done = event.what == client::Event::What::kPut,
                .revision = event.revision.value()};
    reply.value = reply.done ? value_of(event.value) : kNothing;
    issuer_.end(number, reply);
  }

  std::unique_ptr<client::Watch> watch_;
  std::map<std::string, std::unique_ptr<client::Watch>> final_watches_;
  std::string watched_, token_;
  std::map<std::string, Revision> reported_;
  std::optional<Pending> pending_;
  Time away_until_, token_time_;
  int64_t number_ = 0;
  bool has_ended_ = false;
  Lifetime lifetime_;
};

Judgement check_watches(const History& history, const Family* family) {
  const Operations all = operations_of(history, family);
  std::map<std::pair<NameId, int64_t>, const Operation*> writes;  // by key and revision
  std::map<std::pair<int64_t, NameId>, const Operation*> last;    // by watch and key
  const auto wrong = [&](const char* text, const Operation* one, const Operation* other) {
    return check_result_of(
        history, all.size(), "watch",
        Anomaly{fmt::format("key {}: {}", history.text(other->key), text), one, other});
  };
  for (const Operation* op : all)
    if (op->writes && op->is_ok() && op->reply.done) writes[{op->key, op->reply.revision}] = op;
  for (const Operation* each : all) {
    const Operation& op = *each;
    if (op.function == Function::kRead && op.argument != 0)
      return wrong("a watch ends as compacted within the retention", nullptr, &op);
    if (op.function != Function::kExists) continue;
    const Operation*& before = last[{op.argument, op.key}];
    if (before && op.reply.revision != before->reply.revision + 1)
      return wrong(op.reply.revision > before->reply.revision ? "a watch has left something out"
                                                              : "a watch goes back",
                   before, &op);
    before = &op;
    const auto write = writes.find({op.key, op.reply.revision});
    if (write == writes.end()) continue;
    const bool same = write->second->function == Function::kWrite
                          ? op.reply.done && op.reply.value == write->second->value
                          : !op.reply.done;
    if (!same)
      return wrong("a watch reports an event that differs from the write", write->second, &op);
  }
  return {.checked = all.size()};
}

}  // namespace

bool may_have_lost_events() {
  constexpr std::string_view kLosses[] = {
      "events_dropped",          "events_exceed_the_budget",         "stored_events_are_unreadable",
      "engine_is_rebuilt",       "replica_starts_with_a_faulty_log", "sim_engine_has_lost_a_state",
      "sim_node_was_wiped",      "sim_node_was_rolled_back",         "sim_member_removed",
      "merge_outruns_its_flush", "events_are_beyond_the_retention"};
  for (const ProbeSite* site = first_probe_site(); site; site = site->next)
    if (site->hits > 0 && std::ranges::count(kLosses, site->name) > 0) return true;
  return false;
}

const Family* watches_family() {
  static const FamilyOf<WatchesGenerator> family(
      {.name = "watches",
       .functions = {{"put-watched", Function::kWrite, true},
                     {"delete-watched", Function::kDelete, true},
                     {"event", Function::kExists},
                     {"watch-compacted", Function::kRead, false, /*needs_argument=*/true},
                     {"watch", Function::kRead}},
       .work = Function::kExists},
      {{0, 70}, {10, 15}, {60, 15}}, check_watches);
  return &family;
}

}  // namespace kahuna::sim
