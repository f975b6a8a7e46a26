// The models of locks, leases, sequences, holds and the pages for operators.
#include <algorithm>
#include <ranges>
#include <set>

#include "runtime/probe.h"
#include "sim/frontends/http/comparison.h"

namespace kahuna::sim::http {
namespace {

constexpr int kServiceSteps = 14;

// The owner "a" holds the lock alone, and "b" and "c" share it.
class V1Lock {
 public:
  V1Lock(Comparison& test, const char* suffix) : test_(test), name_("name", test.name + suffix) {}

  void step() {
    const std::string owner(1, static_cast<char>(test_.arrival.draw('a', 'c')));
    switch (tokens_.empty() ? 0 : test_.arrival.draw(0, 7)) {
      case 0:
      case 1: return acquire(owner);
      case 2: return renew(owner);
      case 3: return release(owner);
      case 4: return expect_lock(test_.v1("Locks/Get", {name_})["lock"]);
      case 5: return await_leader();
      default: return write_fenced(tokens_.contains(owner) ? owner : tokens_.begin()->first);
    }
  }

  void expect_listed(const Fields& locks) {
    const auto is_mine = [&](const Message& lock) { return lock["name"].text == name_.text; };
    test_.expect_equal(std::ranges::count_if(locks, is_mine), ttls_.empty() ? 0 : 1,
                       "the number of rows of " + name_.text);
    for (const Message& lock : locks | std::views::filter(is_mine)) expect_lock(lock);
  }

 private:
  void acquire(const std::string& owner) {
    if (ttls_.contains(owner)) return release(owner);
    const int64_t ttl_ms = test_.draw_ttl_ms();
    const Message hold = test_.write_v1(test_.chance(2) ? "Locks/Acquire" : "Elections/Campaign",
                                        {name_,
                                         {"owner", owner},
                                         {"about", "about " + owner},
                                         {"ttl_ms", ttl_ms},
                                         {"shared", owner == "a" ? 0 : 1}});
    const bool is_free = ttls_.empty() || (owner != "a" && !ttls_.contains("a"));
    if (!test_.expect_error(hold, is_free ? "" : "failed_precondition")) return;
    for (const auto& [other, token] : tokens_)
      test_.expect(hold["token"].number > token, "each holder gets a higher token");
    tokens_[owner] = hold["token"].number;
    ttls_[owner] = ttl_ms;
  }

  void renew(const std::string& owner) {
    const int64_t ttl_ms = test_.draw_ttl_ms();
    const Message hold =
        test_.write_v1("Locks/Renew", {name_, {"owner", owner}, {"ttl_ms", ttl_ms}});
    if (!test_.expect_error(hold, ttls_.contains(owner) ? "" : "failed_precondition")) return;
    test_.expect_equal(hold["token"].number, tokens_[owner], "the token after a renewal");
    test_.expect_left(hold["ttl_ms"].number, ttls_[owner] = ttl_ms);
  }

  void release(const std::string& owner) {
    const Message reply = test_.write_v1("Locks/Release", {name_, {"owner", owner}});
    test_.expect_equal(reply["released"].number != 0, ttls_.erase(owner) > 0, "released");
  }

  void await_leader() {
    const Duration before = test_.elapsed();
    const int64_t known = tokens_.begin()->second;
    const Message leader =
        test_.v1("Elections/Leader", {name_, {"known_token", known}, {"wait_ms", 300}})["leader"];
    test_.expect_equal(leader.name.empty(), ttls_.empty(), "the absence of a leader");
    if (leader.name.empty()) return;
    expect_holder(leader);
    test_.expect(leader["token"].number != known || (test_.elapsed() - before).millis() > 250,
                 "the request waits while the known leader leads");
  }

  void write_fenced(const std::string& owner) {
    const Message key("key", name_.text + "-fenced");
    const std::string value = std::to_string(test_.arrival.random.next());
    const Message reply =
        test_.write_v1("Transactions/Commit",
                       {{"writes", Fields{{"put", Fields{key, {"value", value}}}}},
                        {"fences", Fields{{"lock", name_.text}, {"token", tokens_[owner]}}}});
    if (test_.expect_error(reply, ttls_.contains(owner) ? "" : "failed_precondition"))
      fenced_ = value;
    test_.expect_equal(test_.v1("Keys/Get", {key})["entry"]["value"].text, fenced_, "the value");
  }

  void expect_lock(const Message& lock) {
    test_.expect_equal(lock.all("holders").size(), ttls_.size(), "the number of holders");
    for (const Message& holder : lock.all("holders")) expect_holder(holder);
  }

