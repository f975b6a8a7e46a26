#include "kahuna/node/admission/window.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// A period lasts a few latencies, so only a request that waits for something else outlasts it.
constexpr Duration kPeriodMin = Duration::millis(25), kPeriodMax = Duration::millis(500);
constexpr int64_t kPauseTimesMax = 2;  // so a bulk load keeps a third of the time

double ratio(Duration part, Duration whole) {
  return static_cast<double>(part.nanos()) / static_cast<double>(whole.nanos());
}

}  // namespace

void Window::advance(Time now) {
  CHECK_GE(now, period_end_);
  const Duration length =
      std::clamp(std::max(latency_, idle_latency_) * kLatencies, kPeriodMin, kPeriodMax);
  period_ += now >= period_end_ + length ? 2 : 1;
  period_end_ = now + length;
}

// An exponential decay, in steps.
void Window::forget_old_work(Time now) {
  const Duration memory = target(options_.delay), passed = now - std::exchange(ended_at_, now);
  if (passed > Duration()) ended_us_ *= ratio(memory, memory + passed);
  // The queues drain once when a sparse client appears. So count_write() sees an idle cluster.
  const bool was_beside_sparse = std::exchange(is_beside_sparse_, sparse_clients->is_active(now));
  if (!is_beside_sparse_ || was_beside_sparse) return;
  ended_us_ = 0;
  drained_at_ = now;
}

uint64_t Window::size_us(Time now) {
  // An idle loop has measured nothing. It assumes an eighth of the speed of its processor.
  constexpr int64_t kFirstPart = 8;
  forget_old_work(now);
  const Duration delay = is_beside_sparse_ ? options_.delay_beside_sparse : options_.delay;
  const auto measured =
      static_cast<uint64_t>(ended_us_ * ratio(target(delay), target(options_.delay)));
  return std::max(std::min(measured, work_us_of(target(delay))),
                  work_us_of(options_.window_min + (delay / kFirstPart)));
}

void Window::count_bulk(uint32_t work_us, Duration took, bool may_pause, Time now) {
  forget_old_work(now);
  if (now - took >= drained_at_) ended_us_ += work_us;
  if (!is_beside_sparse_ || !may_pause) return;
  const uint64_t size = size_us(now);
  if (work_us <= size) return;
  // WIN2. For example, after a request of twice the window, the pause is as long as the request.
  SOMETIMES(admission_pauses_after_a_large_request);
  const Duration pause =
      std::min(took * static_cast<int64_t>(work_us - size) / static_cast<int64_t>(size),
               took * kPauseTimesMax);
  paused_until_ = std::max(paused_until_, now + std::min(pause, kPeriodMax));
}

void Window::count_latency(Duration took) {
  latency_ += (std::min(took, kPeriodMax) - latency_) / 32;
}

// Load only adds to a latency. So any write lowers the estimate, and only a lone one raises it.
void Window::count_write(Duration took, bool was_alone, Time now) {
  const Duration sample = std::min(took, options_.idle_latency_max);
  if (idle_latency_ == Duration()) {
    idle_latency_ = sample;
  } else if (sample < idle_latency_) {
    idle_latency_ += (sample - idle_latency_) / 4;
  } else if (was_alone && !sparse_clients->bulk_load.is_set(now)) {
    idle_latency_ += (std::min(sample, idle_latency_ * kLatencies) - idle_latency_) / 16;
  }
}

// Timers are coarse, so the writes of a short period may begin together.
void Window::space_write(uint32_t work_us, Time now) {
  if (write_interval == Duration() && write_pause_percent == 0) return;
  const Duration pause = write_interval + (Duration::micros(work_us) * write_pause_percent / 100);
  paused_until_ = std::max(paused_until_, now - kPeriodMin) + std::min(pause, kPeriodMax);
}

}  // namespace kahuna::node
