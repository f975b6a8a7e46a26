#include "kahuna/node/cluster/progress_keeper.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {

Error earlier_copy(const std::string& name) {
  return {ErrorCode::kRolledBack,
          "the data directory of node '" + name +
              "' is an earlier copy: it was cloned or rolled back, and may lack acknowledged "
              "writes; if the current directory exists, run only that one; otherwise run 'kahuna "
              "members remove " +
              name +
              "' and start the node on an empty directory; if no majority is left, keep all "
              "directories for 'kahuna recover' (docs/guides/repair.md#copies-of-a-directory)"};
}

Result<> ProgressKeeper::open(Suspend s, const Identity& identity, std::string name) {
  self_ = identity.node();
  boot_number_ = identity.boots().back().number;
  name_ = std::move(name);
  ProgressRecord record = file_.load(s);
  if (record.is_copy) return fail(earlier_copy(name_));
  counters_ = std::move(record.counters);
  counters_.begin(self_, identity.boots().back().nonce);
  RETURN_IF_ERROR(file_.store(s, counters_, /*is_copy=*/false));
  return {};
}

void ProgressKeeper::on_interval() {
  is_due_ = true;
  wake();
}

void ProgressKeeper::on_traffic() {
  if (!is_running_ && has_news()) wake();
}

bool ProgressKeeper::stop_if_disproved(const BootCounters& theirs) {
  if (!is_copy_ && !theirs.disproves(counters_, self_)) return false;
  SOMETIMES(node_learns_that_it_is_a_copy);
  is_copy_ = true;
  wake();
  return true;
}

void ProgressKeeper::mark_if_disproved(Suspend s, const BootCounters& theirs) {
  if (theirs.disproves(counters_, self_)) (void)file_.store(s, counters_, /*is_copy=*/true);
}

void ProgressKeeper::wake() {
  if (std::exchange(is_running_, true)) return;
  fibers_.spawn("progress", [this](Suspend s) {
    if (Result<> ran = run(s); !ran) return hooks_.on_directory_lost(std::move(ran.error()));
    is_running_ = false;
  });
}

bool ProgressKeeper::has_news() const {
  return covered_ != hooks_.watermark() && hooks_.listening_peers() > 0;
}

Result<> ProgressKeeper::run(Suspend s) {
  while (!is_copy_ && (is_due_ || has_news())) {
    if (std::exchange(is_due_, false)) RETURN_IF_ERROR(file_.check_directory(s));
    RETURN_IF_ERROR(advance(s));
  }
  if (!is_copy_) return {};
  // The node that has the proof may be down at the next start.
  (void)file_.store(s, counters_, /*is_copy=*/true);
  return fail(earlier_copy(name_));
}

Result<> ProgressKeeper::advance(Suspend s) {
  const Watermark watermark = hooks_.watermark();
  const bool is_busy = std::exchange(covered_, watermark) != watermark;
  const auto peers = static_cast<int64_t>(hooks_.listening_peers());
  if (!is_busy && peers == 0) return {};
  const Time began = host_.clock->now();
  BootCounters next = counters_;
  if (peers > 0) next.advance(self_, boot_number_);
  ASSIGN_OR_RETURN(const bool is_stored, file_.store(s, next, /*is_copy=*/false));
  if (is_stored && peers > 0) {
    counters_.advance(self_, boot_number_);
    hooks_.on_progress();
  }
  if (!is_busy) return {};
  // The counter takes a twentieth of a slow disk's time, and few messages in a large cluster. The
  // burst covers a short slowdown, since a snapshot of the machine causes one.
  constexpr Duration kBurst = Duration::seconds(10);
  const Time now = host_.clock->now();
  budget_full_at_ = std::max(budget_full_at_, began) + std::min((now - began) * 20, kPauseMax);
  const Duration pause = std::max(budget_full_at_ - now - kBurst, kPauseMin * peers / 4);
  s.sleep_until(now + std::clamp(pause, kPauseMin, kPauseMax));
  return {};
}

}  // namespace kahuna::node
