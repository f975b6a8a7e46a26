// Runs a node inside this process, and counts the program's starts in it. With further founders
// the node is a member of a cluster, beside other embedded nodes or `kahuna server`.
#include <iostream>

#include "kahuna/client/counters.h"
#include "kahuna/engine/rocks_engine.h"
#include "kahuna/gateway/native/native.h"
#include "kahuna/node/node.h"
#include "net/loop.h"
#include "net/process.h"

using namespace kahuna;

namespace {

node::Options options_for(const Address& address) {
  node::Options options;
  options.name = "embedded";
  options.listen = address;
  options.founders = {{options.name, address}};
  options.partitions = 1;
  options.open_door = gateway::open_native;
  options.open_engine = [](Suspend s, Host& host, Fibers& fibers, const std::string& dir) {
    return engine::open_rocks_engine(s, host, fibers, {.dir = dir});
  };
  return options;
}

Result<> run(const std::string& directory, std::string_view listen) {
  net::ignore_write_signals();
  ASSIGN_OR_RETURN(const Address address, parse_address(listen));
  ASSIGN_OR_RETURN(const auto loop, net::Loop::create({.data_dir = directory}));

  Result<> outcome;
  const auto node = node::Node::start(loop->host(), options_for(address), [&](Error fatal) {
    outcome = fail(std::move(fatal));
    loop->stop();
  });
  while (outcome && !node->booted()) loop->turn(Duration::millis(100));
  if (!outcome) return outcome;

  // The client shares the node's loop, so its callbacks must not block.
  const auto cluster = client::Client::create(loop->host(), {.endpoints = {node->address()}});
  client::add(*cluster, "starts", 1, Duration::seconds(60), [&](Result<client::AddReply> sum) {
    if (sum)
      std::cout << "start number " << sum->value << '\n';
    else
      outcome = fail(sum.error());
    node->shut_down([&] { loop->stop(); });
  });
  loop->run();
  return outcome;
}

}  // namespace

int main(int argc, char** argv) {
  const Result<> outcome =
      argc == 3 ? run(argv[1], argv[2])
                : fail(ErrorCode::kInvalid, "usage: embedded_node DIRECTORY HOST:PORT");
  if (!outcome) std::cerr << outcome.error().text << '\n';
  return outcome ? 0 : 1;
}
