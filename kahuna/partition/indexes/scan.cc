#include "kahuna/partition/indexes/scan.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/partition/format/paged_strings.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/stored_records.h"
#include "kahuna/partition/indexes/tombstones.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

constexpr size_t kScanLimitMax = 1000;
// After so many deleted keys in a row, a scan asks the names for the next live one.
constexpr size_t kDeadRunMax = 16;

// The pinned heads of a range, to be visited between the engine's rows: they are newer.
class Overlay {
 public:
  Overlay(const HeadCache& heads, const RecordScan& scan, const RecordVisitor& visit)
      : visit_(visit), descending_(scan.descending), markers_(scan.markers) {
    const PositionRange& range = scan.range;
    heads.for_each_pinned(scan.at, [&](std::string_view position, const Head& head) {
      if (position >= range.start && (range.end.empty() || position < range.end))
        heads_.emplace(position, &head);
    });
  }

  // The engine has this one next. False: the visitor wants no more.
  bool show(std::string_view position, const Head& head) {
    if (!show_before(position)) return false;
    if (heads_.empty() || next()->first != position) return pass(position, head);
    return take();
  }
  // The engine has no more.
  void finish() {
    while (!heads_.empty() && take()) continue;
  }
  // An error: a gap has ended the visit.
  Result<> take_outcome() { return std::move(outcome_); }

 private:
  using Heads = std::map<std::string_view, const Head*>;
  Heads::iterator next() { return descending_ ? std::prev(heads_.end()) : heads_.begin(); }
  bool take() {
    const auto [position, head] = *next();
    heads_.erase(next());
    return pass(position, *head);
  }
  bool pass(std::string_view position, const Head& head) {
    if (!is_history_gap(head.fields)) return visit_(position, head);
    const bool is_marked = is_marker(head.fields, head.value);
    if (is_marked && markers_ != Markers::kRefused)
      return visit_(position, markers_ == Markers::kAsStored ? head : without_value(head));
    outcome_ = refuse_gap(position, head.version, is_marked);
    return false;
  }
  bool show_before(std::string_view position) {
    while (!heads_.empty()) {
      const std::string_view other = next()->first;
      if (descending_ ? other <= position : other >= position) break;
      if (!take()) return false;
    }
    return true;
  }

  Heads heads_;
  const RecordVisitor& visit_;
  const bool descending_;
  const Markers markers_;
  Result<> outcome_;
};

// Positions of keys that begin with `prefix` (which ends in '/') and hash like its bucket.
PositionRange positions_of_prefix(std::string_view prefix) {
  std::string start = position_of(prefix);
  start.resize(start.size() - 2);  // without the terminator
  std::string end = start;
  end.back() = '/' + 1;
  return {std::move(start), std::move(end)};
}

// Collects one page.
class PageBuilder {
 public:
  PageBuilder(std::string_view prefix, const ScanRequest& request)
      : prefix_(prefix), request_(request) {}

  // False when the page is full and this candidate belongs to the next one.
  bool offer(std::string_view position, const Head& head) {
    if (page_.items.size() == request_.limit || bytes_ > kScanBytesMax ||
        looked_at_ == kScanRowsMax) {
      SOMETIMES(partition_scan_has_cursor);
      page_.cursor = last_key_;
      return false;
    }
    ++looked_at_;
    dead_run_ = head.alive ? 0 : dead_run_ + 1;
    if (head.version.value() % 2 == 1) page_.drawn = std::max(page_.drawn, head.version);
    last_key_ = key_of(position);
    // Nested buckets share the prefix only when their hashes collide.
    const bool inside =
        last_key_.starts_with(prefix_) && last_key_.find('/', prefix_.size()) == std::string::npos;
    if (!inside || !head.alive) return true;
    ++page_.count;
    if (request_.only == ScanRequest::Only::kCount) return true;
    const bool with_value = request_.only == ScanRequest::Only::kAll;
    bytes_ += last_key_.size() + (with_value ? joined_bytes(head.value) : 0);
    page_.items.push_back({last_key_, record_of(head)});
    if (!with_value) page_.items.back().record.value.clear();
    return true;
  }
  // Keys were counted or skipped without a look at their records.
  void pass(uint64_t count, Timestamp drawn) {
    page_.count += count;
    page_.drawn = std::max(page_.drawn, drawn);
    dead_run_ = 0;
  }
  bool only_counts() const { return request_.only == ScanRequest::Only::kCount; }
  bool is_full() const { return !page_.cursor.empty(); }
  size_t dead_run() const { return dead_run_; }
  void look_further() { looked_at_ = 0; }
  ScanPage take() {
    return std::move(page_);
  }

