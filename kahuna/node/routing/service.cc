#include "kahuna/node/routing/service.h"

#include <algorithm>

#include "kahuna/keyspace/messages.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/cluster/roster.h"
#include "kahuna/node/routing/pieces.h"
#include "kahuna/node/services/lock_queues.h"
#include "kahuna/node/status.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/lock.h"
#include "kahuna/partition/position.h"
#include "kahuna/partition/reshape.h"
#include "kahuna/partition/transactions.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

constexpr partition::CommandKind kAwaitRevision{keyspace::kAwaitKind};

using partition::CommandKind;

constexpr uint32_t kScanLimitMax = 1000;
constexpr size_t kBodyBytesFree = 1024;
// Requests that have ended, of which only their deadlines are left.
constexpr size_t kEndedKept = 65'536;

Error starting() {
  return {ErrorCode::kUnavailable,
          "this node is still starting, or its cluster is being founded; try again in a moment"};
}

Error leaderless(PartitionId id) {
  return {ErrorCode::kUnavailable,
          "partition " + std::to_string(id.value()) +
              " has no leader at the moment; "
              "if this lasts, a majority of its nodes is down or damaged; see 'kahuna status'"};
}

bool writes(CommandKind kind) {
  if (kind == kUsersRecordRequest) return true;
  const partition::Kind* known = partition::find_kind(kind);
  if (kind == kWishRequest) return true;
  return kind == kMembersRequest || kind == kHoldRequest || kind == kScriptRequest ||
         (known && known->writes());
}

bool is_for_placer(CommandKind kind) {
  return kind >= kWishRequest && kind <= kReportRequest;
}

// It names its partition, and no key.
bool is_of_a_partition(CommandKind kind) {
  return partition::find_kind(kind)->names_a_partition;
}

// What the replicas made of a command, for whoever asked for it.
Response response_of(partition::Reply reply) {
  Response response;
  response.revision = reply.revision;
  response.stamp = reply.stamp;
  response.version = reply.version;
  response.replayed = reply.replayed;
  switch (reply.outcome) {
    case partition::Outcome::kDone: response.answer = Answer::kDone; break;
    case partition::Outcome::kNotSet: response.answer = Answer::kNotSet; break;
    case partition::Outcome::kNotFound: response.answer = Answer::kNotFound; break;
    case partition::Outcome::kTooOld:
      response.error = {ErrorCode::kTooOld,
                        "the operation's id is older than what this partition remembers; whether "
                        "an earlier attempt was executed is not known"};
      break;
    case partition::Outcome::kRefused:
      response.error = {ErrorCode::kInvalid,
                        "the replicas refused the command as malformed; it was not executed"};
      break;
    case partition::Outcome::kUnfit:
      response.error = {ErrorCode::kInvalid, std::move(reply.body)};
      return response;
    case partition::Outcome::kWaits: response.answer = Answer::kWaits; break;
    case partition::Outcome::kBlocked: break;  // Service::on_refused
    case partition::Outcome::kOutOfRange:
      response.error = {ErrorCode::kWrongPartition, "the partition no longer owns this key"};
      break;
  }
  response.body = std::move(reply.body);
  return response;
}

// Of all that the answer shows.
Timestamp newest_version(const Response& response) {
  Timestamp newest = std::max(response.version, response.at);
  if (response.page)
    for (const partition::ScanItem& item : response.page->items)
      newest = std::max(newest, item.record.version);
  return newest;
}

// Kept of an unlock, for those who wait, when its command has gone on its way.
struct Unlock {
  std::string lock, body;
};
std::optional<Unlock> unlock_in(const partition::Command& command) {
  if (command.kind != partition::kUnlock) return std::nullopt;
  return Unlock{command.key, command.body};
}

// Tells a part of this node.
class Once final : public Service::Asker {
 public:
  explicit Once(Callback<void(Response&&)> done) : done_(std::move(done)) {}
  void answer(uint64_t, Response&& response) override { done_(std::move(response)); }

 private:
  Callback<void(Response&&)> done_;
};

}  // namespace

Service::Service(Host& host, Partitions& partitions, Hooks& hooks, const Options& options)
    : host_(host),
      partitions_(partitions),
      hooks_(hooks),
      options_(options),
      meter_(*host.clock, options.slow_request, options.on_slow_request) {}

Service::~Service() {
  for (const auto& [partition, held] : held_) host_.clock->cancel(held.timer);
  host_.clock->cancel(timer_);
}

void Service::open(const partition::Map& map, NodeId self) {
  map_ = &map;
  self_ = self;
}

CountedPtr<MemoryAccount> Service::open_account() const {
  using Kind = MemoryAccount::Kind;
  return make_counted<MemoryAccount>(
      budget_, gate_ && gate_->has_users() ? Kind::kBeforeSignIn : Kind::kSignedIn);
}

