// Requests at their limits and past them. A request at a limit works, and a refused one changes nothing.
#include <algorithm>
#include <map>

#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/locks.h"
#include "kahuna/client/sequences.h"
#include "kahuna/client/transactions.h"
#include "runtime/probe.h"
#include "schemas/kinds_generated.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

class LimitModel {
 public:
  explicit LimitModel(ModelTest& test) : test_(test), bucket_(test.name()) {}

  // The limits of TransactionOptions.
  void write_to_the_limit() {
    RandomStream& random = test_.random();
    const size_t count = random.between(2, 4), bytes = count * (key(0).size() + 1);
    const uint64_t excess = random.below(5);
    Txn txn(test_.client(), {.bucket = excess == 2 || random.chance(1, 2) ? bucket_ : "",
                             .keys_max = count - (excess == 0 ? 1 : 0),
                             .bytes_max = bytes - (excess == 1 ? 1 : 0)});
    txn.put(key(0), "only the last write of a key counts");
    Contents writes;
    for (size_t i = 0; i < count; ++i) writes[key(i)] = std::to_string(random.below(10));
    if (excess > 2) return commit(txn, writes, false);
    for (const auto& [name, value] : writes) txn.put(name, value);
    if (excess == 2) txn.put(bucket_ + "-other/a", "");
    expect_refusal<std::optional<client::Committed>>(
        "commit", excess == 2 ? ErrorCode::kInvalid : ErrorCode::kTooLarge,
        [&](auto done) { txn.commit(std::move(done)); });
  }

  void read_to_the_limit(const client::TransactionOptions& options, size_t count) {
    Txn txn(test_.client(), options);
    for (size_t i = 0; i < count; ++i) get(txn, key(i));
    expect_refusal<std::optional<client::Value>>(
        "one more get", ErrorCode::kTooLarge,
        [&](auto done) { txn.get(key(count), std::move(done)); });
    if (count == options.keys_max)
      expect_refusal<Items>("one more scan", ErrorCode::kTooLarge,
                            [&](auto done) { txn.scan(bucket_, {}, std::move(done)); });
  }

  void scan_to_the_limit() {
    put(key(0));
    size_t bytes = 0;
    for (const auto& [name, value] : contents_) bytes += name.size() + value.size();
    Txn txn(test_.client(), {});
    scan(txn, {.bytes = bytes});
    expect_refusal<Items>("scan a byte too many", ErrorCode::kTooLarge, [&](auto done) {
      txn.scan(bucket_, {.bytes = bytes - 1}, std::move(done));
    });
  }

  // One log entry validates 16 ranges. A coordinator takes over a commit with more.
  void read_many_ranges() {
    constexpr size_t kRanges = 17;
    Txn txn(test_.client(), {});
    for (size_t i = 0; i < kRanges; ++i) scan(txn, {.from = key(i), .to = key(i + 1)});
    const bool conflicts = test_.random().chance(1, 2);
    if (conflicts) put(key(test_.random().chance(1, 2) ? kRanges - 1 : 0));
    commit(txn, {{key(kRanges), fresh_value()}}, conflicts);
  }

  // Conditions that only the commit checks.
  void check_at_commit() {
    RandomStream& random = test_.random();
    const bool expects = random.chance(1, 2), conflicts = random.chance(1, 2);
    const Revision revision = put(key(1));
    Txn txn(test_.client(), {.isolation = client::Isolation(expects ? random.below(2) : 0),
                             .bucket = expects ? "" : bucket_,
                             .checks_at_commit = !expects});
    expects ? txn.expect(key(1), revision) : get(txn, key(1));
    if (conflicts) put(key(1));
    scan(txn, {.from = key(2)});
    commit(txn, random.chance(1, 3) ? Contents() : Contents{{key(0), fresh_value()}}, conflicts);
  }

