// Helpers for texts and lists in FlatBuffers tables. They treat an absent field as empty.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <string>
#include <string_view>
#include <vector>

namespace kahuna {

// Valid as long as the table.
inline std::string_view view_of(const flatbuffers::Vector<uint8_t>* bytes) {
  if (!bytes) return {};
  return {reinterpret_cast<const char*>(bytes->data()), bytes->size()};
}

// A copy, which outlives the table.
inline std::string text_of(const flatbuffers::Vector<uint8_t>* bytes) {
  return std::string(view_of(bytes));
}

inline flatbuffers::Offset<flatbuffers::Vector<uint8_t>> bytes_in(
    flatbuffers::FlatBufferBuilder& builder, std::string_view text) {
  if (text.empty()) return {};
  return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
}

// Writes an empty text too, for readers that distinguish it from an absent one.
inline flatbuffers::Offset<flatbuffers::Vector<uint8_t>> present_bytes_in(
    flatbuffers::FlatBufferBuilder& builder, std::string_view text) {
  return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
}

template <class Table>
std::vector<const Table*> all(const flatbuffers::Vector<flatbuffers::Offset<Table>>* list) {
  return list ? std::vector<const Table*>(list->begin(), list->end()) : std::vector<const Table*>();
}

}  // namespace kahuna