 private:
  std::string_view prefix_;
  const ScanRequest& request_;
  size_t bytes_ = 0, looked_at_ = 0, dead_run_ = 0;
  std::string last_key_;
  ScanPage page_;
};

Result<> visit_without_pages(engine::Engine& engine, const HeadCache& heads, RecordScan scan,
                             const RecordVisitor& visit) {
  scan.skips_pages = false;
  for (std::string pages;; pages.clear()) {
    RETURN_IF_ERROR(visit_records(engine, heads, scan, [&](std::string_view at, const Head& head) {
      const size_t owner = owner_bytes_of_page(at);
      if (owner > 0) pages = at.substr(0, owner);
      return owner == 0 && visit(at, head);
    }));
    if (pages.empty()) return {};
    SOMETIMES(scan_skips_pages);
    if (!scan.descending) ++pages.back();
    (scan.descending ? scan.range.end : scan.range.start) = pages;
    if (!scan.range.end.empty() && scan.range.start >= scan.range.end) return {};
  }
}

// Offers the records of the range to the page, and skips long runs of deleted keys.
Result<> fill_page(engine::Engine& engine, const HeadCache& heads, Derived& derived,
                   RecordScan scan, PageBuilder& page) {
  scan.skips_pages = true;
  if (page.only_counts()) scan.markers = Markers::kWithoutValue;
  const bool may_skip = derived.has_all_names() && !scan.descending;
  const std::string space(space_start(scan.range.start));
  for (std::string last; scan.range.start < scan.range.end; last.clear()) {
    const size_t run_max = FAULT_POINT(scan_skips_short_runs) ? 1 : kDeadRunMax;
    const auto offer = [&](std::string_view position, const Head& head) {
      if (!page.offer(position, head)) return false;
      if (may_skip && page.dead_run() >= run_max) last = position;
      return last.empty();
    };
    // The names are quicker than the chunks, unless an old snapshot needs the dead ones.
    Gaps::Run skipped;
    const TombstoneSkipper skipper{engine, heads, derived, scan.at};
    RETURN_IF_ERROR(may_skip && scan.at >= derived.names.floor()
                        ? visit_records(engine, heads, scan, offer)
                        : skipper.visit_chunks(scan, offer, skipped));
    if (skipped.dead > 0) page.pass(0, derived.names.newest_drawn(scan.at));
    if (last.empty()) break;
    SOMETIMES(scan_skips_deleted_keys);
    last.back() = '\2';
    ASSIGN_OR_RETURN(const Names::Found found,
                     derived.names.find({.from = std::string(name_in(last)),
                                         .to = std::string(name_in(scan.range.end)),
                                         .at = scan.at,
                                         .space_start = space}));
    page.pass(0, derived.names.newest_drawn(scan.at));
    if (found.keys.empty() && !found.next) break;
    const std::string_view next = found.keys.empty() ? std::string_view(*found.next) : name_in(found.keys[0].position);
    scan.range.start = space + std::string(next);
  }
  return {};
}

}  // namespace

