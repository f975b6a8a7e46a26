#include "sim/frontends/redis/stream_checker.h"

#include <fmt/core.h>

#include <algorithm>

namespace kahuna::sim::redis {
namespace {

// Each check returns its violation, or an empty text.
class StreamCheck {
  using What = StreamCall::What;

 public:
  explicit StreamCheck(const StreamLog& log)
      : log_(log), stored_(log.entries.begin(), log.entries.end()) {}

  std::string run() {
    for (const StreamCall& each : log_.calls) {
      if (each.what == What::kAdd && !each.call.is_refused()) added_.insert(each.entries[0].second);
      if (each.what == What::kAck && !each.call.is_refused())
        for (const auto& [id, text] : each.entries) acknowledged_.insert(id);
      if (!each.call.precedes(log_.final_read)) continue;
      const char* flaw = each.what == What::kAdd   ? check_add(each)
                         : each.what == What::kAck ? check_ack(each)
                                                   : check_read(each);
      if (*flaw != '\0') return fmt::format("#{} {}", each.call.operation, flaw);
    }
    for (const auto& [id, text] : log_.entries) {
      if (added_.erase(text) == 0) return text + " is stored twice, or was never added";
      if (id <= passed_ && !log_.pending.contains(id) && !acknowledged_.contains(id))
        return "the group has passed " + text + ", which is neither pending nor acknowledged";
    }
    return log_.pending == log_.owned ? "" : "the consumers' pending entries are not the group's";
  }

 private:
  EntryId last_added_before(const Call& call) const {
    EntryId last;
    for (const StreamCall& each : log_.calls)
      if (each.what == What::kAdd && each.call.precedes(call))
        last = std::max(last, each.entries[0].first);
    return last;
  }

  const char* check_add(const StreamCall& add) const {
    const auto& [id, text] = add.entries[0];
    if (!stored_.contains(id) || stored_.at(id) != text) return "has added an entry that is lost";
    return id > last_added_before(add.call) ? "" : "has no higher id than an earlier entry";
  }

  const char* check_ack(const StreamCall& ack) const {
    for (const auto& [id, text] : ack.entries)
      if (log_.pending.contains(id)) return "has acknowledged an entry that stays pending";
    return "";
  }

  const char* check_read(const StreamCall& read) {
    const bool is_of_group = read.what == What::kDeliver;
    if (read.entries.size() > read.count) return "returns too many entries";
    auto next = is_of_group && !read.entries.empty() ? stored_.find(read.entries[0].first)
                                                     : stored_.upper_bound(read.after);
    EntryId last = read.after;
    for (const auto& [id, text] : read.entries) {
      if (next == stored_.end() || next->first != id || next->second != text)
        return "does not return consecutive entries";
      if (is_of_group && !delivered_.insert(id).second) return "delivers an entry again";
      last = next++->first;
    }
    const EntryId due = read.entries.size() < read.count ? last_added_before(read.call) : last;
    if (is_of_group) passed_ = std::max({passed_, last, due});
    return is_of_group || due <= last ? "" : "misses an entry that was added before it";
  }

  const StreamLog& log_;
  const std::map<EntryId, std::string> stored_;
  std::set<std::string> added_;
  std::set<EntryId> acknowledged_, delivered_;
  EntryId passed_;
};

}  // namespace

Judgement check_streams(const Transcript& transcript) {
  for (const auto& [key, log] : transcript.streams)
    if (log.final_read.is_done())
      if (const std::string flaw = StreamCheck(log).run(); !flaw.empty())
        return violation(fmt::format("the stream {}: {}", key, flaw));
  return {};
}

}  // namespace kahuna::sim::redis
