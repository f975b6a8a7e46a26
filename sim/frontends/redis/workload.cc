#include "sim/frontends/redis/workload.h"

#include <algorithm>

#include "sim/faults/fault_plan.h"
#include "sim/frontends/redis/channels.h"
#include "sim/frontends/redis/checker.h"
#include "sim/frontends/redis/databases.h"
#include "sim/frontends/redis/dialogues.h"
#include "sim/frontends/redis/draws.h"
#include "sim/frontends/redis/limiter.h"
#include "sim/frontends/redis/listing_races.h"
#include "sim/frontends/redis/lists.h"
#include "sim/frontends/redis/move/moves.h"
#include "sim/frontends/redis/queue_checker.h"
#include "sim/frontends/redis/queues.h"
#include "sim/frontends/redis/sentinels.h"
#include "sim/frontends/redis/sessions.h"
#include "sim/frontends/redis/stream_checker.h"
#include "sim/frontends/redis/streams.h"
#include "sim/frontends/redis/values.h"
#include "sim/workloads/arrivals.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

class RedisGenerator final : public Generator {
 public:
  RedisGenerator(Issuer& issuer, const Family* family)
      : Generator(issuer, family), fibers_(*issuer.host().clock, *issuer.host().scheduler) {}

  void issue(uint64_t arrival) override {
    fibers_.spawn("redis", [this, arrival, random = issuer_.draws()](Suspend s) mutable {
      const uint64_t percent = random.below(100);
      if (awaits_first_flush(caller_)) run_first_flush(s, caller_, arrival, random);
      if (pool_.is_stopped()) return;
      if ((percent < 42 || awaits_first_flush(caller_)) && skips_private_round(random)) return;
      if (percent >= 36 && percent < 42 && !issuer_.state().workload.may_lack(kListingReadsLevel))
        return run_listing_race(s, caller_, arrival, random);
      if (percent < 6) return run_database_round(s, caller_, arrival, random);
      if (percent < 14)
        return percent < 10 ? run_value_round(s, caller_, arrival, random)
                            : moves_.round(s, arrival, random);
      if (percent < 42 || awaits_first_flush(caller_))
        return sessions_.send_pipelines(s, arrival, random);
      if (RandomStream its = random.split("streams", 0); its.chance(1, 6))
        streams_.round(s, arrival, its);
      if (pool_.is_stopped()) return;
      if (percent >= 98) return run_dialogue(s, caller_, arrival, random);
      if (percent < 51) return lists_.send_pipeline(s, arrival, random);
      if (percent < 57) return lists_.check_and_set(s, arrival, random);
      if (percent < 63) return lists_.race(s, arrival, random);
      if (percent < 70) return limiter_.burst(s, arrival, random);
      if (percent < 88) return queues_.round(s, arrival, random);
      channels_.round(s, arrival, random);
      if (!pool_.is_stopped() && random.chance(1, 4)) ask_sentinel(s, caller_, arrival, random);
    });
  }

  void on_node_start(const std::string& host) override {
    fibers_.spawn("redis", [this, host](Suspend s) {
      RandomStream random = issuer_.host().random("redis-start", ++starts_);
      sessions_.send_transaction(s, host, random);
    });
  }

  void read(std::string_view key, Issuer::Done done) override {
    if (key == kDatabaseRoundKey) return Generator::read(key, std::move(done));
    if (key.starts_with(Limiter::kPrefix)) return limiter_.read(key, std::move(done));
    fibers_.spawn("redis",
                  [this, key = std::string(key), done = std::move(done)](Suspend s) mutable {
                    if (key == kSentinelKey)
                      return check_healed_sentinels(s, caller_, std::move(done));
                    if (session_of(key)) return sessions_.read(s, key, std::move(done));
                    if (key.starts_with(Streams::kPrefix))
                      return streams_.read(s, key, std::move(done));
                    if (key.starts_with(Queues::kPrefix))
                      return queues_.read(s, key, std::move(done));
                    if (key.starts_with(Channels::kPrefix))
                      return channels_.settle(s, std::move(done));
                    lists_.read(key, std::move(done));
                  });
  }
  void release_client() override {
    fibers_.cancel_all();
    moves_.cancel();
    pool_.close_idle();
  }
  void stop() override { pool_.stop(); }

