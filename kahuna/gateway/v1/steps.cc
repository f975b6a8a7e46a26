#include "kahuna/gateway/v1/steps.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "kahuna/client/leases.h"

namespace kahuna::gateway::v1 {
namespace {

using client::Condition;
using client::Step;

Result<std::string_view> only_field(const Input& in, std::string_view owner,
                                    std::initializer_list<std::string_view> names) {
  const auto is_given = [&](std::string_view name) { return in.has(name); };
  if (std::ranges::count_if(names, is_given) == 1) return *std::ranges::find_if(names, is_given);
  std::string text = std::string(owner) + " needs exactly one of these fields:";
  for (const std::string_view name : names) text.append(" ").append(name);
  return fail(ErrorCode::kInvalid, std::move(text));
}

Result<Condition> condition_in(const Input& in) {
  using enum Condition::Relation;
  ASSIGN_OR_RETURN(const std::string_view target,
                   only_field(in, "a condition", {"value", "revision", "version", "exists"}));
  Condition condition{.key = in.text("key"),
                      .relation = Condition::Relation(in.number("relation"))};
  if (target == "exists" && condition.relation != kEqual)
    return fail(ErrorCode::kInvalid, "a condition with exists takes no relation");
  if (target == "value") {
    condition.value = in.text("value");
    return condition;
  }
  condition.of = target == "revision" ? Condition::Of::kRevision : Condition::Of::kVersion;
  if (target == "exists")
    condition.relation = in.flag("exists") ? kNotEqual : kEqual;
  else
    condition.number = in.number(target);
  return condition;
}

bool is_commit_only(const Input& put) {
  return put.flag("keep_ttl") || put.has("lease");
}

Result<std::vector<Step>> steps_in(Call& call, std::string_view field) {
  Pacer pacer(call.s);
  std::vector<Step> steps;
  const std::vector<std::string_view> items = call.in.all(field);
  steps.reserve(items.size());
  for (const std::string_view item : items) {
    pacer.spend(work_for(item));
    const Input each = call.in.item(field, item);
    ASSIGN_OR_RETURN(const auto what, only_field(each, "a step", {"get", "put", "delete"}));
    if (what != "put") {
      steps.push_back({what == "get" ? Step::What::kGet : Step::What::kDelete, each.text(what)});
      continue;
    }
    const Input put = each.message("put");
    if (is_commit_only(put))
      return fail(ErrorCode::kInvalid,
                  "Transactions/Run takes no keep_ttl and no lease; use Transactions/Commit");
    ASSIGN_OR_RETURN(const auto ttl, put.ttl());
    steps.push_back({Step::What::kPut, put.text("key"), put.text("value"), ttl});
  }
  return steps;
}

struct LeasedKey {
  std::string_view key;
  uint64_t lease = 0;
};

// Checks all writes, and returns those with a lease.
Result<std::vector<LeasedKey>> leased_keys_in(Call& call) {
  Pacer pacer(call.s);
  std::vector<LeasedKey> keys;
  for (const std::string_view item : call.in.all("writes")) {
    pacer.spend(work_for({}));
    const Input each = call.in.item("writes", item);
    ASSIGN_OR_RETURN(const auto what, only_field(each, "a step", {"get", "put", "delete"}));
    if (what == "get")
      return fail(ErrorCode::kInvalid, "a commit takes no get; use Transactions/Read");
    const Input put = each.message("put");
    RETURN_IF_ERROR(put.ttl());
    if (!is_commit_only(put)) continue;
    if (put.has("ttl_ms") || (put.flag("keep_ttl") && put.has("lease")))
      return fail(ErrorCode::kInvalid, "ttl_ms, keep_ttl and lease exclude each other");
    if (!put.has("lease")) continue;
    ASSIGN_OR_RETURN(const uint64_t lease, lease_in(put));
    keys.push_back({put.bytes("key"), lease});
  }
  return keys;
}

Outcome attach_all(Call& call, std::span<const LeasedKey> left,
                   std::vector<txn::Attachment>& attachments) {
  constexpr size_t kAttachmentsAtOnce = 64;
  while (!left.empty()) {
    const auto keys = left.first(std::min(left.size(), kAttachmentsAtOnce));
    left = left.subspan(keys.size());
    auto replies = call.ask_each<txn::Attachment>(keys, [&](const LeasedKey& each, auto done) {
      client::attach_to_lease(call.client, each.key, each.lease, std::nullopt, std::move(done));
    });
    for (size_t i = 0; i < keys.size(); ++i) {
      if (replies[i]) {
        attachments.push_back(*replies[i]);
        continue;
      }
      Error& error = replies[i].error();
      if (error.reason == Reason::kLeaseEnded) return lease_ended(keys[i].lease);
      // An attachment changes no key.
      if (error.code == ErrorCode::kUnknown) error.code = ErrorCode::kUnavailable;
      return fail(std::move(error));
    }
  }
  return {};
}

}  // namespace

Result<client::Plan> plan_in(Call& call) {
  Pacer pacer(call.s);
  client::Plan plan;
  for (const std::string_view item : call.in.all("conditions")) {
    pacer.spend(work_for(item));
    ASSIGN_OR_RETURN(plan.conditions.emplace_back(),
                     condition_in(call.in.item("conditions", item)));
  }
  ASSIGN_OR_RETURN(plan.then, steps_in(call, "then"));
  ASSIGN_OR_RETURN(plan.otherwise, steps_in(call, "otherwise"));
  if (plan.conditions.empty() && plan.then.empty())
    return fail(ErrorCode::kInvalid, "the transaction has no conditions and no steps in then");
  return plan;
}

bool has_commit_only_write(const Input& in) {
  return std::ranges::any_of(in.all("writes"), [&](std::string_view item) {
    return is_commit_only(in.item("writes", item).message("put"));
  });
}

Outcome add_writes(Call& call, txn::Attempt& attempt) {
  ASSIGN_OR_RETURN(const std::vector<LeasedKey> leased, leased_keys_in(call));
  std::vector<txn::Attachment> attachments;
  if (Outcome attached = attach_all(call, leased, attachments); !attached) return attached;
  auto attachment = attachments.begin();
  Pacer pacer(call.s);
  for (const std::string_view item : call.in.all("writes")) {
    pacer.spend(work_for(item));
    const Input each = call.in.item("writes", item), put = each.message("put");
    const std::string_view key = put.bytes("key"), value = put.bytes("value");
    if (each.has("delete"))
      attempt.remove(each.bytes("delete"));
    else if (put.has("lease"))
      attempt.put_under_lease(key, value, *attachment++);
    else if (put.flag("keep_ttl"))
      attempt.put_keeping_ttl(key, value);
    else
      attempt.put(key, value, put.ttl().value_or(std::nullopt));
  }
  return {};
}

}  // namespace kahuna::gateway::v1
