// The part of FrameConnection that limits a client: its buffers' charge, and their deadlines.
#include <algorithm>

#include "net/codec/frame.h"
#include "runtime/probe.h"

namespace kahuna::codec {
namespace {

// Output of this size counts as part of the connection, so that small replies need no timer.
constexpr size_t kUnchargedOutputBytes = 4096;
constexpr size_t kInputProgressBytes = 4096;
constexpr Duration kProgressInterval = Duration::seconds(1);

}  // namespace

void FrameConnection::limit(Clock& clock, const CountedPtr<MemoryAccount>& account,
                            ClientLimits limits) {
  clock_ = &clock;
  limits_ = limits;
  reader_.charge = MemoryCharge(account);
  output_ = MemoryCharge(account);
}

void FrameConnection::lift_limits() {
  if (!clock_) return;
  std::exchange(clock_, nullptr)->cancel(timer_);
  reader_.charge = {};
  output_ = {};
}

size_t FrameConnection::output_memory(size_t capacity) const {
  // The stream's buffer grows by doubling.
  const size_t bytes = capacity + 2 * stream_->unsent_bytes();
  return bytes > kUnchargedOutputBytes ? bytes : 0;
}

void FrameConnection::check_progress_later() {
  if (!clock_ || timer_ != 0) return;
  output_moved_ = clock_->now();
  timer_ = clock_->call_at(clock_->now() + std::min(kProgressInterval, limits_.input_timeout),
                           [this] { check_progress(); });
}

void FrameConnection::check_progress() {
  timer_ = 0;
  if (!stream_) return;
  const Time now = clock_->now();
  const size_t buffered = reader_.buffered();
  if (buffered == 0 || input_seen_ == kNewFrame || buffered >= input_seen_ + kInputProgressBytes) {
    input_seen_ = buffered == 0 ? kNewFrame : buffered;
    input_moved_ = now;
  }
  const uint64_t left = sent_ - stream_->unsent_bytes();
  const bool is_sent = out_.empty() && left == sent_;
  const bool has_moved = std::exchange(output_seen_, left) != left || is_sent;
  const Time output_moved = has_moved ? now : output_moved_;
  if (input_moved_ + limits_.input_timeout <= now ||
      output_moved + account()->output_timeout(limits_.output_timeout) <= now) {
    SOMETIMES(stalled_native_client_closed);
    return disconnect({ErrorCode::kTimeout, "the client stopped in the middle of a frame"});
  }
  reader_.shrink();
  if (out_.empty() && out_.capacity() > kUnchargedOutputBytes / 2) std::string().swap(out_);
  output_.set(output_memory(out_.capacity()));
  if (buffered > 0 || output_.bytes() > 0) check_progress_later();
  output_moved_ = output_moved;
}

}  // namespace kahuna::codec
