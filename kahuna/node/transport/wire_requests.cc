#include "kahuna/node/transport/wire_requests.h"

#include "net/codec/frame.h"
#include "runtime/append.h"
#include "runtime/reason_texts.h"

namespace kahuna::node {
namespace {

constexpr uint8_t kIfExists = 1, kIfAbsent = 2, kIfValue = 4, kIfRevision = 8;
constexpr uint8_t kInspects = 32, kTakesHeaders = 64;

using BytesOffset = flatbuffers::Offset<flatbuffers::Vector<uint8_t>>;

BytesOffset put(flatbuffers::FlatBufferBuilder& builder, std::string_view bytes) {
  if (bytes.empty()) return {};
  return builder.CreateVector(reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
}

ByteView bytes_of(const flatbuffers::FlatBufferBuilder& builder) {
  return {reinterpret_cast<const std::byte*>(builder.GetBufferPointer()), builder.GetSize()};
}

[[gnu::noinline]] void put(TableWriter& writer, TableWriter::Link link, const Route& route) {
  using Field = wire::Route;
  const partition::Descriptor& owner = route.partition;
  TableWriter::Table table = writer.table(link);
  table.add(Field::VT_PARTITION, owner.id.value());
  table.add(Field::VT_GENERATION, owner.generation);
  table.add(Field::VT_LEADER, route.leader.value());
  const auto address = table.link(Field::VT_ADDRESS);
  const auto start = table.link(Field::VT_START, !owner.start.empty());
  const auto end = table.link(Field::VT_END, !owner.end.empty());
  table.end();
  writer.bytes(address, route.address);
  writer.bytes(start, owner.start);
  writer.bytes(end, owner.end);
}

[[gnu::noinline]] void put(TableWriter& writer, TableWriter::Link link,
                           const partition::ScanItem& item) {
  using Field = wire::Item;
  TableWriter::Table table = writer.table(link);
  table.add(Field::VT_REVISION, item.record.revision.value());
  table.add(Field::VT_STAMP, item.record.stamp.value());
  table.add(Field::VT_VERSION, item.record.version.value());
  table.add(Field::VT_TTL_MS, item.ttl_ms);
  table.add(Field::VT_IDENTITY, item.identity);
  table.add(Field::VT_LEASE, item.record.fields.lease);
  const auto key = table.link(Field::VT_KEY, !item.key.empty());
  const auto value = table.link(Field::VT_VALUE, !item.record.value.empty());
  table.end();
  writer.bytes(key, item.key);
  writer.bytes(value, item.record.value);
}

Deadline deadline_of(const wire::Request& request, Time received) {
  if (request.timeout_us() == 0) return {};
  const Duration timeout = Duration::micros(static_cast<int64_t>(
      std::min(request.timeout_us(), static_cast<uint64_t>(Deadline::kTimeoutMax.micros()))));
  if (request.margin_us() == 0) return {received, timeout};
  return {received, timeout, Duration::micros(request.margin_us())};
}

}  // namespace

// Of the request's kind.
static constexpr uint8_t kEphemeralBit = 128;
static constexpr uint8_t kHidesVersions = 16;  // of its flags

[[gnu::flatten]] void read_request(const wire::Request& r, Time received, Request& request) {
  partition::Command& c = request.command;
  const auto kind = static_cast<uint8_t>(r.kind());
  request.ephemeral = (kind & kEphemeralBit) != 0;
  c.kind = partition::CommandKind(kind & ~kEphemeralBit);
  c.operation = {r.client(), r.sequence(), Watermark(r.birth())};
  c.watermark = Watermark(r.watermark());
  c.heard = Timestamp(r.heard());
  c.level = {};
  assign_all(c.key, view_of(r.key()));
  assign_all(c.value, view_of(r.value()));
  assign_all(c.body, view_of(r.body()));
  c.conditions.if_exists = (r.flags() & kIfExists) != 0;
  c.conditions.if_absent = (r.flags() & kIfAbsent) != 0;
  c.conditions.if_value.reset();
  if (r.flags() & kIfValue) {
    c.conditions.if_value.emplace(view_of(r.compare_value()));
    // A missing key has no value. Only for Kahuna for .NET does an empty value match it.
    if (!r.forwarded() && c.conditions.if_value->empty()) c.conditions.if_exists = true;
  }
  c.conditions.if_revision.reset();
  if (r.flags() & kIfRevision) c.conditions.if_revision = Revision(r.compare_revision());
  assign_all(request.cursor, view_of(r.cursor()));
  request.limit = r.limit();
  request.partition = PartitionId(r.partition());
  request.timeout = {};
  request.deadline = deadline_of(r, received);
  request.forwarded = r.forwarded();
  request.at = r.at() != 0 ? Timestamp(r.at()) : kLatest;
  request.age = Timestamp(r.age());
  request.again = r.again();
  request.hides_versions = (r.flags() & kHidesVersions) != 0;
  request.inspects = (r.flags() & kInspects) != 0;
  request.takes_headers = (r.flags() & kTakesHeaders) != 0;
  request.confirmation = {};
  request.confirmed_at = request.at;
  if (const wire::Confirmation* by = r.confirmation(); by && request.forwarded)
    request.confirmation = {
        {NodeId(by->node()), by->incarnation()}, PartitionId(by->partition()), Term(by->term())};
  request.client = {};
  if (request.forwarded) request.client = {r.connection(), r.user(), r.work_us(), r.greedy()};
  // The node may have set these on the frontend's previous request.
  request.own = request.regroups = request.was_held = false;
  request.caller.reset();
}

[[gnu::flatten]] ByteView encode(const Request& request, uint64_t id, Watermark watermark, Time now,
                                 flatbuffers::FlatBufferBuilder& b) {
  clear_builder(b);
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
      (request.hides_versions ? kHidesVersions : 0) | (request.inspects ? kInspects : 0) |
      (request.takes_headers ? kTakesHeaders : 0);
  const Duration left = request.deadline ? request.deadline.left(now) : request.timeout;
  b.Finish(wire::CreateRequest(
      b, id, wire::RequestKind(uint8_t(c.kind) | (request.ephemeral ? kEphemeralBit : 0)), key,
      value, c.operation.client, c.operation.sequence, c.operation.birth.value(), watermark.value(),
      static_cast<uint8_t>(flags), compare, c.conditions.if_revision.value_or(Revision(0)).value(),
      request.limit, cursor, static_cast<uint64_t>(left.micros()), request.forwarded,
      request.partition.value(), body, c.heard.value(),
      request.at == kLatest ? 0 : request.at.value(), request.age.value(), request.again,
      confirmation, static_cast<uint32_t>(request.client.connection), request.client.work_us,
      request.client.user, request.client.is_bulk,
      static_cast<uint32_t>(request.deadline.margin().micros())));
  return bytes_of(b);
}

Response to_response(const wire::Response& r) {
  Response response;
  response.error = Error(static_cast<ErrorCode>(r.error()), r.text() ? r.text()->str() : "");
  if (!response.ok())
    response.error.reason = reason_or_of_text(Reason{r.reason()}, response.error.text);
  response.answer = static_cast<Answer>(r.outcome());
  response.revision = Revision(r.revision());
  response.stamp = Watermark(r.stamp());
  response.version = Timestamp(r.version());
  response.at = Timestamp(r.at());
  response.replayed = r.replayed();
  response.provisional = r.provisional();
  response.uncertain = r.uncertain();
  response.is_expired = r.expired();
  response.waited = r.waited();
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
                             .version = Timestamp(item->version()),
                             .fields = {.lease = item->lease()}},
                            item->ttl_ms(),
                            item->identity()});
  }
  page.cursor = view_of(r.cursor());
  return response;
}

