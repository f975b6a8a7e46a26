#include "kahuna/rdb/builder.h"

#include "kahuna/collections/paged_string.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::rdb {

void Builder::on_element(collections::Type type, const collections::Element& element,
                         int64_t expires_ms) {
  if (!status_ || expires_ms <= options_.now_ms) return;
  collections::Element kept = element;
  if (expires_ms != kNever && !options_.persists_fields) kept.expires_ms = expires_ms;
  status_ = type == collections::Type::kString ? set_string(kept.name) : add_element(type, kept);
}

void Builder::on_entry(collections::StreamEntry entry) {
  if (!status_) return;
  size_t bytes = 0;
  for (const std::string& text : entry.fields) bytes += sizeof(std::string) + text.size();
  entries_.push_back(std::move(entry));
  if (should_save(bytes)) on_stream({.history = {.last_id = entries_.back().id}});
}

void Builder::on_stream(collections::WholeStream stream) {
  if (!status_) return;
  stream.entries = std::exchange(entries_, {});
  status_ = keep(write_stream(storage_, key_, stream, value_.value_or("")));
}

void Builder::on_unsupported(std::string reason) {
  if (status_) status_ = fail(ErrorCode::kInvalid, std::move(reason));
}

Result<std::optional<std::string>> Builder::finish() {
  RETURN_IF_ERROR(status_);
  if (collection_) RETURN_IF_ERROR(keep(collection_->save()));
  return std::move(value_);
}

Result<> Builder::set_string(std::string_view text) {
  if (text.starts_with(partition::kCollectionBegin))
    return fail(ErrorCode::kInvalid, "a value may not begin with the bytes that mark a collection");
  const size_t size_max =
      storage_.has_large_values() ? collections::kStringBytesMax : collections::kStoredBytesMax;
  if (text.size() > size_max)
    return fail(ErrorCode::kTooLarge,
                "string exceeds maximum allowed size (" + std::to_string(size_max) + " bytes)");
  return keep(write_string(storage_, key_, text));
}

Result<> Builder::add_element(collections::Type type, const collections::Element& element) {
  if (!collection_) {
    ASSIGN_OR_RETURN(collection_,
                     collections::Collection::open(storage_, key_, type, value_.value_or("")));
  }
  RETURN_IF_ERROR(collection_->put(element));
  if (!should_save(element.name.size() + element.value.size())) return {};
  RETURN_IF_ERROR(keep(collection_->save()));
  collection_.reset();
  return {};
}

Result<> Builder::keep(Result<std::string> value) {
  ASSIGN_OR_RETURN(value_, std::move(value));
  return {};
}

// Each element may change a page of its own.
bool Builder::should_save(size_t added_bytes) {
  unsaved_bytes_ += added_bytes + collections::kPageBytes;
  if (unsaved_bytes_ < options_.unsaved_bytes_max) return false;
  unsaved_bytes_ = 0;
  return true;
}

}  // namespace kahuna::rdb
