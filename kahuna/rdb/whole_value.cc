#include "kahuna/rdb/whole_value.h"

#include "kahuna/collections/paged_string.h"

namespace kahuna::rdb {

Result<WholeValue> read_whole(collections::Storage& storage, std::string_view key,
                              std::string value, const std::function<Result<>(size_t)>& reserve) {
  WholeValue whole{collections::type_of(value)};
  if (whole.type == collections::Type::kStream) {
    ASSIGN_OR_RETURN(whole.stream, read_stream(storage, key, value, reserve));
  } else if (whole.type == collections::Type::kString) {
    if (reserve) RETURN_IF_ERROR(reserve(collections::bytes_of(value)));
    ASSIGN_OR_RETURN(whole.items.emplace_back().name, read_string(storage, key, std::move(value)));
  } else {
    ASSIGN_OR_RETURN(auto all,
                     collections::Collection::open(storage, key, whole.type, std::move(value)));
    ASSIGN_OR_RETURN(whole.items, all.items(reserve));
  }
  return whole;
}

void WholeSink::on_element(collections::Type type, const collections::Element& element,
                           int64_t expires_ms) {
  value.type = type;
  value.items.push_back(collections::Item::of(element));
  if (expires_ms != kNever) value.items.back().expires_ms = expires_ms;
}

void WholeSink::on_entry(collections::StreamEntry entry) {
  value.stream.entries.push_back(std::move(entry));
}

void WholeSink::on_stream(collections::WholeStream stream) {
  value.type = collections::Type::kStream;
  stream.entries = std::move(value.stream.entries);
  value.stream = std::move(stream);
}

}  // namespace kahuna::rdb
