#include "kahuna/cli/bench/bench.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <vector>

#include "kahuna/cli/bench/bench_fill.h"
#include "kahuna/cli/bench/bench_keys.h"
#include "kahuna/cli/bench/bench_stages.h"
#include "kahuna/cli/bench/bench_txn.h"
#include "kahuna/cli/bench/bench_watch.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/client/client.h"
#include "kahuna/client/histogram.h"
#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/locks.h"
#include "kahuna/client/scripts.h"
#include "kahuna/client/sequences.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"

namespace kahuna::cli {
namespace {

using client::Client;
using client::Histogram;

constexpr Duration kProgressInterval = Duration::seconds(1);

struct Tally {
  Histogram puts, gets;
  uint64_t failed = 0, unknown = 0;
};

Duration cpu_used() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto of = [](const timeval& t) {
    return Duration::seconds(t.tv_sec) + Duration::micros(t.tv_usec);
  };
  return of(usage.ru_utime) + of(usage.ru_stime);
}

class Bench {
 public:
  Bench(World& world, const ConnectOptions& connect, const BenchOptions& options)
      : world_(world),
        clock_(*world.host().clock),
        connect_(connect),
        options_(options),
        random_(world.host().random("bench")),
        mix_(options, random_.split("mix")),
        value_(make_value()) {
    const size_t clients = options.clients == 0 ? options.connections : options.clients;
    for (size_t i = 0; i < clients; ++i)
      clients_.push_back(make_bench_client(world.host(), connect, options, i));
  }

  Result<> run() {
    RETURN_IF_ERROR(await_answer());
    world_.on_signal([this](int) {
      interrupted_ = true;
      running_ ? finish() : world_.stop();
    });
    RETURN_IF_ERROR(prepare());
    if (options_.fill == Fill::kAuto ? !only_writes() : options_.fill != Fill::kNever) {
      ASSIGN_OR_RETURN(filled_, fill_bench_keys(world_, connect_, options_, value_, interrupted_));
    }
    if (options_.fill == Fill::kOnly) return {};
    if (options_.stages && !interrupted_) readings_.emplace(world_, connect_);
    if (interrupted_) return {};
    if (options_.workload == Workload::kAsOf) {
      ASSIGN_OR_RETURN(at_, ask<Timestamp>(world_, *clients_[0], [](Client& client, auto done) {
                         client::timestamp(client, std::nullopt, done);
                       }));
    }
    const Time now = clock_.now();
    begin_ = now + options_.warmup;
    end_ = begin_ + options_.duration;
    clock_.call_at(begin_, [this] {
      cpu_before_ = cpu_used();
      if (readings_ && options_.warmup > Duration()) readings_->begin_again();
    });
    clock_.call_at(end_, [this] { finish(); });
    arm_progress();
    if (options_.rate > 0) {
      running_ = true;
      schedule_start_ = now;
      for (size_t slot = 0; slot < slots(); ++slot) idle_.push_back(slot);
      pump();
    } else {
      start_all();
    }
    world_.run();
    if (readings_) stages_ = readings_->end();
    return {};
  }

  // `json`: one object, with the members of an error when nothing succeeded.
  void print(bool json) const {
    Histogram all = tally_.puts;
    all.merge(tally_.gets);
    const double seconds = static_cast<double>(measured_.nanos()) / 1e9;
    const double rate = seconds > 0 ? static_cast<double>(all.count()) / seconds : 0;
    const double cpu = static_cast<double>(cpu_.nanos()) / 1e9;
    if (json) return print_json(all, seconds, rate, cpu);
    console::print("{} operations in {:.1f} s: {:.0f} a second; {} failed, {} of unknown outcome\n",
                   all.count(), seconds, rate, tally_.failed, tally_.unknown);
    console::print("{} connections x {} in flight{}; client CPU {:.2f} s\n", options_.connections,
                   options_.pipeline,
                   options_.rate ? fmt::format("; open loop at {}/s", options_.rate) : "", cpu);
    std::vector<std::vector<std::string>> rows = {
        {"", "count", "mean", "p50", "p90", "p99", "p99.9", "p99.99", "max"}};
    if (tally_.puts.count()) rows.push_back(row("put", tally_.puts));
    if (tally_.gets.count()) rows.push_back(row("get", tally_.gets));
    console::print("{}", table(rows));
    if (stages_) console::print("\n{}", stages_->text());
    if (first_error_) console::print_error("kahuna: first error: {}\n", first_error_->text);
  }