[[gnu::flatten]] ByteView encode(const Response& r, uint64_t id, Watermark watermark,
                                 TableWriter& writer) {
  using Field = wire::Response;
  TableWriter::Table table = writer.table(writer.begin());
  table.add(Field::VT_ID, id);
  table.add<int64_t>(Field::VT_REVISION, r.revision.value(), -1);
  table.add(Field::VT_STAMP, r.stamp.value());
  table.add(Field::VT_WATERMARK, watermark.value());
  table.add(Field::VT_VERSION, r.version.value());
  table.add(Field::VT_AT, r.at.value());
  table.add(Field::VT_AGE, r.age.value());
  const auto text = table.link(Field::VT_TEXT, !r.ok());
  const auto status = table.link(Field::VT_STATUS, !r.status.empty());
  const auto value = table.link(Field::VT_VALUE, !r.value.empty());
  const auto body = table.link(Field::VT_BODY, !r.body.empty());
  const auto items = table.link(Field::VT_ITEMS, r.page.has_value());
  const auto cursor = table.link(Field::VT_CURSOR, r.page && !r.page->cursor.empty());
  const auto route = table.link(Field::VT_ROUTE, r.route.has_value());
  table.add(Field::VT_ERROR, r.error.code);
  table.add(Field::VT_REASON, static_cast<uint8_t>(r.error.reason));
  table.add(Field::VT_OUTCOME, r.answer);
  table.add(Field::VT_REPLAYED, r.replayed);
  table.add(Field::VT_PROVISIONAL, r.provisional);
  table.add(Field::VT_UNCERTAIN, r.uncertain);
  table.add(Field::VT_EXPIRED, r.is_expired);
  table.add(Field::VT_WAITED, r.waited);
  table.add(Field::VT_QUEUED, static_cast<uint8_t>(r.queued));
  table.end();
  writer.bytes(text, r.error.text);
  writer.bytes(status, r.status);
  writer.bytes(value, r.value);
  writer.bytes(body, r.body);
  if (r.page) {
    const TableWriter::Link list = writer.vector(items, r.page->items.size());
    for (size_t i = 0; i < r.page->items.size(); ++i) put(writer, list[i], r.page->items[i]);
    writer.bytes(cursor, r.page->cursor);
  }
  if (r.route) put(writer, route, *r.route);
  if (writer.view().size() <= codec::kFrameBytesMax || !r.ok()) return as_bytes(writer.view());
  return encode(
      Response{.error = {ErrorCode::kTooLarge, "the reply exceeds the size limit; request less"}},
      id, watermark, writer);
}

}  // namespace kahuna::node
