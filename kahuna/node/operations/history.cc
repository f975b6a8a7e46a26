#include "kahuna/node/operations/history.h"

#include "kahuna/node/loops/status.h"
#include "kahuna/text/writer.h"

namespace kahuna::node {

History::History(Host& host, Service& service, Duration interval)
    : clock_(*host.clock), service_(service), interval_(interval) {
  if (interval > Duration()) timer_.start_after(Duration::seconds(1), [this] { sample(); });
}

void History::sample() {
  static constexpr Duration kKept = Duration::seconds(3600);
  timer_.start_after(interval_, [this] { sample(); });
  if (!service_.view().is_open()) return;
  service_.collect_status([this](const NodeStatus& status) {
    if (interval_ * std::ssize(samples_) > kKept) samples_.pop_front();
    samples_.push_back(figures_json(status));
  });
}

std::string History::json() const {
  return text::list_of({samples_.begin(), samples_.end()});
}

}  // namespace kahuna::node
