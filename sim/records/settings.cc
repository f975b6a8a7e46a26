#include "sim/records/settings.h"

#include <fmt/core.h>

#include "kahuna/access/secrets.h"
#include "kahuna/client/partitions.h"
#include "kahuna/client/users.h"
#include "kahuna/node/api/clients/user_limits.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/partition/format/position.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/kinds_generated.h"
#include "sim/records/draws.h"
#include "sim/workloads/native_families.h"

namespace kahuna::sim::records {
namespace {

void store_setting(Actor& actor, std::string_view name, std::string value) {
  (void)actor.request<client::Reply>(
      &client::Client::ask,
      client::Request{.kind = static_cast<uint8_t>(wire::RequestKind::Setting),
                      .writes = true,
                      .key = std::string(name),
                      .body = std::move(value)});
}

// One setting has all quotas and retentions, so a run with the workload `usage` leaves it to that.
void change_quota(Actor& actor) {
  WorkloadState& state = actor.issuer.state();
  if (state.workload.share_of(usage_family()) > 0) return;
  node::Quota quota{.name = actor.round.prefix()};
  if (state.workload.limits.retention.millis() >= int64_t{node::kRetentionMsMin} &&
      actor.random.chance(1, 2)) {
    quota.retention_ms = node::kRetentionMsMin;
    quota.revisions = 1;
  } else {
    quota.bytes_max = actor.random.between(1, 100);
    state.has_set_quotas = true;
  }
  store_setting(actor, node::kQuotasWithPoliciesSetting, encode(node::Quotas{{quota}}));
}

// A version that was readable under a hold stays so until its release.
void hold_a_version(Actor& actor) {
  constexpr Duration kLifetime =
      Duration::seconds(6);  // an abandoned hold stops the horizon so long
  const Call& put =
      perform(actor, "native",
              {.steps = {{.verb = Verb::kPut, .value = std::to_string(++actor.round.values)}}});
  const Step& step = put.steps[0];
  if (!step.version || is_unusable(*step.version)) return;
  const client::ReadOptions at{.at = Timestamp(*step.version)};
  const std::string name = fmt::format("hold-{}", put.operation);
  const auto hold = [&](Duration ttl) {
    return actor.request<client::WriteReply>(client::hold, name, at.at, ttl, false, std::nullopt);
  };
  const auto read = [&] {
    return actor.request<std::optional<client::Found>>(client::read, actor.name(step), at);
  };
  const int64_t end_ms = actor.now_ms() + kLifetime.millis();
  if (!hold(kLifetime) || !read()) return;
  actor.sleep(int64_t(actor.random.between(0, 2'500)));
  const auto found = read();
  const bool is_wrong = found ? !*found || (*found)->value.value != step.value
                              : found.error().reason == Reason::kVersionsNotKept;
  if (is_wrong && actor.now_ms() < end_ms)
    actor.reject("a hold does not keep the version of " + describe(put));
  if (found) SOMETIMES(sim_hold_keeps_a_record);
  (void)hold({});
}

void split_and_merge(Actor& actor, Transcript& transcript) {
  constexpr size_t kReshapesMax = 2;
  if (!actor.workload().limits.repartitions || transcript.reshapes++ >= kReshapesMax) return;
  const std::array keys{actor.round.name(1), actor.round.name(2),
                        std::string(partition::kLockPrefix) + actor.round.service_name(),
                        std::string(partition::kSequencePrefix) + actor.round.service_name()};
  const auto child =
      actor.request<PartitionId>(client::split_at, keys[actor.random.below(keys.size())]);
  if (child && actor.random.chance(1, 2))
    (void)actor.request<void>(client::merge_partition, *child);
}

// An earlier attempt may have taken some of the steps.
void limit_the_user(Actor& actor, Transcript& transcript) {
  using enum access::AdminCommand::What;
  const std::string name = kLimitedUser;
  if (!transcript.has_user) {
    for (const access::AdminCommand& command :
         {access::AdminCommand{kAddRole, name},
          {kGrantRight, name, "record", "", access::Right::kAdmin},
          {kAddUser, name},
          {kGrantRole, name, name},
          {kSetPassword, name, "", access::hash_password(name, Authority::kPasswordCost)}})
      if (const auto done = actor.request<void>(client::change_users, command);
          !done && done.error().code != ErrorCode::kInvalid)
        return;
    transcript.has_user = true;
  }
  SOMETIMES(sim_records_limit_a_user);
  const node::UserLimit limit{.requests_per_second = actor.random.between(20, 200)};
  store_setting(actor, node::kUserLimitsSetting, node::encode(node::UserLimits{{name, limit}}));
}

}  // namespace

void change_a_setting(Actor& actor, Transcript& transcript) {
  if (actor.workload().secure && actor.random.chance(2, 3))
    return limit_the_user(actor, transcript);
  const uint64_t dice = actor.random.below(3);
  if (dice == 0) change_quota(actor);
  if (dice == 1) hold_a_version(actor);
  if (dice == 2) split_and_merge(actor, transcript);
}

}  // namespace kahuna::sim::records
