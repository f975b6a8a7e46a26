#include "kahuna/importer/page_store.h"

#include <algorithm>
#include <utility>

#include "kahuna/collections/tree.h"

namespace kahuna::importer {

Result<std::string_view> PageStore::read_page(std::string_view, collections::PageId id) {
  RETURN_IF_ERROR(status_);
  if (id.page >= end() || slots_[id.page].size == 0) return std::string_view();
  const Slot& slot = slots_[id.page];
  if (slot.offset < memory_bytes_) return std::string_view(memory_).substr(slot.offset, slot.size);
  last_read_.resize(slot.size);
  RETURN_IF_ERROR(scratch_->read(slot.offset - memory_bytes_, last_read_));
  return last_read_;
}

void PageStore::write_page(std::string_view, collections::PageId id, std::string bytes) {
  if (id.page >= end()) slots_.resize(id.page + 1);
  Slot& slot = slots_[id.page];
  slot.size = static_cast<uint32_t>(bytes.size());
  if (slot.size > slot.capacity) {
    slot.capacity = std::max<uint32_t>(slot.size, collections::kPageBytes);
    if (memory_.size() + slot.capacity <= memory_bytes_) {
      slot.offset = memory_.size();
      memory_.append(slot.capacity, '\0');
    } else {
      slot.offset = memory_bytes_ + std::exchange(scratch_bytes_, scratch_bytes_ + slot.capacity);
    }
  }
  if (slot.offset < memory_bytes_)
    memory_.replace(slot.offset, bytes.size(), bytes);
  else if (status_)
    status_ = scratch_->write(slot.offset - memory_bytes_, bytes);
}

Result<Pages::Page> PageStore::first_from(uint64_t number) {
  for (; number < end(); ++number) {
    ASSIGN_OR_RETURN(const std::string_view bytes, read_page({}, {0, number}));
    if (!bytes.empty()) return Page{number, bytes};
  }
  RETURN_IF_ERROR(status_);
  return Page();
}

void PageStore::clear() {
  slots_.clear();
  memory_.clear();
  scratch_bytes_ = 0;
}

}  // namespace kahuna::importer
