// Cuts a long JSON object between the items of its lists, so that it is parsed a piece at a time:
// {"a":[1,2],"b":3} becomes {"a":[1]} and {"a":[2],"b":3}. Their protobuf messages, one after the
// other, are the message of the whole. A text that is no JSON has a piece that is none.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kahuna::gateway::v1 {

class JsonPieces {
 public:
  // A piece ends at its first chance after `piece_bytes`. `json` outlives this.
  JsonPieces(std::string_view json, size_t piece_bytes) : rest_(json), piece_bytes_(piece_bytes) {}

  bool at_end() const { return rest_.empty(); }
  // Nothing: the piece would have more than `bytes_max`.
  std::optional<std::string> next(size_t bytes_max);

 private:
  // The comma at which the piece ends, or the size of `text`.
  size_t find_cut(std::string_view text);

  std::string_view rest_;
  const size_t piece_bytes_;
  std::string_view list_;  // the name, with its quotes, of the list that rest_ begins in
};

}  // namespace kahuna::gateway::v1
