// Holds back the requests for which a session has no credit (C10 of client.h).

#include <algorithm>

#include "kahuna/client/dispatcher.h"
#include "runtime/probe.h"

namespace kahuna::client {

void Dispatcher::hold(Operation& operation, Session& session) {
  SOMETIMES(client_waits_for_credit);
  operation.state = Operation::State::kHeld;
  session.held.push_back(operation.number);
  // Only a pong returns the credit if all requests in flight wait for locks.
  session.expect_answer();
  arm(operation, session.is_responsive() ? operation.last_send() : host_.clock->now() + kRecheck);
}

// Under lasting overload the oldest request is always about to time out, and would leave its node
// no time. So the newest goes first, and the old ones fail here as not done.
Operation* Dispatcher::take_held(Session& session) {
  const auto held = [&](uint64_t number) -> Operation* {
    Operation* operation = find_number(number);
    const bool is_held = operation && operation->state == Operation::State::kHeld &&
                         operation->node == session.index();
    return is_held ? operation : nullptr;
  };
  while (!session.held.empty() && !held(session.held.front())) session.held.pop_front();
  if (session.held.empty()) return nullptr;
  Operation* next = held(session.held.front());
  if (host_.clock->now() + next->deadline.margin() < next->deadline.end_of_wait()) {
    session.held.pop_front();
    return next;
  }
  for (next = nullptr; !next; session.held.pop_back()) next = held(session.held.back());
  return next;
}

void Dispatcher::send_held(Session& session) {
  while (!session.held.empty() && session.credit.has_room())
    if (Operation* next = take_held(session)) transmit(*next, session);
}

void Dispatcher::return_credit(const Operation& operation, Session& session,
                               const wire::Response& response) {
  const Time now = host_.clock->now();
  // The queue at the node must stay well below the time after which another copy is sent.
  const Duration target = std::min(operation.deadline.margin() / 2, options_.attempt_timeout / 4);
  Credit::Answer answer =
      now - operation.sent_at > target ? Credit::Answer::kLate : Credit::Answer::kInTime;
  if (static_cast<ErrorCode>(response.error()) == ErrorCode::kOverloaded)
    answer = Credit::Answer::kRefused;
  if (response.waited() || (operation.may_wait && answer == Credit::Answer::kLate))
    answer = Credit::Answer::kWaited;
  if (!session.credit.is_taken(operation.credit)) session.credit_returned_at = now;
  session.credit.on_answer(operation.credit, answer);
  send_held(session);
}

}  // namespace kahuna::client