Meter::Operation& Service::operation_of(CommandKind kind) {
  Meter::Operation*& its = native_[static_cast<uint8_t>(kind)];
  if (its) return *its;
  static constexpr std::array<std::pair<CommandKind, std::string_view>, 12> kOfNodes{
      {{kStatusRequest, "status"},
       {kMoveLeaderRequest, "move-leader"},
       {kMembersRequest, "members"},
       {kWishRequest, "place"},
       {kSurveyRequest, "partitions"},
       {kScrubRequest, "scrub"},
       {kTimestampRequest, "timestamp"},
       {kHoldRequest, "hold"},
       {kListRequest, "list"},
       {kWatchRequest, "watch"},
       {kScriptRequest, "script"},
       {kDoorRequest, "door"}}};
  std::string_view name = "other";
  if (const partition::Kind* known = partition::find_kind(kind)) name = known->name;
  for (const auto& [number, its_name] : kOfNodes)
    if (number == kind) name = its_name;
  its = &meter_.operation("native", name);
  return *its;
}

// --- requests ---

// What is wrong with it, whatever this node can do about it.
Result<> Service::judge(const Request& request) {
  const CommandKind kind = request.kind();
  const partition::Kind* known = partition::find_kind(kind);
  const bool of_nodes = request.forwarded || request.own;
  if (known && (known->is_of_nodes ? !of_nodes : known->is_inner))
    return fail(ErrorCode::kInvalid, "this kind of request is for the cluster's own use");
  if (!known)
    return fail(ErrorCode::kVersion, "unknown kind of request " +
                                         std::to_string(static_cast<int>(kind)) +
                                         "; this server is older than its client");
  if (request.ephemeral && known->is_durable)
    return fail(ErrorCode::kInvalid,
                "leases, sequences and transactions of several partitions are never ephemeral");
  if (request.ephemeral && request.at == kFresh)
    return fail(
        ErrorCode::kInvalid,
        "a transaction over ephemeral keys names their bucket (TransactionOptions::bucket)");
  if (request.ephemeral && request.at != kLatest)
    return fail(ErrorCode::kInvalid, "ephemeral data has no snapshots: read by revision");
  if (is_of_a_partition(kind)) return {};
  if (!is_scan(kind)) return partition::validate_key(*known, request.command.key);
  if (request.command.key.size() > partition::kKeyBytesMax)
    return fail(ErrorCode::kTooLarge, "the bucket is longer than a key may be");
  if (request.limit > kScanLimitMax)
    return fail(ErrorCode::kInvalid, "limit must be at most " + std::to_string(kScanLimitMax));
  return {};
}

void Service::ask(Request&& request, Callback<void(Response&&)> done) {
  ask(request, Origin{make_counted<Once>(std::move(done)), 0});
}

void Service::ask(Request& request, Origin origin) {
  const partition::Command& command = request.command;
  // Snapshots are at even numbers, between the versions of writes. That of a write shows it.
  if (request.at != kLatest) request.at = Timestamp(request.at.value() + request.at.value() % 2);
  // S8. Everything below may rely on the map, the replicas and the members.
  if (!is_open() && request.kind() != kStatusRequest) return refuse(origin, starting());
  if (is_open()) {
    // What another node has heard is true, and may be news; the birth is a client's word all the
    // same.
    if (request.forwarded) hear(command.watermark);
    if (!credible(command.watermark) || !credible(command.operation.birth))
      return refuse(origin, {ErrorCode::kInvalid,
                             "the request's birth or watermark is beyond anything that this "
                             "cluster can have told; start the client anew"});
    hear(command.watermark);
  }
  if (request.kind() == kStatusRequest)
    return hooks_.collect_status([origin = std::move(origin)](const NodeStatus& status) mutable {
      origin.answer(Response{.status = to_json(status)});
    });
  if (request.kind() == kMoveLeaderRequest) return move_leader(request, std::move(origin));
  if (request.kind() == kMembersRequest || request.kind() == kHoldRequest)
    return change_meta(request, std::move(origin));
  if (request.kind() == kWishRequest || request.kind() == kSurveyRequest)
    return change_meta(request, std::move(origin));
  if (request.kind() == kReportRequest && request.forwarded)
    return fulfil(add(request, kMetaPartition, std::move(origin)), request);
  if (request.kind() == kTimestampRequest) return issue_timestamp(request, std::move(origin));
  if (request.kind() == kListRequest || request.kind() == kWatchRequest)
    return list(request, std::move(origin));
  if (request.kind() == kScriptRequest) return run_script(request, std::move(origin));
  if (request.kind() == kDoorRequest && request.forwarded && !command.key.empty()) {
    const auto notice = gate_->notices.find(command.key);
    return origin.answer(
        {.answer = Answer::kDone, .value = notice == gate_->notices.end() ? "" : notice->second});
  }
  if (request.kind() == kDoorRequest && request.forwarded && answer_door_)
    return answer_door_(std::move(request), [origin = std::move(origin)](Response&& response) {
      origin.answer(std::move(response));
    });
  if (request.kind() == kUsersRequest)
    return gate_->ask(std::move(request), [origin = std::move(origin)](Response&& response) {
      origin.answer(std::move(response));
    });
  if (request.kind() == kUsersRecordRequest && (request.own || request.forwarded))
    return change_meta(request, std::move(origin));
  if (request.kind() == kWithdrawRequest && (request.own || request.forwarded)) {
    const PartitionId id = partition_of(command.key, request.ephemeral);
    if (is_served_here(request, id, origin)) ask_part(request, id, std::move(origin));
    return;
  }
  if (request.kind() == kScrubRequest)
    return origin.answer(Response{.status = hooks_.scrub(command.key)});
  if (auto sound = judge(request); !sound) return refuse(origin, std::move(sound.error()));
  // What ends a transaction must not wait for those that are under way.
  const partition::Kind* kind = partition::find_kind(request.kind());
  if (in_flight() >= options_.requests_max && !request.own && !kind->is_of_nodes)
    return refuse(origin, overloaded());
  if (!request.forwarded && is_news(request)) return check_time(request, std::move(origin));
  route(request, std::move(origin));
}

