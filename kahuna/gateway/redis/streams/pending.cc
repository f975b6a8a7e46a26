// Commands that list, acknowledge and claim pending entries.
#include "kahuna/gateway/redis/streams/delivery.h"

namespace kahuna::gateway::redis::streams {
namespace {

// XAUTOCLAIM looks at so many pending entries for each one that it may claim.
constexpr uint64_t kScannedPerClaim = 10;

Result<Reply> pending_summary(Database& db, StreamGroups groups, const Group& group) {
  ASSIGN_OR_RETURN(const uint64_t count, groups.count_pending(group));
  if (count == 0) return list_reply(count_reply(0), Reply::nil(), Reply::nil(), nil_list());
  ASSIGN_OR_RETURN(const IdRange range, groups.pending_range(group));
  std::vector<Reply> owners;
  const auto add = [&](const Consumer& consumer) -> Result<bool> {
    ASSIGN_OR_RETURN(const uint64_t owned, groups.count_pending(group, &consumer));
    if (owned == 0) return true;
    RETURN_IF_ERROR(reserve_element(db, consumer.name.size()));
    owners.push_back(list_reply(bulk_reply(consumer.name), Reply::bulk(std::to_string(owned))));
    return true;
  };
  RETURN_IF_ERROR(groups.visit_consumers(group, add));
  return list_reply(count_reply(count), id_reply(range.first), id_reply(range.last),
                    Reply::list(std::move(owners)));
}

// Takes "[IDLE ms] first last count" from the front of `rest`.
Result<PendingQuery> take_pending_query(Args& rest, Now now) {
  PendingQuery query;
  if (rest.empty()) return query;
  if (rest.size() < 3 || rest.size() > 6) return refuse_syntax();
  if (is_keyword(rest[0], "idle")) {
    ASSIGN_OR_RETURN(const int64_t idle, parse_integer(rest[1]));
    if (idle > 0) query.delivered_ms_max = now - idle;
    rest = rest.subspan(2);
    if (rest.size() < 3) return refuse_syntax();
  }
  ASSIGN_OR_RETURN(query.count, parse_clamped(rest[2]));
  ASSIGN_OR_RETURN(query.range, parse_range(rest[0], rest[1]));
  rest = rest.subspan(3);
  return query;
}

struct Claim {
  int64_t idle_ms_min = 0;
  int64_t delivered_ms = 0;
  int64_t deliveries = -1;  // negative: count on
  bool only_id = false, is_forced = false;
  StreamId last_id = {};
  std::vector<StreamId> ids = {};  // of XCLAIM
  IdRange range = {};              // of XAUTOCLAIM
  uint64_t count = 100;            // likewise

