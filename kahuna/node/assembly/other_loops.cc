#include "kahuna/node/assembly/other_loops.h"

#include <utility>

namespace kahuna::node {

OtherLoops::OtherLoops(LoopAssembly& assembly, Shards& shards, Peers& peers,
                       const PartitionMap& map)
    : assembly_(assembly), shards_(shards), peers_(peers), map_(map) {
  while (cells_.size() < shards.loops()) cells_.push_back(std::make_shared<Cell>());
}

OtherLoops::~OtherLoops() {
  assembly_.world.shared.entries[0]->adopt = nullptr;
  for (size_t loop = 1; loop < cells_.size(); ++loop) leave(loop);
}

void OtherLoops::build() {
  if (cells_.size() == 1) return;
  const LoopAssembly::World& world = assembly_.world;
  for (size_t loop = 1; loop < cells_.size(); ++loop) {
    const auto collect_status = [this, loop](Token token) {
      assembly_.service.collect_status([this, loop, token](const NodeStatus& status) {
        on_loop(loop, [token, status](OtherLoop& other) { other.on_status(token, status); });
      });
    };
    shards_.on_loop(loop,
                    [cell = cells_[loop], &there = world.host.loops->host(loop), &world,
                     main = OtherLoop::Main{assembly_.service.handlers(), shards_.range_owners(),
                                            assembly_.gate.audit, collect_status,
                                            [this] { peers_.on_traffic(); }}](Shard& shard) {
                      *cell = std::make_unique<OtherLoop>(there, world.options, world.connections,
                                                          world.shared, shard, main);
                    });
  }
  peers_.arrivals().set_other_loops(
      {.move = std::bind_front(&SharedParts::move_arrival, &world.shared),
       .make_room = [this] { on_each([](OtherLoop& other) { other.arrivals().make_room(); }); }});
  world.shared.entries[0]->adopt = std::bind_front(&Arrivals::adopt, &peers_.arrivals());
  await_each([](OtherLoop&, Callback<void()> built) { built(); },
             [this] { peers_.arrivals().share_tls_handshakes(); });
  assembly_.gate.directory.send_copy = [this](Directory::Copy copy, Callback<void()> done) {
    await_each(
        [shared = std::make_shared<const Directory::Copy>(std::move(copy))](
            OtherLoop& other, Callback<void()> taken) {
          other.assembly().gate.directory.take(*shared);
          taken();
        },
        std::move(done));
  };
}

void OtherLoops::on_loop(size_t loop, Callback<void(OtherLoop&)> call) {
  shards_.on_loop(loop, [cell = cells_[loop], call = std::move(call)](Shard&) mutable {
    if (*cell) call(**cell);
  });
}

void OtherLoops::on_each(const std::function<void(OtherLoop&)>& call) {
  for (size_t loop = 1; loop < cells_.size(); ++loop) on_loop(loop, call);
}

void OtherLoops::await_each(const std::function<void(OtherLoop&, Callback<void()>)>& call,
                            Callback<void()> done) {
  if (cells_.size() == 1) return done();
  // The loops pass the number of the wait around, so that `done` never leaves the main loop.
  const Token token = waits_.add({cells_.size() - 1, std::move(done)});
  const auto count = [this, token] {
    if (--waits_.find(token)->left == 0) waits_.take(token).done();
  };
  on_each([call, count](OtherLoop& other) {
    call(other, [&shard = other.assembly().world.shard, count] { shard.answer(count); });
  });
}

void OtherLoops::open_frontend(size_t place, const Frontend& frontend) {
  if (!frontend.runs_on_every_loop) return;
  // A loop on which it fails to open gives its connections back.
  await_each(
      [place, port = frontend.address().port](OtherLoop& other, Callback<void()> opened) {
        (void)other.assembly().open_frontend(place, port);
        opened();
      },
      [this, place] { assembly_.share_frontend(place); });
}

void OtherLoops::open(NodeId self, ClusterId cluster) {
  if (cells_.size() == 1) return;
  send_routes();
  send_peers();
  on_each([self, cluster](OtherLoop& other) { other.open(self, cluster); });
}

void OtherLoops::on_map() {
  if (cells_.size() > 1 && !std::exchange(routes_are_due_, true))
    assembly_.world.host.scheduler->defer(lifetime_.guard([this] { send_routes(); }));
}

void OtherLoops::on_peers() {
  if (cells_.size() > 1 && !std::exchange(peers_are_due_, true))
    assembly_.world.host.scheduler->defer(lifetime_.guard([this] { send_peers(); }));
}

void OtherLoops::send_routes() {
  routes_are_due_ = false;
  auto routes = std::make_shared<RoutingTable>(RoutingTable{.map = map_.map()});
  for (const partition::Descriptor& each : map_.recorded())
    if (const MapRecord* record = map_.record(each.id); !record->replicas.empty())
      routes->replicas.emplace(each.id, record->replicas);
  on_each([routes](OtherLoop& other) { other.set_routes(routes); });
}

void OtherLoops::send_peers() {
  peers_are_due_ = false;
  auto table = std::make_shared<const PeerTable>(peers_.table());
  if (sent_peers_ && sent_peers_->members == table->members &&
      encode_hello(sent_peers_->hello) == encode_hello(table->hello))
    return;
  sent_peers_ = table;
  on_each([table](OtherLoop& other) { other.set_peers(table); });
}

void OtherLoops::close_frontends() {
  on_each([](OtherLoop& other) { other.assembly().close_frontends(); });
}

void OtherLoops::drain(Callback<void()> done) {
  await_each(
      [](OtherLoop& other, Callback<void()> idle) { other.assembly().drain(std::move(idle)); },
      std::move(done));
}

void OtherLoops::add_waits(std::vector<TransactionWait>& waits) const {
  for (const std::shared_ptr<Cell>& cell : cells_)
    if (*cell) (*cell)->assembly().add_waits(waits);
}

void OtherLoops::add_open_work(LoopAssembly::OpenWork& work) const {
  for (const std::shared_ptr<Cell>& cell : cells_) {
    if (!*cell) continue;
    const LoopAssembly::OpenWork its = (*cell)->assembly().open_work();
    for (size_t i = 0; i < its.size(); ++i) work[i].second += its[i].second;
  }
}

}  // namespace kahuna::node
