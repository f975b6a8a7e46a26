// Clients write and delete keys whose names lie inside and beside each other, and list them by prefix
// as they were at one time, in small pages. Versions say which keys must be in a listing.
#include "sim/workloads/listings.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/client/keys.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr std::array<std::string_view, 9> kNames{"t/a",     "t/a/1", "t/a/2", "t/a/b/1", "t/a-b",
                                                 "t/a-b/1", "t/b/1", "t/z",   "t-flat"};
constexpr std::array<std::string_view, 6> kPrefixes{"t", "t/", "t/a", "t/a/", "t/a/b", "t-"};
constexpr uint64_t kLimitMax = 4;

// kWrite and kDelete change a key; kScan lists what begins with its key, and its page's `after` is the
// time that it shows; kRead reads a key.
class ListingsPlayer final : public Player {
 public:
  explicit ListingsPlayer(Issuer& issuer) : issuer_(issuer) {}

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    if (draws.chance(1, 2))
      return write(std::string(kNames[draws.below(kNames.size())]), arrival, draws.chance(2, 5));
    const std::string prefix(kPrefixes[draws.below(kPrefixes.size())]);
    const auto limit = static_cast<uint32_t>(draws.between(1, kLimitMax));
    auto pages = std::make_shared<Pages>(Pages{.how = {.limit = limit}});
    next_page(issuer_.begin(operation(prefix, arrival, Function::kScan)), prefix, std::move(pages));
  }

  void read(std::string_view key, Issuer::Done done) override {
    const OperationNumber number =
        issuer_.begin(operation(std::string(key), kNoArrival, Function::kRead));
    issuer_.client().get(
        key, std::nullopt,
        [this, number, done = std::move(done)](Result<std::optional<client::Value>> found) mutable {
          if (!found) return issuer_.fail(number, found.error(), done);
          issuer_.end(number, {.done = found->has_value()}, done);
        });
  }

 private:
  struct Pages {
    client::ListOptions how;
    SeenPage seen;
  };

  Operation operation(const std::string& key, uint64_t arrival, Function function) {
    Operation op;
    op.family = listings_family();
    op.arrival = arrival;
    op.function = function;
    op.key = issuer_.state().history.name(key);
    return op;
  }

  void write(const std::string& key, uint64_t arrival, bool removes) {
    Operation op = operation(key, arrival, removes ? Function::kDelete : Function::kWrite);
    op.writes = true;
    const OperationNumber number = issuer_.begin(op);
    auto done = [this, number](Result<client::WriteReply> result) {
      Issuer::Done none;
      if (!result) return issuer_.fail(number, result.error(), none);
      issuer_.end(number,
                  {.done = result->done,
                   .revision = result->revision.value(),
                   .replayed = result->replayed,
                   .version = version_of(result->version)},
                  none);
    };
    if (removes) return issuer_.client().remove(key, std::nullopt, std::move(done));
    issuer_.client().set(key, "here", {}, std::move(done));
  }

  void next_page(OperationNumber number, const std::string& prefix, std::shared_ptr<Pages> pages) {
    const client::ListOptions how = pages->how;
    client::list(issuer_.client(), prefix, how,
                 [this, number, prefix, pages](Result<client::Listing> page) {
                   Issuer::Done none;
                   if (!page) return issuer_.fail(number, page.error(), none);
                   for (const client::Listed& item : page->items)
                     pages->seen.items.push_back({.key = issuer_.state().history.name(item.key),
                                                  .revision = item.revision.value(),
                                                  .version = version_of(item.version)});
                   pages->how.from = page->next;
                   pages->how.at = page->at;
                   pages->seen.after = std::to_string(page->at.value());
                   if (!page->next.empty()) return next_page(number, prefix, pages);
                   issuer_.end(number, std::move(pages->seen), none);
                 });
  }

  Issuer& issuer_;
};

class Names {
 public:
  Names(const History& history, const Family* family) : history_(history) {
    for (OperationNumber i = 0; i < history.operations().size(); ++i) {
      const Operation& op = at(i);
      if (op.family != family) continue;
      ++checked;
      if (op.writes && op.is_ok() && op.reply.done)
        keys_[op.key].writes.push_back(i);
      else if (op.writes && op.is_doubtful())
        keys_[op.key].doubtful.push_back(i);
      else if (op.function == Function::kScan && op.is_ok())
        listings_.push_back(i);
    }
    for (auto& [key, changes] : keys_)
      std::sort(changes.writes.begin(), changes.writes.end(),
                [&](OperationNumber a, OperationNumber b) {
                  return at(a).reply.revision < at(b).reply.revision;
                });
  }

