#include "kahuna/node/expiry/expiry_pace.h"

#include <utility>

namespace kahuna::node {
namespace {

// A million keys take 45 s beside requests, unless they are read from the disk.
constexpr Duration kKeyInterval = Duration::micros(45), kIdleKeyInterval = Duration::micros(5);
// A step that is late by up to this much does not delay the next one.
constexpr Duration kStepSlack = kKeyInterval * int64_t{ExpiryPace::kStepKeys * 3 / 4};

}  // namespace

size_t ExpiryPace::step_keys(Time now, bool is_alone) const {
  // A partition takes one step for each round trip, which may be slower than the pace.
  const size_t keys = is_alone ? 2 * kStepKeys : kStepKeys;
  return now >= idle_from_ ? kStepKeysMax : std::min(keys + owed_, kStepKeysMax);
}

void ExpiryPace::on_step(size_t keys, Time now, uint64_t fetches) {
  const size_t repaid = std::min(owed_, keys);
  owed_ -= repaid;
  // A key from the disk costs about three times as much.
  const size_t cold = std::min<size_t>(fetches - std::exchange(fetches_, fetches), keys - repaid);
  const Duration interval = now >= idle_from_ ? kIdleKeyInterval : kKeyInterval;
  next_step_ =
      std::max(next_step_, now - kStepSlack) + interval * int64_t(keys - repaid + (2 * cold));
}

}  // namespace kahuna::node
