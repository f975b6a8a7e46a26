#include "kahuna/node/routing/service.h"

#include <algorithm>

#include "kahuna/node/admission/admission.h"
#include "kahuna/node/admission/connections.h"
#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/node/cluster/roster.h"
#include "kahuna/node/routing/fresh_read.h"
#include "kahuna/node/routing/past_reads.h"
#include "kahuna/node/routing/pieces.h"
#include "kahuna/node/routing/request_keys.h"
#include "kahuna/node/routing/requests.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/refusal_note.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::node {
namespace {

using partition::CommandKind;

Error starting() {
  return {ErrorCode::kUnavailable,
          "this node is still starting, or its cluster is being founded; try again in a moment"};
}

Error leaderless(PartitionId id) {
  return {ErrorCode::kUnavailable, Reason::kNoLeader,
          "partition " + std::to_string(id.value()) +
              " has no leader at the moment; "
              "if this lasts, a majority of its nodes is down or damaged; see 'kahuna status'"};
}

bool may_send(const Request& request, Sender sender) {
  return sender == Sender::kClient || request.forwarded || (sender == Sender::kNode && request.own);
}

// The key and body of a command that has gone on its way, for its handler.
struct Proposed {
  const Handler* handler = nullptr;
  std::string key, body;

  Proposed(const Handler* its, const partition::Command& command) {
    if (its && its->on_proposed) handler = its, key = command.key, body = command.body;
  }
  void notify(bool ephemeral) const {
    if (handler) handler->on_proposed(key, body, ephemeral);
  }
};

// Tells a part of this node.
class Once final : public Responder {
 public:
  explicit Once(Callback<void(Response&&)> done) : done_(std::move(done)) {}
  void answer(uint64_t, Response&& response) override { done_(std::move(response)); }

 private:
  Callback<void(Response&&)> done_;
};

}  // namespace

Service::Service(Host& host, Partitions& partitions, HighWater& high_water,
                 const RoutingOptions& options)
    : host_(host),
      partitions_(partitions),
      high_water_(high_water),
      options_(options),
      meter_(*host.clock, options.slow_request, options.on_slow_request),
      admission_(std::make_unique<Admission>(host, options.admission, options.slow_request)),
      connections_(std::make_unique<Connections>(host)) {}

Service::~Service() = default;

Meter::Operation& Service::operation_of(CommandKind kind) {
  Meter::Operation*& its = native_[static_cast<uint8_t>(kind)];
  if (!its) its = &meter_.operation("native", handlers_.name_of(kind));
  return *its;
}

// --- requests ---

void Service::ask(Request&& request, Callback<void(Response&&)> done) {
  request.crossings = 0;
  request.client = {};
  set_deadline(request);
  ask_admitted(request, Origin{make_counted<Once>(std::move(done)), 0});
}

void Service::ask(Request& request, Origin&& origin) {
  const partition::Command& command = request.command;
  // Snapshots are at even numbers, between the versions of writes. Rounding up lets a read at a
  // write's odd version see that write.
  if (request.at != kLatest) {
    if (partition::is_unusable_version(request.at))
      return refuse(origin, partition::refuse_unusable(request.at).error());
    request.at = Timestamp(request.at.value() + request.at.value() % 2);
  }
  const Handler* handler = handlers_.find(request.kind());
  // S8. Everything below may rely on the map, the replicas and the members.
  if (!view_.is_open() && !(handler && handler->serves_while_starting)) return refuse(origin, starting());
  if (view_.is_open()) {
    // Another node's watermark is true. The client supplies the start watermark, so that one is
    // validated in forwarded requests too.
    if (request.forwarded) hear(command.watermark);
    if (!credible(command.watermark) || !credible(command.operation.birth))
      return refuse(origin,
                    {ErrorCode::kInvalid,
                     "the request's watermark is ahead of this cluster; restart the client, or "
                     "take the watermark of a request id from a response"});
    hear(command.watermark);
  }
  const partition::Kind* kind = partition::find_kind(request.kind());
  if (!kind && handler && may_send(request, handler->sender))
    return dispatch(*handler, request, std::move(origin));
  if (auto valid = validate(request); !valid) return refuse(origin, std::move(valid.error()));
  // A request that ends a transaction must not wait behind other requests.
  if (is_full(request) && !request.own && !kind->is_of_nodes)
    return refuse(origin, overloaded());
  if (view_.quotas().has_full_prefix() && !request.forwarded)
    if (auto admitted = admit_by_quotas(*view_.quotas().get(), request); !admitted)
      return refuse(origin, std::move(admitted.error()));
  if (!request.forwarded && has_unseen_timestamp(request))
    return check_time(request, std::move(origin));
  route(request, std::move(origin));
}

