#include "kahuna/gateway/redis/pubsub/key_events.h"

#include <map>
#include <utility>

#include "kahuna/gateway/redis/pubsub/subscriptions.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr uint64_t kEventsWaitMs = 1'000;
constexpr Duration kEventsRetry = Duration::millis(100);

}  // namespace

std::string events_setting_key() {
  return std::string(partition::kFrontendStatePrefix) + "notify-keyspace-events";
}

bool may_match_events(std::string_view name, bool is_pattern) {
  const size_t literal = is_pattern ? name.find_first_of("*?[\\") : std::string_view::npos;
  const auto may_begin = [&](std::string_view begin) {
    return name.starts_with(begin) ||
           (literal != std::string_view::npos && begin.starts_with(name.substr(0, literal)));
  };
  return may_begin("__keyspace@") || may_begin("__keyevent@");
}

KeyEvents::KeyEvents(Cluster& cluster, Notices& notices, const Notices::Loops& loops,
                     Subscriptions& subscribers)
    : cluster_(cluster), subscribers_(subscribers) {
  const auto take = [this](Unpacker& in, Packer&) {
    setting_revision_ = Revision(static_cast<int64_t>(in.number()));
    setting_ = in.text();
  };
  notices.on(Notice::kSettings, take, &loops);
}

bool KeyEvents::read_setting(Suspend s) {
  if (subscriptions + beginning_ == 0) return false;
  const node::Response response = cluster_.call(
      s, {.command = {.kind = partition::CommandKind::kGet, .key = events_setting_key()}});
  if (!response.ok() || response.revision < setting_revision_) return response.ok();
  setting_ = response.value;
  setting_revision_ = response.revision;
  return true;
}

bool KeyEvents::begin(Suspend s, Time until) {
  ++beginning_;
  // This loop may have missed the notice of a CONFIG SET, and would drop the subscriber's events.
  const bool has_setting = MUTANT(redis_subscribes_with_old_setting) || read_setting(s);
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
    const std::string body = make_body([&](auto& builder) {
      std::vector<watch::Position> list;
      list.reserve(positions.size());
      for (const auto& [partition, index] : positions) list.emplace_back(partition, index);
      return watch::CreateWatchDirect(builder, true, &list, from, is_watching_ ? kEventsWaitMs : 0);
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
    for (const watch::Event* event : all((*events)->events()))
      notify(view_of(event->key()),
             event->what() == watch::What::Expire && !MUTANT(redis_expiry_is_notified_as_del));
    changed_.all();
    s.yield();  // new subscribers count from here on
  }
  is_running_ = is_watching_ = false;
}

void KeyEvents::notify(std::string_view name, bool has_expired) {
  if (!setting_.contains('A') && !setting_.contains(has_expired ? 'x' : 'g')) return;
  const auto [database, key] = partition::split_database(name);
  const std::string_view event = has_expired ? "expired" : "del";
  const std::string place = "@" + std::to_string(database) + "__:";
  if (setting_.contains('K')) subscribers_.deliver("__keyspace" + place + std::string(key), event);
  if (setting_.contains('E')) subscribers_.deliver("__keyevent" + place + std::string(event), key);
}

}  // namespace kahuna::gateway::redis
