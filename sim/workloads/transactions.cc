// Clients run transactions over keys that hold lists of numbers. Each appends a unique number, so the
// lists reveal the order of the transactions (sim/checkers/isolation.h). The families:
//
//   bank      moves money between two accounts, or reads all of them;
//   append    reads and appends to any keys;
//   skew      reads two keys and appends to one of them;
//   counter   reads the one key that all want, and appends to it;
//   inserts   scans a bucket, and makes a key there, or appends to one elsewhere;
//   order     reads four keys, with pauses, among many plain writes;
//   append-si as append, with snapshot isolation.
//
//   in-memory as append, of ephemeral keys: for runs in which no node goes (--faults off --spec heal-all=on).
//
// Some of them are one request that is known beforehand, some are plain writes with a condition. In every second
// era all keys of a family lie in one bucket, and some transactions make use of that.

#include "kahuna/client/transactions.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>

#include "kahuna/client/keys.h"
#include "runtime/fiber.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "sim/checkers/isolation.h"
#include "sim/workloads/lists.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

using client::Transaction;

constexpr uint64_t kArrivalsPerEra =
    150;  // then other keys take their turn, so that lists stay short
constexpr uint64_t kAccounts = 4, kPairs = 2, kSlots = 12, kOrderPauseMillis = 20;

// One attempt of a transaction, and all that it has done.
class Attempt {
 public:
  Attempt(Issuer& issuer, Transaction& txn, RandomStream& random, uint64_t era, ValueId value,
          bool one_bucket)
      : random(random),
        era(era),
        one_bucket(one_bucket),
        issuer_(issuer),
        txn_(txn),
        value_(value) {}

  Result<std::vector<ValueId>> read(Suspend s, const std::string& key) {
    if (takes_locks && random.chance(1, 2)) RETURN_IF_ERROR(txn_.lock(s, key, draw_mode()));
    ASSIGN_OR_RETURN(const std::optional<client::Value> found, txn_.get(s, key));
    return note(key, found ? list_of(found->value) : std::vector<ValueId>());
  }
  // To a list that it has read.
  void append(const std::string& key, std::vector<ValueId> list) {
    list.push_back(value_);
    txn_.put(key, text_of(list));
    steps.push_back({.appends = true, .key = name(key), .value = value_});
  }
  // All keys that the bucket may have, absent ones as empty lists.
  Result<std::vector<std::pair<std::string, std::vector<ValueId>>>> scan(
      Suspend s, const std::string& bucket, const std::vector<std::string>& keys) {
    const bool locks_first = takes_locks && random.chance(1, 2);
    if (locks_first) RETURN_IF_ERROR(txn_.lock_bucket(s, bucket, "", "", draw_mode()));
    ASSIGN_OR_RETURN(const std::vector<client::Item> items, txn_.scan(s, bucket));
    if (takes_locks && !locks_first) RETURN_IF_ERROR(txn_.lock(s, keys[0], draw_mode()));
    std::map<std::string, std::vector<ValueId>> lists;
    for (const client::Item& item : items) lists[item.key] = list_of(item.value.value);
    std::vector<std::pair<std::string, std::vector<ValueId>>> found;
    for (const std::string& key : keys) found.emplace_back(key, note(key, lists[key]));
    return found;
  }

  RandomStream& random;
  const uint64_t era;
  const bool one_bucket;     // it keeps to one bucket
  bool takes_locks = false;  // on some of its reads
  std::vector<Step> steps;

 private:
  client::LockMode draw_mode() { return client::LockMode(random.below(2)); }
  NameId name(const std::string& key) { return issuer_.state().history.name(key); }
  std::vector<ValueId> note(const std::string& key, std::vector<ValueId> list) {
    steps.push_back({.key = name(key), .seen = list, .answered = true});
    return list;
  }

  Issuer& issuer_;
  Transaction& txn_;
  const ValueId value_;
};

