#include "kahuna/node/api/activity.h"

#include <algorithm>

namespace kahuna::node {

void Sampler::add(Time now, std::string_view name, bool writes) {
  constexpr uint32_t kAdaptedEvery = 32;
  constexpr int64_t kStrideMax = 1024;
  constexpr Duration kGap = Duration::millis(1);
  if (!name.empty()) {
    if (samples_.size() == kSamplesMax) samples_.pop_front();
    samples_.push_back({now, std::string(name.substr(0, kNameBytesMax)), drawn_, writes});
  }
  last_ = now;
  if (++since_adapted_ == kAdaptedEvery || now - adapted_ > kGap * kAdaptedEvery * 2) {
    const int64_t wanted = (kGap * since_adapted_).nanos();
    const int64_t took = std::max((now - adapted_).nanos(), wanted / 4);
    stride_ = static_cast<uint32_t>(
        std::clamp<int64_t>(((stride_ * wanted) + (took / 2)) / took, 1, kStrideMax));
    adapted_ = now;
    since_adapted_ = 0;
  }
  draw_countdown();
}

// A fixed stride could always meet the same request of a periodic client.
void Sampler::draw_countdown() {
  random_ = (random_ * 6364136223846793005U) + 1442695040888963407U;
  countdown_ = drawn_ = 1 + static_cast<uint32_t>((random_ >> 33) % ((2 * stride_) - 1));
}

const std::deque<Sampler::Sample>& Sampler::recent(Time now) {
  while (!samples_.empty() && now - samples_.front().at > kWindow) samples_.pop_front();
  // The stride of a load that has ended would hide the next requests.
  if (now - last_ > kWindow / 3) stride_ = drawn_ = countdown_ = 1;
  return samples_;
}

double Sampler::seconds(Time now) const {
  const Duration span = samples_.size() < kSamplesMax ? kWindow : now - samples_.front().at;
  return static_cast<double>(std::max<int64_t>(span.millis(), 1)) / 1000;
}

bool LockWaits::would_keep(Time now, Duration length) {
  return length >= Duration::millis(1) &&
         (recent(now).size() < kWaitsMax || length > waits_.back().length());
}

void LockWaits::add(LockWait wait) {
  wait.lock.resize(std::min(wait.lock.size(), Sampler::kNameBytesMax));
  next_expiry_ = std::min(next_expiry_, wait.until + kWindow);
  const auto place =
      std::ranges::upper_bound(waits_, wait.length(), std::greater(), &LockWait::length);
  waits_.insert(place, std::move(wait));
  if (waits_.size() > kWaitsMax) waits_.pop_back();
}

const std::deque<LockWait>& LockWaits::recent(Time now) {
  if (now < next_expiry_) return waits_;
  std::erase_if(waits_, [now](const LockWait& each) { return now >= each.until + kWindow; });
  next_expiry_ = Time::max();
  for (const LockWait& each : waits_) next_expiry_ = std::min(next_expiry_, each.until + kWindow);
  return waits_;
}

}  // namespace kahuna::node
