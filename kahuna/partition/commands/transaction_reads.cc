// The queries of transactions.
#include "kahuna/partition/commands/transaction_reads.h"

#include <algorithm>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/commands/committed_intents.h"
#include "kahuna/partition/format/fence.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/change.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {
namespace {

std::unexpected<Error> too_wide() {
  return fail(ErrorCode::kTooLarge, "a transaction has read a range of more than " +
                                        std::to_string(kCheckedRowsMax) +
                                        " keys; read fewer at a time");
}

Answer blocked_by(const Transactions::Intents::value_type& intent, const Query& query) {
  return {.blocked_read = std::make_unique<BlockedRead>(
              BlockedRead{encode_intent_owner(intent.first, intent.second), query})};
}

const Transactions::Intents::value_type* blocker_of_check(const Transactions& transactions,
                                                          const PositionRange& range, Timestamp at,
                                                          const TransactionName& own) {
  if (!is_prefix_range(range.start)) return transactions.blocker_of(range, at, own);
  const bool only_of_redis = is_prefix_range_of_redis(range.end);
  for (const auto& each : transactions.intents()) {
    const Intent& intent = each.second;
    if (intent.version <= at && name_of(intent.id) != own &&
        (!only_of_redis || intent.flushable || intent.deletes) &&
        range_covers(range.start, range.end, each.first))
      return &each;
  }
  return nullptr;
}

// The newest record as validation sees it. None: its intent blocks the reader.
Result<std::optional<StateMachine::Seen>> seen_past(StateMachine& state,
                                                    const std::string& position,
                                                    const Intent* intent) {
  if (!intent) {
    ASSIGN_OR_RETURN(const auto seen, state.seen(position, kLatest));
    return seen;
  }
  ASSIGN_OR_RETURN(const auto resolved, resolved_key(state, key_of(position), *intent));
  if (!resolved) return std::nullopt;
  const Revision revision = resolved->record ? resolved->record->revision : resolved->revision;
  return StateMachine::Seen{
      revision, resolved->version, resolved->record.has_value(),
      resolved->record ? identity_of(resolved->version) : identity_of_absent(revision)};
}

// Sets the answer's record or revision. False: an intent blocks the read, and the answer says so.
Result<bool> read_newest(StateMachine& state, const Query& query, Answer& answer) {
  const Transactions::Intents& intents = state.transactions().intents();
  const auto intent = intents.empty() ? intents.end() : intents.find(position_of(query.key));
  if (intent != intents.end() && intent->second.commit) {
    ASSIGN_OR_RETURN(auto resolved, resolved_key(state, query.key, intent->second));
    if (resolved) SOMETIMES(latest_read_takes_a_committed_intent);
    answer = resolved ? *std::move(resolved) : blocked_by(*intent, query);
    return !answer.blocked_read;
  }
  ASSIGN_OR_RETURN(answer.record, state.get(query.key));
  if (answer.record) return true;
  ASSIGN_OR_RETURN(const auto seen, state.seen(position_of(query.key), kLatest));
  answer.revision = seen.revision;
  answer.is_expired = seen.is_expired;
  return true;
}

}  // namespace

bool earlier_reads_lie_in(const Descriptor& partition, std::string_view body) {
  const auto local_read = Body<txn::LocalRead>::read(body);
  return !local_read ||
         std::ranges::all_of(all((*local_read)->earlier()),
                             [&](const txn::Read* read) { return has_read(partition, *read); });
}

std::optional<std::vector<std::string>> keys_checked(const Query& query) {
  const auto body = Body<txn::Check>::read(query.body);
  if (!body) return std::nullopt;
  std::vector<std::string> keys;
  for (const txn::Read* read : all((*body)->reads())) {
    if (read->to()) return std::nullopt;
    keys.push_back(key_of(view_of(read->from())));
  }
  return keys;
}

