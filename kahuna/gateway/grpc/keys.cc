// KeyValuer: keys, many at once, lists of them, and scripts.
#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/method.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Entry;
using compat::Operations;
using compat::Type;

// Replies in a stream stay well below the 4 MiB that clients take.
constexpr size_t kPageBytesMax = size_t{2} << 20;
constexpr int32_t kPageItems = 100;

constexpr EntryNumbers kWritten{.type = 2, .revision = 3, .modified = 4};
constexpr EntryNumbers kGot{
    .type = 2, .value = 3, .revision = 4, .expires = 5, .modified = 11, .state = 14};
constexpr EntryNumbers kFound{.type = 2, .revision = 3, .expires = 4, .modified = 10, .state = 13};
constexpr EntryNumbers kWrittenItem{
    .type = 2, .key = 3, .revision = 4, .modified = 5, .durability = 8};
constexpr EntryNumbers kGotItem{.type = 1,
                                .key = 2,
                                .value = 4,
                                .revision = 5,
                                .expires = 6,
                                .modified = 12,
                                .state = 15,
                                .durability = 3};
constexpr EntryNumbers kFoundItem{
    .type = 1, .key = 2, .revision = 4, .expires = 5, .modified = 11, .state = 14, .durability = 3};
constexpr EntryNumbers kScriptValue{
    .key = 1, .value = 2, .revision = 3, .expires = 4, .modified = 7};

compat::Set read_set(const Fields& request, Number operation) {
  return {.key = request.text(4),
          .value = request.text(5),
          .compare_value = request.optional_text(6),
          .compare_revision = request.number(7),
          .flags = static_cast<uint32_t>(request.number(8)),
          .expires_ms = request.small(9),
          .ephemeral = is_ephemeral(request, 10),
          .within = read_within(request, {.operation = operation})};
}

std::string written_all(const std::vector<Entry>& entries, Number items,
                        const EntryNumbers& numbers) {
  Writer reply;
  for (const Entry& entry : entries) reply.message(items, written(entry, numbers));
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
  return written(operations.set(s, read_set(request, 12)), kWritten);
}

std::string extend(Suspend s, Operations& operations, const Fields& request) {
  const compat::Key key = read_key(request, {.durability = 6, .operation = 7});
  return written(operations.extend(s, key, request.small(5)), kWritten);
}

std::string remove(Suspend s, Operations& operations, const Fields& request) {
  return written(operations.remove(s, read_key(request, {.durability = 5, .operation = 6})),
                 kWritten);
}

constexpr RequestNumbers kRead{.durability = 6, .operation = 10, .revision = 5, .at = 7};

std::string get(Suspend s, Operations& operations, const Fields& request) {
  return written(operations.get(s, read_read(request, kRead)), kGot);
}

std::string exists(Suspend s, Operations& operations, const Fields& request) {
  return written(operations.exists(s, read_read(request, kRead)), kFound);
}

std::string set_many(Suspend s, Operations& operations, const Fields& request) {
  const auto all =
      read_all<compat::Set>(request, 1, [](const Fields& item) { return read_set(item, 0); });
  return written_all(operations.set_many(s, all), 1, kWrittenItem);
}

std::string remove_many(Suspend s, Operations& operations, const Fields& request) {
  const compat::SessionRef shared = read_within(request, {.session = 0, .operation = 2});
  const auto all = read_all<compat::Key>(request, 1, [&](const Fields& item) {
    compat::Key key = read_key(item, {.durability = 5});
    key.within.coordinator_key = shared.coordinator_key;
    key.within.operation_high = shared.operation_high;
    key.within.operation_low = shared.operation_low;
    return key;
  });
  return written_all(operations.remove_many(s, all), 1, kWrittenItem);
}

