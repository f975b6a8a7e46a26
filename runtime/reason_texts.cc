#include "runtime/reason_texts.h"

#include <algorithm>
#include <array>

namespace kahuna {
namespace {

// A text may quote a key, so only its beginning and its end count.
struct KnownText {
  Reason reason;
  std::string_view begin;
  std::string_view end = {};
};

constexpr std::array kKnownTexts = std::to_array<KnownText>({
    {Reason::kLeaseEnded, kLeaseEndedText},
    {Reason::kSequenceExhausted, kSequenceExhaustedText},
    {Reason::kWrongType, "the key ", kWrongTypeText},
    {Reason::kReadOnly, kFollowedKeyText},
    {Reason::kTlsMismatch, "this port speaks TLS"},
});

}  // namespace

Error wrong_type_error(std::string_view key) {
  constexpr size_t kShownBytesMax = 80;
  std::string shown(key.substr(0, kShownBytesMax));
  std::ranges::replace_if(shown, [](char each) { return each < ' ' || each > '~'; }, '?');
  if (!key.empty()) shown = "'" + shown + (key.size() > kShownBytesMax ? "...' " : "' ");
  return {ErrorCode::kInvalid, Reason::kWrongType, "the key " + shown.append(kWrongTypeText)};
}

Reason reason_or_of_text(Reason sent, std::string_view text) {
  if (sent != Reason::kNone || text.empty()) return sent;
  for (const KnownText& each : kKnownTexts)
    if (text.starts_with(each.begin) && text.ends_with(each.end)) return each.reason;
  return Reason::kNone;
}

}  // namespace kahuna
