#include "sim/etcd/recipes.h"

#include <algorithm>

namespace kahuna::sim::etcd {
namespace {

constexpr const char* kLockName = "lock";
constexpr const char* kElectionName = "vote";
constexpr Duration kWaitMax = Duration::seconds(8);

Duration up_to_ms(RandomStream& random, uint64_t most) {
  return Duration::millis(int64_t(random.between(most / 20, most)));
}

class Follower : public std::enable_shared_from_this<Follower> {
 public:
  Follower(Caller& caller, Watch watch, uint64_t connections, RandomStream random)
      : caller_(caller), watch_(std::move(watch)), connections_(connections), random_(random) {}

  void resume() {
    const auto self = shared_from_this();
    if (is_compacted_)
      return caller_.call({.step = {.keys = watch_.keys}}, kNoArrival,
                          [self](const Call& list) { self->on_list(list); });
    watch_.requests_progress = random_.chance(1, 2);
    caller_.watch(
        watch_, up_to_ms(random_, 6000),
        [self](const Notice& notice) { return self->on_notice(notice); },
        [self] { self->pause(); });
  }

 private:
  bool on_notice(const Notice& notice) {
    watch_.start = Watch::next_after(notice, watch_.start);
    is_compacted_ = notice.what == Notice::What::kCompacted;
    return true;
  }
  void on_list(const Call& list) {
    is_compacted_ = !list.is_ok();
    watch_.start = list.answer.revision + 1;
    pause();
  }
  void pause() {
    if (--connections_ == 0) return;
    caller_.after(up_to_ms(random_, caller_.is_stopped() ? 3000 : 300),
                  [self = shared_from_this()] { self->resume(); });
  }

  Caller& caller_;
  Watch watch_;
  uint64_t connections_;
  RandomStream random_;
  bool is_compacted_ = false;
};

// The Lock rpc and the client's recipe compete for the same lock.
class Competitor : public std::enable_shared_from_this<Competitor> {
 public:
  Competitor(Caller& caller, uint64_t arrival, RandomStream random, std::function<void()> done)
      : caller_(caller), arrival_(arrival), random_(random), done_(std::move(done)) {}

  void begin() {
    send({.rpc = Rpc::kGrant, .seconds = int64_t(random_.between(2, 4))}, &Competitor::on_granted);
  }

 private:
  void send(Request request, void (Competitor::*next)(const Call&)) {
    caller_.call(std::move(request), arrival_, [self = shared_from_this(), next](const Call& call) {
      call.is_ok() && next ? (*self.*next)(call) : self->done_();
    });
  }
  // Some calls are repeated with the same lease, whatever the first one's outcome.
  void acquire(Request request, void (Competitor::*next)(const Call&)) {
    if (random_.chance(2, 3)) return send(std::move(request), next);
    caller_.call(
        std::move(request), arrival_,
        [self = shared_from_this(), next](const Call& first) { self->send(first.request, next); });
  }
  Keys own() const { return {contender(kLockName, lease_)}; }

  void on_granted(const Call& grant) {
    lease_ = grant.answer.lease;
    const uint64_t way = random_.below(3);
    if (way == 0) return acquire({Rpc::kLock, {}, kLockName, lease_}, &Competitor::on_locked);
    if (way == 1 && random_.chance(1, 2)) caller_.observe(kElectionName, Duration::seconds(4));
    if (way == 1)
      return acquire({Rpc::kCampaign, {}, kElectionName, lease_}, &Competitor::on_elected);
    send({.step = contend(kLockName, lease_)}, &Competitor::on_queued);
  }
  void on_locked(const Call&) { hold({Rpc::kUnlock, {}, kLockName, lease_}); }
  void on_elected(const Call& call) {
    caller_.call({Rpc::kLeader, {}, kElectionName}, arrival_);
    const int64_t created = call.answer.step.pairs[0].created;
    // Some proclamations come after the resignation.
    caller_.after(up_to_ms(random_, 600), [self = shared_from_this(), created] {
      self->caller_.call(
          {Rpc::kProclaim, {.value = "proclaimed"}, kElectionName, self->lease_, created},
          self->arrival_);
    });
    hold({Rpc::kResign, {}, kElectionName, lease_, created});
  }

  void on_queued(const Call& call) {
    created_ = call.answer.revision;
    look_ahead();
  }
  void look_ahead() {
    const Selection last{
        .limit = 1, .order = Field::kCreated, .descending = true, .created_max = created_ - 1};
    send({.step = {.keys = contenders(kLockName), .selection = last}}, &Competitor::on_ahead);
  }
  void on_ahead(const Call& call) {
    const std::vector<Pair>& ahead = call.answer.step.pairs;
    if (ahead.empty()) return send({.step = {.keys = own()}}, &Competitor::on_first);
    caller_.watch(
        {.keys = {ahead[0].key}, .start = call.answer.revision, .omits_puts = true}, kWaitMax,
        [](const Notice& notice) { return notice.events.empty(); },
        [self = shared_from_this()] { self->look_ahead(); });
  }
  void on_first(const Call& call) {
    if (call.answer.step.pairs.empty()) return done_();
    caller_.transcript().claims.push_back({kLockName, lease_, call.begun, call.ended});
    hold({.step = {.what = Step::What::kDelete, .keys = own()}});
  }

  void hold(Request release) {
    if (random_.chance(1, 8)) return done_();
    if (random_.chance(1, 4)) release = {.rpc = Rpc::kRevoke, .lease = lease_};
    caller_.after(up_to_ms(random_, 800),
                  [self = shared_from_this(), release] { self->send(release, nullptr); });
  }

  Caller& caller_;
  const uint64_t arrival_;
  RandomStream random_;
  const std::function<void()> done_;
  int64_t lease_ = 0, created_ = 0;
};

void await_revision(Caller& caller, int64_t revision, std::function<void(Health)> done) {
  const auto health = std::make_shared<Health>(Health::kStuck);
  const auto on_notice = [health](const Notice& notice) {
    if (!notice.events.empty()) *health = Health::kHealthy;
    return notice.events.empty();
  };
  caller.watch({all_keys(), revision}, kWaitMax, on_notice, [health, done] { done(*health); });
}

}  // namespace

void follow(Caller& caller, Watch watch, uint64_t connections, RandomStream random) {
  std::make_shared<Follower>(caller, std::move(watch), connections, random)->resume();
}

void compete(Caller& caller, uint64_t arrival, RandomStream random, std::function<void()> done) {
  std::make_shared<Competitor>(caller, arrival, random, std::move(done))->begin();
}

void check_health(Caller& caller, std::function<void(Health)> done) {
  const auto on_lock = [&caller, done](const Call& lock) {
    caller.call({.rpc = Rpc::kRevoke, .lease = lock.request.lease}, kNoArrival,
                [&caller, &lock, done](const Call& revoke) {
                  if (!lock.is_ok() || !revoke.is_ok()) return done(Health::kStuck);
                  await_revision(caller, revoke.answer.revision, done);
                });
  };
  caller.call({.rpc = Rpc::kGrant, .seconds = 15}, kNoArrival,
              [&caller, on_lock, done](const Call& grant) {
                if (!grant.is_ok()) return done(Health::kUnreachable);
                caller.call({Rpc::kLock, {}, kLockName, grant.answer.lease}, kNoArrival, on_lock);
              });
}

}  // namespace kahuna::sim::etcd
