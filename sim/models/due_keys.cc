// Keys that are due before a request begins are absent for it.
//
// A lock keeps the leader's own expiry from the keys, so that the request meets them. Two writes
// prove that the partition has committed a log time beyond their deadlines. So no fault excuses a key.
#include <algorithm>
#include <array>
#include <set>

#include "kahuna/client/keys.h"
#include "kahuna/client/transactions.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

class DueKeysModel {
 public:
  DueKeysModel(ModelTest& test, int round)
      : test_(test), bucket_(fmt::format("{}.{}", test.name(), round)) {}

  void run() {
    constexpr std::array kRequests{
        &DueKeysModel::read_in_turn, &DueKeysModel::read_at_once, &DueKeysModel::scan_in_attempt,
        &DueKeysModel::run_plan,     &DueKeysModel::scan,         &DueKeysModel::list,
        &DueKeysModel::run_script,   &DueKeysModel::write_unread};
    if (!let_keys_fall_due()) return test_.abandon();
    if (random().chance(1, 3)) holder_.give_up();
    (this->*kRequests.at(random().below(kRequests.size())))();
    holder_.give_up();
  }

 private:
  using Names = std::set<std::string>;

  RandomStream& random() { return test_.random(); }
  std::string key(std::string_view name) const { return fmt::format("{}/{}", bucket_, name); }
  std::string other_key() const { return bucket_ + ".other/a"; }
  const std::string& draw_due_key() { return due_.at(random().below(due_.size())); }

  void put(const std::string& name, std::optional<Duration> ttl) {
    test_.call<client::WriteReply>(
        fmt::format("put {} ttl={}", name, ttl ? to_string(*ttl) : "none"),
        [&](auto done) { client::put(test_.client(), name, "v", {.ttl = ttl}, std::move(done)); });
  }
  client::Range range(const std::string& call, const client::RangeOptions& options) {
    return test_.call<client::Range>(call + " " + bucket_, [&](auto done) {
      client::range(test_.client(), bucket_, options, std::move(done));
    });
  }

  bool let_keys_fall_due() {
    const Duration ttl = Duration::millis(static_cast<int64_t>(random().between(50, 300)));
    client::Transaction writer(test_.client(), {});
    for (const std::string_view name : {"a", "b", "c", "d", "e"}) {
      const bool is_due = name == "c" || random().chance(1, 2);
      writer.put(key(name), "v", is_due ? std::optional(ttl) : std::nullopt);
      is_due ? due_.push_back(key(name)) : (void)live_.insert(key(name));
    }
    if (!commit(writer)) return false;
    // A time to live begins when the partition resolves its intent. A read forces that.
    range("scan the new keys of", {});
    test_.call<void>("txn: lock the keys", [&](auto done) {
      holder_.lock_bucket(bucket_, key("a"), key("w"), client::LockMode::kShared, std::move(done));
    });
    const Duration long_ttl = test_.draw_long_ttl();
    put(key("w1"), long_ttl);
    test_.sleep(ttl + (ttl / 4));
    put(key("w2"), long_ttl);
    live_.insert({key("w1"), key("w2")});
    const auto witnesses = range("scan the witnesses of", {.from = key("w")}).page.items;
    // A split could separate the witnesses from the keys.
    if (test_.limits().repartitions) test_.assume_calm();
    return witnesses.size() == 2 && witnesses[1].ttl - witnesses[0].ttl > ttl;
  }

  bool commit(client::Transaction& txn) {
    const auto start = [&](auto done) { txn.commit(std::move(done)); };
    return test_.call<std::optional<client::Committed>>("txn: commit", start).has_value();
  }
  client::TransactionOptions draw_options() {
    client::TransactionOptions options{.timeout = Duration::seconds(10)};
    if (random().chance(1, 3)) options.isolation = client::Isolation::kSnapshot;
    options.restarts = options.queues = random().chance(1, 2);
    test_.log(fmt::format("txn: begin, isolation={} restarts={}",
                          static_cast<int>(options.isolation), options.restarts));
    return options;
  }
  bool get(client::Transaction& txn, const std::string& name) {
    const auto start = [&](auto done) { txn.get(name, std::move(done)); };
    return test_.call<std::optional<client::Value>>("txn: get " + name, start).has_value();
  }
  void expect_live(const Names& names, std::string_view what) {
    test_.expect(names == live_, fmt::format("{} shows the live keys, and no due one", what),
                 fmt::format("{} keys, but the model has {}", names.size(), live_.size()));
  }
  void end(client::Transaction& txn) {
    if (random().chance(1, 2)) txn.put(other_key(), "v");
    test_.expect_when_calm(commit(txn), "due keys cause no conflict");
  }

  void read_in_turn() {
    client::TransactionOptions options = draw_options();
    if (random().chance(1, 4)) options.bucket = bucket_;
    client::Transaction txn(test_.client(), options);
    if (options.bucket.empty() && random().chance(2, 3)) get(txn, other_key());
    for (const std::string& name : due_)
      test_.expect(!get(txn, name), "a transaction finds no due key");
    test_.expect(get(txn, *live_.begin()), "a transaction finds a live key");
    options.bucket.empty() ? end(txn) : txn.give_up();
  }

