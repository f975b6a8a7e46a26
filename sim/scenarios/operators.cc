// Scenarios of quotas, scheduled backups and `kahuna top`.
#include <fmt/core.h>

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "kahuna/client/keys.h"
#include "kahuna/client/locks.h"
#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/text/reader.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace operators {
namespace {

using namespace literals;

// Each call runs the world until it has its answer.
class Operator {
 public:
  explicit Operator(Stage& s) : s_(s) {
    s.settle(kMeta);
    s.settle();
    client::Options options{.timeout = 30_s, .entity = uint64_t{1} << 40};
    for (size_t node = 0; node < s.nodes(); ++node) options.endpoints.push_back(s.address(node));
    s.as_client([&](Host& host) { client_ = client::Client::create(host, options); });
  }
  ~Operator() {
    s_.as_client([this](Host&) { client_.reset(); });
  }
  Operator(const Operator&) = delete;
  Operator& operator=(const Operator&) = delete;

  void set(std::string_view setting, const std::string& value) {
    const auto reply = ask({.kind = static_cast<uint8_t>(wire::RequestKind::Setting),
                            .writes = true,
                            .key = std::string(setting),
                            .body = value});
    s_.must("the setting is stored", reply && reply->done);
  }
  text::Reader report(const std::string& name) {
    return text::Reader::parse(report_text(name)).value();
  }
  std::string report_text(const std::string& name) {
    const auto reply = ask({.kind = static_cast<uint8_t>(wire::RequestKind::Reports), .key = name});
    s_.must("the report is made", reply.has_value());
    return reply ? reply->body : "{}";
  }
  ErrorCode put(const std::string& key) {
    return code_of(call<client::WriteReply>(
        [&](auto done) { client::put(*client_, key, std::string(100, 'v'), {}, done); }));
  }
  bool has(const std::string& key) {
    const auto found =
        call<std::optional<client::Value>>([&](auto done) { client_->get(key, {}, done); });
    return found && found->has_value();
  }
  Timestamp now() {
    return call<Timestamp>([&](auto done) { client::now(*client_, {}, done); })
        .value_or(Timestamp());
  }
  // A time of 0 releases it.
  void hold(Timestamp at, Duration time) {
    const std::string body = make_body([&](auto& builder) {
      return keys::CreateHold(builder, at.value(), static_cast<uint64_t>(time.millis()));
    });
    const auto kind = static_cast<uint8_t>(wire::RequestKind::Hold);
    s_.must("the hold is stored",
            ask({.kind = kind, .writes = true, .key = "hold", .body = body}).has_value());
  }
  Result<std::optional<client::Found>> read(const std::string& key, Timestamp at) {
    return call<std::optional<client::Found>>(
        [&](auto done) { client::read(*client_, key, {.at = at}, done); });
  }
  size_t names(const std::string& prefix, Timestamp at) {
    const auto listing =
        call<client::Listing>([&](auto done) { client::list(*client_, prefix, {.at = at}, done); });
    return listing ? listing->items.size() : 0;
  }
  ErrorCode remove(const std::string& key) {
    return code_of(call<client::WriteReply>([&](auto done) { client_->remove(key, {}, done); }));
  }

 private:
  static ErrorCode code_of(const Result<client::WriteReply>& reply) {
    return reply ? ErrorCode::kOk : reply.error().code;
  }
  Result<client::Reply> ask(const client::Request& request) {
    return call<client::Reply>([&](auto done) { client_->ask(request, done); });
  }
  template <class T, class Start>
  Result<T> call(Start start) {
    const auto answer = std::make_shared<std::optional<Result<T>>>();
    if (s_.going())
      s_.as_client([&](Host&) { start([answer](Result<T> got) { *answer = std::move(got); }); });
    s_.must("the request is answered", [&] { return answer->has_value(); });
    return answer->value_or(fail(ErrorCode::kTimeout, "no answer"));
  }