void Service::route(Request& request, Origin origin) {
  const partition::Descriptor* owner = nullptr;
  if (is_of_a_partition(request.kind())) {
    owner = map_->find(request.partition);
    if (!owner) return refuse(origin, {ErrorCode::kWrongPartition, "there is no such partition"});
  } else {
    const partition::PositionRange reach = reach_of(request);
    owner = &map_->owner_of(reach.start);
    if (goes_in_pieces(request, reach, *owner)) {
      if (closed_ && !request.own) return refuse(origin, stopping());
      const Token token = add(request, owner->id, std::move(origin));
      return ask_in_pieces(*this, std::move(request), [this, token](Response&& response) {
        if (response.page) return finish_read(token, std::move(response));
        if (pending_.find(token)) finish(token, std::move(response));
      });
    }
  }
  const PartitionId id = owner->id;
  if (owner->generation > 1 && host_.clock->now() < holds_until_ && !request.was_held && !closed_ &&
      !leader_of(id))
    return hold(request, id, std::move(origin));
  if (is_served_here(request, id, origin)) serve(request, id, std::move(origin));
}

void Service::hold(Request& request, PartitionId id, Origin origin) {
  SOMETIMES(request_waits_for_a_new_partition);
  const Token token = add(request, id, std::move(origin));
  pending_.find(token)->writes = false;  // nothing is proposed yet
  request.was_held = true;
  Held& held = held_[id];
  held.requests.emplace_back(token, std::move(request));
  if (!held.timer) held.timer = host_.clock->call_at(holds_until_, [this, id] { release(id); });
}

void Service::on_leader(PartitionId id) {
  const auto held = held_.find(id);
  if (held == held_.end() || !partitions_.leader_of(id)) return;
  // In a turn of its own, since the replica is in the middle of a step.
  host_.clock->cancel(held->second.timer);
  held->second.timer = host_.clock->call_at(host_.clock->now(), [this, id] { release(id); });
}

void Service::release(PartitionId id) {
  auto held = held_.extract(id);
  for (auto& [token, request] : held.mapped().requests)
    if (pending_.find(token)) route(request, pending_.take(token).origin);
  consider_idle();
}

bool Service::is_near(const Request& request, PartitionId id) const {
  const auto lies_in =
      request.kind() == partition::kCommit ? partition::lies_in : partition::earlier_reads_lie_in;
  const partition::Descriptor& owner = *map_->find(id);
  return request.ephemeral ? lies_in(partition::whole_spaces(owner), request.command.body)
                           : lies_in(owner, request.command.body);
}

Error Service::blocked() {
  return {ErrorCode::kOverloaded, "too many requests wait for transactions that are under way"};
}

Error Service::overloaded() const {
  return {ErrorCode::kOverloaded,
          "this node has " + std::to_string(in_flight()) + " requests in flight; try again later"};
}

bool Service::is_served_here(Request& request, PartitionId id, Origin& origin) {
  if (closed_ && !request.own) {
    refuse(origin, stopping(), id);
    return false;
  }
  if (request.forwarded) return true;
  const NodeId leader = leader_of(id);
  if (leader == self_) return true;
  if (!leader)
    refuse(origin, leaderless(id), id);
  else
    forward(request, id, leader, std::move(origin));
  return false;
}

NodeId Service::leader_of(PartitionId partition) {
  if (!is_open()) return {};
  const NodeId leader = partitions_.leader_of(partition);
  if (!leader) return hints_.guess(partition);
  hints_.forget(partition);
  return leader;
}

void Service::note_answer(PartitionId partition, NodeId asked, const Response& response) {
  const std::optional<Route>& route = response.route;
  const bool names_one = route && route->partition.id == partition && route->leader != self_;
  // Any node runs a script, and then names the leader.
  if (response.ok() && (!names_one || route->leader == asked)) return hints_.hit(partition, asked);
  if (!response.ok() && may_retry(response.error.code) == Retry::kNever) return;
  hints_.miss(partition, asked, names_one ? route->leader : NodeId());
}

// --- time ---

