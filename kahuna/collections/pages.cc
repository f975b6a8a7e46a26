#include "kahuna/collections/pages.h"

#include <utility>

#include "kahuna/collections/encoding.h"

namespace kahuna::collections {
namespace {

constexpr int kDrawsMax = 64;
// A transaction counts about so much for a page, beside its bytes and its key.
constexpr size_t kPerPageBytes = 140;
constexpr Duration kPageChangeWork = Duration::nanos(400);

}  // namespace

Result<std::string_view> Pages::read(uint64_t number, const Siblings& siblings) {
  std::string_view bytes;
  if (const auto found = dirty_.find(number); found != dirty_.end()) {
    bytes = found->second;
    RETURN_IF_ERROR(storage_->spend(work_of_bytes(bytes.size())));
  } else if (tree_) {
    ASSIGN_OR_RETURN(bytes, storage_->read_child(key_, {*tree_, number}, siblings));
  }
  if (bytes.empty()) return damaged();
  return bytes;
}

Result<Pages::Page> Pages::take(uint64_t number, const Siblings& siblings) {
  RETURN_IF_ERROR(storage_->spend(kPageChangeWork));
  if (const auto found = dirty_.find(number); found != dirty_.end() && !found->second.empty())
    return Page{number, std::exchange(found->second, {}), /*is_dirty=*/true};
  ASSIGN_OR_RETURN(const std::string_view bytes, read(number, siblings));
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
  for (const auto& [number, bytes] : dirty_)
    if (bytes.size() > kStoredBytesMax) return damaged();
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
