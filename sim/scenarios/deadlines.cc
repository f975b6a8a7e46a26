// Scenarios of leader changes in an idle cluster. They check times to live, the cluster's clock,
// and the revisions of ephemeral names.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>

#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/locks.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace idle {
namespace {

using namespace literals;

// The only client of the cluster. Each call runs the world until it has its answer.
class User {
 public:
  explicit User(Stage& s) : s_(s) {
    s.stop_clients();
    s.settle(kMeta);
    s.settle();
    client::Options options{.timeout = 30_s, .entity = uint64_t{1} << 40};
    for (size_t node = 0; node < s.nodes(); ++node) options.endpoints.push_back(s.address(node));
    s.as_client([&](Host& host) {
      durable_ = client::Client::create(host, options);
      ++options.entity;
      options.ephemeral = true;
      ephemeral_ = client::Client::create(host, options);
    });
  }
  ~User() {
    s_.as_client([this](Host&) {
      durable_.reset();
      ephemeral_.reset();
    });
  }

  int64_t put(bool ephemeral, const std::string& key, std::optional<Duration> ttl = {}) {
    return call<client::WriteReply>(
               [&](auto done) { client::put(of(ephemeral), key, "v", {.ttl = ttl}, done); })
        .revision.value();
  }
  void remove_ephemeral(const std::string& key) {
    call<client::WriteReply>([&](auto done) { ephemeral_->remove(key, {}, done); });
  }
  int64_t lock(bool ephemeral, const std::string& name, Duration ttl) {
    return call<client::Grant>([&](auto done) {
             client::acquire_lock(of(ephemeral), name, {.owner = "me", .ttl = ttl}, done);
           })
        .token.value();
  }
  Timestamp now() {
    return call<Timestamp>([&](auto done) { client::timestamp(*durable_, {}, done); });
  }

  // One question after the other, while the scenario goes on.
  void poll_the_clock_for(Duration length) {
    const bool polls = s_.now() < polls_until_;
    polls_until_ = s_.now() + length;
    if (!polls) s_.as_client([this](Host&) { poll_the_clock(); });
  }

  enum Expiring : uint8_t { kKey, kLease, kLock, kEphemeralKey };
  static constexpr const char* kName = "idle/name";
  void create(Expiring expiring, Duration ttl) {
    if (expiring == kLock) lock(false, kName, ttl);
    if (expiring == kKey || expiring == kEphemeralKey) put(expiring == kEphemeralKey, kName, ttl);
    if (expiring != kLease) return;
    call<bool>([&](auto done) {
      client::grant_lease(*durable_, kLeaseId, ttl, {}, [done](Result<> granted) {
        done(granted ? Result<bool>(true) : fail(granted.error()));
      });
    });
  }
  // Zero when it has ended.
  Duration left(Expiring expiring) {
    if (expiring == kLease) {
      const auto lease = call<std::optional<client::LeaseInfo>>(
          [&](auto done) { client::show_lease(*durable_, kLeaseId, {}, done); });
      return lease ? lease->left : Duration();
    }
    if (expiring == kLock) {
      const auto lock =
          call<client::LockInfo>([&](auto done) { client::show_lock(*durable_, kName, done); });
      return lock.holders.empty() ? Duration() : lock.holders.front().left;
    }
    const auto key = call<std::optional<client::Found>>(
        [&](auto done) { client::read(of(expiring == kEphemeralKey), kName, {}, done); });
    return key ? key->ttl.value_or(Duration()) : Duration();
  }

