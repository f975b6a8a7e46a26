// `kahuna bench --stages`: reads every node's status at the start and the end of the measurement.
#pragma once

#include <memory>
#include <set>

#include "kahuna/cli/bench/stage_figures.h"
#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/calls/world.h"

namespace kahuna::cli {

class StageReadings {
 public:
  // Takes the first reading, and runs the loop for it. `connect` outlives this.
  StageReadings(World& world, const ConnectOptions& connect);
  // Replaces the first reading, while the caller runs the loop. end() must follow.
  void begin_again() { read(first_); }
  // Takes the last reading, and runs the loop for it.
  StageFigures end();

 private:
  struct Reading {
    std::set<Address> contacted;
    StatusByName nodes;
  };
  void read(Reading& reading);
  void ask_node(const Address& address, Reading& reading);
  void await_answers();

  World& world_;
  const ConnectOptions& connect_;
  Reading first_, last_;
  size_t unanswered_ = 0;
  bool awaits_ = false;
  std::shared_ptr<client::Client> client_;
};

}  // namespace kahuna::cli
