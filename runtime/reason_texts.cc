#include "runtime/reason_texts.h"

#include <algorithm>
#include <array>

namespace kahuna {
namespace {

// A text may quote a key, so only its beginning and its end count.
struct ReleasedText {
  Reason reason;
  std::string_view begin;
  std::string_view end = {};
};

constexpr std::array kReleasedTexts = std::to_array<ReleasedText>({
    {Reason::kLeaseEnded, kLeaseEndedText},
    {Reason::kSequenceExhausted, kSequenceExhaustedText},
    {Reason::kWrongType, "the key ", kWrongTypeText},
    {Reason::kReadOnly, kFollowedKeyText},
    {Reason::kVersionsNotKept, "versions of that time are not kept any more"},
    {Reason::kNoMemory, "this node has no memory for "},
    {Reason::kNeverFits, "the request needs more than ", "--request-memory-mib"},
    {Reason::kQueueTimeout, "the write timed out in a queue"},
    {Reason::kQueueFull, "this node has ", " requests in flight; try again later"},
    {Reason::kQueueFull, "transactions hold or wait for too many locks"},
    {Reason::kNoLeader, "partition ", "is down or damaged; see 'kahuna status'"},
    {Reason::kQuota, "the quota of ", "'kahuna quota set'"},
    {Reason::kSyntax, "Syntax error"},
    {Reason::kEphemeralKeysApart, "the ephemeral keys of a transaction lie in one partition"},
    {Reason::kUnknownKind, "unknown kind of request "},
    {Reason::kLastAttemptUnsupported,
     "an earlier attempt may have taken effect; the last one is not supported"},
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
  for (const ReleasedText& each : kReleasedTexts)
    if (text.starts_with(each.begin) && text.ends_with(each.end)) return each.reason;
  return Reason::kNone;
}

}  // namespace kahuna
