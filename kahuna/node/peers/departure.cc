#include "kahuna/node/peers/departure.h"

#include "runtime/probe.h"

namespace kahuna::node {

void Departure::begin(size_t founded) {
  if (std::exchange(begun_, true)) return;
  SOMETIMES(node_was_removed);
  founded_ = partition::founding_descriptors(founded);
  ask();
}

void Departure::ask() {
  timer_.start_after(kPace, [this] { ask(); });
  hooks_.ask_whether_gone();
}

void Departure::heard(PartitionId as_founded) {
  if (const uint64_t place = as_founded.value(); place < founded_.size())
    heard({founded_[place].start, founded_[place].end, 1});
}

void Departure::heard(Word word) {
  if (!begun_ || ended_) return;
  later_.insert(std::move(word));
  bool is_all = false;
  for (; !later_.empty() && later_.begin()->start <= covered_; later_.erase(later_.begin())) {
    const Word& next = *later_.begin();
    if (next.generation != 0 && next.generation < generation_) continue;
    is_all |= next.end.empty();
    if (next.end <= covered_) continue;
    covered_ = next.end;
    generation_ = next.next_generation;
  }
  if (!is_all) return;
  ended_ = true;
  timer_.cancel();
  SOMETIMES(node_has_left);
  hooks_.on_departed();
}

}  // namespace kahuna::node
