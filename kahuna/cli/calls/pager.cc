#include "kahuna/cli/calls/pager.h"

#include <chrono>
#include <future>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {

Pager::~Pager() {
  if (!hold_) return;
  (void)ask<client::WriteReply>(world_, client_, [&](auto&, auto done) { hold_->release(done); });
}

void Pager::keep(Timestamp at) {
  if (!hold_ && at != kLatest && at > kTimelineBegins) hold_.emplace(world_.host(), client_, at);
}

void Pager::write(std::string_view page) {
  if (!hold_) return console::write(page);
  // Only this thread uses the console until it ends: the hold's callbacks print nothing.
  const auto written = std::async(std::launch::async, [page] {
    console::write(page);
    console::flush();
  });
  while (written.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready)
    run_for(world_, Duration::millis(5));
}

}  // namespace kahuna::cli
