// A node without disk, peers and log: what is proposed to its four partitions is applied at once. What
// transactions need stands around them as in a real node. Time moves on request.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "kahuna/node/assembly/options.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/ephemeral/ephemeral.h"
#include "kahuna/node/handlers/listing.h"
#include "kahuna/node/loops/status.h"
#include "kahuna/node/scripting/scripts.h"
#include "kahuna/node/scripting/turn/script_turn.h"
#include "kahuna/node/transactions/txn_service.h"
#include "kahuna/partition/state/split_merge.h"
#include "kahuna/txn/timeline.h"
#include "tests/node/manual_host.h"
#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::node_test {

using namespace literals;
using node::Answer;
using node::Request;
using node::Response;
using partition::CommandKind;
using partition::Verdict;

// Writes wait for no timestamp, and request none.
class AlwaysFresh final : public node::TimeSource {
 public:
  explicit AlwaysFresh(node::TimeSource& source) : source_(source) {}
  void request(Callback<void(Timestamp)> done, Time until) override {
    source_.request(std::move(done), until);
  }
  void request_after_election(Callback<void(Timestamp)> done) override {
    source_.request_after_election(std::move(done));
  }
  bool is_fresh() const override { return true; }
  void freshen(Callback<void()> done) override { done(); }
  void on_proposed() override {}

 private:
  node::TimeSource& source_;
};

class TxnNode final : private node::Partitions {
 public:
  static constexpr size_t kBytesMax = 10'000;  // of a transaction over several partitions
  using Told = std::shared_ptr<std::optional<Response>>;

  explicit TxnNode(partition::Limits limits = {}, node::Meta* meta = nullptr,
                   size_t bytes_max = kBytesMax)
      : bytes_max_(bytes_max), gate_(host_.host(), security_, meta, service_, {}) {
    for (const partition::Descriptor& each : map_)
      replicas_.emplace(each.id, std::make_unique<partition::TestReplica>(each, limits));
    service_.handlers().add(node::kTimestampRequest,
                            {.permission = partition::Permission::kSignedIn,
                             .runs_on = node::Place::kMetaLeader,
                             .effect = node::Effect::kControls,
                             .serve = [this](node::Call&& call) {
                               call.done({.answer = Answer::kDone, .version = issue()});
                             }});
    service_.links().time = &fresh_;
    service_.links().peers = &peers_;
    service_.links().collect_status = [](auto done) { done({}); };
    service_.open(map_, NodeId(1));
  }

  // A key of the partition with that number, 1..4.
  std::string key_in(uint64_t number, const std::string& name = "k") const {
    for (int i = 0;; ++i)
      if (std::string key = name + std::to_string(i); owner_of(key) == PartitionId(number))
        return key;
  }

  node::Service& service() { return service_; }
  Host& host() { return host_.host(); }
  Fibers& fibers() { return fibers_; }

  // --- clients ---
  Told ask(Request request) {
    auto pending_reply = std::make_shared<std::optional<Response>>();
    service_.ask(std::move(request), [pending_reply](Response&& response) {
      pending_reply->emplace(std::move(response));
    });
    return pending_reply;
  }
  static OperationId next_id() {
    static uint64_t last = 0;
    return {.client = 7, .sequence = ++last};
  }
  Told commit(const OperationId& id, const std::string& anchor,
              const partition::TxnCommit& commit) {
    Request request;
    request.command = commit_command(id, anchor, commit);
    request.timeout = 5_s;
    return ask(std::move(request));
  }
  Told commit(const partition::TxnCommit& its) {
    return commit(next_id(), its.writes.at(0).key, its);
  }
  Told put(const std::string& key, const std::string& value) {
    Request request;
    request.command = {
        .kind = CommandKind::kSet, .operation = next_id(), .key = key, .value = value};
    return ask(std::move(request));
  }
  Told get(const std::string& key, Timestamp at = kLatest, Timestamp age = {}) {
    Request request;
    request.command.kind = CommandKind::kGet;
    request.command.key = key;
    request.at = at;
    request.age = age;
    return ask(std::move(request));
  }
  // Done, or read, by now; time may pass for it.
  std::string value(const std::string& key) {
    const Told pending_reply = get(key);
    host_.advance(10_s);
    if (!*pending_reply || !(*pending_reply)->ok()) return "(no answer)";
    return (*pending_reply)->answer == Answer::kFound ? (*pending_reply)->value : "(none)";
  }