void Service::route(Request& request, Origin&& origin) {
  const partition::Descriptor* owner = nullptr;
  if (partition::find_kind(request.kind())->names_a_partition) {
    owner = view_.map()->find(request.partition);
    if (!owner) return refuse(origin, {ErrorCode::kWrongPartition, "there is no such partition"});
  } else {
    assign_reach(request, reach_);
    owner = &view_.map()->owner_of(reach_.start);
    if (goes_in_pieces(request, reach_, *owner)) {
      if (view_.is_closed() && !request.own) return refuse(origin, stopping());
      const Token token = add(request, owner->id, std::move(origin), Awaited::kHandler);
      const auto is_abandoned = [this, token] {
        const Pending* pending = pending_.find(token);
        return !pending || pending->origin.asker->is_abandoned();
      };
      const auto done = [this, token](Response&& response) {
        if (response.page) return finish_read(token, std::move(response));
        if (pending_.find(token)) finish(token, std::move(response));
      };
      return send_in_pieces(*this, std::move(request), is_abandoned, done);
    }
  }
  const PartitionId id = owner->id;
  if (owner->generation > 1 && host_.clock->now() < holds_until_ && !request.was_held && !view_.is_closed() &&
      !leader_of(id))
    return hold(request, id, std::move(origin));
  if (is_served_here(request, id, partitions_.loop_of(id), origin)) serve(request, id, std::move(origin));
}

void Service::hold(Request& request, PartitionId id, Origin origin) {
  SOMETIMES(request_waits_for_a_new_partition);
  const Token token = add(request, id, std::move(origin), Awaited::kElection);
  request.was_held = true;
  Held& held = held_.try_emplace(id, *host_.clock).first->second;
  held.requests.emplace_back(token, std::move(request));
  if (!held.timer.is_pending()) held.timer.start_at(holds_until_, [this, id] { release(id); });
}

void Service::on_leader(PartitionId id) {
  const auto held = held_.find(id);
  if (held == held_.end() || !partitions_.leader_of(id)) return;
  // In a turn of its own, since the replica is in the middle of a step.
  held->second.timer.start_after({}, [this, id] { release(id); });
}

void Service::release(PartitionId id) {
  auto held = held_.extract(id);
  for (auto& [token, request] : held.mapped().requests)
    if (pending_.find(token)) route(request, pending_.take(token).origin);
  consider_idle();
}

// The wait ends before the deadline, so that a node that has forwarded the request gets the refusal.
void Service::await_intent(Token token, std::string_view intent, Timestamp age, size_t bytes,
                           Callback<void()> retry) {
  const auto refuse_with = [this, token](Reason reason, const char* text) {
    if (const Pending* waiting = pending_.find(token))
      finish(token, {.error = {ErrorCode::kOverloaded, reason, text}, .age = waiting->age});
  };
  const Pending& pending = *pending_.find(token);
  note_wait(pending.origin, Wait::kOtherClients);
  const Time until = pending.deadline.end_of_wait();
  auto timer = std::make_unique<Timer>(*host_.clock);
  timer->start_at(std::max(host_.clock->now(), until), [=, this, intent = std::string(intent)] {
    SOMETIMES(wait_for_an_intent_times_out);
    refuse_with(links_.barrier->is_in_progress(intent) ? Reason::kQueueTimeout : Reason::kNoLeader,
                "another transaction is still committing this key; try again");
  });
  const bool waits = links_.barrier->await_intent(
      intent, age, bytes, [this, token, timer = std::move(timer), retry = std::move(retry)]() mutable {
        timer->cancel();
        if (pending_.find(token)) retry();
      });
  if (!waits) refuse_with(Reason::kQueueFull, "too many requests wait for transactions that are under way");
}


