#include "sim/etcd/workload.h"

#include <algorithm>
#include <utility>

#include "sim/etcd/checker.h"
#include "sim/etcd/draws.h"
#include "sim/etcd/lifecycle.h"
#include "sim/etcd/maintenance.h"
#include "sim/etcd/recipes.h"
#include "sim/etcd/saved_snapshots.h"
#include "sim/workloads/arrivals.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::etcd {
namespace {

// After healing, every node that answers must be healthy, and all keys with leases must have expired.
class FinalCheck {
 public:
  FinalCheck(Issuer& issuer, Issuer::Done done)
      : issuer_(issuer),
        done_(std::move(done)),
        number_(issuer.begin(operation_of({}, kNoArrival, issuer.state().history))) {
    for (size_t node = 0; node < issuer.endpoints().size(); ++node) {
      Caller& caller = callers_.emplace_back(issuer, Duration::seconds(12), RandomStream());
      caller.stay_with(node);
      check_health(caller, [this, &caller](Health health) { on_checked(caller, health); });
    }
  }

 private:
  void on_checked(Caller& caller, Health health) {
    if (health == Health::kHealthy) healthy_ = &caller;
    is_stuck_ |= health == Health::kStuck;
    if (++checked_ < callers_.size()) return;
    if (is_stuck_) return issuer_.fail(number_, {ErrorCode::kTimeout, "a node is stuck"}, done_);
    if (!healthy_)
      return issuer_.fail(number_, {ErrorCode::kUnavailable, "no node answers"}, done_);
    healthy_->call({.step = {.keys = all_keys()}}, kNoArrival, [this](const Call& list) {
      if (list.is_ok() && std::ranges::none_of(list.answer.step.pairs, &Pair::lease))
        return issuer_.end(number_, Reply{.done = true}, done_);
      healthy_->after(Duration::seconds(2), [this] {
        issuer_.fail(number_, {ErrorCode::kInUse, "a lease has not expired"}, done_);
      });
    });
  }

