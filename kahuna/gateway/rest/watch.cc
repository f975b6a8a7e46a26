// Events of keys as server-sent events: the node is asked again and again for what has happened since.
#include "kahuna/gateway/compat/watch.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <utility>

#include "kahuna/gateway/rest/keys_api.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/text/writer.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::gateway::rest {
namespace {

// A line is sent so often when nothing happens, which keeps the connection alive.
constexpr Duration kIdle = Duration::seconds(15), kPause = Duration::millis(100);
// Nothing more is asked for while the client has not taken so much.
constexpr size_t kUnsentMax = size_t{1} << 20;

using Positions = std::map<uint64_t, uint64_t>;  // partitions and entries of their logs

// Where to go on, as 'kahuna watch --from' takes it, too (kahuna/client/watch.cc).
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
  static bool take(std::string_view& text, char mark, uint64_t& number) {
    if (!text.starts_with(mark)) return false;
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

node::Response ask(Suspend s, node::Service& service, const std::string& key, bool is_prefix,
                   const Place& place, Duration wait) {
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
  Object data;
  data.key(view_of(event.key()));
  if (event.what() == watch::What::Put) data.bytes("value", std::string(view_of(event.value())));
  data.number("revision", event.revision());
  return std::string("event: ") +
         (event.what() == watch::What::Put      ? "put"
          : event.what() == watch::What::Delete ? "delete"
                                                : "expire") +
         "\nid: " + token + "\ndata: " + data.json() + "\n\n";
}

// Moves `place` behind the events. An answer without events sends the id alone, which EventSource keeps too.
void send_events(http::Answer& answer, const watch::Events& events, Place& place) {
  const std::string earlier = MUTANT(first_event_ids_lose_changes) ? place.token() : "";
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
    place.positions[event.partition()] =
        event.index() - (ends || MUTANT(event_id_passes_its_entry) ? 0 : 1);
    answer.send(text_of(event, earlier.empty() ? place.token() : earlier));
  }
  take_positions(/*of_the_cluster=*/false);
  answer.send(list.empty() ? ": no change\nid: " + place.token() + "\n\n"
                           : text_of(*list.back(), place.token()));
}

void end_watch(http::Answer& answer, bool has_begun, int status, const std::string& text) {
  if (!has_begun && status == 503) return refuse(answer, status, text, {{"retry-after", "1"}});
  if (!has_begun) return refuse(answer, status, text);
  answer.send("event: end\ndata: " + Object().text("error", text).json() + "\n\n");
  answer.end();
}

}  // namespace

void answer_watch(Suspend s, node::Service& service, const Asked& asked) {
  http::Answer& answer = *asked.answer;
  Place place;
  if (const std::string_view last = asked.head["last-event-id"]; !last.empty() && !place.read(last))
    return refuse(answer, 400, "Last-Event-ID is not the id of an event");
  const bool is_prefix = asked.key.empty();
  const auto prefix = asked.query.find("prefix");
  const std::string key = is_prefix && prefix != asked.query.end() ? prefix->second : asked.key;
  Clock& clock = s.fibers().clock();
  const auto is_allowed = [&] {
    return !asked.head.admission || asked.head.admission->may_watch(s, key, is_prefix);
  };
  if (!is_allowed()) return;
  Time gives_up = clock.now() + compat::kWatchOutageMax;
  for (bool has_begun = false; answer.is_there();) {
    const bool waits = has_begun || MUTANT(first_event_ids_lose_changes);
    node::Response response = ask(s, service, key, is_prefix, place, waits ? kIdle : Duration());
    if (!is_allowed()) return;
    if (!response.ok()) {
      const bool may_pass = may_retry(response.error.code) != Retry::kNever;
      gives_up = std::min(gives_up, clock.now() + compat::kWatchOutageMax);
      if (has_begun && MUTANT(events_silent_when_cut_off)) gives_up = Time::max();
      if (!may_pass || response.error.code == ErrorCode::kClosed || clock.now() >= gives_up)
        return end_watch(answer, has_begun, may_pass ? 503 : 400, response.error.text);
      s.sleep_until(clock.now() + kPause);
      continue;
    }
    gives_up = Time::max();
    const auto events = Body<watch::Events>::read(response.body);
    if (!events || (*events)->compacted())
      return end_watch(
          answer, has_begun, 410,
          events && (*events)->other_cluster()
              ? "this id is from another cluster, or from before a restore; read the "
                "keys again"
              : "not all that has happened since is kept any more; read the keys anew");
    if (!std::exchange(has_begun, true))
      answer.begin(200, {{"content-type", "text/event-stream"}, {"cache-control", "no-store"}});
    if (asked.head.method == "HEAD") return answer.end();
    send_events(answer, **events, place);
    answer.set_open_ended();
    std::string().swap(response.body);  // the client may take its time
    while (answer.is_there() && answer.unsent_bytes() > kUnsentMax)
      s.sleep_until(clock.now() + kPause);
  }
}

}  // namespace kahuna::gateway::rest
