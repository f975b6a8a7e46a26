#include "kahuna/node/ephemeral/parts_reader.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/ephemeral/parts_writer.h"
#include "kahuna/partition/format/lock.h"
#include "runtime/check.h"

namespace kahuna::node {

PartsReader::PartsReader(std::vector<std::string> parts) : parts_(std::move(parts)) {
  size_t bytes = 0;
  for (const std::string& part : parts_) bytes += part.size();
  CHECK_GE(bytes, kIndexBytes);
  bytes_.reserve(bytes);
}

void PartsReader::visit_rows(size_t bytes, const Visit& visit) {
  const std::string_view rows =
      std::string_view(bytes_).substr(std::min(offset_, bytes_.size()), bytes);
  engine::WriteBatch::for_each_in(rows, [&](const engine::WriteBatch::Operation& each) {
    visit(each.row, each.value);
    offset_ = static_cast<size_t>(each.value.data() - bytes_.data()) + each.value.size();
  });
}

bool PartsReader::join() {
  constexpr size_t kJoinedAtOnce = size_t{1} << 20;
  if (joined_ == parts_.size()) return true;
  const size_t end = bytes_.size() + kJoinedAtOnce;
  while (joined_ < parts_.size() && bytes_.size() < end) {
    const std::string part = std::move(parts_[joined_++]);
    bytes_ += part;
  }
  visit_rows(SIZE_MAX, [this](std::string_view row, std::string_view) {
    if (row != kForgottenNamesRow) return;
    has_opening_ |= offset_ == kIndexBytes;
    ++name_tables_;
  });
  if (joined_ < parts_.size()) return false;
  offset_ = kIndexBytes;
  return true;
}

Index PartsReader::last_index() const {
  return Index(*partition::read_number_value(std::string_view(bytes_).substr(0, kIndexBytes)));
}

bool PartsReader::read(const Visit& visit) {
  constexpr size_t kReadAtOnce = size_t{64} << 10;
  const auto is_of_locks = [this](std::string_view row, std::string_view value) {
    const auto kind = engine::RowKind(row.front());
    if (kind == engine::RowKind::kState) return !std::exchange(has_read_state_, true);
    if (kind != engine::RowKind::kRecord) return row == kForgottenNamesRow || row == kLostBelowRow;
    return partition::is_lock(partition::position_in_record_row(row)) &&
           !partition::read_record_row(row, value)->tombstone;
  };
  const size_t from = offset_;
  for (size_t bytes = kReadAtOnce;; bytes *= 2) {
    visit_rows(bytes, [&](std::string_view row, std::string_view value) {
      if (is_whole() || is_of_locks(row, value)) visit(row, value);
    });
    if (offset_ > from) return false;
    if (from + bytes >= bytes_.size()) return true;
  }
}

}  // namespace kahuna::node