using Body = Result<> (*)(Suspend s, Attempt& attempt);

bool is_one_bucket_era(uint64_t era) {
  return era % 2 == 1;
}
std::string bucket_of(std::string_view family, uint64_t era) {
  return fmt::format("{}{}", family, era);
}
// Keys without a common bucket lie in any partitions.
std::string key_of(std::string_view family, uint64_t era, uint64_t number) {
  return fmt::format("{}{}{}", bucket_of(family, era), is_one_bucket_era(era) ? "/" : "-", number);
}

Result<> bank(Suspend s, Attempt& attempt) {
  const auto account = [&](uint64_t i) { return key_of("bank", attempt.era, i); };
  if (attempt.random.chance(1, 3)) {
    for (uint64_t i = 0; i < kAccounts; ++i) RETURN_IF_ERROR(attempt.read(s, account(i)));
    return {};
  }
  const uint64_t from = attempt.random.below(kAccounts);
  const uint64_t to = (from + 1 + attempt.random.below(kAccounts - 1)) % kAccounts;
  ASSIGN_OR_RETURN(std::vector<ValueId> first, attempt.read(s, account(from)));
  ASSIGN_OR_RETURN(std::vector<ValueId> second, attempt.read(s, account(to)));
  attempt.append(account(from), std::move(first));
  attempt.append(account(to), std::move(second));
  return {};
}

Result<> append_to(Suspend s, Attempt& attempt, std::string_view family) {
  std::vector<uint64_t> keys{0, 1, 2, 3, 4};
  for (size_t i = keys.size() - 1; i > 0; --i)
    std::swap(keys[i], keys[attempt.random.below(i + 1)]);
  keys.resize(attempt.random.between(1, 4));
  for (const uint64_t key : keys) {
    const std::string name = key_of(family, attempt.era, key);
    ASSIGN_OR_RETURN(std::vector<ValueId> list, attempt.read(s, name));
    if (attempt.random.chance(1, 2)) attempt.append(name, std::move(list));
  }
  return {};
}
Result<> append(Suspend s, Attempt& attempt) {
  return append_to(s, attempt, "append");
}
Result<> append_si(Suspend s, Attempt& attempt) {
  return append_to(s, attempt, "append-si");
}

Result<> in_memory(Suspend s, Attempt& attempt) {
  return append_to(s, attempt, "in-memory");
}

Result<> skew(Suspend s, Attempt& attempt) {
  const uint64_t pair = 2 * attempt.random.below(kPairs);
  const uint64_t written = attempt.random.below(2);
  std::array<std::vector<ValueId>, 2> lists;
  for (uint64_t i = 0; i < 2; ++i) {
    ASSIGN_OR_RETURN(lists[i], attempt.read(s, key_of("skew", attempt.era, pair + i)));
  }
  attempt.append(key_of("skew", attempt.era, pair + written), std::move(lists[written]));
  return {};
}

Result<> counter(Suspend s, Attempt& attempt) {
  const std::string key = key_of("counter", attempt.era, 0);
  ASSIGN_OR_RETURN(std::vector<ValueId> list, attempt.read(s, key));
  attempt.append(key, std::move(list));
  return {};
}

Result<> inserts(Suspend s, Attempt& attempt) {
  const std::string bucket = bucket_of("inserts", attempt.era);
  std::vector<std::string> slots;
  for (uint64_t i = 0; i < kSlots; ++i) slots.push_back(fmt::format("{}/{:02}", bucket, i));
  const std::string elsewhere = attempt.one_bucket ? slots[0] : key_of("inserted", attempt.era, 0);
  if (attempt.random.chance(1, 3)) {
    ASSIGN_OR_RETURN(std::vector<ValueId> list, attempt.read(s, elsewhere));
    RETURN_IF_ERROR(attempt.scan(s, bucket, slots));
    attempt.append(elsewhere, std::move(list));
    return {};
  }
  ASSIGN_OR_RETURN(const auto found, attempt.scan(s, bucket, slots));
  const auto& [key, list] = found[attempt.random.below(found.size())];
  attempt.append(key, list);
  return {};
}

