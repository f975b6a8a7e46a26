// KeyValuer: keys, many at once, lists of them, and scripts.
#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/method.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Entry;
using compat::Operations;
using compat::Type;

// Replies in a stream stay well below the 4 MiB that clients take.
constexpr size_t kPageBytesMax = size_t{2} << 20;
constexpr int32_t kPageItems = 100;

template <class In>
compat::Set read_set(const Fields& request) {
  return {.key = request.text(In::kKey),
          .value = request.text(In::kValue),
          .compare_value = request.optional_text(In::kCompareValue),
          .compare_revision = request.number(In::kCompareRevision),
          .flags = static_cast<uint32_t>(request.number(In::kFlags)),
          .expires_ms = request.small(In::kExpiresMs),
          .ephemeral = is_ephemeral(request, In::kDurability),
          .within = read_within<In>(request)};
}

template <class Out, class Item>
std::string written_all(const std::vector<Entry>& entries) {
  Writer reply;
  for (const Entry& entry : entries) reply.message(Out::kItems, written<Item>(entry));
  return reply.take();
}

// An item that is no protobuf reads as one without a key, which is refused on its own.
template <class Value, class Read>
std::vector<Value> read_all(const Fields& request, Number items, Read read) {
  std::vector<Value> values;
  for (const std::string_view item : request.all(items)) values.push_back(read(Fields(item)));
  return values;
}

std::string set(Suspend s, Operations& operations, const Fields& request) {
  return written<pb::TrySetKeyValueResponse>(
      operations.set(s, read_set<pb::TrySetKeyValueRequest>(request)));
}

std::string extend(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::TryExtendKeyValueRequest;
  return written<pb::TryExtendKeyValueResponse>(
      operations.extend(s, read_key<In>(request), request.small(In::kExpiresMs)));
}

std::string remove(Suspend s, Operations& operations, const Fields& request) {
  return written<pb::TryDeleteKeyValueResponse>(
      operations.remove(s, read_key<pb::TryDeleteKeyValueRequest>(request)));
}

std::string get(Suspend s, Operations& operations, const Fields& request) {
  return written<pb::TryGetKeyValueResponse>(
      operations.get(s, read_read<pb::TryGetKeyValueRequest>(request)));
}

std::string exists(Suspend s, Operations& operations, const Fields& request) {
  return written<pb::TryExistsKeyValueResponse>(
      operations.exists(s, read_read<pb::TryExistsKeyValueRequest>(request)));
}

std::string set_many(Suspend s, Operations& operations, const Fields& request) {
  const auto all = read_all<compat::Set>(request, pb::TrySetManyKeyValueRequest::kItems,
                                         read_set<pb::TrySetManyKeyValueRequestItem>);
  return written_all<pb::TrySetManyKeyValueResponse, pb::TrySetManyKeyValueResponseItem>(
      operations.set_many(s, all));
}

std::string remove_many(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::TryDeleteManyKeyValueRequest;
  const compat::SessionRef shared = read_within<In>(request);
  const auto all = read_all<compat::Key>(request, In::kItems, [&](const Fields& item) {
    compat::Key key = read_key<pb::TryDeleteManyKeyValueRequestItem>(item);
    key.within.coordinator_key = shared.coordinator_key;
    key.within.operation_high = shared.operation_high;
    key.within.operation_low = shared.operation_low;
    return key;
  });
  return written_all<pb::TryDeleteManyKeyValueResponse, pb::TryDeleteManyKeyValueResponseItem>(
      operations.remove_many(s, all));
}

template <class In>
std::vector<compat::Read> read_reads(const Fields& request) {
  return read_all<compat::Read>(request, In::kItems, [&](const Fields& item) {
    compat::Read read = read_read<pb::TryManyValuesRequestItem>(item);
    read.at = read_moment(request, In::kReadTimestampNode);
    read.within.session = read_moment(request, In::kTransactionIdNode);
    return read;
  });
}

std::string get_many(Suspend s, Operations& operations, const Fields& request) {
  return written_all<pb::TryGetManyValuesResponse, pb::TryGetManyValuesResponseItem>(
      operations.get_many(s, read_reads<pb::TryGetManyValuesRequest>(request)));
}

std::string exists_many(Suspend s, Operations& operations, const Fields& request) {
  return written_all<pb::TryExistsManyValuesResponse, pb::TryExistsManyValuesResponseItem>(
      operations.exists_many(s, read_reads<pb::TryExistsManyValuesRequest>(request)));
}

template <class Out>
std::string written_page(const compat::Page& page) {
  Writer reply;
  reply.number(Out::kType, number_of(page.type));
  for (const Entry& item : page.items)
    reply.message(Out::kItems, written<pb::KeyValueByPrefixItemResponse>(item));
  if constexpr (requires { Out::kNextCursor; })
    reply.optional_text(Out::kNextCursor, page.cursor).number(Out::kHasMore, page.has_more);
  return reply.take();
}

