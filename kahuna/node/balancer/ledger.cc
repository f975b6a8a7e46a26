#include "kahuna/node/balancer/ledger.h"

#include <algorithm>

#include "kahuna/migrations/founding_level.h"
#include "kahuna/node/api/gathering_node.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/meta_generated.h"
#include "schemas/placement_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

std::string encode_orders(const Orders& orders) {
  return make_body([&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<uint64_t> drained;
    for (const NodeId node : orders.drained) drained.push_back(node.value());
    std::vector<flatbuffers::Offset<placing::Pin>> pins;
    for (const auto& [pin, until] : orders.pins)
      pins.push_back(
          placing::CreatePin(builder, pin.first.value(), uint8_t(pin.second), until.nanos()));
    const placement::Leaders& leaders = orders.leaders;
    return placing::CreateOrdersDirect(
        builder, uint32_t(orders.factor), orders.next_partition.value(), &drained, &pins,
        leaders.together, leaders.zone.empty() ? nullptr : leaders.zone.c_str(),
        leaders.node.value(), uint8_t(leaders.pressure));
  });
}

}  // namespace

bool Orders::is_pinned(PartitionId partition, Pin pin, WallTime now) const {
  const auto found = pins.find({partition, pin});
  return found != pins.end() && now < found->second;
}

void Orders::pin(PartitionId partition, Pin pin, WallTime now, Duration lasts) {
  std::erase_if(pins, [now](const auto& each) { return each.second <= now; });
  if (pins.size() >= kPinsMax)
    pins.erase(std::ranges::min_element(pins, {}, [](const auto& each) { return each.second; }));
  pins[{partition, pin}] = now + lasts;
}

Result<Orders> read_orders(Meta& meta, const Founding& founding, const placement::Policy& policy) {
  ASSIGN_OR_RETURN(const auto record, meta.read(kOrdersKey));
  if (!record)
    return Orders{
        .factor = founding.replicas,
        .next_partition = PartitionId(founding.partitions + 1),
        .leaders = {.together = policy.gathers && migrations::gathers_leaders(founding.level)}};
  const auto body = Body<placing::Orders>::read(record->value);
  if (!body) return fail(ErrorCode::kDamaged, "meta's record of placement cannot be read");
  const placing::Orders& stored = **body;
  Orders orders{
      .factor = stored.factor(),
      .next_partition = PartitionId(stored.next_partition()),
      .leaders = {stored.together(), flatbuffers::GetString(stored.preferred_zone()),
                  NodeId(stored.gathering_node()), placement::Pressure(stored.pressure())},
      .revision = record->revision};
  if (stored.drained())
    for (const uint64_t node : *stored.drained()) orders.drained.emplace(node);
  for (const placing::Pin* each : all(stored.pins()))
    orders.pins[{PartitionId(each->partition()), Pin(each->kind())}] =
        WallTime::from_nanos(each->until_ns());
  return orders;
}

Recording when_to_record(const partition::Map& recorded, const partition::Descriptor& reported) {
  // The owner is the partition itself, its parent as before the split, or a successor of its absorber.
  if (reported.generation <= recorded.owner_of(reported.start).generation) return Recording::kNever;
  const bool meets_next =
      reported.end.empty() || recorded.owner_of(reported.end).start == reported.end;
  return meets_next ? Recording::kNow : Recording::kLater;
}

void Ledger::write(const MapRecord& record, Callback<void()> written) {
  std::string key = PartitionMap::key_of(record.descriptor.id);
  const auto stored = meta_.read(key);
  if (!stored) return;
  if (*stored) {
    // After a failed read this node's map is behind meta.
    const auto entry = Body<meta::MapEntry>::read((*stored)->value);
    if (entry && (*entry)->generation() > record.descriptor.generation) return;
  }
  propose({.key = std::move(key), .value = PartitionMap::encode(record)},
          *stored ? (*stored)->revision : Revision(), std::move(written));
}

void Ledger::write(const Orders& orders, Callback<void()> written) {
  partition::Command command{.key = kOrdersKey, .value = encode_orders(orders)};
  propose(std::move(command), orders.revision, std::move(written));
}

bool Ledger::sweep(const partition::Map& recorded) {
  const auto items = meta_.state()->reserved(PartitionMap::kKeyPrefix);
  if (!items) {
    meta_.failed(items.error());
    return false;
  }
  bool is_clean = true;
  for (const partition::ScanItem& item : *items) {
    const auto entry = Body<meta::MapEntry>::read(item.record.value);
    if (!entry) continue;
    const partition::Descriptor& owner = recorded.owner_of(view_of((*entry)->start()));
    if (owner.generation <= (*entry)->generation() || PartitionMap::key_of(owner.id) == item.key)
      continue;
    SOMETIMES(absorbed_record_is_deleted);
    is_clean = false;
    propose({.kind = partition::CommandKind::kDelete, .key = item.key}, item.record.revision, {});
  }
  return is_clean;
}

void Ledger::propose(partition::Command command, Revision replaced, Callback<void()> written) {
  const std::string key = command.key;
  if (writing_.size() >= kWritesMax || !writing_.insert(key).second) return;
  command.operation = {client_, ++sequence_, std::max(meta_.watermark(), stamp_)};
  command.conditions.if_revision = replaced;
  auto ended = [this, key,
                written = std::move(written)](const Result<partition::Reply>& reply) mutable {
    deliver_([this, key, reply, written = std::move(written)]() mutable {
      writing_.erase(key);
      if (reply) stamp_ = std::max(stamp_, reply->stamp);
      if (reply && reply->outcome == partition::Outcome::kDone && !reply->replayed && written)
        written();
    });
  };
  if (!meta_.propose(std::move(command), lifetime_.guard(std::move(ended)))) writing_.erase(key);
}

}  // namespace kahuna::node
