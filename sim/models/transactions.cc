// Transactions in one request, and interactive ones with a plain write in their middle.
#include <algorithm>
#include <array>

#include "runtime/probe.h"
#include "sim/models/attempt_model.h"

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

// The table of conditions in docs/guides/transactions.md.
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
  // The stored version may differ from an unusable one that a reply has shown.
  const Timestamp version = condition.of == client::Condition::Of::kVersion   ? key.version
                            : condition.of == client::Condition::Of::kCreated ? key.created
                                                                              : Timestamp();
  if (version && partition::is_unusable_version(Timestamp(version_of(version))))
    condition.of = client::Condition::Of::kRevision;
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

void KeyModel::expect_step_read(const client::PlanReply::Found& found, const Key& key,
                                bool is_own) {
  test_.expect_equal(found.value.value, key.value, "the value that a step reads");
  test_.expect_equal(found.lease, key.lease, "the lease that a step reads");
  test_.expect_equal(found.ttl > Duration(), key.deadline.has_value(),
                     "whether a step reads a time to live");
  if (key.deadline) test_.expect_left(found.ttl, *key.deadline);
  test_.expect(is_own || (found.value.revision.value() == key.revision &&
                          version_of(found.value.version) == version_of(key.version) &&
                          version_of(found.created) == version_of(key.created) &&
                          found.created_revision.value() == key.created_revision),
               "the revisions and versions that a step reads");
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
    if (i < reply.results.size() && step.what == StepKind::kGet && key.alive)
      expect_step_read(reply.results[i], key, written.contains(step.key));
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

void KeyModel::apply_writes(const AttemptModel& attempt, Timestamp version) {
  ModelTest::Deadline call = test_.deadline({});
  for (const auto& [name, write] : attempt.writes()) {
    Key& key = keys_.at(name);
    call.ttl = write.ttl.value_or(Duration());
    auto deadline = write.keeps_ttl ? key.deadline : std::nullopt;
    if (write.ttl) deadline = call;
    if (write.keeps_value)
      note_extension(key, {}, version);
    else if (write.value)
      note_put(name, {*write.value, deadline, write.keeps_lease ? key.lease : 0, version});
    else if (key.alive)
      note_end(key, client::Event::What::kDelete, call.sent_at, /*of_transaction=*/true);
    key.deadline = deadline;
    if (write.keeps_ttl || write.keeps_lease) read(name);
  }
}

void KeyModel::run_transaction() {
  RandomStream& random = test_.random();
  const bool in_bucket = test_.is_ephemeral() || random.chance(2, 5);
  const bool is_snapshot = !in_bucket && random.chance(1, 3);
  client::TransactionOptions options{.timeout = Duration::seconds(10)};
  if (in_bucket) options.bucket = bucket();
  if (is_snapshot) options.isolation = client::Isolation::kSnapshot;
  test_.log(fmt::format("txn: begin, bucket={} snapshot={}", in_bucket, is_snapshot));
  AttemptModel attempt(test_, *this, options);
  attempt.read();
  const std::set<std::string> reads = attempt.reads();
  if (random.chance(reads.size() > 1 ? 3 : 1, 4)) split_or_merge();

  const auto place = static_cast<ptrdiff_t>(random.below(reads.size()));
  const std::string other = random.chance(2, 3) ? *std::next(reads.begin(), place) : draw_key();
  const uint64_t dice = random.below(8);
  if (dice < 4) put(other);
  if (dice == 4) remove(other);
  const auto ttl_of = [&] { return keys_.at(other).deadline.value_or(ModelTest::Deadline()).ttl; };
  // An extension by the same time may leave the deadline as it is.
  if (dice == 5 && keys_.at(other).alive)
    for (const Duration before = ttl_of(); test_.going() && ttl_of() == before;) extend(other);
  const bool has_changed = attempt.has_changed(other);

  for (uint64_t left = random.between(1, 3); left > 0; --left) attempt.write();
  // In a bucket the reads have no snapshot.
  if (!in_bucket || !has_changed) attempt.read();
  const bool overwrites = attempt.writes().contains(other);
  const bool conflicts = has_changed && (is_snapshot ? overwrites : reads.contains(other));
  const bool may_conflict =
      has_changed && (overwrites || (!is_snapshot && attempt.may_have_read(other)));

  const CommitReply committed = commit_of(test_, attempt.txn());
  if (conflicts) SOMETIMES(sim_model_transaction_must_conflict);
  test_.expect(!conflicts || !committed, "a transaction with a conflict is not committed");
  test_.expect_when_calm(committed || may_conflict,
                         "a transaction without a conflict is committed");
  committed ? apply_writes(attempt, committed->version) : read(attempt.writes().begin()->first);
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
    const uint64_t dice = step < 2 ? 0 : test.random().below(11);
    if (dice < 2)
      test.is_ephemeral() || test.random().chance(1, 2) ? model.put() : model.put_under_lease();
    else if (dice < 6)
      model.run_plan();
    else
      model.run_transaction();
  }
  model.read_all();
  model.write_behind_a_lock();
}

}  // namespace kahuna::sim