Error Service::overloaded() const {
  return {ErrorCode::kOverloaded, Reason::kQueueFull,
          "this node has " + std::to_string(in_flight()) + " requests in flight; try again later"};
}

bool Service::is_served_here(Request& request, PartitionId id, size_t loop, Origin& origin) {
  if (view_.is_closed() && !request.own) {
    refuse(origin, stopping(), id);
    return false;
  }
  const NodeId leader = request.forwarded || request.is_local ? view_.self() : leader_of(id);
  if (leader == view_.self() && loop == view_.loop()) return true;
  if (leader == view_.self())
    cross(request, loop, std::move(origin));
  else if (!leader)
    refuse(origin, leaderless(id), id);
  else
    forward(request, id, leader, std::move(origin));
  return false;
}

NodeId Service::leader_of(PartitionId partition) {
  if (!view_.is_open()) return {};
  const NodeId leader = partitions_.leader_of(partition);
  if (leader) {
    hints_.forget(partition);
    return leader;
  }
  const NodeId guess = hints_.guess(partition);
  if (!is_silent(guess)) return guess;
  hints_.miss(partition, guess, {});
  return hints_.guess(partition);
}

void Service::note_answer(PartitionId partition, NodeId asked, const Response& response) {
  const std::optional<Route>& route = response.route;
  const bool names_one = route && route->partition.id == partition && route->leader != view_.self();
  // Any node runs a script, and then names the leader.
  if (response.ok() && (!names_one || route->leader == asked)) return hints_.hit(partition, asked);
  if (!response.ok() && may_retry(response.error.code) == Retry::kNever) return;
  const NodeId named = names_one ? route->leader : NodeId();
  if (!response.ok() && response.error.code == ErrorCode::kOverloaded && (!named || named == asked))
    return hints_.on_overload(partition, asked, host_.clock->now());
  hints_.miss(partition, asked, named);
}

// --- time ---

bool Service::has_unseen_timestamp(const Request& request) const {
  // Versions that 0.1.0 has written are watermarks, which credible() has validated.
  const Timestamp known = std::max(high_water_.version(), kTimelineBegins);
  const Timestamp heard = request.command.heard;
  const bool writes_above =
      heard > txn::last_version_after(known) && handlers_.writes(request.kind());
  return writes_above || (request.at < kFresh && request.at > known);
}

void Service::check_time(Request& request, Origin origin) {
  SOMETIMES(client_has_heard_more_than_its_node);
  const Token token = add(request, kMetaPartition, std::move(origin), Awaited::kTimestamp);
  const Time until = request.deadline.end();
  auto go_on = [this, token, request = std::move(request)](Timestamp) mutable {
    if (!pending_.find(token)) return;
    if (has_unseen_timestamp(request))
      return finish(token,
                    {.error = {ErrorCode::kInvalid,
                               "the request names a time in the future of the cluster's clock"}});
    Pending checked = pending_.take(token);
    ask(request, std::move(checked.origin));
    consider_idle();
  };
  links_.time->request(std::move(go_on), until);
}

void Service::send_via(NodeId node, Request&& request, Callback<void(Response&&)> done) {
  set_deadline(request);
  send_via(node, request, Origin{make_counted<Once>(std::move(done)), 0});
}

