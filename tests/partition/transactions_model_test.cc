// Random transactions in one partition against a plain model, on replicas that save and restart at different
// times. Coordinators keep to their protocol: a transaction is committed once it has prepared everything, at a
// time above all that was there before.
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::partition {
namespace {

const std::vector<std::string>& key_names() {
  static const std::vector<std::string> all{"a", "b", "b/1", "b/2", "b/2/x", "c/1"};
  return all;
}

// One that may be sent in any way, and again.
struct Planned {
  OperationId id;
  Timestamp at;  // when it has read
  std::vector<TxnRead> reads;
  std::vector<TxnWrite> writes;
  bool is_anchored_here = true;
  std::optional<Timestamp> fate;  // of one with another anchor; 0: aborted

  std::string anchor() const { return is_anchored_here ? writes[0].key : "elsewhere"; }
  std::vector<std::string> keys() const {
    std::vector<std::string> keys;
    for (const TxnWrite& write : writes) keys.push_back(write.key);
    return keys;
  }
};

// What the contract says, without caches, rows or batches.
class SerialModel {
 public:
  struct Key {
    std::optional<std::string> value;
    Timestamp version;
    int64_t revision = -1;
  };
  struct Reported {
    Outcome outcome = Outcome::kDone;
    Timestamp version = {};
    Verdict verdict = Verdict::kUndecided;  // of a Prepare
  };
  struct Intent {
    OperationId id;
    std::optional<std::string> value;
  };

  Reported write(const std::string& key, const std::optional<std::string>& value, Timestamp now) {
    if (intents.contains(key)) return {Outcome::kBlocked};
    const bool is_there = keys[key].value.has_value();
    put(key, value, now);
    return {value || is_there ? Outcome::kDone : Outcome::kNotFound};
  }
  Reported commit(const Planned& txn, Timestamp now) {
    if (const auto known = outcomes.find(name_of(txn.id)); known != outcomes.end())
      return known->second;
    if (records.contains(name_of(txn.id))) return {Outcome::kBlocked};
    const auto is_changed = [](const Key& key, Timestamp at) { return key.version > at; };
    bool blocked = false, changed = false;
    for (const TxnWrite& write : txn.writes) {
      blocked |= intents.contains(write.key);
      changed |= is_changed(keys[write.key], write.at);
    }
    for (const TxnRead& read : txn.reads)
      for (const std::string& name : key_names()) {
        if (!covers(read, name)) continue;
        blocked |= intents.contains(name);
        changed |= is_changed(keys[name], read.at);
      }
    if (blocked) return {Outcome::kBlocked};
    if (!changed)
      for (const TxnWrite& write : txn.writes) put(write.key, write.value, now);
    return outcomes[name_of(txn.id)] =
               changed ? Reported{Outcome::kNotSet} : Reported{Outcome::kDone, now};
  }
  Reported prepare(const Planned& txn, size_t count) {
    if (const auto known = outcomes.find(name_of(txn.id)); known != outcomes.end()) {
      Reported reported = known->second;
      reported.verdict =
          reported.outcome == Outcome::kDone ? Verdict::kCommitted : Verdict::kAborted;
      return reported;
    }
    bool conflict = false;
    for (size_t i = 0; i < count; ++i) {
      const TxnWrite& write = txn.writes[i];
      const auto intent = intents.find(write.key);
      if (intent == intents.end())
        conflict |= keys[write.key].version > write.at;
      else if (name_of(intent->second.id) != name_of(txn.id))
        return {Outcome::kBlocked};
    }
    if (conflict) return {.outcome = Outcome::kNotSet, .verdict = Verdict::kConflict};
    for (size_t i = 0; i < count; ++i)
      intents.try_emplace(txn.writes[i].key, Intent{txn.id, txn.writes[i].value});
    if (txn.is_anchored_here) records.try_emplace(name_of(txn.id), false);
    return {.verdict = Verdict::kPrepared};
  }
  Reported decide(const Planned& txn, Timestamp commit) {
    const TransactionName name = name_of(txn.id);
    if (const auto known = outcomes.find(name); known != outcomes.end()) return known->second;
    if (!records.contains(name)) return outcomes[name] = {Outcome::kNotSet};
    records[name] = true;
    resolve(txn, commit);
    return outcomes[name] = commit ? Reported{Outcome::kDone, commit} : Reported{Outcome::kNotSet};
  }
  void resolve(const Planned& txn, Timestamp commit) {
    for (const TxnWrite& write : txn.writes) {
      const auto intent = intents.find(write.key);
      if (intent == intents.end() || name_of(intent->second.id) != name_of(txn.id)) continue;
      if (commit) put(write.key, intent->second.value, commit);
      intents.erase(intent);
    }
  }
  void forget(const Planned& txn) {
    if (const auto record = records.find(name_of(txn.id));
        record != records.end() && record->second)
      records.erase(record);
  }
  bool is_prepared(const Planned& txn) const {
    return std::all_of(txn.writes.begin(), txn.writes.end(), [&](const TxnWrite& write) {
      const auto intent = intents.find(write.key);
      return intent != intents.end() && name_of(intent->second.id) == name_of(txn.id);
    });
  }

  std::map<std::string, Key> keys;
  std::map<std::string, Intent> intents;
  std::map<TransactionName, bool> records;  // whether they are decided
  std::map<TransactionName, Reported> outcomes;

 private:
  void put(const std::string& name, const std::optional<std::string>& value, Timestamp version) {
    Key& key = keys[name];
    if (!value && !key.value) return;
    key = {value, version, key.revision + 1};
  }
  static bool covers(const TxnRead& read, const std::string& name) {
    const std::string position = position_of(name);
    return read.to.empty() ? position == read.from : position >= read.from && position < read.to;
  }
};

class TransactionsModel {
 public:
  TransactionsModel() {
    const Limits limits{.heads_max = *rc::gen::element<size_t>(1, 100)};
    for (auto& replica : replicas_) replica = std::make_unique<TestReplica>(whole_space(), limits);
  }

  void step() {
    if (*rc::gen::inRange(0, 3) == 0) now_ = Timestamp(now_.value() + 2);
    const Timestamp version = now_.next();
    while (transactions_.size() < 3) transactions_.push_back(plan());
    if (*rc::gen::inRange(0, 6) == 0) transactions_.push_back(plan());
    Planned& txn = transactions_[transactions_.size() - 1 - *rc::gen::inRange<size_t>(0, 3)];
    switch (*rc::gen::inRange(0, 8)) {
      case 0:
      case 1: {
        const std::string& key = *rc::gen::elementOf(key_names());
        const OperationId id = next_id();
        const bool deletes = *rc::gen::inRange(0, 3) == 0;
        const auto value = deletes ? std::nullopt : std::optional(std::to_string(id.sequence));
        apply({.kind = deletes ? CommandKind::kDelete : CommandKind::kSet,
               .operation = id,
               .key = key,
               .value = value.value_or("")},
              model_.write(key, value, version));
        break;
      }
      case 2:
        if (txn.is_anchored_here)
          apply(commit_command(txn.id, txn.anchor(), {.reads = txn.reads, .writes = txn.writes}),
                model_.commit(txn, version));
        break;
      case 3:
      case 4: prepare(txn); break;
      case 5:
        if (txn.is_anchored_here) decide(txn);
        break;
      case 6: resolve(txn); break;
      default:
        if (!txn.is_anchored_here) break;
        model_.forget(txn);
        apply(forget_command(txn.id, txn.anchor()), {.outcome = Outcome::kDone});
    }
    disturb();
  }

  void check() {
    for (auto& replica : replicas_) {
      for (const auto& [name, key] : model_.keys) {
        const auto found = replica->get(name);
        RC_ASSERT(found.has_value() == key.value.has_value());
        if (!found) continue;
        RC_ASSERT(found->value == *key.value);
        RC_ASSERT(found->version == key.version);
        RC_ASSERT(found->revision.value() == key.revision);
      }
      const Transactions& transactions = replica->machine().transactions();
      RC_ASSERT(transactions.intents().size() == model_.intents.size());
      for (const auto& [name, intent] : model_.intents) {
        const auto* found = transactions.find(position_of(name));
        RC_ASSERT(found && name_of(found->id) == name_of(intent.id));
      }
      RC_ASSERT(transactions.records().size() == model_.records.size());
    }
    RC_ASSERT(replicas_[0]->digest() == replicas_[1]->digest());
    RC_ASSERT(replicas_[0]->digest() == replicas_[2]->digest());
  }

 private:
  OperationId next_id() { return {.client = 7, .sequence = ++sequence_}; }

  Planned plan() {
    Planned txn{.id = next_id(), .at = now_, .is_anchored_here = *rc::gen::inRange(0, 3) > 0};
    std::set<std::string> keys;
    for (int i = *rc::gen::inRange(1, 4); i > 0; --i) keys.insert(*rc::gen::elementOf(key_names()));
    for (const std::string& key : keys) {
      const bool deletes = *rc::gen::inRange(0, 4) == 0;
      txn.writes.push_back(
          {key, deletes ? std::nullopt : std::optional("t" + std::to_string(sequence_)), now_});
    }
    if (*rc::gen::arbitrary<bool>())
      txn.reads.push_back(key_read(*rc::gen::elementOf(key_names()), now_));
    if (*rc::gen::inRange(0, 3) == 0) txn.reads.push_back(bucket_read("b", now_));
    return txn;
  }

  // Perhaps some of its keys only, as if others lay in another partition still.
  void prepare(const Planned& txn) {
    const size_t count = *rc::gen::inRange<size_t>(1, txn.writes.size() + 1);
    TxnPrepare prepare{
        .anchor = txn.anchor(),
        .writes = {txn.writes.begin(), txn.writes.begin() + static_cast<ptrdiff_t>(count)}};
    if (txn.is_anchored_here) prepare.all_keys = txn.keys();
    apply(prepare_command(txn.id, prepare), model_.prepare(txn, count));
  }
  // Above all that was written, and that is prepared.
  Timestamp commit_time() { return now_ = Timestamp(now_.value() + 2); }

  void decide(const Planned& txn) {
    const bool commits = model_.is_prepared(txn) && *rc::gen::inRange(0, 4) > 0;
    const Timestamp commit = commits ? commit_time() : Timestamp();
    apply(decide_command(txn.id, txn.anchor(), commit), model_.decide(txn, commit));
  }
  void resolve(Planned& txn) {
    Timestamp commit;
    if (txn.is_anchored_here) {
      const auto known = model_.outcomes.find(name_of(txn.id));
      if (known == model_.outcomes.end()) return;
      commit = known->second.version;
      if (commit.value() % 2 == 1) return;  // by one entry, which has left nothing
    } else {
      if (!txn.fate) txn.fate = model_.is_prepared(txn) ? commit_time() : Timestamp();
      commit = *txn.fate;
    }
    model_.resolve(txn, commit);
    apply(resolve_command({{txn.id, commit, txn.keys()}}), {.outcome = Outcome::kDone});
  }

  void apply(Command command, const SerialModel::Reported& expected) {
    command.heard = now_;
    const Payload payload = encode(command, LogTime(1000));
    for (auto& replica : replicas_) {
      const Reply reply = replica->stage_payload(payload, kBodiesLevel);
      RC_ASSERT(reply.outcome == expected.outcome);
      if (expected.version) RC_ASSERT(reply.version == expected.version);
      if (command.kind == kPrepare && reply.outcome != Outcome::kBlocked)
        RC_ASSERT(Verdict(reply.body.at(0)) == expected.verdict);
    }
  }
  // One saves after each entry, one now and then, one restarts as well.
  void disturb() {
    replicas_[0]->write();
    const int dice = *rc::gen::inRange(0, 6);
    if (dice == 0) replicas_[1]->write();
    if (dice > 2) return;
    replicas_[2]->write();
    if (dice == 2) replicas_[2]->reopen();
  }

  std::array<std::unique_ptr<TestReplica>, 3> replicas_;
  SerialModel model_;
  std::vector<Planned> transactions_;
  Timestamp now_{kTimelineBegins.value() + 2};
  uint64_t sequence_ = 0;
};

TEST(TransactionsModelTest, ReplicasFollowTheContract) {
  ASSERT_TRUE(rc::check([] {
    TransactionsModel model;
    const int steps = *rc::gen::inRange(1, 100);
    for (int i = 0; i < steps; ++i) {
      model.step();
      if (*rc::gen::inRange(0, 10) == 0) model.check();
    }
    model.check();
  }));
}

}  // namespace
}  // namespace kahuna::partition
