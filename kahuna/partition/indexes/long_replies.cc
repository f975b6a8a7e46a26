#include "kahuna/partition/indexes/long_replies.h"

#include <utility>

#include "kahuna/partition/format/rows.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::partition {

Result<> LongReplies::load(const Descriptor& descriptor) {
  const auto [from, to] = reply_rows_of(descriptor);
  bool is_sound = true;
  RETURN_IF_ERROR(engine_.scan(from, to, [&](std::string_view row, std::string_view value) {
    is_sound = is_well_formed(row, value);
    if (is_sound) keep(std::string(row), value);
    return is_sound;
  }));
  if (!is_sound) return fail(ErrorCode::kDamaged, "a malformed row of a reply");
  kept_.sort([](const Kept& a, const Kept& b) { return a.deadline < b.deadline; });
  return {};
}

void LongReplies::keep(std::string row, std::string_view value) {
  const size_t bytes = row.size() + value.size();
  kept_.push_back({read_reply_value(value).deadline, std::move(row), bytes});
  bytes_ += bytes;
}

void LongReplies::add(std::string row, std::string_view reply, LogTime now) {
  std::string& value = unsaved_[row] = make_reply_value({LogTime(now.value() + kKeptMs), reply});
  keep(std::move(row), value);
  while (bytes_ > bytes_max_) remove_oldest();
}

std::optional<std::string> LongReplies::find(const std::string& row, LogTime now) const {
  std::string value;
  if (const auto& pinned = unsaved_.contains(row) ? unsaved_ : saving_; pinned.contains(row))
    value = pinned.at(row);
  else if (kept_.empty() || !engine_.get(row, value).value_or(false))
    return std::nullopt;
  const ReplyRow found = read_reply_value(value);
  if (found.deadline < now) return std::nullopt;
  SOMETIMES(retry_finds_a_long_reply);
  return std::string(found.reply);
}

void LongReplies::remove_oldest() {
  Kept& oldest = kept_.front();
  bytes_ -= oldest.bytes;
  if (unsaved_.erase(oldest.row) == 0) removed_.push_back(std::move(oldest.row));
  kept_.pop_front();
}

void LongReplies::expire(LogTime now, size_t count) {
  for (; count > 0 && !kept_.empty() && kept_.front().deadline < now; --count) remove_oldest();
}

// The batch that saves the split also saves the child's unsaved replies.
void LongReplies::end_at(std::string_view position) {
  std::erase_if(kept_, [&](const Kept& each) {
    const bool leaves = position_in_reply_row(each.row) >= position;
    if (leaves) bytes_ -= each.bytes;
    return leaves;
  });
}

void LongReplies::collect(engine::WriteBatch& batch) {
  CHECK(saving_.empty());
  for (const std::string& row : std::exchange(removed_, {})) batch.remove(row);
  saving_.swap(unsaved_);
  for (const auto& [row, value] : saving_) batch.put(row, value);
}

}  // namespace kahuna::partition
