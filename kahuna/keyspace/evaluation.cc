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

void Evaluation::run(const Request& request, Reply& reply) {
  if (request.step.what == Step::What::kRange)
    page(request, reply);
  else
    reply.step = run(request.step);
  reply.refusal = refusal_;
  if (inner_steps_ > kTxnStepsMax) std::ranges::sort(changes_, {}, &Pair::key);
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
      for (const Step& inner : reply.succeeded ? step.then : step.otherwise) {
        // A frame has room for the replies of kTxnStepsMax steps beside kTxnReplyBytesMax.
        constexpr size_t kStepReplyBytes = 48;
        if (++inner_steps_ > kTxnStepsMax) spend(kStepReplyBytes);
        reply.replies.push_back(run(inner));
      }
  }
  reply.revision = revision_ + (changes_.empty() ? 0 : 1);
  return reply;
}

void Evaluation::scan(const Keys& keys, int64_t revision, bool sees_changes,
                      const std::invocable<Entries&> auto& take) {
  // A step within the former limits takes one batch.
  constexpr size_t kBatchKeys = kFormerStepLimits.keys_read;
  for (size_t i = changed_.size(); sees_changes && i < changes_.size(); ++i)
    changed_[changes_[i].key] = i;
  Keys rest;
  for (const Keys* left = &keys; !is_refused(); left = &rest) {
    const size_t room = limits_.keys_read - keys_read_;
    View::Scan batch = view_.scan(*left, revision, std::min(room, kBatchKeys));
    const bool is_last = batch.next.empty();
    keys_read_ += batch.entries.size();
    if (sees_changes && !changed_.empty())
      merge_changes({left->key, is_last ? keys.end : batch.next}, batch.entries);
    if (keys_read_ > limits_.keys_read || (!is_last && room <= kBatchKeys))
      return refuse(Refusal::kTooLarge);
    if (!batch.entries.empty()) take(batch.entries);
    if (is_last) return;
    rest = {std::move(batch.next), keys.end};
  }
}

bool Evaluation::holds(const Compare& condition) {
  const Pair other{
      {}, condition.value, condition.number, condition.number, condition.number, condition.number};
  const auto holds_for = [&](const View::Entry& entry) {
    const int order =
        compare(condition.field,
                condition.field == Field::kValue ? whole(entry) : entry.mark.pair({}), other);
    switch (condition.relation) {
      case Compare::Relation::kEqual: return order == 0;
      case Compare::Relation::kGreater: return order > 0;
      case Compare::Relation::kLess: return order < 0;
      case Compare::Relation::kNotEqual: break;
    }
    return order != 0;
  };
  std::optional<bool> all_hold;  // none: the range is empty
  scan(condition.keys, revision_, /*sees_changes=*/false, [&](const Entries& entries) {
    all_hold = all_hold.value_or(true) && std::ranges::all_of(entries, holds_for);
  });
  return !is_refused() &&
         (all_hold ? *all_hold : condition.field != Field::kValue && holds_for({}));
}

void Evaluation::put(const Step& step, StepReply& reply) {
  Entries found;
  scan(step.keys, revision_, /*sees_changes=*/false, [&](Entries& one) { found.swap(one); });
  if (found.empty() && (step.keeps_value || step.keeps_lease)) return refuse(Refusal::kKeyNotFound);
  if (step.lease != 0 && !is_repeat_ && view_.lease(step.lease).granted_seconds == 0)
    return refuse(Refusal::kLeaseNotFound);
  const Mark old = found.empty() ? Mark{.created = revision_ + 1} : found[0].mark;
  if (step.wants_previous && !found.empty()) reply.pairs.push_back(whole(found[0]));
  change({step.keys.key, step.keeps_value ? value_of(found[0]) : step.value, old.created,
          revision_ + 1, old.version + 1, step.keeps_lease ? old.lease : step.lease});
}

void Evaluation::remove(const Step& step, StepReply& reply) {
  scan(step.keys, revision_, /*sees_changes=*/true, [&](Entries& entries) {
    for (View::Entry& entry : entries) {
      if (step.wants_previous) reply.pairs.push_back(whole(entry));
      ++reply.count;
      change({.key = std::move(entry.key), .modified = revision_ + 1});
    }
  });
}

void Evaluation::change(Pair pair) {
  changed_key_bytes_ += pair.key.size();
  if (changes_.size() == limits_.changes ||
      (changes_.size() >= kChangesMax && changed_key_bytes_ > limits_.changed_key_bytes))
    return refuse(Refusal::kTooLarge);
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
  const size_t spent = bytes_read_;
  scan(step.keys, revision_of(selection), selection.revision <= 0, [&](const Entries& entries) {
    // select() counts the pairs that it keeps of earlier batches again.
    if (selection.order != Field::kValue) bytes_read_ = spent;
    select(selection, entries, SIZE_MAX, reply);
  });
  conclude(selection, reply);
}

void Evaluation::page(const Request& request, Reply& reply) {
  const int64_t revision = revision_of(request.step.selection);
  if (is_refused()) return;
  const Keys& keys = request.step.keys;
  const size_t most = FAULT_POINT(keyspace_range_page_is_short) ? 2 : kPageRecords;
  View::Scan found = view_.scan({std::max(keys.key, request.cursor), keys.end}, revision, most);
  reply.cursor = select(request.step.selection, found.entries, kPageBytes, reply.step);
  if (reply.cursor.empty()) reply.cursor = std::move(found.next);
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
  for (Pair& pair : reply.pairs) {
    if (by_value || !spend(kPairBytes + pair.key.size() + pair.value.size()) || s.keys_only)
      continue;
    if (pair.key >= entries.front().key)
      pair.value = value_of(*std::ranges::lower_bound(entries, pair.key, {}, &View::Entry::key));
  }
  return at == entries.end() ? std::string() : at->key;
}

void Evaluation::merge_changes(const Keys& keys, Entries& entries) {
  std::erase_if(entries, [this](const View::Entry& entry) { return changed_.contains(entry.key); });
  for (auto at = changed_.lower_bound(keys.key); at != changed_.end() && keys.contains(at->first);
       ++at, ++keys_read_) {
    const Pair& pair = changes_[at->second];
    if (pair.version == 0) continue;
    entries.push_back({pair.key,
                       {.place = first_place_of(pair.modified),
                        .created = pair.created,
                        .version = pair.version,
                        .lease = pair.lease,
                        .value_bytes = uint32_t(pair.value.size())}});
  }
  std::ranges::sort(entries, {}, &View::Entry::key);
}

bool Evaluation::spend(size_t bytes) {
  bytes_read_ += bytes;
  if (bytes_read_ > kTxnReplyBytesMax) refuse(Refusal::kTooLarge);
  return !is_refused();
}

std::string Evaluation::value_of(const View::Entry& entry) {
  const Mark& mark = entry.mark;
  if (mark.value_bytes == 0 || !spend(mark.value_bytes)) return {};
  if (revision_at(mark.place) > revision_) return changes_[changed_.at(entry.key)].value;
  return view_.pair_at(mark.place, entry.key).value;
}

Pair Evaluation::whole(const View::Entry& entry) {
  spend(kPairBytes + entry.key.size());
  Pair pair = entry.mark.pair(entry.key);
  pair.value = value_of(entry);
  return pair;
}

}  // namespace kahuna::keyspace
