#include "sim/checkers/dependency_graph.h"

#include <algorithm>

#include "runtime/check.h"

namespace kahuna::sim {
namespace {

// Of the search for a short cycle, beyond the first one that is found.
constexpr uint64_t kSearchStepsMax = 20'000'000;

}  // namespace

void DependencyGraph::close() {
  first_.assign(nodes_ + 1, 0);
  for (const Edge& edge : loose_) ++first_[edge.from + 1];
  for (Node node = 0; node < nodes_; ++node) first_[node + 1] += first_[node];
  ways_.resize(loose_.size());
  std::vector<uint32_t> next(first_.begin(), first_.end() - 1);
  for (const Edge& edge : loose_) ways_[next[edge.from]++] = {edge.to, edge.dependency};
  loose_ = {};
}

CycleSearch::CycleSearch(const DependencyGraph& graph, WayRules rules)
    : graph_(graph), rules_(rules) {
  CHECK_EQ(graph.first_.size(), size_t{graph.nodes_} + 1);
  find_tangles();
}

CycleSearch::Reached CycleSearch::follow(State state, uint32_t way) const {
  const Node node = node_of(state);
  const bool is_end = state == end(node);
  if (way == graph_.first_[node + 1]) {
    const bool leads_on = rules_.is_apart && !is_end && node < graph_.transactions_;
    return {leads_on ? end(node) : kNone, 0};
  }
  const auto [to, dependency] = graph_.ways_[way];
  if (dependency == kOnward) return {is_end ? end(to) : beginning(to), 0};
  if ((dependency & rules_.dependencies) == 0) return {};
  if (!rules_.is_apart) return {beginning(to), 1};
  // A transaction whose appends this one did not see ended after this one began. Each other that
  // depends on it began after it ended.
  if ((dependency == kReadWithout) == is_end) return {};
  return {is_end ? beginning(to) : end(to), 1};
}

void CycleSearch::find_tangles() {
  number_.assign(size_t{graph_.nodes_} * 2, kNone);
  low_.resize(number_.size());
  tangle_of_.assign(number_.size(), kNone);
  for (Node node = 0; node < graph_.transactions_; ++node)
    if (number_[beginning(node)] == kNone) visit(beginning(node));
  number_ = {}, low_ = {}, open_ = {};
}

// Strongly connected components, after Tarjan, without recursion.
void CycleSearch::visit(State root) {
  struct Frame {
    State state;
    uint32_t way;
  };
  std::vector<Frame> frames;
  // Which states are open shows in low_: those that are done have kNone there.
  const auto enter = [&](State state) {
    number_[state] = low_[state] = next_number_++;
    open_.push_back(state);
    frames.push_back({state, graph_.first_[node_of(state)]});
  };
  enter(root);
  while (!frames.empty()) {
    const State state = frames.back().state;
    if (frames.back().way < ways_end(state)) {
      const State to = follow(state, frames.back().way++).state;
      if (to == kNone) continue;
      if (number_[to] == kNone)
        enter(to);
      else if (low_[to] != kNone)
        low_[state] = std::min(low_[state], number_[to]);
      continue;
    }
    frames.pop_back();
    const uint32_t low = low_[state];
    if (low == number_[state]) {
      auto first = std::find(open_.rbegin(), open_.rend(), state).base() - 1;
      for (auto each = first; each != open_.end(); ++each) low_[*each] = kNone;
      if (open_.end() - first > 1) {
        for (auto each = first; each != open_.end(); ++each)
          tangle_of_[*each] = static_cast<uint32_t>(tangles_.size());
        tangles_.emplace_back(first, open_.end());
      }
      open_.erase(first, open_.end());
    }
    if (!frames.empty() && low != number_[state])
      low_[frames.back().state] = std::min(low_[frames.back().state], low);
  }
}

std::vector<CycleSearch::Node> CycleSearch::short_cycle() {
  CHECK(!tangles_.empty());
  std::vector<State>& tangle =
      *std::min_element(tangles_.begin(), tangles_.end(),
                        [](const auto& a, const auto& b) { return a.size() < b.size(); });
  std::sort(tangle.begin(), tangle.end());
  distance_.assign(tangle_of_.size(), kNone);
  from_.resize(tangle_of_.size());
  std::vector<Node> best;
  steps_ = 0;
  for (const State start : tangle) {
    if (node_of(start) >= graph_.transactions_ || start != beginning(node_of(start))) continue;
    std::vector<Node> cycle =
        cycle_through(start, best.empty() ? kNone : static_cast<uint32_t>(best.size()));
    if (!cycle.empty()) best = std::move(cycle);
    if (best.size() == 2 || steps_ > kSearchStepsMax) break;
  }
  return best;
}

std::vector<CycleSearch::Node> CycleSearch::cycle_through(State start, uint32_t length_max) {
  std::vector<State> touched, now{start}, later;
  const auto reach = [&](State from, uint32_t distance, Reached reached) {
    const auto [state, cost] = reached;
    if (state == kNone || tangle_of_[state] != tangle_of_[start]) return;
    if (distance + cost >= length_max || distance + cost >= distance_[state]) return;
    if (distance_[state] == kNone) touched.push_back(state);
    distance_[state] = distance + cost;
    from_[state] = from;
    (cost == 0 ? now : later).push_back(state);
  };
  // The start has no distance until a way leads back to it.
  for (uint32_t distance = 0; !now.empty() && distance_[start] == kNone; ++distance) {
    while (!now.empty()) {
      const State state = now.back();
      now.pop_back();
      if (distance_[state] != kNone && distance_[state] < distance) continue;
      for (uint32_t way = graph_.first_[node_of(state)]; way < ways_end(state); ++way, ++steps_)
        reach(state, distance, follow(state, way));
    }
    std::swap(now, later);
  }
  std::vector<Node> cycle;
  if (distance_[start] != kNone) {
    State at = start;
    do {
      at = from_[at];
      const Node node = node_of(at);
      if (node < graph_.transactions_ && (cycle.empty() || cycle.back() != node))
        cycle.push_back(node);
    } while (at != start);
    std::reverse(cycle.begin(), cycle.end());
  }
  for (const State state : touched) distance_[state] = kNone;
  return cycle;
}

}  // namespace kahuna::sim
