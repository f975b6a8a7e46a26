// Sends the changes of keys as server-sent events, from a loop of long polls to the node's service.
#include "kahuna/gateway/compat/watch.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <utility>

#include "kahuna/gateway/rest/keys_api.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/text/writer.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::gateway::rest {
namespace {

// A line is sent so often when nothing happens, which keeps the connection alive.
constexpr Duration kIdle = Duration::seconds(15), kPause = Duration::millis(100);
// Polling pauses while the client has so many unread bytes.
constexpr size_t kUnsentMax = size_t{1} << 20;

using Positions = std::map<uint64_t, uint64_t>;  // partitions and entries of their logs

// The position at which a watch resumes, as 'kahuna watch --from' takes it, too
// (kahuna/client/watch.cc).
struct Place {
  uint64_t from = 0;
  Positions positions;

  static std::string hex(uint64_t number) {
    std::array<char, 16> digits = {};
    return {digits.data(), std::to_chars(digits.begin(), digits.end(), number, 16).ptr};
  }
  std::string token() const {
    std::string token = "w" + hex(from);
    for (const auto& [partition, index] : positions)
      token += "." + hex(partition) + "-" + hex(index);
    return token;
  }
  static bool take(std::string_view& text, char separator, uint64_t& number) {
    if (!text.starts_with(separator)) return false;
    const char* end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data() + 1, end, number, 16);
    if (error != std::errc()) return false;
    text.remove_prefix(static_cast<size_t>(stop - text.data()));
    return true;
  }
  bool read(std::string_view text) {
    if (!take(text, 'w', from)) return false;
    while (!text.empty()) {
      uint64_t partition = 0, index = 0;
      if (!take(text, '.', partition) || !take(text, '-', index) || index == 0) return false;
      positions[partition] = index;
    }
    return true;
  }
};

node::Response poll_events(Suspend s, node::FrontendApi& service, const std::string& key,
                           bool is_prefix, const Place& place, Duration wait) {
  node::Request request;
  request.command.kind = node::kWatchRequest;
  request.command.key = key;
  request.command.body = make_body([&](auto& builder) {
    std::vector<watch::Position> all;
    for (const auto& [partition, index] : place.positions) all.emplace_back(partition, index);
    const auto list = builder.CreateVectorOfStructs(all);
    return watch::CreateWatch(builder, is_prefix, list, place.from,
                              static_cast<uint64_t>(wait.millis()));
  });
  request.timeout = kIdle * 2;
  return await<node::Response>(s, [&](auto done) {
    service.ask(std::move(request),
                [done = std::move(done)](node::Response&& r) mutable { done(std::move(r)); });
  });
}

std::string text_of(const watch::Event& event, const std::string& token) {
  text::Object data;
  data.key(view_of(event.key()));
  if (event.value_omitted())
    data.truth("value_omitted", true);
  else if (event.what() == watch::What::Put)
    data.bytes("value", std::string(view_of(event.value())));
  data.number("revision", event.revision());
  return std::string("event: ") +
         (event.what() == watch::What::Put      ? "put"
          : event.what() == watch::What::Delete ? "delete"
                                                : "expire") +
         "\nid: " + token + "\ndata: " + data.json() + "\n\n";
}

// Moves `place` behind the events. A response without events sends the id alone, which EventSource
// keeps too.
void send_events(http::Response& response, const watch::Events& events, Place& place) {
  place.from = events.from();
  const auto list = all(events.events());
  const auto take_positions = [&](bool of_the_cluster) {
    if (!events.positions()) return;
    for (const watch::Position* each : *events.positions())
      if (each->index() > 0 && (each->partition() == 0) == of_the_cluster)
        place.positions[each->partition()] = each->index();
  };
  take_positions(/*of_the_cluster=*/true);
  for (size_t i = 0; i + 1 < list.size(); ++i) {
    const watch::Event &event = *list[i], &next = *list[i + 1];
    // Only the last event of a log entry moves past that entry.
    const bool ends = next.partition() != event.partition() || next.index() != event.index();
    place.positions[event.partition()] = event.index() - (ends ? 0 : 1);
    response.send(text_of(event, place.token()));
  }
  take_positions(/*of_the_cluster=*/false);
  response.send(list.empty() ? ": no change\nid: " + place.token() + "\n\n"
                             : text_of(*list.back(), place.token()));
}

void end_watch(http::Response& response, bool has_begun, int status, const std::string& text) {
  if (!has_begun && status == 503) return refuse(response, status, text, {{"retry-after", "1"}});
  if (!has_begun) return refuse(response, status, text);
  response.send("event: end\ndata: " + text::Object().text("error", text).json() + "\n\n");
  response.end();
}

}  // namespace

void serve_watch(Suspend s, node::FrontendApi& service, const KeysRequest& request) {
  http::Response& response = *request.response;
  Place place;
  if (const std::string_view last = request.head["last-event-id"];
      !last.empty() && !place.read(last))
    return refuse(response, 400, "Last-Event-ID is not the id of an event");
  const bool is_prefix = request.key.empty();
  const auto prefix = request.query.find("prefix");
  const std::string key = is_prefix && prefix != request.query.end() ? prefix->second : request.key;
  Clock& clock = s.fibers().clock();
  const auto is_allowed = [&] {
    return !request.head.admission || request.head.admission->may_watch(s, key, is_prefix);
  };
  if (!is_allowed()) return;
  Time gives_up = clock.now() + compat::kWatchOutageMax;
  for (bool has_begun = false; response.is_open();) {
    node::Response result =
        poll_events(s, service, key, is_prefix, place, has_begun ? kIdle : Duration());
    if (!is_allowed()) return;
    if (!result.ok()) {
      const bool may_pass = may_retry(result.error.code) != Retry::kNever;
      gives_up = std::min(gives_up, clock.now() + compat::kWatchOutageMax);
      if (!may_pass || result.error.code == ErrorCode::kClosed || clock.now() >= gives_up)
        return end_watch(response, has_begun, may_pass ? 503 : 400, result.error.text);
      s.sleep_until(clock.now() + kPause);
      continue;
    }
    gives_up = Time::max();
    const auto events = Body<watch::Events>::read(result.body);
    if (!events || (*events)->compacted())
      return end_watch(
          response, has_begun, 410,
          events && (*events)->other_cluster()
              ? "this id is from another cluster, or from before a restore; read the "
                "keys again"
              : "some changes since that event are no longer kept; read the keys again");
    if (!std::exchange(has_begun, true))
      response.begin(200, {{"content-type", "text/event-stream"}, {"cache-control", "no-store"}});
    if (request.head.method == "HEAD") return response.end();
    send_events(response, **events, place);
    response.set_open_ended();
    std::string().swap(result.body);  // the client may take its time
    while (response.is_open() && response.unsent_bytes() > kUnsentMax)
      s.sleep_until(clock.now() + kPause);
  }
}

}  // namespace kahuna::gateway::rest