  // --- the inside ---
  void settle() { host_.settle(); }
  void advance(Duration by) { host_.advance(by); }
  // A new time, at which everything has been read: whatever is written from now on is newer.
  Timestamp now() { return observed_ = issue(); }
  partition::StateMachine& state_of(const std::string& key) {
    return replicas_.at(owner_of(key))->machine();
  }
  // Of another node's coordinator, which this one does not know.
  partition::Reply apply(partition::Command command) {
    const PartitionId id = owner_of(command.key);
    return apply(id, partition::encode(stamped(std::move(command)), log_time()));
  }
  // Another client's write, at once.
  void write_now(const std::string& key, const std::string& value, bool ephemeral) {
    partition::Command command{
        .kind = CommandKind::kSet, .operation = next_id(), .key = key, .value = value};
    if (!ephemeral) return (void)apply(std::move(command));
    const PartitionId id = owner_of(key);
    CHECK(half(id).serve({.partition = id, .ephemeral = true, .command = std::move(command)}));
  }
  std::string ephemeral_value(const std::string& key) {
    const PartitionId id = owner_of(key);
    const auto found = half(id).serve(
        {.partition = id, .query = {.kind = CommandKind::kGet, .key = key}, .ephemeral = true});
    return found && found->record ? found->record->value : "(none)";
  }
  // Whether no transaction has left anything.
  bool is_tidy() const {
    return std::all_of(replicas_.begin(), replicas_.end(), [](const auto& replica) {
      return replica.second->machine().transactions().empty();
    });
  }
  // Splits a partition before that key. The map stays behind until learn().
  void split(const std::string& key) {
    partition::TestReplica& parent = *replicas_.at(owner_of(key));
    const PartitionId id(replicas_.size());
    const partition::Split split{parent.machine().descriptor().generation, id,
                                 partition::boundary_before(key)};
    parent.stage(partition::split_command(split), log_time(), kCurrentSemanticLevel);
    auto child = std::make_unique<partition::TestReplica>(parent.machine().range_change()->right);
    parent.write();
    engine::WriteBatch rows;
    for (const auto& [row, value] : parent.rows()) rows.put(row, value);
    CHECK(child->engine().write(rows).has_value());
    child->reopen();
    for (partition::TestReplica* side : {&parent, child.get()})
      while (!side->machine().is_derived()) {
        CHECK(side->machine().derive(1000).has_value());
        side->write();
      }
    replicas_.emplace(id, std::move(child));
    now();
  }
  void learn() {
    for (const auto& [id, replica] : replicas_) map_.learn(replica->machine().descriptor());
    transactions_.locks().leader_changed();
  }
  node::Coordinator& coordinator() { return transactions_.coordinator(); }

  // Sees each command that is proposed, before it is applied; false: it is not, and leadership is lost before
  // anybody knows.
  std::function<bool(const partition::Command&)> on_command;
  bool withholds_replies = false;    // commands are applied, and their requests time out
  bool reads_are_uncertain = false;  // those of snapshots
  // Called before each read.
  std::function<void(const node::ReadRequest&)> on_read;

 private:
  PartitionId owner_of(const std::string& key) const {
    return map_.owner_of(partition::position_of(key)).id;
  }
  Timestamp issue() {
    return issued_ = txn::last_version_after(std::max(issued_, observed_)).next();
  }
  LogTime log_time() const {
    return LogTime(static_cast<uint64_t>(host_.now().nanos() / 1'000'000));
  }
  partition::Command stamped(partition::Command command) {
    observed_ = std::max(observed_, command.heard);
    command.heard = observed_;
    return command;
  }
  partition::Reply apply(PartitionId id, const Payload& payload) {
    partition::Reply reply = replicas_.at(id)->stage_payload(payload, kCurrentSemanticLevel);
    if (reply.outcome == partition::Outcome::kBlocked)
      reply.body = node::refused_body(reply.body, payload.view());
    return reply;
  }

