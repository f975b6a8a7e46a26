#include "kahuna/node/ephemeral/parts_writer.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "kahuna/partition/indexes/transactions.h"
#include "runtime/check.h"

namespace kahuna::node {

PartsWriter::PartsWriter(Store store, PartsLimits limits)
    : store_(std::move(store)), left_(limits), next_lock_(store_.uses.held_locks().begin()) {
  store_.save();
  buffer_ = partition::make_number_value(store_.state.applied().index.value());
  rows_.put(kForgottenNamesRow, {});
  add_state_row(store_.uses.highest_revision().next(), store_.state.last_stamp());
  if (store_.lost_below > Watermark())
    rows_.put(kLostBelowRow, partition::make_number_value(store_.lost_below.value()));
}

std::optional<PartsWriter::Part> PartsWriter::next() {
  constexpr size_t kRowsAtOnce = 1024;
  // The locks end a part, so that they wait for no key.
  const auto ends_locks = [this] {
    return stage_ > Stage::kLocks && !has_sent_locks_ && !store_.uses.held_locks().empty();
  };
  const auto has_part = [&] {
    return added_bytes() >= left_.part_bytes || stage_ == Stage::kDone || ends_locks();
  };
  for (size_t rows = 0; rows < kRowsAtOnce && !has_part(); ++rows)
    if (!advance()) enter(static_cast<Stage>(std::to_underlying(stage_) + 1));
  if (!has_part()) return std::nullopt;
  if (!rows_.empty()) {
    buffer_.erase(0, std::exchange(taken_, 0));
    buffer_ += rows_.bytes();
    rows_.clear();
  }
  Part part{.bytes = buffer_.substr(taken_, left_.part_bytes)};
  taken_ += part.bytes.size();
  if (ends_locks() && taken_ == buffer_.size()) has_sent_locks_ = true;
  part.is_usable = has_sent_locks_ || is_done();
  return part;
}

void PartsWriter::enter(Stage stage) {
  stage_ = stage;
  store_.uses.rewind();
  if (stage == Stage::kIntents) cursor_ = partition::rows_from(engine::RowKind::kIntent, "");
  if (stage == Stage::kLongReplies) cursor_ = partition::rows_from(engine::RowKind::kReply, "");
  if (stage == Stage::kReplies)
    cursor_ = partition::operations_rows_of(store_.state.descriptor().id).second;
}

bool PartsWriter::advance() {
  switch (stage_) {
    case Stage::kLocks: return add_lock();
    case Stage::kIntents: return add_intent();
    case Stage::kKeys: return add_key();
    case Stage::kRevisions: return add_revisions();
    case Stage::kLongReplies: return add_row_before(engine::RowKind::kOperations);
    case Stage::kReplies: return add_reply_row();
    case Stage::kEnd: add_end(); break;
    case Stage::kDone: break;
  }
  return false;
}

bool PartsWriter::read_first(const engine::Engine::Scan& scan) {
  const Result<bool> found = store_.engine.first(scan, row_, value_);
  CHECK(found.has_value());
  return *found;
}

void PartsWriter::add_newest_row(std::string_view position) {
  if (read_first({partition::rows_from(engine::RowKind::kRecord, position),
                  partition::rows_after(engine::RowKind::kRecord, position)}))
    rows_.put(row_, value_);
}

bool PartsWriter::add_row_before(engine::RowKind end) {
  if (!read_first({cursor_, partition::rows_from(end, "")})) return false;
  rows_.put(row_, value_);
  cursor_ = row_ + '\0';
  return true;
}

bool PartsWriter::add_lock() {
  if (next_lock_ == store_.uses.held_locks().end()) return false;
  add_newest_row((next_lock_++)->position);
  return true;
}

bool PartsWriter::add_intent() {
  if (!add_row_before(engine::RowKind::kMortal)) return false;
  if (engine::RowKind(row_.front()) == engine::RowKind::kIntent) add_newest_row(row_.substr(1));
  return true;
}

bool PartsWriter::add_key() {
  const KeyUses::Use* use = store_.uses.next();
  if (!use) return false;
  if (store_.state.transactions().find(use->position)) return true;
  if (use->rows[0] <= left_.key_bytes) {
    const size_t before = rows_.size_bytes();
    add_newest_row(use->position);
    left_.key_bytes -= std::min(left_.key_bytes, rows_.size_bytes() - before);
    return true;
  }
  left_.key_bytes = 0;  // no older key takes its place
  keys_left_out_ += use->is_alive ? 1 : 0;
  first_revision_ = std::max(first_revision_, use->revision.next());
  // The table has no effect on a name that the store knows.
  store_.forgotten.add(use->position, use->revision.next());
  return true;
}

bool PartsWriter::add_revisions() {
  const KeyUses::Use* use = left_.key_bytes > 0 ? store_.uses.next() : nullptr;
  if (!use) return false;
  if (!use->has_older_rows()) return true;
  bool is_newest = true;
  const auto add = [&](std::string_view row, std::string_view value) {
    if (std::exchange(is_newest, false)) return true;
    if (row.size() + value.size() > left_.key_bytes) return false;
    left_.key_bytes -= row.size() + value.size();
    rows_.put(row, value);
    return true;
  };
  CHECK(store_.engine.scan(partition::rows_from(engine::RowKind::kRecord, use->position),
                           partition::rows_after(engine::RowKind::kRecord, use->position), add));
  return true;
}

// The newest rows go first. The floor refuses the retries of the operations that are left out.
bool PartsWriter::add_reply_row() {
  const std::string first = partition::operations_rows_of(store_.state.descriptor().id).first;
  if (!read_first({.from = first, .to = cursor_, .descending = true})) return false;
  if (value_.size() > left_.reply_bytes) {
    std::deque<partition::OperationRow> operations;
    floor_ = *partition::read_operations_row(row_, value_, operations);
    return false;
  }
  left_.reply_bytes -= value_.size();
  rows_.put(row_, value_);
  cursor_ = row_;
  return true;
}

void PartsWriter::add_end() {
  store_.save();  // the evictions since the first step
  add_state_row(first_revision_, floor_);
  rows_.put(kForgottenNamesRow, store_.forgotten.is_complete() ? store_.forgotten.encode() : "");
}

// The row says that the names below `first_revision` and the replies up to `floor` may be forgotten.
void PartsWriter::add_state_row(Revision first_revision, Watermark floor) {
  row_ = partition::make_state_row(store_.state.descriptor().id);
  CHECK(store_.engine.get(row_, value_).value_or(false));
  partition::StateRow state = *partition::read_state_value(value_);
  if (first_revision > Revision(0)) state.purged = state.version;
  state.first_token = std::max(state.first_token, first_revision);
  state.floor = std::max(state.floor, floor);
  partition::make_state_value(state, value_);
  rows_.put(row_, value_);
}

}  // namespace kahuna::node
