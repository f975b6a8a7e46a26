#include "kahuna/keyspace/evaluation.h"

#include <algorithm>

#include "kahuna/keyspace/pages.h"
#include "runtime/probe.h"

namespace kahuna::keyspace {
namespace {

constexpr size_t kPairBytes = 64;  // in a reply, beside key and value

bool is_within(int64_t number, int64_t least, int64_t most) {
  return number >= least && (most == 0 || number <= most);
}

}  // namespace

void Evaluation::run(const Ask& ask, Reply& reply) {
  if (ask.step.what == Step::What::kRange)
    page(ask, reply);
  else
    reply.step = run(ask.step);
  reply.refusal = refusal_;
  if (!is_refused()) return;
  reply.step = {};
  changes_.clear();
}

StepReply Evaluation::run(const Step& step) {
  StepReply reply;
  if (is_refused()) return reply;
  switch (step.what) {
    case Step::What::kRange: range(step, reply); break;
    case Step::What::kPut: put(step, reply); break;
    case Step::What::kDelete: remove(step, reply); break;
    case Step::What::kTxn:
      reply.succeeded =
          std::ranges::all_of(step.compares, [this](const Compare& each) { return holds(each); });
      for (const Step& inner : reply.succeeded ? step.then : step.otherwise)
        reply.replies.push_back(run(inner));
  }
  reply.revision = revision_ + (changes_.empty() ? 0 : 1);
  return reply;
}

bool Evaluation::holds(const Compare& asked) {
  Entries entries = entries_of(asked.keys, revision_, MUTANT(keyspace_compares_after_steps));
  if (is_refused() || (entries.empty() && asked.field == Field::kValue)) return false;
  if (entries.empty()) entries.emplace_back();
  const Pair other{{}, asked.value, asked.number, asked.number, asked.number, asked.number};
  return std::ranges::all_of(entries, [&](const View::Entry& entry) {
    const int order = compare(
        asked.field, asked.field == Field::kValue ? whole(entry) : entry.mark.pair({}), other);
    switch (asked.relation) {
      case Compare::Relation::kEqual: return order == 0;
      case Compare::Relation::kGreater: return order > 0;
      case Compare::Relation::kLess: return order < 0;
      case Compare::Relation::kNotEqual: break;
    }
    return order != 0;
  });
}

void Evaluation::put(const Step& step, StepReply& reply) {
  const Entries found = entries_of(step.keys, revision_, /*sees_changes=*/false);
  if (found.empty() && (step.keeps_value || step.keeps_lease)) return refuse(Refusal::kKeyNotFound);
  if (step.lease != 0 && !is_repeat_ && view_.lease(step.lease).granted_seconds == 0 &&
      !MUTANT(keyspace_takes_ended_leases))
    return refuse(Refusal::kLeaseNotFound);
  const Mark old = found.empty() ? Mark{.created = revision_ + 1} : found[0].mark;
  if (step.wants_previous && !found.empty()) reply.pairs.push_back(whole(found[0]));
  change({step.keys.key, step.keeps_value ? value_of(old) : step.value, old.created, revision_ + 1,
          old.version + 1, step.keeps_lease ? old.lease : step.lease});
}

void Evaluation::remove(const Step& step, StepReply& reply) {
  for (View::Entry& entry : entries_of(step.keys, revision_, /*sees_changes=*/true)) {
    if (step.wants_previous) reply.pairs.push_back(whole(entry));
    ++reply.count;
    change({.key = std::move(entry.key), .modified = revision_ + 1});
  }
}

void Evaluation::change(Pair pair) {
  if (changes_.size() == kChangesMax) return refuse(Refusal::kTooLarge);
  changes_.push_back(std::move(pair));
}

int64_t Evaluation::revision_of(const Selection& selection) {
  if (selection.revision <= 0) return revision_;
  if (selection.revision > revision_) refuse(Refusal::kFutureRevision);
  if (selection.revision < view_.root().status.compacted || view_.is_skipped(selection.revision))
    refuse(Refusal::kCompacted);
  return selection.revision;
}

void Evaluation::range(const Step& step, StepReply& reply) {
  const Selection& selection = step.selection;
  select(selection, entries_of(step.keys, revision_of(selection), selection.revision <= 0),
         SIZE_MAX, reply);
  conclude(selection, reply);
}

void Evaluation::page(const Ask& ask, Reply& reply) {
  const int64_t revision = revision_of(ask.step.selection);
  if (is_refused()) return;
  const Keys& keys = ask.step.keys;
  const size_t most = FAULT_POINT(keyspace_range_page_is_short) ? 2 : kPageRecords;
  View::Scan scan = view_.scan({std::max(keys.key, ask.cursor), keys.end}, revision, most);
  reply.cursor = select(ask.step.selection, scan.entries, kPageBytes, reply.step);
  if (reply.cursor.empty()) reply.cursor = std::move(scan.next);
  reply.step.revision = revision_;
}

std::string Evaluation::select(const Selection& s, const Entries& entries, size_t bytes_max,
                               StepReply& reply) {
  const bool by_value = s.order == Field::kValue;
  const bool takes_the_first = s.limit > 0 && s.order == Field::kKey && !s.descending;
  size_t bytes = 0;
  auto at = entries.begin();
  for (; at != entries.end() && bytes < bytes_max; ++at) {
    ++reply.count;
    if (!is_within(revision_at(at->mark.place), s.modified_min, s.modified_max) ||
        !is_within(at->mark.created, s.created_min, s.created_max))
      continue;
    ++reply.selected;
    if (s.count_only || (takes_the_first && reply.selected > s.limit)) continue;
    bytes += at->key.size() + (by_value || !s.keys_only ? at->mark.value_bytes : 0);
    reply.pairs.push_back(by_value ? whole(*at) : at->mark.pair(at->key));
  }
  arrange(s, reply.pairs);
  for (Pair& pair : reply.pairs)
    if (!by_value && spend(kPairBytes + pair.key.size()) && !s.keys_only)
      pair.value =
          value_of(std::ranges::lower_bound(entries, pair.key, {}, &View::Entry::key)->mark);
  return at == entries.end() ? std::string() : at->key;
}

Evaluation::Entries Evaluation::entries_of(const Keys& keys, int64_t revision, bool sees_changes) {
  if (is_refused()) return {};
  View::Scan scan = view_.scan(keys, revision, kTxnKeysReadMax - keys_read_);
  Entries entries = std::move(scan.entries);
  keys_read_ += entries.size();
  if (sees_changes && !changes_.empty()) {
    for (size_t i = changed_.size(); i < changes_.size(); ++i) {
      const Pair& pair = changes_[i];
      changed_[pair.key] = {.place = first_place_of(pair.modified) + i,
                            .created = pair.created,
                            .version = pair.version,
                            .lease = pair.lease,
                            .value_bytes = uint32_t(pair.value.size())};
    }
    std::erase_if(entries,
                  [this](const View::Entry& entry) { return changed_.contains(entry.key); });
    for (auto at = changed_.lower_bound(keys.key); at != changed_.end() && keys.contains(at->first);
         ++at, ++keys_read_)
      if (at->second.version > 0) entries.push_back({at->first, at->second});
    std::ranges::sort(entries, {}, &View::Entry::key);
  }
  if (scan.next.empty() && keys_read_ <= kTxnKeysReadMax) return entries;
  refuse(Refusal::kTooLarge);
  return {};
}

bool Evaluation::spend(size_t bytes) {
  bytes_read_ += bytes;
  if (bytes_read_ > kTxnReplyBytesMax) refuse(Refusal::kTooLarge);
  return !is_refused();
}

std::string Evaluation::value_of(const Mark& mark) {
  if (mark.value_bytes == 0 || !spend(mark.value_bytes)) return {};
  const Place own = mark.place - first_place_of(revision_ + 1);
  return own < changes_.size() ? changes_[own].value : view_.pair_at(mark.place).value;
}

Pair Evaluation::whole(const View::Entry& entry) {
  spend(kPairBytes + entry.key.size());
  Pair pair = entry.mark.pair(entry.key);
  pair.value = value_of(entry.mark);
  return pair;
}

}  // namespace kahuna::keyspace
