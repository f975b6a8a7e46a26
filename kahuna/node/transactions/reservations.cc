#include "kahuna/node/transactions/reservations.h"

#include <algorithm>

#include "kahuna/node/transactions/txn_messages.h"
#include "runtime/hash.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

constexpr Duration kReservationTick = Duration::millis(10);

// Keeps the order of both parts.
template <class Waiter>
std::vector<Waiter> take_waiters_if(std::vector<Waiter>& all, auto matches) {
  const auto rest = std::ranges::stable_partition(all, std::not_fn(matches));
  std::vector<Waiter> taken(std::move_iterator(rest.begin()), std::move_iterator(rest.end()));
  all.erase(rest.begin(), rest.end());
  return taken;
}

}  // namespace

void ReservedKeys::add(std::string_view from, std::string_view to) {
  constexpr size_t kRangesMax = 64;  // the last one covers all further ones
  if (to.empty()) return hashes.push_back(hash64(as_bytes(from)));
  if (ranges.size() < kRangesMax) ranges.emplace_back(from, to);
  auto& [start, end] = ranges.back();
  if (from < start) start = from;
  if (to > end) end = to;
}

bool ReservedKeys::contains(std::string_view position) const {
  return std::ranges::binary_search(hashes, hash64(as_bytes(position))) ||
         std::ranges::any_of(ranges, [&](const auto& range) {
           return range.first <= position && position < range.second;
         });
}

Request ReservedKeys::request(PartitionId partition, Timestamp age, Duration lasts) const {
  std::string body = make_body([&](auto& builder) {
    if (lasts == Duration()) return txn::CreateReserve(builder, age.value());
    std::vector<flatbuffers::Offset<txn::Read>> list;
    for (const auto& range : ranges) {
      const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
      list.push_back(txn::CreateRead(builder, from, to));
    }
    const auto its_hashes = builder.CreateVector(hashes);
    return txn::CreateReserve(builder, age.value(), static_cast<uint32_t>(lasts.millis()),
                              its_hashes, builder.CreateVector(list));
  });
  Request request = txn_request(partition::kTxnReserve, {}, {}, std::move(body));
  request.partition = partition;
  request.regroups = true;
  return request;
}

Reservations::Reservations(Host& host, Service& service) : host_(host), service_(service) {
  service.handlers().add(partition::kTxnReserve,
                         {.serve = std::bind_front(&Reservations::serve, this)});
}

void Reservations::serve(Call&& call) {
  const auto body = Body<txn::Reserve>::read(call.request.command.body);
  if (!body) return call.done({.error = {ErrorCode::kInvalid, "the reservation is malformed"}});
  const txn::Reserve& reserve = **body;
  const Timestamp age(reserve.age());
  if (reserve.lasts_ms() == 0 || !reserve.hashes()) {
    release(call.request.partition, age);
  } else {
    Held& held = held_[{call.request.partition, age}];
    held = {{{reserve.hashes()->begin(), reserve.hashes()->end()}},
            host_.clock->now() + Duration::millis(reserve.lasts_ms())};
    for (const txn::Read* range : all(reserve.ranges()))
      held.keys.ranges.emplace_back(view_of(range->from()), view_of(range->to()));
    if (!timer_.is_pending()) timer_.start_after(kReservationTick, [this] { expire(); });
  }
  call.done({.answer = Answer::kFound});
}

bool Reservations::blocks(PartitionId partition, std::string_view position, Timestamp age) const {
  return !MUTANT(writes_pass_reservations) &&
         std::any_of(held_.lower_bound({partition, {}}), held_.lower_bound({partition, age}),
                     [&](const auto& each) { return each.second.keys.contains(position); });
}

bool Reservations::blocks(PartitionId partition, const txn::LockRequest& write) const {
  // The large transaction may be waiting for the locks of that session.
  if (write.terms.session.session != 0) return false;
  const Timestamp age = write.terms.may_wound ? write.terms.age : kLatest;
  return std::ranges::any_of(write.ranges, [&](const txn::LockRange& range) {
    return range.exclusive && blocks(partition, range.from, age);
  });
}

void Reservations::wait(PartitionId partition, Time until, Callback<void(bool)> done) {
  SOMETIMES(write_waits_for_a_reservation);
  waiters_.push_back({partition, until, std::move(done)});
}

void Reservations::release(PartitionId partition, Timestamp age) {
  if (held_.erase({partition, age}) == 0) return;
  const auto is_there = [partition](const Waiter& each) { return each.partition == partition; };
  for (Waiter& each : take_waiters_if(waiters_, is_there)) each.done(true);
}

void Reservations::expire() {
  const Time now = host_.clock->now();
  std::vector<std::pair<PartitionId, Timestamp>> ended;
  for (const auto& [name, held] : held_)
    if (held.until <= now || !service_.view().leads(name.first)) ended.push_back(name);
  for (const auto& [partition, age] : ended) release(partition, age);
  const auto is_due = [now](const Waiter& each) { return each.until <= now; };
  for (Waiter& each : take_waiters_if(waiters_, is_due)) each.done(false);
  if (!held_.empty()) timer_.start_after(kReservationTick, [this] { expire(); });
}

}  // namespace kahuna::node
