// A scenario's own native clients. None of them learns of a timestamp from another.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/client/client.h"
#include "runtime/fiber.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {

class OwnClients {
 public:
  OwnClients(Stage& s, const std::vector<size_t>& nodes, bool is_ephemeral = false) : stage_(s) {
    s.as_client([&](Host& its_host) {
      host_ = &its_host;
      fibers_ = std::make_unique<Fibers>(*its_host.clock, *its_host.scheduler);
      for (const size_t node : nodes)
        clients_.push_back(client::Client::create(its_host, {.endpoints = {s.address(node)},
                                                             .entity = s.random().next(),
                                                             .ephemeral = is_ephemeral}));
    });
  }
  ~OwnClients() {
    stage_.as_client([&](Host&) {
      fibers_->cancel_all();
      clients_.clear();
      fibers_.reset();
    });
  }
  OwnClients(const OwnClients&) = delete;
  OwnClients& operator=(const OwnClients&) = delete;

  using Outcome = std::shared_ptr<std::optional<Result<std::string>>>;
  // Runs `task(suspend, host, client)` in a fiber.
  template <class Task>
  Outcome start(size_t number, Task task) {
    auto outcome = std::make_shared<Outcome::element_type>();
    stage_.as_client([&](Host&) {
      fibers_->spawn("scenario", [this, number, task, outcome](Suspend s) {
        outcome->emplace(task(s, *host_, *clients_[number]));
      });
    });
    return outcome;
  }
  bool succeeds(const Outcome& outcome, Duration limit = Duration::seconds(30)) {
    return stage_.happens([&] { return outcome->has_value(); }, limit) && (*outcome)->has_value();
  }

 private:
  Stage& stage_;
  Host* host_ = nullptr;
  std::unique_ptr<Fibers> fibers_;
  std::vector<std::unique_ptr<client::Client>> clients_;
};

}  // namespace kahuna::sim
