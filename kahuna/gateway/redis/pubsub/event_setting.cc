#include "kahuna/gateway/redis/pubsub/event_setting.h"

#include <algorithm>
#include <utility>

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kSettingLease = Duration::millis(1500);
constexpr Duration kSettingLeaseAwaited = Duration::seconds(2);  // clocks differ in their rates

std::string events_setting_key() {
  return std::string(partition::kFrontendStatePrefix) + "notify-keyspace-events";
}

bool has_any_flag(std::string_view setting, std::string_view flags) {
  return setting.find_first_of(flags) != std::string_view::npos;
}

bool is_for_commands(std::string_view setting) {
  return has_any_flag(setting, "KE") && has_any_flag(setting, "Ag$lshzt");
}

}  // namespace

EventSetting::EventSetting(Cluster& cluster, Notices& notices, const Notices::Loops& all_loops)
    : cluster_(cluster), notices_(notices) {
  const auto on_notice = [this](Unpacker& in, Packer&) {
    const Revision revision(static_cast<int64_t>(in.number()));
    take(revision, in.text());
  };
  notices.on(Notice::kSettings, on_notice, &all_loops);
}

bool EventSetting::sends(char flag) const {
  return flag != 0 && (text_.contains('A') || text_.contains(flag));
}

void EventSetting::take(Revision revision, std::string_view text) {
  if (revision < revision_) return;
  revision_ = revision;
  text_ = text;
  is_for_commands_ = is_for_commands(text);
}

bool EventSetting::needs_events_at_renewal() {
  if (!std::exchange(is_renewing_, true))
    cluster_.spawn("redis event setting", [this](Suspend s) {
      if (!read(s)) s.sleep_until(cluster_.host.clock->now() + kSettingLease);
      is_renewing_ = false;
    });
  return is_for_commands_ || cluster_.host.clock->now() >= lease_end_;
}

Result<> EventSetting::read(Suspend s) {
  const Time began = cluster_.host.clock->now();
  const node::Response response = cluster_.call(
      s, {.command = {.kind = partition::CommandKind::kGet, .key = events_setting_key()}});
  if (!response.ok()) return fail(response.error);
  take(response.revision, response.value);
  lease_end_ = std::max(lease_end_, began + kSettingLease);
  renews_at_ = lease_end_ - kSettingLease / 3;
  return {};
}

Result<> EventSetting::write(Suspend s, const std::string& text) {
  const node::Response response =
      cluster_.call(s, {.command = {.key = events_setting_key(), .value = text}});
  if (!response.ok()) return fail(response.error);
  const Time written = cluster_.host.clock->now();
  const std::vector<node::Response> answers = notices_.ask(
      s, cluster_.service.view().members(),
      make_notice(Notice::kSettings).number(response.revision.value()).text(text).bytes);
  if (is_for_commands(text) && !std::ranges::all_of(answers, &node::Response::ok))
    s.sleep_until(written + kSettingLeaseAwaited);
  return {};
}

}  // namespace kahuna::gateway::redis
