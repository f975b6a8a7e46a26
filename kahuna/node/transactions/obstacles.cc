#include "kahuna/node/transactions/obstacles.h"

#include <algorithm>
#include <utility>

#include "runtime/backoff.h"
#include "runtime/probe.h"

namespace kahuna::node {

using partition::Verdict;

bool Obstacles::clear(std::string_view intent, Timestamp age, size_t bytes, Callback<void()> done) {
  if (waiting_ >= kWaitingMax || waiting_bytes_ + bytes > kWaitingBytesMax) return false;
  ++waiting_;
  waiting_bytes_ += bytes;
  TxnRef txn = TxnRef::read(intent);
  const partition::TransactionName name = partition::name_of(txn.id);
  const auto [found, is_new] = met_.try_emplace(name);
  Met& met = found->second;
  met.keys.insert(txn.key);
  met.waiting.push_back(std::move(done));
  met.bytes += bytes;
  if (age && (!met.oldest || age < met.oldest)) met.oldest = age;
  if (!is_new) return true;
  met.txn = std::move(txn);
  fibers_.spawn("obstacle", [this, name](Suspend s) { run(s, name); });
  return true;
}

void Obstacles::run(Suspend s, const partition::TransactionName& name) {
  Met& met = met_.at(name);
  const auto told = told_.find(name);
  const TxnOutcome outcome = told == told_.end() ? outcome_of(s, met) : told->second;
  if (tell(name, outcome)) {
    SOMETIMES(obstacle_is_cleared);
    const std::set<std::string> keys = std::exchange(met.keys, {});
    (void)messages_.settle(s, met.txn.id, outcome, {keys.begin(), keys.end()},
                           host_.clock->now() + kAskPatience);
  } else {
    s.sleep_until(host_.clock->now() + kSettlesSoon);
  }
  // Those who have come meanwhile may wait for another key of it: they meet that once more.
  auto waiting = std::move(met.waiting);
  waiting_ -= waiting.size();
  waiting_bytes_ -= met.bytes;
  met_.erase(name);
  for (Callback<void()>& done : waiting) done();
}

bool Obstacles::tell(const partition::TransactionName& name, const TxnOutcome& outcome) {
  if (!told_.emplace(name, outcome).second) return true;
  told_order_.push_back(name);
  if (told_order_.size() > kToldMax) {
    told_.erase(told_order_.front());
    told_order_.pop_front();
  }
  return false;
}

TxnOutcome Obstacles::outcome_of(Suspend s, const Met& met) {
  const Time began = host_.clock->now();
  for (Backoff backoff(kPauseMin, kPauseMax);;) {
    const auto shown = messages_.show(s, met.txn, host_.clock->now() + kAskPatience);
    if (shown && shown->is_decided()) return *shown;
    const bool yields = met.oldest && met.oldest < met.txn.age;
    if (yields || host_.clock->now() - began > kPatience) {
      SOMETIMES(undecided_transaction_is_aborted);
      if (MUTANT(undecided_taken_for_aborted)) return {.verdict = Verdict::kAborted};
      auto outcome = messages_.decide(s, met.txn.id, met.txn.anchor, Timestamp(),
                                      host_.clock->now() + kAskPatience);
      // Too old: its record went when all of its intents were settled, so this one is of an aborted one, or
      // is there no more.
      if (outcome && !outcome->is_decided()) outcome->verdict = Verdict::kAborted;
      if (outcome) return *outcome;
    }
    s.sleep_until(host_.clock->now() + backoff.next());
  }
}

}  // namespace kahuna::node