bool Service::is_news(const Request& request) const {
  // Versions of before there was a timeline are watermarks, which were judged.
  const Timestamp known = std::max(heard_.version, kTimelineBegins);
  const bool writes_above = writes(request.kind()) && request.command.heard > known;
  return writes_above || (request.at < kFresh && request.at > known);
}

void Service::check_time(Request& request, Origin origin) {
  SOMETIMES(client_has_heard_more_than_its_node);
  const Token token = add(request, kMetaPartition, std::move(origin));
  const Duration patience =
      request.timeout > Duration() ? request.timeout : options_.request_timeout;
  const Time until = host_.clock->now() + patience;
  auto go_on = [this, token, request = std::move(request)](Timestamp) mutable {
    if (!pending_.find(token)) return;
    if (is_news(request))
      return finish(token, {.error = {ErrorCode::kInvalid,
                                      "the request names a time that has not come yet, by the "
                                      "cluster's clock"}});
    Pending checked = pending_.take(token);
    ask(request, std::move(checked.origin));
    consider_idle();
  };
  hooks_.ask_timestamp(std::move(go_on), until);
}

void Service::issue_timestamp(Request& request, Origin origin) {
  if (!is_served_here(request, kMetaPartition, origin)) return;
  const Token token = add(request, kMetaPartition, std::move(origin));
  hooks_.issue_timestamp(heard_.version, [this, token](Result<Timestamp> issued) {
    if (!pending_.find(token)) return;
    if (!issued) return finish(token, {.error = std::move(issued.error())});
    // Otherwise the writes after a `hold` of that time would get earlier versions for a while.
    hear(Heard{.version = *issued});
    finish(token, {.answer = Answer::kDone, .version = *issued});
  });
}

void Service::list(Request& request, Origin origin) {
  if (closed_) return refuse(origin, stopping());
  if (in_flight() >= options_.requests_max) return refuse(origin, overloaded());
  const Token token = add(request, kMetaPartition, std::move(origin));
  if (request.timeout <= Duration()) request.timeout = options_.request_timeout;
  auto done = [this, token](Response&& page) { finish_read(token, std::move(page)); };
  if (request.kind() == kListRequest) return hooks_.list(std::move(request), std::move(done));
  if (request.ephemeral)
    return done({.error = {ErrorCode::kInvalid, "ephemeral keys cannot be watched"}});
  hooks_.watch(std::move(request), std::move(done));
}

void Service::run_script(Request& request, Origin origin) {
  if (closed_) return refuse(origin, stopping());
  if (in_flight() >= options_.requests_max) return refuse(origin, overloaded());
  if (!request.forwarded && is_news(request)) return check_time(request, std::move(origin));
  const Token token = add(request, kMetaPartition, std::move(origin));
  if (request.timeout <= Duration()) request.timeout = options_.request_timeout;
  hooks_.run_script(std::move(request), [this, token](Response&& response) {
    hear({response.stamp, response.version});
    if (pending_.find(token)) finish(token, std::move(response));
  });
}

void Service::ask_by_way_of(NodeId node, Request&& request, Callback<void(Response&&)> done) {
  if (!is_open()) return done({.error = starting()});
  const Token token = add(request, kMetaPartition, Origin{make_counted<Once>(std::move(done)), 0});
  pending_.find(token)->forwarded_to = node;
  if (auto sent = hooks_.forward(node, token, request); !sent)
    finish(token, {.error = std::move(sent.error())});
}

// --- the cluster ---

void Service::move_leader(Request& request, Origin origin) {
  const PartitionId id = request.partition;
  if (!map_->find(id))
    return refuse(origin,
                  {ErrorCode::kInvalid, "there is no partition " + std::to_string(id.value()) +
                                            "; 'kahuna status --json' lists them"});
  const NodeId to = hooks_.node_named(request.command.key);
  if (!to)
    return refuse(origin,
                  {ErrorCode::kInvalid, "no node of this cluster is named '" + request.command.key +
                                            "'; 'kahuna status' lists them"});
  if (!request.own && !request.forwarded) hooks_.on_leader_chosen(id);
  if (!is_served_here(request, id, origin)) return;
  const Token token = add(request, id, std::move(origin));
  auto moved = [this, token, id](Result<> moved) {
    Response response{.answer = Answer::kDone, .route = route_of(id)};
    if (!moved) response = {.error = std::move(moved.error()), .route = route_of(id)};
    finish(token, std::move(response));
  };
  if (to == self_ && partitions_.leader_of(id) == self_) return moved({});
  if (auto begun = partitions_.transfer(id, to, moved); !begun) moved(std::move(begun));
}

void Service::change_meta(Request& request, Origin origin) {
  const PartitionId id = kMetaPartition;
  if (!is_served_here(request, id, origin)) return;
  const Token token = add(request, id, std::move(origin));
  if (MUTANT(wish_judged_by_old_members)) return fulfil(token, request);
  // What is asked for may have been recorded by another leader.
  ReadRequest roster{.partition = id,
                     .query = {.kind = CommandKind::kExists, .key = std::string(kRosterKey)}};
  auto accepted = partitions_.read(
      std::move(roster),
      {.done = [this, token, request = std::move(request)](const Result<ReadAnswer>& found) {
        if (found) return fulfil(token, request);
        finish(token, {.error = found.error()});
      }});
  if (!accepted) finish(token, {.error = std::move(accepted.error())});
}