Result<PositionRange> scanned_range(const ScanRequest& request) {
  const std::string prefix = std::string(request.bucket) + "/";
  const auto belongs = [&](std::string_view key) { return key.empty() || key.starts_with(prefix); };
  if (!belongs(request.cursor))
    return fail(ErrorCode::kInvalid, "the cursor belongs to another bucket");
  if (!belongs(request.from) || !belongs(request.to))
    return fail(ErrorCode::kInvalid, "the bounds of a scan are whole keys of its bucket, such as BUCKET/a");
  PositionRange range = positions_of_prefix(prefix);
  if (!request.to.empty()) range.end = position_in(request.bucket, request.to);
  if (!request.from.empty()) range.start = position_in(request.bucket, request.from);
  if (request.start > range.start) range.start = request.start;
  if (!request.end.empty() && request.end < range.end) range.end = request.end;
  if (request.cursor.empty()) return range;
  const std::string last = position_in(request.bucket, request.cursor);
  if (request.descending)
    range.end = std::min(range.end, last);
  else
    range.start = std::max(range.start, last + std::string("\x00\x02", 2));
  return range;
}

Head head_of(const RecordRow& record) {
  return {.alive = !record.tombstone,
          .revision = record.revision,
          .version = record.version,
          .fields = record.fields,
          .created = record.created,
          .value = record.value};
}

Head without_value(const Head& marker) {
  return {.alive = true, .revision = marker.revision, .version = marker.version};
}

Record record_of(const Head& head) {
  return {.value = std::string(head.value),
          .revision = head.revision,
          .stamp = Watermark(head.version.value()),
          .version = head.version,
          .fields = head.fields,
          .created = head.created};
}

Result<> visit_records(engine::Engine& engine, const HeadCache& heads, const RecordScan& scan,
                       const RecordVisitor& visit) {
  if (scan.skips_pages) return visit_without_pages(engine, heads, scan, visit);
  Overlay overlay(heads, scan, visit);
  ASSIGN_OR_RETURN(const bool is_whole,
                   visit_stored_records(engine, scan, [&](std::string_view at, const Head& head) {
                     return overlay.show(at, head);
                   }));
  if (is_whole) overlay.finish();
  return overlay.take_outcome();
}

Result<> visit_live_records(engine::Engine& engine, const HeadCache& heads, Gaps& gaps,
                            const PositionRange& range, const RecordVisitor& visit) {
  return gaps.scan(range, [&](const PositionRange& part, Gaps::Run& run) -> Result<bool> {
    bool goes_on = true;
    const auto take = [&](std::string_view position, const Head& head) {
      if (!head.alive) return ++run.dead, true;
      gaps.end_run(run, position);
      return goes_on = visit(position, head);
    };
    RETURN_IF_ERROR(visit_records(engine, heads, {.range = part}, take));
    return goes_on;
  });
}

Result<ScanPage> scan_bucket(engine::Engine& engine, const HeadCache& heads, Derived& derived,
                             const Descriptor& descriptor, const ScanRequest& request) {
  if (request.limit < 1 || request.limit > kScanLimitMax)
    return fail(ErrorCode::kInvalid, "the limit of a scan is 1 to 1000");
  const std::string prefix = std::string(request.bucket) + "/";
  ASSIGN_OR_RETURN(PositionRange range, scanned_range(request));
  // The product's own keys lie in no bucket.
  if (range.start >= range.end || range.start < user_positions()) return ScanPage{};
  if (!descriptor.covers(range))
    return fail(ErrorCode::kWrongPartition, "the bucket belongs to another partition");

  PageBuilder page(prefix, request);
  // A count reads only the records before and behind the whole chunks.
  const bool adds_chunks = request.only == ScanRequest::Only::kCount && !request.descending &&
                           request.at >= derived.names.floor() && is_listed(range.start);
  if (const auto sum = adds_chunks ? derived.counts.sum(range, descriptor.end) : std::nullopt) {
    SOMETIMES(scan_adds_up_chunks);
    RETURN_IF_ERROR(fill_page(engine, heads, derived,
                              {.range = {range.start, sum->range.start}, .at = request.at}, page));
    if (page.is_full()) return page.take();
    page.pass(sum->keys - derived.names.growth_since(sum->range, request.at),
              derived.names.newest_drawn(request.at));
    page.look_further();
    range.start = sum->range.end;
  }
  RETURN_IF_ERROR(fill_page(
      engine, heads, derived,
      {.range = std::move(range), .at = request.at, .descending = request.descending}, page));
  return page.take();
}

}  // namespace kahuna::partition