Result<> order(Suspend s, Attempt& attempt) {
  const uint64_t first = attempt.random.below(kAccounts);
  for (uint64_t i = 0; i < kAccounts; ++i) {
    RETURN_IF_ERROR(attempt.read(s, key_of("order", attempt.era, (first + i) % kAccounts)));
    const auto pause = static_cast<int64_t>(attempt.random.below(kOrderPauseMillis));
    s.sleep_until(s.fibers().clock().now() + Duration::millis(pause));
  }
  return {};
}

struct Shape {
  std::string_view name;
  Body body;
  Isolation level = Isolation::kStrictSerializable;
  bool ephemeral = false;
  uint64_t plain_tenths = 0;  // of its operations are plain writes, beside the usual ones
};

class TransactionsGenerator final : public Generator {
 public:
  TransactionsGenerator(Issuer& issuer, const Family* family, const Shape& shape)
      : Generator(issuer, family),
        shape_(shape),
        fibers_(std::make_unique<Fibers>(*issuer.host().clock, *issuer.host().scheduler)) {}

  void issue(uint64_t arrival) override {
    const bool is_plain =
        shape_.plain_tenths > 0 && issuer_.draws().chance(shape_.plain_tenths, 10);
    const uint64_t dice = is_plain ? 1 : issuer_.draws().below(10);
    const OperationNumber number = begin(arrival, /*runs_body=*/dice > 1);
    fibers_->spawn("transaction", [this, number, arrival, dice,
                                   random = issuer_.draws()](Suspend s) mutable {
      const bool planned = dice == 0 && (!shape_.ephemeral || is_one_bucket_era(era_of(arrival)));
      // Only after now() does a snapshot order a plain write with those of other clients.
      if ((planned || dice == 1) && reads_snapshots()) {
        const auto now = await<Result<Timestamp>>(
            s, [&](auto done) { client::timestamp(its_client(), std::nullopt, std::move(done)); });
        if (!now) return end(number, fail(now.error()));
      }
      if (planned && arrival % 3 == 0) return read_plan(s, number, arrival);
      if (planned) return plan(s, number, arrival, random);
      if (dice == 1) return plain(s, number, arrival, random);
      transact(s, number, arrival, random, dice < 6);
    });
  }

  void read(std::string_view key, Issuer::Done done) override {
    const OperationNumber number = begin(kNoArrival);
    read_list(issuer_, its_client(), number, key, std::move(done));
  }

  // No fiber may call the client any more.
  void release_client() override { fibers_->cancel_all(); }

 private:
  OperationNumber begin(uint64_t arrival, bool runs_body = false) {
    return issuer_.begin_transaction(
        {.family = family_, .argument = runs_body ? 1 : 0, .arrival = arrival});
  }
  // Ephemeral keys of one transaction lie in one bucket.
  uint64_t era_of(uint64_t arrival) const {
    const uint64_t era = arrival / kArrivalsPerEra;
    return shape_.ephemeral ? era | 1 : era;
  }
  bool reads_snapshots() const { return shape_.level != Isolation::kStrictSerializable; }
  client::Client& its_client() {
    return shape_.ephemeral ? issuer_.ephemeral_client() : issuer_.client();
  }

  void end(OperationNumber number, const Result<>& result) {
    if (!result) return issuer_.fail(number, result.error());
    issuer_.end_transaction(number);
  }

  void end_in_conflict(OperationNumber number) {
    issuer_.give_up(number, {ErrorCode::kTimeout, "a conflict"});
  }

