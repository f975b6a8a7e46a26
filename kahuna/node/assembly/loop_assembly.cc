#include "kahuna/node/assembly/loop_assembly.h"

#include <utility>

#include "kahuna/node/admission/admission.h"
#include "kahuna/node/admission/connections.h"
#include "kahuna/node/admission/sparse_poll.h"
#include "kahuna/node/handlers/activity_report.h"
#include "kahuna/node/handlers/clients_report.h"

namespace kahuna::node {

LoopAssembly::LoopAssembly(World its_world)
    : world(std::move(its_world)),
      service(world.host, world.shard, world.shared.high_water, world.options),
      siblings(world.host, world.options, world.shared, world.shard, service),
      gate(world.host, world.connections.security, world.meta, service, world.connected),
      timestamps(world.host, service, world.connected, world.options.keep_fresh),
      router(world.host, service),
      listing_(world.host, service.handlers(), router, timestamps, world.map),
      leases_(world.host, router, service),
      lease_keys_(world.host, world.fibers, router, service, leases_),
      lock_queues_(world.host, service),
      blocks_(world.host, service),
      transactions_(world.host, world.fibers, service, router, timestamps, world.map,
                    2 * world.options.value_bytes_max),
      scripts_({.host = world.host,
                .fibers = world.fibers,
                .service = service,
                .partitions = world.shard,
                .router = router,
                .timestamps = timestamps,
                .txn_locks = transactions_.locks(),
                .map = world.map,
                .self = [this] { return service.view().self(); },
                .peers = world.connected,
                .programs = world.shared.programs}),
      frontends_(world.options.fronts.size()) {
  service.links().members = world.members;
  service.links().quotas = world.shared.quotas;
  serve_activity(world.host, service, lock_queues_);
  serve_clients(world.host, service);
  open_transactions_ =
      service.connections().transactions().add(transactions_.locks().open_transactions());
  service.admission().share(world.shared.sparse_clients);
  service.admission().poll_members = [this] { poll_sparse_clients(*world.host.clock, service); };
  service.connections().share(world.shared.users);
  service.meter().share(world.shared.slow_log);
  service.budget()->share(world.shared.memory);
  timestamps.share(world.shared.freshness);
  service.agreed_clock().share(world.shared.clock_offset);
  world.shared.entries[service.view().loop()]->accept = [this](size_t place, uint16_t port,
                                                               auto stream, size_t full) {
    if (frontends_[place].ports) frontends_[place].ports->accept(port, std::move(stream), full);
  };
  subscribe();
}

LoopAssembly::~LoopAssembly() {
  end_frontends();
}

Shard::Links LoopAssembly::links(Forwarder& peers, const Arrivals& arrivals) {
  return {.peers = &peers,
          .time = &timestamps,
          .barrier = service.links().barrier,
          .events = &world.events,
          .describe =
              [this, &arrivals](LoopStatus& status) {
                const Meter& meter = service.meter();
                status.in_flight = service.in_flight();
                status.sessions = arrivals.size();
                status.operations.assign(meter.operations().begin(), meter.operations().end());
                status.writes_sent = meter.writes_sent();
                status.contention = service.activity().contention;
                status.admission = service.admission().figures();
              },
          .notes_for_successor = std::bind_front(&LockQueues::places_in, &lock_queues_),
          .on_note_of_predecessor = std::bind_front(&LockQueues::adopt_places, &lock_queues_),
          .last_commands = std::bind_front(&Blocks::end_blocks_in, &blocks_)};
}

void LoopAssembly::subscribe() {
  ReplicaEvents& events = world.events;
  events.subscribe<LeaderChanged>([this](const LeaderChanged& event) {
    if (event.partition == kMetaPartition) timestamps.look_again();
    service.on_leader(event.partition);
    notify_waiters_soon();
  });
  events.subscribe<CollectionWritten>([this](const auto& event) {
    if (const auto& notify = service.frontends().on_collection) notify(event.key);
  });
  events.subscribe<WritesSlowed>([this](const auto& event) {
    service.admission().space_writes(event.interval, event.percent_of_work);
  });
  events.subscribe<MemoryShort>(
      [this](const auto& event) { service.budget()->set_near_limit(event.is_short); });
  events.subscribe<LeaseExpired>([this](const auto& event) { leases_.finish(event.lease); });
  events.subscribe<LockExpired>([this](const auto& event) {
    lock_queues_.freed(LockQueues::id_of(event.lock, event.ephemeral));
  });
  events.subscribe<AbandonedTransaction>(
      [this](const auto& event) { transactions_.coordinator().recover(event.intent); });
}

void LoopAssembly::on_map() {
  service.on_map();
  notify_waiters_soon();
}

// Thousands of partitions may change their leader at once, and each notification visits all waiters.
void LoopAssembly::notify_waiters_soon() {
  constexpr Duration kDelay = Duration::millis(20);
  if (waiters_timer_.is_pending()) return;
  waiters_timer_.start_after(kDelay, [this] {
    lock_queues_.leader_changed();
    transactions_.locks().leader_changed();
    service.on_leaders();
    if (on_leaders) on_leaders();
  });
}

Result<Frontend*> LoopAssembly::open_frontend(size_t place, uint16_t port) {
  Opened& opened = frontends_[place];
  if (!opened.ports)
    opened.ports = std::make_unique<SharedPorts>(world.host, world.shared, place, port);
  ASSIGN_OR_RETURN(opened.frontend,
                   world.options.fronts[place](opened.ports->host(), world.fibers, service));
  opened.ports->make_room = [&opened] { return !opened.frontend || opened.frontend->make_room(); };
  return opened.frontend.get();
}

void LoopAssembly::close_frontends() {
  for (const Opened& opened : frontends_) {
    if (!opened.frontend) continue;
    ++open_frontends_;
    opened.frontend->close(lifetime_.guard([this] {
      if (--open_frontends_ == 0 && frontends_closed_) std::exchange(frontends_closed_, {})();
    }));
  }
}

void LoopAssembly::drain(Callback<void()> done) {
  lock_queues_.close();
  // The last answers are on their way then, or their clients have them.
  service.close(lifetime_.guard([this, done = std::move(done)]() mutable {
    if (open_frontends_ == 0) return done();
    frontends_closed_ = std::move(done);
  }));
}

void LoopAssembly::end_frontends() {
  lifetime_.end();
  world.shared.entries[service.view().loop()]->accept = nullptr;
  for (Opened& opened : frontends_) opened.frontend.reset();
}

LoopAssembly::OpenWork LoopAssembly::open_work() const {
  return {{"requests", service.in_flight()},
          {"permits of admission", service.open_permits()},
          {"requests to replicas", world.shard.open_requests()},
          {"routed requests", router.open_requests()},
          {"bytes of requests, replies and sessions", service.budget()->used()},
          {"fibers", world.fibers.live()},
          {"ending leases", leases_.ending()},
          {"lock waiters", lock_queues_.waiters()},
          {"sequence waiters", blocks_.waiters()},
          {"intent waiters", transactions_.intents().waiters()},
          {"bytes of intent waiters", transactions_.intents().waiting_bytes()},
          {"tables of transaction locks", transactions_.locks().tables()},
          {"transaction lock waiters", transactions_.locks().waiters()},
          {"timestamp waiters", timestamps.waiters()},
          {"scripts", scripts_.running()}};
}

}  // namespace kahuna::node