  Issuer& issuer_;
  Issuer::Done done_;
  const OperationNumber number_;
  std::deque<Caller> callers_;
  Caller* healthy_ = nullptr;
  size_t checked_ = 0;
  bool is_stuck_ = false;
};

class EtcdGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& random = issuer_.draws();
    if (!caller_) connect(random);
    const ValueId fresh = issuer_.fresh_value(arrival);
    Draws draws(random, std::to_string(fresh), observer_->revision(), leases_);
    const uint64_t percent = random.below(100);
    if (percent < 4) return caller_->call({Rpc::kSerializableRange, {.keys = all_keys()}}, arrival);
    if (percent < 5) return compare_hashes(arrival);
    if (percent < 6 && fibers_.live() == 0)
      fibers_.spawn("lifecycle", [this, fresh, its = random.split("lifecycle")](Suspend s) {
        run_lifecycle(s, issuer_, "life" + std::to_string(fresh), its);
      });
    if (percent < 7) return caller_->call({Rpc::kListLeases}, arrival);
    if (percent < 9) check_maintenance_call(*caller_, random);
    if (percent == 9 && random.chance(1, 3)) save_snapshot(*caller_);
    if (percent < 68) return send_step(draws.step(), arrival);
    if (percent < 70)
      return caller_->call({.rpc = Rpc::kCompact, .revision = draws.revision()}, arrival);
    if (percent < 73) return begin_watch(draws.watch(), arrival);
    if (percent < 80) return begin_competing(arrival);
    if (percent < 84 || leases_.empty()) {
      const auto seconds = int64_t(random.between(1, 4));
      // Two leases then end together.
      if (random.chance(1, 2)) grant({.rpc = Rpc::kGrant, .seconds = seconds}, arrival);
      return grant(
          {.rpc = Rpc::kGrant, .lease = random.chance(1, 2) ? fresh : 0, .seconds = seconds},
          arrival);
    }
    const Rpc rpc = percent < 94 ? Rpc::kKeepAlive : percent < 98 ? Rpc::kTimeToLive : Rpc::kRevoke;
    caller_->call({.rpc = rpc, .lease = draws.lease()}, arrival, [this](const Call& call) {
      if (call.request.rpc == Rpc::kKeepAlive && call.is_ok() && call.answer.seconds == 0)
        std::erase(leases_, call.request.lease);
    });
  }

  void read(std::string_view, Issuer::Done done) override {
    final_check_.emplace(issuer_, std::move(done));
  }

  void on_node_start(const std::string& host) override {
    RandomStream random = issuer_.host().random("etcd-start", ++starts_);
    if (!caller_) connect(random);
    Draws draws(random, "start" + std::to_string(issuer_.fresh_value(starts_)),
                observer_->revision(), leases_);
    caller_->send_next_to(host);
    caller_->call({.step = draws.step()}, kNoArrival);
  }

  void release_client() override {
    fibers_.cancel_all();
    caller_.reset();
    competitors_ = 0;
  }
  void stop() override {
    fibers_.cancel_all();
    if (caller_) caller_->stop();
    if (observer_) observer_->stop();
  }

 private:
  static constexpr size_t kLeasesMax = 2, kCompetitorsMax = 2;

  void connect(RandomStream& random) {
    const Duration timeout = issuer_.client_options().timeout;
    caller_.emplace(issuer_, timeout, random.split("nodes"));
    if (observer_) return;
    observer_.emplace(issuer_, timeout, random.split("observer"));
    follow(*observer_, {.keys = all_keys(), .start = 1, .wants_previous = random.chance(1, 2)},
           UINT64_MAX, random.split("spans"));
  }

  void send_step(Step step, uint64_t arrival) {
    const bool is_streamed = step.what == Step::What::kRange && issuer_.draws().chance(1, 4);
    caller_->call({.step = std::move(step), .is_streamed = is_streamed}, arrival);
  }

  // A list comes first, since a plan keeps only the arrivals that have an operation.
  void begin_watch(Watch watch, uint64_t arrival) {
    caller_->call({.step = {.keys = watch.keys}}, arrival);
    follow(*caller_, std::move(watch), /*connections=*/2, issuer_.draws());
  }

  void compare_hashes(uint64_t arrival) {
    caller_->call({.rpc = Rpc::kHash, .revision = caller_->revision()}, arrival,
                  [this, arrival](const Call& first) { caller_->call(first.request, arrival); });
  }

  void begin_competing(uint64_t arrival) {
    if (competitors_ == kCompetitorsMax) return;
    ++competitors_;
    compete(*caller_, arrival, issuer_.draws(), [this] { --competitors_; });
  }

  void grant(Request request, uint64_t arrival) {
    caller_->call(std::move(request), arrival, [this](const Call& call) {
      if (call.is_ok()) leases_.push_back(call.answer.lease);
      if (leases_.size() > kLeasesMax) leases_.erase(leases_.begin());
    });
  }

  std::optional<Caller> caller_;
  std::optional<Caller> observer_;  // watches all keys for the whole run
  std::optional<FinalCheck> final_check_;
  std::vector<int64_t> leases_;  // the last that were granted; they may have ended
  size_t competitors_ = 0;
  uint64_t starts_ = 0;  // of nodes
  Fibers fibers_{*issuer_.host().clock, *issuer_.host().scheduler};
};

Judgement check_keyspace(const History& history, const Family*) {
  return history.transcript() ? check_transcript(*history.transcript()) : Judgement();
}

}  // namespace

const Family* family() {
  static const FamilyOf<EtcdGenerator> family(
      {.name = "etcd",
       .functions = {{"etcd-write", Function::kWrite, true}, {"etcd-read", Function::kRead}}},
      {{0, 84}, {60, 10}, {400, 6}}, check_keyspace);
  return &family;
}

std::string directory_key() {
  return std::string(keyspace::kNamePrefix) + ".directory";
}

void prepare(Spec& spec, WorkloadState& state) {
  constexpr uint64_t kArrivalsMax = 20;  // a request costs several of the client library's
  constexpr uint64_t kValueBytes = 8000;
  Workload& workload = state.workload;
  if (!limit_arrivals(workload, family(), kArrivalsMax, spec)) return;
  workload.etcd = {
      int64_t(spec.pick("etcd-history-seconds", {{0, 30}, {4, 40}, {12, 20}, {3600, 10}})),
      spec.duration_log("etcd-progress", Duration::millis(200), Duration::seconds(5))};
  workload.etcd->grpc_percent = spec.pick("etcd-grpc-percent", {{50, 70}, {100, 20}, {0, 10}});
  // Nodes take no larger request than two values.
  workload.request_bytes_min = std::max(workload.request_bytes_min, kValueBytes);
  // With its history, the keyspace soon outgrows the merges of other runs.
  if (!spec.pinned("merge-bytes-max") && spec.stream("etcd-merges").chance(3, 4))
    spec.pin("merge-bytes-max", "1000000");
  state.history.attach(std::make_shared<Transcript>(workload.etcd->history_seconds));
}

}  // namespace kahuna::sim::etcd
