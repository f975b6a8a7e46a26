#include "sim/frontends/http/workload.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "sim/checkers/isolation.h"
#include "sim/frontends/http/comparison.h"
#include "sim/frontends/http/operations.h"
#include "sim/workloads/lists.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {
namespace {

struct MixEntry {
  uint64_t weight;
  void (*run)(Arrival&);
};
constexpr std::array kMix{MixEntry{36, run_session},       MixEntry{6, run_script},
                          MixEntry{6, run_plain_append},   MixEntry{8, run_listing},
                          MixEntry{14, run_watched_write}, MixEntry{14, run_v1_transaction},
                          MixEntry{10, run_v1_append},     MixEntry{2, run_v1_listing}};
constexpr uint64_t kMixWeight = [] {
  uint64_t sum = 0;
  for (const MixEntry& entry : kMix) sum += entry.weight;
  return sum;
}();

class HttpGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    if (!is_within_rate()) return;
    RandomStream& random = issuer_.draws();
    uint64_t dice = random.below(kMixWeight);
    const MixEntry* task = kMix.data();
    while (dice >= task->weight) dice -= task++->weight;
    spawn(caller(), arrival, random.split("play"), [task](Arrival& its) {
      its.route = its.caller.draw_route(its.random);
      task->run(its);
    });
    compare_if_due(arrival, random.split("comparison"));
    if (!watcher_) plan_watches();
    for (const WatchPlan& plan : std::exchange(idle_watches_, {}))
      spawn(*watcher_, arrival, random.split("watch", ++watches_), [this, plan](Arrival& its) {
        run_watch(its, plan, issuer_.fresh_value(2 * watches_ + (is_grpc() ? 1 : 0)));
        idle_watches_.push_back(plan);
      });
  }

  // The run must not end while a late request may still be answered. The checker's own timeout is
  // shorter than the one for such requests, so the reads of successive keys share the wait.
  void read(std::string_view key, Issuer::Done done) override {
    const OperationNumber number = issuer_.begin_transaction({.family = family_});
    caller().fibers().spawn(
        "read", [this, number, key = std::string(key), done = std::move(done)](Suspend s) mutable {
          for (int second = 0; second < kReadDelaySecondsMax && has_overdue_request(); ++second)
            s.sleep_until(caller().now() + Duration::seconds(1));
          const auto found = await<Result<std::optional<client::Value>>>(
              s, [&](auto reply) { issuer_.client().get(key, std::nullopt, std::move(reply)); });
          if (!found) return issuer_.fail(number, found.error(), done);
          History& history = issuer_.state().history;
          history.set_steps(number, {{.key = history.name(key),
                                      .seen = list_of(*found ? (*found)->value : ""),
                                      .answered = true}});
          issuer_.end_transaction(number, done);
        });
  }

  // Sessions need time, so they survive replacements that follow each other quickly.
  void release_client() override {
    if (!caller_ || caller_->now() < next_disconnect_) return;
    caller_->disconnect();
    next_disconnect_ = caller_->now() + Duration::seconds(6);
  }
  void stop() override {
    if (caller_) caller_->stop();
    if (watcher_) watcher_->stop();
  }

 private:
  static constexpr int kReadDelaySecondsMax = 35;

  bool is_grpc() const { return family_ == grpc_family(); }
  Caller& caller() {
    if (!caller_) caller_.emplace(issuer_, family_, is_grpc());
    return *caller_;
  }

  // An operation costs as much as many native ones, so all hosts together begin 20 a second at most.
  bool is_within_rate() {
    constexpr int64_t kBurst = 8;
    const Duration gap =
        Duration::millis(50) * static_cast<int64_t>(issuer_.state().workload.clients);
    const Time now = caller().now();
    if (next_arrival_ > now + gap * kBurst) return false;
    next_arrival_ = std::max(next_arrival_, now) + gap;
    return true;
  }

  // All hosts together begin one comparison in two seconds, or three in a directed run.
  void compare_if_due(uint64_t arrival, RandomStream random) {
    constexpr std::array kModels{compare_keys,
                                 compare_keys,
                                 compare_session,
                                 compare_session,
                                 compare_abandoned_waits,
                                 compare_numbers,
                                 compare_holds,
                                 compare_pages,
                                 compare_session_locks,
                                 compare_transactions,
                                 compare_transactions,
                                 compare_rival_sessions};
    constexpr uint64_t kUsersMax = 6;  // of all hosts; their record must fit into a small segment
    const Workload& workload = issuer_.state().workload;
    if (next_comparison_ && caller().now() < *next_comparison_) return;
    next_comparison_ = caller().now() + Duration::millis(workload.is_directed ? 700 : 2000) *
                                            static_cast<int64_t>(workload.clients);
    auto* model = kModels.at(random.below(kModels.size()));
    if (workload.secure && users_++ * workload.clients < kUsersMax)
      model = workload.etcd && users_ % 3 == 0 ? compare_accounts : compare_rights;
    spawn(caller(), arrival, random, [model](Arrival& its) {
      Comparison test(its);
      model(test);
    });
  }

  // One watch moves. The hosts share the others, so that a node has each kind when it is cut off.
  void plan_watches() {
    watcher_.emplace(issuer_, family_, is_grpc());
    const WorkloadState& state = issuer_.state();
    const uint64_t hosts = state.workload.clients, host = state.world->running_node() % hosts;
    // With TLS their handshakes would take most of the run.
    const size_t nodes = state.workload.secure ? 0 : issuer_.endpoints().size();
    for (size_t node = host; node < nodes; node += hosts) {
      if (!is_grpc()) idle_watches_.push_back({.has_ids = true, .node = node});
      idle_watches_.push_back({.node = node});
    }
    idle_watches_.push_back({.has_ids = !is_grpc() && issuer_.draws().chance(3, 4)});
  }

  // The fiber starts at once, so that the driver counts its operation before the next arrival.
  static void spawn(Caller& caller, uint64_t number, RandomStream random,
                    std::function<void(Arrival&)> task) {
    caller.fibers().start("http", [&caller, number, random, task = std::move(task)](Suspend s) {
      Arrival arrival{s, caller, number, random, {}};
      task(arrival);
    });
  }

  bool has_overdue_request() const {
    return std::ranges::any_of(issuer_.state().history.operations(), [&](const Operation& op) {
      return op.family == family_ && !op.is_transaction() && op.completion == Completion::kOpen;
    });
  }

  Time next_arrival_, next_disconnect_;
  std::vector<WatchPlan> idle_watches_;
  std::optional<Time> next_comparison_;
  uint64_t watches_ = 0, users_ = 0;
  std::optional<Caller> caller_;
  std::optional<Caller> watcher_;  // outlives the replacement of a client
};

