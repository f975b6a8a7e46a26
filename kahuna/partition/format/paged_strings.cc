#include "kahuna/partition/format/paged_strings.h"

#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/probe.h"
#include "runtime/reason_texts.h"
#include "runtime/varint.h"

namespace kahuna::partition {

std::optional<PagedString> joinable_string(std::string_view value) {
  constexpr uint64_t kJoinedBytesMax = uint64_t{1} << 20, kJoinedPagesMax = 256;
  if (!is_tree_of(kStringTree, value)) return std::nullopt;
  std::string_view rest = value.substr(kTreeTypeAt + 1);
  uint64_t bytes = 0, next_page = 0;
  if (!take_varint(rest, bytes) || !take_varint(rest, next_page) || bytes > kJoinedBytesMax ||
      next_page - 1 > kJoinedPagesMax)
    return std::nullopt;
  return PagedString{tree_of(value).value_or(0), bytes, next_page - 1};
}

Result<> check_value(std::string_view key, std::string_view value) {
  if (!is_stored_form(value)) return {};
  SOMETIMES(read_meets_a_stored_form);
  return fail(wrong_type_error(key));
}

}  // namespace kahuna::partition
