#include "sim/cluster/endings/restore.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "kahuna/backup/take.h"
#include "kahuna/client/sequences.h"
#include "kahuna/client/watch.h"
#include "kahuna/keyspace/messages.h"
#include "kahuna/partition/state/dump.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "sim/cluster/endings/restore_bucket.h"

namespace kahuna::sim {
namespace {

constexpr Duration kRestoreRetry = OperatorMachine::kRetryPause;
constexpr std::string_view kRestoredName =
    "restored";  // of a hold, a keyspace, a sequence and a key
// Before a reset, all machines' clocks go back so far.
constexpr Duration kResetLead = Duration::seconds(200 * 86'400);
constexpr std::array kChainKeys{"chain-a", "chain-b", "chain/a", "chain/b"};

}  // namespace

// The client side, in direct style.
class Restore::Operator {
 public:
  explicit Operator(OperatorMachine& machine)
      : machine_(machine), host_(machine.host()), workload_(machine.workload) {}

  void back_up(Suspend s) {
    RandomStream random = host_.random("backups");
    const auto bucket = std::make_shared<BackupBucket>(host_.random("bucket"));
    backup::TakeOptions options{.directory = BackupBucket::kPath,
                                .access = access_to(bucket),
                                .chain_max = random.between(2, 6)};
    // No backup reaches that age, whatever the clocks do.
    retention_ = {.count = random.between(1, 2), .seconds = random.chance(1, 3) ? UINT64_MAX : 0};
    TakenBackup taken;
    const size_t count = random.between(1, 4);
    for (size_t number = 1; number <= count && kept_backups; ++number) {
      client_ = machine_.connect();
      change_keys(s, random, /*deletes=*/number > 1);
      // Some clusters forget the deleted keys meanwhile.
      const bool forgets =
          number > 1 && workload_.workload.limits.forget_after < Duration::seconds(5);
      const auto pause_ms = static_cast<int64_t>(random.below(forgets ? 15'000 : 1000));
      s.sleep_until(host_.clock->now() + Duration::millis(pause_ms));

      if (random.chance(1, 2)) bucket->draw_refusals();
      bucket->failures_left = random.below(3);
      options.bytes_per_second = random.chance(2, 3) ? 4 << 20 : 0;  // a limit makes pages small
      options.keep_history =
          number < count && random.chance(1, 2) ? Duration::seconds(60) : Duration();
      taken = machine_.retried<TakenBackup>(s, [&]() -> Result<TakenBackup> {
        client_ = machine_.connect();
        if (number == 1) RETURN_IF_ERROR(create_counters(s));
        if (number == count) return try_last_backup(s, options, random);
        RETURN_IF_ERROR(take(s, options));
        return TakenBackup();
      });
      if (!kept_backups) break;
      kept_backups = check_backups(
          *bucket, retention_.seconds == 0 ? std::min<size_t>(retention_.count, number) : number);
    }
    bucket->failures_left = 0;
    backup = std::move(taken);
    client_.reset();
  }

  // Takes tokens and revisions, each of which must be above all that were taken before.
  Result<> take_numbers(Suspend s) {
    old_client_ = std::exchange(client_, machine_.connect());
    const auto ephemeral = machine_.connect(/*ephemeral=*/true);
    for (int i = 0; i < 2; ++i) {
      // Only the first of these locks is in the backup.
      for (const char* name : {"lock-before", "lock-after"})
        RETURN_IF_ERROR(rises(name, machine_.retried<int64_t>(s, [&] {
          return machine_.take_token(s, *client_, name);
        })));
      RETURN_IF_ERROR(rises("ephemeral", machine_.retried<int64_t>(s, [&] {
        return machine_.take_token(s, *ephemeral, "ephemeral");
      })));
      RETURN_IF_ERROR(
          rises("the keyspace", machine_.retried<int64_t>(s, [&] { return put_in_keyspace(s); })));
      RETURN_IF_ERROR(rises(
          "the sequence", machine_.retried<int64_t>(s, [&] { return next_number(s, *client_); })));
    }
    return {};
  }

  // Only a new start ends the wait. Another change of the sequence does not.
  Result<> confirm_sequence(Suspend s) {
    const auto own = machine_.connect();
    const auto alter = [&](client::SequenceChange change) {
      machine_.retried<bool>(s, [&] {
        return await<Result<bool>>(s, [&](auto done) {
          client::alter_sequence(*own, kRestoredName, change, std::move(done));
        });
      });
    };
    for (const bool is_gapless : {false, true}) {
      const bool refuses = machine_.retried<bool>(s, [&]() -> Result<bool> {
        const Result<int64_t> number = next_number(s, *own);
        if (number || number.error().code == ErrorCode::kInvalid) return !number;
        return fail(number.error());
      });
      if (!refuses) return broken_promise("a restored sequence gives a number unconfirmed");
      alter({.gapless = is_gapless});
    }
    SOMETIMES(sim_restored_sequence_waits);
    alter({.next = numbers_.at("the sequence") + 1});
    return {};
  }

  void take_watch_token(Suspend s) {
    token_ = machine_.retried<std::string>(s, [&] { return watch(s, {}); });
  }

  // After take_numbers() on the restored cluster.
  Result<> check_restored(Suspend s) {
    for (const auto& [key, expected] : backup->values) {
      const auto found =
          machine_.retried<std::optional<client::Found>>(s, [&] { return read(s, key, kLatest); });
      if (found.has_value() != expected.has_value() ||
          (found &&
           (found->value.value != expected->value || found->value.revision != expected->revision)))
        return broken_promise(fmt::format("key {} differs from its state at the backup", key));
      if (found) RETURN_IF_ERROR(check_is_reset(found->value.version));
    }
    RETURN_IF_ERROR(check_is_reset(machine_.retried<Timestamp>(s, [&] {
      return await<Result<Timestamp>>(
          s, [&](auto done) { client::now(*client_, std::nullopt, std::move(done)); });
    })));
    const auto written = await<Result<client::WriteReply>>(
        s, [&](auto done) { old_client_->set(kRestoredName, "", {}, std::move(done)); });
    if (written) return broken_promise("a client of the old cluster writes to the restored one");
    return machine_.retried<Result<>>(s, [&]() -> Result<Result<>> {
      const Result<std::string> resumed = watch(s, token_);
      if (resumed) return Result<>(broken_promise("a watch of the old cluster goes on"));
      if (resumed.error().code != ErrorCode::kTooOld) return fail(resumed.error());
      return Result<Result<>>(std::in_place);
    });
  }

  std::optional<TakenBackup> backup;
  Result<> kept_backups;  // of check_backups()

 private:
  Result<client::Reply> ask(Suspend s, client::Request request) {
    return ask_cluster(s, *client_, std::move(request));
  }
  Result<keyspace::Reply> call_keyspace(Suspend s, const keyspace::Request& request) {
    return ask_keyspace(s, *client_, kRestoredName, request);
  }

  Result<int64_t> put_in_keyspace(Suspend s) {
    ASSIGN_OR_RETURN(
        const keyspace::Reply reply,
        call_keyspace(s, {.step = {.what = keyspace::Step::What::kPut, .keys = {"k"}}}));
    if (reply.refusal != keyspace::Refusal::kNone)
      return fail(ErrorCode::kInvalid, "the keyspace refuses a put");
    return reply.status.revision;
  }

  static Result<int64_t> next_number(Suspend s, client::Client& client) {
    ASSIGN_OR_RETURN(const auto numbers,
                     await<Result<std::optional<client::Numbers>>>(s, [&](auto done) {
                       client::next_numbers(client, kRestoredName, 1, {}, std::move(done));
                     }));
    if (!numbers) return fail(ErrorCode::kNotFound, "the sequence is missing");
    return numbers->first;
  }

  Result<> check_is_reset(Timestamp version) const {
    const int64_t limit_ms = (host_.clock->wall() - kResetLead / 2).nanos() / 1'000'000;
    if (!backup->resets_clock || static_cast<int64_t>(client::millis_of(version)) < limit_ms)
      return {};
    return broken_promise("a version lies in the future after a reset of the clock");
  }

  Result<> rises(const std::string& name, int64_t number) {
    const auto [last, is_first] = numbers_.try_emplace(name, number);
    if (!is_first && number <= last->second)
      return broken_promise(fmt::format("{} gives out {} after {}", name, number, last->second));
    last->second = number;
    return {};
  }

  Result<std::optional<client::Found>> read(Suspend s, const std::string& key, Timestamp at) {
    return await<Result<std::optional<client::Found>>>(
        s, [&](auto done) { client::read(*client_, key, {.at = at}, std::move(done)); });
  }

  // Returns the token of the watch's first answer.
  Result<std::string> watch(Suspend s, std::string from) {
    std::optional<Result<std::string>> outcome;
    const client::Watch watch(
        *client_, std::string(kRestoredName),
        {.from = std::move(from), .idle = Duration::seconds(1)},
        [&](const std::vector<client::Event>&, const std::string& token) {
          outcome.emplace(token);
        },
        [&](Error error) { outcome.emplace(fail(std::move(error))); });
    while (!outcome) s.sleep_until(host_.clock->now() + kRestoreRetry);
    return *outcome;
  }

  Result<> hold(Suspend s, Timestamp at, Duration ttl) {
    RETURN_IF_ERROR(await<Result<client::WriteReply>>(s, [&](auto done) {
      client::hold(*client_, kRestoredName, at, ttl, /*renew=*/false, std::nullopt,
                   std::move(done));
    }));
    return {};
  }

  // A write may fail, since the expected values are read afterwards.
  void change_keys(Suspend s, RandomStream& random, bool deletes) {
    for (const char* key : kChainKeys) {
      if (deletes && random.chance(1, 3)) continue;
      (void)await<Result<client::WriteReply>>(s, [&](auto done) {
        if (deletes && random.chance(2, 3)) return client_->remove(key, {}, std::move(done));
        client_->set(key, std::to_string(random.next()), {}, std::move(done));
      });
    }
  }

  Result<BackupPages> dump(Suspend s, Timestamp at) {
    constexpr uint32_t kPageBytes = 16'000;
    BackupPages pages;
    partition::DumpRequest next{.bytes = kPageBytes};
    do {
      ASSIGN_OR_RETURN(const client::Reply reply,
                       ask(s, {.kind = uint8_t(partition::kDump),
                               .key = partition::dump_key(next),
                               .body = partition::encode_dump_request(next),
                               .at = at}));
      ASSIGN_OR_RETURN(partition::DumpPage page, partition::decode_dump_page(reply.body));
      next.from = page.next;
      next.below = page.below;
      pages.push_back(std::move(page));
    } while (!next.from.empty());
    return pages;
  }

  Result<> create_counters(Suspend s) {
    RETURN_IF_ERROR(call_keyspace(s, {.what = keyspace::Request::What::kCreate}));
    RETURN_IF_ERROR(machine_.take_token(s, *client_, "lock-before"));
    RETURN_IF_ERROR(await<Result<bool>>(s, [&](auto done) {
      client::create_sequence(*client_, kRestoredName, {.gapless = true}, std::move(done));
    }));
    return {};
  }

  Result<backup::Summary> take(Suspend s, const backup::TakeOptions& options) {
    // The workload `snapshots` checks that a strict snapshot keeps the order of all writes.
    const auto note_strict = [this](Suspend its, client::Request request) {
      const bool is_strict = request.body == txn::kStrictTimestamp;
      Result<client::Reply> reply = ask(its, std::move(request));
      if (reply && is_strict) strict_snapshot_ = reply->version;
      return reply;
    };
    ASSIGN_OR_RETURN(const backup::Rotated rotated,
                     backup::rotate(s, host_, note_strict, options, retention_, known_));
    if (rotated.summary.at != strict_snapshot_)
      kept_backups = broken_promise("a backup has read no strict snapshot");
    return rotated.summary;
  }

  Result<TakenBackup> try_last_backup(Suspend s, const backup::TakeOptions& options,
                                      RandomStream& random) {
    ASSIGN_OR_RETURN(const Timestamp before, await<Result<Timestamp>>(s, [&](auto done) {
                       client::now(*client_, std::nullopt, std::move(done));
                     }));
    RETURN_IF_ERROR(hold(s, before, OperatorMachine::kTimeout));
    if (random.chance(1, 2)) change_keys(s, random, /*deletes=*/true);
    ASSIGN_OR_RETURN(const backup::Summary summary, take(s, options));
    TakenBackup taken{.at = summary.at,
                      .source = {.path = options.directory, .access = options.access}};
    if (random.chance(1, 2)) taken.source.id = summary.id();
    if (before > summary.earliest() && client::millis_of(before) < client::millis_of(summary.at)) {
      SOMETIMES(sim_restores_between_backups);
      taken.at = taken.source.moment = before;
    }
    RETURN_IF_ERROR(read_expected(s, taken));
    (void)hold(s, before, {});  // otherwise it expires
    return taken;
  }

  Result<> read_expected(Suspend s, TakenBackup& taken) {
    constexpr size_t kComparedKeysMax = 32;
    ASSIGN_OR_RETURN(taken.full, dump(s, taken.at));
    std::vector<std::string> keys(kChainKeys.begin(), kChainKeys.end());
    const std::vector<std::string> names = workload_.history.names();
    for (size_t i = 0; i < names.size(); i += (names.size() / kComparedKeysMax) + 1)
      keys.push_back(names[i]);
    for (const std::string& key : keys) {
      const auto found = read(s, key, taken.at);
      if (!found && found.error().code == ErrorCode::kInvalid) continue;  // the name is no key
      RETURN_IF_ERROR(found);
      if (!*found)
        taken.values[key] = std::nullopt;
      else if (!(*found)->ttl && (*found)->lease == 0)
        taken.values[key] = (*found)->value;
    }
    return {};
  }

  OperatorMachine& machine_;
  Host& host_;
  WorkloadState& workload_;
  std::unique_ptr<client::Client> client_, old_client_;
  std::map<std::string, int64_t> numbers_;  // the last of each lock and of the keyspace
  std::string token_;
  Timestamp strict_snapshot_;  // the last one
  backup::Retention retention_;
  backup::Catalog known_;
};

Restore::Restore(World& world, Cluster& cluster, WorkloadState& workload)
    : world_(world), cluster_(cluster), workload_(workload), machine_(world, cluster, workload) {}

Restore::~Restore() {
  machine_.stop([this] { operator_.reset(); });
}

bool Restore::begin_backup() {
  if (operator_) return false;
  machine_.start();
  operator_ = std::make_unique<Operator>(machine_);
  machine_.spawn("backup", [this](Suspend s) { operator_->back_up(s); });
  return true;
}

Result<> Restore::restore_and_check(const std::vector<size_t>& founders) {
  RETURN_IF_ERROR(machine_.perform([this](Suspend s) -> Result<> {
    operator_->take_watch_token(s);
    return {};
  }));
  // An operator needs longer than this to notice the loss of a cluster.
  world_.run_until(world_.now() + Duration::seconds(5));
  operator_->backup->skipped_numbers += 1000;
  operator_->backup->sequences_wait =
      world_.random("sequences-wait", operator_->backup->skipped_numbers).chance(1, 2);
  Result<> written;
  cluster_.refound(founders, [&] {
    written = write_restored_stores(world_, cluster_, founders, *operator_->backup);
    return written.has_value();
  });
  RETURN_IF_ERROR(written);
  SOMETIMES(sim_cluster_restored);
  return machine_.perform([this](Suspend s) -> Result<> {
    if (operator_->backup->sequences_wait) RETURN_IF_ERROR(operator_->confirm_sequence(s));
    RETURN_IF_ERROR(operator_->take_numbers(s));
    return operator_->check_restored(s);
  });
}

bool Restore::has_right_clock(size_t node) {
  const MachineClock& clock = world_.clock(cluster_.nodes.handle(node));
  const auto wall_ms = static_cast<uint64_t>(clock.wall(world_.now()).nanos() / 1'000'000);
  return std::abs(clock.wall_error(world_.now()).millis()) < 60'000 &&
         client::millis_of(operator_->backup->at) < wall_ms;
}

std::optional<Violation> Restore::run(std::vector<size_t> core) {
  constexpr size_t kFoundersMax = 3;
  if (!operator_) return std::nullopt;
  std::erase_if(core, [&](size_t node) { return !cluster_.nodes.is_ready(node); });
  core.resize(std::min(core.size(), kFoundersMax));
  Result<> result = machine_.perform([this](Suspend s) {
    while (!operator_->backup) s.sleep_until(s.fibers().clock().now() + kRestoreRetry);
    return operator_->kept_backups ? operator_->take_numbers(s) : operator_->kept_backups;
  });
  if (result && world_.random("restore-clock").chance(1, 5)) {
    MachineClock& clock = world_.clock(cluster_.nodes.handle(core[0]));
    // To an hour before 1970.
    clock.step_wall(Duration::nanos(-clock.wall(world_.now()).nanos()) - Duration::seconds(3600));
  } else if (result && world_.random("clock-reset").chance(1, 2) &&
             std::ranges::all_of(core, std::bind_front(&Restore::has_right_clock, this))) {
    SOMETIMES(sim_restore_resets_the_clock);
    for (const size_t node : core)
      world_.clock(cluster_.nodes.handle(node)).step_wall(kResetLead * -1);
    operator_->backup->resets_clock = true;
  }
  if (result) result = restore_and_check(core);
  // A restore warns of a clock that is behind its backup, and a second one may then repeat tokens.
  if (result && world_.random("restores").chance(1, 2) &&
      (operator_->backup->resets_clock || has_right_clock(core[0])))
    result = restore_and_check(core);
  if (result || world_.stopped()) return std::nullopt;
  return Violation{"restore", result.error().text + "\n" + cluster_.inspector.describe()};
}

}  // namespace kahuna::sim
