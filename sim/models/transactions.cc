// Transactions in one request, and interactive ones with a plain write in their middle.
#include <algorithm>
#include <array>

#include "runtime/probe.h"
#include "sim/models/key_model.h"

namespace kahuna::sim {
namespace {

using StepKind = client::Step::What;
using CommitReply = std::optional<client::Committed>;

template <class T>
bool relation_holds(const T& left, client::Condition::Relation relation, const T& right) {
  switch (relation) {
    case client::Condition::Relation::kEqual: return left == right;
    case client::Condition::Relation::kNotEqual: return left != right;
    case client::Condition::Relation::kLess: return left < right;
    case client::Condition::Relation::kGreater: return left > right;
  }
  return false;
}

// The table of conditions in docs/transactions.md.
int64_t compared_number(const KeyModel::Key& key, client::Condition::Of of) {
  using Of = client::Condition::Of;
  if (!key.alive) return of == Of::kRevision ? -1 : 0;
  if (of == Of::kVersion) return static_cast<int64_t>(key.version.value());
  if (of == Of::kCreated) return static_cast<int64_t>(key.created.value());
  if (of == Of::kWrites) return key.revision - key.created_revision + 1;
  return of == Of::kRevision ? key.revision : static_cast<int64_t>(key.lease);
}

std::string request_steps_text(const std::vector<client::Step>& steps) {
  constexpr std::array kVerbs{"get", "put", "del"};
  std::string text;
  for (const client::Step& step : steps)
    text += fmt::format(" {} {}{};", kVerbs.at(static_cast<size_t>(step.what)), step.key,
                        step.ttl ? " ttl=" + to_string(*step.ttl) : "");
  return text;
}

CommitReply commit_of(ModelTest& test, client::Transaction& txn) {
  return test.call<CommitReply>("txn: commit", [&](auto done) { txn.commit(std::move(done)); });
}

}  // namespace

// --- in one request ---

client::Condition KeyModel::draw_condition(bool& holds) {
  RandomStream& random = test_.random();
  client::Condition condition{
      .key = draw_key(),
      .of = static_cast<client::Condition::Of>(random.below(6)),
      .relation = static_cast<client::Condition::Relation>(random.below(4))};
  const Key& key = keys_.at(condition.key);
  if (condition.of == client::Condition::Of::kValue) {
    condition.value = random.chance(1, 2) ? key.value : draw_value();
    holds = holds && key.alive && relation_holds(key.value, condition.relation, condition.value);
    return condition;
  }
  const int64_t number = compared_number(key, condition.of);
  condition.number = number + static_cast<int64_t>((random.below(4) + 1) % 3) - 1;
  if (number <= 0) condition.number = std::max(condition.number, number);
  holds = holds && relation_holds(number, condition.relation, condition.number);
  return condition;
}

std::vector<client::Step> KeyModel::draw_steps() {
  std::vector<client::Step> steps;
  std::set<std::string> written;
  for (uint64_t left = test_.random().between(1, 4); left > 0; --left) {
    client::Step step{.what = static_cast<StepKind>(test_.random().below(5) % 3),
                      .key = draw_key()};
    if (step.what != StepKind::kGet && !written.insert(step.key).second) step.what = StepKind::kGet;
    if (step.what == StepKind::kPut) step.value = draw_value();
    if (step.what == StepKind::kPut && test_.random().chance(1, 3))
      step.ttl = test_.draw_long_ttl();
    steps.push_back(std::move(step));
  }
  return steps;
}

void KeyModel::apply_steps(const std::vector<client::Step>& steps, const client::PlanReply& reply) {
  const ModelTest::Deadline call = test_.deadline({});
  test_.expect_equal(reply.results.size(), steps.size(), "a result each step");
  std::set<std::string> written;
  for (size_t i = 0; i < steps.size() && test_.going(); ++i) {
    const client::Step& step = steps[i];
    Key& key = keys_.at(step.key);
    if (i < reply.results.size() && step.what != StepKind::kPut)
      test_.expect_equal(reply.results[i].done, key.alive, "whether a step finds its key");
    if (i < reply.results.size() && step.what == StepKind::kGet && key.alive) {
      const client::PlanReply::Found& found = reply.results[i];
      test_.expect_equal(found.value.value, key.value, "the value that a step reads");
      test_.expect(written.contains(step.key) ||
                       (found.value.revision.value() == key.revision &&
                        found.value.version == key.version && found.created == key.created &&
                        found.created_revision.value() == key.created_revision),
                   "the revisions and versions that a step reads");
    }
    if (step.what != StepKind::kGet) written.insert(step.key);
    if (step.what == StepKind::kDelete && key.alive)
      note_end(key, client::Event::What::kDelete, call.sent_at, /*of_transaction=*/true);
    if (step.what != StepKind::kPut) continue;
    Put put{.value = step.value, .version = reply.version};
    if (step.ttl) put.deadline = {*step.ttl, call.sent_at, call.answered, call.leaderless};
    note_put(step.key, put);
  }
}

void KeyModel::run_plan() {
  client::Plan plan;
  bool holds = true;
  std::string call = "txn:";
  for (uint64_t left = test_.random().below(4) % 3 + test_.random().below(2); left > 0; --left) {
    const client::Condition& added = plan.conditions.emplace_back(draw_condition(holds));
    call += fmt::format(" if {} of={} relation={} {} '{}';", added.key, static_cast<int>(added.of),
                        static_cast<int>(added.relation), added.number, added.value);
  }
  plan.then = draw_steps();
  plan.otherwise = draw_steps();
  call += " then" + request_steps_text(plan.then) + " else" + request_steps_text(plan.otherwise);
  const auto reply = test_.call<client::PlanReply>(call, [&](auto done) {
    client::carry_out(test_.host(), test_.client(), plan, {}, std::move(done));
  });
  test_.expect_equal(reply.held, holds, "whether the conditions of a transaction hold");
  apply_steps(holds ? plan.then : plan.otherwise, reply);
}

// --- interactive ---

void KeyModel::read_in(client::Transaction& txn, const Keys& expected, bool in_bucket,
                       Reads& reads) {
  const std::string& name = draw_key();
  if (test_.random().chance(1, 2) && (!in_bucket || is_in_bucket(name))) {
    const auto found = test_.call<std::optional<client::Value>>(
        "txn: get " + name, [&](auto done) { txn.get(name, std::move(done)); });
    const Key& key = expected.at(name);
    test_.expect_equal(found ? found->value : "nothing", key.alive ? key.value : "nothing",
                       "the value that a transaction reads");
    reads.insert(name);
    return;
  }
  const client::Transaction::ScanOptions range{
      .from = test_.random().chance(1, 3) ? bucket() + "/b" : "",
      .to = bucket() + (test_.random().chance(1, 3) ? "/d" : "/e")};
  const auto items = test_.call<std::vector<client::Item>>(
      fmt::format("txn: scan [{}, {})", range.from, range.to),
      [&](auto done) { txn.scan(bucket(), range, std::move(done)); });
  std::string actual, wanted;
  for (const client::Item& item : items) actual += item.key + "=" + item.value.value + " ";
  for (const auto& [each, key] : expected) {
    if (!is_in_bucket(each) || each < range.from || each >= range.to) continue;
    reads.insert(each);
    if (key.alive) wanted += each + "=" + key.value + " ";
  }
  test_.expect_equal(actual, wanted, "the keys that a transaction scans");
}

void KeyModel::run_transaction() {
  RandomStream& random = test_.random();
  const bool in_bucket = test_.is_ephemeral() || random.chance(2, 5);
  const bool is_snapshot = !in_bucket && random.chance(1, 3);
  client::TransactionOptions options{.timeout = Duration::seconds(10)};
  if (in_bucket) options.bucket = bucket();
  if (is_snapshot) options.isolation = client::Isolation::kSnapshot;
  test_.log(fmt::format("txn: begin, bucket={} snapshot={}", in_bucket, is_snapshot));
  client::Transaction txn(test_.client(), options);
  Keys seen = keys_;
  Reads reads;
  read_in(txn, seen, in_bucket, reads);
  if (random.chance(reads.size() > 1 ? 3 : 1, 4)) split_or_merge();

  const auto place = static_cast<ptrdiff_t>(random.below(reads.size()));
  const std::string other = random.chance(2, 3) ? *std::next(reads.begin(), place) : draw_key();
  if (random.chance(3, 4)) random.chance(3, 4) ? put(other) : remove(other);
  std::string changed;
  for (const auto& [name, key] : keys_)
    if (key.rows.size() != seen.at(name).rows.size()) changed = name;

  std::map<std::string, std::optional<std::string>> writes;
  const auto ttl = random.chance(1, 3) ? std::optional(test_.draw_long_ttl()) : std::nullopt;
  for (uint64_t left = random.between(1, 3); left > 0 || writes.empty(); left -= left > 0 ? 1 : 0) {
    const std::string& name = draw_key();
    if (in_bucket && !is_in_bucket(name)) continue;
    Key& key = seen.at(name);
    key.alive = random.chance(3, 4);
    key.value = key.alive ? draw_value() : "";
    test_.log(fmt::format("txn: {} {} '{}'", key.alive ? "put" : "delete", name, key.value));
    key.alive ? txn.put(name, key.value, ttl) : txn.remove(name);
    writes[name] = key.alive ? std::optional(key.value) : std::nullopt;
  }
  const bool conflicts = is_snapshot ? writes.contains(changed) : reads.contains(changed);
  // In a bucket the reads have no snapshot.
  if (Reads later; !in_bucket || changed.empty()) read_in(txn, seen, in_bucket, later);

  const CommitReply committed = commit_of(test_, txn);
  const ModelTest::Deadline call = test_.deadline(ttl.value_or(Duration()));
  if (conflicts) SOMETIMES(sim_model_transaction_must_conflict);
  test_.expect(!conflicts || !committed, "a transaction with a conflict is not committed");
  test_.expect_when_calm(committed || !changed.empty(), "a transaction alone is committed");
  if (!committed) return read(writes.begin()->first);
  for (const auto& [name, value] : writes) {
    if (value)
      note_put(name, {*value, ttl ? std::optional(call) : std::nullopt, 0, committed->version});
    else if (Key& key = keys_.at(name); key.alive)
      note_end(key, client::Event::What::kDelete, call.sent_at, /*of_transaction=*/true);
  }
}

void KeyModel::write_behind_a_lock() {
  if (!test_.is_healed() || test_.is_ephemeral()) return;
  test_.assume_calm();
  const std::string name = bucket() + "/c";
  const auto mode =
      test_.random().chance(1, 2) ? client::LockMode::kShared : client::LockMode::kExclusive;
  const bool locks_bucket = test_.random().chance(1, 2);
  client::Transaction txn(test_.client(), {.timeout = Duration::seconds(10)});
  test_.call<void>(locks_bucket ? "txn: lock the bucket" : "txn: lock " + name, [&](auto done) {
    if (locks_bucket) return txn.lock_bucket(bucket(), "", "", mode, std::move(done));
    txn.lock(name, mode, std::move(done));
  });
  const auto is_written = std::make_shared<bool>();
  test_.log("put " + name + " without waiting");
  test_.client().set(name, "plain", {}, [is_written](const auto&) { *is_written = true; });
  test_.sleep(test_.tolerance() / 2);
  test_.expect(!*is_written, "a write waits for the lock of a transaction");
  if (test_.random().chance(1, 3)) {
    txn.give_up();
  } else {
    txn.put(name, "locked");
    test_.expect(commit_of(test_, txn).has_value(), "a transaction with locks is committed");
  }
  test_.expect(test_.wait_for([&] { return *is_written; }, test_.tolerance() * 2),
               "the end of a transaction frees its locks");
  test_.expect_equal(get(name).value_or(client::Found()).value.value, "plain",
                     "the write that has waited");
}

void test_transactions(ModelTest& test) {
  KeyModel model(test, !test.limits().evicts_ephemeral_keys && test.random().chance(1, 6));
  for (int step = 0; step < 14 && test.going(); ++step) {
    const uint64_t dice = step < 2 ? 0 : test.random().below(10);
    if (dice < 1)
      model.put();
    else if (dice < 6)
      model.run_plan();
    else
      model.run_transaction();
  }
  model.read_all();
  model.write_behind_a_lock();
}

}  // namespace kahuna::sim