Result<Answer> read_transaction(StateMachine& state, const Query& query) {
  const auto body = Body<txn::Show>::read(query.body);
  if (!body || !(*body)->id()) return malformed();
  if (!state.descriptor().contains(position_of(query.key)))
    return fail(ErrorCode::kWrongPartition, "the anchor belongs to another partition");
  const OperationId id = operation_in(*(*body)->id());
  Verdict verdict = Verdict::kUndecided;
  Timestamp commit;
  const auto reply = state.executed(id, query.key);
  if (reply) {
    verdict = reply->outcome == Outcome::kDone ? Verdict::kCommitted : Verdict::kAborted;
    commit = reply->version;
  } else if (const TransactionRecord* record = state.transactions().record(name_of(id))) {
    verdict = record->verdict;
    commit = record->commit;
  }
  const TransactionRecord* record = state.transactions().record(name_of(id));
  Answer answer;
  answer.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Key>> keys;
    if (record)
      for (const std::string& key : record->keys) {
        const auto bytes =
            builder.CreateVector(reinterpret_cast<const uint8_t*>(key.data()), key.size());
        keys.push_back(txn::CreateKey(builder, bytes));
      }
    const auto list = builder.CreateVector(keys);
    const auto note = bytes_in(builder, reply ? std::string_view(reply->body) : std::string_view());
    flatbuffers::Offset<txn::Extent> extent;
    if (record && !record->extent.start.empty()) {
      const auto from = bytes_in(builder, record->extent.start);
      extent = txn::CreateExtent(builder, from, bytes_in(builder, record->extent.end));
    }
    return txn::CreateShown(builder, static_cast<uint8_t>(verdict), commit.value(), list, note,
                            !reply && state.is_too_old(id), extent);
  });
  return answer;
}

Result<Answer> read_intents(StateMachine& state, const Query& query) {
  constexpr size_t kIntentsMax = 2048, kIntentBytesMax = size_t{1} << 20;
  const auto body = Body<txn::Show>::read(query.body);
  if (!body || !(*body)->id()) return malformed();
  if (!state.descriptor().contains(query.cursor))
    return fail(ErrorCode::kWrongPartition, "the keys belong to another partition");
  const TransactionName name = name_of(operation_in(*(*body)->id()));
  const Transactions::Intents& intents = state.transactions().intents();
  Answer answer;
  answer.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::ListedIntent>> list;
    auto next = intents.lower_bound(query.cursor);
    for (size_t seen = 0, total = 0;
         next != intents.end() && seen < kIntentsMax && total < kIntentBytesMax; ++next, ++seen) {
      if (name_of(next->second.id) != name) continue;
      const size_t bytes = next->first.size() + next->second.value.size();
      total += bytes;
      list.push_back(txn::CreateListedIntent(builder, bytes_in(builder, key_of(next->first)),
                                             static_cast<uint32_t>(bytes)));
    }
    const auto rest =
        bytes_in(builder, next == intents.end() ? state.descriptor().end : next->first);
    return txn::CreateIntents(builder, builder.CreateVector(list), rest);
  });
  return answer;
}

// A transaction that reads several keys of one partition this way sees them all at the time of its last read.
Result<Answer> read_single_partition(StateMachine& state, const Query& query) {
  const auto body = Body<txn::LocalRead>::read(query.body);
  if (!body) return malformed();
  Answer answer;
  size_t rows = kRowsMax, ranges = 0;
  for (const txn::Read* read : all((*body)->earlier())) {
    const std::string from(view_of(read->from()));
    PositionRange range = range_of(*read);
    if (!read->to()) {
      if (!is_position(from)) return malformed();
      range.end = from;
      range.end.back() = '\x02';
    }
    if (!has_read(state.descriptor(), *read))
      return fail(ErrorCode::kWrongPartition, "the keys belong to another partition");
    const auto* intent = state.transactions().blocker_of(range, kLatest);
    if (intent && (read->to() || read->has_sum())) return blocked_by(*intent, query);
    if (read->has_sum()) {
      ASSIGN_OR_RETURN(const uint64_t sum,
                       state.sum_of(range, rows, kLatest, {0, read->identity() != 0}));
      if (rows == 0 || ++ranges > kRangesMax)
        return fail(ErrorCode::kTooLarge, "a single-bucket transaction scans " +
                                              std::to_string(kRangesMax) + " times at most, and " +
                                              std::to_string(kRowsMax) +
                                              " keys; without naming a bucket it may read more");
      if (sum == read->sum()) continue;
    } else {
      ASSIGN_OR_RETURN(const auto seen, seen_past(state, from, intent ? &intent->second : nullptr));
      if (!seen) return blocked_by(*intent, query);
      if (read->revision() > kAnyRevision && is_same_record(*seen, *read, state.level())) continue;
    }
    SOMETIMES(local_transaction_is_overtaken);
    answer.body = make_body([&](auto& builder) {
      return txn::CreateChecked(builder, false, 0, 0, false, 0, 0,
                                bytes_in(builder, first_key_at(from)));
    });
    return answer;
  }
  if ((*body)->checks_only()) return answer;
  ASSIGN_OR_RETURN(const bool is_read, read_newest(state, query, answer));
  if (!is_read || !answer.record) return answer;
  if (const Fields& fields = answer.record->fields; fields != Fields()) {
    answer.body = make_body([&](auto& builder) {
      return txn::CreateChecked(
          builder, true, time_left(fields.deadline, state.key_time(query.now)), 0,
          fields.type == kFlushableType,
          fields.deadline ? state.identity(query.key, *answer.record) : 0, 0, 0, fields.lease);
    });
  }
  return answer;
}

