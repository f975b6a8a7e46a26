#include "kahuna/node/transactions/blocking_intents.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

using partition::Verdict;

bool BlockingIntents::wait_for(std::string_view intent, Timestamp age, size_t bytes,
                               Callback<void()> done) {
  if (waiting_ >= kWaitingMax || waiting_bytes_ + bytes > kWaitingBytesMax) return false;
  ++waiting_;
  waiting_bytes_ += bytes;
  TxnRef txn = TxnRef::read(intent);
  const partition::TransactionName name = partition::name_of(txn.id);
  const auto [found, is_new] = blockers_.try_emplace(name);
  Blocker& blocker = found->second;
  blocker.keys.insert(txn.key);
  blocker.waiting.push_back(std::move(done));
  blocker.bytes += bytes;
  if (age && (!blocker.oldest || age < blocker.oldest)) blocker.oldest = age;
  blocker.changed.all();
  if (!is_new) return true;
  blocker.txn = std::move(txn);
  blocker.answered = host_.clock->now();
  fibers_.spawn("intent", [this, name](Suspend s) { run(s, name); });
  return true;
}

bool BlockingIntents::is_in_progress(std::string_view intent) const {
  const auto found = blockers_.find(partition::name_of(TxnRef::read(intent).id));
  return found == blockers_.end() || host_.clock->now() < found->second.answered + kSilence;
}

void BlockingIntents::run(Suspend s, const partition::TransactionName& name) {
  Blocker& blocker = blockers_.at(name);
  const auto known = outcomes_.find(name);
  const std::optional<TxnOutcome> outcome =
      known == outcomes_.end() ? outcome_of(s, blocker) : known->second;
  if (outcome && remember(name, *outcome)) {
    SOMETIMES(blocking_intent_is_cleared);
    const std::set<std::string> keys = std::exchange(blocker.keys, {});
    (void)messages_.resolve(s, blocker.txn.id, *outcome, {keys.begin(), keys.end()},
                            host_.clock->now() + kRequestTimeout);
  } else if (outcome) {
    s.sleep_until(host_.clock->now() + kResolveGrace);
  }
  // Waiters that arrived meanwhile may be blocked on another key. Their retry meets that intent again.
  auto waiting = take_waiters(blocker);
  blockers_.erase(name);
  for (Callback<void()>& done : waiting) done();
}

std::vector<Callback<void()>> BlockingIntents::take_waiters(Blocker& blocker) {
  waiting_ -= blocker.waiting.size();
  waiting_bytes_ -= std::exchange(blocker.bytes, 0);
  return std::exchange(blocker.waiting, {});
}

void BlockingIntents::on_resolved(const partition::TransactionName& name) {
  const auto found = blockers_.find(name);
  if (found == blockers_.end()) return;
  found->second.changed.all();
  for (Callback<void()>& done : take_waiters(found->second)) done();
}

bool BlockingIntents::remember(const partition::TransactionName& name, const TxnOutcome& outcome) {
  // Without the record's keys, which may take megabytes.
  const TxnOutcome decision{.verdict = outcome.verdict, .commit = outcome.commit};
  if (!outcomes_.emplace(name, decision).second) return true;
  outcome_order_.push_back(name);
  if (outcome_order_.size() > kOutcomesMax) {
    outcomes_.erase(outcome_order_.front());
    outcome_order_.pop_front();
  }
  return false;
}

std::optional<TxnOutcome> BlockingIntents::outcome_of(Suspend s, Blocker& blocker) {
  const Time began = host_.clock->now();
  for (bool yields = false;;) {
    blocker.changed.wait_for(
        s, [&] { return blocker.waiting.empty() || blocker.must_yield() != yields; },
        host_.clock->now() + kPause);
    if (blocker.waiting.empty()) return std::nullopt;
    SOMETIMES(transaction_of_an_intent_is_queried);
    auto shown = messages_.show(s, blocker.txn, host_.clock->now() + kRequestTimeout);
    if (shown) blocker.answered = host_.clock->now();
    if (shown && shown->is_decided()) return shown;
    yields = blocker.must_yield();
    const std::string state =
        yields ? ""
               : messages_.coordinator_state(s, blocker.txn, host_.clock->now() + kRequestTimeout);
    if (yields || (state != kProgressing && host_.clock->now() - began > kAbortAfter) ||
        state == kOrphaned) {
      SOMETIMES(undecided_transaction_is_aborted);
      auto outcome = messages_.decide(s, blocker.txn.id, blocker.txn.anchor, Timestamp(),
                                      host_.clock->now() + kRequestTimeout);
      // Too old: the record was deleted after all intents were resolved. So this intent is gone, or belongs to an
      // aborted transaction.
      if (outcome && !outcome->is_decided()) outcome->verdict = Verdict::kAborted;
      if (outcome && outcome->commit) SOMETIMES(transaction_commits_between_query_and_abort);
      if (outcome) return outcome;
    }
  }
}

}  // namespace kahuna::node
