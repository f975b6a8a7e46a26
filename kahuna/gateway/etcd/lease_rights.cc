#include "kahuna/gateway/etcd/lease_rights.h"

#include <algorithm>

namespace kahuna::gateway::etcd {
namespace {

constexpr int64_t kLeaseKeysAtOnce = 16;

// The keys from `key` to the end of the widest granted prefix that covers it; `key` alone if none does.
keyspace::Keys writable_from(const access::Grants& grants, const std::string& key) {
  for (const auto& [prefix, right] : grants)
    if (right >= Right::kWrite && key.starts_with(prefix)) return {key, keys_under(prefix).end};
  return {key, key + '\0'};
}

// Reads a few keys of a lease and skips to the end of their prefix, so a lease with a million keys
// costs no more than one with twenty.
struct LeaseCheck : std::enable_shared_from_this<LeaseCheck> {
  void read(int64_t lease, std::string from) {
    call->space->submit({.what = Request::What::kLeaseKeys,
                         .step = {.selection = {.limit = kLeaseKeysAtOnce}},
                         .leases = {lease},
                         .cursor = std::move(from)},
                        [self = shared_from_this(), lease](const Result<Reply>& reply) {
                          self->on_keys(lease, reply);
                        });
  }

  void on_keys(int64_t lease, const Result<Reply>& reply) {
    if (!call->is_open()) return;
    if (!is_served(reply) && !is_refused(reply, Refusal::kNoKeyspace))
      return call->fail(failure_of(reply));
    const std::vector<keyspace::Pair>& pairs = reply->step.pairs;
    for (const keyspace::Pair& pair : pairs)
      if (!call->may(Right::kWrite, {pair.key})) return;
    if (std::ssize(pairs) >= kLeaseKeysAtOnce) {
      const keyspace::Keys rest = writable_from(grants, pairs.back().key);
      if (!rest.is_open()) return read(lease, rest.end);
    }
    if (--leases_left == 0) then(*call);
  }

  CallPtr call;
  access::Grants grants;
  size_t leases_left = 0;
  Callback<void(Call&)> then;
};

void check_leases(CallPtr call, access::Grants grants, std::vector<int64_t> leases,
                  Callback<void(Call&)> then) {
  std::ranges::sort(leases);
  leases.erase(std::ranges::unique(leases).begin(), leases.end());
  const auto check = std::make_shared<LeaseCheck>();
  check->call = std::move(call);
  check->grants = std::move(grants);
  check->leases_left = leases.size();
  check->then = std::move(then);
  for (const int64_t lease : leases) check->read(lease, {});
}

void add_leases(const Step& step, std::vector<int64_t>& leases) {
  if (step.what == Step::What::kPut && step.lease != 0) leases.push_back(step.lease);
  for (const auto* branch : {&step.then, &step.otherwise})
    for (const Step& inner : *branch) add_leases(inner, leases);
}

}  // namespace

void if_may_use_leases(Call& call, std::vector<int64_t> leases, Callback<void(Call&)> then) {
  std::erase(leases, 0);
  if (!call.is_guarded() || leases.empty()) return then(call);
  if (!call.caller) {
    const keyspace::Keys all = keys_under("");
    return call.authorize(Right::kWrite, &all)
               ? then(call)
               : check_leases(call.shared_from_this(), {}, std::move(leases), std::move(then));
  }
  // A stream outlasts the confirmation of the users.
  call.caller->prepare([call = call.shared_from_this(), leases = std::move(leases),
                        then = std::move(then)]() mutable {
    if (!call->is_open() || !call->passes(call->authorize(Right::kWrite, nullptr))) return;
    access::Grants grants = call->caller->grants_in(call->space->name).value_or(access::Grants());
    if (access::right_on(grants, "") >= Right::kWrite ||
        call->context.directory.keyspace_of(call->caller->user()) == call->space->name)
      return then(*call);
    check_leases(call, std::move(grants), std::move(leases), std::move(then));
  });
}

std::vector<int64_t> leases_named_in(const Step& step) {
  std::vector<int64_t> leases;
  add_leases(step, leases);
  return leases;
}

}  // namespace kahuna::gateway::etcd
