#include "kahuna/gateway/redis/streams/delivery.h"

#include "kahuna/gateway/redis/streams/progress.h"

namespace kahuna::gateway::redis::streams {
namespace {

// A consumer that finds nothing stores its time only so often, since each write is a commit.
constexpr int64_t kSeenIntervalMs = 1000;

}  // namespace

Result<Delivery> Delivery::begin(Database& db, Stream& stream, Group group,
                                 std::string_view consumer, Now now) {
  Delivery it(db, stream, std::move(group), now);
  ASSIGN_OR_RETURN(std::optional<Consumer> found, it.groups_.find_consumer(it.group_, consumer));
  if (found) {
    it.consumer_ = *std::move(found);
    return it;
  }
  it.consumer_.name = consumer;
  it.is_new_consumer_ = it.has_changed_ = true;
  RETURN_IF_ERROR(within_limits(it.groups_.put_consumer(it.group_, it.consumer_)));
  return it;
}

Result<Reply> Delivery::read_new(uint64_t count, bool is_acknowledged) {
  std::vector<Reply> entries;
  const auto deliver = [&](StreamId id, Stream::Fields fields) -> Result<bool> {
    ASSIGN_OR_RETURN(entries.emplace_back(), entry_reply(db_, id, fields));
    advance_group(stream_, group_, id);
    if (!is_acknowledged) {
      RETURN_IF_ERROR(reserve_element(db_, consumer_.name.size()));
      RETURN_IF_ERROR(groups_.put_pending(group_, consumer_, {.id = id, .delivered_ms = now_}));
      consumer_.active_ms = now_;
    }
    return entries.size() < count;
  };
  if (const std::optional<StreamId> first = group_.last_id.next())
    RETURN_IF_ERROR(stream_.visit({*first}, Direction::kForward, deliver));
  if (!entries.empty()) {
    has_changed_ = true;
    RETURN_IF_ERROR(groups_.put(group_));
  }
  return Reply::list(std::move(entries));
}

Result<Reply> Delivery::read_again(StreamId after, uint64_t count) {
  const std::optional<StreamId> first = after.next();
  if (!first) return Reply::list({});
  ASSIGN_OR_RETURN(auto pending, list_pending(db_, stream_, group_, {&consumer_, {*first}, count}));
  std::vector<Reply> entries;
  for (PendingEntry& each : pending) {
    ASSIGN_OR_RETURN(entries.emplace_back(), one_entry_reply(db_, stream_, {each.id, each.id}));
    if (is_nil(entries.back())) {
      entries.back() = list_reply(id_reply(each.id), nil_list());
      continue;
    }
    each.delivered_ms = now_;
    ++each.deliveries;
    has_changed_ = true;
    RETURN_IF_ERROR(groups_.put_pending(group_, consumer_, each));
  }
  return Reply::list(std::move(entries));
}

Result<Reply> Delivery::claim_idle(int64_t idle_ms_min, uint64_t count) {
  // No index has the order of idle times, so it holds among so many first idle entries.
  constexpr uint64_t kSortedMin = 1000;
  PendingQuery query{.count = std::max(count, kSortedMin),
                     .delivered_ms_max = idle_ms_min > 0 ? now_ - idle_ms_min : INT64_MAX};
  std::vector<PendingEntry> idle;
  for (std::optional<StreamId> from = StreamId(); from && idle.size() < count;) {
    query.range.first = *from;
    ASSIGN_OR_RETURN(auto page, list_pending(db_, stream_, group_, query));
    from = page.size() == query.count ? page.back().id.next() : std::nullopt;
    for (PendingEntry& each : page) {
      ASSIGN_OR_RETURN(const bool is_present, stream_.contains(each.id));
      if (is_present) idle.push_back(std::move(each));
    }
  }
  std::ranges::stable_sort(idle, {}, &PendingEntry::delivered_ms);
  std::vector<Reply> entries;
  for (const PendingEntry& each : idle) {
    if (entries.size() == count) break;
    ASSIGN_OR_RETURN(
        Reply entry,
        claim({.id = each.id, .delivered_ms = now_, .deliveries = each.deliveries + 1}, false));
    entry.items.push_back(Reply::integer(idle_ms(each.delivered_ms, now_)));
    entry.items.push_back(count_reply(each.deliveries));
    entries.push_back(std::move(entry));
  }
  return Reply::list(std::move(entries));
}

Result<bool> Delivery::keep_if_present(StreamId id) {
  ASSIGN_OR_RETURN(const bool is_present, stream_.contains(id));
  if (is_present) return true;
  ASSIGN_OR_RETURN(const bool was_pending, groups_.erase_pending(group_, id));
  has_changed_ = has_changed_ || was_pending;
  return false;
}

Result<Reply> Delivery::claim(const PendingEntry& entry, bool only_id) {
  RETURN_IF_ERROR(reserve_element(db_, consumer_.name.size()));
  RETURN_IF_ERROR(groups_.put_pending(group_, consumer_, entry));
  consumer_.active_ms = now_;
  has_changed_ = true;
  return only_id ? id_reply(entry.id) : one_entry_reply(db_, stream_, {entry.id, entry.id});
}

Result<> Delivery::skip_to(StreamId id) {
  if (id <= group_.last_id) return {};
  group_.last_id = id;
  has_changed_ = true;
  return groups_.put(group_);
}

Result<> Delivery::finish() {
  if (!has_changed_ && idle_ms(consumer_.seen_ms, now_) < kSeenIntervalMs) return {};
  consumer_.seen_ms = now_;
  RETURN_IF_ERROR(groups_.put_consumer(group_, consumer_));
  RETURN_IF_ERROR(store_stream(db_, stream_));
  if (is_new_consumer_) db_.notify(stream_.key(), "xgroup-createconsumer");
  return {};
}

}  // namespace kahuna::gateway::redis::streams