class HttpFamily final : public Family {
 public:
  explicit HttpFamily(const std::string& name)
      : Family({.name = name,
                .functions = {{name + "-overdue", kOverdue}, {name + "-violation", kViolation}}},
               {{0, 82}, {60, 10}, {200, 8}}) {}

  std::unique_ptr<Generator> make_generator(Issuer& issuer) const override {
    return std::make_unique<HttpGenerator>(issuer, this);
  }
  uint16_t port() const override { return kHttpPort; }
  bool is_work(const Operation& operation) const override {
    return operation.argument == kIsSession;
  }
  Judgement check(const History& history) const override {
    for (OperationNumber i = 0; i < history.operations().size(); ++i) {
      const Operation& op = history.operations()[i];
      if (op.family == this && !op.is_transaction() && op.function == kViolation)
        return {Finding::kViolation, std::string(name()),
                history.text(op.key) + "\n  " + history.describe(i)};
    }
    return check_isolation(history, {.family = this});
  }
};

}  // namespace

const Family* rest_family() {
  static const HttpFamily family("rest");
  return &family;
}

const Family* grpc_family() {
  static const HttpFamily family("grpc");
  return &family;
}

void draw_users(Spec& spec) {
  // Each connection costs a handshake, so these runs are small.
  constexpr std::string_view kPins =
      "secure=on,rest=200,etcd=50,grpc=0,redis=0,records=20,models=0,older-programs=0,"
      "ephemerals=0,expiry=0,leases=0,sequences=0,"
      "rate=10,clients=1,processes=10,nodes=3,time=25s,timeout=5s,lulls=off,bursts=off,"
      "replace-clients=off,sessions-spare=0,http-idle-ms=180000";
  if (!spec.flag("users", 7, 100)) {
    if (!spec.pinned("secure")) spec.pin("secure", "off");
    return;
  }
  std::vector<std::vector<std::string>> pins;
  for (const std::string& each : split_list(kPins)) {
    const std::vector<std::string> pin = split_list(each, '=');
    const auto own = spec.pinned(pin[0]);
    if (own && *own != pin[1] && !spec.pinned("users")) return;
    if (!own) pins.push_back(pin);
  }
  for (const auto& pin : pins) spec.pin(pin[0], pin[1]);
}

bool is_drawn(const Workload& workload) {
  for (size_t i = 0; i < workload.shares.size(); ++i)
    if (workload.shares[i] > 0 &&
        (families()[i] == rest_family() || families()[i] == grpc_family()))
      return true;
  return false;
}

}  // namespace kahuna::sim::http