  void write_backlog(TrueTime due) {
    constexpr int kKeys = 2'500, kAtOnce = 50;
    for (int first = 0; first < kKeys; first += kAtOnce) {
      s_.prove("the keys are written in time", s_.now() + 2_s < due);
      call<client::WriteReply>([&](auto done) {
        const auto waiting = std::make_shared<int>(kAtOnce);
        for (int i = first; i < first + kAtOnce; ++i)
          client::put(*durable_, fmt::format("backlog/{}", i), "v", {.ttl = due - s_.now()},
                      [waiting, done](Result<client::WriteReply> reply) {
                        if (--*waiting == 0) done(std::move(reply));
                      });
      });
    }
  }
  // A read of the present would expire the keys.
  bool has_backlog(Timestamp at) {
    return !call<client::Range>([&](auto done) {
              client::range(*durable_, "backlog", {.at = at, .limit = 1}, done);
            }).page.items.empty();
  }
  size_t list_backlog() {
    return call<client::Listing>([&](auto done) { client::list(*durable_, "backlog/", {}, done); })
        .items.size();
  }
  size_t scan_backlog(client::RangeOptions::Only only) {
    return call<client::Range>(
               [&](auto done) { client::range(*durable_, "backlog", {.only = only}, done); })
        .count;
  }
  // The result becomes true when another owner gets the lock.
  std::shared_ptr<bool> await_lock() {
    auto is_granted = std::make_shared<bool>(false);
    s_.as_client([&](Host&) {
      client::acquire_lock(
          *durable_, kName, {.owner = "next", .wait = 100_s},
          [is_granted](Result<client::Grant> grant) { *is_granted = grant && grant->granted; });
    });
    return is_granted;
  }
  bool has_key(Timestamp at) {
    return call<std::optional<client::Found>>(
               [&](auto done) { client::read(*durable_, kName, {.at = at}, done); })
        .has_value();
  }

 private:
  static constexpr uint64_t kLeaseId = 7;

  void poll_the_clock() {
    client::timestamp(*durable_, {}, [this](const Result<Timestamp>&) {
      if (s_.now() < polls_until_) poll_the_clock();
    });
  }
  client::Client& of(bool ephemeral) { return ephemeral ? *ephemeral_ : *durable_; }

  template <class T, class Start>
  T call(Start start) {
    if (!s_.going()) return {};
    const auto answer = std::make_shared<std::optional<Result<T>>>();
    s_.as_client([&](Host&) { start([answer](Result<T> got) { *answer = std::move(got); }); });
    s_.must("the request is answered", [&] { return answer->has_value(); });
    if (!*answer) return {};
    if (!**answer) s_.must("the request succeeds: " + (*answer)->error().text, false);
    return (*answer)->value_or(T());
  }