std::vector<compat::Read> read_reads(const Fields& request) {
  return read_all<compat::Read>(request, 4, [&](const Fields& item) {
    compat::Read read = read_read(item, {.key = 1, .durability = 3, .session = 0, .revision = 2});
    read.at = read_moment(request, 5);
    read.within.session = read_moment(request, 1);
    return read;
  });
}

std::string get_many(Suspend s, Operations& operations, const Fields& request) {
  return written_all(operations.get_many(s, read_reads(request)), 2, kGotItem);
}

std::string exists_many(Suspend s, Operations& operations, const Fields& request) {
  return written_all(operations.exists_many(s, read_reads(request)), 2, kFoundItem);
}

// Where a list holds the type, the items, the cursor and whether there is more.
struct PageNumbers {
  Number type, items, cursor = 0, has_more = 0;
};
constexpr PageNumbers kBucketPage{2, 3}, kScanPage{1, 2}, kRangePage{2, 3, 4, 5},
    kStreamPage{1, 2, 3, 4};

std::string written_page(const compat::Page& page, const PageNumbers& numbers) {
  Writer reply;
  reply.number(numbers.type, number_of(page.type));
  for (const Entry& item : page.items) reply.message(numbers.items, written(item, kListedItem));
  return reply.optional_text(numbers.cursor, page.cursor)
      .number(numbers.has_more, page.has_more)
      .take();
}

std::string bucket(Suspend s, Operations& operations, const Fields& request) {
  const RequestNumbers numbers{.durability = 5, .operation = 9, .at = 6};
  return written_page(operations.bucket(s, read_read(request, numbers)), kBucketPage);
}

std::string scan(Suspend s, Operations& operations, const Fields& request) {
  const RequestNumbers numbers{.key = 1, .durability = 2, .session = 0, .at = 3};
  return written_page(operations.prefix(s, read_read(request, numbers)), kScanPage);
}

compat::Range read_range(const Fields& request) {
  return {.bounds = read_bounds(request),
          .limit = request.small(9),
          .at = read_moment(request, 10),
          .ephemeral = is_ephemeral(request, 13),
          .within = read_within(request, {.operation = 14})};
}

std::string range(Suspend s, Operations& operations, const Fields& request) {
  return written_page(operations.range(s, read_range(request)), kRangePage);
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
      replies.push_back(written_page(part, kStreamPage));
      part.items.clear();
      bytes = 0;
    }
    bytes += size;
    part.items.push_back(std::move(item));
  }
  part.cursor = page.cursor;
  part.has_more = page.has_more;
  replies.push_back(written_page(part, kStreamPage));
  return replies;
}

std::string run_script(Suspend s, Operations& operations, const Fields& request) {
  compat::Script script;
  if (!request.bytes(2).empty()) script.text = request.text(2);
  for (const std::string_view bytes : request.all(3)) {
    const Fields parameter(bytes);
    script.parameters.emplace_back(parameter.text(1), parameter.text(2));
  }
  const compat::ScriptReply result = operations.run(s, script);
  Writer reply;
  reply.number(2, number_of(result.type)).text(3, result.reason);
  for (size_t i = 0; i < result.items.size(); ++i) {
    Entry item = result.items[i];
    if (i < result.computed.size() && result.computed[i]) item.revision = -1;
    reply.message(4, written(item, kScriptValue));
  }
  return reply.take();
}

constexpr Method kKeyMethods[] = {
    {"TrySetKeyValue", set, {1, 3}},
    {"TrySetManyKeyValue", set_many, {2, 4, 0}},
    {"TryExtendKeyValue", extend, {3, 7}},
    {"TryDeleteKeyValue", remove, {4, 6}},
    {"TryGetKeyValue", get, {5, 5}},
    {"TryExistsKeyValue", exists, {6, 8}},
    {"TryExecuteTransactionScript", run_script, {7, 9}},
    {"GetByBucket", bucket, {9, 11}},
    {"ScanAllByPrefix", scan, {10, 12, 1}},
    {"TryDeleteManyKeyValue", remove_many, {14, 16, 0}},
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
