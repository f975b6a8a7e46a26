#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "runtime/ids.h"
#include "sim/checkers/checker.h"
#include "sim/checkers/checker_key.h"
#include "sim/history/family_description.h"

namespace kahuna::sim {
namespace {

struct Versioned {
  int64_t revision;
  uint64_t version;
  OperationNumber operation;
};

Judgement violation(const History& history, std::string text, OperationNumber a, OperationNumber b,
                    const char* kind = "stamp") {
  Judgement judgement;
  judgement.finding = Finding::kViolation;
  judgement.kind = kind;
  judgement.text = text + "\n  " + history.describe(a) + "\n  " + history.describe(b);
  return judgement;
}

// The versions of one key, by revision. What was written soon after one another may share one.
Judgement check_versions(const History& history, NameId key, std::vector<Versioned>& seen) {
  std::sort(seen.begin(), seen.end(), [](const Versioned& a, const Versioned& b) {
    return a.revision != b.revision ? a.revision < b.revision : a.operation < b.operation;
  });
  for (size_t i = 1; i < seen.size(); ++i) {
    const Versioned& a = seen[i - 1];
    const Versioned& b = seen[i];
    if (a.revision == b.revision && a.version != b.version)
      return violation(
          history,
          fmt::format("key {}: two versions for revision {}", history.text(key), a.revision),
          a.operation, b.operation);
    if (a.revision != b.revision && b.version < a.version)
      return violation(history,
                       fmt::format("key {}: the version goes back from revision {} to {}",
                                   history.text(key), a.revision, b.revision),
                       a.operation, b.operation);
  }
  return {};
}

// What a client writes is stamped above everything it had heard of when it asked, and its version is no
// lower than any that the client had seen.
Judgement check_causes(const History& history) {
  struct Event {
    EventNumber number;
    OperationNumber operation;
    bool completes;
  };
  std::vector<Event> events;
  const std::vector<Operation>& operations = history.operations();
  for (OperationNumber i = 0; i < operations.size(); ++i) {
    if (!operations[i].is_ok() || operations[i].client == kNoClient) continue;
    events.push_back({operations[i].invoked, i, false});
    events.push_back({operations[i].completed, i, true});
  }
  std::sort(events.begin(), events.end(),
            [](const Event& a, const Event& b) { return a.number < b.number; });
  struct Heard {
    uint64_t stamp = 0, version = 0;
    OperationNumber from = 0, version_from = 0;
  };
  std::map<uint32_t, Heard> heard;              // by client
  std::map<OperationNumber, Heard> when_asked;  // open writes
  for (const Event& event : events) {
    const Operation& op = operations[event.operation];
    if (!event.completes) {
      if (op.mutates()) when_asked[event.operation] = heard[op.client];
      continue;
    }
    const bool writes = op.mutates() && op.reply.done;
    const Heard& before = when_asked[event.operation];
    if (writes && op.reply.stamp != kNoStamp && before.stamp != 0 &&
        before.stamp >= op.reply.stamp)
      return violation(
          history,
          fmt::format("client {} had observed stamp {} when it sent a write stamped {}", op.client,
                      before.stamp, op.reply.stamp),
          before.from, event.operation, kCausality);
    // In a history file of release 0.1.0, versions are no timestamps.
    const bool is_timed =
        op.reply.version != kNoStamp && op.reply.version > kTimelineBegins.value();
    if (writes && is_timed && before.version > op.reply.version)
      return violation(
          history,
          fmt::format("client {} had seen version {} when it sent a write of version {}", op.client,
                      before.version, op.reply.version),
          before.version_from, event.operation, kCausality);
    when_asked.erase(event.operation);
    Heard& now = heard[op.client];
    if (op.reply.stamp != kNoStamp && op.reply.stamp > now.stamp)
      now.stamp = op.reply.stamp, now.from = event.operation;
    if (op.reply.version != kNoStamp && op.reply.version > now.version)
      now.version = op.reply.version, now.version_from = event.operation;
  }
  return {};
}

}  // namespace

Judgement check_stamps(const History& history) {
  std::map<NameId, std::vector<Versioned>> by_key;
  uint64_t checked = 0;
  auto add = [&](NameId key, int64_t revision, uint64_t version, OperationNumber number) {
    if (revision < 0 || version == kNoStamp) return;
    by_key[key].push_back({revision, version, number});
    ++checked;
  };
  for (OperationNumber i = 0; i < history.operations().size(); ++i) {
    const Operation& op = history.operations()[i];
    if (!op.is_ok()) continue;
    if (op.function == Function::kScan) {
      if (op.page >= history.pages().size()) continue;  // files lack the pages of families
      for (const SeenItem& item : history.pages()[op.page].items)
        add(item.key, item.revision, item.version, i);
    } else if (!op.family || op.family->keeps_versions()) {
      add(op.key, op.reply.revision, op.reply.version, i);
    }
  }
  for (auto& [key, seen] : by_key) {
    Judgement judgement = check_versions(history, key, seen);
    if (judgement.finding != Finding::kOk) return judgement;
  }
  Judgement judgement = check_causes(history);
  judgement.checked = checked;
  return judgement;
}

}  // namespace kahuna::sim
