#include "net/codec/grpc/message.h"

#include <algorithm>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>
#include <protozero/varint.hpp>

namespace kahuna::gateway::grpc {

Fields::Fields(std::string_view bytes, bool is_cut) : whole_(bytes) {
  try {
    protozero::pbf_reader reader(bytes.data(), bytes.size());
    while (reader.next()) {
      ++count_;
      // A reader may forget the tag when the value is taken.
      const protozero::pbf_tag_type tag = reader.tag();
      const bool is_known = tag <= kNumberMax;
      if (is_known && reader.wire_type() == protozero::pbf_wire_type::varint) {
        fields_[tag] = {Kind::kNumber, reader.get_uint64(), {}};
      } else if (is_known && reader.wire_type() == protozero::pbf_wire_type::length_delimited) {
        const protozero::data_view view = reader.get_view();
        fields_[tag] = {Kind::kBytes, 0, {view.data(), view.size()}};
      } else {
        reader.skip();
      }
    }
  } catch (const protozero::exception&) {
    whole_ = {};
    if (is_cut) return;
    fields_ = {};
    is_valid_ = false;
  }
}

std::vector<int64_t> Fields::numbers(Number number) const {
  std::vector<int64_t> found;
  try {
    // A writer may pack the items, send them one by one, or mix both.
    for (protozero::pbf_reader reader(whole_.data(), whole_.size()); reader.next(number);) {
      if (reader.wire_type() == protozero::pbf_wire_type::varint)
        found.push_back(reader.get_int64());
      else if (reader.wire_type() == protozero::pbf_wire_type::length_delimited)
        for (const int64_t item : reader.get_packed_int64()) found.push_back(item);
      else
        reader.skip();
    }
  } catch (const protozero::exception&) {
    return {};
  }
  return found;
}

std::vector<std::string_view> Fields::all(Number number) const {
  std::vector<std::string_view> found;
  // The constructor has read these bytes without an exception.
  for (std::string_view rest = whole_; const auto next = take_next(rest, number);)
    found.push_back(*next);
  return found;
}

std::optional<std::string_view> take_next(std::string_view& message, Number number) {
  protozero::pbf_reader reader(message.data(), message.size());
  if (!reader.next(number, protozero::pbf_wire_type::length_delimited)) {
    message = {};
    return std::nullopt;
  }
  const protozero::data_view view = reader.get_view();
  message.remove_prefix(message.size() - reader.length());
  return std::string_view(view.data(), view.size());
}

Writer& Writer::number(Number number, int64_t value) {
  if (number != 0 && value != 0) protozero::pbf_writer(bytes_).add_int64(number, value);
  return *this;
}

Writer& Writer::text(Number number, std::string_view value) {
  return value.empty() ? *this : message(number, value);
}

Writer& Writer::optional_number(Number number, const std::optional<int64_t>& value) {
  if (number != 0 && value) protozero::pbf_writer(bytes_).add_int64(number, *value);
  return *this;
}

Writer& Writer::optional_text(Number number, const std::optional<std::string>& value) {
  return value ? message(number, *value) : *this;
}

Writer& Writer::numbers(Number number, const std::vector<int64_t>& values) {
  protozero::pbf_writer(bytes_).add_packed_int64(number, values.begin(), values.end());
  return *this;
}

Writer& Writer::message(Number number, std::string_view value) {
  // The spare room is for the short fields that follow, which would copy the value again.
  constexpr size_t kHeadBytes = 2, kSpareBytes = 64;
  if (number == 0) return *this;
  if (const size_t needed = bytes_.size() + kHeadBytes + value.size(); needed > bytes_.capacity())
    bytes_.reserve(std::max(needed + kSpareBytes, 2 * bytes_.capacity()));
  protozero::pbf_writer(bytes_).add_bytes(number, value.data(), value.size());
  return *this;
}

}  // namespace kahuna::gateway::grpc
