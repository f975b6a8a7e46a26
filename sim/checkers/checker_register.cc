#include <algorithm>
#include <map>
#include <set>
#include <string_view>

#include "sim/checkers/checker.h"
#include "sim/checkers/checker_key.h"
#include "sim/checkers/checker_order.h"
#include "sim/checkers/checker_scan.h"

namespace kahuna::sim {
namespace {

// A page must be ascending, without repetition, and inside its bucket and bounds.
bool well_formed(const History& history, OperationNumber number, const CheckerOptions& options,
                 Judgement& judgement) {
  const Operation& op = history.operations()[number];
  const SeenPage& page = history.pages()[op.page];
  std::string_view last = page.after;
  bool first = page.after.empty();
  for (const SeenItem& item : page.items) {
    std::string_view key = history.text(item.key);
    const bool may_lack = item.revision == kNoRevision && !options.requires_revisions;
    bool good = History::bucket_of(key) == history.text(op.key) && (first || key > last) &&
                (item.revision >= 0 || may_lack) && item.value != kNothing;
    if (!good) {
      judgement.finding = Finding::kViolation;
      judgement.kind = "scan";
      judgement.text = "a scan's page is out of order, or shows a key that does not belong:\n  " +
                       history.describe(number);
      return false;
    }
    last = key;
    first = false;
  }
  return true;
}

}  // namespace

Judgement check_registers(const History& history, CheckerOptions options) {
  Judgement judgement;
  std::map<std::string_view, std::vector<OperationNumber>> pages;
  for (OperationNumber i = 0; i < history.operations().size(); ++i) {
    const Operation& op = history.operations()[i];
    if (!op.is_register() || op.function != Function::kScan || !op.is_ok()) continue;
    if (!well_formed(history, i, options, judgement)) return judgement;
    pages[history.text(op.key)].push_back(i);
  }
  std::vector<KeyHistory> keys = split_by_key(history);
  std::vector<KeyVerdict> verdicts;
  verdicts.reserve(keys.size());
  std::map<std::string_view, std::vector<BucketKey>> buckets;
  std::set<std::string_view> searched_buckets;
  for (const KeyHistory& key : keys) {
    const bool is_searched = !options.requires_revisions && needs_order_search(history, key);
    verdicts.push_back(is_searched ? check_order(history, key, options)
                                   : check_key(history, key, options));
    const KeyVerdict& verdict = verdicts.back();
    judgement.checked += key.done.size() + key.doubtful.size() + key.looks.size();
    if (verdict.finding == Finding::kViolation) {
      judgement.finding = Finding::kViolation;
      judgement.kind = "linearizability";
      judgement.text = verdict.text;
      return judgement;
    }
    const std::string_view bucket = History::bucket_of(history.text(key.key));
    // An order of the whole bucket also decides a key whose own search gave up.
    if (is_searched && pages.contains(bucket)) {
      searched_buckets.insert(bucket);
      continue;
    }
    if (verdict.finding == Finding::kUndecided) {
      judgement.finding = Finding::kUndecided;
      judgement.text = verdict.text;
      ++judgement.undecided;
      continue;
    }
    if (!is_searched) buckets[bucket].push_back({key.key, &verdict});
  }
  for (const auto& [bucket, scans] : pages) {
    auto found = buckets.find(bucket);
    if (found == buckets.end()) continue;
    Judgement atomic = check_bucket(history, scans, found->second);
    judgement.undecided += atomic.undecided;
    if (atomic.finding == Finding::kViolation) return atomic;
  }
  for (const std::string_view bucket : searched_buckets) {
    Judgement atomic = check_bucket_order(history, bucket, keys, options);
    if (atomic.finding == Finding::kViolation) return atomic;
    if (atomic.finding == Finding::kOk) continue;
    judgement.finding = Finding::kUndecided;
    judgement.text = std::move(atomic.text);
    ++judgement.undecided;
  }
  return judgement;
}

}  // namespace kahuna::sim