  void expect_holder(const Message& holder) {
    const std::string& owner = holder["owner"].text;
    test_.expect(ttls_.contains(owner) && holder["token"].number == tokens_[owner] &&
                     holder["about"].text == "about " + owner &&
                     (holder["shared"].number == 0) == (owner == "a"),
                 "a holder is shown as it has taken the lock");
    test_.expect_left(holder["ttl_ms"].number, ttls_[owner]);
  }

  Comparison& test_;
  const Message name_;
  std::map<std::string, int64_t> ttls_;    // of the holders
  std::map<std::string, int64_t> tokens_;  // of each owner's last hold
  std::string fenced_;
};

constexpr int64_t kSequenceExhausted = 4;
constexpr Method kShowSequence{
    "/Sequencer/GetSequence", "/v1/sequences/get", 0, {kSequenceDone, kSequenceNotFound}};
constexpr Method kUpdateSequence{"/Sequencer/UpdateSequence", "/v1/sequences/update", 0,
                                 kShowSequence.results};
constexpr Method kDeleteSequence{"/Sequencer/DeleteSequence", "/v1/sequences/delete", 0,
                                 kShowSequence.results};
constexpr Method kReserveLastValues{kReserveValues.rpc,
                                    kReserveValues.route,
                                    0,
                                    {kSequenceDone, kSequenceNotFound, kSequenceExhausted}};

// One gapless sequence. Each step uses either kahuna.v1 or the older API.
class SharedSequence {
 public:
  explicit SharedSequence(Comparison& test) : test_(test), name_("name", test.name) {}

  void step() {
    is_v1_ = test_.chance(2);
    switch (!exists_ && test_.chance(2) ? 0 : test_.arrival.draw(0, 8)) {
      case 0: return create();
      case 1: return remove();
      case 2:
      case 3: return alter();
      case 4: return show();
      default: return take();
    }
  }

 private:
  struct Terms {
    int64_t next = 0, increment = 0, max = 0;
  };

  // No sequence moves back.
  Terms draw_terms() {
    const int64_t next = terms_.max + test_.arrival.draw(10, 20);
    return {next, test_.arrival.draw(1, 3), next + test_.arrival.draw(1, 8)};
  }

  void create() {
    const auto [next, increment, max] = draw_terms();
    const Message reply =
        is_v1_
            ? test_.write_v1(
                  "Sequences/Create",
                  {name_, {"start", next}, {"increment", increment}, {"max", max}, {"gapless", 1}})
            : compat(kCreateSequence, {{"InitialValue", next - increment},
                                       {"Increment", increment},
                                       {"MaxValue", max}});
    if (test_.expect_error(reply, exists_ ? "already_exists" : "")) terms_ = {next, increment, max};
    exists_ = true;
  }

  void alter() {
    const auto [next, increment, max] = draw_terms();
    const Message reply =
        is_v1_ ? test_.write_v1("Sequences/Alter",
                                {name_, {"next", next}, {"increment", increment}, {"max", max}})
               : compat(kUpdateSequence, {{"CurrentValue", next - increment},
                                          {"Increment", increment},
                                          {"MaxValue", max}});
    if (expect_found(reply)) terms_ = {next, increment, max};
  }

  void remove() {
    const bool was_there = is_v1_
                               ? test_.write_v1("Sequences/Delete", {name_})["deleted"].number != 0
                               : compat(kDeleteSequence, {}).type() == kSequenceDone;
    test_.expect_equal(was_there, std::exchange(exists_, false), "deleted");
  }

  void take() {
    const int64_t count = test_.arrival.draw(1, 3);
    const int64_t last = terms_.next + (count - 1) * terms_.increment;
    const Message reply = is_v1_ ? test_.write_v1("Sequences/Next", {name_, {"count", count}})
                                 : compat(kReserveLastValues, {{"Count", count}});
    if (!expect_found(reply, last > terms_.max ? "failed_precondition" : "")) return;
    const Message& range = reply["Allocation"];
    test_.expect_equal((is_v1_ ? reply["first"] : range["Start"]).number, terms_.next, "the first");
    test_.expect_equal((is_v1_ ? reply["last"] : range["End"]).number, last, "the last");
    terms_.next = last + terms_.increment;
  }

  void show() {
    const Message page = test_.v1("Sequences/List", {{"prefix", test_.name}});
    if (page["next_page_token"].text.empty())
      test_.expect_equal(page["names"].text, exists_ ? test_.name : "", "the listed name");
    const Message reply = is_v1_ ? test_.v1("Sequences/Get", {name_}) : compat(kShowSequence, {});
    if (!expect_found(reply)) return;
    const auto [next, increment, max] = terms_;
    const Message& old = reply["Sequence"];
    test_.expect(is_v1_ ? reply["increment"].number == increment && reply["max"].number == max &&
                              (reply["exhausted"].number != 0) == (next > max) &&
                              (next > max || reply["next"].number == next)
                        : old["Increment"].number == increment && old["MaxValue"].number == max &&
                              old["CurrentValue"].number == next - increment,
                 fmt::format("the sequence goes from {} by {} to {}", next, increment, max));
  }