void Service::send_via(NodeId node, const Request& request, Origin origin) {
  if (!view_.is_open()) return refuse(origin, starting());
  const Token token = add(request, kMetaPartition, std::move(origin), Awaited::kOtherNode);
  pending_.find(token)->forwarded_to = node;
  if (waits_in_vain(*pending_.find(token))) return stop_waiting(token);
  silence_of(node).on_request();
  if (auto sent = links_.peers->forward(node, token, request); !sent)
    finish(token, {.error = std::move(sent.error())});
}

void Service::send_to_leader(PartitionId partition, NodeId leader, Request&& request,
                             Callback<void(Response&&)> done) {
  set_deadline(request);
  forward(request, partition, leader, Origin{make_counted<Once>(std::move(done)), 0});
}

void Service::send_to_loop(size_t loop, Request&& request, Callback<void(Response&&)> done) {
  set_deadline(request);
  cross(request, loop, Origin{make_counted<Once>(std::move(done)), 0});
}

// --- handlers ---

void Service::dispatch(const Handler& handler, Request& request, Origin origin) {
  // A request for the leader of meta may go straight to another node.
  if (view_.loop() != 0 && !handler.on_every_loop && handler.runs_on != Place::kKeyLeader &&
      handler.runs_on != Place::kMetaLeader)
    return cross(request, 0, std::move(origin));
  if (handler.is_limited && view_.is_closed()) return refuse(origin, stopping());
  if (handler.is_limited && is_full(request))
    return refuse(origin, overloaded());
  if (handler.is_limited && handler.effect == Effect::kWrites && !request.forwarded &&
      has_unseen_timestamp(request))
    return check_time(request, std::move(origin));
  PartitionId id = kMetaPartition;
  if (handler.runs_on == Place::kPartitionLeader) id = request.partition;
  if (handler.runs_on == Place::kKeyLeader)
    id = view_.partition_of(request.command.key, request.ephemeral);
  if (handler.check)
    if (auto response = handler.check(request, id)) return answer(origin, *std::move(response));
  if (!handler.has_deadline)
    return handler.serve({std::move(request), [this, origin = std::move(origin)](Response&& response) {
                            answer(origin, std::move(response));
                          }});
  const size_t loop = handler.runs_on == Place::kKeyLeader ? partitions_.loop_of(id) : 0;
  if (handler.runs_on != Place::kAnyNode && !is_served_here(request, id, loop, origin)) return;
  if (handler.runs_on == Place::kKeyLeader) {
    if (activity_.keys.is_due()) sample(request);
    return call_at_leader(handler, request, id, std::move(origin));
  }

  const Token token = add(request, id, std::move(origin), Awaited::kHandler);
  if (!handler.reads_meta) return call(handler, token, request);
  // An earlier leader may have recorded this change already.
  ReadRequest roster{.partition = id,
                     .query = {.kind = CommandKind::kExists, .key = std::string(kRosterKey)}};
  auto accepted = partitions_.read(
      std::move(roster), {.done = [this, &handler, token, request = std::move(request)](
                                      const Result<ReadAnswer>& found) mutable {
        found ? call(handler, token, request) : finish(token, {.error = found.error()});
      }});
  if (!accepted) finish(token, {.error = std::move(accepted.error())});
}

void Service::call_at_leader(const Handler& handler, Request& request, PartitionId id,
                             Origin origin) {
  // A node without a replica guesses the leader. Locks that were granted here would bind nobody.
  if (!view_.leads(id)) {
    partitions_.wake(id);
    return refuse(origin, {ErrorCode::kNotLeader, "this node does not lead the partition"}, id);
  }
  // The handler of a read queues it for the lock of a transaction.
  if (const partition::Kind* kind = partition::find_kind(request.kind()); kind && !kind->writes())
    note_wait(origin, Wait::kOtherClients);
  call(handler, add(request, id, std::move(origin), Awaited::kHandler), request);
}

