// Reads values in the encodings of format.h. Errors are those of its Input.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/rdb/format.h"
#include "kahuna/rdb/packed.h"
#include "kahuna/rdb/sink.h"

namespace kahuna::rdb {

// A longer string or container is skipped, and makes its value unsupported.
inline constexpr size_t kTextBytesMax = size_t{64} << 20;

// The names of hashes' fields, by the id of their template.
using Templates = std::map<uint64_t, std::vector<std::string>>;

class ValueReader {
 public:
  ValueReader(Input& in, Sink& sink) : in_(in), sink_(sink) {}

  // An unknown encoding fails with kVersion, since its end cannot be found.
  void read(Encoding encoding, uint64_t version, const Templates& templates = {});

  // Empty if it is too long.
  std::string text() { return text_if_short().value_or(""); }
  std::vector<std::string> texts();
  // Skips a module's id and data, and returns the name of its type.
  std::string skip_module();
  void skip_key_metadata();

 private:
  using Type = collections::Type;

  std::optional<std::string> text_if_short();
  void reserve(size_t bytes);
  std::string text_in(Packed& packed);
  template <std::invocable<Packed&> Read>
  void unpack(Packing packing, Read read_entries) {
    std::optional<std::string> bytes = text_if_short();
    if (!bytes) return;
    Packed packed(packing, *std::move(bytes), in_);
    read_entries(packed);
    in_.require(!packed.has_more(), "a packed collection has too many entries");
  }
  template <std::invocable Step>
  void repeat(Step step) {
    in_.repeat(in_.length(), [&] { reserve(0), step(); });
  }

  void add(Type type, const collections::Element& element, int64_t expires_ms = kNever);
  void read_name(Type type) { add(type, {.name = text()}); }
  void read_field(int64_t expires_ms);
  void read_valkey_field();
  void read_expiring_hash();
  void read_member(bool has_text_score);
  void read_list_node();
  void read_packed(Type type, Packing packing, bool has_expiry = false);
  void read_templated(Encoding encoding, const Templates& templates);
  void skip_module_data();
  void skip_array();

  // stream_reader.cc
  void read_stream(Encoding encoding);
  void read_stream_node(collections::StreamId base, Packed& packed);
  collections::WholeGroup read_group(Encoding encoding);
  // Assigns pending entries to the consumer, and returns their number.
  uint64_t read_owned(collections::WholeGroup& group, std::string_view consumer,
                      std::vector<bool>& is_owned);
  void skip_producers();

  Input& in_;
  Sink& sink_;
  bool has_skipped_ = false;  // a long text
  uint64_t stream_entries_ = 0;
};

}  // namespace kahuna::rdb
