// The handlers of the two requests to the cluster's clock: for a timestamp, and for a hold on a snapshot.
#pragma once

#include <functional>
#include <utility>

#include "kahuna/node/api/reports.h"
#include "kahuna/node/clock/horizon.h"
#include "kahuna/node/clock/oracle.h"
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

// All outlive the service's last request.
inline void add_clock_handlers(Service& service, Oracle& oracle, Horizon& horizon,
                               std::function<bool()> has_timeline) {
  auto issue = [&, has_timeline = std::move(has_timeline)](Call&& call) {
    if (!has_timeline())
      return call.done({.error = {ErrorCode::kUnavailable,
                                  "this cluster has no timeline yet: it will once all of its "
                                  "members run a version that knows of it"}});
    if (call.request.limit == txn::kClosedTimestamp)
      call.done = closing_first(service, call.request.timeout * 9 / 10, std::move(call.done));
    // An older member does not mark its requests.
    const bool after_election =
        call.request.limit == kAfterElection || service.view().level() < kQueueLevel;
    oracle.issue(
        service.view().marks().version, call.request.confirmation,
        [&oracle, &horizon, after_election,
         done = std::move(call.done)](Result<Timestamp> issued) mutable {
          if (!issued) return done({.error = std::move(issued.error())});
          if (after_election) oracle.note_election(*issued);
          horizon.move(*issued);
          done({.answer = Answer::kDone, .version = *issued, .at = oracle.last_election()});
        });
  };
  auto hold = [&](Call&& call) {
    if (call.request.limit != kListHolds || !call.request.argument().empty())
      return service.write_meta(call, horizon.hold_command(call.request, service.view().level()));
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
