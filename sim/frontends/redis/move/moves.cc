#include "sim/frontends/redis/move/moves.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "kahuna/client/batches.h"
#include "kahuna/follow/cut_over.h"
#include "kahuna/follow/follower.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/probe.h"
#include "sim/frontends/redis/round.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

class MemoryScratch final : public importer::Scratch {
 public:
  Result<> write(uint64_t offset, std::string_view bytes) override {
    bytes_.resize(std::max<size_t>(bytes_.size(), offset + bytes.size()));
    bytes_.replace(offset, bytes.size(), bytes);
    return {};
  }
  Result<> read(uint64_t offset, std::span<char> bytes) override {
    bytes_.copy(bytes.data(), bytes.size(), offset);
    return {};
  }

 private:
  std::string bytes_;
};

// What the processes of one move share with its round.
struct MoveLog {
  follow::FollowOptions options;
  bool has_snapshot = false, is_cut_over = false;
};

client::Options options_of_importer(Issuer& issuer) {
  const client::Options& shared = issuer.client_options();
  return {.endpoints = issuer.client().known_nodes(),
          .timeout = shared.timeout,
          .attempt_timeout = shared.attempt_timeout,
          .entity = issuer.client().draw(),
          .tls = shared.tls,
          .credentials = shared.credentials};
}

// Each process has a client of its own, which ends with it.
struct ImportProcess {
  ImportProcess(Suspend s, Issuer& issuer)
      : client(client::Client::create(issuer.host(), options_of_importer(issuer))),
        target(s, *client) {}

  std::unique_ptr<client::Client> client;
  follow::Target target;
};

void run_importer(Suspend s, Issuer& issuer, const MoveLog& log) {
  ImportProcess process(s, issuer);
  MemoryScratch stream;
  MemoryScratch snapshot;
  MemoryScratch pages;
  follow::FollowOptions options = log.options;
  options.resyncs = !log.has_snapshot;
  std::ignore =
      follow::Follower(issuer.host(), process.target, options, {stream, snapshot, pages}).run();
}

Result<> run_cut_over(Suspend s, Issuer& issuer, const MoveLog& log) {
  ImportProcess process(s, issuer);
  MemoryScratch scratch;
  follow::SourceLink link(issuer.host(), log.options.source, scratch);
  RETURN_IF_ERROR(link.open(s));
  RETURN_IF_ERROR(follow::begin_cut_over(process.target, link, {.quiet = Duration::millis(400)}));
  uint64_t keys = 0;
  return follow::release_keys(process.target, [] {}, keys);
}

}  // namespace

class Moves::MoveRound : public Round {
 public:
  MoveRound(const Setup& setup, Moves& moves)
      : Round(setup),
        moves_(moves),
        source_(caller().issuer.host(), caller().issuer.host_name(), database(),
                std::to_string(random().next())) {}

  void run() {
    expect("FLUSHDB", "OK");
    expect("RPUSH own 1", "1");
    if (has_ended()) return;
    keep_database();
    source_.transfer();
    log_->options = {.source = {.address = source_.address(), .spool_memory_bytes = 200},
                     .applier = {.batch_commands = random().between(3, 12)},
                     .keeps_other_keys = true};
    start_importer(/*kills=*/true);
    await([&] { return call("LLEN log") == Texts{"1"} && is_streaming(); });
    log_->has_snapshot = true;
    for (int step = 0; step < 12 && !has_ended(); ++step) disturb();
    if (!has_ended()) cut_over();
    moves_.timer_.start_after({}, [&moves = moves_] { moves.cancel(); });
  }

 private:
  void start_importer(bool kills) {
    moves_.timer_.start_after({}, [&moves = moves_, log = log_, kills] {
      if (kills) moves.cancel();
      moves.importers_.spawn("importer", [&issuer = moves.caller_.issuer, log](Suspend s) {
        run_importer(s, issuer, *log);
      });
    });
  }

  void await(const std::function<bool()>& condition) {
    constexpr int kPollsMax = 30;
    for (int i = 0; i < kPollsMax && !has_ended(); ++i) {
      sleep(Duration::millis(250));
      if (condition()) return;
    }
    end();
  }

