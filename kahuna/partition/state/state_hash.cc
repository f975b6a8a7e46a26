#include "kahuna/partition/state/state_hash.h"

#include "kahuna/partition/state/state.h"

namespace kahuna::partition {
namespace {

constexpr size_t kHashedRepliesMax = 4096;
constexpr size_t kHashedRowBytes = 64;  // the work for a row beside its bytes

void add_record(Hash128& hash, std::string_view position, const Head& head) {
  hash.add(as_bytes(position));
  hash.add(static_cast<uint64_t>(head.alive));
  hash.add(static_cast<uint64_t>(head.revision.value()));
  hash.add(head.version.value());
  hash.add(as_bytes(head.value));
  hash.add(head.fields.deadline.value());
  if (!head.alive) return;
  hash.add(head.fields.lease);
  hash.add(head.fields.type);
  hash.add(head.created.version.value());
  hash.add(static_cast<uint64_t>(head.created.revision.value()));
}

// A forgotten key has revision -1 until it is saved, and no row afterwards.
uint64_t hash_of_record(std::string_view position, const Head& head) {
  if (head.revision.value() < 0) return 0;
  Hash128 hash;
  add_record(hash, position, head);
  return hash.high();
}

}  // namespace

void StateMachine::State::digest_bookkeeping(Hash128& hash, size_t replies) const {
  for (size_t i = operations.size() - std::min(replies, operations.size()); i < operations.size();
       ++i) {
    const OperationRow& operation = operations[i];
    hash.add(operation.client);
    hash.add(operation.sequence);
    hash.add(operation.stamp.value());
    hash.add(static_cast<uint64_t>(operation.reply.outcome));
    hash.add(static_cast<uint64_t>(operation.reply.revision.value()));
    hash.add(operation.reply.stamp.value());
    hash.add(operation.reply.version.value());
    hash.add(as_bytes(operation.reply.body));
  }
  hash.add(as_bytes(members));
  hash.add(last.value());
  hash.add(version.value());
  hash.add(floor.value());
  hash.add(log_time.value());
  hash.add(level.value());
  hash.add(static_cast<uint64_t>(first_token.value()));
  hash.add(ephemeral_begins);
  hash.add(static_cast<uint64_t>(ephemeral_left));
  hash.add(purged.value());
  for (const ReplyAges::Step& step : ages.steps) {
    hash.add(step.first.value());
    hash.add(step.deadline.value());
  }
  if (!downtime.empty()) {
    std::string bytes;
    downtime.append_to(bytes);
    hash.add(as_bytes(bytes));
  }
  if (import_epoch != 0) hash.add(import_epoch);
  if (token_floor.value() != 0) hash.add(static_cast<uint64_t>(token_floor.value()));
  transactions.digest(hash);
  if (!merges.empty()) hash.add(as_bytes(encode_merges(merges)));
}

Result<Hash128> StateMachine::digest() {
  State& state = *state_;
  Hash128 hash;
  const RecordScan all{.range = {state.descriptor.start, state.descriptor.end}};
  RETURN_IF_ERROR(visit_records(state.engine, state.heads, all,
                                [&](std::string_view position, const Head& head) {
                                  if (head.revision.value() >= 0) add_record(hash, position, head);
                                  return true;
                                }));
  state.digest_bookkeeping(hash, SIZE_MAX);
  return hash;
}

std::unique_ptr<StateHash> StateHash::begin(StateMachine& machine) {
  const auto& state = *machine.state_;
  if (state.merges_unsaved || state.merges_saving || !state.split_rows.empty()) return nullptr;
  auto hash = std::make_unique<StateHash>();
  const std::string& end = state.descriptor.end;
  hash->from_ = rows_from(engine::RowKind::kRecord, state.descriptor.start);
  hash->to_ = end.empty() ? rows_from(engine::RowKind::kIntent, "")
                          : rows_from(engine::RowKind::kRecord, end);
  hash->view_ = state.engine.view({{hash->from_, hash->to_}});
  Hash128 bookkeeping;
  state.digest_bookkeeping(bookkeeping, kHashedRepliesMax);
  hash->sum_ = bookkeeping.high();
  state.heads.for_each_pinned(kLatest, [&](std::string_view position, const Head& head) {
    hash->unsaved_.emplace(position);
    hash->sum_ += hash_of_record(position, head);
  });
  return hash;
}

// A slice ends behind the newest row of a position, and the next one skips the older rows.
Result<size_t> StateHash::advance(size_t bytes) {
  size_t read = 0;
  std::string last;
  bool is_sound = true;
  RETURN_IF_ERROR(view_->scan(from_, to_, [&](std::string_view row, std::string_view value) {
    read += kHashedRowBytes + row.size() + value.size();
    const std::string_view position = position_in_record_row(row);
    if (position == last) return read < bytes;
    last = position;
    const auto record = read_record_row(row, value);
    is_sound = record.has_value();
    if (is_sound && !unsaved_.contains(position))
      sum_ += hash_of_record(position, head_of(*record));
    return is_sound && read < bytes;
  }));
  if (!is_sound) return fail(ErrorCode::kDamaged, "a record is malformed");
  if (read < bytes)
    view_.reset();
  else
    from_ = rows_after(engine::RowKind::kRecord, last);
  return read;
}

}  // namespace kahuna::partition
