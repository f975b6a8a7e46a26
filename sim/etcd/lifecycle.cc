#include "sim/etcd/lifecycle.h"

#include <fmt/core.h>

#include <algorithm>

#include "runtime/probe.h"
#include "sim/etcd/transcript.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::etcd {
namespace {

struct Lifecycle {
  using enum keyspace::Request::What;
  static constexpr int64_t kLease = 7, kLoadedRevision = 20;

  // The second life finds whatever the deletion has left of the first.
  Result<> live() {
    RETURN_IF_ERROR(create());
    RETURN_IF_ERROR(call({.what = kRevoke, .leases = {kLease}}, Refusal::kLeaseNotFound));
    std::vector<Pair> pairs;
    keyspace::Request load{
        .what = kLoad, .revision = kLoadedRevision, .leases = {kLease}, .seconds = 1'000'000'000};
    for (const char* key : {"a", "b", "c"}) {
      if (!pairs.empty() && random.chance(1, 2)) continue;
      pairs.push_back({key, std::to_string(random.next()), 2,
                       static_cast<int64_t>(random.between(3, kLoadedRevision)), 2,
                       random.chance(1, 2) ? kLease : 0});
      load.loaded = {{pairs.back(), static_cast<uint32_t>(pairs.size())}};
      RETURN_IF_ERROR(call(load));
    }
    RETURN_IF_ERROR(call(load, Refusal::kDuplicateKey));
    RETURN_IF_ERROR(call({.step = {Step::What::kPut, {"d"}, "v"}}));
    pairs.push_back({"d", "v", kLoadedRevision + 1, kLoadedRevision + 1, 1});
    RETURN_IF_ERROR(call(load, Refusal::kInUse));
    if (random.chance(1, 2)) {
      RETURN_IF_ERROR(call({.what = kRevoke, .leases = {kLease}}));
      std::erase_if(pairs, [](const Pair& pair) { return pair.lease != 0; });
    }
    ASSIGN_OR_RETURN(const keyspace::Reply range, send({.step = {.keys = all_keys()}}));
    if (range.status.keys != std::ssize(pairs) ||
        (range.cursor.empty() && range.step.pairs != pairs))
      return mismatch("has other keys than were loaded and written");
    RETURN_IF_ERROR(call({.what = kDestroy}));
    return call({.what = kStatus}, Refusal::kNoKeyspace);
  }

  Result<> create() {
    for (;; s.sleep_until(issuer.host().clock->now() + Duration::millis(300))) {
      ASSIGN_OR_RETURN(const keyspace::Reply reply, send({.what = kCreate}));
      if (reply.refusal == Refusal::kNone) return {};
      if (reply.refusal != Refusal::kBeingDestroyed) return mismatch("cannot be created");
    }
  }

  Result<> call(const keyspace::Request& request, Refusal expected = Refusal::kNone) {
    ASSIGN_OR_RETURN(const keyspace::Reply reply, send(request));
    if (reply.refusal == expected) return {};
    return mismatch(fmt::format("answers request {} with refusal {}, not {}",
                                std::to_underlying(request.what), std::to_underlying(reply.refusal),
                                std::to_underlying(expected)));
  }

  Result<keyspace::Reply> send(const keyspace::Request& request) {
    const uint8_t kind = keyspace::kind_of(request);
    client::Request sent{.kind = kind,
                         .writes = kind == keyspace::kWriteKind,
                         .key = std::string(keyspace::kNamePrefix) + name,
                         .body = keyspace::encode(request)};
    ASSIGN_OR_RETURN(const client::Reply reply, await<Result<client::Reply>>(s, [&](auto done) {
                       issuer.client().ask(std::move(sent), std::move(done));
                     }));
    const auto decoded = keyspace::decode_reply(reply.body);
    if (decoded && decoded->refusal != Refusal::kReplyLost) return *decoded;
    return fail(ErrorCode::kUnknown, "the reply was lost");
  }

  Result<> mismatch(const std::string& text) {
    issuer.state().history.transcript()->mismatches.push_back("the keyspace " + name + " " + text);
    return fail(ErrorCode::kInvalid, text);
  }

  Suspend s;
  Issuer& issuer;
  std::string name;
  RandomStream random;
};

}  // namespace

void run_lifecycle(Suspend s, Issuer& issuer, const std::string& name, RandomStream random) {
  Lifecycle lifecycle{s, issuer, name, random};
  for (int life = 0; life < 2; ++life)
    if (!lifecycle.live()) return;
  SOMETIMES(sim_keyspace_lives_twice);
}

}  // namespace kahuna::sim::etcd
