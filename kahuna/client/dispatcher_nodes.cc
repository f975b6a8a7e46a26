// Chooses the session for an attempt (C6 and C7 of client.h).

#include <algorithm>

#include "kahuna/client/dispatcher.h"
#include "runtime/probe.h"

namespace kahuna::client {
namespace {

// A request waits this long for a new connection before one more address is tried.
constexpr Duration kConnectAlone = Duration::millis(250);
// An address that has failed is tried in the background, after this pause for each failure.
constexpr Duration kProbePause = Duration::millis(250), kProbePauseMax = Duration::seconds(5);
constexpr Duration kSpareInterval = Duration::millis(50);
constexpr size_t kSessionsPerEndpointMax = 4;
constexpr uint32_t kMovesMax = 2;  // of one operation, away from silent sessions
// After so many pauses an election would be over, so the node itself may be cut off.
constexpr uint32_t kPausesBeforeSpare = 30;

}  // namespace

size_t Dispatcher::first_responsive() const {
  const auto found = std::ranges::find_if(sessions_, &Session::is_responsive);
  return found == sessions_.end() ? kNoNode : (*found)->index();
}

bool Dispatcher::is_worth_waiting_for(const Session& session) const {
  if (session.ready()) return session.is_responsive();
  const Time now = host_.clock->now();
  if (session.resting(now)) return false;
  if (session.connect_error()) return false;
  return session.state() == Session::State::kIdle ||
         now - session.opened_at() < (first_responsive() == kNoNode ? kConnectAlone : kRecheck);
}

void Dispatcher::probe(Session& session) {
  if (session.ready()) return session.await();
  const Duration pause = std::min(kProbePause * int64_t{session.failures()}, kProbePauseMax);
  if (session.state() == Session::State::kIdle && host_.clock->now() >= session.since() + pause)
    session.open();
}

// An endpoint that is no member's address may be a load balancer. Another connection to it may then
// reach another node.
void Dispatcher::open_balancers(bool wants_another) {
  const Time now = host_.clock->now();
  for (const Address& endpoint : options_.endpoints) {
    if (roster_.empty() || std::ranges::count(roster_, endpoint) > 0) continue;
    Session* idle = nullptr;
    size_t open = 0;
    bool has_ready = false, is_too_soon = false;
    for (const auto& session : sessions_) {
      if (session->address() != endpoint) continue;
      const bool is_idle = session->state() == Session::State::kIdle;
      if (is_idle && (!idle || idle->resting(now))) idle = session.get();
      open += is_idle ? 0 : 1;
      has_ready |= session->ready() && (wants_another || !session->is_responsive());
      is_too_soon |= !is_idle && now - session->opened_at() < kSpareInterval;
    }
    if (open > 0 && (!has_ready || is_too_soon || open >= kSessionsPerEndpointMax)) continue;
    if (!idle && sessions_.size() < kNodesMax)
      idle = sessions_
                 .emplace_back(
                     std::make_unique<Session>(host_, *this, sessions_.size(), endpoint, options_))
                 .get();
    if (idle && !idle->resting(now)) idle->open();
  }
}

size_t Dispatcher::pick(const Operation& operation) {
  if (const auto node = routes_.find(operation.position)) {
    if (*node == operation.avoid)
      routes_.forget(operation.position);
    else if (is_worth_waiting_for(*sessions_[*node]))
      return *node;
    else
      probe(*sessions_[*node]);
  }
  const bool is_stuck = operation.avoid != kNoNode && operation.pauses >= kPausesBeforeSpare;
  if (is_stuck || first_responsive() == kNoNode) open_balancers(is_stuck);
  // After a failure the next node follows, connected or not: all connected ones may be cut off.
  const size_t count = sessions_.size();
  const bool next = operation.avoid < count;
  if (next) home_ = (operation.avoid + 1) % count;
  const auto first = [&](Session::State at_least) {
    for (size_t k = 0; k < count; ++k) {
      Session& session = *sessions_[(home_ + k) % count];
      if (session.index() == operation.avoid || session.state() < at_least) continue;
      if (is_worth_waiting_for(session)) return session.index();
      probe(session);
    }
    return kNoNode;
  };
  size_t node = next ? kNoNode : first(Session::State::kReady);
  if (node == kNoNode && !next) node = first(Session::State::kConnecting);
  if (node == kNoNode) node = first(Session::State::kIdle);
  if (node != kNoNode) return home_ = node;
  node = first_responsive();
  return node != kNoNode ? node : last_resort();
}

// Every address has failed, is slow to connect, or is silent. So all are tried at once.
size_t Dispatcher::last_resort() {
  Session* best = nullptr;
  for (const auto& session : sessions_) {
    if (session->resting(host_.clock->now())) continue;
    if (session->state() == Session::State::kIdle) session->open();
    if (!best || (session->ready() && !best->ready())) best = session.get();
  }
  return best ? best->index() : kNoNode;
}

const Session* Dispatcher::incompatible_node(const Operation& operation) const {
  if (operation.asks_a_node()) {
    const Session& target = *sessions_[operation.target];
    return target.is_incompatible() ? &target : nullptr;
  }
  // Once another node has answered, the incompatible one is not the cause.
  if (*cluster_ && !std::ranges::all_of(sessions_, &Session::is_incompatible)) return nullptr;
  if (std::ranges::any_of(sessions_, &Session::ready)) return nullptr;
  const auto found = std::ranges::find_if(sessions_, &Session::is_incompatible);
  return found == sessions_.end() ? nullptr : found->get();
}

// --- silent sessions ---

bool Dispatcher::is_awaited(const Session& session) const {
  return active_ > 0 && std::ranges::any_of(operations_, [&](const auto& operation) {
           return operation->state != Operation::State::kPaused &&
                  operation->node == session.index();
         });
}

bool Dispatcher::wants_to_move(const Operation& operation) const {
  return operation.state == Operation::State::kSent && operation.moves < kMovesMax &&
         !operation.asks_a_node() && !sessions_[operation.node]->is_responsive();
}

void Dispatcher::on_session_silent() {
  for (const auto& operation : operations_)
    if (wants_to_move(*operation) || (operation->state == Operation::State::kHeld &&
                                      !sessions_[operation->node]->is_responsive()))
      arm(*operation, host_.clock->now());
}

bool Dispatcher::move_away(Operation& operation) {
  operation.avoid = kNoNode;
  const size_t node = pick(operation);
  if (node == kNoNode) return false;
  Session& session = *sessions_[node];
  if (session.state() == Session::State::kIdle) session.open();
  if (!session.is_responsive()) return false;
  SOMETIMES(client_leaves_a_silent_node);
  ++operation.moves;
  leave_copy_open(operation);
  operation.node = node;
  transmit(operation, session);
  return true;
}

// --- requests for one node ---

size_t Dispatcher::pick_for_target(Operation& operation) {
  Session& target = *sessions_[operation.target];
  const Time now = host_.clock->now();
  // A node that has accepted the connection gets half of the time, since a relay would hide its
  // refusal of the credentials.
  const Duration waited = now - target.opened_at();
  const bool is_slow = (target.state() == Session::State::kConnecting ||
                        (target.state() == Session::State::kGreeting &&
                         (target.connect_error() || waited >= operation.deadline.end() - now))) &&
                       waited >= kConnectAlone;
  const bool has_failed = operation.last_error && target.connect_error();
  operation.value.clear();
  if (!may_relay(operation) || !(is_slow || has_failed)) return operation.target;
  size_t relay = first_responsive();
  if (relay == kNoNode) {
    open_balancers(/*wants_another=*/false);
    const auto opening = std::ranges::find_if(sessions_, [&](const auto& session) {
      return session->state() != Session::State::kIdle && is_worth_waiting_for(*session);
    });
    if (opening == sessions_.end()) return operation.target;
    relay = (*opening)->index();
  }
  operation.value = to_string(target.address());
  return relay;
}

bool Dispatcher::may_relay(const Operation& operation) const {
  const Session& target = *sessions_[operation.target];
  return !operation.has_relay_failed && !target.is_incompatible() &&
         std::ranges::count(roster_, target.address()) > 0;
}

void Dispatcher::on_target_failed(Operation& operation) {
  const Session& target = *sessions_[operation.target];
  bool goes_on = false;
  if (operation.node == operation.target) {
    goes_on = target.connect_error() && pick_for_target(operation) != operation.target;
  } else {
    // The direct connection may still succeed. Otherwise its error is the one to report.
    operation.has_relay_failed = true;
    goes_on = target.state() != Session::State::kIdle || !target.connect_error();
    if (!goes_on) operation.last_error = unreachable(target, *target.connect_error());
  }
  if (goes_on) return dispatch(operation);
  end_now(operation);
}

}  // namespace kahuna::client