  // With `retries` the client library begins again on a conflict. Otherwise the transaction fails, and no
  // read may ever see its writes.
  void transact(Suspend s, OperationNumber number, uint64_t arrival, RandomStream& random,
                bool retries) {
    client::TransactionOptions options;
    if (reads_snapshots()) options.isolation = client::Isolation::kSnapshot;
    const uint64_t era = era_of(arrival);
    const bool one_bucket =
        is_one_bucket_era(era) && !reads_snapshots() && (shape_.ephemeral || random.chance(1, 2));
    if (one_bucket) options.bucket = bucket_of(shape_.name, era);
    options.locks = !one_bucket && random.chance(1, 4);
    const ValueId value = issuer_.fresh_value(arrival);
    const auto body = [&](Suspend suspend, Transaction& txn) -> Result<> {
      Attempt attempt(issuer_, txn, random, era, value, one_bucket);
      attempt.takes_locks = !one_bucket && !options.locks && arrival % 8 == 0;
      const Result<> done = shape_.body(suspend, attempt);
      issuer_.state().history.set_steps(number, std::move(attempt.steps));
      return done;
    };
    if (retries) {
      const auto committed = client::run(s, issuer_.host(), its_client(), options, body);
      return end(number, committed ? Result<>() : fail(committed.error()));
    }
    Transaction txn(its_client(), options);
    if (const Result<> done = body(s, txn); !done) {
      txn.give_up();
      return done.error().reason == Reason::kConflict ? end_in_conflict(number) : end(number, done);
    }
    const auto committed = txn.commit(s);
    if (!committed) return end(number, fail(committed.error()));
    if (*committed) return end(number, {});
    SOMETIMES(transaction_meets_a_conflict);
    end_in_conflict(number);
  }

  // Reads four keys in one request.
  void read_plan(Suspend s, OperationNumber number, uint64_t arrival) {
    client::Plan plan;
    for (uint64_t i = 0; i < kAccounts; ++i)
      plan.then.push_back({.key = key_of(shape_.name, era_of(arrival), i)});
    const auto reply = await<Result<client::PlanReply>>(s, [&](auto done) {
      client::carry_out(issuer_.host(), its_client(), plan, std::nullopt, std::move(done));
    });
    if (!reply) return end(number, fail(reply.error()));
    History& history = issuer_.state().history;
    std::vector<Step> steps;
    for (const client::PlanReply::Found& found : reply->results)
      steps.push_back({.key = history.name(plan.then.at(steps.size()).key),
                       .seen = list_of(found.value.value),
                       .answered = true});
    history.set_steps(number, std::move(steps));
    end(number, {});
  }

  // Appends in one request, if the list is still as it was; else reads both keys.
  void plan(Suspend s, OperationNumber number, uint64_t arrival, RandomStream& random) {
    const uint64_t era = era_of(arrival);
    const std::string key = key_of(shape_.name, era, random.below(4)),
                      other = key_of(shape_.name, era, 4);
    using Found = Result<std::optional<client::Value>>;
    const Found before =
        await<Found>(s, [&](auto done) { its_client().get(key, std::nullopt, std::move(done)); });
    if (!before) return end(number, fail(before.error()));
    const ValueId value = issuer_.fresh_value(arrival);
    const std::vector<ValueId> list = *before ? list_of((*before)->value) : std::vector<ValueId>();
    std::vector<ValueId> longer = list;
    longer.push_back(value);
    client::Plan plan;
    plan.conditions.push_back({.key = key});
    if (*before) {
      plan.conditions[0].value = (*before)->value;
    } else {
      plan.conditions[0].of = client::Condition::Of::kVersion;
    }
    using What = client::Step::What;
    plan.then = {{.what = What::kPut, .key = key, .value = text_of(longer)}, {.key = other}};
    plan.otherwise = {{.key = key}, {.key = other}};
    History& history = issuer_.state().history;
    const NameId name = history.name(key), its = history.name(other);
    const Step found{.key = name, .seen = list, .answered = true},
        appended{.appends = true, .key = name, .value = value};
    history.set_steps(number, {found, appended});
    using Reply = Result<client::PlanReply>;
    const Reply reply = await<Reply>(s, [&](auto done) {
      client::carry_out(issuer_.host(), its_client(), plan, std::nullopt, std::move(done));
    });
    if (!reply) return end(number, fail(reply.error()));
    std::vector<Step> steps;
    if (reply->held) steps = {found, appended};
    const auto seen = [&](NameId of, size_t place) {
      // A retry gets the first results too.
      const bool is_there = place < reply->results.size();
      steps.push_back({.key = of,
                       .seen = list_of(is_there ? reply->results[place].value.value : "missing"),
                       .answered = true});
    };
    if (!reply->held) seen(name, 0);
    seen(its, 1);
    history.set_steps(number, std::move(steps));
    end(number, {});
  }