void Service::fulfil(Token token, const Request& request) {
  if (!pending_.find(token)) return;
  if (is_for_placer(request.kind()))
    return hooks_.ask_placer(request, [this, token](Response&& response) {
      if (pending_.find(token)) finish(token, std::move(response));
    });
  auto change = hooks_.meta_command(request);
  if (!change) return finish(token, {.error = std::move(change.error())});
  if (!*change) return finish(token, {.answer = Answer::kDone});
  partition::Command& command = **change;
  command.operation = request.command.operation;
  command.watermark = heard_.stamp;
  auto accepted =
      partitions_.propose(kMetaPartition, std::move(command),
                          [this, token](auto reply) { on_write(token, std::move(reply)); });
  if (!accepted) finish(token, {.error = std::move(accepted.error())});
}

void Service::close(Callback<void()> idle) {
  closed_ = true;
  for (Token token : pending_.tokens())
    if (const Pending* pending = pending_.find(token);
        pending && (pending->kind == kWatchRequest || pending->kind == kAwaitRevision))
      finish(token, {.error = stopping()});
  idle_ = std::move(idle);
  consider_idle();
}

void Service::consider_idle() {
  if (in_flight() == 0 && closed_ && idle_) host_.scheduler->post(std::exchange(idle_, {}));
}

Error Service::stopping() const {
  return {ErrorCode::kClosed, "node '" + options_.name + "' is about to stop; ask another"};
}

void Service::serve(Request& request, PartitionId id, Origin origin) {
  partition::Command& command = request.command;
  if (command.kind == partition::kTxnLock || command.kind == partition::kTxnUnlock ||
      command.kind == partition::kTxnConfirm)
    return ask_part(request, id, std::move(origin));
  if (command.kind == partition::kTxnRead && !is_near(request, id)) {
    if (!request.ephemeral) return ask_part(request, id, std::move(origin));
    // A split has parted the buckets of a script. The script begins anew, as after a conflict.
    return origin.answer({.answer = Answer::kFound, .body = make_body([](auto& builder) {
                                                      return txn::CreateChecked(builder,
                                                                                /*holds=*/false);
                                                    })});
  }
  if (!writes(request.kind())) {
    if (request.at == kFresh) return read_at_new_time(request, id, std::move(origin));
    const Token token = add(request, id, std::move(origin));
    if (request.at != kLatest) pending_.find(token)->at = request.at;
    std::optional<uint32_t> waiting;
    if (command.kind == partition::kLockShow) waiting = hooks_.waiting_for(request);
    ReadRequest read{.partition = id,
                     .query = {.kind = command.kind,
                               .key = std::move(command.key),
                               .cursor = std::move(request.cursor),
                               .limit = request.limit,
                               .at = request.at,
                               .body = std::move(command.body),
                               .age = request.age}};
    read.ephemeral = request.ephemeral;
    if (waiting) read.query.waiting = *waiting;
    return this->read(token, std::move(read));
  }
  if (auto valid = partition::validate(command); !valid)
    return refuse(origin, std::move(valid.error()));
  const auto& comparand = command.conditions.if_value;
  // A small body is no value; that of a transaction may hold two.
  const size_t body = command.body.size() > kBodyBytesFree ? command.body.size() : 0;
  const bool of_transaction = partition::find_kind(command.kind)->judges_itself;
  if (of_transaction && body > 2 * options_.value_bytes_max)
    return refuse(origin, {ErrorCode::kTooLarge, "a transaction may write and read " +
                                                     std::to_string(2 * options_.value_bytes_max) +
                                                     " bytes at most, names of keys included"});
  if ((!of_transaction && command.value.size() + body > options_.value_bytes_max) ||
      (comparand && comparand->size() > options_.value_bytes_max))
    return refuse(origin,
                  {ErrorCode::kTooLarge, "this node takes values of at most " +
                                             std::to_string(options_.value_bytes_max) + " bytes"});
  if (command.kind == partition::kLock && !request.own) {
    if (partition::is_attempt(command.body))
      return refuse(origin, {ErrorCode::kInvalid, "only a leader tries again"});
    if (partition::lock_wait_ms(command.body) > 0) return ask_part(request, id, std::move(origin));
  }
  if (command.kind == partition::kSequenceNext && !request.own)
    return ask_part(request, id, std::move(origin));
  const bool coordinated =
      command.kind == partition::kCommit &&
      (!is_near(request, id) || (!request.ephemeral && partition::only_reads(command.body)));
  if (coordinated) {
    if (!request.ephemeral) return ask_part(request, id, std::move(origin));
    return refuse(origin, {ErrorCode::kInvalid, std::string(kEphemeralKeysApart)});
  }
  if (request.age == kImpatient && !passes_locks(id, request))
    return origin.answer({.answer = Answer::kNotSet, .body = "locked"});
  const Token token = add(request, id, std::move(origin));
  if (request.ephemeral) return apply_ephemeral(token, id, command);
  if (hooks_.is_time_fresh()) return propose(token, id, command);
  SOMETIMES(write_waits_for_the_time);
  hooks_.freshen_time([this, token, id, waiting = std::move(command)]() mutable {
    if (pending_.find(token)) propose(token, id, waiting);
  });
}

