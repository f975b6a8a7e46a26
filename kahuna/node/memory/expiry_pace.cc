#include "kahuna/node/memory/expiry_pace.h"

namespace kahuna::node {
namespace {

// A million keys take 50 s beside requests.
constexpr Duration kKeyInterval = Duration::micros(50), kIdleKeyInterval = Duration::micros(5);
// A step that is late by up to this much does not delay the next one.
constexpr Duration kStepSlack = kKeyInterval * int64_t{ExpiryPace::kStepKeys * 3 / 4};

}  // namespace

size_t ExpiryPace::step_keys(Time now, bool is_alone) const {
  // A partition takes one step for each round trip, which may be slower than the pace.
  const size_t keys = is_alone ? 2 * kStepKeys : kStepKeys;
  return now >= idle_from_ ? kStepKeysMax : std::min(keys + owed_, kStepKeysMax);
}

void ExpiryPace::on_step(size_t keys, Time now) {
  const size_t repaid = std::min(owed_, keys);
  owed_ -= repaid;
  const Duration interval = now >= idle_from_ ? kIdleKeyInterval : kKeyInterval;
  next_step_ = std::max(next_step_, now - kStepSlack) + interval * int64_t(keys - repaid);
}

}  // namespace kahuna::node