  Stage& s_;
  std::unique_ptr<client::Client> client_;
};

void a_quota_outlasts_splits_and_crashes(Stage& s) {
  Operator user(s);
  const auto key = [](size_t i) { return fmt::format("team/{}/k", i); };
  user.set(node::kQuotasSetting, encode(node::Quotas{{{.name = "team/", .bytes_max = 1000}}}));
  for (size_t i = 0; i < 10; ++i)
    s.must("a write below the quota succeeds", user.put(key(i)) == ErrorCode::kOk);
  const auto check_full = [&] {
    s.run(5_s);
    // A write that first goes to a crashed node has an unknown outcome.
    s.must("the full prefix takes no write", user.put(key(0)) != ErrorCode::kOk);
    s.must("the full prefix refuses a write", user.put(key(0)) == ErrorCode::kTooLarge);
    s.must("another prefix takes one", user.put("other/k") == ErrorCode::kOk);
  };
  check_full();
  s.split(key(5));
  check_full();
  const size_t leader = s.settle(kMeta);
  s.crash(leader);
  check_full();
  s.start(leader);
  s.settle(kMeta);
  check_full();
  for (const size_t i : {0, 9})
    s.must("a deletion succeeds", user.remove(key(i)) == ErrorCode::kOk);
  s.run(5_s);
  s.must("the prefix takes writes again", user.put(key(0)) == ErrorCode::kOk);
}

void a_cache_keeps_its_used_keys(Stage& s) {
  Operator user(s);
  const auto key = [](size_t i) { return fmt::format("cache/{:02}", i); };
  // Ten keys fit.
  const node::Quota cache{
      .name = "cache/", .bytes_max = 1100, .policy = partition::EvictionPolicy::kAllKeysLru};
  user.set(node::kQuotasWithPoliciesSetting, encode(node::Quotas{{cache}}));
  size_t written = 0;
  const auto add_and_check = [&](size_t count) {
    for (; count > 0; --count)
      s.must("the cache takes a write", user.put(key(written++)) == ErrorCode::kOk);
    s.run(10_s);
    const auto quotas = user.report("quotas").objects("quotas");
    s.must("ten keys remain", quotas && quotas->at(0).natural("keys") == 10);
    s.must("the key that was read remains", user.has(key(0)));
    s.run(3_s);
  };
  add_and_check(10);
  s.split(key(5));
  add_and_check(6);
  const size_t leader = s.settle();
  s.crash(leader);
  s.writes_go_on("another node leads");
  add_and_check(6);
  s.start(leader);
}

void a_cache_keeps_only_held_history(Stage& s) {
  Operator user(s);
  const node::Quota cache{
      .name = "cache/", .bytes_max = 10'000, .policy = partition::EvictionPolicy::kAllKeysLru};
  user.set(node::kQuotasWithPoliciesSetting, encode(node::Quotas{{cache}}));
  const std::array<std::string, 3> keys{"cache/replaced", "cache/deleted", "other/replaced"};
  for (const std::string& key : keys) s.must("a put succeeds", user.put(key) == ErrorCode::kOk);
  const Timestamp then = user.now();
  user.hold(then, 3600_s);
  for (const std::string& key : keys) s.must("a put succeeds", user.put(key) == ErrorCode::kOk);
  s.must("a deletion succeeds", user.remove(keys[1]) == ErrorCode::kOk);
  const auto has_value = [&](const std::string& key) {
    const auto found = user.read(key, then);
    return found && found->has_value();
  };
  s.run(20_s);
  s.must("the hold keeps all values", std::ranges::all_of(keys, has_value));

  user.hold(then, {});
  s.run(20_s);
  for (const bool splits : {false, true}) {
    if (splits) s.split("cache/e");
    for (const std::string& key : {keys[0], keys[1]}) {
      const auto found = user.read(key, then);
      s.must("the cache refuses its earlier values",
             !found && found.error().reason == Reason::kVersionsNotKept);
    }
    s.must("a listing still shows its keys", user.names("cache/", then) == 2);
    s.must("another prefix keeps its history", has_value(keys[2]));
  }
}

void one_node_at_a_time_takes_backups(Stage& s) {
  Operator user(s);
  const ScheduledBackups& backups = s.scheduled_backups();
  user.set(node::kBackupScheduleSetting,
           encode(node::BackupSchedule{.target = "/b", .every_seconds = 30, .kept = 1}));
  for (const bool crashes : {true, false}) {
    if (!s.must("a backup begins", [&] { return !backups.runners.empty(); })) return;
    const size_t runner = *backups.runners.begin();
    const uint64_t finished = backups.finished;
    crashes ? s.crash(runner) : s.isolate(runner);
    s.must("another node finishes a backup", [&] { return backups.finished > finished; }, 90_s);
    crashes ? s.start(runner) : s.heal();
  }
  s.must("no two backups ran at once", backups.overlaps == 0);
  s.prove("a claim was taken over", s.probe("backup_is_taken_over") >= 2);
}

void a_schedule_outlasts_its_targets_refusals(Stage& s) {
  Operator user(s);
  const ScheduledBackups& backups = s.scheduled_backups();
  int64_t changes = 0;
  const auto schedule = [&](const char* target, uint64_t kept) {
    user.set(node::kBackupScheduleSetting,
             encode(node::BackupSchedule{
                 .target = target, .every_seconds = 86'400, .kept = kept, .set_ms = ++changes}));
  };
  const auto reports = [&](const char* text) { return user.report_text("backups").contains(text); };
  schedule("/locked", 3);
  s.must("a backup ends", [&] { return backups.finished > 0; }, 60_s);
  s.run(40_s);
  s.must("a refused deletion is a warning",
         reports(R"("warning":"no deletion")") && reports(R"("error":"")"));
  s.must("it causes no further backup", backups.finished == 1 && backups.runners.empty());

  schedule("/full", 3);
  s.run(30_s);
  s.must("the full target is a failure", reports("no room") && !reports("no deletion"));
  schedule("/full", 1);
  s.run(8_s);
  s.must("the changed schedule has not failed", !reports("no room"));
  s.must("it is tried at once", !backups.runners.empty());
  s.must("its backup ends", [&] { return backups.finished == 2; }, 60_s);
}

void top_names_the_hot_key(Stage& s) {
  Operator user(s);
  const auto check = [&](uint64_t silent_nodes) {
    s.run(5_s);
    const text::Reader top = user.report("top");
    const auto keys = top.objects("keys").value_or(std::vector<text::Reader>());
    s.must("the hot key comes first", !keys.empty() && keys[0].text("name") == "b0/k0");
    s.must("the report counts the silent nodes", top.natural("silent_nodes") == silent_nodes);
  };
  check(0);
  const size_t leader = s.settle();
  s.crash(leader);
  s.writes_go_on("another node leads");
  check(1);
}

constexpr std::array kOperatorScenarios{
    Scenario{"quota-full",
             "a full prefix refuses writes through a split and a crash, until keys are deleted",
             "repartitions=on,rate=10", "", a_quota_outlasts_splits_and_crashes},
    Scenario{"cache-evicts",
             "a cache keeps its size and its recently read key through a split and a crash",
             "repartitions=on,rate=10,operation-records-max=65536", "",
             a_cache_keeps_its_used_keys},
    Scenario{"cache-history", "a cache drops its earlier values, unless a hold needs them",
             "repartitions=on,rate=10,engine=memory,flush-interval=1s,retention=100s,revisions=16",
             "", a_cache_keeps_only_held_history},
    Scenario{"backup-takeover",
             "another node takes the scheduled backup of one that crashes or is cut off", "rate=5",
             "", one_node_at_a_time_takes_backups},
    Scenario{"top-hot-key", "top names the hot key, also while a node is down",
             "keys=200,hot-percent=30,expiry=0,invoices=0,leases=0,listings=0,snapshots=0", "",
             top_names_the_hot_key},
    Scenario{"backup-failures",
             "a refused deletion hastens no backup, and a changed schedule inherits no failure",
             "rate=5", "", a_schedule_outlasts_its_targets_refusals}};

}  // namespace
}  // namespace operators

std::span<const Scenario> operator_scenarios() {
  return operators::kOperatorScenarios;
}

}  // namespace kahuna::sim
