#include "sim/frontends/redis/listing_races.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <memory>
#include <set>

#include "runtime/sync.h"

namespace kahuna::sim::redis {
namespace {

class ListingRace : public Round {
 public:
  using Round::Round;

  void run() {
    expect("FLUSHDB", "OK");
    switch (random().below(3)) {
      case 0: return take_seats();
      case 1: return flush_beside_writers();
      default: return list_own_writes();
    }
  }

 private:
  static constexpr int kClients = 3;

  // Each client sends its texts in order. Returns the last reply of each.
  std::vector<Texts> race(const std::vector<Texts>& clients) {
    // It outlives a fiber that is cancelled.
    struct Shared {
      std::vector<Texts> replies;
      bool has_ended = false, has_unknown_write = false;
      WaitGroup running;
    };
    if (has_ended()) return {};
    const auto shared = std::make_shared<Shared>();
    shared->replies.resize(clients.size());
    shared->running.add(clients.size());
    for (size_t i = 0; i < clients.size(); ++i) {
      auto body = [shared, i, texts = clients[i], its = setup(),
                   draws = random().split("client", random().next())](Suspend s) mutable {
        ListingRace client({s, its.caller, its.arrival, &draws, its.database});
        for (const std::string& text : texts) shared->replies[i] = client.call(text);
        shared->has_ended |= client.has_ended();
        shared->has_unknown_write |= client.has_unknown_write();
        shared->running.done();
      };
      suspend().fibers().spawn("redis race", std::move(body));
    }
    shared->running.wait(suspend());
    if (shared->has_unknown_write) keep_database();
    if (shared->has_ended) end();
    return shared->replies;
  }

  // LRC1. A client's texts are split at blanks, so the scripts have none.
  void take_seats() {
    constexpr std::array kForms{
        "MULTI;DBSIZE;SET seat{} 1;EXEC",
        "EVAL return#redis.call('keys','seat*')+(redis.call('set',KEYS[1],1)and(0)) 1 seat{}",
        "EVAL return(redis.call('set',KEYS[1],1)and(redis.call('dbsize')-1)) 1 seat{}"};
    std::vector<Texts> clients;
    clients.reserve(kClients);
    for (int i = 0; i < kClients; ++i)
      clients.push_back({fmt::format(fmt::runtime(kForms.at(random().below(kForms.size()))), i)});
    Texts found;
    for (const Texts& reply : race(clients)) found.push_back(reply.empty() ? "" : reply[0]);
    std::ranges::sort(found);
    require(found == Texts{"0", "1", "2"},
            fmt::format("clients that then count 0, 1 and 2 seats, not {}", fmt::join(found, " ")));
    expect("DBSIZE", std::to_string(kClients));
  }

  // LRC3.
  void list_own_writes() {
    constexpr std::array kChanges{"SET k{} 1",   "DEL k{}",      "PEXPIRE k{} 9000000",
                                  "PERSIST k{}", "APPEND k{} 1", "PEXPIRE k{} 0"};
    std::set<uint64_t> keys{0, 1, 2};
    expect("MSET k0 1 k1 1 k2 1", "OK");
    for (int round = 0; round < 3; ++round) {
      std::string text = "MULTI";
      for (int i = 0; i < 3; ++i) {
        const uint64_t key = random().below(4);
        const std::string_view change = kChanges.at(random().below(kChanges.size()));
        text += ";" + fmt::format(fmt::runtime(change), key);
        if (change.ends_with(" 1")) keys.insert(key);
        if (change.starts_with("DEL") || change.ends_with(" 0")) keys.erase(key);
      }
      const Texts replies = call(text + ";DBSIZE;EVAL return#redis.call('keys','k*') 0;EXEC");
      const std::string count = std::to_string(keys.size());
      require(replies.size() == 5 && replies[3] == count && replies[4] == count,
              fmt::format("{} keys after the transaction's own writes", count));
    }
  }

  // LRC2. Each transaction counts in two keys, and adds a key of its own.
  void flush_beside_writers() {
    const auto add = [](int number) {
      return fmt::format("MULTI;INCR a;SET own{} 1;INCR z;EXEC", number);
    };
    expect(add(0), "");
    race({{add(1), add(2)},
          {add(3), add(4)},
          {random().chance(1, 2) ? "FLUSHDB" : "MULTI;FLUSHDB;EXEC"}});
    const Texts own = call("KEYS own*");
    require(std::ranges::count(own, "own0") == 0, "no key from before the flush");
    expect("MGET a z", own.empty() ? "nil nil" : fmt::format("{0} {0}", own.size()));
  }
};

}  // namespace

void run_listing_race(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random) {
  run_round<ListingRace>(s, caller, arrival, random);
}

}  // namespace kahuna::sim::redis
