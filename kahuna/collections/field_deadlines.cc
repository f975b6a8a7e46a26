#include "kahuna/collections/field_deadlines.h"

#include "kahuna/collections/encoding.h"

namespace kahuna::collections {
namespace {

constexpr size_t kDeadlineBytes = 8;
// A summary has three words. Each has a time, and above it two bytes of `expired_ms`.
constexpr size_t kTimeBytes = 6, kShareBytes = kDeadlineBytes - kTimeBytes;

std::string key_by_deadline(int64_t deadline_ms, std::string_view name = {}) {
  std::string key = "d";
  add_big_endian(key, static_cast<uint64_t>(deadline_ms), kDeadlineBytes);
  return key.append(name);
}

std::string key_by_field(std::string_view name) {
  return std::string("n").append(name);
}

bool is_deadline(uint64_t number) {
  return number > 0 && number <= uint64_t{kFieldDeadlineMsMax};
}

}  // namespace

DeadlineSummary DeadlineSummary::read(std::string_view tail) {
  const auto take_time = [](std::string_view bytes) {
    uint64_t number = 0;
    take_little_endian(bytes, kTimeBytes, number);
    return static_cast<int64_t>(number & kFieldDeadlineMsMax);
  };
  DeadlineSummary summary;
  std::string shares;
  for (int64_t* time : {&summary.first_ms, &summary.last_ms, &summary.key_ms}) {
    *time = take_time(tail);
    shares += tail.substr(kTimeBytes, kShareBytes);
    tail.remove_prefix(kDeadlineBytes);
  }
  summary.expired_ms = take_time(shares);
  return summary;
}

std::string DeadlineSummary::bytes() const {
  std::string tail;
  auto shares = static_cast<uint64_t>(expired_ms);
  for (const int64_t time : {first_ms, last_ms, key_ms}) {
    add_little_endian(tail, static_cast<uint64_t>(time), kTimeBytes);
    add_little_endian(tail, shares, kShareBytes);
    shares >>= 8 * kShareBytes;
  }
  return tail;
}

Result<int64_t> FieldDeadlines::find(std::string_view name) {
  if (empty()) return 0;
  ASSIGN_OR_RETURN(Tree::Found found, tree_.find(key_by_field(name)));
  if (!found.payload) return 0;
  uint64_t deadline_ms = 0;
  if (!take_varint(*found.payload, deadline_ms) || !is_deadline(deadline_ms)) return damaged();
  return static_cast<int64_t>(deadline_ms);
}

Result<> FieldDeadlines::change(std::string_view name, int64_t before, int64_t deadline_ms) {
  if (before == deadline_ms) return {};
  if (before != 0) RETURN_IF_ERROR(tree_.erase(key_by_deadline(before, name)));
  if (deadline_ms == 0) return tree_.erase(key_by_field(name));
  std::string payload;
  append_varint(payload, static_cast<uint64_t>(deadline_ms));
  RETURN_IF_ERROR(tree_.put({key_by_field(name), payload}));
  return tree_.put({.key = key_by_deadline(deadline_ms, name)});
}

Result<uint64_t> FieldDeadlines::count_through(int64_t time_ms) {
  ASSIGN_OR_RETURN(const Tree::Found found, tree_.find(key_by_deadline(time_ms + 1)));
  return found.rank;
}

Result<FieldDeadlines::Deadline> FieldDeadlines::at(uint64_t rank) {
  Deadline found;
  const auto take = [&](Entry entry) -> Result<bool> {
    std::string_view kind;
    uint64_t at_ms = 0;
    if (!take_bytes(entry.key, 1, kind) || kind != "d" ||
        !take_big_endian(entry.key, kDeadlineBytes, at_ms) || !is_deadline(at_ms))
      return damaged();
    found = {std::string(entry.key), static_cast<int64_t>(at_ms)};
    return false;
  };
  RETURN_IF_ERROR(tree_.walk({.rank = rank}, Direction::kForward, take));
  if (found.at_ms == 0) return damaged();
  return found;
}

Result<DeadlineSummary> FieldDeadlines::summarize(uint64_t fields) {
  ASSIGN_OR_RETURN(const Deadline first, at(0));
  ASSIGN_OR_RETURN(const uint64_t count, count_through(kFieldDeadlineMsMax));
  if (count != fields) return DeadlineSummary{.first_ms = first.at_ms};
  ASSIGN_OR_RETURN(const Deadline last, at(count - 1));
  return DeadlineSummary{.first_ms = first.at_ms, .last_ms = last.at_ms};
}

}  // namespace kahuna::collections