  void print_fill(bool json) const {
    if (json) {
      Object out;
      out.number("keys", options_.keys).number("value_bytes", options_.value_bytes);
      cli::print_json(out.number("filled", filled_));
    } else if (filled_ == 0 && !interrupted_) {
      console::print("the {} keys exist already\n", options_.keys);
    } else {
      console::print("wrote {} of {} keys\n", filled_, options_.keys);
    }
  }

  bool measured_anything() const { return tally_.puts.count() + tally_.gets.count() > 0; }
  const std::optional<Error>& first_error() const { return first_error_; }

 private:
  // A cluster that does not answer at all is told at once, and not after the whole duration.
  Result<> await_answer() {
    const Result<client::ExistsReply> answer = ask<client::ExistsReply>(
        world_, *clients_[0],
        [&](Client& client, auto done) { client.exists(key(0), std::nullopt, done); });
    if (!answer) return fail(answer.error());
    return {};
  }

  bool only_writes() const {
    return options_.workload == Workload::kPut || options_.workload == Workload::kTtl ||
           options_.workload == Workload::kLease || options_.workload >= Workload::kLock;
  }
  // Grants the lease that the operations need.
  Result<> prepare() {
    if (const bool gapless = options_.workload == Workload::kInvoice; gapless || options_.workload == Workload::kSeq) {
      const auto made = ask<bool>(world_, *clients_[0], [&](Client& client, auto done) {
        client::create_sequence(client, options_.prefix + (gapless ? "invoices" : ""), {.gapless = gapless}, done);
      });
      return made ? Result<>() : fail(made.error());
    }
    if (options_.workload != Workload::kLease) return {};
    lease_ = random_.next() | 1;
    return ask<void>(world_, *clients_[0], [this](Client& client, auto done) {
      client::grant_lease(client, lease_, Duration::seconds(3600), std::nullopt, done);
    });
  }

  size_t slots() const { return options_.connections * options_.pipeline; }

  std::string make_value() {
    std::string value(options_.value_bytes, ' ');
    for (char& c : value) c = static_cast<char>('a' + random_.below(26));
    return value;
  }
  std::string key(uint64_t number) const { return bench_key(options_, number); }

  void start_all() {
    running_ = true;
    for (size_t slot = 0; slot < slots(); ++slot) next(slot, clock_.now());
  }

  // Starts the slot's next operation, whose time counts from `since`.
  void next(size_t slot, Time since) {
    if (!running_) return;
    Client& client = *clients_[slot % clients_.size()];
    if (options_.workload >= Workload::kTxn) return transact(client, slot, since);
    if (options_.workload >= Workload::kInsert) return insert_by_script(client, slot, since);
    if (options_.workload >= Workload::kLock) return coordinate(client, slot, since);
    const BenchStep step = mix_.next();
    if (step.kind == BenchStep::Kind::kUpdate) return put(client, slot, step.key, since);
    if (step.kind == BenchStep::Kind::kInsert) return insert(client, slot, step.key, since);
    if (step.kind == BenchStep::Kind::kReadModifyWrite)
      return modify(client, slot, step.key, since);
    auto done = [this, slot, since](auto result) {
      ended(slot, since, tally_.gets, result ? nullptr : &result.error());
    };
    if (options_.workload == Workload::kAsOf)
      client::read(client, key(step.key), {.at = at_}, std::move(done));
    else if (step.kind == BenchStep::Kind::kList)
      client::list(client, options_.prefix, {.from = key(step.key), .limit = step.limit},
                   std::move(done));
    else
      client.get(key(step.key), std::nullopt, std::move(done));
  }

  void insert(Client& client, size_t slot, uint64_t number, Time since) {
    client.set(key(number), value_, {}, [this, slot, number, since](auto result) {
      mix_.inserted(number);
      ended(slot, since, tally_.puts, result ? nullptr : &result.error());
    });
  }

  // A get and then a put without a condition, as in YCSB. Both together count as one put.
  void modify(Client& client, size_t slot, uint64_t number, Time since) {
    client.get(key(number), std::nullopt, [this, &client, slot, number, since](auto found) {
      if (!found) return ended(slot, since, tally_.puts, &found.error());
      put(client, slot, number, since);
    });
  }