std::string bucket(Suspend s, Operations& operations, const Fields& request) {
  return written_page<pb::GetByBucketResponse>(
      operations.bucket(s, read_read<pb::GetByBucketRequest>(request)));
}

std::string scan(Suspend s, Operations& operations, const Fields& request) {
  return written_page<pb::ScanAllByPrefixResponse>(
      operations.prefix(s, read_read<pb::ScanAllByPrefixRequest>(request)));
}

compat::Range read_range(const Fields& request) {
  using In = pb::GetByRangeRequest;
  return {.bounds = read_bounds<In>(request),
          .limit = request.small(In::kLimit),
          .at = read_moment(request, In::kReadTimestampNode),
          .ephemeral = is_ephemeral(request, In::kDurability),
          .within = read_within<In>(request)};
}

std::string range(Suspend s, Operations& operations, const Fields& request) {
  return written_page<pb::GetByRangeResponse>(operations.range(s, read_range(request)));
}

// A page of large values goes out as several.
std::vector<std::string> next_range_page(Suspend s, Operations& operations, const Fields& request,
                                         std::optional<std::string>& cursor) {
  compat::Range range = read_range(request);
  if (range.limit <= 0) range.limit = kPageItems;
  range.cursor = cursor;
  compat::Page page = operations.range(s, range);
  cursor = page.type == Type::kGot && page.has_more ? page.cursor : std::nullopt;
  std::vector<std::string> replies;
  compat::Page part{.type = page.type, .has_more = true};
  size_t bytes = 0;
  for (Entry& item : page.items) {
    const size_t size = item.key.size() + (item.value ? item.value->size() : 0);
    if (bytes > 0 && bytes + size > kPageBytesMax) {
      replies.push_back(written_page<pb::GetByRangePageResponse>(part));
      part.items.clear();
      bytes = 0;
    }
    bytes += size;
    part.items.push_back(std::move(item));
  }
  part.cursor = page.cursor;
  part.has_more = page.has_more;
  replies.push_back(written_page<pb::GetByRangePageResponse>(part));
  return replies;
}

std::string run_script(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::TryExecuteTransactionScriptRequest;
  using Out = pb::TryExecuteTransactionScriptResponse;
  compat::Script script;
  if (!request.bytes(In::kScript).empty()) script.text = request.text(In::kScript);
  for (const std::string_view bytes : request.all(In::kParameters)) {
    const Fields parameter(bytes);
    script.parameters.emplace_back(parameter.text(pb::KeyValueParameter::kKey),
                                   parameter.text(pb::KeyValueParameter::kValue));
  }
  const compat::ScriptReply result = operations.run(s, script);
  Writer reply;
  reply.number(Out::kType, number_of(result.type)).text(Out::kReason, result.reason);
  for (size_t i = 0; i < result.items.size(); ++i) {
    Entry item = result.items[i];
    if (i < result.computed.size() && result.computed[i]) item.revision = -1;
    reply.message(Out::kValues, written<pb::TryExecuteTransactionResponseValue>(item));
  }
  return reply.take();
}

constexpr Method kKeyMethods[] = {
    {"TrySetKeyValue", set, {BatchType::kTrySetKeyValue, Envelope::kTrySetKeyValue}},
    {"TrySetManyKeyValue",
     set_many,
     {BatchType::kTrySetManyKeyValue, Envelope::kTrySetManyKeyValue, 0}},
    {"TryExtendKeyValue", extend, {BatchType::kTryExtendKeyValue, Envelope::kTryExtendKeyValue}},
    {"TryDeleteKeyValue", remove, {BatchType::kTryDeleteKeyValue, Envelope::kTryDeleteKeyValue}},
    {"TryGetKeyValue", get, {BatchType::kTryGetKeyValue, Envelope::kTryGetKeyValue}},
    {"TryExistsKeyValue", exists, {BatchType::kTryExistsKeyValue, Envelope::kTryExistsKeyValue}},
    {"TryExecuteTransactionScript",
     run_script,
     {BatchType::kTryExecuteTransactionScript, Envelope::kTryExecuteTransactionScript}},
    {"GetByBucket", bucket, {BatchType::kTryGetByBucket, Envelope::kGetByBucket}},
    {"ScanAllByPrefix",
     scan,
     {BatchType::kTryScanByPrefix, Envelope::kScanByPrefix, pb::ScanAllByPrefixResponse::kType}},
    {"TryDeleteManyKeyValue",
     remove_many,
     {BatchType::kTryDeleteManyKeyValue, Envelope::kTryDeleteManyKeyValue, 0}},
    {"TryGetManyValues", get_many},
    {"TryExistsManyValues", exists_many},
    {"GetByRange", range},
    {.name = "GetByRangeStream", .next_page = next_range_page},
};

}  // namespace

std::span<const Method> key_methods() {
  return kKeyMethods;
}

}  // namespace kahuna::gateway::grpc
