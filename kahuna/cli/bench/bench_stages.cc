#include "kahuna/cli/bench/bench_stages.h"

#include "kahuna/cli/calls/calls.h"

namespace kahuna::cli {

StageReadings::StageReadings(World& world, const ConnectOptions& connect)
    : world_(world), connect_(connect), client_(make_client(world, connect)) {
  read(first_);
  await_answers();
}

StageFigures StageReadings::end() {
  read(last_);
  await_answers();
  return {first_.nodes, last_.nodes};
}

void StageReadings::read(Reading& reading) {
  reading = {};
  for (const Address& endpoint : connect_.endpoints) ask_node(endpoint, reading);
  for (const Address& known : client_->known_nodes()) ask_node(known, reading);
}

void StageReadings::ask_node(const Address& address, Reading& reading) {
  if (!reading.contacted.insert(address).second) return;
  ++unanswered_;
  client_->status(address, [this, &reading](const Result<std::string>& text) {
    if (const Result<Json> status = parse_json(text.value_or("")))
      reading.nodes[(*status)["name"].text] = *status;
    for (const Address& known : client_->known_nodes()) ask_node(known, reading);
    if (--unanswered_ == 0 && awaits_) world_.stop();
  });
}

void StageReadings::await_answers() {
  awaits_ = true;
  while (unanswered_ > 0) world_.run();
  awaits_ = false;
}

}  // namespace kahuna::cli
