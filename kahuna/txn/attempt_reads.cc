#include "kahuna/txn/attempt_reads.h"

#include <algorithm>

#include "runtime/check.h"

namespace kahuna::txn {

std::set<Range> AttemptReads::ranges() const {
  std::set<Range> ranges;
  for (const auto& read : reads_) ranges.insert(ranges.end(), read.first);
  return ranges;
}

void AttemptReads::note_key(std::string_view key) {
  if (first_key_.empty()) first_key_ = key;
}

bool AttemptReads::add(Range range, Read read, bool is_uncertain, bool compares_all) {
  is_uncertain_ |= is_uncertain;
  const auto [before, is_new] = reads_.try_emplace(std::move(range), read);  // AR1
  const Read& first = before->second;
  if (is_new || (first.is_adopted && first.at == read.at)) return true;
  return first.version == read.version &&
         (!compares_all || (first.revision == read.revision && first.sum == read.sum &&
                            first.identity == read.identity));
}

void AttemptReads::adopt(const std::set<Range>& ranges, Timestamp at, bool is_uncertain) {
  is_uncertain_ = is_uncertain;
  for (const Range& range : ranges) reads_[range] = {.at = at, .is_adopted = true};
}

void AttemptReads::move_to(Timestamp at) {
  for (auto& [range, read] : reads_) {
    if (read.at == kLatest) continue;
    CHECK_LE(read.at, at);  // AR2
    read.at = at;
  }
}

// Any earlier read of the key is irrelevant: only the revision at commit counts.
void AttemptReads::expect(std::string position, Revision revision) {
  reads_.insert_or_assign({std::move(position), std::string()},
                          Read{.at = kLatest, .revision = revision.value()});
  has_conditions_ = true;
}

void AttemptReads::add_fence(std::string position, uint64_t identity) {
  fences_.emplace(std::move(position), identity);
  has_conditions_ = true;
}

void AttemptReads::drop_conditions() {
  std::erase_if(reads_, [](const auto& read) { return read.second.at == kLatest; });
  fences_.clear();
  has_conditions_ = false;
}

void AttemptReads::seal(Timestamp at) {
  sealed_at_ = at;
  for (const auto& [range, read] : reads_)
    if (!range.second.empty() && read.at != at && read.at != kLatest)
      earlier_ranges_.emplace_back(range, read.at);
}

bool AttemptReads::may_have_shown(const std::string& position, Timestamp at) const {
  return std::ranges::any_of(reads_, [&](const auto& each) {
    const auto& [from, to] = each.first;
    if (to.empty()) return from == position && each.second.is_adopted;
    return from <= position && position < to && each.second.at <= at;
  });
}

AttemptReads::Read AttemptReads::first_read_of(std::string position) const {
  const Range key{std::move(position), std::string()};
  if (const auto read = reads_.find(key); read != reads_.end()) return read->second;
  Read first{.at = sealed_at_};
  for (const auto& [range, at] : earlier_ranges_)
    if (range.first <= key.first && key.first < range.second && (!first.at || at < first.at))
      first.at = at;
  return first;
}

}  // namespace kahuna::txn
