// Clients write and delete keys whose names lie inside and beside each other, and list them by prefix
// as they were at one time, in small pages. Versions say which keys must be in a listing.

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <memory>
#include <vector>

#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr std::array<std::string_view, 9> kNames{"t/a",     "t/a/1", "t/a/2", "t/a/b/1", "t/a-b",
                                                 "t/a-b/1", "t/b/1", "t/z",   "t-flat"};
constexpr std::array<std::string_view, 6> kPrefixes{"t", "t/", "t/a", "t/a/", "t/a/b", "t-"};
constexpr uint64_t kLimitMax = 4;

// kWrite and kDelete change a key; kScan lists the prefix in its key, and its page's `after` is the
// time that it shows; kRead reads a key.
class ListingsGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    if (draws.chance(1, 2)) {
      const bool removes = draws.chance(2, 5);
      return write(std::string(kNames[draws.below(kNames.size())]), arrival, removes);
    }
    const std::string prefix(kPrefixes[draws.below(kPrefixes.size())]);
    const auto limit = static_cast<uint32_t>(draws.between(1, kLimitMax));
    auto pages = std::make_shared<Pages>(Pages{.how = {.limit = limit}});
    next_page(issuer_.begin(operation(prefix, arrival, Function::kScan)), prefix, std::move(pages));
  }

 private:
  struct Pages {
    client::ListOptions how;
    SeenPage seen;
  };

  void write(const std::string& key, uint64_t arrival, bool removes) {
    const Operation op = operation(key, arrival, removes ? Function::kDelete : Function::kWrite);
    auto done = record(issuer_.begin(op), unstamped_reply_of);
    if (removes) return issuer_.client().remove(key, std::nullopt, std::move(done));
    issuer_.client().set(key, "here", {}, std::move(done));
  }

  void next_page(OperationNumber number, const std::string& prefix, std::shared_ptr<Pages> pages) {
    const client::ListOptions how = pages->how;
    client::list(issuer_.client(), prefix, how,
                 [this, number, prefix, pages](Result<client::Listing> page) {
                   if (!page) return issuer_.fail(number, page.error());
                   for (const client::Listed& item : page->items)
                     pages->seen.items.push_back({.key = issuer_.state().history.name(item.key),
                                                  .revision = item.revision.value(),
                                                  .version = version_of(item.version)});
                   pages->how.from = page->next;
                   pages->how.at = page->at;
                   pages->seen.after = std::to_string(page->at.value());
                   if (!page->next.empty()) return next_page(number, prefix, pages);
                   issuer_.end(number, std::move(pages->seen));
                 });
  }
};

// Checks one key against a listing of its prefix. `Anomaly::one` is the write that it contradicts.
std::optional<Anomaly> check_listed_key(const Operation& listing, const SeenPage& page, NameId key,
                                        const std::string& name, const KeyOperations& changes) {
  uint64_t time = 0;
  std::from_chars(page.after.data(), page.after.data() + page.after.size(), time);
  const Operation* last = nullptr;
  for (const Operation* write : changes.writes)
    if (write->reply.version <= time) last = write;
  const auto seen = std::ranges::find(page.items, key, &SeenItem::key);
  const auto doubtful = [&](Function function) {
    return std::ranges::any_of(changes.doubtful, [&](const Operation* op) {
      return op->function == function && op->invoked < listing.completed;
    });
  };
  const bool there = last && last->function == Function::kWrite;
  if (seen == page.items.end()) {
    if (!there || doubtful(Function::kDelete)) return std::nullopt;
    return Anomaly{"lacks " + name, last};
  }
  if (seen->version != kNoStamp && seen->version > time)
    return Anomaly{"shows a later write of " + name};
  if (last && seen->revision < last->reply.revision)
    return Anomaly{"shows an earlier " + name, last};
  if (there || doubtful(Function::kWrite)) return std::nullopt;
  return Anomaly{"shows " + name, last};
}

std::optional<Anomaly> check_listing(const History& history, const Operation& listing,
                                     const std::map<NameId, KeyOperations>& keys) {
  const SeenPage& page = history.pages()[listing.page];
  const std::string& prefix = history.text(listing.key);
  for (size_t i = 1; i < page.items.size(); ++i)
    if (history.text(page.items[i - 1].key) >= history.text(page.items[i].key))
      return Anomaly{"is not in order"};
  for (const SeenItem& item : page.items)
    if (!history.text(item.key).starts_with(prefix)) return Anomaly{"shows another name"};
  for (const auto& [key, changes] : keys)
    if (history.text(key).starts_with(prefix))
      if (auto anomaly = check_listed_key(listing, page, key, history.text(key), changes))
        return anomaly;
  return std::nullopt;
}

Judgement check_listings(const History& history, const Family* family) {
  const Operations all = operations_of(history, family);
  std::map<NameId, Operations> changes;
  for (const Operation* op : all)
    if (op->writes && (op->is_doubtful() || (op->is_ok() && op->reply.done)))
      changes[op->key].push_back(op);
  const std::map<NameId, KeyOperations> keys(changes.begin(), changes.end());
  for (const Operation* op : all) {
    // A history made elsewhere may lack the page.
    if (op->function != Function::kScan || !op->is_ok() || op->page >= history.pages().size())
      continue;
    std::optional<Anomaly> anomaly = check_listing(history, *op, keys);
    if (!anomaly) continue;
    anomaly->text = "a listing " + anomaly->text + line_about(history, op);
    for (const SeenItem& item : history.pages()[op->page].items)
      anomaly->text += fmt::format("\n    {} r{}", history.text(item.key), item.revision);
    return check_result_of(history, all.size(), "listing", anomaly);
  }
  return {.checked = all.size()};
}

}  // namespace

const Family* listings_family() {
  static const FamilyOf<ListingsGenerator> family(
      {.name = "listings",
       .functions = {{"file", Function::kWrite, true},
                     {"unfile", Function::kDelete, true},
                     {"list", Function::kScan},
                     {"look-up", Function::kRead}},
       .work = Function::kScan,
       .keeps_versions = true},
      {{0, 70}, {10, 20}, {60, 10}}, check_listings);
  return &family;
}

}  // namespace kahuna::sim