void Service::call(const Handler& handler, Token token, Request& request) {
  Pending* pending = pending_.find(token);
  if (!pending) return;
  pending->awaited = Awaited::kHandler;
  auto done = [this, &handler, token](Response&& response) {
    if (!pending_.find(token)) return;
    // Otherwise the writes that follow a new timestamp would get earlier versions for a while.
    if (handler.runs_on == Place::kMetaLeader) hear({response.stamp, response.version});
    const bool reads = handler.runs_on != Place::kKeyLeader && handler.effect == Effect::kReads;
    reads ? finish_read(token, std::move(response)) : finish(token, std::move(response));
  };
  handler.serve({std::move(request), done, pending->origin.asker});
}

void Service::write_meta(Call& call, Result<std::optional<partition::Command>> change) {
  if (!change) return call.done({.error = std::move(change.error())});
  if (!*change) return call.done({.answer = Answer::kDone});
  partition::Command& command = **change;
  command.operation = call.request.command.operation;
  command.watermark = view_.watermark();
  auto done =
      [respond = std::make_shared<Respond>(std::move(call.done))](Result<partition::Reply> reply) {
        (*respond)(reply ? response_of(*std::move(reply)) : Response{.error = reply.error()});
      };
  if (auto accepted = partitions_.propose(kMetaPartition, std::move(command), done); !accepted)
    done(fail(std::move(accepted.error())));
}

void Service::close(Callback<void()> idle) {
  view_.close();
  admission_->stop();
  for (Token token : pending_.tokens())
    if (const Pending* pending = pending_.find(token);
        pending && pending->handler && pending->handler->is_long_poll)
      finish(token, {.error = stopping()});
  idle_ = std::move(idle);
  consider_idle();
}

void Service::consider_idle() {
  if (in_flight() == 0 && view_.is_closed() && idle_) host_.scheduler->post(std::exchange(idle_, {}));
}

Error Service::stopping() const {
  return {ErrorCode::kClosed, "node '" + options_.name + "' is about to stop; try another"};
}

void Service::sample(const Request& request) {
  activity_.keys.add(host_.clock->now(), sampled_key(request, request.command.operation.sequence),
                     handlers_.writes(request.kind()));
}

void Service::serve(Request& request, PartitionId id, Origin&& origin) {
  if (activity_.keys.is_due()) sample(request);
  partition::Command& command = request.command;
  const bool writes = handlers_.writes(command.kind);
  if (writes)
    if (auto valid = validate_write(command, options_.value_bytes_max); !valid)
      return refuse(origin, std::move(valid.error()));
  const Handler* handler = handlers_.find(command.kind);
  if (handler && handler->check)
    if (auto response = handler->check(request, id)) return answer(origin, *std::move(response));
  if (handler && handler->serve && (!handler->accepts || handler->accepts(request, id)))
    return call_at_leader(*handler, request, id, std::move(origin));

  if (!writes) {
    if (request.at == kFresh ||
        needs_new_timestamp(request, options_.limits.retention.get(), *host_.clock))
      return read_at_new_time(request, id, std::move(origin));
    const Token token = add(request, id, std::move(origin), Awaited::kMajority);
    if (request.at != kLatest) pending_.find(token)->at = request.at;
    if (can_queue(request))
      pending_.find(token)->queued_read = std::make_unique<Request>(request);
    ReadRequest read{.partition = id,
                     .query = {.kind = command.kind,
                               .key = std::move(command.key),
                               .cursor = std::move(request.cursor),
                               .limit = request.limit,
                               .at = request.at,
                               .body = std::move(command.body),
                               .age = request.age,
                               .shows_versions = !request.hides_versions,
                               .inspects = request.inspects,
                               .takes_headers = request.takes_headers}};
    read.ephemeral = request.ephemeral;
    read.is_local = request.is_local;
    // A snapshot that this node has chosen may be younger than the confirmation.
    if (request.forwarded && request.at == request.confirmed_at)
      read.confirmation = request.confirmation;
    if (handler && handler->before_read) handler->before_read(read.query, read.ephemeral);
    return this->read(token, std::move(read));
  }
  if (request.age == kNoWait && links_.barrier->is_locked(id, command, request.ephemeral))
    return answer(origin, {.answer = Answer::kNotSet, .body = std::string(txn::kLockedBody)});
  const Token token = add(request, id, std::move(origin), Awaited::kMajority);
  if (request.age > kNoWait) pending_.find(token)->age = request.age;
  if (request.ephemeral || links_.time->is_fresh())
    return write(token, id, command, request.ephemeral);
  SOMETIMES(write_waits_for_the_time);
  await(token, Awaited::kTimestamp);
  links_.time->freshen([this, token, id, waiting = std::move(command)]() mutable {
    if (!pending_.find(token)) return;
    await(token, Awaited::kMajority);
    write(token, id, waiting, /*ephemeral=*/false);
  });
}