  std::optional<std::string> judge() const {
    for (OperationNumber number : listings_) {
      const Operation& op = at(number);
      if (op.page >= history_.pages().size()) continue;  // of a history made elsewhere
      const SeenPage& page = history_.pages()[op.page];
      const std::string& prefix = history_.text(op.key);
      for (size_t i = 1; i < page.items.size(); ++i)
        if (history_.text(page.items[i - 1].key) >= history_.text(page.items[i].key))
          return say("is not in order", number);
      for (const SeenItem& item : page.items)
        if (!history_.text(item.key).starts_with(prefix)) return say("shows another name", number);
      for (const auto& [key, changes] : keys_)
        if (history_.text(key).starts_with(prefix))
          if (auto wrong = judge_key(number, page, key, changes)) return wrong;
    }
    return std::nullopt;
  }

  uint64_t checked = 0;

 private:
  struct Changes {
    std::vector<OperationNumber> writes, doubtful;
  };
  const Operation& at(OperationNumber number) const { return history_.operations()[number]; }

  std::optional<std::string> judge_key(OperationNumber number, const SeenPage& page, NameId key,
                                       const Changes& changes) const {
    uint64_t time = 0;
    std::from_chars(page.after.data(), page.after.data() + page.after.size(), time);
    const Operation* last = nullptr;
    OperationNumber last_number = 0;
    for (OperationNumber write : changes.writes)
      if (at(write).reply.version <= time) last = &at(write), last_number = write;
    const auto seen = std::find_if(page.items.begin(), page.items.end(),
                                   [key](const SeenItem& item) { return item.key == key; });
    const auto doubtful = [&](Function function) {
      return std::any_of(changes.doubtful.begin(), changes.doubtful.end(), [&](OperationNumber i) {
        return at(i).function == function && at(i).invoked < at(number).completed;
      });
    };
    const bool there = last && last->function == Function::kWrite;
    if (seen == page.items.end()) {
      if (!there || doubtful(Function::kDelete)) return std::nullopt;
      return say("lacks " + history_.text(key), number, last_number);
    }
    if (seen->version != kNoStamp && seen->version > time)
      return say("shows what was written later: " + history_.text(key), number);
    if (last && seen->revision < last->reply.revision)
      return say("shows an earlier " + history_.text(key), number, last_number);
    if (there || doubtful(Function::kWrite)) return std::nullopt;
    return say("shows " + history_.text(key), number, last_number);
  }

  std::string say(const std::string& what, OperationNumber number,
                  std::optional<OperationNumber> other = std::nullopt) const {
    std::string text = fmt::format("a listing {}\n  {}", what, history_.describe(number));
    for (const SeenItem& item : history_.pages()[at(number).page].items)
      text += fmt::format("\n    {} r{}", history_.text(item.key), item.revision);
    if (other) text += "\n  " + history_.describe(*other);
    return text;
  }

  const History& history_;
  std::map<NameId, Changes> keys_;
  std::vector<OperationNumber> listings_;
};

class Listings final : public Family {
 public:
  std::string_view name() const override { return "listings"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 70}, {10, 20}, {60, 10}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<ListingsPlayer>(issuer);
  }
  bool is_work(const Operation& operation) const override {
    return operation.function == Function::kScan;
  }
  std::string_view function_of(const Operation& operation) const override {
    switch (operation.function) {
      case Function::kWrite: return "file";
      case Function::kDelete: return "unfile";
      case Function::kScan: return "list";
      default: return "look-up";
    }
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    for (Function function :
         {Function::kWrite, Function::kDelete, Function::kScan, Function::kRead}) {
      operation.function = function;
      operation.writes = function == Function::kWrite || function == Function::kDelete;
      if (function_of(operation) == name) return true;
    }
    operation = Operation();
    return false;
  }
  Judgement judge(const History& history) const override {
    const Names names(history, this);
    Judgement judgement{.checked = names.checked};
    const auto wrong = names.judge();
    if (!wrong) return judgement;
    judgement.finding = Finding::kViolation;
    judgement.kind = "listing";
    judgement.text = *wrong;
    return judgement;
  }
};

}  // namespace

const Family* listings_family() {
  static const Listings family;
  return &family;
}

}  // namespace kahuna::sim