  Result<Reply> apply(Delivery& delivery, PendingEntry entry) const {
    entry.delivered_ms = delivered_ms;
    entry.deliveries =
        deliveries >= 0 ? static_cast<uint64_t>(deliveries) : entry.deliveries + (only_id ? 0 : 1);
    return delivery.claim(entry, only_id);
  }
};

Result<int64_t> parse_claim_number(std::string_view text, const std::string& what,
                                   const char* command = "XCLAIM") {
  if (const std::optional<int64_t> number = read_integer(text)) return *number;
  return refuse("Invalid " + what + " argument for " + command);
}

Result<Claim> parse_claim(Args args, Now now) {
  Claim claim{.delivered_ms = now};
  ASSIGN_OR_RETURN(claim.idle_ms_min, parse_claim_number(args[4], "min-idle-time"));
  for (const std::string_view text : args.subspan(5)) {
    const std::optional<StreamId> id = StreamId::read(text);
    if (!id) break;
    claim.ids.push_back(*id);
  }
  for (size_t i = 5 + claim.ids.size(); i < args.size(); ++i) {
    const bool has_next = i + 1 < args.size();
    if (is_keyword(args[i], "force")) {
      claim.is_forced = true;
    } else if (is_keyword(args[i], "justid")) {
      claim.only_id = true;
    } else if (has_next && is_keyword(args[i], "idle")) {
      ASSIGN_OR_RETURN(const int64_t idle, parse_claim_number(args[++i], "IDLE option"));
      claim.delivered_ms = now - std::max<int64_t>(idle, 0);
    } else if (has_next && is_keyword(args[i], "time")) {
      ASSIGN_OR_RETURN(claim.delivered_ms, parse_claim_number(args[++i], "TIME option"));
    } else if (has_next && is_keyword(args[i], "retrycount")) {
      ASSIGN_OR_RETURN(claim.deliveries, parse_claim_number(args[++i], "RETRYCOUNT option"));
    } else if (has_next && is_keyword(args[i], "lastid")) {
      ASSIGN_OR_RETURN(claim.last_id, parse_id(args[++i]));
    } else {
      return refuse("Unrecognized XCLAIM option '" + printable(args[i]) + "'");
    }
  }
  if (claim.delivered_ms < 0 || claim.delivered_ms > now) claim.delivered_ms = now;
  return claim;
}

Result<Claim> parse_auto_claim(Args args, Now now) {
  Claim claim{.delivered_ms = now};
  ASSIGN_OR_RETURN(claim.idle_ms_min, parse_claim_number(args[4], "min-idle-time", "XAUTOCLAIM"));
  ASSIGN_OR_RETURN(claim.range, parse_range(args[5], "+"));
  for (size_t i = 6; i < args.size(); ++i) {
    if (i + 1 < args.size() && is_keyword(args[i], "count")) {
      const int64_t count = read_integer(args[++i]).value_or(0);
      if (count < 1 || count > INT64_MAX / 16) return refuse("COUNT must be > 0");
      claim.count = count;
    } else if (is_keyword(args[i], "justid")) {
      claim.only_id = true;
    } else {
      return refuse_syntax();
    }
  }
  return claim;
}

Result<std::optional<PendingEntry>> first_pending(Stream& stream, const Group& group,
                                                  std::optional<StreamId> from) {
  std::optional<PendingEntry> first;
  const auto take = [&](const PendingEntry& entry) {
    first = entry;
    return false;
  };
  if (from) RETURN_IF_ERROR(StreamGroups(stream).visit_pending(group, nullptr, {*from}, take));
  return first;
}

}  // namespace

Result<Reply> xack(Args args, Database& db, Now) {
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  StreamGroups groups(stream);
  ASSIGN_OR_RETURN(const std::optional<Group> group, groups.find(args[2]));
  if (!group) return count_reply(0);
  ASSIGN_OR_RETURN(const std::vector<StreamId> ids, parse_ids(args.subspan(3)));
  uint64_t count = 0;
  for (const StreamId id : ids) {
    ASSIGN_OR_RETURN(const bool was_pending, groups.erase_pending(*group, id));
    if (was_pending) ++count;
  }
  if (count > 0) RETURN_IF_ERROR(store_stream(db, stream));
  return count_reply(count);
}

Result<Reply> xpending(Args args, Database& db, Now now) {
  Args rest = args.subspan(3);
  ASSIGN_OR_RETURN(PendingQuery query, take_pending_query(rest, now));
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  ASSIGN_OR_RETURN(const Group group, find_key_and_group(stream, args[2]));
  if (args.size() == 3) return pending_summary(db, StreamGroups(stream), group);
  std::optional<Consumer> owner;
  if (!rest.empty()) {
    ASSIGN_OR_RETURN(owner, StreamGroups(stream).find_consumer(group, rest[0]));
    if (!owner) return Reply::list({});
    query.owner = &*owner;
  }
  ASSIGN_OR_RETURN(const auto pending, list_pending(db, stream, group, query));
  std::vector<Reply> rows;
  for (const PendingEntry& entry : pending)
    rows.push_back(list_reply(id_reply(entry.id), bulk_reply(entry.consumer),
                              Reply::integer(idle_ms(entry.delivered_ms, now)),
                              count_reply(entry.deliveries)));
  return Reply::list(std::move(rows));
}

Result<Reply> xclaim(Args args, Database& db, Now now) {
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  ASSIGN_OR_RETURN(const Group group, find_key_and_group(stream, args[2]));
  ASSIGN_OR_RETURN(const Claim claim, parse_claim(args, now));
  ASSIGN_OR_RETURN(Delivery delivery, Delivery::begin(db, stream, group, args[3], now));
  RETURN_IF_ERROR(delivery.skip_to(claim.last_id));
  std::vector<Reply> claimed;
  for (const StreamId id : claim.ids) {
    ASSIGN_OR_RETURN(const bool is_present, delivery.keep_if_present(id));
    if (!is_present) continue;
    ASSIGN_OR_RETURN(const auto entry, StreamGroups(stream).find_pending(group, id));
    if (entry ? idle_ms(entry->delivered_ms, now) < claim.idle_ms_min : !claim.is_forced) continue;
    ASSIGN_OR_RETURN(claimed.emplace_back(),
                     claim.apply(delivery, entry.value_or(PendingEntry{.id = id})));
  }
  RETURN_IF_ERROR(delivery.finish());
  return Reply::list(std::move(claimed));
}

Result<Reply> xautoclaim(Args args, Database& db, Now now) {
  ASSIGN_OR_RETURN(const Claim claim, parse_auto_claim(args, now));
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  ASSIGN_OR_RETURN(const Group group, find_key_and_group(stream, args[2]));
  ASSIGN_OR_RETURN(Delivery delivery, Delivery::begin(db, stream, group, args[3], now));
  std::vector<Reply> claimed, gone;
  ASSIGN_OR_RETURN(auto next, first_pending(stream, group, claim.range.first));
  for (uint64_t left = kScannedPerClaim * claim.count;
       next && left > 0 && claimed.size() + gone.size() < claim.count; --left) {
    ASSIGN_OR_RETURN(const bool is_present, delivery.keep_if_present(next->id));
    if (!is_present) {
      RETURN_IF_ERROR(reserve_element(db, sizeof(StreamId)));
      gone.push_back(id_reply(next->id));
    } else if (idle_ms(next->delivered_ms, now) >= claim.idle_ms_min) {
      ASSIGN_OR_RETURN(claimed.emplace_back(), claim.apply(delivery, *next));
    }
    ASSIGN_OR_RETURN(next, first_pending(stream, group, next->id.next()));
  }
  RETURN_IF_ERROR(delivery.finish());
  return list_reply(id_reply(next ? next->id : StreamId()), Reply::list(std::move(claimed)),
                    Reply::list(std::move(gone)));
}

}  // namespace kahuna::gateway::redis::streams
