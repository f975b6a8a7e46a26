#include "kahuna/partition/format/retention_rules.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "runtime/reason.h"

namespace kahuna::partition {
namespace {

constexpr uint64_t kVersionsPerMs = uint64_t{1} << kVersionBitsBelowMs;
constexpr size_t kShownKeyBytesMax = 200;

std::string owning_key(std::string_view position) {
  std::string name = key_of(position);
  const std::string_view owner = owner_of_page(name);
  return owner.empty() ? name : std::string(owner);
}

class RetentionAtPresent final : public engine::ShorterRetention {
 public:
  RetentionAtPresent(std::shared_ptr<const RetentionRules> rules, Timestamp present)
      : rules_(std::move(rules)), present_(present) {}

  std::optional<engine::Retention> of(std::string_view row, std::string_view value) const override {
    const auto record = read_record_row(row, value);
    const RetentionRule* rule =
        record ? rules_->find(position_in_record_row(row), record->fields, record->value) : nullptr;
    if (!rule) return std::nullopt;
    const uint64_t back = std::min(present_.value(), rule->retention_ms * kVersionsPerMs);
    return engine::Retention{Timestamp(present_.value() - back), rule->revisions};
  }

  bool drop_value(std::string_view row, std::string_view value,
                  std::string& replacement) const override {
    const auto record = read_record_row(row, value);
    if (!record || record->tombstone) return false;
    make_record_value({.tombstone = true,
                       .revision = record->revision,
                       .version = record->version,
                       .fields = {.type = kHistoryGapType},
                       .value = kMarkerValue},
                      replacement);
    return replacement.size() < value.size();
  }

 private:
  const std::shared_ptr<const RetentionRules> rules_;
  const Timestamp present_;
};

}  // namespace

RetentionRules::RetentionRules(RetentionRule usual, std::vector<RetentionRule> rules)
    : usual_(std::move(usual)), rules_(std::move(rules)) {
  for (RetentionRule& rule : rules_) {
    if (rule.retention_ms == 0 || rule.retention_ms > usual_.retention_ms)
      rule.retention_ms = usual_.retention_ms;
    if (rule.revisions == 0 || rule.revisions > usual_.revisions) rule.revisions = usual_.revisions;
  }
  std::ranges::stable_sort(rules_, std::greater(),
                           [](const RetentionRule& each) { return each.prefix.size(); });
  // These protect no keys from a wider rule.
  while (!rules_.empty() && !shortens(rules_.back())) rules_.pop_back();
  garbage_.resize(rules_.size());
}

uint64_t RetentionRules::shortest_ms() const {
  uint64_t shortest = usual_.retention_ms;
  for (const RetentionRule& rule : rules_) shortest = std::min(shortest, rule.retention_ms);
  return shortest;
}

const RetentionRule* RetentionRules::find(std::string_view position) const {
  if (rules_.empty()) return nullptr;
  const std::string key = owning_key(position);
  const auto rule = std::ranges::find_if(
      rules_, [&](const RetentionRule& each) { return lies_below(key, each.prefix); });
  return !key.empty() && rule != rules_.end() && shortens(*rule) ? &*rule : nullptr;
}

const RetentionRule* RetentionRules::find(std::string_view position, const Fields& fields,
                                          std::string_view value) const {
  if (!is_type_of_key(fields.type)) return nullptr;
  const RetentionRule* rule = find(position);
  const bool is_spared = rule && rule->spares_other_clients && !is_of_redis(fields, value) &&
                         owner_bytes_of_page(position) == 0;
  return is_spared ? nullptr : rule;
}

bool is_of_redis(const Fields& fields, std::string_view value) {
  return fields.type == kFlushableType || value.starts_with(kCollectionBegin);
}

std::shared_ptr<const engine::ShorterRetention> shorter_retention(
    std::shared_ptr<const RetentionRules> rules, Timestamp present) {
  if (rules->all().empty()) return nullptr;
  return std::make_shared<RetentionAtPresent>(std::move(rules), present);
}

std::unexpected<Error> refuse_gap(std::string_view position, Timestamp version, bool is_marker) {
  if (!is_marker) return refuse_history_gap(version);
  const std::string name = owning_key(position);
  const auto [database, key] = split_database(name);
  std::string shown(key.substr(0, kShownKeyBytesMax));
  std::ranges::replace_if(shown, [](char each) { return each < ' ' || each > '~'; }, '?');
  return fail(ErrorCode::kInvalid, Reason::kVersionsNotKept,
              "versions of that time are not kept any more for the key '" + shown + "'" +
                  (database == 0 ? "" : " in database " + std::to_string(database)) +
                  ", since its quota has a short retention; read at a later time, or see 'kahuna "
                  "quota list'");
}

Timestamp KeptValues::horizon(uint64_t retention_ms) const {
  const auto horizon_at = [retention_ms](uint64_t millis, Timestamp held) {
    return std::min(Timestamp((millis - std::min(millis, retention_ms)) * kVersionsPerMs), held);
  };
  Timestamp highest = horizon_at(now_ms, lowest_held);
  for (const auto& [millis, held] : earlier) highest = std::max(highest, horizon_at(millis, held));
  return highest;
}

engine::Retention KeptValues::of(std::string_view position, const Fields& fields,
                                 std::string_view value) const {
  if (!rules) return {.horizon = Timestamp(), .revisions = UINT32_MAX};
  const RetentionRule* found = rules->find(position, fields, value);
  const RetentionRule& rule = found ? *found : rules->usual();
  return {horizon(rule.retention_ms), rule.revisions};
}

void SharedRetention::advance(Timestamp present, Timestamp held, Time now) {
  // Each transaction brings a timestamp.
  if (unheld_ms_ != 0 && now < advanced_at_.load() + (kPresentLasts / 10)) return;
  const std::scoped_lock lock(mutex_);
  const uint64_t millis = present.value() / kVersionsPerMs;
  if (millis >= read_ms_ + kGraceMs) {
    constexpr size_t kEarlierMax = 16;
    if (held < held_ && earlier_.size() < kEarlierMax) earlier_.emplace_back(read_ms_, held_);
    while (!earlier_.empty() && earlier_.back().second <= held) earlier_.pop_back();
    read_ms_ = millis - kGraceMs;
    held_ = held;
  }
  update_horizons();
  unheld_ms_ = std::max<uint64_t>(unheld_ms_, 1);
  advanced_at_ = now;
}

void SharedRetention::update_horizons() {
  const KeptValues kept{rules_, read_ms_, held_, earlier_};
  horizon_ = kept.horizon(rules_->usual().retention_ms).value();
  newest_horizon_ = kept.newest_horizon().value();
  if (read_ms_ > rules_->shortest_ms()) unheld_ms_ = read_ms_ - rules_->shortest_ms();
}

KeptValues SharedRetention::for_reads() const {
  const std::scoped_lock lock(mutex_);
  return {rules_, read_ms_, held_, earlier_};
}

bool SharedRetention::is_outdated(Timestamp at, Time now) const {
  if (unheld_ms_ == 0) return true;
  const Duration age = now - advanced_at_.load();
  return age >= kPresentLasts &&
         at.value() / kVersionsPerMs < unheld_ms_ + static_cast<uint64_t>(age.millis());
}

void SharedRetention::publish(std::shared_ptr<const RetentionRules> rules) {
  const std::scoped_lock lock(mutex_);
  has_any_ = !rules->all().empty();
  rules_ = std::move(rules);
  update_horizons();
}

std::shared_ptr<const RetentionRules> SharedRetention::get() const {
  const std::scoped_lock lock(mutex_);
  return rules_;
}

}  // namespace kahuna::partition
