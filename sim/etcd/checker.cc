#include "sim/etcd/checker.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/text/encoding.h"
#include "sim/etcd/causes.h"
#include "sim/etcd/saved_snapshots.h"
#include "sim/etcd/wire.h"

namespace kahuna::sim::etcd {
namespace {

std::string line_of(const Call& call) {
  const Answer& answer = call.answer;
  return fmt::format("\n  #{} {} {} -> {} [{}..{} ms]", call.operation, path_of(call.request),
                     readable_body_of(call.request),
                     call.is_ok() ? fmt::format("r{} {}", answer.revision, text_of(answer.step))
                                  : text::printable(answer.error),
                     call.begun.clock.nanos() / 1'000'000, call.ended.clock.nanos() / 1'000'000);
}

std::vector<Pair> keys_with_lease(const State& state, int64_t lease) {
  std::vector<Pair> keys;
  for (const auto& [key, pair] : state)
    if (pair.lease == lease) keys.push_back({key});
  return keys;
}

// A delayed Campaign may create the key again, at a later revision.
bool has_key_of_campaign(const State& state, const Request& request) {
  const auto own = state.find(contender(request.name, request.lease));
  return own != state.end() && own->second.created == request.revision;
}

class TranscriptChecker {
 public:
  explicit TranscriptChecker(const Transcript& transcript) : past_(transcript) {}

  Judgement run() {
    const Transcript& transcript = past_.transcript;
    for (const Call& call : transcript.calls) check_order(call);
    for (const Watch& watch : transcript.watches) check_watch(watch);
    for (const Call& call : transcript.calls) check_answer(call);
    for (const Call& call : transcript.calls) check_lease(call);
    check_leased_keys();
    for (const Claim& claim : transcript.claims) check_claim(claim);
    for (const Observation& observation : transcript.observations) check_leaders(observation);
    for (const SavedSnapshot& snapshot : transcript.snapshots)
      if (std::string flaw = flaw_of_snapshot(snapshot, past_); !flaw.empty())
        reject("reply", std::move(flaw));
    for (const std::string& mismatch : transcript.mismatches) reject("reply", mismatch);
    if (const auto revision = first_revision_without_cause(past_))
      reject("revision", fmt::format("no request and no due lease explains revision {}\n  {}",
                                     *revision, text_of(past_.changes.at(*revision))));
    if (result_.finding == Finding::kOk && !(has_checked_write_ && has_checked_event_))
      result_ = {Finding::kUndecided, "vacuous", "no write or no event could be checked"};
    result_.checked = transcript.calls.size();
    return result_;
  }

 private:
  void reject(const char* kind, std::string text) {
    if (result_.finding == Finding::kOk) result_ = {Finding::kViolation, kind, std::move(text)};
  }

  // --- replies ---

  void check_order(const Call& call) {
    const auto basis = KeyspaceHistory::basis_of(call);
    if (!basis) return;
    const int64_t revision = call.answer.revision, known = past_.at_least(call.begun);
    if (*basis < revision && past_.writers.at(revision) != &call)
      reject("revision",
             "two writes share a revision" + line_of(*past_.writers.at(revision)) + line_of(call));
    if (*basis < known)
      reject("revision", fmt::format("a request misses revision {}, which was known before it{}",
                                     known, line_of(call)));
  }

  void check_answer(const Call& call) {
    const Request& request = call.request;
    if (call.answer.outcome == Outcome::kMalformed)
      reject("reply", "etcd gives no such answer" + line_of(call));
    if (call.answer.outcome == Outcome::kRefused && !is_refusal_right(call))
      reject("reply", "a refusal has no reason" + line_of(call));
    const auto state =
        past_.states.find(KeyspaceHistory::basis_of(call).value_or(call.answer.revision));
    if (!call.is_ok() || state == past_.states.end()) return;
    const auto expect = [&](const std::vector<Pair>& pairs) {
      if (pairs != call.answer.step.pairs)
        reject("reply", "a reply has the wrong keys" + line_of(call) + "\n  not " + text_of(pairs));
    };
    switch (request.rpc) {
      case Rpc::kStep: return check_step(call, state->first);
      case Rpc::kSerializableRange:
        return expect(effect_of(request.step, past_.states, state->first).reply.pairs);
      case Rpc::kHash: return check_hash(call);
      case Rpc::kListLeases: return check_listed_leases(call);
      case Rpc::kProclaim:
        if (!has_key_of_campaign(state->second, request) ||
            state->second.at(contender(request.name, request.lease)).value != request.step.value)
          reject("lock", "a proclamation is not in the key of its campaign" + line_of(call));
        break;
      case Rpc::kTimeToLive:
      case Rpc::kRevoke: return expect(keys_with_lease(state->second, request.lease));
      case Rpc::kLeader: return expect(first_contender(request.name, state->first));
      case Rpc::kUnlock:
      case Rpc::kResign:
        if (state->second.contains(contender(request.name, request.lease)))
          reject("lock", "a key outlives its release" + line_of(call));
        break;
      default: break;
    }
  }