  // Adds the error that kahuna.v1 has for the reply's type.
  Message compat(const Method& method, Fields request) {
    constexpr std::array kErrors{"", "not_found", "already_exists", "", "failed_precondition"};
    request.insert(request.end(), {{"Name", test_.name}, {"Durability", kPersistent}});
    Message reply = test_.compat(method, request);
    reply.fields.emplace_back("error", kErrors.at(reply.type()));
    return reply;
  }
  bool expect_found(const Message& reply, const char* error = "") {
    return test_.expect_error(reply, exists_ ? error : "not_found");
  }

  Comparison& test_;
  const Message name_;
  Terms terms_;
  bool exists_ = false, is_v1_ = false;
};

// `ttl_ms` is 0 for a lease that has ended.
void expect_lease(Comparison& test, const Message& lease, int64_t ttl_ms,
                  const std::set<std::string>& keys) {
  const Message shown = test.v1("Leases/Get", {lease});
  if (test.expect_error(shown, ttl_ms > 0 ? "" : "not_found")) {
    test.expect_equal(shown["granted_ttl_ms"].number, ttl_ms, "the granted time");
    test.expect_left(shown["ttl_ms"].number, ttl_ms);
    test.expect(std::ranges::equal(shown.all("keys"), keys, {}, &Message::text),
                "a lease shows the keys that belong to it");
  }
  const Json report = test.get_json("/dashboard/leases");
  if (report.kind == Json::kNull) return;
  std::string rows;
  for (const Json& row : member(report, "leases").list)
    if (member(row, "lease").text == lease.text)
      rows += fmt::format("{} {}", member(row, "ttl_ms").number, member(row, "keys").number);
  test.expect_equal(rows, ttl_ms > 0 ? fmt::format("{} {}", ttl_ms, keys.size()) : "",
                    "the time and the number of keys in the list of leases");
}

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

}  // namespace

void compare_locks(Comparison& test) {
  std::array locks{V1Lock(test, "a"), V1Lock(test, "b")};
  for (int step = 0; step < kServiceSteps; ++step) locks.at(step % 7 == 0 ? 1 : 0).step();
  Fields listed;
  std::string token;
  do {
    const Message page = test.v1("Locks/List", {{"prefix", test.name}, {"page_token", token}});
    std::ranges::copy(page.all("locks"), std::back_inserter(listed));
    token = page["next_page_token"].text;
  } while (!token.empty());
  for (V1Lock& lock : locks) lock.expect_listed(listed);
  if (test.going()) SOMETIMES(sim_http_locks_match);
  if (test.chance(2)) compare_abandoned_waits(test);
}

void compare_leases(Comparison& test) {
  const int64_t ttl_ms = test.draw_ttl_ms();
  const Message lease("lease", test.write_v1("Leases/Grant", {{"ttl_ms", ttl_ms}})["lease"].text);
  std::set<std::string> keys;
  for (int step = 0; step < 5; ++step) {
    const Message key("key", fmt::format("{}{}", test.name, test.arrival.draw(0, 2)));
    const bool leaves = keys.erase(key.text) > 0;
    if (!leaves) keys.insert(key.text);
    test.expect_error(test.write_v1(leaves && test.chance(2) ? "Keys/Delete" : "Keys/Put",
                                    leaves ? Fields{key} : Fields{key, lease}),
                      "");
  }
  test.expect_equal(test.write_v1("Leases/Renew", {lease})["ttl_ms"].number, ttl_ms, "the time");
  expect_lease(test, lease, ttl_ms, keys);
  for (const int64_t deleted : {1, 0})
    test.expect_equal(test.write_v1("Leases/Revoke", {lease})["deleted"].number, deleted,
                      "deleted");
  test.expect_error(test.write_v1("Leases/Renew", {lease}), "not_found");
  test.expect_error(test.write_v1("Keys/Put", {{"key", test.name}, lease}), "not_found");
  expect_lease(test, lease, 0, {});
  if (test.going()) SOMETIMES(sim_http_leases_match);
}

void compare_sequence(Comparison& test) {
  SharedSequence sequence(test);
  for (int step = 0; step < kServiceSteps; ++step) sequence.step();
  if (test.going()) SOMETIMES(sim_http_sequences_match);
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
        "/dashboard/backups", "/dashboard/du", "/v1/cluster/membership", "/v1/cluster/health",
        "/v1/cluster/placement", "/v1/cluster/routing?keySpace=b0", "/v1/ranges"})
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
