// Steers a client that never leaves a silent Sentinel away from the Sentinel on the master. A pause of
// that node would otherwise take both from it.
//
// go-redis is such a client: with its default timeouts the question to its Sentinel outlasts the dial
// that has asked it. It chooses the Sentinel that answers first, and leaves one that names no master.
#pragma once

#include <string_view>
#include <utility>

#include "runtime/time.h"

namespace kahuna::gateway::redis {

// The questions of one connection for the master's address.
class SentinelQuestions {
 public:
  static constexpr Duration kDelay = Duration::millis(250);
  enum class Response : uint8_t { kAtOnce, kAfterDelay, kNoMaster };

  // `has_better`: this node is the master, and another Sentinel serves.
  Response on_question(std::string_view library, bool has_better) {
    if (!library.starts_with("go-redis")) return Response::kAtOnce;
    const bool is_first = !std::exchange(has_asked_, true);
    if (is_first) chose_the_master_ = has_better;
    if (!has_better) return Response::kAtOnce;
    if (is_first) return Response::kAfterDelay;
    // A client that stays after the delay reaches no other Sentinel.
    return chose_the_master_ ? Response::kAtOnce : Response::kNoMaster;
  }

 private:
  bool has_asked_ = false, chose_the_master_ = false;
};

}  // namespace kahuna::gateway::redis
