// Sessions, their locks, and snapshot holds.
#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "kahuna/gateway/compat/history.h"
#include "kahuna/gateway/rest/call.h"

namespace kahuna::gateway::rest {
namespace {

using compat::LockKeys;
using compat::Type;

Reply begin(Call& call) {
  const text::Reader& in = call.in;
  const compat::Begin begin{.coordinator_key = in.text("coordinatorKey"),
                            .timeout_ms = in.integer("timeout"),
                            .is_optimistic = in.integer("lockingType") == 1,
                            .only_durable = in.integer("decisionDurability") == 1,
                            .validates_reads = in.integer("readValidation") == 1,
                            .at = in.moment<compat::Moment>("readTimestamp"),
                            .yields = in.integer("conflictPolicy") == 1};
  if (call.is_wrong()) return {};
  compat::Moment session;
  const compat::End begun = call.operations.begin(call.s, begin, session);
  return {.body = text::Object()
                      .text("servedFrom", "")
                      .number("type", begun.type)
                      .moment("transactionId", session)
                      .json()};
}

Reply ended(const compat::End& end) {
  text::Object out;
  out.text("servedFrom", "").number("type", end.type);
  end.anchor.empty() ? out.null("recordAnchorKey") : out.text("recordAnchorKey", end.anchor);
  return {.body = out.json()};
}
Reply commit(Call& call) {
  const compat::SessionRef session = within(call.in);
  const std::string anchor = call.in.text("recordAnchorKey");
  if (call.is_wrong()) return {};
  return ended(call.operations.commit(call.s, session, anchor));
}
Reply roll_back(Call& call) {
  const compat::SessionRef session = within(call.in);
  const std::string anchor = call.in.text("recordAnchorKey");
  if (call.is_wrong()) return {};
  return ended(call.operations.roll_back(call.s, session, anchor));
}

// --- locks ---

LockKeys lock_in(const text::Reader& in, LockKeys::What what, std::string_view field) {
  Named key = named(in, field);
  LockKeys lock{.what = what,
                .bounds = {.prefix = std::move(key.name)},
                .shared = in.integer("mode") == 1,
                .expires_ms = in.integer("expiresMs"),
                .ephemeral = key.ephemeral,
                .within = within(in)};
  if (what != LockKeys::What::kRange) return lock;
  lock.bounds.start = in.text_if("startKey");
  lock.bounds.end = in.text_if("endKey");
  lock.bounds.start_inclusive = in.truth("startInclusive");
  lock.bounds.end_inclusive = in.truth("endInclusive");
  return lock;
}
Reply acquire(Call& call, const LockKeys& lock) {
  if (call.is_wrong()) return {};
  const compat::Held held = call.operations.lock_keys(call.s, lock);
  return {.body = text::Object()
                      .text("servedFrom", "")
                      .number("type", held.type)
                      .moment("holderTransactionId", held.holder)
                      .json()};
}
Reply release(Call& call, const LockKeys& lock) {
  if (call.is_wrong()) return {};
  return {.body = text::Object()
                      .text("servedFrom", "")
                      .number("type", call.operations.unlock_keys(call.s, lock))
                      .json()};
}
Reply lock_key(Call& call) {
  return acquire(call, lock_in(call.in, LockKeys::What::kKey, "key"));
}
Reply lock_prefix(Call& call) {
  return acquire(call, lock_in(call.in, LockKeys::What::kPrefix, "key"));
}
Reply lock_range(Call& call) {
  return acquire(call, lock_in(call.in, LockKeys::What::kRange, "prefix"));
}
Reply unlock_prefix(Call& call) {
  return release(call, lock_in(call.in, LockKeys::What::kPrefix, "key"));
}
Reply unlock_range(Call& call) {
  return release(call, lock_in(call.in, LockKeys::What::kRange, "prefix"));
}

// --- snapshot holds ---

Reply encode_reply(const compat::Hold& hold) {
  return {.body = text::Object()
                      .number("type", hold.type)
                      .text("holdId", hold.id)
                      .moment("leaseExpiry", hold.expires)
                      .json()};
}
Reply hold(Call& call) {
  const std::string holder = call.in.text("holderId");
  const compat::Moment at = call.in.moment<compat::Moment>("timestamp");
  const int32_t lease_ms = call.in.integer("leaseMs");
  if (call.is_wrong()) return {};
  return encode_reply(call.operations.hold(call.s, holder, at, lease_ms));
}
Reply renew(Call& call) {
  const std::string id = call.in.text("holdId");
  const int32_t lease_ms = call.in.integer("leaseMs");
  if (call.is_wrong()) return {};
  return encode_reply(call.operations.renew_hold(call.s, id, lease_ms));
}
Reply release_hold(Call& call) {
  const std::string id = call.in.text("holdId");
  if (call.is_wrong()) return {};
  return {.body =
              text::Object().number("type", call.operations.release_hold(call.s, id).type).json()};
}
Reply floor(Call& call) {
  const compat::Floor floor = call.operations.floor(call.s);
  return {.body = text::Object()
                      .number("type", floor.type)
                      .moment("effectiveFloor", floor.floor)
                      .number("liveHolds", floor.holds)
                      .json()};
}

Reply hold_history(Call& call) {
  const text::Reader& in = call.in;
  const compat::HistoryCommand command{
      .what = static_cast<compat::HistoryCommand::What>(
          std::min<uint64_t>(in.natural("operation"), std::numeric_limits<uint8_t>::max())),
      .holder = in.text("holderId"),
      .partitions = in.integers("partitions"),
      .at = in.moment<compat::Moment>("timestamp"),
      .lease_ms = in.integer("leaseMs"),
      .ids = in.texts("holdIds")};
  if (call.is_wrong()) return {};
  const compat::HistoryReply reply = call.operations.hold_history(call.s, command);
  std::vector<std::string> holds;
  for (const compat::HistoryHold& hold : reply.holds)
    holds.push_back(text::Object()
                        .text("holdId", hold.id)
                        .text("holderId", hold.holder)
                        .number("partitionId", hold.partition)
                        .moment("timestamp", hold.at)
                        .moment("leaseExpiry", hold.expires)
                        .json());
  return {.body =
              text::Object().number("type", reply.type).raw("holds", text::list_of(holds)).json()};
}

constexpr std::array<Route, 13> kSessionRoutes{
    {{"POST", "/v1/kv/start-tx-session", begin},
     {"POST", "/v1/kv/commit-tx-session", commit},
     {"POST", "/v1/kv/rollback-tx-session", roll_back},
     {"POST", "/v1/kv/try-acquire-exclusive-lock", lock_key},
     {"POST", "/v1/kv/try-acquire-prefix-lock", lock_prefix},
     {"POST", "/v1/kv/try-release-prefix-lock", unlock_prefix},
     {"POST", "/v1/kv/try-acquire-range-lock", lock_range},
     {"POST", "/v1/kv/try-release-range-lock", unlock_range},
     {"POST", "/v1/kv/snapshot-hold/acquire", hold},
     {"POST", "/v1/kv/snapshot-hold/renew", renew},
     {"POST", "/v1/kv/snapshot-hold/release", release_hold},
     {"GET", "/v1/kv/snapshot-floor", floor},
     {"POST", "/v1/kv/history-holds", hold_history}}};

}  // namespace

std::span<const Route> session_routes() {
  return kSessionRoutes;
}

}  // namespace kahuna::gateway::rest
