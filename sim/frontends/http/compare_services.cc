// The models of waiters without an owner, of holds, and of the pages for operators.
#include <algorithm>
#include <ranges>
#include <set>

#include "runtime/probe.h"
#include "sim/frontends/http/comparison.h"

namespace kahuna::sim::http {
namespace {

constexpr int64_t kHoldMs = 6'000;  // an abandoned hold stops the horizon so long
constexpr Method kHold{"/KeyValuer/AcquireSnapshotHold", "/v1/kv/snapshot-hold/acquire", 0, {kSet}};
constexpr Method kRenewHold{"/KeyValuer/RenewSnapshotHold", "/v1/kv/snapshot-hold/renew"};
constexpr Method kReleaseHold{"/KeyValuer/ReleaseSnapshotHold", "/v1/kv/snapshot-hold/release"};
constexpr Method kShowFloor{"/KeyValuer/GetSnapshotFloor", "/v1/kv/snapshot-floor"};
constexpr Method kHoldHistory{"/KeyValuer/HistoryHold", "/v1/kv/history-holds"};
constexpr Method kMoveHoldBack{
    kHoldHistory.rpc, kHoldHistory.route, 0, {kInvalidInput, kSet, kDoesNotExist}};

void compare_snapshot_hold(Comparison& test, const Message& at) {
  const Message lease("LeaseMs", kHoldMs);
  const Message id("HoldId",
                   test.compat(kHold, {{"HolderId", test.name}, at, lease})["HoldId"].text);
  test.expect_equal(test.compat(kRenewHold, {id, lease}).type(), kSet, "the type of a renewal");
  const Message floor =
      test.arrival.caller.is_grpc()
          ? test.compat(kShowFloor, {})
          : from_json(signature_of(kShowFloor.rpc).reply,
                      test.fetch({.method = "GET", .path = std::string(kShowFloor.route)}).body)
                .value_or(Message());
  test.expect(floor.type() != kGot || (floor["LiveHolds"].number > 0 &&
                                       floor["EffectiveFloorPhysical"].number <= at.number),
              "the floor counts the hold");
  test.expect_equal(test.compat(kReleaseHold, {id}).type(), kDeleted, "the type of a release");
  test.expect_equal(test.compat(kRenewHold, {id, lease}).type(), kDoesNotExist,
                    "the type of a late renewal");
}

void compare_history_hold(Comparison& test, const Message& at) {
  const Message holder("HolderId", test.name), lease("LeaseMs", kHoldMs);
  const Message renew("Operation", 1), release("Operation", 2), list("Operation", 3);
  const Message held = test.compat(kHoldHistory, {holder, {"Partitions", 1}, at, lease});
  const Message id("HoldIds", held["Holds"]["HoldId"].text);
  test.compat(kHoldHistory, {renew, id, {at.name, at.number + 1}, lease});
  // The hold may still have its earlier time, but never one before that.
  const Fields holds = test.compat(kHoldHistory, {list, holder}).all("Holds");
  test.expect(holds.size() == 1 && holds[0][at.name].number >= at.number, "the hold is listed");
  test.expect_equal(test.compat(kMoveHoldBack, {renew, id, {at.name, at.number - 1}, lease}).type(),
                    kInvalidInput, "the type of a move into the past");
  test.expect_equal(test.compat(kHoldHistory, {release, id}).type(), kDeleted,
                    "the type of a release");
  test.expect_equal(test.compat(kHoldHistory, {renew, id, lease}).type(), kDoesNotExist,
                    "the type of a late renewal");
}

void expect_metrics(Comparison& test, uint16_t port) {
  const Exchange response = test.fetch({.method = "GET", .path = "/metrics"}, port);
  if (response.status != 200) return;
  std::set<std::string_view> series;
  for (const auto part : std::views::split(response.body, '\n')) {
    const std::string_view line(part);
    if (line.empty() || line.starts_with('#')) continue;
    const size_t blank = line.rfind(' ');
    if (!series.insert(line.substr(0, blank)).second || !parse_json(line.substr(blank + 1)))
      test.expect(false, fmt::format("this is a new series with a number: {}", line));
  }
}

}  // namespace

// A waiter without an owner hangs up, so nobody can release its lock but its node. A fault may keep
// the node from that, and so only a repeated failure counts.
void compare_abandoned_waits(Comparison& test) {
  constexpr int kRepeats = 3;
  const Duration leaderless = test.state().leaderless;
  for (int round = 0; round < kRepeats; ++round) {
    const Message name("name", fmt::format("{}-wait{}", test.name, round)), owner("owner", "a");
    const Message ttl("ttl_ms", 60'000), wait("wait_ms", 3'000);
    test.move();
    test.expect_error(test.v1("Locks/Acquire", {name, owner, ttl}), "");
    test.send_v1_and_hang_up("Locks/Acquire", {name, ttl, wait});
    test.v1("Locks/Release", {name, owner});
    if (test.v1("Locks/Acquire", {name, owner, wait})["error"].text.empty()) return;
  }
  test.expect(test.state().leaderless != leaderless, "a waiter that has hung up keeps no lock");
}

void compare_holds(Comparison& test) {
  test.timeout = Duration::millis(kHoldMs) * 9 / 10;
  const Message written = test.compat(kSetKey, write_request(test.name, "v"));
  const Message at("TimestampPhysical", written["LastModifiedPhysical"].number + 2);
  compare_snapshot_hold(test, at);
  compare_history_hold(test, at);
  if (test.going()) SOMETIMES(sim_http_holds_match);
}

// Any node must answer these in their format, also while it starts or is cut off.
void compare_pages(Comparison& test) {
  for (const char* path :
       {"/dashboard/summary", "/dashboard/top", "/dashboard/history", "/dashboard/partitions",
        "/dashboard/backups", "/dashboard/leases", "/dashboard/du", "/v1/cluster/membership",
        "/v1/cluster/health", "/v1/cluster/placement", "/v1/cluster/routing?keySpace=b0",
        "/v1/ranges"})
    if (test.chance(2)) test.get_json(path);
  for (const char* path : {"/livez", "/readyz?verbose"}) {
    const int status = test.fetch({.method = "GET", .path = path}).status;
    test.expect(status == 0 || status == 200 || status == 408 || status == 503,
                "a probe passes or fails");
  }
  expect_metrics(test, test.state().workload.etcd && test.chance(2) ? kEtcdPort : kHttpPort);
  test.expect(!test.v1("Cluster/Status", {})["name"].text.empty(), "the node has a name");
  if (test.going()) SOMETIMES(sim_http_pages_match);
}

}  // namespace kahuna::sim::http