  void check_step(const Call& call, int64_t basis) {
    const Effect effect = effect_of(call.request.step, past_.states, basis);
    const auto is_unreadable = [&](int64_t revision) {
      return revision > basis || revision < past_.compacted_at_least(call.begun);
    };
    if (effect.lacks_key || std::ranges::any_of(effect.revisions, is_unreadable))
      reject("reply", "a request should have been refused" + line_of(call));
    if (!effect.lacks_state && text_of(effect.reply) != text_of(call.answer.step))
      reject("reply", "a reply differs from the state at its revision" + line_of(call) +
                          "\n  not " + text_of(effect.reply));
    if (basis == call.answer.revision) return;
    has_checked_write_ = true;
    if (const auto& reported = past_.changes.at(basis + 1); reported != effect.changes)
      reject("watch", "the events of a revision differ from its write" + line_of(call) + "\n  " +
                          text_of(reported));
  }

  void check_hash(const Call& call) {
    if (!past_.states.contains(call.request.revision)) return;
    for (const Call* other : hashes_)
      if ((other->answer.hash == call.answer.hash) !=
          (past_.states.at(other->request.revision) == past_.states.at(call.request.revision)))
        reject("reply", "two hashes disagree with their states" + line_of(*other) + line_of(call));
    hashes_.push_back(&call);
  }

  bool is_refusal_right(const Call& call) const {
    const Request& request = call.request;
    const Refusal refusal = call.answer.refusal;
    if (request.rpc == Rpc::kProclaim && refusal == Refusal::kKeyNotFound)
      return past_.at_some_revision(call.begun, call.ended, [&](int64_t revision) {
        return !has_key_of_campaign(past_.states.at(revision), request);
      });
    // A hash is of the node's own replica, which may lag.
    if (request.rpc == Rpc::kHash && refusal == Refusal::kFutureRevision) return true;
    if (request.rpc == Rpc::kCompact || request.rpc == Rpc::kHash)
      return refusal == Refusal::kCompacted
                 ? request.revision <= past_.compacted_at_most(call.ended)
                 : request.revision > past_.at_least(call.begun);
    if (request.rpc != Rpc::kStep) return reports_lease_gone(call);
    return past_.at_some_revision(call.begun, call.ended, [&](int64_t basis) {
      const Effect effect = effect_of(request.step, past_.states, basis);
      if (refusal == Refusal::kKeyNotFound) return effect.lacks_key;
      if (refusal == Refusal::kLeaseNotFound)
        return std::ranges::any_of(effect.leases, [&](int64_t lease) {
          return past_.leases.at(lease).may_have_ended(call.ended);
        });
      return std::ranges::any_of(effect.revisions, [&](int64_t revision) {
        return refusal == Refusal::kCompacted ? revision < past_.compacted_at_most(call.ended)
                                              : revision > basis;
      });
    });
  }

  // --- watches ---

  void check_watch(const Watch& watch) {
    int64_t next = watch.start;
    for (const Notice& notice : watch.notices) {
      if (const std::string flaw = flaw_of(watch, notice, next); !flaw.empty())
        return reject("watch",
                      fmt::format("a watch {}\n  {} at {} ms", flaw, readable_body_of(watch),
                                  notice.at.clock.nanos() / 1'000'000));
      next = Watch::next_after(notice, next);
      has_checked_event_ |= !notice.events.empty();
    }
  }

  // Empty: the notice is right for a watch that owes the revisions from `next` on.
  std::string flaw_of(const Watch& watch, const Notice& notice, int64_t next) const {
    if ((notice.what == Notice::What::kCreated) != (&notice == watch.notices.data()))
      return "is not created first and once";
    if (notice.what == Notice::What::kCreated) return {};
    if (notice.what == Notice::What::kCompacted &&
        (notice.revision <= next || notice.revision > past_.compacted_at_most(notice.at)))
      return fmt::format("at revision {} ends for a compaction at {}", next, notice.revision);
    auto event = notice.events.begin();
    for (const int64_t end = Watch::next_after(notice, next); next < end; ++next) {
      std::vector<Pair> reported;
      for (; event != notice.events.end() && event->pair.modified == next; ++event) {
        reported.push_back(event->pair);
        if (!is_previous_right(watch, *event))
          return "has a wrong prev_kv for " + text_of(reported);
      }
      if (event != notice.events.end() && event->pair.modified < next) break;
      std::vector<Pair> expected = past_.changes.contains(next) ? past_.changes.at(next) : reported;
      std::erase_if(expected, [&](const Pair& pair) { return !watch.shows(pair); });
      if (reported.empty() && (!expected.empty() || (watch.shows_everything() && next > 1)))
        return fmt::format("leaves out revision {}", next);
      if (reported != expected) return "shows " + text_of(reported) + " for " + text_of(expected);
    }
    if (event == notice.events.end()) return {};
    return fmt::format("shows revision {} again or out of order", event->pair.modified);
  }

