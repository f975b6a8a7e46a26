#include "kahuna/collections/stream.h"

#include <algorithm>
#include <array>

#include "kahuna/collections/encoding.h"

namespace kahuna::collections {
namespace {

constexpr size_t kIdPartBytes = 8;
// Some 200,000 pending entries.
constexpr uint64_t kDrainingStateBytesMax = uint64_t{16} << 20;

// In the order of Header::tail.
auto stored_numbers(StreamSummary& summary) {
  auto& [last, deleted, added] = summary.history;
  return std::array{&last.ms,
                    &last.sequence,
                    &deleted.ms,
                    &deleted.sequence,
                    &added,
                    &summary.first_id.ms,
                    &summary.first_id.sequence,
                    &summary.version.signals,
                    &summary.numbers};
}

Result<StreamSummary> read_summary(const Header& header) {
  StreamSummary summary{.version = {.tree = header.tree}};
  std::string_view rest = header.tail;
  for (uint64_t* number : stored_numbers(summary))
    if (!take_varint(rest, *number)) return damaged();
  return summary;
}

}  // namespace

StreamSummary summary_of(std::string_view value) {
  if (type_of(value) != Type::kStream) return {};
  return read_summary(read_header(value).value_or(Header{})).value_or(StreamSummary{});
}

bool only_drains(std::string_view before, std::string_view after) {
  if (type_of(before) != Type::kStream || type_of(after) != Type::kStream) return false;
  const Result<Header> was = read_header(before), is = read_header(after);
  return was && is && was->tree == is->tree && is->size <= was->size &&
         is->roots[0].leaf_bytes <= was->roots[0].leaf_bytes &&
         is->roots[1].leaf_bytes <= std::max(was->roots[1].leaf_bytes, kDrainingStateBytesMax);
}

std::string id_key(StreamId id) {
  std::string key;
  add_big_endian(key, id.ms, kIdPartBytes);
  add_big_endian(key, id.sequence, kIdPartBytes);
  return key;
}

bool take_id_key(std::string_view& in, StreamId& id) {
  return take_big_endian(in, kIdPartBytes, id.ms) && take_big_endian(in, kIdPartBytes, id.sequence);
}

Result<Stream> Stream::open(Storage& storage, std::string_view key, std::string_view value) {
  Stream stream(storage, key);
  if (value.empty()) return stream;
  if (type_of(value) != Type::kStream) return damaged();
  ASSIGN_OR_RETURN(stream.header_, read_header(value));
  ASSIGN_OR_RETURN(stream.summary_, read_summary(stream.header_));
  stream.pages_ = Pages(storage, key, stream.header_.tree, stream.header_.next_page);
  return stream;
}

Result<> Stream::check_fields(Fields fields) {
  size_t bytes = 0;
  for (const std::string_view text : fields) bytes += text.size();
  if (bytes <= kStreamEntryBytesMax) return {};
  return fail(ErrorCode::kTooLarge, "an entry of a stream is too long: " + std::to_string(bytes) +
                                        " bytes, at most " + std::to_string(kStreamEntryBytesMax));
}

Result<> Stream::append(StreamId id, Fields fields) {
  RETURN_IF_ERROR(check_fields(fields));
  std::string payload;
  for (const std::string_view text : fields) add_string(payload, text);
  RETURN_IF_ERROR(pages_.storage().spend(work_of_bytes(payload.size())));
  RETURN_IF_ERROR(entries().put({id_key(id), payload}));
  if (header_.size++ == 0) summary_.first_id = id;
  summary_.history.last_id = id;
  ++summary_.history.entries_added;
  ++summary_.version.signals;
  return {};
}

Result<> Stream::visit(IdRange range, Direction direction, const Visit& visit) {
  if (range.first > std::min(range.last, history().last_id)) return {};
  const bool is_forward = direction == Direction::kForward;
  std::vector<std::string_view> fields;
  const auto visit_entry = [&](Entry entry) -> Result<bool> {
    StreamId id;
    if (!take_id_key(entry.key, id)) return damaged();
    // A walk backward may begin one entry above the range.
    if (id > range.last) return !is_forward;
    if (id < range.first) return false;
    RETURN_IF_ERROR(pages_.storage().spend(work_of_bytes(entry.payload.size())));
    for (fields.clear(); !entry.payload.empty();)
      if (!take_string(entry.payload, fields.emplace_back())) return damaged();
    if (fields.empty() || fields.size() % 2 != 0) return damaged();
    ASSIGN_OR_RETURN(const bool goes_on, visit(id, fields));
    return goes_on && id != (is_forward ? range.last : range.first);
  };
  const std::string from = id_key(is_forward ? range.first : range.last);
  return entries().walk({.key = from}, direction, std::cref(visit_entry));
}

Result<bool> Stream::contains(StreamId id) {
  ASSIGN_OR_RETURN(const Tree::Found found, entries().find(id_key(id)));
  return found.payload.has_value();
}

Result<uint64_t> Stream::count_below(StreamId id) {
  if (id <= first_id()) return 0;
  ASSIGN_OR_RETURN(const Tree::Found found, entries().find(id_key(id)));
  return found.rank;
}

Result<bool> Stream::erase(StreamId id) {
  ASSIGN_OR_RETURN(const bool is_there, contains(id));
  if (!is_there) return false;
  if (header_.size-- == 0) return damaged();
  RETURN_IF_ERROR(entries().erase(id_key(id)));
  summary_.history.max_deleted_id = std::max(id, history().max_deleted_id);
  if (id == first_id()) RETURN_IF_ERROR(find_first_id());
  return true;
}

Result<> Stream::erase_oldest(uint64_t count) {
  if (count == 0) return {};
  if (count > size()) return damaged();
  header_.size -= count;
  RETURN_IF_ERROR(entries().erase_at(0, count));
  return find_first_id();
}

Result<> Stream::find_first_id() {
  summary_.first_id = {};
  return visit({}, Direction::kForward, [this](StreamId id, Fields) {
    summary_.first_id = id;
    return false;
  });
}

Result<std::string> Stream::save() {
  RETURN_IF_ERROR(pages_.flush());
  header_.tree = *pages_.tree();
  header_.next_page = pages_.next();
  ++header_.sequence;
  header_.tail.clear();
  for (const uint64_t* number : stored_numbers(summary_)) append_varint(header_.tail, *number);
  return write_header(header_);
}

}  // namespace kahuna::collections