 private:
  // These rounds grow the stores, and so the cost of all later events. They get rarer as a run goes on.
  bool skips_private_round(RandomStream& random) const {
    const uint64_t sure_rounds = issuer_.state().workload.is_directed ? 40 : 12;
    return random.below(++caller_.transcript().private_rounds) >= sure_rounds;
  }

  Pool pool_{issuer_};
  Caller caller_{issuer_, pool_};
  Sessions sessions_{caller_};
  Limiter limiter_{caller_};
  Queues queues_{caller_};
  Streams streams_{caller_};
  Channels channels_{caller_};
  Moves moves_{caller_};
  Lists lists_{issuer_, pool_};
  uint64_t starts_ = 0;  // of nodes
  Fibers fibers_;        // last, since its fibers use the other members
};

class RedisFamily final : public Family {
 public:
  RedisFamily()
      : Family({.name = "redis",
                .functions = {{"redis-write", Function::kWrite, true},
                              {"redis-read", Function::kRead}}},
               {{0, 84}, {60, 10}, {400, 6}}) {}

  uint16_t port() const override { return kRedisPort; }
  std::unique_ptr<Generator> make_generator(Issuer& issuer) const override {
    return std::make_unique<RedisGenerator>(issuer, this);
  }
  bool is_work(const Operation& operation) const override {
    return operation.is_transaction() ? operation.value != kNothing : operation.writes;
  }
  Judgement check(const History& history) const override {
    const Transcript* transcript = history.redis_transcript();
    if (!transcript) return {};
    if (!transcript->wrong_replies.empty()) return violation(transcript->wrong_replies[0]);
    for (const auto checker :
         {check_replies, check_limiter, check_queues, check_streams, check_channels})
      if (Judgement result = checker(*transcript); result.finding != Finding::kOk) return result;
    return check_lists(history);
  }
};

}  // namespace

const Family* family() {
  static const RedisFamily family;
  return &family;
}

void prepare(const Spec& spec, WorkloadState& state, const FaultSet& faults,
             const WorldOptions& world, bool uses_rocks) {
  constexpr uint64_t kArrivalsMax = 10;     // each sends about ten commands
  constexpr uint64_t kValueBytes = 16'000;  // a transaction then holds some thirty pages
  if (!limit_arrivals(state.workload, family(), kArrivalsMax, spec)) return;
  state.workload.request_bytes_min = std::max(state.workload.request_bytes_min, kValueBytes);
  const bool has_right_clocks = world.clock.wall_skew_max < Duration::millis(kWallErrorMs / 10) &&
                                !faults.has(FaultKind::kClockStep) &&
                                !faults.has(FaultKind::kClockFreeze) &&
                                !faults.has(FaultKind::kClockLeap);
  const auto transcript = std::make_shared<Transcript>(has_right_clocks);
  constexpr uint32_t kSteadyPpbMax = 1'000'000;
  transcript->has_steady_clocks = has_right_clocks && world.clock.drift_ppb_max <= kSteadyPpbMax;
  transcript->keeps_deletions = state.workload.limits.forget_after > Duration::seconds(600);
  transcript->queue_rounds =
      spec.stream("redis-queues").below(Queues::kStyles) * Queues::kRoundsPerEra;
  transcript->flushes_first = spec.stream("redis-flush").chance(2, 3);
  // The small tables of a simulated RocksDB make a large store slow.
  transcript->affords_many_keys = transcript->affords_many_pages = transcript->affords_bitmap =
      !uses_rocks;
  state.history.attach(transcript);
}

}  // namespace kahuna::sim::redis