  void read_at_once() {
    client::Transaction txn(test_.client(), {.timeout = Duration::seconds(10)});
    std::vector<std::string_view> names(live_.begin(), live_.end());
    names.insert(names.end(), due_.begin(), due_.end());
    const auto seen = test_.call_in_fiber<std::vector<client::Transaction::Seen>>(
        "txn: get all keys", [&](Suspend s) { return txn.look_all(s, names); });
    Names found;
    for (size_t i = 0; i < seen.size(); ++i)
      if (seen[i].exists) found.emplace(names[i]);
    expect_live(found, "a transaction");
    end(txn);
  }

  void scan_in_attempt() {
    client::Transaction txn(test_.client(), draw_options());
    if (random().chance(1, 2)) get(txn, other_key());
    Names found;
    for (const client::Item& item : test_.call<std::vector<client::Item>>(
             "txn: scan " + bucket_, [&](auto done) { txn.scan(bucket_, {}, std::move(done)); }))
      found.insert(item.key);
    expect_live(found, "a transaction's scan");
    end(txn);
  }

  void run_plan() {
    using What = client::Step::What;
    client::Plan plan{.conditions = {{draw_due_key(), client::Condition::Of::kVersion}},
                      .then = {{What::kGet, draw_due_key()}}};
    // The write keeps the plan in one log entry.
    if (random().chance(2, 3))
      plan.then.push_back({What::kPut, random().chance(2, 3) ? key("x") : other_key(), "v"});
    if (plan.then.size() > 1) holder_.give_up();
    const auto reply = test_.call<client::PlanReply>("txn: if absent then get", [&](auto done) {
      client::carry_out(test_.host(), test_.client(), plan, {}, std::move(done));
    });
    test_.expect(reply.held && !reply.results.empty() && !reply.results[0].done,
                 "a plan finds no due key");
  }

  void scan() {
    client::RangeOptions options{.descending = random().chance(1, 3),
                                 .at = random().chance(1, 2) ? kFresh : kLatest};
    if (random().chance(1, 3)) {
      options.only = client::RangeOptions::Only::kCount;
      return test_.expect_equal(range("count", options).count, live_.size(), "the count of a scan");
    }
    Names found;
    for (const client::Item& item : range("scan", options).page.items) found.insert(item.key);
    expect_live(found, "a scan");
  }

  void list() {
    const auto list_at = [&](Timestamp at) {
      return test_.call<client::Listing>("list " + key(""), [&](auto done) {
        client::list(test_.client(), key(""), {.at = at}, std::move(done));
      });
    };
    // The snapshot itself must lack the keys.
    const client::Listing first = list_at(kLatest);
    for (const client::Listing& listing : {first, list_at(first.at)}) {
      Names found;
      for (const auto& item : listing.items) found.insert(item.key);
      if (listing.next.empty()) expect_live(found, "a listing");
    }
  }

  void run_script() {
    constexpr std::array kLists{"get by bucket", "get keys by bucket", "scan by prefix",
                                "scan keys by prefix"};
    const std::string first =
        random().chance(1, 2) ? fmt::format("let other = get '{}'\n", other_key()) : "";
    const bool lists = random().chance(2, 3);
    const std::string last =
        lists ? fmt::format("{} '{}'", kLists.at(random().below(kLists.size())), key(""))
              : fmt::format("get '{}'", draw_due_key());
    const client::ScriptOutcome outcome = run_model_script(test_, first + last);
    if (!lists)
      return test_.expect(outcome.kind == client::ScriptOutcome::Kind::kDoesNotExist,
                          "a script finds no due key", outcome.reason);
    test_.expect_equal(outcome.items.size(), live_.size(), "the keys that a script lists");
  }

  void write_unread() {
    holder_.give_up();
    const std::string& name = draw_due_key();
    const bool extends = random().chance(1, 2);
    client::Transaction txn(test_.client(), {.timeout = Duration::seconds(10)});
    test_.log(fmt::format("txn: {} {}", extends ? "extend" : "put, keeping its ttl,", name));
    extends ? txn.extend(name, test_.draw_long_ttl()) : txn.put_keeping_ttl(name, "new");
    if (random().chance(1, 3)) txn.put(other_key(), "v");
    if (!commit(txn)) return;
    const auto found = test_.call<std::optional<client::Found>>(
        "get " + name, [&](auto done) { client::read(test_.client(), name, {}, std::move(done)); });
    test_.expect(extends ? !found : found && !found->ttl, "a write finds no due key");
  }

  ModelTest& test_;
  const std::string bucket_;
  client::Transaction holder_{test_.client(), {}};
  std::vector<std::string> due_;
  Names live_;
};

}  // namespace

void test_due_keys(ModelTest& test) {
  for (int round = 0; round < 4 && test.going(); ++round) DueKeysModel(test, round).run();
}

}  // namespace kahuna::sim