  // --- Partitions ---
  NodeId leader_of(PartitionId) const override { return NodeId(1); }
  void wake(PartitionId) override {}
  raft::Confirmation confirmation(PartitionId) const override { return {}; }
  Result<> propose(PartitionId id, partition::Command&& command, Written&& done) override {
    if (const auto hook = on_command; hook && !hook(command)) {
      host_.post([done = std::move(done)]() mutable {
        done(fail(ErrorCode::kUnknown, "leadership was lost"));
      });
      return {};
    }
    const Payload payload = partition::encode(stamped(std::move(command)), log_time());
    if (withholds_replies) {
      (void)apply(id, payload);
      return {};
    }
    host_.post(
        [done = std::move(done), reply = apply(id, payload)]() mutable { done(std::move(reply)); });
    return {};
  }
  Result<> read(node::ReadRequest&& request, Reader&& reader) override {
    if (request.query.at != kLatest) observed_ = std::max(observed_, request.query.at);
    if (const auto hook = on_read) hook(request);
    host_.post([this, request = std::move(request), reader = std::move(reader)]() mutable {
      if (reader.admit)
        if (auto admitted = reader.admit(); !admitted)
          return reader.done(fail(std::move(admitted.error())));
      if (request.ephemeral) return reader.done(half(request.partition).serve(request));
      request.query.now = log_time();
      if (std::vector<partition::Mortal> overdue; request.script)
        return reader.done(plan_in_turn(*request.script, replicas_.at(request.partition)->machine(),
                                        log_time(), overdue));
      auto answer = read_applied(replicas_.at(request.partition)->machine(), request);
      if (answer) answer->uncertain = reads_are_uncertain && request.query.at != kLatest;
      reader.done(std::move(answer));
    });
    return {};
  }
  Result<> transfer(PartitionId, NodeId, Moved) override { return {}; }
  node::Ephemeral& half(PartitionId id) {
    std::unique_ptr<node::Ephemeral>& its = halves_[id];
    if (its) return *its;
    its = std::make_unique<node::Ephemeral>(
        host_.host(), memory_, partition::whole_spaces(*map_.find(id)), kCurrentSemanticLevel,
        /*losses=*/0, /*downtime_ms=*/0, std::nullopt, [this] { return log_time(); },
        [](const std::string&) {});
    CHECK(its->load());
    return *its;
  }

  struct NoPeers final : node::Forwarder {
    Result<> forward(NodeId, node::Token, const Request&) override { return {}; }
    void send_frame(NodeId, ByteView) override {}
    std::string address_of(NodeId) const override { return ""; }
  };

  const size_t bytes_max_;
  NoPeers peers_;
  node::HighWater high_water_;
  partition::Map map_{partition::founding_descriptors(4)};
  std::map<PartitionId, std::unique_ptr<partition::TestReplica>> replicas_;
  Timestamp observed_{kTimelineBegins.value() + 100}, issued_;
  ManualHost host_;
  Fibers fibers_{host_, host_};
  const node::ServingOptions options_;
  node::Service service_{host_.host(), *this, high_water_, options_};
  const node::Security security_{};
  node::Gate gate_;
  node::Router router_{host_.host(), service_};
  node::Timestamps timestamps_{host_.host(), service_, [] { return std::vector<NodeId>(); },
                               options_.keep_fresh};
  AlwaysFresh fresh_{timestamps_};
  node::Listing listing_{host_.host(), service_.handlers(), router_, timestamps_, map_};
  node::TxnService transactions_{host_.host(), fibers_, service_,  router_,
                                 timestamps_,  map_,    bytes_max_};
  node::EphemeralMemory memory_{size_t{64} << 20};
  std::map<PartitionId, std::unique_ptr<node::Ephemeral>> halves_;
  node::Scripts scripts_{{.host = host_.host(),
                          .fibers = fibers_,
                          .service = service_,
                          .partitions = *this,
                          .router = router_,
                          .timestamps = timestamps_,
                          .txn_locks = transactions_.locks(),
                          .map = map_,
                          .self = [] { return NodeId(1); },
                          .peers = [] { return std::vector<NodeId>(); }}};
};

}  // namespace kahuna::node_test
