// Snapshot holds. A hold's id encodes its time and its holder, so the cluster stores nothing else:
// "o", then in hexadecimal 16 digits of milliseconds, 8 of the counter, 8 of the node and 16 of the
// holder's hash.
#include <array>
#include <charconv>
#include <cstdio>
#include <optional>
#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/hash.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::compat {
namespace {

constexpr std::string_view kHolds = "__kahuna:hold/";  // kahuna/node/clock/horizon.h
constexpr size_t kIdBytes = 49;

std::string id_of(const std::string& holder, const Moment& at) {
  std::array<char, kIdBytes + 1> id = {};
  std::snprintf(id.data(), id.size(), "o%016llx%08x%08x%016llx",
                static_cast<unsigned long long>(at.ms), at.counter, static_cast<uint32_t>(at.node),
                static_cast<unsigned long long>(hash64(as_bytes(holder))));
  return id.data();
}

template <class Number>
bool read_hex(std::string_view digits, Number& number) {
  const auto [stop, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
  return error == std::errc() && stop == digits.data() + digits.size();
}

// Nothing: it is none of these holds.
std::optional<Moment> moment_in(std::string_view id) {
  uint64_t ms = 0;
  uint32_t counter = 0, node = 0;
  if (id.size() != kIdBytes || id[0] != 'o' || !read_hex(id.substr(1, 16), ms) ||
      !read_hex(id.substr(17, 8), counter) || !read_hex(id.substr(25, 8), node))
    return std::nullopt;
  return Moment{
      .node = static_cast<int32_t>(node), .ms = static_cast<int64_t>(ms), .counter = counter};
}

node::Response hold(Cluster& cluster, Suspend s, const node::HoldSender& sender,
                    const std::string& id, int64_t lease_ms, bool renews) {
  return cluster.call(s,
                      hold_request(sender, id, moment_in(id).value_or(Moment()), lease_ms, renews));
}

Hold answer(const Cluster& cluster, const node::Response& response, Type done, std::string id,
            int64_t lease_ms) {
  if (!response.ok()) return {.type = type_of(response.error, /*writes=*/true)};
  if (response.answer != node::Answer::kDone) return {.type = Type::kDoesNotExist};
  return {.type = done,
          .id = std::move(id),
          .expires = lease_ms > 0 ? cluster.in_ms(lease_ms) : Moment()};
}

}  // namespace

node::Request hold_request(const node::HoldSender& sender, const std::string& name,
                           const Moment& at, int64_t lease_ms, bool renews) {
  const auto ms = static_cast<uint64_t>(std::max<int64_t>(at.ms, 0));
  const Timestamp since = txn::timestamp_of(std::min(ms, uint64_t{1} << 47));
  node::Request request;
  request.command.kind = node::kHoldRequest;
  request.command.key = name;
  request.command.value = sender.encode();
  request.command.body = make_body([&](auto& builder) {
    return keys::CreateHold(builder, since.value(), static_cast<uint64_t>(lease_ms), renews);
  });
  return request;
}

Result<std::vector<std::string>> list_holds(Cluster& cluster, Suspend s, std::string_view prefix) {
  if (FAULT_POINT(snapshot_read_times_out)) return fail(ErrorCode::kTimeout, "a fault point");
  node::Request request;
  request.command.kind = partition::kListPart;
  request.command.body = make_body([](auto& builder) {
    const auto holds = bytes_in(builder, kHolds);
    return keys::CreateList(builder, holds);
  });
  request.partition = node::kMetaPartition;
  const node::Response response = cluster.call(s, std::move(request));
  if (!response.ok()) return fail(response.error);
  std::vector<std::string> names;
  if (const auto listing = Body<keys::Listing>::read(response.body))
    for (const keys::Listed* item : all((*listing)->items()))
      if (const auto name = view_of(item->key()).substr(kHolds.size()); name.starts_with(prefix))
        names.emplace_back(name);
  return names;
}

Hold begin_hold(Cluster& cluster, Suspend s, const node::HoldSender& sender,
                const std::string& holder, const Moment& at, int64_t lease_ms) {
  if (holder.empty()) return {.type = Type::kErrored};
  if (lease_ms <= 0) return {.type = Type::kInvalidInput};
  const std::string id = id_of(holder, at);
  return answer(cluster, hold(cluster, s, sender, id, lease_ms, /*renews=*/false), Type::kSet, id,
                lease_ms);
}

Hold renew_hold(Cluster& cluster, Suspend s, const node::HoldSender& sender, const std::string& id,
                int64_t lease_ms) {
  if (lease_ms <= 0) return {.type = Type::kInvalidInput};
  if (!moment_in(id)) return {.type = Type::kDoesNotExist};
  return answer(cluster, hold(cluster, s, sender, id, lease_ms, /*renews=*/true), Type::kSet, id,
                lease_ms);
}

Hold end_hold(Cluster& cluster, Suspend s, const node::HoldSender& sender, const std::string& id) {
  if (!moment_in(id)) return {.type = Type::kDoesNotExist};
  return answer(cluster, hold(cluster, s, sender, id, 0, /*renews=*/false), Type::kDeleted, id, 0);
}

Floor find_floor(Cluster& cluster, Suspend s) {
  Floor floor;
  const auto names = list_holds(cluster, s, "o");
  if (!names) return {.type = type_of(names.error(), /*writes=*/false)};
  const auto order = [](const Moment& a, const Moment& b) {
    return std::tie(a.ms, a.counter, a.node) < std::tie(b.ms, b.counter, b.node);
  };
  for (const std::string& name : *names) {
    const auto at = moment_in(name);
    if (!at) continue;
    if (floor.holds == 0 || order(*at, floor.floor)) floor.floor = *at;
    ++floor.holds;
  }
  return floor;
}

}  // namespace kahuna::gateway::compat
