#include "kahuna/gateway/redis/pubsub/key_events.h"

#include <map>
#include <tuple>
#include <utility>

#include "kahuna/gateway/redis/commands/events.h"
#include "kahuna/gateway/redis/pubsub/subscriptions.h"
#include "runtime/pacer.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr uint64_t kEventsWaitMs = 1'000;
constexpr Duration kEventsRetry = Duration::millis(100);

// `noted`: the events that the same entry carries for that key.
std::string codes_of(const watch::Event& event, std::string_view noted) {
  if (event.what() == watch::What::Noted) return text_of(event.value());
  // A write may expire its key first.
  if (event.what() == watch::What::Expire && noted != partition::kEvictedEvent)
    return event_code("expired");
  if (!noted.empty()) return "";
  if (event.what() != watch::What::Put) return event_code("del");
  return view_of(event.value()).starts_with(partition::kCollectionBegin) ? "" : event_code("set");
}

}  // namespace

bool may_match_events(std::string_view name, bool is_pattern) {
  const size_t literal = is_pattern ? name.find_first_of("*?[\\") : std::string_view::npos;
  const auto may_begin = [&](std::string_view begin) {
    return name.starts_with(begin) ||
           (literal != std::string_view::npos && begin.starts_with(name.substr(0, literal)));
  };
  return may_begin("__keyspace@") || may_begin("__keyevent@");
}

bool KeyEvents::read_setting(Suspend s) {
  return subscriptions + beginning_ > 0 && setting_.read(s);
}

bool KeyEvents::begin(Suspend s, Time until) {
  ++beginning_;
  // This loop may have missed the notice of a CONFIG SET, and would drop the subscriber's events.
  const bool has_setting = read_setting(s);
  if (!std::exchange(is_running_, true))
    cluster_.spawn("redis key events", [this](Suspend its) { watch(its); });
  while (has_setting && !is_watching_ && changed_.wait(s, until)) continue;
  --beginning_;
  return has_setting && is_watching_;
}

void KeyEvents::watch(Suspend s) {
  std::map<uint64_t, uint64_t> positions;
  uint64_t from = 0;
  while (subscriptions + beginning_ > 0) {
    const bool has_puts = setting_.sends('$');
    const std::string body = make_body([&](auto& builder) {
      std::vector<watch::Position> list;
      list.reserve(positions.size());
      for (const auto& [partition, index] : positions) list.emplace_back(partition, index);
      return watch::CreateWatchDirect(builder, true, &list, from, is_watching_ ? kEventsWaitMs : 0,
                                      nullptr, 0, has_puts);
    });
    const node::Response response =
        cluster_.call(s, {.command = {.kind = node::kWatchRequest,
                                      .key = std::string(partition::kDatabasePrefix),
                                      .body = body}});
    const auto events = response.ok() ? Body<watch::Events>::read(response.body) : std::nullopt;
    if (!events) {
      s.sleep_until(cluster_.host.clock->now() + kEventsRetry);
      continue;
    }
    if (!has_puts && setting_.sends('$')) continue;  // its positions may lie behind puts
    is_watching_ = !(*events)->compacted();
    if (!is_watching_) {
      subscribers_.disconnect_all();
      positions.clear();
      from = 0;
      continue;
    }
    from = (*events)->from();
    if (const auto* list = (*events)->positions())
      for (const watch::Position* each : *list)
        if (each->index() > 0) positions[each->partition()] = each->index();
    notify_all(s, **events);
    changed_.all();
    s.yield();  // new subscribers count from here on
  }
  is_running_ = is_watching_ = false;
}

void KeyEvents::notify_all(Suspend s, const watch::Events& events) {
  constexpr Duration kEventWork = Duration::micros(2);
  const auto write_of = [](const watch::Event* event) {
    return std::tuple(event->partition(), event->index(), view_of(event->key()));
  };
  const std::vector<const watch::Event*> list = all(events.events());
  std::map<std::tuple<uint64_t, uint64_t, std::string_view>, std::string_view> noted;
  for (const watch::Event* event : list)
    if (event->what() == watch::What::Noted) noted[write_of(event)] = view_of(event->value());
  Pacer pacer(s);
  for (const watch::Event* event : list) {
    const std::string codes = codes_of(*event, noted[write_of(event)]);
    if (codes.size() > kKeyEventsMax) return subscribers_.disconnect_all();
    for (const char code : codes) {
      pacer.spend(kEventWork);
      notify(view_of(event->key()), code);
    }
  }
}

void KeyEvents::notify(std::string_view name, char code) {
  const EventType& event = event_type(code);
  if (!setting_.sends(event.flag)) return;
  const auto [database, key] = partition::split_database(name);
  const std::string place = "@" + std::to_string(database) + "__:";
  if (setting_.text().contains('K'))
    subscribers_.deliver("__keyspace" + place + std::string(key), event.name);
  if (setting_.text().contains('E'))
    subscribers_.deliver("__keyevent" + place + std::string(event.name), key);
}

}  // namespace kahuna::gateway::redis