void Service::read(Token token, ReadRequest&& request) {
  auto accepted =
      partitions_.read(std::move(request),
                       {.admit = [this, token] {
                          if (Pending* confirmed = pending_.find(token))
                            confirmed->awaited = Awaited::kLocalRead;
                          return admit(token);
                        },
                        .done = [this, token](Result<ReadAnswer>&& found) { on_read(token, std::move(found)); }});
  if (!accepted) on_read(token, fail(std::move(accepted.error())));
}

void Service::read_at_new_time(Request& request, PartitionId id, Origin origin) {
  const Token token = add(request, id, std::move(origin), Awaited::kTimestamp);
  const Time until = request.deadline.end();
  auto go_on = [this, token, until, request = std::move(request)](Timestamp now) mutable {
    if (!pending_.find(token)) return;
    const bool is_fresh_read = request.at == kFresh;
    if (is_fresh_read) request.at = now;
    Pending waiting = pending_.take(token);
    if (is_fresh_read && !can_queue(request))
      waiting.origin.asker = fresh_read(*this, *host_.clock, request, until, waiting.origin.asker);
    route(request, std::move(waiting.origin));
    consider_idle();
  };
  links_.time->request(std::move(go_on), until);
}

template <class Done>
void Service::propose(PartitionId id, partition::Command& command, Done done) {
  command.watermark = view_.watermark();
  command.heard = std::max(command.heard, high_water_.version());
  const Proposed proposed(handlers_.find(command.kind), command);
  auto accepted = partitions_.propose(id, std::move(command), done);
  if (!accepted) return done(fail(std::move(accepted.error())));
  proposed.notify(/*ephemeral=*/false);
}

// Served like a read, and changes nothing but the leader's memory.
template <class Done>
void Service::apply_ephemeral(PartitionId id, partition::Command& command, Done done) {
  command.watermark = view_.watermark();
  command.heard = std::max(command.heard, high_water_.version());
  const Proposed proposed(handlers_.find(command.kind), command);
  ReadRequest request{.partition = id, .ephemeral = true, .command = std::move(command)};
  auto accepted = partitions_.read(std::move(request), {.done = [done](Result<ReadAnswer> answer) {
                                     if (!answer) return done(fail(std::move(answer.error())));
                                     done(*std::move(answer->reply));
                                   }});
  if (!accepted) return done(fail(std::move(accepted.error())));
  proposed.notify(/*ephemeral=*/true);
}

