#include "kahuna/node/assembly/other_loop.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/cluster/progress_keeper.h"

namespace kahuna::node {

OtherLoop::OtherLoop(Host& host, const ServingOptions& options,
                     const ConnectionOptions& connections, SharedParts& shared, Shard& shard,
                     Main main)
    : shard_(shard),
      main_(std::move(main)),
      fibers_(*host.clock, *host.scheduler),
      assembly_({.host = host,
                 .fibers = fibers_,
                 .options = options,
                 .connections = connections,
                 .shared = shared,
                 .shard = shard,
                 .events = events_,
                 .map = map_,
                 .meta = nullptr,
                 .connected = [this] { return links_.connected(); },
                 .members = [this] { return links_.table().serving(); }}),
      links_(connections, assembly_.service, shard.main_loop()),
      arrivals_(host, *this, nullptr, connections) {
  Service& service = assembly_.service;
  shard.connect(assembly_.links(links_, arrivals_));
  service.handlers().add_those_of(main_.handlers);
  service.links().possible_leaders = std::bind_front(&OtherLoop::possible_leaders, this);
  service.links().collect_status = [this](Callback<void(const NodeStatus&)> done) {
    shard_.answer([collect = main_.collect_status, token = statuses_.add(std::move(done))] {
      collect(token);
    });
  };
  pass_reports_on();
  if (options.open_door) arrivals_.set_frontend(options.open_door(host, fibers_, service));
  arrivals_.set_tls(assembly_.gate.native_tls());
  arrivals_.set_other_loops({.move = std::bind_front(&SharedParts::move_arrival, &shared)});
  shared.entries[service.view().loop()]->adopt = std::bind_front(&Arrivals::adopt, &arrivals_);
}

OtherLoop::~OtherLoop() {
  assembly_.world.shared.entries[assembly_.service.view().loop()]->adopt = nullptr;
  assembly_.end_frontends();
  fibers_.cancel_all();
}

// The callbacks of the options run on the main loop.
void OtherLoop::pass_reports_on() {
  assembly_.gate.audit.pass_on = [this](auto write, const AuditLine& line) {
    shard_.answer([&audit = main_.audit, write, line] { (audit.*write)(line); });
  };
  const Meter::ReportSlow& report = assembly_.world.options.on_slow_request;
  if (!report) return;
  assembly_.service.meter().set_report([this, &report](const Meter::Slow& slow) {
    shard_.answer([&report, slow] { report(slow); });
  });
}

void OtherLoop::set_routes(std::shared_ptr<const RoutingTable> routes) {
  routes_ = std::move(routes);
  map_ = routes_->map;
  assembly_.on_map();
}

void OtherLoop::set_peers(std::shared_ptr<const PeerTable> peers) {
  links_.set_table(std::move(peers));
  arrivals_.notify_of_members();
  // A member of a newer list is unknown here until the next table comes, and dials again.
  arrivals_.close_nodes([this](NodeId node) { return links_.table().find(node) == nullptr; });
}

std::vector<NodeId> OtherLoop::possible_leaders(PartitionId partition, bool widely) const {
  const partition::Descriptor* descriptor = map_.learned(partition);
  const auto listed = routes_->replicas.find(partition);
  const auto is_wanted = [&](NodeId node) {
    return listed == routes_->replicas.end() || std::ranges::count(listed->second, node) > 0;
  };
  const bool is_stalled = shard_.groups() && shard_.groups()->disk_policy().health().is_stalled;
  if (!descriptor || (!is_stalled && is_wanted(assembly_.service.view().self()) &&
                      main_.range_owners.has(*descriptor)))
    return {};
  std::vector<NodeId> connected = links_.connected();
  if (!widely && std::ranges::any_of(connected, is_wanted))
    std::erase_if(connected, std::not_fn(is_wanted));
  return connected;
}

bool OtherLoop::on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) {
  if (NodeId(batch.from()) != from || NodeId(batch.to()) != assembly_.service.view().self())
    return true;
  assembly_.service.hear(HighWaterMarks{Watermark(batch.watermark()), Timestamp(batch.heard())});
  assembly_.siblings.deliver(from, batch, bytes);
  const Time now = assembly_.world.host.clock->now();
  if (now >= next_report_ && reported_ != assembly_.service.view().watermark()) {
    reported_ = assembly_.service.view().watermark();
    next_report_ = now + ProgressKeeper::kPauseMin;
    shard_.answer([report = main_.on_traffic] { report(); });
  }
  return true;
}

}  // namespace kahuna::node
