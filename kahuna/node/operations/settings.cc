#include "kahuna/node/operations/settings.h"

#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/api/clients/user_limits.h"
#include "kahuna/node/api/gathering_node.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/node/api/security.h"
#include "kahuna/partition/state/usage.h"

namespace kahuna::node {
namespace {

constexpr size_t kSettingBytesMax = size_t{512} << 10;

// kahuna/partition/commands/dump.cc names the keys of the quotas and of the limits of users.
std::string setting_key(std::string_view name) {
  if (name == kQuotasWithPoliciesSetting) name = kQuotasSetting;
  return std::string("__kahuna:setting:").append(name);
}

Result<> validate_setting(std::string_view name, std::string_view value) {
  if (value.size() > kSettingBytesMax)
    return fail(ErrorCode::kTooLarge, "the setting is too large");
  if (name == kBackupScheduleSetting) RETURN_IF_ERROR(decode_backup_schedule(value));
  if (name == kBackupStateSetting) RETURN_IF_ERROR(decode_backup_state(value));
  if (name == kBackupScheduleSetting || name == kBackupStateSetting) return {};
  if (name == kUserLimitsSetting) RETURN_IF_ERROR(decode_user_limits(value));
  if (name == kRedisMasterSetting || name == kUserLimitsSetting || name == kTlsRequiredSetting)
    return {};
  if (name != kQuotasSetting && name != kQuotasWithPoliciesSetting)
    return fail(ErrorCode::kVersion, "this server has no such setting");
  ASSIGN_OR_RETURN(const Quotas quotas, decode_quotas(value));
  if (quotas.all.size() <= partition::kQuotasMax) return {};
  return fail(ErrorCode::kTooLarge,
              "a cluster has at most " + std::to_string(partition::kQuotasMax) + " quotas");
}

// `written` is valid.
std::string with_stored_policies(std::string_view written, std::string_view stored) {
  Quotas quotas = decode_quotas(written).value();
  const Quotas before = decode_quotas(stored).value_or(Quotas());
  for (Quota& quota : quotas.all) {
    const Quota* old = quota.is_of_keyspace ? nullptr : before.of_prefix(quota.name);
    quota.policy = old ? old->policy : partition::EvictionPolicy::kNone;
    quota.evicted_keys = old ? old->evicted_keys : 0;
  }
  return encode(quotas);
}

Result<> validate_history(const Quota& quota, const Quota& old,
                          const partition::RetentionRule& usual) {
  const uint64_t retention_ms = quota.retention_ms.value_or(0);
  if (quota.retention_ms != old.retention_ms && retention_ms != 0 &&
      (retention_ms < kRetentionMsMin || retention_ms > usual.retention_ms))
    return fail(ErrorCode::kInvalid, "a prefix has a retention of 1 to " +
                                         std::to_string(usual.retention_ms / 1000) +
                                         " seconds; for more, raise the servers' --retention-s");
  if (quota.revisions != old.revisions && quota.revisions > usual.revisions)
    return fail(ErrorCode::kInvalid, "a prefix keeps up to " + std::to_string(usual.revisions) +
                                         " revisions; for more, raise the servers' --revisions");
  return {};
}

// A missing field of history keeps its value. `written` is valid.
Result<std::string> with_stored_history(std::string_view written, std::string_view stored,
                                        const partition::RetentionRule& usual) {
  Quotas quotas = decode_quotas(written).value();
  const Quotas before = decode_quotas(stored).value_or(Quotas());
  for (Quota& quota : quotas.all) {
    if (quota.is_of_keyspace) continue;
    const Quota* found = before.of_prefix(quota.name);
    const Quota old = found ? *found : Quota();
    if (!quota.retention_ms) quota.retention_ms = old.retention_ms;
    if (!quota.revisions) quota.revisions = old.revisions;
    RETURN_IF_ERROR(validate_history(quota, old, usual));
    quota.has_defaults_of_a_cache =
        quota.evicts() && (!old.evicts() || old.has_defaults_of_a_cache);
  }
  return encode(quotas);
}

}  // namespace

Settings::Settings(Host& host, Meta& meta, Service& service, Router& router)
    : meta_(meta), service_(service), router_(router), ids_(host.random("settings").next()) {
  service.handlers().add(kSettingRequest,
                         {.name = "setting",
                          .permission = partition::Permission::kAdmin,
                          .runs_on = Place::kMetaLeader,
                          .effect = Effect::kWrites,
                          .reads_meta = true,
                          .serve = [this](Call&& call) { serve(std::move(call)); }});
}

std::optional<Setting> Settings::local(std::string_view name) const {
  if (!meta_.state()) return std::nullopt;
  auto record = meta_.read(setting_key(name));
  if (!record) return std::nullopt;
  return *record ? Setting{std::move((*record)->value), (*record)->revision} : Setting();
}

void Settings::serve(Call&& call) {
  partition::Command& command = call.request.command;
  if (Result<> valid = validate_setting(command.key, command.body); !valid)
    return call.done({.error = std::move(valid.error())});
  std::optional<Setting> setting = local(command.key);
  if (!setting) return call.done({.error = {ErrorCode::kUnavailable, "meta cannot be read now"}});
  if (command.key == kQuotasSetting && !command.body.empty())
    command.body = with_stored_policies(command.body, setting->value);
  if (setting_key(command.key) == setting_key(kQuotasSetting) && !command.body.empty()) {
    Result<std::string> whole = with_stored_history(
        command.body, setting->value, service_.options().limits.retention->get()->usual());
    if (!whole) return call.done({.error = std::move(whole.error())});
    command.body = *std::move(whole);
  }
  if (!command.body.empty())
    return service_.write_meta(
        call, partition::Command{.key = setting_key(command.key),
                                 .value = command.body,
                                 .conditions = {.if_revision = command.conditions.if_revision}});
  Response response{
      .answer = Answer::kDone, .revision = setting->revision, .body = std::move(setting->value)};
  if (command.key == kRedisMasterSetting)
    if (const NodeId node = read_gathering_node(meta_))
      response.value = std::to_string(node.value());
  call.done(std::move(response));
}

Result<Revision> Settings::replace(Suspend s, std::string_view name, Revision revision,
                                   std::string value, Time deadline) {
  Response response = router_.call(s,
                                   {.command = {.kind = kSettingRequest,
                                                .operation = ids_.next(service_.view().watermark()),
                                                .key = std::string(name),
                                                .body = std::move(value),
                                                .conditions = {.if_revision = revision}}},
                                   deadline);
  if (!response.ok()) return fail(std::move(response.error));
  if (response.answer != Answer::kDone) return fail(ErrorCode::kInUse, "the setting has changed");
  return response.revision;
}

}  // namespace kahuna::node