void Service::write(Token token, PartitionId id, partition::Command& command, bool ephemeral) {
  Pending& pending = *pending_.find(token);
  pending.is_proposed = !ephemeral;
  command.received = pending.received;
  if (!links_.barrier->concerns(id, command, ephemeral)) {
    const auto done = [this, token](Result<partition::Reply>&& reply) {
      on_write(token, std::move(reply));
    };
    return ephemeral ? apply_ephemeral(id, command, done) : propose(id, command, done);
  }
  const auto its = std::make_shared<WriteBarrier::Write>(
      id, ephemeral, std::move(command), pending.age,
      pending.deadline.end_of_wait());
  pending.awaited = Awaited::kKeys;
  links_.barrier->admit(*its, [this, token, its](std::optional<Response> refusal) {
    const auto done = [this, token, its](Result<partition::Reply>&& reply) {
      if (its->on_reply) its->on_reply(reply);
      on_write(token, std::move(reply));
    };
    Pending* admitted = pending_.find(token);
    if (!admitted) return done(fail(ErrorCode::kTimeout, "the request was abandoned"));
    if (refusal && !refusal->ok()) refusal->age = its->age;
    if (refusal) return finish(token, *std::move(refusal));
    admitted->age = its->age;
    admitted->awaited = Awaited::kMajority;
    its->ephemeral ? apply_ephemeral(its->partition, its->command, done)
                   : propose(its->partition, its->command, done);
  });
  if (const Pending* queued = pending_.find(token); queued && queued->awaited == Awaited::kKeys)
    note_wait(queued->origin, Wait::kOtherClients);
}

void Service::forward(Request& request, PartitionId id, NodeId leader, Origin origin) {
  note_wait(origin, Wait::kLeader);
  admission_->pass_on(origin.permit);
  const Token token = add(request, id, std::move(origin), Awaited::kOtherNode);
  pending_.find(token)->forwarded_to = leader;
  pending_.find(token)->to_leader = true;
  request.forwarded = true;
  const bool writes = handlers_.writes(request.kind());
  request.confirmation = writes ? raft::Confirmation() : partitions_.confirmation(id);
  // Writes that this node has answered with come first, also for clients that do not say what they have heard.
  if (writes) request.command.heard = std::max(request.command.heard, high_water_.version());
  partitions_.wake(id);
  silence_of(leader).on_request();
  auto sent = links_.peers->forward(leader, token, request);
  if (!sent) finish(token, {.error = std::move(sent.error()), .route = route_of(id)});
}

// --- answers ---

void Service::on_response(Token token, Watermark watermark, Response&& response) {
  hear({watermark, newest_version(response)});
  Pending* pending = pending_.find(token);
  if (!pending || !pending->forwarded_to) return;  // answered already, by its deadline
  // The main loop's own errors for a request of this loop carry no watermark.
  if (watermark || response.ok()) silence_of(pending->forwarded_to).on_heard();
  if (std::exchange(pending->to_leader, false))
    note_answer(pending->partition, pending->forwarded_to, response);
  // Without a replica here, the other node knows better.
  if (auto route = route_of(pending->partition); !response.route || (route && route->leader))
    response.route = std::move(route);
  finish_remote(token, std::move(response));
}

void Service::finish_remote(Token token, Response&& response) {
  const Pending& pending = *pending_.find(token);
  // A handler without a deadline responds without a check for room, also on its own loop.
  const Handler* handler = pending.handler;
  const bool reads = !pending.writes && !(handler && !handler->has_deadline && !pending.forwarded_to);
  reads ? finish_read(token, std::move(response)) : finish(token, std::move(response));
}

// Its command is proposed again when the intent that has refused it is out of the way.
void Service::on_refused(Token token, const partition::Reply& reply) {
  std::optional<Refused> refused = read_refused(reply.body);
  if (!refused)
    return finish(token, {.error = {ErrorCode::kTooLarge,
                                    "the transaction has read too many ephemeral keys"}});
  const PartitionId partition = pending_.find(token)->partition;
  if (refused->intent.empty()) {
    // The transaction is too large for one entry, or an earlier attempt has used a coordinator.
    Request request;
    request.command = std::move(refused->command);
    request.deadline = pending_.find(token)->deadline;
    const Handler* handler = handlers_.find(request.kind());
    CHECK(handler && handler->serve);
    return call(*handler, token, request);
  }
  const Timestamp age = partition::age_of(refused->command);
  await_intent(token, refused->intent, age, reply.body.size(),
               [this, token, partition, ephemeral = is_ephemeral_intent(refused->intent),
                command = std::move(refused->command)]() mutable {
                 write(token, partition, command, ephemeral);
               });
}

