// Members that are started again under another address, while the flags of all say where they were.
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// Two members come back elsewhere, one after the other. Each finds only the third where it was.
// That is enough for a majority, and for the two to find each other: they go on without the third.
void comes_back_elsewhere(Stage& s) {
  const size_t stays = s.random().below(3);
  s.settle();
  std::vector<size_t> move = s.others(stays);
  if (s.random().chance(1, 2)) std::swap(move[0], move[1]);
  for (size_t node : move) s.crash(node);
  for (size_t node : move) {
    s.move(node);
    s.start(node);
    s.writes_go_on("it makes a majority with the one that stayed");
    s.run(Duration::millis(static_cast<int64_t>(s.random().below(3000))));
  }
  s.settle();
  s.run(Duration::seconds(3));
  s.crash(stays);
  s.writes_go_on("those that moved find each other");
  s.start(stays);
  s.settle();
}

// Each of two members answers where the other was.
void change_places(Stage& s) {
  const size_t stays = s.random().below(3);
  s.settle();
  std::vector<size_t> move = s.others(stays);
  if (s.random().chance(1, 2)) std::swap(move[0], move[1]);
  for (size_t node : move) s.crash(node);
  s.swap_addresses(move[0], move[1]);
  for (size_t node : move) {
    s.start(node);
    s.run(Duration::millis(static_cast<int64_t>(s.random().below(3000))));
  }
  s.writes_go_on("clients write");
  s.settle();
  s.run(Duration::seconds(3));
  s.crash(stays);
  s.writes_go_on("those that changed places find each other");
  s.start(stays);
  s.settle();
}

constexpr Scenario kAddressesScenarios[] = {
    {"address-change", "two members come back elsewhere, and find only the third where it was", "",
     "drift", comes_back_elsewhere},
    {"address-swap", "two members come back, each under the other's address", "", "drift",
     change_places},
};

}  // namespace

std::span<const Scenario> addresses_scenarios() {
  return kAddressesScenarios;
}

}  // namespace kahuna::sim
