// Watches as server-sent events of /v1/keys, and as the frames of /v1/kv/watch and of gRPC. Writes
// and events are recorded as operations of the family `watches`, whose checker finds gaps.
//
// Only a script writes the first two keys, and always both. So their revisions are equal, and a
// watch that reports one of them must not begin later on the other.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>

#include "runtime/probe.h"
#include "sim/frontends/http/operations.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {
namespace {

constexpr std::string_view kWatchedPrefix = "http-watched/";
constexpr std::string_view kWatchFrame = "GrpcWatchFrame";
constexpr int64_t kEventFrame = 0, kHistoryGoneFrame = 4, kOpenedFrame = 6;
// A node ends a watch after 5 seconds of failures, and reviews its watches every second.
constexpr Duration kOutageTimeout = Duration::seconds(8);

std::string watched_key(int i) {
  return std::string(kWatchedPrefix) + std::to_string(i);
}

// The value of the line "name: value" of a server-sent event.
std::string line_of(const std::string& event, const std::string& name) {
  const size_t at = ("\n" + event).find("\n" + name + ": ");
  if (at == std::string::npos) return {};
  const size_t start = at + name.size() + 2;
  return event.substr(start, event.find('\n', start) - start);
}

// One watch, over several connections.
class WatchClient {
 public:
  WatchClient(Arrival& arrival, const WatchPlan& plan, int64_t number)
      : arrival_(arrival),
        caller_(arrival.caller),
        node_(plan.node),
        has_ids_(plan.has_ids),
        number_(number) {}

  void run() {
    for (uint64_t left = arrival_.random.between(2, 6); left > 0 && !is_lost_; --left) {
      if (caller_.is_stopped()) return;
      follow();
      arrival_.s.sleep_until(caller_.now() + Duration::millis(arrival_.draw(20, 400)));
    }
  }

 private:
  // Leaves the connection after some events or some time, but never on a node that is cut off.
  void follow() {
    const bool is_http2 = caller_.is_grpc() || arrival_.random.chance(1, 4);
    const size_t node = arrival_.random.below(caller_.issuer().endpoints().size());
    const auto connection = caller_.connect(node_.value_or(node), is_http2);
    const auto exchange = std::make_shared<Exchange>(request());
    connection->send(exchange);
    const Time until = caller_.now() + Duration::millis(arrival_.draw(2'000, 12'000));
    events_left_ =
        !node_ && arrival_.random.chance(2, 3) ? arrival_.random.between(1, 2) : UINT64_MAX;
    is_open_ = false;
    Duration cut_off_for;
    while (exchange->end == Exchange::End::kOpen && events_left_ > 0 && !caller_.is_stopped()) {
      const bool was_cut_off = is_open_ && is_cut_off(*connection);
      if (!was_cut_off && caller_.now() >= until) return;
      const Duration waited = caller_.await_node(arrival_.s, *connection, *exchange);
      cut_off_for = was_cut_off ? cut_off_for + waited : Duration();
      if (exchange->status == 200) take_events(exchange->body);
      if (exchange->status == 410) is_lost_ = true;
      const Duration limit = caller_.issuer().state().workload.cut_off_detection + kOutageTimeout;
      if (cut_off_for > limit && lacks_a_write())
        return caller_.report_violation(
            fmt::format("a watch at {} stays silent on a node that is cut off", exchange->path));
    }
    if (cut_off_for > Duration()) SOMETIMES(sim_http_watch_ends_when_cut_off);
  }

  Exchange request() const {
    if (has_ids_) {
      Exchange exchange{.method = "GET",
                        .path = fmt::format("/v1/keys?prefix={}&watch", kWatchedPrefix)};
      if (!id_.empty()) exchange.headers.emplace_back("last-event-id", id_);
      return exchange;
    }
    Fields fields{{"WatchId", 1},
                  {"ScopeKind", 1},
                  {"ScopeValue", std::string(kWatchedPrefix)},
                  {"Durability", kPersistent}};
    // The cluster's clock may step by years between the events of two partitions. So the watch
    // resumes from the earliest of the keys' last events.
    std::optional<std::pair<int64_t, int64_t>> from;
    for (const auto& [key, seen] : keys_)
      from = std::min(from.value_or(seen.committed), seen.committed);
    if (from)
      fields.insert(fields.end(),
                    {{"ResumeFromPhysical", from->first}, {"ResumeFromCounter", from->second}});
    if (!caller_.is_grpc())
      return {.path = "/v1/kv/watch", .output = to_json("GrpcWatchRequest", fields)};
    return {.path = "/KeyValuer/Watch",
            .headers = grpc_headers(),
            .output = framed(to_protobuf("GrpcWatchRequest", fields)),
            .keeps_sending = true};
  }

  void take_events(std::string& body) {
    while (events_left_ > 0 && !caller_.is_stopped()) {
      if (caller_.is_grpc()) {
        const auto bytes = take_message(body);
        if (!bytes) return;
        const Message reply = from_protobuf("GrpcWatchResponse", *bytes).value_or(Message());
        for (const Message& frame : reply.all("Frames")) take_frame(frame.type(), frame);
        continue;
      }
      const size_t end = body.find("\n\n");
      if (end == std::string::npos) return;
      take_server_event(body.substr(0, end));
      body.erase(0, end + 2);
    }
  }