  bool is_previous_right(const Watch& watch, const Event& event) const {
    if (!watch.wants_previous || event.pair.version == 1) return !event.previous;
    // As in etcd, a watch that begins at the compact revision lacks the pairs before it.
    if (!event.previous && event.pair.modified == watch.start)
      return watch.start <= past_.compacted_at_most(watch.notices[0].at);
    const auto state = past_.states.find(event.pair.modified - 1);
    if (state == past_.states.end()) return event.previous.has_value();
    const auto found = state->second.find(event.pair.key);
    return found != state->second.end() && found->second == event.previous;
  }

  // --- leases and locks ---

  void check_lease(const Call& call) {
    const auto lease = past_.leases.find(call.request.lease);
    if (lease == past_.leases.end()) return;
    const LeaseLife& life = lease->second;
    if (reports_lease_gone(call) && !life.may_have_ended(call.ended))
      reject("lease",
             fmt::format("a lease ends {} ms early{}",
                         (life.promised - call.ended.clock).nanos() / 1'000'000, line_of(call)));
    if (call.answer.seconds > 0 && life.gone < call.begun)
      reject("lease", "a lease lives again" + line_of(call));
  }

  void check_listed_leases(const Call& list) {
    for (const Call& grant : past_.transcript.calls) {
      if (grant.request.rpc != Rpc::kGrant || !grant.is_ok() || list.begun < grant.ended) continue;
      const LeaseLife& life = past_.leases.at(grant.answer.lease);
      const bool is_listed = std::ranges::count(list.answer.leases, grant.answer.lease) > 0;
      if (is_listed ? life.gone < list.begun : !life.may_have_ended(list.ended))
        reject("lease", "a list is wrong about a lease" + line_of(grant) + line_of(list));
    }
  }

  void check_leased_keys() {
    for (const auto& [revision, state] : past_.states) {
      for (const auto& [key, pair] : state) {
        const auto lease = past_.leases.find(pair.lease);
        if (lease != past_.leases.end() && revision >= past_.at_most(lease->second.gone))
          return reject("lease", fmt::format("a key outlives its lease at revision {}\n  {}",
                                             revision, text_of(std::vector{pair})));
      }
    }
  }

  std::vector<Pair> first_contender(const std::string& name, int64_t revision) const {
    return effect_of(oldest_contender(name), past_.states, revision).reply.pairs;
  }

  // Only a compaction lets a stream skip a leader.
  void check_leaders(const Observation& observation) {
    std::vector<Pair> reported;
    int64_t revision = 0;
    for (const Notice& notice : observation.notices) {
      if (notice.revision <= revision || notice.events.size() != 1)
        return reject("lock", "an observer gets its leaders out of order");
      if (revision == 0 || past_.compacted_at_most(notice.at) > revision)
        revision = notice.revision - 1;
      while (revision < notice.revision) {
        const bool is_last = ++revision == notice.revision;
        if (is_last) reported = {notice.events[0].pair};
        if (!past_.states.contains(revision)) continue;
        const std::vector<Pair> leader = first_contender(observation.name, revision);
        if (leader != reported && (is_last || !leader.empty()))
          return reject("lock", fmt::format("an observer has {} for {} at revision {}",
                                            text_of(reported), text_of(leader), revision));
      }
    }
  }

  // The oldest key stays the oldest until it is deleted. So two such claims cannot hold at one revision.
  void check_claim(const Claim& claim) {
    const std::string key = contender(claim.name, claim.lease);
    const bool is_right = past_.at_some_revision(claim.begun, claim.ended, [&](int64_t revision) {
      const std::vector<Pair> first = first_contender(claim.name, revision);
      return !first.empty() && first[0].key == key;
    });
    if (!is_right)
      reject("lock", fmt::format("{} is granted, but is the oldest key at no revision of {}..{}",
                                 key, past_.at_least(claim.begun), past_.at_most(claim.ended)));
  }

  const KeyspaceHistory past_;
  Judgement result_;
  std::vector<const Call*> hashes_;
  bool has_checked_write_ = false, has_checked_event_ = false;
};

}  // namespace

Judgement check_transcript(const Transcript& transcript) {
  return TranscriptChecker(transcript).run();
}

}  // namespace kahuna::sim::etcd
