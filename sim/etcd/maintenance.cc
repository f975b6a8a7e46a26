#include "sim/etcd/maintenance.h"

#include <fmt/core.h>

#include <array>
#include <set>

#include "kahuna/text/encoding.h"
#include "runtime/probe.h"
#include "sim/etcd/reply_fields.h"

namespace kahuna::sim::etcd {
namespace {

// `seen` is the highest revision that the client had seen before the call.
using ReplyCheck = bool (*)(const Json& reply, int64_t seen);

bool is_right_status(const Json& reply, int64_t seen) {
  const int64_t revision = revision_in(reply);
  // Without a leader, a node reports its last knowledge and an error.
  const bool has_leader = field(reply, "errors").list.empty();
  return field(reply, "version").text == "3.6.8" && number_in(reply, "dbSize") > 0 &&
         number_in(reply, "raftIndex") == revision &&
         number_in(reply, "raftAppliedIndex") == revision &&
         (has_leader ? revision >= seen : reply.find("leader") == nullptr);
}

bool is_right_member_list(const Json& reply, int64_t /*seen*/) {
  const std::vector<Json>& members = field(reply, "members").list;
  std::set<std::string> ids;
  for (const Json& member : members)
    if (!field(member, "name").text.empty() && field(member, "peerURLs").list.size() == 1)
      ids.insert(field(member, "ID").text);
  return !members.empty() && ids.size() == members.size();
}

// The keyspace has no quota, so it has no alarm.
bool is_empty_reply(const Json& reply, int64_t /*seen*/) {
  return reply.find("code") == nullptr && reply.find("alarms") == nullptr;
}

bool is_unimplemented(const Json& reply, int64_t /*seen*/) {
  constexpr int64_t kUnimplemented = 12;
  return field(reply, "code").number == kUnimplemented;
}

struct MaintenanceCall {
  std::string_view path, body;
  ReplyCheck is_right;
};
constexpr std::array kMaintenanceCalls{
    MaintenanceCall{"maintenance/status", "{}", is_right_status},
    MaintenanceCall{"maintenance/status", "{}", is_right_status},
    MaintenanceCall{"cluster/member/list", "{}", is_right_member_list},
    MaintenanceCall{"cluster/member/list", "{}", is_right_member_list},
    MaintenanceCall{"maintenance/alarm", R"({"action":"GET"})", is_empty_reply},
    MaintenanceCall{"maintenance/alarm", R"({"action":"DEACTIVATE"})", is_empty_reply},
    MaintenanceCall{"maintenance/defragment", "{}", is_empty_reply},
    MaintenanceCall{"maintenance/alarm", R"({"action":"ACTIVATE"})", is_unimplemented},
    MaintenanceCall{"maintenance/downgrade", "", is_unimplemented},
    MaintenanceCall{"cluster/member/add", "", is_unimplemented}};

bool allows_retry(const Json& reply) {
  constexpr int64_t kResourceExhausted = 8, kUnavailable = 14;
  const int64_t code = field(reply, "code").number;
  return code == kResourceExhausted || code == kUnavailable;
}

}  // namespace

void check_maintenance_call(Caller& caller, RandomStream& random) {
  const MaintenanceCall& call = kMaintenanceCalls[random.below(kMaintenanceCalls.size())];
  caller.ask(
      call.path, std::string(call.body),
      [&call, &transcript = caller.transcript(), seen = caller.revision()](std::string_view body) {
        const Json reply = json_in(body);
        if (allows_retry(reply)) return;
        SOMETIMES(sim_etcd_maintenance_call_is_checked);
        if (call.is_right(reply, seen)) return;
        transcript.mismatches.push_back(fmt::format("{} {} after revision {} answers {}", call.path,
                                                    call.body, seen, text::printable(body)));
      });
}

}  // namespace kahuna::sim::etcd
