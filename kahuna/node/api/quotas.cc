#include "kahuna/node/api/quotas.h"

#include <algorithm>
#include <array>

#include "kahuna/access/users.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/indexes/prefix_sizes.h"
#include "kahuna/placement/survey.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "runtime/reason.h"

namespace kahuna::node {
namespace {

constexpr std::array<std::string_view, 4> kPolicyNames{"noeviction", "allkeys-lru", "volatile-lru",
                                                       "volatile-ttl"};

}  // namespace

std::string_view policy_name(partition::EvictionPolicy policy) {
  return kPolicyNames.at(static_cast<size_t>(policy));
}

std::optional<partition::EvictionPolicy> policy_named(std::string_view name) {
  const auto* found = std::ranges::find(kPolicyNames, name);
  if (found == kPolicyNames.end()) return std::nullopt;
  return static_cast<partition::EvictionPolicy>(found - kPolicyNames.begin());
}

std::string policy_names() {
  std::string names;
  for (const std::string_view name : kPolicyNames)
    names.append(names.empty() ? "" : ", ").append(name);
  return names;
}

std::string Quota::describe() const {
  if (is_of_keyspace) return "the keyspace " + access::shown(name);
  const auto [database, prefix] = partition::split_database(name);
  std::string place = "database " + std::to_string(database);
  if (prefix.empty()) return place;
  return "the prefix " + access::shown(prefix) + (database == 0 ? "" : " in " + place);
}

partition::RetentionRule Quota::retention_rule() const {
  const bool is_brief = evicts() && has_defaults_of_a_cache;
  return {.prefix = name,
          .retention_ms = retention_ms.value_or(is_brief ? kCacheRetentionMs : 0),
          .revisions = static_cast<uint32_t>(revisions.value_or(is_brief ? 1 : 0)),
          .spares_other_clients = evicts() && name.empty()};
}

Result<> Quotas::admit(std::string_view key) const {
  for (const Quota& quota : all)
    if (quota.is_full && !quota.is_of_keyspace && partition::lies_below(key, quota.name))
      return fail(ErrorCode::kTooLarge, Reason::kQuota,
                  "the quota of " + placement::bytes_text(quota.bytes_max) + " for " +
                      quota.describe() + " is used up" +
                      (quota.evicts() ? " by keys that its policy cannot evict" : "") +
                      "; delete keys there, or raise it with 'kahuna quota set'");
  return {};
}

Result<> Quotas::throttle(std::string_view key) const {
  for (const Quota& quota : all)
    if (quota.is_behind && partition::lies_below(key, quota.name))
      return fail(ErrorCode::kOverloaded, Reason::kQuota,
                  quota.describe() +
                      " grows faster than its keys are evicted, or than its history leaves a "
                      "nearly full disk; try again, and see 'kahuna quota list'");
  return {};
}

const Quota* Quotas::of_prefix(std::string_view prefix) const {
  for (const Quota& quota : all)
    if (!quota.is_of_keyspace && quota.name == prefix) return &quota;
  return nullptr;
}

uint64_t Quotas::of_keyspace(std::string_view name) const {
  for (const Quota& quota : all)
    if (quota.is_of_keyspace && quota.name == name) return quota.bytes_max;
  return 0;
}

uint64_t Quotas::evicted_keys() const {
  uint64_t keys = 0;
  for (const Quota& quota : all) keys += quota.evicted_keys;
  return keys;
}

bool Quotas::has_full_prefix() const {
  return std::ranges::any_of(all, [](const Quota& each) {
    return (each.is_full || each.is_behind) && !each.is_of_keyspace;
  });
}

std::string encode(const Quotas& quotas) {
  std::vector<std::string> all;
  all.reserve(quotas.all.size());
  for (const Quota& quota : quotas.all) {
    text::Object out;
    out.truth("keyspace", quota.is_of_keyspace).bytes("name", quota.name);
    out.number("bytes", quota.bytes_max).truth("full", quota.is_full);
    out.text("policy", policy_name(quota.policy)).truth("behind", quota.is_behind);
    out.number("used", quota.used_bytes).number("evicted", quota.evicted_keys);
    if (quota.retention_ms) out.number("retention_ms", *quota.retention_ms);
    if (quota.revisions) out.number("revisions", *quota.revisions);
    if (quota.has_defaults_of_a_cache) out.truth("brief", true);
    all.push_back(out.take());
  }
  return text::Object().list("quotas", std::move(all)).take();
}

Result<Quotas> decode_quotas(std::string_view text) {
  Quotas quotas;
  ASSIGN_OR_RETURN(const text::Reader in, text::Reader::parse(text.empty() ? "{}" : text));
  for (const text::Reader& each : in.objects("quotas").value_or(std::vector<text::Reader>())) {
    const bool is_of_keyspace = each.truth("keyspace");
    const auto policy = policy_named(each.text_if("policy").value_or("noeviction"));
    if (!policy) return fail(ErrorCode::kInvalid, "the policies are " + policy_names());
    quotas.all.push_back({is_of_keyspace, each.bytes("name").value_or(""), each.natural("bytes"),
                          *policy, each.truth("full"), each.truth("behind"), each.natural("used"),
                          each.natural("evicted")});
    Quota& quota = quotas.all.back();
    if (each.has("retention_ms")) quota.retention_ms = each.natural("retention_ms");
    if (each.has("revisions")) quota.revisions = each.natural("revisions");
    quota.has_defaults_of_a_cache = each.truth("brief");
    if (is_of_keyspace && quota.evicts())
      return fail(ErrorCode::kInvalid, "a keyspace cannot evict");
    if (is_of_keyspace && (quota.retention_ms || quota.revisions))
      return fail(ErrorCode::kInvalid, "a keyspace has its own history; see 'kahuna keyspace'");
  }
  if (!in.wrong().empty()) return fail(ErrorCode::kInvalid, in.wrong());
  return quotas;
}

void SharedQuotas::publish(Quotas quotas) {
  const std::scoped_lock lock(mutex_);
  has_full_prefix_ = quotas.has_full_prefix();
  has_any_ = !quotas.all.empty();
  quotas_ = std::make_shared<const Quotas>(std::move(quotas));
}

std::shared_ptr<const Quotas> SharedQuotas::get() const {
  const std::scoped_lock lock(mutex_);
  return quotas_;
}

}  // namespace kahuna::node
