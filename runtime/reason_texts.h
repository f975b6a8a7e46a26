// The only place where an error's text decides anything (tests/lint/error_texts.py). Two sources
// have a text and no reason: the replies that partitions store, and a refused handshake.
#pragma once

#include <string_view>

#include "runtime/reason.h"

namespace kahuna {

// Replicas of all versions must store the same replies, so these texts never change.
inline constexpr std::string_view kLeaseEndedText = "its lease has ended, or must be attached anew";
inline constexpr std::string_view kSequenceExhaustedText = "the sequence has no more values";
inline constexpr std::string_view kWrongTypeText =
    "is a collection or a large string of Redis; read it with a Redis client or 'kahuna export'";
inline constexpr std::string_view kFollowedKeyText =
    "the key follows a Redis; write it there until 'kahuna import --cut-over'";
inline constexpr std::string_view kReplacedImporterText = "another 'kahuna import' has taken over";

// The refusal of a read of such a key. An empty `key` stays unnamed. The text has 200 bytes at most.
Error wrong_type_error(std::string_view key);

// `sent` unless that is kNone. Otherwise the reason of such a text, or kNone.
Reason reason_or_of_text(Reason sent, std::string_view text);

}  // namespace kahuna