void Service::on_write(Token token, Result<partition::Reply>&& reply) {
  const Pending* pending = pending_.find(token);
  if (!pending) return;
  if (reply && reply->outcome == partition::Outcome::kBlocked) return on_refused(token, *reply);
  if (reply && pending->is_proposed) meter_.write_sent(pending->received);
  if (!reply)
    return finish(token, {.error = std::move(reply.error()), .route = route_of(pending->partition)});
  hear({reply->stamp, reply->version});
  // After a merge, the retry of a plan of several partitions comes this way.
  if (reply->replayed && pending->kind == partition::kCommit)
    if (std::optional<Error> refusal = partition::refusal_in(reply->body))
      return finish(token, {.error = *std::move(refusal), .replayed = true});
  Response response = response_of(std::move(*reply));
  if (response.error.code == ErrorCode::kWrongPartition)
    response.route = route_of(pending->partition);
  finish(token, std::move(response));
}

Result<> Service::admit(Token token, size_t bytes) {
  Pending* pending = pending_.find(token);
  if (!pending) return fail(ErrorCode::kTimeout, "the request was abandoned");
  if (handlers_.controls(pending->kind)) return {};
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

void Service::on_read(Token token, Result<ReadAnswer>&& found) {
  Pending* pending = pending_.find(token);
  if (!pending) return;
  if (found && found->blocked_read) {
    SOMETIMES(read_meets_an_intent);
    const std::shared_ptr<partition::BlockedRead> blocked_read = std::move(found->blocked_read);
    const PartitionId partition = pending->partition;
    const size_t bytes = blocked_read->query.key.size() + blocked_read->query.body.size();
    return await_intent(token, blocked_read->intent, blocked_read->query.age, bytes,
                        [this, token, partition, blocked_read] {
                          read(token, {.partition = partition,
                                       .query = std::move(blocked_read->query),
                                       .ephemeral = is_ephemeral_intent(blocked_read->intent)});
                        });
  }
  if (!found)
    return finish(token,
                  {.error = std::move(found.error()), .route = route_of(pending->partition)});
  if (found->due_mark && pending->queued_read)
    return call(*pending->handler, token, *std::exchange(pending->queued_read, {}));
  const Timestamp due_mark = found->due_mark;
  Response response = response_of(*std::move(found), pending->kind);
  // A transaction without a snapshot has no time of its own for an age.
  const bool gives_age = pending->kind == partition::kTxnRead && links_.new_age;
  response.age = gives_age ? links_.new_age() : due_mark;
  response.at = pending->at;
  hear({response.stamp, response.version});
  finish_read(token, std::move(response));
}

std::optional<Route> Service::route_of(PartitionId partition) const {
  if (!view_.is_open() || partition == kMetaPartition) return std::nullopt;
  // In the map a parent stands for its unknown children. With that range its generation would hide them from a client.
  const partition::Descriptor* owner = view_.map()->learned(partition);
  if (!owner) return std::nullopt;
  NodeId leader = partitions_.leader_of(partition);
  if (!leader) leader = hints_.confirmed(partition);
  return Route{*owner, leader, leader ? links_.peers->address_of(leader) : std::string()};
}

void Service::finish(Token token, Response&& response) {
  Pending ended = pending_.take(token);
  if (ended.unadmitted) forget_unadmitted(token, *ended.unadmitted);
  if (ended.to_leader) hints_.miss(ended.partition, ended.forwarded_to, {});  // it has not answered
  consider_idle();
  if (ended.origin.asker) answer(ended.origin, std::move(response));
}

void Service::refuse(const Origin& origin, Error error, std::optional<PartitionId> partition) {
  Response response{.error = std::move(error)};
  if (partition) response.route = route_of(*partition);
  answer(origin, std::move(response));
}

}  // namespace kahuna::node
