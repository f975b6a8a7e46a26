#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/gateway/compat/session_client.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/text/encoding.h"
#include "kahuna/txn/attempt.h"
#include "kahuna/txn/due_keys.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::compat {
namespace {

using node::Request;
using node::Response;

constexpr uint32_t kPageMax = 1000;             // keys of one request
constexpr size_t kBytesMax = size_t{64} << 20;  // of keys and values in one reply

struct Wanted {
  std::string bucket;
  Span span;
  size_t count = SIZE_MAX;
  Timestamp at = kLatest;  // kFresh: a new snapshot, which the result names
  bool ephemeral = false;
  bool with_own = false;  // the key with the bucket's name is read at the same snapshot afterwards
};
struct Found {
  std::vector<Entry> entries;
  Timestamp at;
};

Entry entry_of(const Cluster& cluster, partition::ScanItem&& item, bool ephemeral) {
  return {.key = std::move(item.key),
          .type = Type::kGot,
          .value = std::move(item.record.value),
          .revision = item.record.revision.value(),
          .expires = cluster.expiry(item.ttl_ms),
          .modified = moment_of(item.record.version),
          .ephemeral = ephemeral};
}

// All pages are one read-only transaction.
Result<Found> find_now(Cluster& cluster, Suspend s, const Wanted& wanted, const Span& span) {
  SessionClient client(cluster, cluster.next_operation(), /*ephemeral=*/false);
  client.charge = s.charge();
  const size_t charged = client.charge ? client.charge->bytes() : 0;
  const Time deadline = cluster.deadline();
  for (txn::Restart restart; cluster.host.clock->now() < deadline;) {
    if (client.charge) client.charge->set(charged);  // the last attempt's pages are gone
    txn::Attempt attempt(client, {}, {}, std::move(restart));
    const size_t limit = wanted.count == SIZE_MAX ? 0 : wanted.count;
    auto items = attempt.scan(
        s, wanted.bucket,
        {.from = span.from, .to = span.to, .limit = limit, .bytes = kBytesMax, .is_exact = true});
    if (!items) return fail(std::move(items.error()));
    if (wanted.with_own) RETURN_IF_ERROR(attempt.look(s, wanted.bucket));
    ASSIGN_OR_RETURN(const auto committed, attempt.commit(s));
    restart = attempt.restart();
    if (!committed) continue;
    Found found{.at = committed->version};
    for (txn::Item& item : *items)
      found.entries.push_back(listed_entry(cluster, std::move(item), /*ephemeral=*/false));
    return found;
  }
  return fail(ErrorCode::kTimeout, "the bucket changed during each attempt to read it");
}

// All pages show one snapshot, but for those of ephemeral keys.
Result<Found> find(Cluster& cluster, Suspend s, const Wanted& wanted) {
  Found found{.at = wanted.at};
  const Span span = inside(wanted.bucket, wanted.span);
  if (span.is_empty()) return found;
  if (wanted.at == kFresh) return find_now(cluster, s, wanted, span);
  size_t bytes = 0;
  for (std::string cursor; found.entries.size() < wanted.count;) {
    Request request;
    request.command.kind = partition::kRange;
    request.command.key = wanted.bucket;
    request.command.body = make_body([&](auto& builder) {
      const auto from = bytes_in(builder, span.from), to = bytes_in(builder, span.to);
      return keys::CreateRange(builder, from, to);
    });
    request.cursor = std::move(cursor);
    request.limit =
        static_cast<uint32_t>(std::min<size_t>(wanted.count - found.entries.size(), kPageMax));
    request.at = found.at;
    request.ephemeral = wanted.ephemeral;
    Response response = cluster.call(s, std::move(request));
    if (!response.ok()) return fail(std::move(response.error));
    if (!response.page) break;
    for (partition::ScanItem& item : response.page->items) {
      bytes += item.key.size() + item.record.value.size();
      found.entries.push_back(entry_of(cluster, std::move(item), wanted.ephemeral));
    }
    if (bytes > kBytesMax)
      return fail(ErrorCode::kTooLarge, "the keys and their values have more than 64 MiB");
    cursor = std::move(response.page->cursor);
    if (cursor.empty()) break;
  }
  return found;
}

Page failed(const Error& error) {
  return {.type = type_of(error, /*writes=*/false),
          .is_too_large = error.code == ErrorCode::kTooLarge,
          .cause = error.reason};
}

constexpr std::string_view kCursorPrefix = "k1";

}  // namespace

