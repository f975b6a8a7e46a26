#include "kahuna/node/operations/usage_walk.h"

#include <algorithm>
#include <map>

#include "kahuna/partition/state/keyspaces.h"

namespace kahuna::node {
namespace {

using partition::UsagePage;
using partition::UsageQuery;
using partition::UsageRow;

// A walk leaves room for the requests of clients.
constexpr size_t kWalkersMax = 4, kMeasuredAtOnce = 64;

std::vector<partition::PositionRange> user_ranges(const Service& service) {
  std::vector<partition::PositionRange> ranges;
  for (const partition::Descriptor& each : *service.view().map())
    if (each.id != kMetaPartition) ranges.push_back({each.start, each.end});
  return ranges;
}

Result<std::vector<UsagePage>> read_pages(Suspend s, const UsageWalk& walk, const UsageQuery& query,
                                          std::span<const partition::PositionRange> ranges) {
  std::vector<Request> requests;
  for (const partition::PositionRange& range : ranges)
    requests.push_back(usage_request(query, range));
  std::vector<UsagePage> pages;
  for (Response& response : walk.router.call_all(s, std::move(requests), walk.deadline)) {
    if (!response.ok()) return fail(std::move(response.error));
    ASSIGN_OR_RETURN(pages.emplace_back(), partition::decode_usage_page(response.body));
  }
  return pages;
}

class RowSums {
 public:
  void add(UsageRow row) {
    Rows& rows = rows_[row.kind];
    const auto [sum, is_new] = rows.try_emplace(row.name, row);
    if (!is_new)
      for (const auto field : {&UsageRow::keys, &UsageRow::bytes, &UsageRow::granted_ms,
                               &UsageRow::left_ms, &UsageRow::history_bytes})
        sum->second.*field += row.*field;
    const size_t most =
        row.kind == UsageRow::Kind::kKey ? partition::kUsageKeysMax : UsageWalk::kRowsMax;
    if (row.kind != UsageRow::Kind::kPrefix && rows.size() > most)
      rows.erase(std::prev(rows.end()));
    if (rows.size() > 2 * UsageWalk::kRowsMax) fold_small_prefixes();
  }

  std::vector<UsageRow> take() {
    fold_small_prefixes();
    std::vector<UsageRow> all;
    for (auto& [kind, rows] : rows_)
      for (auto& [name, row] : rows) all.push_back(std::move(row));
    return all;
  }

 private:
  using Rows = std::map<std::string, UsageRow>;

  void fold_small_prefixes() {
    Rows& prefixes = rows_[UsageRow::Kind::kPrefix];
    if (prefixes.size() <= UsageWalk::kRowsMax) return;
    std::vector<Rows::iterator> by_size;
    for (auto each = prefixes.begin(); each != prefixes.end(); ++each) by_size.push_back(each);
    std::ranges::stable_sort(by_size, std::greater(), [](auto each) {
      return each->second.bytes + each->second.history_bytes;
    });
    UsageRow& others = rows_[UsageRow::Kind::kOtherPrefixes][""];
    others.kind = UsageRow::Kind::kOtherPrefixes;
    for (const auto each : std::span(by_size).subspan(UsageWalk::kRowsMax)) {
      others.keys += each->second.keys;
      others.bytes += each->second.bytes;
      others.history_bytes += each->second.history_bytes;
      prefixes.erase(each);
    }
  }

  std::map<UsageRow::Kind, Rows> rows_;
};

}  // namespace

Request usage_request(UsageQuery query, partition::PositionRange range) {
  query.from = std::move(range.start);
  query.to = std::move(range.end);
  return {.command = {.kind = partition::kUsage, .key = "usage", .body = encode(query)},
          .own = true};
}

Result<std::vector<UsageRow>> UsageWalk::rows(Suspend s, UsageQuery query) const {
  RowSums sums;
  std::vector<partition::PositionRange> left = user_ranges(service);
  while (!left.empty()) {
    const std::span some = std::span(left).last(std::min(left.size(), kWalkersMax));
    ASSIGN_OR_RETURN(std::vector<UsagePage> pages, read_pages(s, *this, query, some));
    for (size_t i = 0; i < pages.size(); ++i) {
      some[i].start = pages[i].next;
      for (UsageRow& row : pages[i].rows)
        if (row.kind != UsageRow::Kind::kLease || row.name > query.after) sums.add(std::move(row));
    }
    std::erase_if(left, [](const auto& range) {
      return range.start.empty() || (!range.end.empty() && range.start >= range.end);
    });
    s.yield();
  }
  return sums.take();
}

Result<std::vector<UsageRow>> UsageWalk::try_prefixes(Suspend s, const UsageQuery& query) const {
  std::vector<UsageRow> sums(query.prefixes.size());
  const std::vector<partition::PositionRange> ranges = user_ranges(service);
  bool is_complete = true;
  for (size_t first = 0; first < ranges.size() && !sums.empty(); first += kMeasuredAtOnce) {
    const std::span some =
        std::span(ranges).subspan(first, std::min(kMeasuredAtOnce, ranges.size() - first));
    ASSIGN_OR_RETURN(const std::vector<UsagePage> pages, read_pages(s, *this, query, some));
    for (size_t i = 0; i < pages.size(); ++i) {
      const UsagePage& page = pages[i];
      is_complete = is_complete && page.from == some[i].start && page.next == some[i].end &&
                    page.rows.size() == sums.size();
      for (size_t row = 0; is_complete && row < sums.size(); ++row) {
        sums[row].keys += page.rows[row].keys;
        sums[row].bytes += page.rows[row].bytes;
        sums[row].history_bytes += page.rows[row].history_bytes;
      }
    }
  }
  if (!is_complete) return fail(ErrorCode::kUnavailable, "the partitions still count their keys");
  return sums;
}

Result<keyspace::Status> UsageWalk::keyspace_status(Suspend s, const std::string& name) const {
  const keyspace::Request status{.what = keyspace::Request::What::kStatus};
  Response response = router.call(s,
                                  {.command = {.kind = partition::kKeyspaceRead,
                                               .key = std::string(keyspace::kNamePrefix) + name,
                                               .body = keyspace::encode(status)}},
                                  deadline);
  if (!response.ok()) return fail(std::move(response.error));
  return keyspace::decode_reply(response.body).value_or(keyspace::Reply()).status;
}

}  // namespace kahuna::node
