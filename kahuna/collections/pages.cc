#include "kahuna/collections/pages.h"

#include <utility>

#include "kahuna/collections/encoding.h"
#include "runtime/probe.h"

namespace kahuna::collections {
namespace {

constexpr int kDrawsMax = 64;
// A transaction counts about so much for a page, beside its bytes and its key.
constexpr size_t kPerPageBytes = 140;
constexpr Duration kPageChangeWork = Duration::nanos(400);
// No node begins so, since no varint does.
constexpr std::string_view kPartsBegin = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff";
// An inner node may have three of the longest separators.
constexpr size_t kNodeBytesMax = 4 * kStringBytesMax;

}  // namespace

Result<std::string_view> Pages::read_own_page(uint64_t number, const Siblings& siblings) {
  std::string_view bytes;
  if (const auto found = dirty_.find(number); found != dirty_.end()) {
    bytes = found->second;
    RETURN_IF_ERROR(storage_->spend(work_of_bytes(bytes.size())));
  } else if (tree_) {
    ASSIGN_OR_RETURN(bytes, storage_->read_child(key_, {*tree_, number}, siblings));
  }
  if (bytes.empty()) return damaged();
  if (!bytes.starts_with(kPartsBegin)) [[likely]]
    return bytes;
  bytes.remove_prefix(kPartsBegin.size());
  Parts parts;
  if (!take_varint(bytes, parts.bytes) || parts.bytes == 0 || parts.bytes > kNodeBytesMax)
    return damaged();
  for (uint64_t part = 0; !bytes.empty(); parts.numbers.push_back(part))
    if (!take_varint(bytes, part) || part == 0 || part > kPageNumberMax) return damaged();
  parts_[number] = std::move(parts);
  return bytes;
}

Result<std::string_view> Pages::read(uint64_t number, const Siblings& siblings) {
  ASSIGN_OR_RETURN(const std::string_view bytes, read_own_page(number, siblings));
  if (bytes.empty()) return join_parts(number);
  return bytes;
}

Result<size_t> Pages::size_of(uint64_t number, const Siblings& siblings) {
  ASSIGN_OR_RETURN(const std::string_view bytes, read_own_page(number, siblings));
  return bytes.empty() ? parts_[number].bytes : bytes.size();
}

Result<std::string_view> Pages::join_parts(uint64_t number) {
  if (number == joined_number_) return joined_;
  if (!tree_) return damaged();
  const Parts& parts = parts_[number];
  std::string node;
  node.reserve(parts.bytes);
  for (auto part = parts.numbers.begin(); part != parts.numbers.end(); ++part) {
    // The previous part shows Storage that the reads are sequential.
    const auto siblings = [&] {
      std::vector numbers(part + 1, parts.numbers.end());
      numbers.push_back(part == parts.numbers.begin() ? number : part[-1]);
      return numbers;
    };
    ASSIGN_OR_RETURN(const std::string_view bytes,
                     storage_->read_child(key_, {*tree_, *part}, siblings));
    if (bytes.empty() || node.size() + bytes.size() > parts.bytes) return damaged();
    node += bytes;
  }
  if (node.size() != parts.bytes) return damaged();
  joined_number_ = number;
  return joined_ = std::move(node);
}

Result<> Pages::cut_into_parts(std::string& node, size_t part_bytes,
                               std::map<uint64_t, std::string>& pages) {
  if (node.size() > kNodeBytesMax) return damaged();
  std::string list(kPartsBegin);
  append_varint(list, node.size());
  for (size_t at = 0; at < node.size(); at += part_bytes) {
    RETURN_IF_ERROR(storage_->spend(work_of_bytes(part_bytes)));
    ASSIGN_OR_RETURN(const uint64_t number, allocate());
    append_varint(list, number);
    pages[number] = node.substr(at, part_bytes);
  }
  node.swap(list);
  return {};
}

Result<Pages::Page> Pages::take(uint64_t number, const Siblings& siblings) {
  RETURN_IF_ERROR(storage_->spend(kPageChangeWork));
  if (const auto found = dirty_.find(number); found != dirty_.end() && !found->second.empty())
    return Page{number, std::exchange(found->second, {}), /*is_dirty=*/true};
  ASSIGN_OR_RETURN(const std::string_view bytes, read(number, siblings));
  if (number == joined_number_) return Page{std::exchange(joined_number_, 0), std::move(joined_)};
  constexpr size_t kRoom = 64;  // spares most insertions a second allocation
  Page page{.number = number};
  page.bytes.reserve(bytes.size() + kRoom);
  page.bytes = bytes;
  return page;
}

void Pages::put(Page page) {
  if (page.is_dirty) dirty_[page.number] = std::move(page.bytes);
}

void Pages::remove(uint64_t number) {
  dirty_[number].clear();
}

Result<uint64_t> Pages::allocate() {
  if (next_ <= kPageNumberMax) return next_++;
  for (int i = 0; i < kDrawsMax && tree_; ++i) {
    const uint64_t number = 1 + storage_->random() % kPageNumberMax;
    ASSIGN_OR_RETURN(const std::string_view stored, storage_->read_page(key_, {*tree_, number}));
    if (stored.empty() && dirty_.try_emplace(number).second) return number;
  }
  return fail(ErrorCode::kTooLarge, "the collection has too many pages");
}

size_t Pages::dirty_bytes() const {
  size_t sum = 0;
  for (const auto& [number, bytes] : dirty_) sum += bytes.size() + key_.size() + kPerPageBytes;
  return sum;
}

Result<> Pages::flush() {
  std::map<uint64_t, std::string> parts;  // empty: removed
  for (const auto& [number, old] : std::exchange(parts_, {}))
    if (dirty_.contains(number))
      for (const uint64_t part : old.numbers) parts[part];
  for (auto& [number, bytes] : dirty_) {
    if (bytes.size() > kStoredBytesMax)
      RETURN_IF_ERROR(cut_into_parts(bytes, kPartBytes, parts));
    else if (!bytes.empty() && FAULT_POINT(small_node_lies_in_parts))
      RETURN_IF_ERROR(cut_into_parts(bytes, (bytes.size() / 2) + 1, parts));
  }
  for (auto& [number, bytes] : parts) dirty_[number] = std::move(bytes);
  joined_number_ = 0;
  if (!tree_) tree_ = storage_->random();
  for (auto& [number, bytes] : dirty_) {
    if (!bytes.empty())
      storage_->write_page(key_, {*tree_, number}, std::move(bytes));
    else if (number < first_new_)
      storage_->remove_page(key_, {*tree_, number});
  }
  dirty_.clear();
  first_new_ = next_;
  return {};
}

}  // namespace kahuna::collections