// The barrier itself is in the leader's memory (node/ordering/read_barriers.h).
Result<Answer> read_barrier(StateMachine& state, const Query& query) {
  const auto body = Body<txn::Barrier>::read(query.body);
  if (!body) return malformed();
  for (const txn::Read* read : all((*body)->reads()))
    if (!has_read(state.descriptor(), *read))
      return fail(ErrorCode::kWrongPartition, "the keys belong to another partition");
  Answer answer;
  // For a strict snapshot (node/clock/strict_snapshots.h). The sum rises with each leader, split and merge.
  const bool is_of_snapshot = query.limit != 0;
  if (is_of_snapshot)
    answer.revision = Revision(
        static_cast<int64_t>(state.applied().term.value() + state.descriptor().generation));
  answer.body = make_body([&](auto& builder) {
    const auto end = is_of_snapshot ? bytes_in(builder, state.descriptor().end) : 0;
    return txn::CreateBarrier(builder, nullptr, 0, false, state.applied().index.value(), 0, end);
  });
  return answer;
}

Result<Answer> read_check(StateMachine& state, const Query& query) {
  const auto body = Body<txn::Check>::read(query.body);
  if (!body || !(*body)->id()) return malformed();
  const TransactionName own = name_of(operation_in(*(*body)->id()));
  Answer answer;
  bool holds = true;
  size_t rows = kCheckedRowsMax;
  uint64_t sum = 0;
  Timestamp newest;
  std::string conflict;
  for (const txn::Read* read : all((*body)->reads())) {
    const std::string from(view_of(read->from()));
    PositionRange range = range_of(*read);
    if (!read->to()) {
      if (!is_position(from)) return malformed();
      range.end = from;
      range.end.back() = '\x02';
    }
    if (!has_read(state.descriptor(), *read))
      return fail(ErrorCode::kWrongPartition, "the keys belong to another partition");
    const auto* intent = blocker_of_check(state.transactions(), range, query.at, own);
    if (intent && intent->second.commit && !read->to() && read->revision() == kAnyRevision &&
        read->identity() == 0 && intent->second.commit.value() <= read->at()) {
      newest = std::max(newest, intent->second.commit);
      continue;
    }
    if (intent) SOMETIMES(check_meets_an_intent);
    if (intent) return blocked_by(*intent, query);
    if (Timestamp(read->at()) < state.purged()) holds = false;
    if (read->has_sum()) {
      ASSIGN_OR_RETURN(sum,
                       state.sum_of(range, rows, query.at, {read->sum(), read->identity() != 0}));
      if (rows == 0) return too_wide();
      // A sum of the latest state misses a key that was deleted after the read's time.
      if (holds && query.at == kLatest && Timestamp(read->at()) != kLatest) {
        std::string next;
        size_t its_rows = kCheckedRowsMax;
        ASSIGN_OR_RETURN(holds,
                         state.is_unchanged(range, Timestamp(read->at()), kLatest, its_rows, next));
        if (!next.empty()) return too_wide();
      }
    } else if (read->to() && query.at == kLatest) {
      newest = state.last_version();
    } else if (is_prefix_range(from)) {
      ASSIGN_OR_RETURN(const bool is_same,
                       state.has_same_names(range, Timestamp(read->at()), query.at, rows));
      if (rows == 0) return too_wide();
      holds = holds && is_same;
    } else if (read->to()) {
      std::string next;
      ASSIGN_OR_RETURN(const bool unchanged,
                       state.is_unchanged(range, Timestamp(read->at()), query.at, rows, next));
      if (!next.empty()) return too_wide();
      holds = holds && unchanged;
    } else if (is_fence(*read)) {
      // A hold has no gaps, so one that still exists has existed at the time of the commit.
      ASSIGN_OR_RETURN(const auto lock, state.record_at(from));
      holds = holds && lock && fence_holds(*read, lock->value, query.now);
    } else {
      ASSIGN_OR_RETURN(const auto seen, state.seen(from, query.at));
      newest = std::max(newest, seen.version);
      holds =
          holds && seen.version.value() <= read->at() && is_same_record(seen, *read, state.level());
    }
    if (holds) continue;
    if (!is_fence(*read)) conflict = first_key_at(from);
    break;
  }
  answer.body = make_body([&](auto& builder) {
    return txn::CreateChecked(builder, holds, 0, sum, false, 0, newest.value(),
                              bytes_in(builder, conflict));
  });
  return answer;
}

}  // namespace kahuna::partition