bool Service::passes_locks(PartitionId id, const Request& request) {
  const partition::Command& command = request.command;
  if (!request.ephemeral) return hooks_.passes_locks(id, command);
  if (command.kind != partition::kCommit)
    return hooks_.passes_locks(id, TxnLocks::ephemeral_write(command.key));
  const std::vector<partition::Command> writes = TxnLocks::ephemeral_writes(command);
  return std::all_of(writes.begin(), writes.end(), [&](const partition::Command& write) {
    return hooks_.passes_locks(id, write);
  });
}

void Service::read(Token token, ReadRequest request) {
  auto accepted =
      partitions_.read(std::move(request),
                       {.admit = [this, token] { return admit(token); },
                        .done = [this, token](auto found) { on_read(token, std::move(found)); }});
  if (!accepted) on_read(token, fail(std::move(accepted.error())));
}

void Service::read_at_new_time(Request& request, PartitionId id, Origin origin) {
  const Token token = add(request, id, std::move(origin));
  const Duration patience =
      request.timeout > Duration() ? request.timeout : options_.request_timeout;
  const Time until = host_.clock->now() + patience;
  auto go_on = [this, token, request = std::move(request)](Timestamp now) mutable {
    if (!pending_.find(token)) return;
    request.at = now;
    Pending waiting = pending_.take(token);
    route(request, std::move(waiting.origin));
    consider_idle();
  };
  hooks_.ask_timestamp(std::move(go_on), until);
}

void Service::ask_part(Request& request, PartitionId id, Origin origin) {
  // A node without a replica guesses the leader. Locks that were granted here would bind nobody.
  if (partitions_.leader_of(id) != self_) {
    partitions_.wake(id);
    return refuse(origin, {ErrorCode::kNotLeader, "this node does not lead the partition"}, id);
  }
  CountedPtr<Asker> asker = origin.asker;
  const Token token = add(request, id, std::move(origin));
  if (request.timeout <= Duration()) request.timeout = options_.request_timeout;
  request.timeout = std::min(request.timeout, kTimeoutMax);
  hooks_.ask_part(std::move(request), std::move(asker), [this, token](Response&& response) {
    if (pending_.find(token)) finish(token, std::move(response));
  });
}

void Service::propose(Token token, PartitionId id, partition::Command& command) {
  Pending& write = *pending_.find(token);
  write.is_proposed = true;
  command.received = write.received;
  if (!hooks_.passes_locks(id, command)) {
    auto waiting = std::make_shared<partition::Command>(std::move(command));
    const bool waits = hooks_.await_lock(id, *waiting, [this, token, id, waiting] {
      if (pending_.find(token)) propose(token, id, *waiting);
    });
    if (!waits) finish(token, {.error = blocked()});
    return;
  }
  command.watermark = heard_.stamp;
  command.heard = std::max(command.heard, heard_.version);
  const std::optional<Unlock> unlock = unlock_in(command);
  auto accepted = partitions_.propose(
      id, std::move(command), [this, token](auto reply) { on_write(token, std::move(reply)); });
  if (!accepted) return on_write(token, fail(std::move(accepted.error())));
  // Whoever waits for it is next in the log.
  if (unlock) hooks_.on_unlock(unlock->lock, /*ephemeral=*/false, unlock->body);
}

// Served like a read, and changes nothing but the leader's memory.
void Service::apply_ephemeral(Token token, PartitionId id, partition::Command& command) {
  command.watermark = heard_.stamp;
  command.heard = std::max(command.heard, heard_.version);
  const std::optional<Unlock> unlock = unlock_in(command);
  ReadRequest request{.partition = id, .ephemeral = true, .command = std::move(command)};
  auto accepted =
      partitions_.read(std::move(request), {.done = [this, token](Result<ReadAnswer> answer) {
                         if (!answer) return on_write(token, fail(std::move(answer.error())));
                         on_write(token, *std::move(answer->reply));
                       }});
  if (!accepted) return on_write(token, fail(std::move(accepted.error())));
  if (unlock) hooks_.on_unlock(unlock->lock, /*ephemeral=*/true, unlock->body);
}

