#include "kahuna/node/departure.h"

#include "runtime/probe.h"

namespace kahuna::node {

void Departure::begin(size_t founded) {
  if (std::exchange(begun_, true)) return;
  SOMETIMES(node_was_removed);
  founded_ = partition::founding_descriptors(founded);
  ask();
}

void Departure::ask() {
  timer_ = host_.clock->call_at(host_.clock->now() + kPace, [this] { ask(); });
  hooks_.ask_whether_gone();
}

void Departure::heard(PartitionId as_founded) {
  if (const uint64_t place = as_founded.value(); place < founded_.size())
    heard(founded_[place].start, founded_[place].end);
}

void Departure::heard(std::string start, std::string end) {
  if (!begun_ || ended_) return;
  later_.emplace(std::move(start), std::move(end));
  bool is_all = false;
  for (; !later_.empty() && later_.begin()->first <= covered_; later_.erase(later_.begin())) {
    is_all |= later_.begin()->second.empty();
    covered_ = std::max(covered_, later_.begin()->second);
  }
  if (!is_all && !MUTANT(departs_at_the_first_word)) return;
  ended_ = true;
  host_.clock->cancel(timer_);
  SOMETIMES(node_has_left);
  hooks_.on_departed();
}

}  // namespace kahuna::node
