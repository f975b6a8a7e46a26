// Scenarios of what passes from one leader's memory to the next: ephemeral stores, and the waiters of locks.
#include <fmt/core.h>

#include <memory>
#include <optional>
#include <string>

#include "kahuna/client/locks.h"
#include "sim/scenarios/own_clients.h"

namespace kahuna::sim {
namespace passing {
namespace {

using namespace literals;

// A held lock, and keys that take more round trips than a stop waits without progress.
class Store {
 public:
  explicit Store(Stage& s) : s_(s), clients_(s, {0, 1, 2}, /*is_ephemeral=*/true) {
    s.stop_clients();
    s.settle(kMeta);
    s.settle();
    for (size_t key = 0; key < kKeys; ++key) first_revision = put(key);
    s.must("the lock is free", acquire("first"));
    s.set_latency(15_ms, 0);
  }

  bool acquire(const std::string& owner) {
    return call<client::Grant>([&](client::Client& client, auto done) {
             client::acquire_lock(client, "job", {.owner = owner, .ttl = 3600_s}, done);
           })
        .granted;
  }
  int64_t put(size_t key) {
    return call<client::WriteReply>([&](client::Client& client, auto done) {
             client.set(name_of(key), std::string(kValueBytes, 'v'), {}, done);
           })
        .revision.value();
  }
  size_t count_keys() {
    size_t found = 0;
    for (size_t key = 0; key < kKeys; ++key) {
      const auto get = [&](client::Client& client, auto done) {
        client.get(name_of(key), std::nullopt, done);
      };
      found += call<std::optional<client::Value>>(get) ? 1 : 0;
    }
    return found;
  }

  static constexpr size_t kKeys = 50, kValueBytes = 60'000;
  int64_t first_revision = 0;

 private:
  static std::string name_of(size_t key) { return fmt::format("pages/{}", key); }

  template <class T, class Start>
  T call(Start start) {
    if (!s_.going()) return {};
    size_t node = 0;
    while (!s_.up(node)) ++node;
    const auto answer = std::make_shared<std::optional<Result<T>>>();
    clients_.start(node, [&](Suspend, Host&, client::Client& client) -> Result<std::string> {
      start(client, [answer](Result<T> got) { *answer = std::move(got); });
      return std::string();
    });
    s_.must("the request is answered", [&] { return answer->has_value(); });
    if (!*answer) return {};
    if (!**answer) s_.must("the request succeeds: " + (*answer)->error().text, false);
    return (*answer)->value_or(T());
  }

  Stage& s_;
  OwnClients clients_;
};

bool has_reported_a_loss(Stage& s, std::string_view words) {
  return s.said(0, words) || s.said(1, words) || s.said(2, words);
}

void planned_changes_keep_everything(Stage& s) {
  Store store(s);
  s.restart(s.settle());
  // The next leader stops before it has loaded the store.
  const size_t second = s.settle(), third = s.others(second)[s.random().below(2)];
  s.hand_over(1, third);
  s.must("the chosen node leads", [&] { return s.leader() == third; });
  s.must("it takes over", [&] { return s.commit(third) == s.last(third); });
  s.restart(third);
  s.settle();
  s.must("the lock is still held", !store.acquire("second"));
  s.must("all keys are there", store.count_keys() == Store::kKeys);
  s.must("their revisions go on", store.put(0) == store.first_revision + 1);
  s.must("no node reports a loss", !has_reported_a_loss(s, "ephemeral"));
}

void locks_outlive_a_crash_on_the_way(Stage& s) {
  Store store(s);
  const size_t leader = s.settle();
  s.stop(leader);
  s.until("the locks are in the log", [&] { return s.state(leader, 1)->has_whole_ephemeral(); });
  s.crash(leader);
  s.must("another node leads", [&] { return s.leader_but(leader).has_value(); });
  s.must("the lock is still held", !store.acquire("second"));
  s.must("no part of the keys is left", store.count_keys() == 0);
  s.must("the loss is counted", store.put(0) >> 32 > store.first_revision >> 32);
  s.must("the loss is reported", has_reported_a_loss(s, "locks, but not its keys"));
}

// The next leader gets an unlock and a newcomer before the waiters know of it. With `is_draining`, the lock passes from
// waiter to waiter as the hand-over begins.
void hand_over_under_waiters(Stage& s, bool is_ephemeral, bool is_draining) {
  OwnClients clients(s, {0, 1, 2}, is_ephemeral);
  const auto holders = std::make_shared<std::string>();
  const auto unlock = [](Suspend fiber, client::Client& client, const std::string& owner) {
    return await<Result<bool>>(
        fiber, [&](auto done) { client::unlock(client, "job", owner, std::move(done)); });
  };
  const auto take = [&](size_t node, const std::string& owner) {
    clients.start(node, [=](Suspend fiber, Host&, client::Client& client) -> Result<std::string> {
      for (client::Grant grant; !grant.granted;) {
        ASSIGN_OR_RETURN(grant, await<Result<client::Grant>>(fiber, [&](auto done) {
                           client::acquire_lock(client, "job",
                                                {.owner = owner, .ttl = 600_s, .wait = 600_s},
                                                std::move(done));
                         }));
      }
      *holders += owner;
      if (owner != "a") RETURN_IF_ERROR(unlock(fiber, client, owner));
      return std::string();
    });
  };
  const std::string order = "abcdefghijklmnopqrstuvwxy";
  for (const char owner : order) {
    take(s.random().below(3), std::string(1, owner));
    s.run(1_s);
  }
  const size_t next = s.others(s.settle())[s.random().below(2)];
  const auto release = [&] {
    clients.start(next, [=](Suspend fiber, Host&, client::Client& client) -> Result<std::string> {
      RETURN_IF_ERROR(unlock(fiber, client, "a"));
      return std::string();
    });
  };
  if (is_draining) {
    release();
    s.until("the lock passes on", [&] { return holders->size() > 2; });
  }
  s.hand_over(1, next);
  s.until("the next leader begins", [&] { return s.leads(next); });
  take(next, "z");
  if (!is_draining) release();
  s.must("all get the lock", [&] { return holders->size() == order.size() + 1; });
  s.must("the waiters keep their order: " + *holders, *holders == order + "z");
  s.run(1_s);
}

void waiters_keep_their_order(Stage& s) {
  s.stop_clients();
  s.settle(kMeta);
  for (const bool is_ephemeral : {false, true})
    for (const bool is_draining : {false, true})
      hand_over_under_waiters(s, is_ephemeral, is_draining);
}

constexpr std::string_view kSpec =
    "rate=1,slow-disk-after-ms=0,value-bytes-max=60000,append-bytes-max=262144,"
    "inflight-bytes-max=4194304,log-bytes-max=1073741824,disk.kind=fast,disk.tail_per_million=0,"
    "operation-records-max=65536";

constexpr Scenario kEphemeralScenarios[] = {
    {"ephemeral-far-stop",
     "stops and a hand-over keep megabytes of ephemeral keys, with 30 ms between the nodes", kSpec,
     "", planned_changes_keep_everything},
    {"ephemeral-locks-first",
     "ephemeral locks outlive a leader that crashes while it passes on its keys", kSpec, "",
     locks_outlive_a_crash_on_the_way},
    {"lock-hand-over", "the waiters of a lock keep their order when its leader moves", kSpec, "",
     waiters_keep_their_order},
};

}  // namespace
}  // namespace passing

std::span<const Scenario> ephemeral_scenarios() {
  return passing::kEphemeralScenarios;
}

}  // namespace kahuna::sim