  void send_bad_input() {
    client::Client& to = test_.client();
    const Duration ages = Duration::seconds(int64_t{101} * 366 * 86'400);
    const auto bad_put = [&](const char* call, const std::string& name, client::PutOptions how) {
      expect_refusal<client::WriteReply>(call, ErrorCode::kInvalid, [&](auto done) {
        client::put(to, name, "bad", how, std::move(done));
      });
    };
    const auto bad_step = [&](const char* call, std::string name, std::optional<Duration> ttl) {
      constexpr auto kPut = client::Step::What::kPut;
      const client::Plan plan{.then = {{kPut, key(0), "bad"}, {kPut, std::move(name), "", ttl}}};
      expect_refusal<client::PlanReply>(call, ErrorCode::kInvalid, [&](auto done) {
        client::carry_out(test_.host(), to, plan, {}, std::move(done));
      });
    };
    const auto bad_read = [&](const char* call, client::RangeOptions range) {
      expect_refusal<client::Range>(call, ErrorCode::kInvalid, [&](auto done) {
        client::range(to, bucket_, range, std::move(done));
      });
    };
    switch (test_.random().below(11)) {
      case 0: return bad_put("put a reserved key", "__kahuna:" + bucket_, {});
      case 1: return bad_put("put for 101 years", key(0), {.ttl = ages});
      case 2: return bad_step("write a key twice", key(0), {});
      case 3: return bad_step("write a reserved key", "__kahuna:" + bucket_, {});
      case 4: return bad_step("write for 101 years", bucket_ + "-far", ages);
      case 5: return bad_read("scan from another bucket", {.from = "other/a"});
      case 6: return bad_read("scan with another bucket's cursor", {.cursor = "other/a"});
      case 7:
        return bad_read("scan the future",
                        {.at = client::timestamp_of(client::millis_of(test_.timestamp()) +
                                                    static_cast<uint64_t>(ages.millis()))});
      case 8:
        return expect_refusal<void>("grant 999 ms", ErrorCode::kInvalid, [&](auto done) {
          client::grant_lease(to, ~test_.serial(), Duration::millis(999), {}, std::move(done));
        });
      case 9:
        return expect_refusal<client::Grant>("a long owner", ErrorCode::kInvalid, [&](auto done) {
          client::acquire_lock(to, bucket_, {.owner = std::string(257, 'o')}, std::move(done));
        });
      default:
        return expect_refusal<bool>("an increment of 0", ErrorCode::kInvalid, [&](auto done) {
          client::create_sequence(to, bucket_, {.increment = 0}, std::move(done));
        });
    }
  }

  // Transactions and scripts read pages of 1,000 keys.
  void read_a_large_bucket() {
    constexpr size_t kKeys = 1'032, kAtOnce = 24;
    for (size_t first = 0; first < kKeys; first += kAtOnce) {
      Txn txn(test_.client(), {.bucket = bucket_});
      Contents writes;
      for (size_t i = first; i < first + kAtOnce; ++i) writes[key(i)] = std::to_string(i % 10);
      commit(txn, writes, false);
    }
    RandomStream& random = test_.random();
    Txn txn(test_.client(), {.bucket = random.chance(1, 2) ? bucket_ : ""});
    scan(txn, {.limit = random.chance(1, 2) ? 0 : kKeys - 10});
    const bool conflicts = random.chance(1, 2);
    if (conflicts) put(key(kKeys - 20));
    commit(txn, {{key(0), fresh_value()}}, conflicts);
    // A script that may write runs in one turn, and one with a prefix reads a snapshot.
    for (const std::string_view read :
         {"if false then delete '{0}/a' end get keys by bucket {0}", "scan keys by prefix '{0}/'",
          "scan by prefix '{0}/a' get keys by bucket {0}"}) {
      const auto outcome = run_model_script(test_, fmt::format(fmt::runtime(read), bucket_));
      test_.expect(
          std::ranges::equal(outcome.items, contents_,
                             [](auto& item, auto& each) { return item.key == each.first; }),
          "a script reads all pages");
    }
    if (test_.going()) SOMETIMES(sim_model_reads_a_large_bucket);
  }

  void read_past_the_retention() {
    constexpr Duration kHeld = Duration::seconds(15);
    const Duration retention = test_.limits().retention, began = test_.fastest_clock();
    put(key(0));
    const std::string before = contents_.at(key(0));
    const Timestamp at = test_.timestamp();
    const auto hold = [&](Duration ttl) {
      return test_.call<client::WriteReply>("hold for " + to_string(ttl), [&](auto done) {
        client::hold(test_.client(), bucket_, at, ttl, false, {}, std::move(done));
      });
    };
    hold(kHeld);
    const bool is_in_time = std::cmp_less(
        client::millis_of(test_.timestamp()) - client::millis_of(at), retention.millis());
    for (int i = 0; i < 3; ++i) {
      put(key(0));
      test_.sleep(retention / 2 + Duration::millis(300));
      test_.timestamp();  // moves the horizon
    }
    const auto shown = test_.call<std::string>("get at the held version", [&](auto done) {
      client::read(test_.client(), key(0), {.at = at},
                   [done = std::move(done)](const auto& found) mutable {
                     if (found) return done(*found ? (*found)->value.value : "nothing");
                     if (found.error().code == ErrorCode::kInvalid) return done(found.error().text);
                     done(fail(found.error()));
                   });
    });
    if (is_in_time && test_.fastest_clock() - began < kHeld)
      test_.expect_equal(shown, before, "a held version");
    hold({});
  }

  // The cluster may be idle meanwhile, and need not have compacted.
  void read_a_deleted_value() {
    const std::string name = bucket_ + "-deleted";
    const auto put_value = [&](const std::string& value) {
      return test_.call<client::WriteReply>(
          "put " + name, [&](auto done) { test_.client().set(name, value, {}, std::move(done)); });
    };
    const client::WriteReply written = put_value("secret");
    test_.call<client::WriteReply>(
        "delete " + name, [&](auto done) { test_.client().remove(name, {}, std::move(done)); });
    const uint64_t deleted_ms = client::millis_of(test_.timestamp());
    // The grace of reads, the age of a node's timestamp, and its way there.
    const Duration kept = test_.limits().retention + Duration::seconds(4);
    test_.sleep(kept - Duration::seconds(2));
    const bool was_held = has_holds();
    test_.sleep(Duration::millis(2'500));
    if (test_.random().chance(1, 2)) put_value("next");
    if (was_held || has_holds() ||
        std::cmp_less(client::millis_of(test_.timestamp()) - deleted_ms, kept.millis()))
      return;
    const auto versions = test_.call<std::vector<client::Version>>(
        "history " + name,
        [&](auto done) { client::history(test_.client(), name, {}, 8, {}, std::move(done)); });
    test_.expect(
        std::ranges::none_of(versions, [](auto& row) { return row.value.value == "secret"; }),
        "the history has no value that was deleted before the retention");
    const auto past =
        test_.attempt<std::optional<client::Found>>("get it as it was", [&](auto done) {
          client::read(test_.client(), name, {.revision = written.revision}, std::move(done));
        });
    test_.expect(!past || !*past || (*past)->value.value != "secret",
                 "a value that was deleted before the retention has no revision");
    if (test_.going()) SOMETIMES(sim_model_outwaits_the_retention);
  }

  bool has_holds() {
    const auto holds = test_.call<client::Reply>("list the holds", [&](auto done) {
      test_.client().ask({.kind = uint8_t(wire::RequestKind::Reports), .key = "holds"},
                         std::move(done));
    });
    return holds.body.contains("version");
  }

  void read_all() {
    Txn txn(test_.client(), {});
    scan(txn, {}, test_.random().chance(1, 2) ? "/" : "");
  }

 private:
  using Txn = client::Transaction;
  using Items = std::vector<client::Item>;
  using Contents = std::map<std::string, std::string>;

  std::string key(size_t number) const { return fmt::format("{}/{:03x}", bucket_, number); }
  std::string fresh_value() { return fmt::format("v{}", ++values_); }

  template <class T, class Start>
  void expect_refusal(const std::string& call, ErrorCode code, Start start) {
    const Result<T> reply = test_.attempt<T>(call, std::move(start));
    test_.expect(!reply && reply.error().code == code, "a request past a limit is refused");
  }

  Revision put(const std::string& name) {
    const std::string& value = contents_[name] = fresh_value();
    const auto start = [&](auto done) { test_.client().set(name, value, {}, std::move(done)); };
    return test_.call<client::WriteReply>("put " + name, start).revision;
  }

  void get(Txn& txn, const std::string& name) {
    const auto found = test_.call<std::optional<client::Value>>(
        "txn: get " + name, [&](auto done) { txn.get(name, std::move(done)); });
    test_.expect_equal(found ? found->value : "", contents_.contains(name) ? contents_[name] : "",
                       "the value that a transaction reads");
  }

  void scan(Txn& txn, const Txn::ScanOptions& range, const char* suffix = "") {
    Contents actual, expected(contents_.lower_bound(range.from),
                              range.to.empty() ? contents_.end() : contents_.lower_bound(range.to));
    while (range.limit > 0 && expected.size() > range.limit) expected.erase(--expected.end());
    for (const client::Item& item : test_.call<Items>(
             fmt::format("txn: scan [{}, {}) limit={}", range.from, range.to, range.limit),
             [&](auto done) { txn.scan(bucket_ + suffix, range, std::move(done)); }))
      actual[item.key] += item.value.value;
    test_.expect(actual == expected, "the keys that a transaction scans");
  }

  void commit(Txn& txn, const Contents& writes, bool conflicts) {
    for (const auto& [name, value] : writes) txn.put(name, value);
    const auto committed = test_.call<std::optional<client::Committed>>(
        fmt::format("txn: commit {} writes", writes.size()),
        [&](auto done) { txn.commit(std::move(done)); });
    test_.expect(!conflicts || !committed, "a transaction with a conflict is not committed");
    // Many reads can outlast a short retention.
    test_.expect_when_calm(
        conflicts || committed || test_.limits().retention < Duration::seconds(15),
        "a transaction alone is committed");
    if (!committed) return;
    for (const auto& [name, value] : writes) contents_[name] = value;
  }

  ModelTest& test_;
  const std::string bucket_;
  Contents contents_;
  uint64_t values_ = 0;
};

}  // namespace

void test_limits(ModelTest& test) {
  constexpr size_t kBucketReadsMax = 256;
  RandomStream& random = test.random();
  test.check_sizes();
  LimitModel model(test);
  for (int round = 0; round < 2; ++round) {
    model.write_to_the_limit();
    model.check_at_commit();
    model.send_bad_input();
  }
  random.chance(1, 2) ? model.read_to_the_limit({.keys_max = 2}, 2) : model.scan_to_the_limit();
  // A hold would keep the deleted keys that a run wants to forget.
  if (test.limits().retention < Duration::seconds(2) &&
      test.limits().forget_after > Duration::seconds(600))
    model.read_past_the_retention();
  if (test.limits().retention < Duration::seconds(5) && test.is_healed() &&
      !test.state().workload.may_lack(kWriteBarrierLevel))
    model.read_a_deleted_value();
  const uint64_t dice = random.below(16);
  if (dice < 5) model.read_many_ranges();
  model.read_all();
  if (!test.is_healed()) return;
  if (dice == 5) model.read_to_the_limit({.bucket = test.name()}, kBucketReadsMax);
  if (dice >= 14) model.read_a_large_bucket();
}

}  // namespace kahuna::sim