Entry listed_entry(const Cluster& cluster, txn::Item item, bool ephemeral) {
  return {.key = std::move(item.key),
          .value = std::move(item.value.value),
          .revision = item.value.revision.value(),
          .expires = cluster.expiry(static_cast<uint64_t>(item.ttl.millis())),
          .modified = moment_of(item.value.version),
          .ephemeral = ephemeral};
}

// The prefix, then the snapshot and the key in hexadecimal.
std::string write_cursor(const Cursor& cursor) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8)
    bytes += static_cast<char>(cursor.at.value() >> shift);
  return std::string(kCursorPrefix) + text::to_hex(bytes + cursor.last);
}

std::optional<Cursor> read_cursor(std::string_view text) {
  constexpr size_t kTimeBytes = 8;
  if (!text.starts_with(kCursorPrefix)) return std::nullopt;
  const std::string bytes = text::from_hex(text.substr(kCursorPrefix.size())).value_or("");
  if (bytes.size() <= kTimeBytes) return std::nullopt;
  uint64_t at = 0;
  for (size_t i = 0; i < kTimeBytes; ++i) at = at << 8 | static_cast<uint8_t>(bytes[i]);
  return Cursor{Timestamp(at), bytes.substr(kTimeBytes)};
}

Span span_of(const Bounds& bounds) {
  Span span;
  const auto behind = [](const std::string& key) { return key + '\0'; };
  if (bounds.start && !bounds.start->empty())
    span.from = bounds.start_inclusive ? *bounds.start : behind(*bounds.start);
  if (bounds.end && !bounds.end->empty())
    span.to = bounds.end_inclusive ? behind(*bounds.end) : *bounds.end;
  return span;
}

Span inside(const std::string& bucket, Span span) {
  const std::string first = bucket + "/", behind = bucket + "0";
  if (span.from < first) span.from.clear();
  if (span.to >= behind) span.to.clear();
  const bool is_outside = span.from >= behind || (!span.to.empty() && span.to <= first);
  return is_outside ? Span{behind, behind} : span;
}

Page list_bucket(Cluster& cluster, Suspend s, const Read& bucket) {
  const std::string name = bucket_of(bucket.key);
  if (name.empty()) return {.type = Type::kInvalidInput};
  const auto at = bucket.ephemeral ? kLatest : cluster.snapshot_at(s, bucket.at);
  if (!at) return failed(at.error());
  Wanted wanted{.bucket = name, .at = *at, .ephemeral = bucket.ephemeral};
  if (*at == kLatest && !bucket.ephemeral) wanted.at = kFresh;
  auto found = find(cluster, s, wanted);
  if (!found) return failed(found.error());
  return {.items = std::move(found->entries)};
}

Page list_range(Cluster& cluster, Suspend s, const Range& range) {
  const std::string bucket = bucket_of(range.bounds.prefix);
  if (bucket.empty() || range.limit < 0) return {.type = Type::kInvalidInput};
  Wanted wanted{.bucket = bucket,
                .span = span_of(range.bounds),
                .count = static_cast<size_t>(range.limit) + 1,  // is there more?
                .ephemeral = range.ephemeral};
  if (range.cursor && !range.cursor->empty()) {
    const auto cursor = read_cursor(*range.cursor);
    if (!cursor) return {.type = Type::kInvalidInput};
    wanted.at = cursor->at;
    wanted.span.from = std::max(wanted.span.from, cursor->last + '\0');
  } else if (!range.ephemeral) {
    const auto at = cluster.snapshot_at(s, range.at);
    if (!at) return failed(at.error());
    wanted.at = *at == kLatest ? kFresh : *at;
  }
  if (wanted.span.is_empty()) return {};
  Page page;
  // A prefix without its '/' names a key of its own, too, which comes before those of the bucket.
  wanted.with_own = !range.bounds.prefix.ends_with('/') && bucket >= wanted.span.from &&
                    (wanted.span.to.empty() || bucket < wanted.span.to);
  auto found = find(cluster, s, wanted);
  if (!found) return failed(found.error());
  if (wanted.with_own) {
    const bool is_past = found->at < kFresh;
    std::vector<Entry> own = read_keys(cluster, s,
                                       {{.key = bucket,
                                         .at = is_past ? moment_of(found->at) : Moment(),
                                         .ephemeral = range.ephemeral}},
                                       /*exists_only=*/false);
    if (own[0].type != Type::kGot && own[0].type != Type::kDoesNotExist)
      return {.type = own[0].type};
    if (own[0].type == Type::kGot) page.items.push_back(std::move(own[0]));
  }
  std::move(found->entries.begin(), found->entries.end(), std::back_inserter(page.items));
  const auto limit = static_cast<size_t>(range.limit);
  page.has_more = page.items.size() > limit;
  if (page.has_more) page.items.resize(limit);
  if (page.has_more && limit > 0) page.cursor = write_cursor({found->at, page.items.back().key});
  return page;
}

