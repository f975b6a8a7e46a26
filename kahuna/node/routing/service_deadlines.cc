// Ends each request by its deadline (S3 of service.h).

#include <algorithm>
#include <bit>
#include <utility>

#include "kahuna/node/admission/admission.h"
#include "kahuna/node/routing/service.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Requests that have ended, of which only their deadlines are left.
constexpr size_t kEndedKept = 65'536;

// Requests share timers. The delay that this adds is a small part of the margin.
Time rounded_up(Time due, Duration margin) {
  const auto quarter = static_cast<uint64_t>(
      std::clamp(margin / 4, Duration::millis(1), Service::kDeadlineGrain).nanos());
  return Time::from_nanos(
      static_cast<int64_t>(static_cast<uint64_t>(due.nanos()) | (std::bit_floor(quarter) - 1)));
}

}  // namespace

void Service::set_deadline(Request& request) const {
  if (request.timeout > Duration())
    request.deadline = {now(), std::min(std::exchange(request.timeout, {}), Deadline::kTimeoutMax)};
  if (!request.deadline) request.deadline = {now(), options_.request_timeout};
  if (request.deadline.end() > now() + Deadline::kTimeoutMax)
    request.deadline = {now(), Deadline::kTimeoutMax};
}

Token Service::add(const Request& request, PartitionId partition, Origin&& origin, Awaited awaited,
                   Time due) {
  CHECK(request.deadline);
  const Token token = pending_.add({.origin = std::move(origin),
                                    .kind = request.kind(),
                                    .handler = handlers_.find(request.kind()),
                                    .partition = partition,
                                    .writes = handlers_.writes(request.kind()),
                                    .received = now(),
                                    .deadline = request.deadline});
  await(token, awaited, due);
  return token;
}

void Service::await(Token token, Awaited awaited, Time due) {
  Pending& pending = *pending_.find(token);
  const Deadline& deadline = pending.deadline;
  pending.awaited = awaited;
  pending.due = std::min(
      due, pending.writes && !has_begun(awaited) ? deadline.end_of_wait() : deadline.end());
  // Long deadlines of short requests would pile up.
  if (++dated_ > (2 * in_flight()) + kEndedKept) forget_ended();
  const Time at = rounded_up(pending.due, deadline.margin());
  deadlines_[at].push_back(token);
  if (at < timer_.deadline()) timer_.start_at(at, [this] { expire(); });
}

void Service::forget_ended() {
  dated_ = 1;  // the one under way
  for (auto it = deadlines_.begin(); it != deadlines_.end();) {
    std::erase_if(it->second, [this](Token token) { return pending_.find(token) == nullptr; });
    dated_ += it->second.size();
    it = it->second.empty() ? deadlines_.erase(it) : std::next(it);
  }
}

void Service::expire() {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now()) {
    const std::vector<Token> tokens = std::move(deadlines_.begin()->second);
    deadlines_.erase(deadlines_.begin());
    dated_ -= tokens.size();
    for (const Token token : tokens)
      if (const Pending* pending = pending_.find(token); pending && pending->due <= now())
        time_out(token);
  }
  if (!deadlines_.empty()) timer_.start_at(deadlines_.begin()->first, [this] { expire(); });
}

void Service::time_out(Token token) {
  const Pending& pending = *pending_.find(token);
  Awaited awaited = pending.awaited;
  if (awaited == Awaited::kAdmission) {
    SOMETIMES(admission_times_out);
    if (admission_->is_throttled(pending.origin.permit)) awaited = Awaited::kUserLimit;
  } else {
    SOMETIMES(request_expired);
  }
  finish(token, {.error = timeout_error(awaited, pending.writes, options_.name),
                 .route = route_of(pending.partition)});
}

}  // namespace kahuna::node