  void take_server_event(const std::string& event) {
    const std::string name = line_of(event, "event"), id = line_of(event, "id");
    const auto data = from_json(kWatchFrame, line_of(event, "data"));
    if (name == "end") events_left_ = 0;
    if (!has_ids_ && data && name.empty()) take_frame((*data)["Frame"].number, *data);
    if (id.empty()) return;
    id_ = id;
    open();
    if (data) take_change(*data, /*is_put=*/name == "put");
  }

  void take_frame(int64_t type, const Message& frame) {
    if (type == kOpenedFrame) return open();
    if (type == kEventFrame) return take_change(frame, /*is_put=*/frame["Kind"].number == 0);
    is_lost_ |= type == kHistoryGoneFrame;
    events_left_ = 0;
  }

  // A watch of frames cannot resume before its first event.
  void open() {
    if (std::exchange(is_open_, true)) return;
    if (opened_ == 0 || (!has_ids_ && keys_.empty())) opened_ = caller_.history().events();
  }

  void take_change(const Message& change, bool is_put) {
    const std::string& key = change["Key"].text;
    const int64_t revision = change["Revision"].number;
    const auto [place, is_first] = keys_.try_emplace(key, Seen{revision, revision - 1});
    Seen& seen = place->second;
    if (revision <= seen.last) return;  // a resumed watch may repeat events
    seen.last = revision;
    seen.committed = {change["CommitTimestampPhysical"].number,
                      change["CommitTimestampCounter"].number};
    // Writes from before the cluster's clock has begun name no time to resume from.
    is_lost_ |= !has_ids_ && seen.committed.first == 0;
    if (events_left_ > 0) --events_left_;
    const ValueId value =
        is_put ? std::strtoll(change["Value"].text.c_str(), nullptr, 10) : kNothing;
    arrival_.end(arrival_.begin(watches_family(), Function::kExists, key, {.argument = number_}),
                 Reply{.done = is_put, .revision = revision, .value = value});
    const auto one = keys_.find(watched_key(0)), other = keys_.find(watched_key(1));
    if (has_ids_ && is_first && one != keys_.end() && other != keys_.end() &&
        one->second.first != other->second.first)
      caller_.report_violation("a watch of server-sent events leaves out half of a transaction");
  }

  // The node runs and the client reaches it, but no other node does.
  bool is_cut_off(const Connection& connection) const {
    World& world = *caller_.issuer().state().world;
    const auto node = caller_.responsive_peer(connection);
    for (uint32_t other = 0; node && other < world.nodes(); ++other)
      if (other != *node && !world.is_client({other}) &&
          !(world.network().blocked(other, *node) && world.network().blocked(*node, other)))
        return false;
    return node.has_value();
  }

  // Without such a write, the node may have the only replicas of the keys.
  bool lacks_a_write() const {
    const History& history = caller_.history();
    return std::ranges::any_of(history.operations(), [&](const Operation& op) {
      if (op.family != watches_family() || !op.writes || !op.reply.done || op.invoked <= opened_)
        return false;
      const std::string& key = history.text(op.key);
      const auto seen = keys_.find(key);
      return key.starts_with(kWatchedPrefix) &&
             op.completed_at + kOutageTimeout / 2 < caller_.issuer().state().now() &&
             (seen == keys_.end() || seen->second.last < op.reply.revision);
    });
  }

  struct Seen {
    int64_t first = 0, last = 0;            // revisions
    std::pair<int64_t, int64_t> committed;  // of the last one: milliseconds and counter
  };

  Arrival& arrival_;
  Caller& caller_;
  const std::optional<size_t> node_;
  const bool has_ids_;
  const int64_t number_;
  std::string id_;
  std::map<std::string, Seen> keys_;
  EventNumber opened_ = 0;    // the watch must report all writes that began later
  uint64_t events_left_ = 0;  // on this connection
  bool is_open_ = false;      // on this connection
  bool is_lost_ = false;      // it cannot resume
};

}  // namespace

void run_watched_write(Arrival& arrival) {
  const std::string value = std::to_string(arrival.fresh_value());
  const uint64_t dice = arrival.random.below(4);
  const bool is_pair = dice < 2, deletes = dice == 2;
  const std::vector keys =
      is_pair ? std::vector{watched_key(0), watched_key(1)} : std::vector{watched_key(2)};
  std::vector<OperationNumber> numbers;
  for (const std::string& key : keys)
    numbers.push_back(arrival.begin(watches_family(),
                                    deletes ? Function::kDelete : Function::kWrite, key,
                                    {.value = deletes ? kBlank : arrival.fresh_value()}));
  const Result<Message> reply =
      is_pair ? arrival.call(kRunScript,
                             script_request("SET @a @value\nSET @b @value",
                                            {{"@a", keys[0]}, {"@b", keys[1]}, {"@value", value}}))
      : deletes ? arrival.call(kDeleteKey, {{"Key", keys[0]}, {"Durability", kPersistent}})
                : arrival.call(kSetKey, write_request(keys[0], value));
  for (const OperationNumber number : numbers)
    arrival.end(number,
                reply ? Result<Reply>(Reply{
                            .done = reply->type() != kDoesNotExist,
                            .revision = (is_pair ? (*reply)["Values"] : *reply)["Revision"].number})
                      : fail(reply.error()));
}

void run_watch(Arrival& arrival, const WatchPlan& plan, int64_t number) {
  WatchClient(arrival, plan, number).run();
}

}  // namespace kahuna::sim::http