Page list_prefix(Cluster& cluster, Suspend s, const Read& prefix) {
  if (prefix.key.empty()) return {.type = Type::kInvalidInput};
  auto at = prefix.ephemeral ? kLatest : cluster.snapshot_at(s, prefix.at);
  const std::optional<Cursor> cursor = read_cursor(prefix.cursor.value_or(""));
  if (cursor) at = cursor->at;
  if (!at) return failed(at.error());
  const bool is_present = *at == kLatest && !prefix.ephemeral;
  Timestamp first_snapshot;
  bool has_due_keys = false;
  int rounds = 1;
  Page page;
  size_t bytes = 0;
  for (std::string from = cursor ? cursor->last : "";;) {
    Request request;
    request.command.kind = node::kListRequest;
    request.command.body = make_body([&](auto& builder) {
      const auto its = bytes_in(builder, prefix.key), begin = bytes_in(builder, from);
      return keys::CreateList(builder, its, begin, /*folders=*/false, /*counts=*/false,
                              /*names_only=*/false, /*reports_due=*/is_present);
    });
    request.limit = kPageMax;
    if (prefix.limit > 0)
      request.limit =
          static_cast<uint32_t>(std::min<size_t>(kPageMax, prefix.limit - page.items.size()));
    request.at = *at;
    request.ephemeral = prefix.ephemeral;
    const Response response = cluster.call(s, std::move(request));
    if (!response.ok()) return failed(response.error);
    const auto listing = Body<keys::Listing>::read(response.body);
    if (!listing) return {.type = Type::kErrored};
    if (*at == kLatest && is_present) at = response.version;
    if (!first_snapshot) first_snapshot = *at;
    // The pages that follow a due key only have theirs expired, and then the listing begins again.
    has_due_keys |=
        rounds < txn::kDueRoundsMax && txn::was_due_before(txn::due_mark(response), first_snapshot);
    if (has_due_keys) {
      from = view_of((*listing)->next());
      if (!from.empty()) continue;
      has_due_keys = false;
      ++rounds;
      at = kLatest;
      page = {};
      bytes = 0;
      continue;
    }
    std::vector<Read> reads;
    for (const keys::Listed* item : all((*listing)->items()))
      reads.push_back({.key = std::string(view_of(item->key())),
                       .at = prefix.ephemeral ? Moment() : moment_of(*at),
                       .ephemeral = prefix.ephemeral});
    for (Entry& entry : read_keys(cluster, s, reads, /*exists_only=*/false)) {
      if (entry.type == Type::kDoesNotExist) continue;  // an ephemeral one may be gone by now
      if (entry.type != Type::kGot)
        return {.type = entry.type, .is_too_large = entry.is_too_large, .cause = entry.cause};
      bytes += entry.key.size() + entry.value->size();
      page.items.push_back(std::move(entry));
    }
    if (bytes > kBytesMax) return {.type = Type::kInvalidInput, .is_too_large = true};
    from = view_of((*listing)->next());
    if (prefix.cursor && !from.empty()) page.cursor = write_cursor({*at, from});
    if (prefix.cursor) return page;
    if (from.empty() || (prefix.limit > 0 && page.items.size() >= prefix.limit)) return page;
  }
}

}  // namespace kahuna::gateway::compat
