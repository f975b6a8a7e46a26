// A *note* is the reply that a commit leaves for the retries of its operation.
//
// A short note, up to kReplyBodyBytesMax, stays with the exactly-once record. From kKeptRepliesLevel
// on a note may be long:
//
//   length of the summary u8 · summary · reply
//
// The reply stays for a limited time (indexes/long_replies.h). Later retries get the summary, from
// which their frontend makes an error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "kahuna/partition/format/types.h"
#include "runtime/check.h"
#include "runtime/old_levels.h"

namespace kahuna::partition {

// A note goes through the log, so a longer one would slow a script that mostly reads.
inline constexpr size_t kLongReplyBytesMax = size_t{128} << 10;

constexpr bool is_long_note(std::string_view note) {
  return note.size() > kReplyBodyBytesMax;
}
constexpr std::string_view summary_in(std::string_view note) {
  return is_long_note(note) ? note.substr(1, static_cast<uint8_t>(note[0])) : note;
}
constexpr std::string_view reply_in(std::string_view note) {
  return is_long_note(note) ? note.substr(1 + summary_in(note).size()) : note;
}
constexpr bool is_valid_note(std::string_view note, SemanticLevel level) {
  return !is_long_note(note) || (level >= kKeptRepliesLevel && !is_long_note(summary_in(note)) &&
                                 reply_in(note).size() <= kLongReplyBytesMax);
}

// Only the summary is left of a reply above kLongReplyBytesMax.
inline std::string note_for(std::string_view reply, std::string_view summary) {
  CHECK(!is_long_note(summary));
  if (!is_long_note(reply)) return std::string(reply);
  if (reply.size() > kLongReplyBytesMax) return std::string(summary);
  return std::string(1, static_cast<char>(summary.size())).append(summary).append(reply);
}

}  // namespace kahuna::partition
