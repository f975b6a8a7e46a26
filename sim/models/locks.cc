// One lock: exclusive and shared owners, a limit, re-entry, renewals, expiry, and the queue of its waiters.
#include "kahuna/client/locks.h"

#include <algorithm>
#include <list>
#include <map>
#include <ranges>

#include "kahuna/client/scripts.h"
#include "kahuna/client/transactions.h"
#include "kahuna/partition/format/position.h"
#include "runtime/levels.h"
#include "runtime/probe.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

constexpr int kEphemeralLossBits =
    32;  // above them a token counts the losses (node/ephemeral/ephemeral.h)
constexpr Duration kLongWait = Duration::seconds(60);

class LockModel {
 public:
  explicit LockModel(ModelTest& test) : test_(test), name_(test.name() + "-lock") {
    if (test.random().chance(1, 2) && !test.state().workload.may_lack(kLockLimitLevel))
      limit_ = static_cast<uint32_t>(test.random().between(1, 3));
    if (test.random().chance(1, 4))
      test.use_ephemeral_store([this] {
        const client::Grant grant = request({.owner = "prober"}).value_or(client::Grant());
        return grant.token.value() >> kEphemeralLossBits != first_token_ >> kEphemeralLossBits;
      });
    acquire(new_owner(), test.random().chance(1, 2));
    first_token_ = newest_token_;
  }

  void step() {
    RandomStream& random = test_.random();
    const uint64_t dice = random.below(20);
    if (dice < 7) {
      const bool shared = random.chance(1, 2);
      acquire(draw_owner(1, 3), shared);
    } else if (dice < 10) {
      const auto ttl = test_.draw_long_ttl();
      renew(draw_owner(3, 4), ttl);
    } else if (dice < 13) {
      unlock(draw_owner(3, 4));
    } else if (dice < 14) {
      unlock("");
    } else if (dice < 15) {
      expire();
    } else if (dice < 16) {
      list();
    } else if (dice < 17) {
      disturb();
    } else if (dice < 18) {
      request_another_limit();
    }
    if (dice >= 17 || random.chance(1, 2)) show();
    if (random.chance(1, 2)) write_fenced();
  }

  // Waiters come and go. A leader's failure would reorder them, so the test assumes calm.
  void step_with_waiters() {
    RandomStream& random = test_.random();
    if (holders_.empty()) acquire(new_owner(), random.chance(1, 2));
    test_.assume_calm();
    const uint64_t dice = waiters_.size() < 2 ? random.below(4) : random.below(12);
    if (random.chance(1, 6))
      request_another_limit();
    else if (!waiters_.empty() && random.chance(1, 6))
      try_to_pass();
    else if (holders_.size() > 1 && random.chance(1, 3))
      unlock_each();
    else if (dice < 3)
      enqueue(random.chance(limit_ == 0 ? 3 : 5, 6), kLongWait);
    else if (dice < 4)
      time_out();
    else if (dice < 7)
      unlock(draw_owner(1, 1));
    else if (dice < 8)
      unlock("");
    else if (dice < 9)
      expire();
    else if (dice < 11)
      leave();
    else
      reenter_with_a_wait();
    settle();
  }

  // The waiters keep their order.
  void move_leader_under_waiters() {
    if (waiters_.size() < 2 || test_.limits().has_single_replicas) return;
    const bool moved = test_.move_leader_of(std::string(partition::kLockPrefix) + name_);
    // A newcomer may reach the next leader before the waiters do.
    if (moved) SOMETIMES(sim_model_moves_the_leader_of_waiters);
    if (moved) enqueue(/*shared=*/false, kLongWait);
    test_.sleep(test_.tolerance());
    while (test_.going() && !waiters_.empty()) {
      unlock("");
      settle();
    }
  }

  // The waiters move to the new partition, in any order.
  void split_under_waiters() {
    if (waiters_.empty() || !test_.split_or_merge(std::string(partition::kLockPrefix) + name_))
      return;
    unlock("");
    const auto is_answered = [](const Waiter& waiter) { return waiter.reply->has_value(); };
    test_.expect(test_.wait_for([&] { return std::ranges::any_of(waiters_, is_answered); },
                                Duration::seconds(2) + test_.tolerance() * 2),
                 "a waiter gets a free lock after a split");
  }