  std::optional<follow::State> streaming_state() {
    auto response = follow::Target(suspend(), caller().issuer.client()).try_call({});
    if (!response || response->state.phase != follow::Phase::kStreaming) return std::nullopt;
    return std::move(response->state);
  }
  bool is_streaming() {
    const auto state = streaming_state();
    if (!state || state->source != to_string(source_.address())) return false;
    epoch_ = state->epoch;
    return true;
  }

  void disturb() {
    for (uint64_t left = random().between(1, 4); left > 0; --left) source_.transfer();
    source_.send();
    sleep(Duration::millis(static_cast<int64_t>(random().below(random().chance(1, 2) ? 10 : 200))));
    switch (random().below(10)) {
      case 0:
      case 1: return start_importer(/*kills=*/true);
      case 2: return start_importer(/*kills=*/false);
      case 3: return source_.break_connections(random(), random().chance(1, 3));
      case 4:
      case 5: return check_transactions();
      case 6:
      case 7: return try_write();
      default: return;
    }
  }

  // MOV4. While a new snapshot loads, the keys are absent, and these commands create none.
  void try_write() {
    constexpr std::array kWrites{"SET sent 0 XX", "DEL owed", "LPOP log", "RPUSHX log 0",
                                 "PEXPIRE sent 1"};
    if (caller().issuer.state().workload.may_lack(kImportEpochLevel)) return;
    const char* write = kWrites.at(random().below(kWrites.size()));
    expect_no_effect(write);
    // The client's own key is the anchor, so the followed key may be in another partition's Prepare.
    expect_no_effect(fmt::format("MULTI;SET own{} 1;{};EXEC", random().below(8), write));
  }

  // MOV1. A new snapshot has a new owner, and its keys arrive one by one.
  void check_transactions() {
    const auto before = streaming_state();
    if (!before) return;
    const Texts found = call("MGET sent owed due");
    const auto after = streaming_state();
    if (has_ended() || !after || after->owner != before->owner) return;
    require(found[1] == "-" + found[0] && found[2] == "1" &&
                std::stoull(found[0]) <= source_.transfers(),
            "whole transfers, and the held key");
  }

  void cut_over() {
    // Two importers that overlap may both have ended.
    start_importer(/*kills=*/true);
    sleep(Duration::millis(1));
    moves_.importers_.spawn("cut-over", [&issuer = caller().issuer, log = log_](Suspend s) {
      log->is_cut_over = run_cut_over(s, issuer, *log).has_value();
    });
    await([&] { return log_->is_cut_over || caller().pool.is_stopped(); });
    const uint64_t count = source_.transfers();
    expect("MGET sent owed due", fmt::format("{0} -{0} nil", count));
    std::string numbers = "1";
    for (uint64_t number = 2; number <= count; ++number) numbers += fmt::format(" {}", number);
    expect("LRANGE log 0 -1", numbers);
    expect("MULTI;TTL log;LLEN own;EXEC", "-1 1");
    expect("MSET sent 0 later 0", "OK");
    send_late_batch();
    expect("MGET sent later never", "0 0 nil");
    if (!has_ended()) SOMETIMES(sim_redis_move_is_cut_over);
  }

  // MOV5. The batch of a snapshot that the network has kept until now.
  void send_late_batch() {
    if (has_ended() || epoch_ == 0 || !log_->is_cut_over) return;
    ImportProcess process(suspend(), caller().issuer);
    const auto writer = std::make_shared<client::BatchWriter>(*process.client, epoch_);
    std::vector<client::BatchedWrite> writes;
    for (const char* key : {"sent", "later", "never"})
      if (random().chance(2, 3))
        writes.push_back({.key = partition::database_key(database(), key), .value = "late"});
    (void)kahuna::await<Result<uint64_t>>(
        suspend(), [&](auto done) { writer->write(std::move(writes), std::move(done)); });
    SOMETIMES(sim_replaced_importer_writes);
  }

  Moves& moves_;
  uint64_t epoch_ = 0;  // of the first importer
  Source source_;
  const std::shared_ptr<MoveLog> log_ = std::make_shared<MoveLog>();
};

void Moves::round(Suspend s, uint64_t arrival, RandomStream& random) {
  if (!std::exchange(caller_.transcript().affords_move, false)) return;
  run_round<MoveRound>(s, caller_, arrival, random, *this);
}

}  // namespace kahuna::sim::redis