void Service::forward(Request& request, PartitionId id, NodeId leader, Origin origin) {
  const Token token = add(request, id, std::move(origin));
  pending_.find(token)->forwarded_to = leader;
  pending_.find(token)->to_leader = true;
  request.forwarded = true;
  // Writes that this node has answered with come first, also for clients that do not say what they have heard.
  if (writes(request.kind()) && !MUTANT(forwards_without_what_was_heard))
    request.command.heard = std::max(request.command.heard, heard_.version);
  partitions_.wake(id);
  auto sent = hooks_.forward(leader, token, request);
  if (!sent) finish(token, {.error = std::move(sent.error()), .route = route_of(id)});
}

// --- answers ---

void Service::on_response(Token token, Watermark watermark, Response&& response) {
  hear({watermark, newest_version(response)});
  Pending* pending = pending_.find(token);
  if (!pending || !pending->forwarded_to) return;  // answered already, by its deadline
  const bool reads = !pending->writes && pending->kind != kMoveLeaderRequest;
  if (std::exchange(pending->to_leader, false))
    note_answer(pending->partition, pending->forwarded_to, response);
  // Without a replica here, the other node knows better.
  if (auto route = route_of(pending->partition); !response.route || (route && route->leader))
    response.route = std::move(route);
  reads ? finish_read(token, std::move(response)) : finish(token, std::move(response));
}

void Service::on_node_down(NodeId node) {
  for (Token token : pending_.tokens()) {
    const Pending* pending = pending_.find(token);
    if (!pending || pending->forwarded_to != node) continue;
    SOMETIMES(peer_lost_with_requests_forwarded);
    finish(token, {.error = {pending->writes ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                             "the connection to the partition's leader broke before it "
                             "answered"}});
  }
}

void Service::on_leaders() {
  for (Token token : pending_.tokens()) {
    const Pending* pending = pending_.find(token);
    if (!pending || !pending->forwarded_to) continue;
    if (pending->kind != partition::kLock && pending->kind != kAwaitRevision) continue;
    const PartitionId partition = pending->partition;
    NodeId leader = partitions_.leader_of(partition);
    if (!leader) leader = hints_.confirmed(partition);
    if (!leader || pending->forwarded_to == leader) continue;
    SOMETIMES(request_waits_at_a_former_leader);
    finish(token, {.error = {ErrorCode::kUnknown, "the partition's leader changed meanwhile"},
                   .route = route_of(partition)});
  }
}

// Its command is proposed again when the intent that has refused it is out of the way.
void Service::on_refused(Token token, const partition::Reply& reply) {
  std::optional<Refused> refused = read_refused(reply.body);
  if (!refused)
    return finish(token, {.error = {ErrorCode::kTooLarge,
                                    "the transaction rests on too many ephemeral keys"}});
  const PartitionId partition = pending_.find(token)->partition;
  if (refused->intent.empty()) {
    // A transaction that one entry cannot carry out, or is carried out otherwise already.
    Request request;
    request.command = std::move(refused->command);
    request.timeout = options_.request_timeout;
    return hooks_.ask_part(std::move(request), nullptr, [this, token](Response&& response) {
      if (pending_.find(token)) finish(token, std::move(response));
    });
  }
  const Timestamp age = partition::age_of(refused->command);
  const bool waits =
      hooks_.clear(refused->intent, age, reply.body.size(),
                   [this, token, partition, command = std::move(refused->command)]() mutable {
                     if (pending_.find(token)) propose(token, partition, command);
                   });
  if (!waits) finish(token, {.error = blocked()});
}

void Service::on_write(Token token, Result<partition::Reply> reply) {
  const Pending* pending = pending_.find(token);
  if (!pending) return;
  if (reply && reply->outcome == partition::Outcome::kBlocked) return on_refused(token, *reply);
  if (reply && pending->is_proposed) meter_.write_sent(pending->received);
  Response response;
  if (reply) {
    hear({reply->stamp, reply->version});
    response = response_of(std::move(*reply));
    if (response.error.code == ErrorCode::kWrongPartition)
      response.route = route_of(pending->partition);
  } else {
    response = {.error = std::move(reply.error()), .route = route_of(pending->partition)};
  }
  finish(token, std::move(response));
}

Result<> Service::admit(Token token, size_t bytes) {
  Pending* pending = pending_.find(token);
  if (!pending) return fail(ErrorCode::kTimeout, "nobody waits for the answer any more");
  Result<> admitted = pending->origin.asker->admit_answer(bytes);
  if (!admitted) SOMETIMES(read_refused_for_unsent_answers);
  return admitted;
}

void Service::finish_read(Token token, Response&& response) {
  if (!pending_.find(token)) return;
  // A new response, because an assignment to this one would keep the memory of its strings.
  if (response.ok())
    if (auto taken = admit(token, memory_of(response)); !taken)
      return finish(token, {.error = std::move(taken.error())});
  finish(token, std::move(response));
}

