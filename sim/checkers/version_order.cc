#include "sim/checkers/version_order.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>

namespace kahuna::sim {

// Finds the append of a value to a key, by number of the access.
class VersionOrder::AppendIndex {
 public:
  explicit AppendIndex(const std::vector<Access>& accesses)
      : accesses_(accesses), slots_(std::bit_ceil(accesses.size() * 2 + 1), kNone) {}

  // Where its number is, or should be: kNone there.
  uint32_t& slot(NameId key, ValueId value) { return slots_[place(key, value)]; }
  uint32_t find(NameId key, ValueId value) const { return slots_[place(key, value)]; }

 private:
  size_t place(NameId key, ValueId value) const {
    uint64_t hash = static_cast<uint64_t>(value) + (uint64_t{key} + 1) * 0x9e3779b97f4a7c15ull;
    hash = (hash ^ (hash >> 32)) * 0xd6e8feb86659fd93ull;
    size_t at = (hash ^ (hash >> 32)) & (slots_.size() - 1);
    while (slots_[at] != kNone) {
      const Access& access = accesses_[slots_[at]];
      if (access.key == key && access.value == value) break;
      at = (at + 1) & (slots_.size() - 1);
    }
    return at;
  }

  const std::vector<Access>& accesses_;
  std::vector<uint32_t> slots_;
};

VersionOrder::VersionOrder(const History& history, const FamilyDescription* family)
    : history_(history),
      shown_(history.names().size()),
      longest_(history.names().size()),
      own_(history.names().size(), kNone) {
  collect(family);
  result_.checked = count();
  AppendIndex appends(accesses_);
  if (!index(appends)) return;
  for (uint32_t t = 0; t < count(); ++t)
    if (operation(t).is_ok()) take_effect(t);
  for (size_t i = 0; i < ready_.size(); ++i)
    if (!read(ready_[i], appends)) return;
  for (const uint32_t transaction : ready_)
    if (!check_own(transaction)) return;
}

void VersionOrder::collect(const FamilyDescription* family) {
  for (OperationNumber i = 0; i < history_.operations().size(); ++i) {
    const Operation& op = history_.operations()[i];
    if (!op.is_transaction() || (family && op.family != family)) continue;
    const auto number = static_cast<uint32_t>(transactions_.size());
    transactions_.push_back({i, static_cast<uint32_t>(accesses_.size()), false});
    const std::vector<Step>& steps = history_.transactions()[op.transaction];
    for (const Step& step : steps) {
      Access access{.key = step.key, .transaction = number, .appends = step.appends};
      if (step.appends) {
        access.value = step.value;
        access.earlier = own_[step.key];
        if (access.earlier != kNone) accesses_[access.earlier].is_last = false;
        own_[step.key] = static_cast<uint32_t>(accesses_.size());
      }
      accesses_.push_back(access);
    }
    for (const Step& step : steps) own_[step.key] = kNone;
  }
  transactions_.push_back({0, static_cast<uint32_t>(accesses_.size()), false});
}

void VersionOrder::take_effect(uint32_t transaction) {
  if (transactions_[transaction].took_effect) return;
  transactions_[transaction].took_effect = true;
  ready_.push_back(transaction);
}

bool VersionOrder::index(AppendIndex& appends) {
  const auto failed = [&](uint32_t access) {
    return operation(accesses_[access].transaction).completion == Completion::kFail;
  };
  for (uint32_t number = 0; number < accesses_.size(); ++number) {
    const Access& access = accesses_[number];
    if (!access.appends) continue;
    uint32_t& slot = appends.slot(access.key, access.value);
    // A failed transaction may be tried again with the same values.
    if (slot == kNone || failed(slot)) {
      slot = number;
    } else if (!failed(number)) {
      violation("",
                fmt::format("{} was appended to {} twice, so reads do not identify its writer",
                            access.value, history_.text(access.key)),
                std::array{accesses_[slot].transaction, access.transaction},
                std::array{Spot{access.key, access.value}});
      result_.finding = Finding::kUndecided;
      result_.undecided = 1;
      return false;
    }
  }
  return true;
}

bool VersionOrder::read(uint32_t transaction, const AppendIndex& appends) {
  const std::vector<Step>& steps = this->steps(transaction);
  const bool is_ok = operation(transaction).is_ok();
  uint32_t number = transactions_[transaction].first;
  for (const Step& step : steps) {
    if (step.appends)
      own_[step.key] = number;
    else if ((is_ok || step.answered || !step.seen.empty()) &&
             !read(accesses_[number], step.seen, appends))
      return false;
    ++number;
  }
  for (const Step& step : steps) own_[step.key] = kNone;
  return true;
}

bool VersionOrder::read(Access& access, std::span<const ValueId> seen, const AppendIndex& appends) {
  const NameId key = access.key;
  size_t others = seen.size();  // values; then come those that the transaction itself has appended
  for (uint32_t own = own_[key]; own != kNone; own = accesses_[own].earlier) {
    const ValueId value = accesses_[own].value;
    if (others == 0 || seen[others - 1] != value)
      return violation("internal",
                       fmt::format("a transaction does not see the {} that it has appended to {}",
                                   value, history_.text(key)),
                       std::array{access.transaction}, std::array{Spot{key, value}});
    --others;
  }
  seen = seen.first(others);
  access.place = static_cast<uint32_t>(others);
  std::vector<uint32_t>& shown = shown_[key];
  const size_t common = std::min(others, shown.size());
  if (!std::equal(seen.data(), seen.data() + common, longest_[key].values))
    return disagree(access, seen, appends);
  if (others > shown.size()) {
    while (shown.size() < others)
      if (!show(access, seen[shown.size()], appends)) return false;
    longest_[key] = {seen.data(), access.transaction};
  }
  if (others == 0) return true;
  const Access& last = accesses_[shown[others - 1]];
  if (last.is_last || last.transaction == access.transaction) return true;
  return violation("G1b",
                   fmt::format("a read of {} ends with {}, but the transaction that appended it "
                               "appended more",
                               history_.text(key), last.value),
                   std::array{last.transaction, access.transaction},
                   std::array{Spot{key, last.value}});
}

uint32_t VersionOrder::append_of(const Access& reader, ValueId value, const AppendIndex& appends) {
  const std::string& key = history_.text(reader.key);
  const std::array spots{Spot{reader.key, value}};
  const uint32_t found = appends.find(reader.key, value);
  if (found == kNone) {
    violation("garbage",
              fmt::format("a read shows a value in {} that no transaction appended", key),
              std::array{reader.transaction}, spots);
    return kNone;
  }
  const uint32_t writer = accesses_[found].transaction;
  if (operation(writer).completion != Completion::kFail) return found;
  violation("G1a",
            fmt::format("a read shows {} in {}, which a failed transaction appended", value, key),
            std::array{writer, reader.transaction}, spots);
  return kNone;
}

bool VersionOrder::show(const Access& reader, ValueId value, const AppendIndex& appends) {
  const uint32_t found = append_of(reader, value, appends);
  if (found == kNone) return false;
  Access& append = accesses_[found];
  if (append.place != kUnseen) return shown_twice(reader, value);
  append.place = static_cast<uint32_t>(shown_[reader.key].size());
  shown_[reader.key].push_back(found);
  take_effect(append.transaction);
  return true;
}

bool VersionOrder::shown_twice(const Access& reader, ValueId value) {
  return violation("duplicate",
                   fmt::format("a read shows {} in {} twice", value, history_.text(reader.key)),
                   std::array{reader.transaction}, std::array{Spot{reader.key, value}});
}

bool VersionOrder::disagree(const Access& reader, std::span<const ValueId> seen,
                            const AppendIndex& appends) {
  const NameId key = reader.key;
  const Longest& longest = longest_[key];
  const auto same = static_cast<size_t>(
      std::mismatch(seen.begin(), seen.end(), longest.values).first - seen.begin());
  for (const ValueId value : seen.subspan(same))
    if (append_of(reader, value, appends) == kNone) return false;
  std::vector<ValueId> sorted(seen.begin(), seen.end());
  std::sort(sorted.begin(), sorted.end());
  const auto twice = std::adjacent_find(sorted.begin(), sorted.end());
  if (twice != sorted.end()) return shown_twice(reader, *twice);

  const std::array spots{Spot{key, seen[same]}, Spot{key, longest.values[same]}};
  const std::array writers{accesses_[appends.find(key, spots[0].value)].transaction,
                           accesses_[appends.find(key, spots[1].value)].transaction};
  if (writers[0] != writers[1] && is_update_of(writers[0], key, same) &&
      is_update_of(writers[1], key, same))
    return violation(kLostUpdate,
                     fmt::format("two transactions read the same values in {}, and appended to "
                                 "them; reads show either {} or {} there",
                                 history_.text(key), spots[0].value, spots[1].value),
                     writers, spots);
  std::vector<uint32_t> all{reader.transaction, longest.transaction};
  for (const uint32_t writer : writers)
    if (std::find(all.begin(), all.end(), writer) == all.end()) all.push_back(writer);
  return violation("incompatible-order",
                   fmt::format("reads of {} differ in value number {}: {} and {}",
                               history_.text(key), same + 1, spots[0].value, spots[1].value),
                   all, spots);
}

// Whether it read that many values in a key, and appended to it.
bool VersionOrder::is_update_of(uint32_t transaction, NameId key, size_t values) const {
  const std::vector<Step>& steps = this->steps(transaction);
  return std::any_of(steps.begin(), steps.end(), [&](const Step& step) {
    return !step.appends && step.key == key && step.seen.size() == values;
  });
}

// Its own values must be shown in the order in which it appended them, and to itself only
// afterwards.
bool VersionOrder::check_own(uint32_t transaction) {
  const uint32_t first = transactions_[transaction].first;
  const uint32_t end = transactions_[transaction + 1].first;
  const auto wrong = [&](const char* kind, const char* what, const Access& access) {
    return violation(kind, fmt::format(fmt::runtime(what), access.value, history_.text(access.key)),
                     std::array{transaction}, std::array{Spot{access.key, access.value}});
  };
  for (uint32_t number = first; number < end; ++number) {
    const Access& access = accesses_[number];
    if (!access.appends) continue;
    if (access.earlier == kNone) {
      own_[access.key] = number;
      continue;
    }
    const Access& earlier = accesses_[access.earlier];
    if (access.place != kUnseen && earlier.place >= access.place)
      return wrong("incompatible-order",
                   "{} is missing in {}, or follows a later append of the same transaction",
                   earlier);
  }
  for (uint32_t number = first; number < end; ++number) {
    const Access& access = accesses_[number];
    if (access.appends || access.place == kUnseen || own_[access.key] == kNone) continue;
    const Access& own = accesses_[own_[access.key]];
    if (own.place < access.place)
      return own_[access.key] < number
                 ? shown_twice(access, own.value)
                 : wrong("internal", "a transaction sees {} in {} before it appends it", own);
  }
  for (uint32_t number = first; number < end; ++number) own_[accesses_[number].key] = kNone;
  return true;
}

bool VersionOrder::violation(const char* kind, std::string text,
                             std::span<const uint32_t> transactions, std::span<const Spot> spots) {
  result_.finding = Finding::kViolation;
  result_.kind = kind;
  result_.text = std::move(text);
  for (const uint32_t transaction : transactions)
    result_.text +=
        "\n  " + transaction_text(history_, transactions_[transaction].operation, spots);
  return false;
}

}  // namespace kahuna::sim
