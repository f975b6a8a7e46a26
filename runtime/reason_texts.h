// The only place where an error's text decides anything (tests/lint/error_texts.py). Two sources
// have a text and no reason: the replies that partitions store, and nodes before 0.5.0.
#pragma once

#include <string_view>

#include "runtime/reason.h"

namespace kahuna {

// Replicas of all versions must store the same replies, so these texts never change.
inline constexpr std::string_view kLeaseEndedText = "its lease has ended, or must be attached anew";
inline constexpr std::string_view kSequenceExhaustedText = "the sequence has no more values";

// `sent` unless that is kNone. Otherwise the reason of a released text, or kNone.
Reason reason_or_of_text(Reason sent, std::string_view text);

}  // namespace kahuna