void Service::on_read(Token token, Result<ReadAnswer> found) {
  Pending* pending = pending_.find(token);
  if (!pending) return;
  if (found && found->obstacle) {
    SOMETIMES(read_meets_an_intent);
    const std::shared_ptr<partition::Obstacle> obstacle = std::move(found->obstacle);
    const PartitionId partition = pending->partition;
    const size_t bytes = obstacle->query.key.size() + obstacle->query.body.size();
    const bool waits = hooks_.clear(
        obstacle->intent, obstacle->query.age, bytes, [this, token, partition, obstacle] {
          if (pending_.find(token))
            read(token, {.partition = partition, .query = std::move(obstacle->query)});
        });
    if (!waits) finish(token, {.error = blocked()});
    return;
  }
  if (!found)
    return finish(token,
                  {.error = std::move(found.error()), .route = route_of(pending->partition)});
  Response response;
  response.at = pending->at;
  response.uncertain = found->uncertain;
  response.body = std::move(found->body);
  if (is_scan(pending->kind)) {
    response.answer = Answer::kFound;
    response.page = std::move(found->page);
    return finish_read(token, std::move(response));
  }
  const bool is_there = found->record || !response.body.empty();
  response.answer = is_there ? Answer::kFound : Answer::kNotFound;
  response.revision = found->revision;
  if (found->record) {
    response.revision = found->record->revision;
    response.stamp = found->record->stamp;
    response.version = found->record->version;
    hear({response.stamp, response.version});
    if (pending->kind != CommandKind::kExists) response.value = std::move(found->record->value);
  }
  finish_read(token, std::move(response));
}

PartitionId Service::partition_of(std::string_view key, bool ephemeral) const {
  if (!is_open() && !MUTANT(redis_serves_while_starting)) return kMetaPartition;
  const std::string position = partition::position_of(key);
  return map_->owner_of(ephemeral ? partition::space_start(position) : position).id;
}

std::optional<Route> Service::route_of(PartitionId partition) const {
  if (!is_open() || partition == kMetaPartition) return std::nullopt;
  // In the map a parent stands for its unknown children. With that range its generation would hide them from a client.
  const partition::Descriptor* owner = map_->learned(partition);
  if (!owner) return std::nullopt;
  NodeId leader = partitions_.leader_of(partition);
  if (!leader) leader = hints_.confirmed(partition);
  return Route{*owner, leader, leader ? hooks_.address_of(leader) : std::string()};
}

void Service::finish(Token token, Response&& response) {
  Pending ended = pending_.take(token);
  if (ended.to_leader) hints_.miss(ended.partition, ended.forwarded_to, {});  // it has not answered
  consider_idle();
  if (ended.origin.asker) ended.origin.answer(std::move(response));
}

void Service::refuse(const Origin& origin, Error error, std::optional<PartitionId> partition) {
  Response response{.error = std::move(error)};
  if (partition) response.route = route_of(*partition);
  origin.answer(std::move(response));
}

// --- deadlines ---

Token Service::add(const Request& request, PartitionId partition, Origin origin) {
  const Token token = pending_.add({.origin = std::move(origin),
                                    .kind = request.kind(),
                                    .partition = partition,
                                    .writes = writes(request.kind())});
  pending_.find(token)->received = host_.clock->now();
  const Duration timeout = request.timeout > Duration() ? std::min(request.timeout, kTimeoutMax)
                                                        : options_.request_timeout;
  const int64_t grain = kDeadlineGrain.nanos();
  const Time deadline =
      Time::from_nanos(((host_.clock->now() + timeout).nanos() / grain + 1) * grain);
  // Long deadlines of short requests would pile up.
  if (++dated_ > 2 * in_flight() + kEndedKept) forget_ended();
  deadlines_[deadline].push_back(token);
  if (deadline < timer_at_) {
    host_.clock->cancel(timer_);
    timer_at_ = deadline;
    timer_ = host_.clock->call_at(deadline, [this] { expire(); });
  }
  return token;
}

void Service::forget_ended() {
  dated_ = 1;  // the one under way
  for (auto it = deadlines_.begin(); it != deadlines_.end();) {
    std::erase_if(it->second, [this](Token token) { return !pending_.find(token); });
    dated_ += it->second.size();
    it = it->second.empty() ? deadlines_.erase(it) : std::next(it);
  }
}

void Service::expire() {
  timer_ = 0;
  timer_at_ = Time::max();
  while (!deadlines_.empty() && deadlines_.begin()->first <= host_.clock->now()) {
    const std::vector<Token> tokens = std::move(deadlines_.begin()->second);
    deadlines_.erase(deadlines_.begin());
    dated_ -= tokens.size();
    for (Token token : tokens) {
      const Pending* pending = pending_.find(token);
      if (!pending) continue;
      SOMETIMES(request_expired);
      const auto route = route_of(pending->partition);
      if (pending->writes)
        finish(token, {.error = {ErrorCode::kUnknown,
                                 "the write was proposed but its outcome was not known in time"},
                       .route = route});
      else
        finish(token, {.error = {ErrorCode::kTimeout,
                                 "leadership could not be confirmed in time; is a majority up?"},
                       .route = route});
    }
  }
  if (!deadlines_.empty()) {
    timer_at_ = deadlines_.begin()->first;
    timer_ = host_.clock->call_at(timer_at_, [this] { expire(); });
  }
}

}  // namespace kahuna::node