  // client::Lock renews its lock, and notices its loss.
  void keep() {
    test_.assume_calm();
    const std::string name = name_ + "-kept";
    const Duration ttl = test_.tolerance() * 3;
    bool is_lost = false;
    client::Lock lock(test_.host(), test_.client(), name, {.owner = "keeper", .ttl = ttl},
                      [&](const std::string&) { is_lost = true; });
    test_.expect(test_.call<bool>("keep " + name, [&](auto done) { lock.take(std::move(done)); }),
                 "a free lock is taken");
    test_.sleep(ttl * 3 / 2);
    test_.expect(lock.held() && !is_lost, "a kept lock outlasts its time to live");
    test_.expect(test_.call<bool>(
                     "unlock it by force",
                     [&](auto done) { client::unlock(test_.client(), name, "", std::move(done)); }),
                 "the cluster has a kept lock");
    test_.expect(test_.wait_for([&] { return is_lost; }, ttl / 2 + test_.tolerance() / 3),
                 "a holder notices the loss at its next renewal");
  }

 private:
  struct Holder {
    int64_t token = 0;
    bool shared = false;
    ModelTest::Deadline deadline;
  };
  struct Waiter {
    client::LockOptions options;
    Duration requested;
    std::unique_ptr<client::Client> client;  // null: it uses the test's
    std::shared_ptr<std::optional<Result<client::Grant>>> reply;
  };

  std::string new_owner() { return fmt::format("o{}", ++owners_); }
  static std::string about(const std::string& owner) { return "about " + owner; }
  // A holder with that chance.
  std::string draw_owner(uint64_t parts, uint64_t whole) {
    if (holders_.empty() || !test_.random().chance(parts, whole)) return new_owner();
    const auto place = static_cast<ptrdiff_t>(test_.random().below(holders_.size()));
    return std::next(holders_.begin(), place)->first;
  }
  bool fits(bool shared) const {
    return holders_.empty() || (shared && holders_.begin()->second.shared && has_room(0));
  }
  // Beside so many new holders.
  bool has_room(size_t admitted) const {
    return limit_ == 0 || holders_.size() + admitted < limit_;
  }

  // It is refused at once, also behind waiters.
  void request_another_limit() {
    if (holders_.empty() || !holders_.begin()->second.shared ||
        test_.state().workload.may_lack(kLockLimitLevel))
      return;
    const uint32_t other = limit_ != 0 && test_.random().chance(1, 2) ? 0 : limit_ + 1;
    const Duration wait =
        test_.random().chance(1, 2) ? Duration::seconds(5) + test_.tolerance() * 2 : Duration();
    const auto reply =
        request({.owner = new_owner(), .shared = true, .wait = wait, .limit = other});
    const std::string theirs =
        limit_ == 0 ? "have no limit" : fmt::format("have the limit {}", limit_);
    test_.expect(!reply && reply.error().text.contains(theirs),
                 "a request with another limit gets that of the holders");
    test_.expect_when_calm(test_.now() - test_.call_began() < Duration::seconds(4),
                           "a request with another limit does not wait");
  }

  // Neither a request without a wait, nor one whose wait is over, passes the waiters.
  void try_to_pass() {
    if (test_.state().workload.may_lack(kLockLimitLevel) || test_.limits().drops_operation_records)
      return;
    const Duration wait = Duration::millis(test_.random().chance(1, 2) ? 0 : 1);
    const auto reply =
        request({.owner = new_owner(), .shared = true, .wait = wait, .limit = limit_});
    test_.expect(reply && !reply->granted, "a request passes no waiter");
  }

  // All holders leave at once, so the requests for their permits are under way together.
  void unlock_each() {
    const auto left = std::make_shared<size_t>(holders_.size());
    test_.log("unlock each holder");
    for (const std::string& owner : holders_ | std::views::keys)
      client::unlock(test_.client(), name_, owner,
                     [left](const Result<bool>& done) { *left -= done.value_or(false) ? 1 : 0; });
    if (!test_.wait_for([&] { return *left == 0; }, kLongWait)) test_.abandon();
    holders_.clear();
  }

  Result<client::Grant> request(const client::LockOptions& options) {
    return test_.attempt<client::Grant>(
        fmt::format("lock {} owner={} shared={} ttl={}", name_, options.owner, options.shared,
                    to_string(options.ttl)),
        [&](auto done) { client::acquire_lock(test_.client(), name_, options, std::move(done)); });
  }

