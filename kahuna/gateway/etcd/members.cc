#include "kahuna/gateway/etcd/members.h"

#include <sstream>

#include "kahuna/node/auth/gate.h"
#include "kahuna/node/loops/status.h"
#include "runtime/address.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

constexpr const char* kNoticeName = "etcd";
// Without a quorum or with a silent member, the frontend answers from its last knowledge after this
// time.
constexpr Duration kStatusTimeout = Duration::seconds(1), kNoticeTimeout = Duration::millis(300);

constexpr std::string_view kTakesPlain = " plain";

// A notice is "SCHEME HOST PORT OFFSET", and perhaps kTakesPlain. Empty: that member has no such port.
std::string url_in(const std::string& notice, const Address& of_node, const Call& call) {
  const uint16_t keyspace_port = call.port;
  std::string scheme;
  Address address;
  int offset = 0;
  if (!(std::istringstream(notice) >> scheme >> address.host >> address.port >> offset) ||
      keyspace_port + offset > UINT16_MAX)
    return {};
  if (is_wildcard(address.host)) address.host = of_node.host;
  if (keyspace_port != 0) address.port = keyspace_port + offset;
  if (!call.is_encrypted && notice.ends_with(kTakesPlain)) scheme = "http";
  return scheme + "://" + to_string(address);
}

void with_member_list(Call& call, void (*then)(Call&, const node::Roster&)) {
  call.context.service.collect_status(
      [weak = call.weak_from_this(), then](const node::NodeStatus& status) {
        node::Roster member_list = status.roster;
        std::erase_if(member_list.members,
                      [](const auto& each) { return each.state == node::MemberState::kRemoved; });
        if (const CallPtr self = weak.lock()) then(*self, member_list);
      });
}

void send_members(Call& call, const node::Roster& member_list, bool knows_term) {
  Writer all;
  for (const node::RosterMember& member : member_list.members)
    all.message(etcdpb::Members::kMembers,
                Writer()
                    .number(etcdpb::Member::kId, int64_t(member.node.value()))
                    .text(etcdpb::Member::kName, member.name)
                    .text(etcdpb::Member::kPeerUrls, "kahuna://" + to_string(member.address))
                    .text(etcdpb::Member::kClientUrls,
                          url_in(call.context.notices[member.node], member.address, call))
                    .number(etcdpb::Member::kIsLearner, member.state != node::MemberState::kVoter)
                    .take());
  knows_term ? call.reply(0, all.take()) : call.reply_without_term(all.take());
}

void collect_notices(Call& call, const node::Roster& member_list) {
  struct Collection {
    CallPtr call;
    node::Roster member_list;
    size_t left = 1;
    bool knows_term = false;
    void count_down() {
      if (--left == 0) send_members(*call, member_list, knows_term);
    }
  };
  const auto all = std::make_shared<Collection>(Collection{call.shared_from_this(), member_list});
  ServerContext& context = call.context;
  context.notices[context.self] = context.service.frontends().notices[kNoticeName];
  for (const node::RosterMember& member : member_list.members) {
    if (member.node == context.self) continue;
    ++all->left;
    node::Request request{
        .command = {.kind = node::kFrontendRequest, .key = kNoticeName},
        .timeout = context.notices.contains(member.node) ? kNoticeTimeout : kStatusTimeout,
        .forwarded = true};
    context.service.send_via(member.node, std::move(request),
                             [all, id = member.node](node::Response&& response) {
                               if (response.ok())
                                 all->call->context.notices[id] = std::move(response.value);
                               all->count_down();
                             });
  }
  const auto on_status = [all](const Result<Reply>& status) {
    all->knows_term = is_served(status);
    all->count_down();
  };
  call.space->read_status(on_status, kStatusTimeout);
}

