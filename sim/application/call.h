// A call on the timeline has its texts, and the facts that folding needs.
#pragma once

#include <cstdint>
#include <string>

#include "sim/cluster/recording.h"

namespace kahuna::sim {

using CallOutcome = Recording::Call::Outcome;

// kWrite: the call may have changed something. It is the choice in case of doubt.
enum class CallEffect : uint8_t { kWrite, kNone, kRenewal };

struct CallRequest {
  // Only kWork counts in the summary. A handshake shows only while it waits, or after a failure.
  enum class Role : uint8_t { kWork, kOther, kHandshake };

  std::string text;
  uint64_t shape = 0;    // a hash of the whole request, without random tokens and times
  uint64_t subject = 0;  // a hash of its first key; 0: unknown
  CallEffect effect = CallEffect::kWrite;
  Role role = Role::kWork;
};

struct CallResult {
  CallOutcome outcome = CallOutcome::kOpen;
  std::string text;
  uint64_t shape = 0;     // a hash of the whole result, without the countdown; 0: the text is whole
  int64_t countdown = 0;  // a remaining time to live, in any unit
};

struct TimelineEntry {
  TrueTime from, to;
  size_t machine = 0;
  uint64_t epoch = 0;  // changes with the machine's process, and where entries are left out
  CallRequest request;
  CallResult result;
  std::string place;       // the application's line, such as "views.py:12"; it may be empty
  bool is_folded = false;  // the request's text is the whole line, with the count and the span

  // "renewal: EXPIRE x 10 -> 1"
  std::string text() const {
    const bool needs_label =
        request.effect == CallEffect::kRenewal && !request.text.contains("renew(");
    return (needs_label ? "renewal: " : "") + request.text +
           (result.text.empty() ? "" : " -> " + result.text);
  }
};

}  // namespace kahuna::sim