  TxnKeys draw_txn_keys() {
    const uint64_t first = mix_.draw_key();
    const std::string name = key(first);
    if (is_transfer(options_.workload)) {
      uint64_t second = mix_.draw_key();
      if (second == first) second = (first + random_.between(1, options_.keys - 1)) % options_.keys;
      return {name + "/balance", key(second) + "/balance"};
    }
    const bool spread = options_.workload == Workload::kTxnSpread;
    return {name + "/a", spread ? key(mix_.draw_key()) : name + "/b"};
  }

  void transact(Client& client, size_t slot, Time since) {
    const TxnKeys keys = draw_txn_keys();
    run_txn(world_.host(), client, options_.workload, keys, value_, [this, slot, since](auto done) {
      ended(slot, since, tally_.puts, done ? nullptr : &done.error());
    });
  }

  void insert_by_script(Client& client, size_t slot, Time since) {
    const bool is_numbered = options_.workload == Workload::kInvoice;
    client::Script script{
        .text = std::string(is_numbered ? "let n = next @bucket" : "let n = @id") + " set (@bucket + '/' + to_string(n)) @value return n",
        .parameters = {{"@bucket", options_.prefix + (is_numbered ? "invoices" : "inserts")}, {"@id", std::to_string(random_.next())}, {"@value", value_}}};
    client::run_script(world_.host(), client, std::move(script), [this, slot, since](auto outcome) {
      if (outcome && !outcome->ok()) outcome = fail(ErrorCode::kUnavailable, outcome->reason);
      ended(slot, since, tally_.puts, outcome ? nullptr : &outcome.error());
    });
  }

  // Locks and sequences.
  void coordinate(Client& client, size_t slot, Time since) {
    if (options_.workload == Workload::kSeq)
      return client::next_numbers(
          client, options_.prefix, 1, {}, [this, slot, since](auto numbers) {
            ended(slot, since, tally_.gets, numbers ? nullptr : &numbers.error());
          });
    const bool alone = options_.workload == Workload::kLock;
    const std::string name = alone ? key(slot) : options_.prefix;
    const std::string owner = std::to_string(slot);
    client::LockOptions how{.owner = owner, .limit = options_.workload == Workload::kSemaphore ? 3U : 0};
    if (!alone) how.wait = Duration::seconds(60);
    // Of a lock that all want, the time counts from one holder to the next.
    client::acquire_lock(
        client, name, how, [this, &client, slot, since, name, owner, alone](auto grant) {
          if (!grant || !grant->granted)
            return ended(slot, since, tally_.puts, grant ? nullptr : &grant.error());
          const Time now = clock_.now();
          const Time from = alone ? since : std::exchange(handed_over_, now);
          if (!alone && from != Time()) count_hand_over(now - from);
          client::unlock(client, name, owner, [this, slot, since](auto done) {
            ended(slot, since, tally_.puts, done ? nullptr : &done.error());
          });
        });
  }
  void count_hand_over(Duration took) {
    if (running_ && clock_.now() >= begin_) tally_.gets.add(took);
  }

  void put(Client& client, size_t slot, uint64_t number, Time since) {
    auto done = [this, slot, since](auto result) {
      ended(slot, since, tally_.puts, result ? nullptr : &result.error());
    };
    if (options_.workload == Workload::kTtl)
      client::put(client, key(number), value_, {.ttl = Duration::seconds(3600)}, std::move(done));
    else if (options_.workload == Workload::kLease)
      client::put_under_lease(client, key(number), value_, lease_, {}, std::move(done));
    else
      client.set(key(number), value_, {}, std::move(done));
  }

  void ended(size_t slot, Time since, Histogram& histogram, const Error* error) {
    const Time now = clock_.now();
    const bool counts = running_ && now >= begin_;
    if (error) {
      if (!first_error_) first_error_ = *error;
      if (counts)
        ++(did_it_happen(error->code) == Happened::kUnknown ? tally_.unknown : tally_.failed);
    } else if (counts) {
      histogram.add(now - since);
    }
    if (!running_) return;
    if (options_.rate > 0) {
      idle_.push_back(slot);
      return pump();
    }
    next(slot, now);
  }