  void acquire(const std::string& owner, bool shared, Duration wait = {}) {
    const Duration ttl = test_.draw_long_ttl();
    const auto reply = request({.owner = owner,
                                .about = about(owner),
                                .ttl = ttl,
                                .shared = shared,
                                .wait = wait,
                                .limit = shared ? limit_ : 0});
    const auto own = holders_.find(owner);
    const bool upgrades = own != holders_.end() && own->second.shared && !shared;
    test_.expect_equal(reply.has_value(), !upgrades, "whether a lock request is valid");
    if (!reply) return;
    test_.expect_equal(reply->granted, own != holders_.end() || fits(shared),
                       "whether a lock is granted");
    if (!reply->granted && !test_.state().workload.may_lack(kLockLimitLevel))
      test_.expect(std::ranges::any_of(holders_,
                                       [&](const auto& each) {
                                         return reply->holders.contains(about(each.first));
                                       }),
                   "a refusal names a holder", reply->holders);
    if (!reply->granted)
      return test_.expect_equal(reply->token.value(), newest_token_, "the token of a refusal");
    if (own == holders_.end()) {
      add_holder(owner, {reply->token.value(), shared, test_.deadline(ttl)});
    } else {
      test_.expect_equal(reply->token.value(), own->second.token, "the token of a re-entry");
      if (ttl >= own->second.deadline.ttl) own->second.deadline = test_.deadline(ttl);
    }
    test_.expect_left(reply->left, holders_[owner].deadline);
  }

  void add_holder(const std::string& owner, const Holder& holder) {
    test_.expect(holder.token > newest_token_, "a new holder gets a higher token",
                 fmt::format("{} after {}", holder.token, newest_token_));
    newest_token_ = holder.token;
    holders_[owner] = holder;
  }

  void renew(const std::string& owner, Duration ttl) {
    const auto grant = test_.call<client::Grant>(
        fmt::format("renew owner={} ttl={}", owner, to_string(ttl)),
        [&](auto done) { client::renew_lock(test_.client(), name_, owner, ttl, std::move(done)); });
    const auto own = holders_.find(owner);
    test_.expect_equal(grant.granted, own != holders_.end(), "whether a lock is renewed");
    if (own == holders_.end()) return;
    own->second.deadline = test_.deadline(ttl);
    test_.expect_equal(grant.token.value(), own->second.token, "the token of a renewal");
    test_.expect_left(grant.left, own->second.deadline);
  }

  // An empty owner stands for all.
  void unlock(const std::string& owner) {
    const bool done = test_.call<bool>("unlock owner=" + owner, [&](auto on_reply) {
      client::unlock(test_.client(), name_, owner, std::move(on_reply));
    });
    const size_t before = holders_.size();
    if (owner.empty()) holders_.clear();
    holders_.erase(owner);
    test_.expect_equal(done, holders_.size() < before, "whether an unlock takes effect");
  }

  void expire() {
    if (holders_.empty()) return;
    const std::string owner = draw_owner(1, 1);
    renew(owner, Duration::millis(static_cast<int64_t>(test_.random().between(1, 1000))));
    test_.await_end(holders_[owner].deadline, [&] {
      return std::ranges::count(info().holders, owner, &client::LockHolder::owner) > 0;
    });
    holders_.erase(owner);
    if (waiters_.empty()) renew(owner, test_.draw_long_ttl());
  }

  // With the token of a holder, of the newest hold, or of one just before or after it.
  void write_fenced() {
    if (test_.is_ephemeral()) return;
    RandomStream& random = test_.random();
    int64_t token = std::max<int64_t>(newest_token_ + 1 - static_cast<int64_t>(random.below(3)), 0);
    if (!holders_.empty() && random.chance(1, 2)) token = holders_[draw_owner(1, 1)].token;
    const bool is_held =
        std::ranges::any_of(holders_, [&](const auto& each) { return each.second.token == token; });
    const std::string key = fmt::format("{}-fenced{}", name_, random.below(4));
    const std::string text =
        fmt::format("require lock '{}' token {} set '{}' 1", name_, token, key);
    if (random.chance(1, 4)) {
      const auto ran = test_.call<client::ScriptOutcome>(text, [&](auto done) {
        client::run_script(test_.host(), test_.client(), {.text = text}, std::move(done));
      });
      if (ran.can_succeed) return test_.abandon();
      return test_.expect_equal(ran.ok(), is_held, "whether a script's fence passes");
    }
    // Faults may abort a commit that writes. A read-only commit fails only for a conflict.
    const bool writes = random.chance(1, 2);
    client::Transaction txn(test_.client(), {});
    if (writes) txn.put(key, "1");
    txn.require(name_, Revision(token));
    const auto committed = test_.call<std::optional<client::Committed>>(
        fmt::format("commit with the token {}, writes={}", token, writes),
        [&](auto done) { txn.commit(std::move(done)); });
    if (is_held && writes)
      return test_.expect_when_calm(committed.has_value(), "a holder's write commits");
    test_.expect_equal(committed.has_value(), is_held, "whether a fence passes");
  }

