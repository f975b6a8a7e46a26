#include "kahuna/gateway/redis/maxmemory.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis {
namespace {

// Unlike on the command line, "1m" is a million bytes and "1mb" is 2^20.
std::optional<uint64_t> read_memory_value(std::string_view value) {
  constexpr uint64_t kBytesMax = 1'000'000'000'000'000'000;
  constexpr std::array<std::pair<std::string_view, uint64_t>, 8> kUnits{{{"", 1},
                                                                         {"b", 1},
                                                                         {"k", 1000},
                                                                         {"kb", 1 << 10},
                                                                         {"m", 1'000'000},
                                                                         {"mb", 1 << 20},
                                                                         {"g", 1'000'000'000},
                                                                         {"gb", 1 << 30}}};
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(value.begin(), value.end(), number);
  if (error != std::errc()) return std::nullopt;
  for (const auto& [unit, bytes] : kUnits)
    if (is_keyword({end, value.end()}, unit) && number <= kBytesMax / bytes) return number * bytes;
  return std::nullopt;
}

Result<node::Response> call_setting(Scope& scope, partition::Command command) {
  command.kind = node::kSettingRequest;
  node::Response response = scope.context.cluster.call(scope.s, {.command = std::move(command)});
  if (!response.ok()) return fail(std::move(response.error));
  return response;
}

// The client's next INFO or write should find the change on this node.
void await_quota(Scope& scope, const node::Quota& stored) {
  const Cluster& cluster = scope.context.cluster;
  const Clock& clock = *cluster.host.clock;
  for (const Time until = clock.now() + Duration::seconds(1); clock.now() < until;) {
    const node::Quota known =
        quota_of_database(*cluster.service.view().quotas().get(), scope.database);
    if (known.bytes_max == stored.bytes_max && known.policy == stored.policy) return;
    scope.s.sleep_until(clock.now() + Duration::millis(5));
  }
}

}  // namespace

node::Quota quota_of_database(const node::Quotas& quotas, int database) {
  const std::string prefix = partition::database_key(database, "");
  const node::Quota* found = quotas.of_prefix(prefix);
  return found ? *found : node::Quota{.name = prefix};
}

Result<node::Quota> read_maxmemory(Scope& scope) {
  ASSIGN_OR_RETURN(const node::Response found,
                   call_setting(scope, {.key = std::string(node::kQuotasSetting)}));
  ASSIGN_OR_RETURN(const node::Quotas quotas, node::decode_quotas(found.body));
  return quota_of_database(quotas, scope.database);
}

bool MaxmemoryChange::is_setting(std::string_view name) {
  return is_keyword(name, "maxmemory") || is_keyword(name, "maxmemory-policy");
}

std::optional<Reply> MaxmemoryChange::add(std::string_view name, std::string_view value) {
  const std::string failed =
      "ERR CONFIG SET failed (possibly related to argument '" + lower_case(name) + "') - ";
  if (is_keyword(name, "maxmemory")) {
    bytes_ = read_memory_value(value);
    if (!bytes_) return Reply::error(failed + "argument must be a memory value");
  } else {
    policy_ = node::policy_named(lower_case(value));
    if (!policy_)
      return Reply::error(failed +
                          "argument(s) must be one of the following: " + node::policy_names());
  }
  return std::nullopt;
}

Result<> MaxmemoryChange::apply(Scope& scope) const {
  constexpr int kAttemptsMax = 100;
  if (!bytes_ && !policy_) return {};
  const std::string setting(node::kQuotasWithPoliciesSetting);
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    ASSIGN_OR_RETURN(const node::Response found, call_setting(scope, {.key = setting}));
    ASSIGN_OR_RETURN(node::Quotas quotas, node::decode_quotas(found.body));
    const node::Quota before = quota_of_database(quotas, scope.database);
    node::Quota quota = before;
    quota.bytes_max = bytes_.value_or(quota.bytes_max);
    quota.policy = policy_.value_or(quota.policy);
    if (quota == before) return {};
    // The next measurement sets the marks again.
    quota.is_full = quota.is_behind = false;
    const auto place = std::ranges::find(quotas.all, before);
    (place == quotas.all.end() ? quotas.all.emplace_back() : *place) = quota;
    if (quota.bytes_max == 0 && !quota.evicts() && !quota.retention_ms && !quota.revisions)
      std::erase(quotas.all, quota);
    ASSIGN_OR_RETURN(const node::Response written,
                     call_setting(scope, {.key = setting,
                                          .body = node::encode(quotas),
                                          .conditions = {.if_revision = found.revision}}));
    if (written.answer != node::Answer::kDone) continue;
    await_quota(scope, quota);
    return {};
  }
  return fail(ErrorCode::kOverloaded, "other commands change the quotas all the time");
}

}  // namespace kahuna::gateway::redis