  // Open loop: starts what is due while slots are free.
  void pump() {
    const Time now = clock_.now();
    while (running_ && !idle_.empty()) {
      const auto offset = static_cast<int64_t>(static_cast<unsigned __int128>(scheduled_) *
                                               1'000'000'000 / options_.rate);
      const Time due = schedule_start_ + Duration::nanos(offset);
      if (due > now) {
        if (pump_timer_ == 0) {
          pump_timer_ = clock_.call_at(due, [this] {
            pump_timer_ = 0;
            pump();
          });
        }
        return;
      }
      ++scheduled_;
      const size_t slot = idle_.back();
      idle_.pop_back();
      next(slot, due);
    }
  }

  void finish() {
    if (!running_) return;
    running_ = false;
    const Time now = std::min(clock_.now(), end_);
    measured_ = std::max(now - begin_, Duration());
    cpu_ = cpu_used() - cpu_before_;
    world_.stop();
  }

  void arm_progress() {
    if (!console::shows_progress()) return;
    clock_.call_at(clock_.now() + kProgressInterval, [this] {
      if (!running_) return;
      const uint64_t done = tally_.puts.count() + tally_.gets.count();
      console::show_progress(fmt::format("{} a second, {} failed, {} unknown, {} to go",
                                         done - shown_, tally_.failed, tally_.unknown,
                                         short_duration(end_ - clock_.now())));
      shown_ = done;
      arm_progress();
    });
  }

  static std::vector<std::string> row(std::string name, const Histogram& h) {
    const auto p = [&](uint64_t parts, uint64_t whole) {
      return short_duration(h.percentile(parts, whole));
    };
    return {std::move(name),
            std::to_string(h.count()),
            short_duration(h.mean()),
            p(50, 100),
            p(90, 100),
            p(99, 100),
            p(999, 1000),
            p(9999, 10'000),
            short_duration(h.max())};
  }

  static Object latencies(const Histogram& h) {
    Object out;
    out.number("count", h.count()).raw("mean", micros(h.mean()));
    out.raw("p50", micros(h.percentile(50, 100))).raw("p90", micros(h.percentile(90, 100)));
    out.raw("p99", micros(h.percentile(99, 100))).raw("p99.9", micros(h.percentile(999, 1000)));
    return out.raw("p99.99", micros(h.percentile(9999, 10'000))).raw("max", micros(h.max()));
  }

  void print_json(const Histogram& all, double seconds, double rate, double cpu) const {
    Object out;
    out.text("workload", kWorkloadNames[static_cast<size_t>(options_.workload)]);
    out.number("connections", options_.connections).number("pipeline", options_.pipeline);
    out.number("value_bytes", options_.value_bytes).number("keys", options_.keys);
    out.number("rate", options_.rate)
        .fixed("seconds", seconds, 3)
        .number("operations", all.count());
    out.number("failed", tally_.failed).number("unknown", tally_.unknown);
    out.fixed("ops_per_second", rate, 1).fixed("client_cpu_seconds", cpu, 3);
    out.object("latency_us", latencies(all)).object("put_latency_us", latencies(tally_.puts));
    out.object("get_latency_us", latencies(tally_.gets));
    out.text("distribution", kDistributionNames[static_cast<size_t>(options_.distribution)]);
    out.number("filled", filled_);
    if (stages_) out.raw("stages", stages_->json());
    if (first_error_ && all.count() == 0) out.append(error_fields(*first_error_));
    cli::print_json(out);
  }

  World& world_;
  Clock& clock_;
  const ConnectOptions& connect_;
  const BenchOptions& options_;
  RandomStream random_;
  BenchMix mix_;
  std::string value_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<size_t> idle_;
  bool running_ = false, interrupted_ = false;
  uint64_t filled_ = 0, scheduled_ = 0, shown_ = 0;
  TimerId pump_timer_ = 0;
  Time begin_, end_, schedule_start_;
  uint64_t lease_ = 0;  // kLease
  Timestamp at_;        // kAsOf
  Time handed_over_;    // kHandOver: when a client last heard that it has the lock
  Duration measured_, cpu_before_, cpu_;
  Tally tally_;
  std::optional<StageReadings> readings_;
  std::optional<StageFigures> stages_;
  std::optional<Error> first_error_;
};

}  // namespace

int run_bench(World& world, const ConnectOptions& connect, const BenchOptions& options) {
  if (options.workload == Workload::kWatch) return run_watch_bench(world, connect, options);
  Bench bench(world, connect, options);
  if (const Result<> done = bench.run(); !done) return failed(done.error(), connect);
  if (options.fill == Fill::kOnly) {
    bench.print_fill(connect.json);
    return kSuccess;
  }
  if (bench.measured_anything() || connect.json) bench.print(connect.json);
  if (bench.measured_anything()) return kSuccess;
  if (bench.first_error())
    return failed(*bench.first_error(), {connect.endpoints, connect.timeout});
  console::print_error("kahuna: stopped before anything was measured\n");
  return kSuccess;
}

}  // namespace kahuna::cli
