#include "kahuna/node/node.h"

#include <algorithm>

#include "kahuna/node/ephemeral/fair_shares.h"
#include "kahuna/node/node_impl.h"
#include "kahuna/partition/indexes/read_times.h"

namespace kahuna::node {
namespace {

Result<> validate(const Options& o) {
  if (!valid_name(o.name))
    return fail(ErrorCode::kInvalid,
                "bad node name '" + o.name + "': use 1..64 of letters, digits, '-', '_', '.'");
  if (o.joins && !o.founders.empty())
    return fail(ErrorCode::kInvalid,
                "a node that joins a cluster does not found one: give it --join or --founders");
  if (!o.joins && (o.founders.empty() || o.founders.size() > 9))
    return fail(ErrorCode::kInvalid,
                "name 1..9 founders, for example --founders n1=127.0.0.1:2073,n2=…");
  bool self = false;
  for (size_t i = 0; i < o.founders.size(); ++i) {
    if (!valid_name(o.founders[i].name))
      return fail(ErrorCode::kInvalid, "bad founder name '" + o.founders[i].name + "'");
    for (size_t j = 0; j < i; ++j)
      if (o.founders[i].name == o.founders[j].name ||
          o.founders[i].address == o.founders[j].address)
        return fail(ErrorCode::kInvalid, "founder '" + o.founders[i].name + "' is listed twice");
    self = self || o.founders[i].name == o.name;
  }
  if (!self && !o.joins)
    return fail(ErrorCode::kInvalid, "node '" + o.name + "' is not among its own founders");
  if (o.partitions < 1 || o.partitions > kPartitionsMax)
    return fail(ErrorCode::kInvalid, "the number of partitions must be 1..16384");
  if (!o.zone.empty() && !valid_name(o.zone))
    return fail(ErrorCode::kInvalid, "bad zone: use 1..64 of letters, digits, '-', '_', '.'");
  if (o.replicas > raft::kVotersMax || o.placement.pace < Duration::millis(1))
    return fail(ErrorCode::kInvalid, "placement takes 0..9 replicas and a pace of 1 ms or more");
  if (o.scrub_bytes_per_second == 0)
    return fail(ErrorCode::kInvalid, "the scrub rate must be above 0");
  // A command that fits no segment would stop the node that was asked to log it.
  const size_t command = partition::command_bytes_max(o.value_bytes_max);
  const size_t entry = journal::entry_bytes_max(o.journal);
  if (entry < command)
    return fail(ErrorCode::kInvalid, "journal segments of " +
                                         std::to_string(o.journal.segment_bytes) +
                                         " bytes hold entries of at most " + std::to_string(entry) +
                                         ", but a command may take " + std::to_string(command) +
                                         "; make segments larger");
  return {};
}
}  // namespace

Options fitted(Options options) {
  const size_t usual = options.log_keep_bytes + options.flush_bytes;
  options.raft.log_bytes_max = std::max(options.raft.log_bytes_max, 2 * kLogShareKept * usual);
  return options;
}

NodeImpl::~NodeImpl() {
  lifetime_.end();
  drain_timer_.cancel();
  assembly_.end_frontends();
  fibers_.cancel_all();
  listener_.reset();
}

void NodeImpl::start() {
  if (auto valid = validate(options_); !valid) return stop(valid.error());
  connect();
  if (options_.open_door)
    peers_.arrivals().set_frontend(options_.open_door(host_, fibers_, service_));
  other_loops_.build();
  fibers_.spawn("boot", [this](Suspend s) {
    if (auto booted = boot(s); !booted) stop(booted.error());
  });
}

void NodeImpl::stop(Error reason) {
  if (!on_fatal_ || std::exchange(failing_, true)) return;
  if (reason.code == ErrorCode::kNoSpace)
    reason.text += "; enlarge the disk or remove other files, and start the node again";
  host_.scheduler->post(lifetime_.guard([this, reason] { std::exchange(on_fatal_, {})(reason); }));
}

std::vector<std::pair<std::string_view, size_t>> NodeImpl::open_work() const {
  LoopAssembly::OpenWork work = assembly_.open_work();
  other_loops_.add_open_work(work);
  work.emplace_back("watch requests", watches_.open_requests());
  return work;
}

// --- stopping ---

void NodeImpl::shut_down(Callback<void()> done) {
  is_stopping_ = true;
  if (!started()) return close_and_hand_over(std::move(done));
  peers_.set_ready(false);
  // The delay helps only a load balancer that has another node to choose.
  if (options_.stop_delay == Duration() || peers_.dialers().connected().empty() ||
      !options_.readiness_polls->is_polled(host_.clock->now()))
    return close_and_hand_over(std::move(done));
  SOMETIMES(node_announces_its_stop);
  drain_timer_.start_after(options_.stop_delay, [this, done = std::move(done)]() mutable {
    close_and_hand_over(std::move(done));
  });
}

void NodeImpl::close_and_hand_over(Callback<void()> done) {
  listener_.reset();
  assembly_.close_frontends();
  other_loops_.close_frontends();
  SOMETIMES(node_shut_down_gracefully);
  if (!shards_.has_replicas()) return host_.scheduler->post(std::move(done));
  stopped_ = std::move(done);
  if (!started()) return flush_last();
  placing_->on_stopping();
  shards_.hand_over(lifetime_.guard([this] { drain(); }));
}

// Others lead what this node led: ends the requests that it still has, then the node.
void NodeImpl::drain() {
  auto idle = [this] {
    if (std::exchange(drained_, true)) return;
    drain_timer_.cancel();
    flush_last();
  };
  drain_timer_.start_after(kDrainPatience, idle);
  auto one_is_idle = [idle, left = std::make_shared<int>(2)] {
    if (--*left == 0) idle();
  };
  assembly_.drain(one_is_idle);
  other_loops_.drain(one_is_idle);
}

// The last step of a stop, which ends it.
void NodeImpl::flush_last() {
  auto end = lifetime_.guard([this] {
    if (!stopped_) return;
    drain_timer_.cancel();
    std::exchange(stopped_, {})();
  });
  drain_timer_.start_after(kLastFlushPatience, [end]() mutable {
    SOMETIMES(node_stops_without_its_last_flush);
    end();
  });
  shards_.flush(end);
}

// --- status ---

NodeStatus NodeImpl::status() {
  NodeStatus status;
  status.name = options_.name;
  status.version = options_.version;
  status.node = id();
  status.boot = boot();
  status.serving = started();
  status.waiting = options_.joins && identity_ && !identity_->founding();
  status.would_found_again = peers_.would_found_again();
  status.loops = loops();
  status.memory_bytes = options_.memory_bytes;
  disk_.describe(status);
  status.wall_ms = service_.agreed_clock().wall().nanos() / 1'000'000;
  status.segment_bytes = options_.journal.segment_bytes;
  operations_.describe(status);
  if (identity_ && identity_->founding()) {
    status.cluster = identity_->founding()->cluster;
    status.roster = peers_.roster();
    for (RosterMember& m : status.roster.members) m.address = peers_.members().address_of(m);
  }
  status.watermark = service_.view().watermark();
  status.level = peers_.level();
  status.peers = peers_.dialers().status();
  for (const auto& [port, secured] : gate_.secured_ports())
    for (const tls::Expiry& expiry : secured.context().expiries())
      status.certificates.push_back({std::string(port), expiry.is_of_issuer, expiry.unix_seconds});
  return status;
}

void NodeImpl::collect_status(Callback<void(const NodeStatus&)> done) {
  shards_.collect_status(lifetime_.guard([this, done = std::move(done)](std::vector<LoopStatus> parts) mutable {
    NodeStatus all = status();
    for (LoopStatus& part : parts) add_part(all, std::move(part));
    placing_->describe(all);
    all.health = assess_health(all);
    done(all);
  }));
}

std::unique_ptr<Node> Node::start(Host& host, Options options, Callback<void(Error)> on_fatal,
                                  Observer* observer) {
  if (host.loops && host.loops->count() > 1)
    options.ephemeral_shares =
        std::make_shared<FairShares>(host.loops->count(), options.ephemeral_bytes);
  const size_t loops = host.loops ? host.loops->count() : 1;
  options.limits.read_times = std::make_shared<partition::ReadTimes>(options.cache_bytes / 32 * loops);
  options.limits.retention = std::make_shared<partition::SharedRetention>(
      partition::RetentionRule{.retention_ms = static_cast<uint64_t>(options.retention.millis()),
                               .revisions = options.limits.revisions});
  options.readiness_polls = std::make_shared<ReadinessPolls>();
  auto node =
      std::make_unique<NodeImpl>(host, fitted(std::move(options)), std::move(on_fatal), observer);
  node->start();
  return node;
}

}  // namespace kahuna::node