  Stage& s_;
  std::unique_ptr<client::Client> durable_, ephemeral_;
  TrueTime polls_until_;
};

void wait_up_to(Stage& s, Duration longest) {
  s.run(Duration::millis(static_cast<int64_t>(s.random().below(longest.millis()))));
}

void hand_over_to_another(Stage& s, uint64_t group) {
  s.lead(s.others(s.settle(group))[s.random().below(s.nodes() - 1)], group);
}

// Runs `change`, and returns how long no node led the partition until one leads again.
Duration time_without_a_leader(Stage& s, const std::function<void()>& change) {
  const TrueTime begin = s.now();
  change();
  s.must("a node leads again", [&] { return s.leader().has_value(); });
  return s.now() - begin;
}

// Fails the run if `change` gives back more time than it returns, or takes any away.
void must_keep_time(Stage& s, User& user, User::Expiring expiring,
                    const std::function<Duration()>& change) {
  const TrueTime requested = s.now();
  const Duration before = user.left(expiring);
  const TrueTime answered = s.now();
  const Duration allowed = change();
  const TrueTime requested_again = s.now();
  const Duration after = user.left(expiring);
  constexpr Duration kRounding = 5_ms;
  const Duration passed = before - after;
  s.must(fmt::format("no time is lost early: {} of {}", to_string(passed),
                     to_string(s.now() - requested)),
         passed <= s.now() - requested + kRounding);
  s.must(fmt::format("at most {} is added: {} of {} have counted", to_string(allowed),
                     to_string(passed), to_string(requested_again - answered)),
         passed + allowed + kRounding >= requested_again - answered);
}

// A planned change takes a few round trips and syncs, and those may be added.
constexpr Duration kPlannedChange = 1_s;
// To the time to live of a key, however long it lasts.
constexpr Duration kOutageAdds = 1_s;

void planned_changes_add_no_time(Stage& s) {
  User user(s);
  const auto expiring = User::Expiring(s.random().below(4));
  user.create(expiring, 36'000_s);
  const auto after_a_while = [&](const std::function<void()>& change) {
    must_keep_time(s, user, expiring, [&] {
      s.run(5_s);
      wait_up_to(s, 20_s);
      change();
      return kPlannedChange;
    });
  };
  for (int round = 0; round < 2; ++round) {
    after_a_while([&] { hand_over_to_another(s, 1); });
    after_a_while([&] { s.restart(s.settle()); });
  }
  uint64_t child = 0;
  after_a_while([&] { child = s.split("idle/a"); });
  if (expiring == User::kEphemeralKey) return;  // it would prevent the merge
  after_a_while([&] {
    s.wish_until(fmt::format("merge {}", child), [&] { return s.life(child).absorbed; });
  });
}

void crashes_add_little_time(Stage& s) {
  User user(s);
  const auto expiring = User::Expiring(s.random().below(3));
  const Duration ttl = s.random().chance(1, 2) ? 100_s : 600_s;
  user.create(expiring, ttl);
  for (int round = 0; round < 5; ++round) {
    must_keep_time(s, user, expiring, [&] {
      s.settle();
      wait_up_to(s, 15_s);
      std::vector<size_t> crashed{s.settle()};
      if (s.random().chance(1, 2)) crashed = {0, 1, 2};
      const Duration leaderless = time_without_a_leader(s, [&] {
        for (const size_t node : crashed) s.crash(node);
        for (const size_t node : crashed) s.start(node);
      });
      return expiring == User::kKey ? kOutageAdds : (ttl / 100) + leaderless;
    });
  }
  s.run(user.left(expiring) + 500_ms);
  s.must("it has ended on time", user.left(expiring) == Duration());
  s.must(
      "the partition falls silent without deadlines",
      [&] { return s.status(s.leader().value_or(0)).quiet; }, 10_s);
  const uint64_t last = s.last(s.settle());
  s.run(1'000_s);
  s.must("no stamps are written for a tombstone", s.last(s.settle()) == last);
}

// Stops all nodes, or all but one, for 20 seconds. Among three, one clock may then step.
void have_an_outage(Stage& s) {
  const bool is_planned = s.random().chance(1, 2);
  const size_t first = s.nodes() > 1 ? s.random().below(2) : 0;
  for (size_t node = first; node < s.nodes(); ++node) is_planned ? s.stop(node) : s.crash(node);
  s.must("the nodes stop", [&] { return !s.up(first) && !s.up(s.nodes() - 1); });
  s.run(20_s);
  if (s.nodes() > 1 && s.random().chance(1, 2)) s.clock(1).step_wall(86'400_s);
  for (size_t node = first; node < s.nodes(); ++node) s.start(node);
}

void only_keys_count_an_outage(Stage& s) {
  User user(s);
  user.create(User::kKey, 36'000_s);
  for (int round = 0; round < 3 && s.going(); ++round) {
    must_keep_time(s, user, User::kKey, [&] {
      wait_up_to(s, 60_s);
      have_an_outage(s);
      return kOutageAdds;
    });
    s.settle();
  }
  for (const User::Expiring expiring : {User::kLease, User::kLock, User::kKey})
    user.create(expiring, 19_s);
  have_an_outage(s);
  s.must("the first read misses the key", user.left(User::kKey) == Duration());
  const Duration left = user.left(User::kLease);
  if (left == Duration()) return s.must("only a leader that runs ends a lease", s.nodes() > 1);
  s.must("the lock lasts like the lease", user.left(User::kLock) + 500_ms > left);
  s.run(left + 500_ms);
  s.must("the lease ends on time", user.left(User::kLease) == Duration());
}

// Slow links make the backlog last for seconds.
void locks_and_leases_overtake_due_keys(Stage& s) {
  User user(s);
  const TrueTime due = s.now() + 15_s;
  user.write_backlog(due);
  for (const User::Expiring expiring : {User::kKey, User::kLease, User::kLock})
    user.create(expiring, due + 100_ms - s.now());
  const uint64_t change = s.random().below(4);
  if (change == 1) hand_over_to_another(s, 1);
  for (size_t node = 0; node < s.nodes(); ++node) {
    if (change == 2) s.restart(node);
    if (change == 3) s.crash(node);
  }
  for (size_t node = 0; change == 3 && node < s.nodes(); ++node) s.start(node);
  s.set_latency(20_ms, s.settle());
  const std::shared_ptr<bool> is_granted = user.await_lock();
  s.run(std::max(user.left(User::kLease), 500_ms) - 500_ms);
  Timestamp at;
  const auto have_ended = [&] {
    if (user.left(User::kLease) > Duration() || !*is_granted) return false;
    at = user.now();
    return !user.has_key(at);
  };
  while (s.going() && !have_ended()) {
    s.must("the lease, the lock and the key end", s.now() < due + 100_s);
    s.run(10_ms);
  }
  s.must("they end before the keys that were due earlier", user.has_backlog(at));
  using enum client::RangeOptions::Only;
  const uint64_t reader = s.random().below(5);
  if (reader == 0) s.must("a listing shows none of them", user.list_backlog() == 0);
  if (reader == 1) s.must("a scan shows none of them", user.scan_backlog(kAll) == 0);
  if (reader == 2) s.must("a count has none of them", user.scan_backlog(kCount) == 0);
  s.set_latency(Duration::micros(100), 0);
  s.run(10_s);
  s.must("those keys end too", !user.has_backlog(user.now()));
}

void the_clock_stays_near_the_wall_clock(Stage& s) {
  User user(s);
  const auto must_be_within = [&](Duration bound) {
    const auto millis = static_cast<int64_t>(client::millis_of(user.now()));
    WallTime latest = s.clock(0).wall(s.now());
    for (size_t node = 1; node < s.nodes(); ++node)
      latest = std::max(latest, s.clock(node).wall(s.now()));
    const Duration lead = Duration::millis(millis - latest.nanos() / 1'000'000);
    s.must(fmt::format("the clock is at most {} ahead: {}", to_string(bound), to_string(lead)),
           lead <= bound);
  };
  for (int round = 0; round < 10; ++round) {
    must_be_within(5_ms);
    wait_up_to(s, 300_ms);
    if (s.random().chance(1, 2)) user.poll_the_clock_for(100_ms);
    if (s.random().chance(2, 3))
      hand_over_to_another(s, kMeta);
    else
      s.restart(s.settle(kMeta));
  }
  for (int round = 0; round < 10; ++round) {
    const size_t leader = s.settle(kMeta);
    s.crash(leader);
    s.start(leader);
    must_be_within(3'005_ms);
  }
}

// Each round gives another machine the wrong clock, so its predecessor's correction must be known.
void one_wrong_clock_moves_nothing(Stage& s) {
  User user(s);
  for (size_t wrong = 0; wrong < s.nodes() && s.going(); ++wrong) {
    const size_t right = (wrong + 1) % s.nodes(), third = (wrong + 2) % s.nodes();
    const auto check_under_each_leader = [&] {
      for (const size_t leader : {wrong, right}) {
        if (s.hosts(third, kMeta)) s.lead(leader, kMeta);
        user.now();
        s.run(40_s);
        const auto millis = static_cast<int64_t>(client::millis_of(user.now()));
        const int64_t lead_ms = millis - (s.clock(right).wall(s.now()).nanos() / 1'000'000);
        s.must(fmt::format("the cluster's clock is right: {} ms ahead", lead_ms),
               -1000 < lead_ms && lead_ms < 1000);
      }
    };
    const Duration error = Duration::seconds(315'360'000) * (s.random().chance(2, 3) ? 1 : -1);
    const bool third_is_down = s.random().chance(1, 2);
    s.lead(s.random().chance(1, 2) ? wrong : right, kMeta);
    if (third_is_down) s.crash(third);
    s.clock(wrong).step_wall(error);
    for (const size_t node : {wrong, right}) {
      if (s.random().chance(1, 3)) continue;
      s.crash(node);
      s.start(node);
    }
    check_under_each_leader();
    s.clock(wrong).step_wall(error * -1);
    if (third_is_down) s.start(third);
    check_under_each_leader();
  }
}

void new_ephemeral_names_begin_at_zero(Stage& s) {
  User user(s);
  int used = 0;
  const auto check_names = [&] {
    s.run(70_s);  // tombstones last a minute
    const std::string key = fmt::format("bucket{}/key", used), lock = fmt::format("lock{}", used);
    s.must("a new key begins at 0", user.put(true, key) == 0);
    s.must("a new lock begins at 0", user.lock(true, lock, 1_s) == 0);
    user.remove_ephemeral(key);
    s.must("a used key goes on", user.put(true, "again", 1_s) == used);
    s.must("a used lock goes on", user.lock(true, "again", 1_s) == used);
    ++used;
    s.run(70_s);
  };
  check_names();
  check_names();
  hand_over_to_another(s, 1);
  check_names();
  s.restart(s.settle());
  check_names();
  s.split("bucket0/a");
  check_names();
  check_names();
  for (size_t node = 0; node < s.nodes(); ++node) s.crash(node);
  for (size_t node = 0; node < s.nodes(); ++node) s.start(node);
  s.must("a used key goes on after a loss", user.put(true, "again") >= used);
}

void ephemeral_keys_outlive_a_stalled_disk(Stage& s) {
  User user(s);
  for (int64_t round = 0; round < 3 && s.going(); ++round) {
    s.must("the key has its next revision", user.put(true, "counted") == round);
    user.create(User::kEphemeralKey, 600_s);
    const size_t leader = s.settle();
    s.disk(leader).stall_until(s.now() + 5_s);
    user.put(false, "durable");
    s.prove("another node leads", s.leader_but(leader).has_value());
    s.must("it has the ephemeral key", user.left(User::kEphemeralKey) > Duration());
    s.run(6_s);
  }
}

// A slow disk would move leaders at times that the scenarios do not expect.
constexpr Scenario kDeadlineScenarios[] = {
    {"ttl-hand-over", "hand-overs, restarts, a split and a merge add nothing to a time to live",
     "repartitions=on,rate=1,slow-disk-after-ms=0", "", planned_changes_add_no_time},
    {"ttl-crash",
     "a crash adds a second to an idle key, and the time without a leader and 1 % to a lock",
     "rate=1,expiry=0,leases=0,quiesce=late,slow-disk-after-ms=0", "", crashes_add_little_time},
    {"ttl-restart", "keys count the downtime of the only node, and locks and leases do not",
     "nodes=1,rate=1,slow-disk-after-ms=0", "", only_keys_count_an_outage},
    {"ttl-outage", "keys count the downtime of a majority, also if one wall clock steps",
     "rate=1,slow-disk-after-ms=0", "", only_keys_count_an_outage},
    {"ttl-backlog",
     "a lock, a lease and a key in use end ahead of thousands of due keys, also under a new leader",
     "rate=1,slow-disk-after-ms=0,disk.kind=fast,disk.tail_per_million=0,index-step=1024,"
     "operation-records-max=65536,retention=600s",
     "", locks_and_leases_overtake_due_keys},
    {"clock-hand-over",
     "hand-overs of meta do not move the cluster's clock, and crashes by one window at most",
     "rate=1,slow-disk-after-ms=0", "", the_clock_stays_near_the_wall_clock},
    {"clock-wrong",
     "one wall clock that is ten years off, or is corrected, does not move the cluster's",
     "rate=1,slow-disk-after-ms=0", "", one_wrong_clock_moves_nothing},
    {"ephemeral-new-names",
     "new ephemeral names begin at 0 after others were forgotten, under planned new leaders",
     "repartitions=on,rate=1,slow-disk-after-ms=0", "", new_ephemeral_names_begin_at_zero},
    {"ephemeral-slow-disk", "a leader whose disk stalls passes on its ephemeral keys",
     "rate=1,disk.kind=fast,operation-records-max=65536", "",
     ephemeral_keys_outlive_a_stalled_disk},
};

}  // namespace
}  // namespace idle

std::span<const Scenario> deadline_scenarios() {
  return idle::kDeadlineScenarios;
}

}  // namespace kahuna::sim
