#include "kahuna/collections/paged_string.h"

#include <algorithm>
#include <utility>

#include "kahuna/collections/encoding.h"
#include "kahuna/collections/format.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::collections {
namespace {

// A change of a part moves a longer string into pages.
constexpr size_t kRewrittenStringBytesMax = size_t{64} << 10;

std::string string_header(uint64_t tree, size_t size, size_t page_bytes, uint64_t sequence) {
  Header header{.tree = tree,
                .type = Type::kString,
                .size = size,
                .next_page = ((size - 1) / page_bytes) + 2,
                .sequence = sequence};
  header.roots[0].leaf_bytes = size;
  append_varint(header.roots[0].node, page_bytes);
  return write_header(header);
}

}  // namespace

bool is_paged_string(std::string_view value) {
  return value.starts_with(partition::kTreeBegin) && type_of(value) == Type::kString;
}

std::string write_string(Storage& storage, std::string_view key, std::string_view text) {
  if (text.size() <= kStoredBytesMax || !storage.has_large_values()) return std::string(text);
  const uint64_t tree = storage.random();
  for (size_t at = 0; at < text.size(); at += kPartBytes)
    storage.write_page(key, {tree, (at / kPartBytes) + 1},
                       std::string(text.substr(at, kPartBytes)));
  return string_header(tree, text.size(), kPartBytes, 0);
}

Result<std::string> read_string(Storage& storage, std::string_view key, std::string value) {
  if (!is_paged_string(value)) return value;
  ASSIGN_OR_RETURN(StoredString text, StoredString::open(storage, key, std::move(value)));
  return text.read(0, text.size());
}

Result<StoredString> StoredString::open(Storage& storage, std::string_view key, std::string value) {
  StoredString text(storage, key);
  if (!is_paged_string(value)) {
    text.flat_ = std::move(value);
    return text;
  }
  ASSIGN_OR_RETURN(const Header header, read_header(value));
  std::string_view root = header.roots[0].node;
  uint64_t page_bytes = 0;
  if (!take_varint(root, page_bytes) || page_bytes == 0 || page_bytes > kStoredBytesMax ||
      header.size > kStringBytesMax)
    return damaged();
  text.page_bytes_ = page_bytes;
  text.size_ = header.size;
  text.tree_ = header.tree;
  text.sequence_ = header.sequence;
  return text;
}

Result<std::string_view> StoredString::page_at(size_t index, size_t last) {
  if (const auto found = dirty_.find(index); found != dirty_.end()) return found->second;
  if (index * page_bytes_ >= size_) return std::string_view();
  // The previous page shows Storage that the reads are sequential.
  const auto siblings = [&] {
    std::vector<uint64_t> numbers;
    for (size_t i = index + 1; i <= last; ++i) numbers.push_back(i + 1);
    if (index > 0) numbers.push_back(index);
    return numbers;
  };
  ASSIGN_OR_RETURN(const std::string_view page,
                   storage_->read_child(key_, {tree_, index + 1}, siblings));
  if (page.size() != std::min(page_bytes_, size_ - (index * page_bytes_))) return damaged();
  return page;
}

Result<std::string> StoredString::read(size_t offset, size_t count) {
  offset = std::min(offset, size());
  if (page_bytes_ == 0) return flat_.substr(offset, count);
  const size_t end = offset + std::min(count, size_ - offset);
  std::string text;
  text.reserve(end - offset);
  for (size_t at = offset; at < end; at = offset + text.size()) {
    ASSIGN_OR_RETURN(const std::string_view page,
                     page_at(at / page_bytes_, (end - 1) / page_bytes_));
    text += page.substr(at % page_bytes_, end - at);
  }
  return text;
}

Result<> StoredString::write(size_t offset, std::string_view bytes) {
  const size_t end = offset + bytes.size();
  const bool is_long = std::max(end, size()) > kRewrittenStringBytesMax;
  if (end > kStoredBytesMax ? storage_->has_large_values()
                            : is_long && storage_->has_joined_strings())
    use_pages(kPartBytes);
  if (page_bytes_ == 0) {
    flat_.resize(std::max(flat_.size(), end));
    flat_.replace(offset, bytes.size(), bytes);
    return {};
  }
  // A forged header with tiny pages must not multiply the memory.
  if (end / page_bytes_ > kStringBytesMax / kPartBytes) return damaged();
  for (size_t at = std::min(offset, size_); at < end;) {
    const size_t index = at / page_bytes_, begin = index * page_bytes_;
    const size_t from = std::max(at, offset);
    at = std::min(begin + page_bytes_, end);
    RETURN_IF_ERROR(storage_->spend(work_of_bytes(page_bytes_)));
    ASSIGN_OR_RETURN(const std::string_view old, page_at(index, (end - 1) / page_bytes_));
    std::string& page = dirty_.try_emplace(index, old).first->second;
    page.resize(std::max(page.size(), at - begin));
    if (from < at) page.replace(from - begin, at - from, bytes.substr(from - offset, at - from));
  }
  size_ = std::max(size_, end);
  return {};
}

void StoredString::use_pages(size_t page_bytes) {
  if (page_bytes_ != 0) return;
  page_bytes_ = page_bytes;
  size_ = flat_.size();
  tree_ = storage_->random();
  for (size_t at = 0; at < size_; at += page_bytes)
    dirty_[at / page_bytes] = flat_.substr(at, page_bytes);
}

std::string StoredString::save() {
  if (page_bytes_ == 0 || size_ == 0) return std::move(flat_);
  for (auto& [index, page] : dirty_)
    storage_->write_page(key_, {tree_, index + 1}, std::move(page));
  return string_header(tree_, size_, page_bytes_, sequence_ + 1);
}

}  // namespace kahuna::collections
