#include "kahuna/keyspace/pages.h"

#include <algorithm>
#include <iterator>

namespace kahuna::keyspace {

int compare(Field field, const Pair& a, const Pair& b) {
  const auto by = [&](int64_t Pair::* number) {
    return int(a.*number > b.*number) - int(a.*number < b.*number);
  };
  switch (field) {
    case Field::kKey: return a.key.compare(b.key);
    case Field::kValue: return a.value.compare(b.value);
    case Field::kVersion: return by(&Pair::version);
    case Field::kCreated: return by(&Pair::created);
    case Field::kModified: return by(&Pair::modified);
    case Field::kLease: break;
  }
  return by(&Pair::lease);
}

void arrange(const Selection& selection, std::vector<Pair>& pairs) {
  if (selection.order != Field::kKey || selection.descending)
    std::ranges::stable_sort(pairs, [&](const Pair& a, const Pair& b) {
      const int order = compare(selection.order, a, b);
      return selection.descending ? order > 0 : order < 0;
    });
  if (selection.limit > 0 && std::ssize(pairs) > selection.limit) pairs.resize(selection.limit);
}

void conclude(const Selection& selection, StepReply& reply) {
  reply.more = !selection.count_only && reply.selected > std::ssize(reply.pairs);
  if (selection.keys_only)
    for (Pair& pair : reply.pairs) pair.value.clear();
}

Pages::Pages(Request request, size_t pairs_bytes_max)
    : request_(std::move(request)),
      selection_(request_.step.selection),
      pairs_bytes_max_(pairs_bytes_max) {}

void Pages::restart() {
  whole_.reset();
  bytes_ = 0;
  request_.cursor.clear();
  request_.step.selection = selection_;
}

void Pages::join(Reply page) {
  const auto weigh = [](const Pair& pair) {
    return sizeof pair + pair.key.size() + pair.value.size();
  };
  for (const Pair& pair : page.step.pairs) bytes_ += weigh(pair);
  for (const Event& event : page.events)
    bytes_ += weigh(event.pair) + (event.previous ? weigh(*event.previous) : 0);
  request_.cursor = std::exchange(page.cursor, {});
  if (!whole_) {
    whole_ = std::move(page);
    return;
  }
  std::ranges::move(page.step.pairs, std::back_inserter(whole_->step.pairs));
  std::ranges::move(page.leases, std::back_inserter(whole_->leases));
  std::ranges::move(page.events, std::back_inserter(whole_->events));
  whole_->step.count += page.step.count;
  whole_->step.selected += page.step.selected;
  whole_->through = page.through;
}

std::optional<Reply> Pages::add(Reply page) {
  if (request_.what == Request::What::kStep && request_.step.what == Step::What::kDelete)
    return add_to_deletion(std::move(page));
  std::optional<Reply> whole = add_to_read(std::move(page));
  if (!whole || !deletion_) return whole;
  if (whole->refusal != Refusal::kNone || whole->status.id != deletion_->status.id)
    return Reply{Refusal::kReplyLost, whole->status};
  deletion_->step.pairs = std::move(whole->step.pairs);
  deletion_->omits_pairs = whole->omits_pairs;
  return std::move(deletion_);
}

std::optional<Reply> Pages::add_to_deletion(Reply page) {
  if (page.refusal == Refusal::kTooLarge && std::exchange(request_.step.wants_previous, false)) {
    reads_previous_later_ = true;
    return std::nullopt;
  }
  if (!reads_previous_later_ || page.step.count == 0) return page;
  request_.step.what = Step::What::kRange;
  request_.step.selection = selection_ = {.revision = page.status.revision - 1};
  deletion_ = std::move(page);
  return std::nullopt;
}

std::optional<Reply> Pages::add_to_read(Reply page) {
  const bool is_range =
      request_.what == Request::What::kStep && request_.step.what == Step::What::kRange;
  // A client that reads the newest revision must not get a compaction error.
  const bool is_overtaken =
      is_range && page.refusal == Refusal::kCompacted && selection_.revision <= 0;
  if (whole_ && (is_overtaken || page.status.id != whole_->status.id)) {
    restart();
    return std::nullopt;
  }
  if (page.refusal != Refusal::kNone) return page;
  if (request_.what == Request::What::kLeaseKeys && selection_.limit > 0) return page;
  join(std::move(page));
  if (is_range && pairs_bytes_max_ > 0 && bytes_ > std::min(pairs_bytes_max_, kJoinedBytesMax))
    return Reply{.status = whole_->status, .omits_pairs = true};
  if (bytes_ > kJoinedBytesMax) return Reply{Refusal::kTooLarge, whole_->status};
  if (!is_range) return request_.cursor.empty() ? std::move(whole_) : std::nullopt;
  if (request_.cursor.empty()) {
    arrange(selection_, whole_->step.pairs);
    conclude(selection_, whole_->step);
    return std::move(whole_);
  }
  Selection& next = request_.step.selection;
  if (next.revision <= 0) next.revision = whole_->status.revision;
  if (selection_.limit > 0 && selection_.order == Field::kKey && !selection_.descending) {
    next.limit = selection_.limit - std::ssize(whole_->step.pairs);
    next.count_only |= next.limit == 0;
  }
  return std::nullopt;
}

}  // namespace kahuna::keyspace