  // A write that knows nothing of transactions.
  void plain(Suspend s, OperationNumber number, uint64_t arrival, RandomStream& random) {
    const std::string key = key_of(shape_.name, era_of(arrival), random.below(4));
    using Found = Result<std::optional<client::Value>>;
    const Found before =
        await<Found>(s, [&](auto done) { its_client().get(key, std::nullopt, std::move(done)); });
    if (!before) return end(number, fail(before.error()));
    const ValueId value = issuer_.fresh_value(arrival);
    std::vector<ValueId> list = *before ? list_of((*before)->value) : std::vector<ValueId>();
    const NameId name = issuer_.state().history.name(key);
    issuer_.state().history.set_steps(number, {{.key = name, .seen = list, .answered = true},
                                               {.appends = true, .key = name, .value = value}});
    list.push_back(value);
    client::SetOptions conditions{.if_absent = !*before};
    if (*before) conditions.if_value = (*before)->value;
    using Reply = Result<client::WriteReply>;
    const Reply reply = await<Reply>(
        s, [&](auto done) { its_client().set(key, text_of(list), conditions, std::move(done)); });
    if (!reply) return end(number, fail(reply.error()));
    if (!reply->done) return end_in_conflict(number);
    end(number, {});
  }

  const Shape& shape_;
  std::unique_ptr<Fibers> fibers_;
};

class TransactionFamily final : public Family {
 public:
  explicit TransactionFamily(const Shape& shape)
      : Family({.name = std::string(shape.name)},
               shape.ephemeral ? Shares() : Shares{{0, 80}, {10, 10}, {60, 8}, {400, 2}}),
        shape_(shape) {}

  std::unique_ptr<Generator> make_generator(Issuer& issuer) const override {
    return std::make_unique<TransactionsGenerator>(issuer, this, shape_);
  }
  // Its own transactions count, and not the plain writes among them. Only those of `order` never write.
  bool is_work(const Operation& operation) const override {
    const bool has_only_read = operation.is_ok() && !operation.reply.done;
    return operation.argument == 1 && (!has_only_read || shape_.body == order);
  }
  Judgement check(const History& history) const override {
    return check_isolation(history, {.level = shape_.level, .family = this});
  }

 private:
  const Shape shape_;
};

}  // namespace

std::span<const Family* const> transaction_families() {
  static constexpr std::array kShapes{
      Shape{"bank", bank},
      Shape{"append", append},
      Shape{"skew", skew},
      Shape{"counter", counter},
      Shape{"inserts", inserts},
      Shape{"append-si", append_si, Isolation::kStrongSnapshot},
      Shape{.name = "order", .body = order, .plain_tenths = 6},
      Shape{.name = "in-memory", .body = in_memory, .ephemeral = true}};
  static const std::vector<TransactionFamily> families(kShapes.begin(), kShapes.end());
  static const std::vector<const Family*> all = [] {
    std::vector<const Family*> each;
    each.reserve(families.size());
    for (const TransactionFamily& family : families) each.push_back(&family);
    return each;
  }();
  return all;
}

}  // namespace kahuna::sim