void send_status(Call& call, bool has_leader) {
  using Out = etcdpb::Status;
  const keyspace::Status& known = call.space->known();
  const auto route = call.context.service.route_of(call.space->partition());
  const int64_t bytes = std::max<int64_t>(known.bytes, 1);  // etcdctl divides by it
  call.reply(known.revision,
             Writer()
                 .text(Out::kVersion, kEtcdVersion)
                 .number(Out::kDbSize, bytes)
                 .number(Out::kLeader, has_leader && route ? int64_t(route->leader.value()) : 0)
                 .number(Out::kRaftIndex, known.revision)
                 .number(Out::kRaftTerm, int64_t(known.term))
                 .number(Out::kRaftAppliedIndex, known.revision)
                 .text(Out::kErrors, has_leader ? "" : kNoLeader.text)
                 .text(Out::kErrors, call.space->is_full()
                                         ? "memberID:" + std::to_string(call.context.self.value()) +
                                               " alarm:NOSPACE "
                                         : "")
                 .number(Out::kDbSizeInUse, bytes)
                 .text(Out::kStorageVersion, kEtcdSeries)
                 .number(Out::kDbSizeQuota, int64_t(call.space->quota()))
                 .message(Out::kDowngradeInfo, {})
                 .take());
}

void move_to_member(Call& call, const node::Roster& member_list) {
  const node::RosterMember* target = node::find_member(
      member_list, NodeId(Fields(call.request).number(etcdpb::MoveLeader::kTargetId)));
  if (!target) return call.fail({Code::kFailedPrecondition, "etcdserver: bad leader transferee"});
  // Other keyspaces and native keys share the partition.
  if (!call.caller && call.context.service.gate().has_users()) return call.fail(kPermissionDenied);
  if (!call.caller && !call.passes(call.authorize_management())) return;
  if (call.caller)
    if (const Result<> may =
            call.caller->may_administer("move-leader " + access::shown(target->name));
        !may)
      return call.fail(failure_of(may.error()));
  node::Request request{.command = {.kind = node::kMoveLeaderRequest, .key = target->name},
                        .partition = call.space->partition()};
  call.context.service.ask(
      std::move(request), [self = call.shared_from_this()](node::Response&& response) {
        response.ok() ? self->reply_without_term({}) : self->fail(failure_of(response.error));
      });
}

}  // namespace

void announce(ServerContext& context, const Address& listens) {
  const Options& options = context.options;
  const Address& advertised = options.advertise;
  context.service.frontends().notices[kNoticeName] =
      options.scheme + " " + (advertised.host.empty() ? listens.host : advertised.host) + " " +
      std::to_string(advertised.port != 0 ? advertised.port : listens.port) + " " +
      std::to_string(options.port_offset) + std::string(options.is_tls_optional ? kTakesPlain : "");
}

void list_members(Call& call) {
  with_member_list(call, collect_notices);
}

void show_status(Call& call) {
  auto done = [self = call.shared_from_this()](const Result<Reply>& status) {
    status && !is_served(status) ? self->fail(failure_of(status))
                                 : send_status(*self, status.has_value());
  };
  call.space->read_status(std::move(done), kStatusTimeout);
}

void move_leader(Call& call) {
  with_member_list(call, move_to_member);
}

void serve_alarm(Call& call) {
  constexpr uint64_t kActivate = 1, kLastValue = 2;
  const Fields fields(call.request);
  const auto action = uint64_t(fields.number(etcdpb::Alarm::kAction)),
             type = uint64_t(fields.number(etcdpb::Alarm::kAlarm));
  if (action > kLastValue || type > kLastValue) return call.fail(failure_of(Refusal::kMalformed));
  if (action == kActivate)
    return call.fail(
        {Code::kUnimplemented, "kahuna: only a quota raises an alarm; use: kahuna quota"});
  // The alarm lasts exactly while the keyspace is full, so there is none to disarm.
  auto answer = [self = call.shared_from_this(),
                 lists = action == 0](const Result<Reply>& = Reply()) {
    const std::string alarm =
        Writer()
            .number(etcdpb::AlarmMember::kMemberId, int64_t(self->context.self.value()))
            .number(etcdpb::AlarmMember::kAlarm, etcdpb::AlarmType::kNospace)
            .take();
    self->send(lists && self->space->is_full()
                   ? Writer().message(etcdpb::Alarms::kAlarms, alarm).take()
                   : "");
    self->finish();
  };
  call.space->quota() == 0 ? answer() : call.space->read_status(answer, kStatusTimeout);
}

// The engine frees space by itself.
void defragment(Call& call) {
  call.send({});
  call.finish();
}

}  // namespace kahuna::gateway::etcd
