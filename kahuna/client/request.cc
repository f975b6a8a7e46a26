#include "kahuna/client/request.h"

#include "schemas/tables.h"

namespace kahuna::client {

using Bytes = flatbuffers::Vector<uint8_t>;

namespace {

constexpr uint64_t kTtlMsMax = uint64_t{1} << 42;  // beyond 100 years
constexpr uint8_t kIfExists = 1, kIfAbsent = 2, kIfValue = 4, kIfRevision = 8, kInspects = 32;

flatbuffers::Offset<Bytes> put_bytes(flatbuffers::FlatBufferBuilder& builder,
                                     std::string_view text) {
  if (text.empty()) return 0;
  return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
}

uint8_t flags_of(const SetOptions& options) {
  return static_cast<uint8_t>(
      (options.if_exists ? kIfExists : 0) | (options.if_absent ? kIfAbsent : 0) |
      (options.if_value ? kIfValue : 0) | (options.if_revision ? kIfRevision : 0));
}

WriteReply write_reply(const wire::Response& response) {
  return WriteReply{.done = response.outcome() == wire::Outcome::Done,
                    .revision = Revision(response.revision()),
                    .stamp = Watermark(response.stamp()),
                    .replayed = response.replayed(),
                    .version = Timestamp(response.version())};
}

std::optional<Value> value(const wire::Response& response) {
  if (response.outcome() != wire::Outcome::Found) return std::nullopt;
  return Value{.value = text_of(response.value()),
               .revision = Revision(response.revision()),
               .stamp = Watermark(response.stamp()),
               .version = Timestamp(response.version())};
}

Page page(const wire::Response& response) {
  Page page;
  page.cursor = text_of(response.cursor());
  if (!response.items()) return page;
  page.items.reserve(response.items()->size());
  for (const wire::Item* item : *response.items()) {
    page.items.push_back(Item{.key = text_of(item->key()),
                              .value = Value{.value = text_of(item->value()),
                                             .revision = Revision(item->revision()),
                                             .stamp = Watermark(item->stamp()),
                                             .version = Timestamp(item->version())},
                              .ttl = Duration::millis(static_cast<int64_t>(
                                  std::min<uint64_t>(item->ttl_ms(), kTtlMsMax))),
                              .identity = item->identity(),
                              .lease = item->lease()});
  }
  return page;
}

Reply reply(const wire::Response& response) {
  return Reply{.done = response.outcome() == wire::Outcome::Done ||
                       response.outcome() == wire::Outcome::Found,
               .revision = Revision(response.revision()),
               .stamp = Watermark(response.stamp()),
               .replayed = response.replayed(),
               .value = text_of(response.value()),
               .body = text_of(response.body()),
               .version = Timestamp(response.version()),
               .page = page(response),
               .at = Timestamp(response.at()),
               .uncertain = response.uncertain(),
               .queued = txn::Queued{response.queued()},
               .age = Timestamp(response.age()),
               .is_expired = response.expired()};
}

}  // namespace

// Status and the like are not of either half.
static wire::RequestKind ephemeral_kind(const Operation& operation) {
  const auto kind = static_cast<uint8_t>(operation.kind);
  const bool concerns_keys = kind <= static_cast<uint8_t>(wire::RequestKind::Scan) || kind >= 16 ||
                             operation.kind == wire::RequestKind::List ||
                             operation.kind == wire::RequestKind::Watch;
  return wire::RequestKind(concerns_keys ? kind | 128 : kind);
}

ByteView encode_request(flatbuffers::FlatBufferBuilder& builder, const Operation& operation,
                        uint64_t id, uint64_t client, Watermark watermark, Timestamp heard,
                        Time now, bool ephemeral, bool inspects) {
  builder.Clear();
  const auto key = put_bytes(builder, operation.key);
  const auto value = put_bytes(builder, operation.value);
  const auto cursor = put_bytes(builder, operation.cursor);
  const auto body = put_bytes(builder, operation.body);
  const auto compare = operation.options.if_value ? put_bytes(builder, *operation.options.if_value)
                                                  : flatbuffers::Offset<Bytes>();
  wire::RequestBuilder request(builder);
  request.add_id(id);
  request.add_kind(ephemeral ? ephemeral_kind(operation) : operation.kind);
  request.add_key(key);
  request.add_value(value);
  request.add_watermark(watermark.value());
  request.add_heard(heard.value());
  if (operation.at != kLatest) request.add_at(operation.at.value());
  request.add_age(operation.age.value());
  request.add_again(operation.is_in_doubt());
  // The node's waits end with the client's. Half of the margin is for work that has begun by then, and
  // the other half for the answer's way back.
  Duration left = operation.deadline.end() - now;
  if (operation.asks_a_node()) left = std::min(left, operation.copy_after);
  const Duration way_back = std::min(operation.deadline.margin(), left) / 2;
  request.add_timeout_us(static_cast<uint64_t>(std::max<int64_t>((left - way_back).micros(), 1)));
  if (left > operation.deadline.margin())
    request.add_margin_us(static_cast<uint32_t>(way_back.micros()));
  if (operation.writes()) {
    request.add_client(client);
    request.add_sequence(operation.sequence);
    request.add_birth(operation.birth->value());
    request.add_flags(flags_of(operation.options));
    request.add_compare_value(compare);
    if (operation.options.if_revision) {
      request.add_compare_revision(operation.options.if_revision->value());
    }
  } else {
    request.add_sequence(client);  // for its turns
    if (inspects) request.add_flags(kInspects);
  }
  request.add_limit(operation.limit);
  request.add_cursor(cursor);
  request.add_partition(operation.partition.value());
  request.add_body(body);
  builder.Finish(request.Finish());
  return ByteView(reinterpret_cast<const std::byte*>(builder.GetBufferPointer()),
                  builder.GetSize());
}

bool well_formed(wire::RequestKind kind, const wire::Response& response) {
  const wire::Outcome outcome = response.outcome();
  switch (kind) {
    case wire::RequestKind::Set:
      return outcome == wire::Outcome::Done || outcome == wire::Outcome::NotSet;
    case wire::RequestKind::Delete:
      return outcome == wire::Outcome::Done || outcome == wire::Outcome::NotSet ||
             outcome == wire::Outcome::NotFound;
    case wire::RequestKind::Members:
      return outcome == wire::Outcome::Done || outcome == wire::Outcome::NotSet;
    case wire::RequestKind::Get:
    case wire::RequestKind::Exists:
      return outcome == wire::Outcome::Found || outcome == wire::Outcome::NotFound;
    case wire::RequestKind::MoveLeader: return outcome == wire::Outcome::Done;
    case wire::RequestKind::Scan:
    case wire::RequestKind::Status:
    case wire::RequestKind::Scrub:
    case wire::RequestKind::Timestamp:
    case wire::RequestKind::Hold:
    case wire::RequestKind::List: return true;
    case wire::RequestKind::None: return false;
    default: break;
  }
  return outcome != wire::Outcome::None;  // its own code reads the body
}

void complete_with_response(Completion done, const wire::Response& response) {
  if (auto* write = std::get_if<Callback<void(Result<WriteReply>)>>(&done)) {
    (*write)(write_reply(response));
  } else if (auto* read = std::get_if<Callback<void(Result<std::optional<Value>>)>>(&done)) {
    (*read)(value(response));
  } else if (auto* exists = std::get_if<Callback<void(Result<ExistsReply>)>>(&done)) {
    (*exists)(ExistsReply{.exists = response.outcome() == wire::Outcome::Found,
                          .revision = Revision(response.revision())});
  } else if (auto* scan = std::get_if<Callback<void(Result<Page>)>>(&done)) {
    (*scan)(page(response));
  } else if (auto* status = std::get_if<Callback<void(Result<std::string>)>>(&done)) {
    (*status)(response.status() ? response.status()->str() : std::string());
  } else if (auto* any = std::get_if<Callback<void(Result<Reply>)>>(&done)) {
    (*any)(reply(response));
  } else if (auto* plain = std::get_if<Callback<void(Result<>)>>(&done)) {
    (*plain)({});
  }
}

}  // namespace kahuna::client
