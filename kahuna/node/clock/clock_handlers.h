// The handlers of the two requests to the cluster's clock: for a timestamp, and for a hold on a snapshot.
#pragma once

#include <algorithm>
#include <charconv>
#include <functional>
#include <memory>
#include <utility>

#include "kahuna/node/api/reports.h"
#include "kahuna/node/clock/calendar.h"
#include "kahuna/node/clock/horizon.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/node/clock/strict_snapshots.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/txn/timeline.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {

// Responds once every partition has been read at the timestamp, which puts its writes above it.
inline Respond closing_first(Service& service, Duration timeout, Respond done) {
  return [&service, timeout, done = std::move(done)](Response&& issued) mutable {
    if (!issued.ok()) return done(std::move(issued));
    Request listing{
        .command = {.kind = kListRequest}, .limit = 1, .at = issued.version, .timeout = timeout};
    // No intent delays a listing of this prefix, since no key has it.
    listing.command.body = make_body([](auto& builder) {
      return keys::CreateList(builder, bytes_in(builder, "\xff\xff closed timestamp"));
    });
    service.ask(std::move(listing),
                [issued = std::move(issued), done = std::move(done)](Response&& listed) mutable {
                  if (listed.ok()) return done(std::move(issued));
                  done({.error = {ErrorCode::kUnavailable,
                                  "the present version needs the leaders of all partitions: " +
                                      listed.error.text}});
                });
  };
}

inline int64_t agreed_millis(Service& service) {
  return (service.agreed_clock().wall() - WallTime()).millis();
}

// Adds the version of a time of day to the response (txn::kTimeOfDay).
inline Respond converting_time(Service& service, const Calendar& calendar, std::string_view time,
                               Respond done) {
  constexpr int64_t kMillisMax = int64_t{1} << 47;
  int64_t millis = 0;
  std::from_chars(time.data(), time.data() + time.size(), millis);
  return [&calendar, millis = std::clamp(millis, -kMillisMax, kMillisMax),
          wall_ms = agreed_millis(service), done = std::move(done)](Response&& issued) mutable {
    if (issued.ok())
      issued.value = std::to_string(calendar.version_at(millis, wall_ms, issued.version).value());
    done(std::move(issued));
  };
}

// All outlive the service's last request.
inline void add_clock_handlers(Service& service, Oracle& oracle, Horizon& horizon,
                               StrictSnapshots& snapshots) {
  auto issue = [&, calendar = std::make_shared<Calendar>()](Call&& call) {
    const partition::Command& command = call.request.command;
    const Duration timeout = call.request.deadline.left_to_wait(service.now());
    if (command.body == txn::kStrictTimestamp && service.view().level() >= kWriteBarrierLevel)
      return snapshots.serve(timeout, std::move(call.done));
    if (command.body == kUndatedWrites)
      calendar->note_undated(read_timestamp(command.value), agreed_millis(service));
    if (command.body == txn::kTimeOfDay)
      call.done = converting_time(service, *calendar, command.value, std::move(call.done));
    if (call.request.limit == txn::kClosedTimestamp)
      call.done = closing_first(service, timeout, std::move(call.done));
    const bool after_election = call.request.limit == kAfterElection;
    oracle.issue(service.view().marks().version, call.request.confirmation,
                 [&service, &oracle, &horizon, &calendar = *calendar, after_election,
                  done = std::move(call.done)](Result<Timestamp> issued) mutable {
                   if (!issued) return done({.error = std::move(issued.error())});
                   if (after_election) oracle.note_election(*issued);
                   horizon.move(*issued);
                   calendar.note(agreed_millis(service), *issued);
                   done({.answer = Answer::kDone,
                         .version = *issued,
                         .at = oracle.last_election(),
                         .age = horizon.held_from()});
                 });
  };
  auto hold = [&](Call&& call) {
    if (call.request.limit != kListHolds || !call.request.argument().empty())
      return service.write_meta(call, horizon.hold_command(call.request));
    Result<std::string> holds = horizon.holds_json();
    call.done(holds ? Response{.answer = Answer::kDone, .body = *std::move(holds)}
                    : Response{.error = std::move(holds.error())});
  };
  service.handlers().add(kTimestampRequest, {.name = "timestamp",
                                             .permission = partition::Permission::kSignedIn,
                                             .runs_on = Place::kMetaLeader,
                                             .effect = Effect::kControls,
                                             .serve = issue});
  service.handlers().add(kHoldRequest, {.name = "hold",
                                        .permission = partition::Permission::kHold,
                                        .runs_on = Place::kMetaLeader,
                                        .effect = Effect::kWrites,
                                        .reads_meta = true,
                                        .serve = hold});
}

}  // namespace kahuna::node