  // Neither a split, nor a key of the same name, nor a lack of memory changes a lock.
  void disturb() {
    // Waiters follow in a healed cluster. The balancer would move the child under them in each repeat.
    if (!test_.is_healed()) test_.split_or_merge(std::string(partition::kLockPrefix) + name_);
    const bool fills = test_.is_ephemeral() && test_.limits().evicts_ephemeral_keys;
    for (int i = 0; i < (fills ? 16 : 1); ++i) {
      const std::string key = i == 0 ? name_ : fmt::format("{}{}", name_, i);
      test_.call<client::WriteReply>(
          "put " + key, [&](auto done) { test_.client().set(key, "", {}, std::move(done)); });
    }
  }

  client::LockInfo info() {
    return test_.call<client::LockInfo>("show the lock", [&](auto done) {
      client::show_lock_and_waiters(test_.client(), name_, std::move(done));
    });
  }

  void expect_holders(const client::LockInfo& shown) {
    test_.expect_equal(shown.holders.size(), holders_.size(), "the number of a lock's holders");
    for (const client::LockHolder& holder : shown.holders) {
      const auto own = holders_.find(holder.owner);
      test_.expect(own != holders_.end() && holder.token.value() == own->second.token &&
                       holder.shared == own->second.shared &&
                       holder.limit == (holder.shared ? limit_ : 0) &&
                       holder.about == about(holder.owner),
                   "a lock shows its holders", holder.owner);
      if (own != holders_.end()) test_.expect_left(holder.left, own->second.deadline);
    }
  }
  void show() { expect_holders(info()); }

  void list() {
    if (test_.is_ephemeral()) return;
    const auto page = test_.call<client::LockPage>("list locks", [&](auto done) {
      client::list_locks(test_.client(), name_, "", std::move(done));
    });
    test_.expect_equal(page.locks.size(), holders_.empty() ? 0 : 1, "the number of listed locks");
    for (const client::LockInfo& lock : page.locks) {
      test_.expect_equal(lock.name, name_, "the name of a listed lock");
      expect_holders(lock);
    }
  }

  // --- waiters ---

  void enqueue(bool shared, Duration wait) {
    const std::string owner = new_owner();
    const bool connects = test_.random().chance(1, 2) && !test_.limits().refuses_sessions;
    Waiter& waiter =
        waiters_.emplace_back(Waiter{{.owner = owner,
                                      .about = about(owner),
                                      .ttl = test_.draw_long_ttl(),
                                      .shared = shared,
                                      .wait = wait,
                                      .limit = shared ? limit_ : 0},
                                     test_.fastest_clock(),
                                     connects ? test_.connect() : nullptr,
                                     std::make_shared<std::optional<Result<client::Grant>>>()});
    if (waiter.client)
      test_.call<client::LockInfo>("connect a client", [&](auto done) {
        client::show_lock(*waiter.client, name_, std::move(done));
      });
    test_.log(fmt::format("wait for {} owner={} shared={}", to_string(wait), owner, shared));
    client::acquire_lock(waiter.client ? *waiter.client : test_.client(), name_, waiter.options,
                         [reply = waiter.reply](Result<client::Grant> grant) { *reply = grant; });
  }

