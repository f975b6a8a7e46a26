#include "kahuna/node/transport/wire_requests.h"

#include "net/codec/frame.h"

namespace kahuna::node {
namespace {

constexpr uint8_t kIfExists = 1, kIfAbsent = 2, kIfValue = 4, kIfRevision = 8;

using BytesOffset = flatbuffers::Offset<flatbuffers::Vector<uint8_t>>;

BytesOffset put(flatbuffers::FlatBufferBuilder& builder, std::string_view bytes) {
  if (bytes.empty()) return {};
  return builder.CreateVector(reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
}

ByteView bytes_of(const flatbuffers::FlatBufferBuilder& builder) {
  return {reinterpret_cast<const std::byte*>(builder.GetBufferPointer()), builder.GetSize()};
}

// Hash positions of a descriptor, both inclusive (partition/format/position.h: 00 01 hash8 …).
uint64_t hash_bound(std::string_view position) {
  if (position.size() < 10 || position[0] != 0 || position[1] != 1) return 0;
  uint64_t hash = 0;
  for (size_t i = 2; i < 10; ++i) hash = hash << 8 | static_cast<uint8_t>(position[i]);
  return hash;
}

flatbuffers::Offset<wire::Route> put(flatbuffers::FlatBufferBuilder& builder, const Route& route) {
  const auto address = builder.CreateString(route.address);
  const partition::Descriptor& owner = route.partition;
  const BytesOffset start = put(builder, owner.start), end = put(builder, owner.end);
  return wire::CreateRoute(builder, owner.id.value(), owner.generation, hash_bound(owner.start),
                           hash_bound(owner.end) - 1, route.leader.value(), address, start, end);
}

}  // namespace

// Of the request's kind. An older node knows no such kind, and refuses it.
static constexpr uint8_t kEphemeralBit = 128;
static constexpr uint8_t kHidesVersions = 16;  // of its flags

void read_request(const wire::Request& r, Request& request) {
  partition::Command& c = request.command;
  const auto kind = static_cast<uint8_t>(r.kind());
  request.ephemeral = (kind & kEphemeralBit) != 0;
  c.kind = partition::CommandKind(kind & ~kEphemeralBit);
  c.operation = {r.client(), r.sequence(), Watermark(r.birth())};
  c.watermark = Watermark(r.watermark());
  c.heard = Timestamp(r.heard());
  c.level = {};
  c.key = view_of(r.key());
  c.value = view_of(r.value());
  c.body = view_of(r.body());
  c.conditions.if_exists = (r.flags() & kIfExists) != 0;
  c.conditions.if_absent = (r.flags() & kIfAbsent) != 0;
  c.conditions.if_value.reset();
  if (r.flags() & kIfValue) c.conditions.if_value.emplace(view_of(r.compare_value()));
  c.conditions.if_revision.reset();
  if (r.flags() & kIfRevision) c.conditions.if_revision = Revision(r.compare_revision());
  request.cursor = view_of(r.cursor());
  request.limit = r.limit();
  request.partition = PartitionId(r.partition());
  request.timeout = Duration::micros(static_cast<int64_t>(
      std::min<uint64_t>(r.timeout_us(), static_cast<uint64_t>(INT64_MAX / 1000))));
  request.forwarded = r.forwarded();
  request.at = r.at() != 0 ? Timestamp(r.at()) : kLatest;
  request.age = Timestamp(r.age());
  request.again = r.again();
  request.hides_versions = (r.flags() & kHidesVersions) != 0;
  request.confirmation = {};
  request.confirmed_at = request.at;
  if (const wire::Confirmation* by = r.confirmation(); by && request.forwarded)
    request.confirmation = {
        {NodeId(by->node()), by->incarnation()}, PartitionId(by->partition()), Term(by->term())};
  // The node may have set these on the frontend's previous request.
  request.own = request.regroups = request.was_held = false;
  request.caller.reset();
}

ByteView encode(const Request& request, uint64_t id, Watermark watermark,
                flatbuffers::FlatBufferBuilder& b) {
  b.Clear();
  const partition::Command& c = request.command;
  const BytesOffset key = put(b, c.key), value = put(b, c.value),
                    compare =
                        put(b, c.conditions.if_value ? std::string_view(*c.conditions.if_value)
                                                     : std::string_view()),
                    cursor = put(b, request.cursor), body = put(b, c.body);
  flatbuffers::Offset<wire::Confirmation> confirmation;
  if (const raft::Confirmation& by = request.confirmation; by.follower)
    confirmation = wire::CreateConfirmation(b, by.follower.node.value(), by.follower.incarnation,
                                            by.group.value(), by.term.value());
  const int flags =
      (c.conditions.if_exists ? kIfExists : 0) | (c.conditions.if_absent ? kIfAbsent : 0) |
      (c.conditions.if_value ? kIfValue : 0) | (c.conditions.if_revision ? kIfRevision : 0) |
      (request.hides_versions ? kHidesVersions : 0);
  b.Finish(wire::CreateRequest(
      b, id, wire::RequestKind(uint8_t(c.kind) | (request.ephemeral ? kEphemeralBit : 0)), key,
      value, c.operation.client, c.operation.sequence, c.operation.birth.value(), watermark.value(),
      static_cast<uint8_t>(flags), compare, c.conditions.if_revision.value_or(Revision(0)).value(),
      request.limit, cursor, static_cast<uint64_t>(request.timeout.micros()), request.forwarded,
      request.partition.value(), body, c.heard.value(),
      request.at == kLatest ? 0 : request.at.value(), request.age.value(), request.again,
      confirmation));
  return bytes_of(b);
}

Response to_response(const wire::Response& r) {
  Response response;
  response.error = Error(static_cast<ErrorCode>(r.error()), r.text() ? r.text()->str() : "");
  response.answer = static_cast<Answer>(r.outcome());
  response.revision = Revision(r.revision());
  response.stamp = Watermark(r.stamp());
  response.version = Timestamp(r.version());
  response.at = Timestamp(r.at());
  response.replayed = r.replayed();
  response.provisional = r.provisional();
  response.uncertain = r.uncertain();
  response.queued = txn::Queued{r.queued()};
  response.age = Timestamp(r.age());
  response.value = view_of(r.value());
  response.body = view_of(r.body());
  if (const wire::Route* route = r.route(); route && route->start())
    response.route = Route{{PartitionId(route->partition()), route->generation(),
                            text_of(route->start()), text_of(route->end())},
                           NodeId(route->leader()),
                           route->address() ? route->address()->str() : std::string()};
  if (r.status()) response.status = r.status()->str();
  if (!r.items() && !r.cursor()) return response;
  partition::ScanPage& page = response.page.emplace();
  if (r.items()) {
    page.items.reserve(r.items()->size());
    for (const auto* item : *r.items())
      page.items.push_back({std::string(view_of(item->key())),
                            {.value = std::string(view_of(item->value())),
                             .revision = Revision(item->revision()),
                             .stamp = Watermark(item->stamp()),
                             .version = Timestamp(item->version())},
                            item->ttl_ms(),
                            item->identity()});
  }
  page.cursor = view_of(r.cursor());
  return response;
}

ByteView encode(const Response& r, uint64_t id, Watermark watermark,
                flatbuffers::FlatBufferBuilder& b) {
  b.Clear();
  flatbuffers::Offset<flatbuffers::String> text, status;
  if (!r.ok()) text = b.CreateString(r.error.text);
  if (!r.status.empty()) status = b.CreateString(r.status);
  const BytesOffset value = put(b, r.value), body = put(b, r.body);
  BytesOffset cursor;
  flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<wire::Item>>> items;
  if (r.page) {
    std::vector<flatbuffers::Offset<wire::Item>> list;
    list.reserve(r.page->items.size());
    for (const partition::ScanItem& item : r.page->items) {
      const BytesOffset key = put(b, item.key), content = put(b, item.record.value);
      list.push_back(wire::CreateItem(b, key, content, item.record.revision.value(),
                                      item.record.stamp.value(), item.record.version.value(),
                                      item.ttl_ms, item.identity));
    }
    items = b.CreateVector(list);
    cursor = put(b, r.page->cursor);
  }
  flatbuffers::Offset<wire::Route> route;
  if (r.route) route = put(b, *r.route);
  b.Finish(wire::CreateResponse(
      b, id, static_cast<uint8_t>(r.error.code), text, static_cast<wire::Outcome>(r.answer),
      r.revision.value(), value, r.stamp.value(), watermark.value(), r.replayed, route, items,
      cursor, status, body, r.version.value(), r.at.value(), r.provisional, r.uncertain,
      r.age.value(), static_cast<uint8_t>(r.queued)));
  if (b.GetSize() <= codec::kFrameBytesMax || !r.ok()) return bytes_of(b);
  return encode(
      Response{.error = {ErrorCode::kTooLarge, "the reply exceeds the size limit; request less"}},
      id, watermark, b);
}

}  // namespace kahuna::node