  // The waiters at the front that fit get the lock promptly, and the others go on waiting.
  void settle() {
    std::vector<std::pair<int64_t, std::string>> admitted;
    std::map<std::string, Holder> together;
    while (test_.going() && !waiters_.empty() && fits(waiters_.front().options.shared) &&
           (together.empty() || (together.begin()->second.shared &&
                                 waiters_.front().options.shared && has_room(together.size())))) {
      const Waiter& first = waiters_.front();
      const std::optional<client::Grant> grant = await_reply(first, test_.tolerance());
      test_.expect(grant && grant->granted, "the first waiter gets a free lock promptly");
      if (!grant || !test_.going()) return;
      SOMETIMES(sim_model_waiter_gets_the_lock);
      together[first.options.owner] = {grant->token.value(),
                                       first.options.shared,
                                       {first.options.ttl, first.requested, test_.now()}};
      admitted.emplace_back(grant->token.value(), first.options.owner);
      waiters_.pop_front();
    }
    // Shared waiters that enter together may do so in any order, unless they compete for permits.
    test_.expect(limit_ == 0 || std::ranges::is_sorted(admitted),
                 "permits go in the order of the queue");
    std::ranges::sort(admitted);
    for (const auto& [token, owner] : admitted) add_holder(owner, together[owner]);
    client::LockInfo shown;
    test_.wait_for([&] { return (shown = info()).waiting == waiters_.size(); }, test_.tolerance());
    for (const Waiter& waiter : waiters_) {
      // An overloaded node may delay the call above until a short wait is over.
      const bool is_over = test_.fastest_clock() - waiter.requested >= *waiter.options.wait;
      if (*waiter.reply && (!**waiter.reply || (is_over && !(**waiter.reply)->granted)))
        test_.abandon();
      test_.expect(!*waiter.reply, "a waiter is not answered before its turn",
                   waiter.options.owner);
    }
    test_.expect_equal(size_t{shown.waiting}, waiters_.size(), "the number of a lock's waiters");
    test_.expect(std::ranges::equal(shown.waiters, waiters_, {}, &client::LockWaiter::about,
                                    [](const Waiter& each) { return each.options.about; }),
                 "a lock names its waiters in their order");
    expect_holders(shown);
  }

  std::optional<client::Grant> await_reply(const Waiter& waiter, Duration timeout) {
    if (!test_.wait_for([&] { return waiter.reply->has_value(); }, timeout)) return std::nullopt;
    if (**waiter.reply) return ***waiter.reply;
    test_.abandon();
    return std::nullopt;
  }

  // An exclusive waiter gives up at its timeout, with a shared one behind it.
  void time_out() {
    // The client would send the request again when its id is too old, with the whole wait.
    if (test_.limits().drops_operation_records) return;
    const Duration wait = test_.tolerance() * 3;
    const Time requested = test_.now();
    enqueue(false, wait);
    const auto short_waiter = std::prev(waiters_.end());
    settle();
    enqueue(true, kLongWait);
    const auto grant = await_reply(*short_waiter, wait * 2);
    test_.expect(grant && !grant->granted && test_.now() - requested >= wait / 2,
                 "a waiter is refused when its wait is over");
    waiters_.erase(short_waiter);
  }

  // A waiter closes its connection, or its owner unlocks.
  void leave() {
    // A waiter whose id was too old is between two requests, and keeps its turn for a while.
    if (test_.limits().drops_operation_records) test_.sleep(test_.tolerance());
    const auto waiter = std::next(waiters_.begin(), test_.random().chance(2, 3) ? 0 : 1);
    if (waiter->client) {
      test_.log("close the connection of " + waiter->options.owner);
    } else {
      unlock(waiter->options.owner);
    }
    waiters_.erase(waiter);
  }

  // A holder does not queue behind its own waiters.
  void reenter_with_a_wait() {
    const std::string owner = draw_owner(1, 1);
    acquire(owner, holders_[owner].shared, Duration::seconds(3) + test_.tolerance() * 2);
    test_.expect(test_.now() - test_.call_began() < Duration::seconds(2) + test_.tolerance() / 4,
                 "a holder enters again without waiting");
  }

  ModelTest& test_;
  const std::string name_;
  std::map<std::string, Holder> holders_;
  std::list<Waiter> waiters_;
  uint64_t owners_ = 0;
  uint32_t limit_ = 0;  // of its shared holders
  int64_t first_token_ = -1, newest_token_ = -1;
};

}  // namespace

void test_locks(ModelTest& test) {
  LockModel model(test);
  for (int step = 0; step < 18 && test.going(); ++step) model.step();
  if (!test.is_healed()) return;
  for (int step = 0; step < 14 && test.going(); ++step) model.step_with_waiters();
  if (test.random().chance(1, 2)) model.move_leader_under_waiters();
  model.split_under_waiters();
  if (test.random().chance(1, 3)) model.keep();
}

}  // namespace kahuna::sim
