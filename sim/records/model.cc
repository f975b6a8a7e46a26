#include "sim/records/model.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "runtime/random.h"

namespace kahuna::sim::records {
namespace {

constexpr int64_t kAnyRevision = INT64_MAX / 2;

bool holds(const Condition& condition, const State& state) {
  const Record& record = state.records[condition.key];
  // By TRS3 the lowest possible revision and version compare as the true ones do.
  const int64_t version = !record.exists()      ? 0
                          : record.version != 0 ? record.version
                                                : record.shown_version + 1;
  switch (condition.kind) {
    case If::kAlways: return true;
    case If::kAbsent: return !record.exists();
    case If::kExists: return record.exists();
    case If::kValue: return record.type == Type::kString && record.value == condition.value;
    case If::kRevision: return record.exists() && record.revision_min == condition.number;
    case If::kVersion: return version == condition.number;
    case If::kNewerVersion: return version > condition.number;
    case If::kLease: return std::cmp_equal(record.lease, condition.number);
    case If::kNoTtl: return record.ttl_ms == 0;
    case If::kHasTtl: return record.ttl_ms != 0;
    case If::kTtlBelow: return record.ttl_ms != 0 && record.ttl_ms < condition.number;
    case If::kTtlAbove: return record.ttl_ms == 0 || record.ttl_ms > condition.number;
    case If::kUnchanged: return (record.watches >> condition.number & 1) != 0;
    case If::kHeld: return state.locks[0].is_held_with(condition.number);
  }
  return false;
}

// Unlike a guard, a write also compares the revision of an absent key.
bool allows(const Call& call, const Step& step, const State& state) {
  if (step.condition.kind != If::kRevision) return holds(step.condition, state);
  const Record& record = state.records[step.key];
  if (record.is_expired && !record.exists() && (!call.may_be_older || step.is_done == false))
    return false;
  return record.revision_min == step.condition.number &&
         (record.revision_max == record.revision_min || step.is_done == true);
}

Record removed(const Record& record, int64_t revisions) {
  return {.revision_min = record.revision_min + revisions,
          .revision_max = record.revision_max + revisions,
          .shown_version = record.shown_version};
}

void assign_contents(Record& record, const Record& from) {
  record.type = from.type;
  record.value = from.value;
  record.ttl_ms = from.ttl_ms;
  record.due_ms = from.due_ms;
  record.lease = 0;
}

class Transaction {
 public:
  Transaction(const Call& call, State& state) : call_(call), state_(state) {}

  std::optional<Mismatch> run() {
    for (const Condition& guard : call_.guards)
      expect((guard.kind != If::kVersion && guard.kind != If::kNewerVersion) ||
                 !is_unusable(guard.number),
             "condition on an unusable version", guard.key);
    const bool held = std::ranges::all_of(
        call_.guards, [&](const Condition& guard) { return holds(guard, state_); });
    expect(call_.guards_held != !held, "condition", call_.guards.empty() ? 0 : call_.guards[0].key);
    const std::vector<Step>& steps = held ? call_.steps : call_.otherwise;
    for (const Step& step : steps) {
      compare(step.before, step.key);
      if (mismatch_) return mismatch_;
      const std::optional<std::string> result = execute(step);
      expect(step.is_done != !result, "condition", step.key);
      expect(!result || state_.leases[step.lease].phase != LeaseModel::Phase::kEnded,
             "put under an ended lease", step.key);
      expect(!step.result || step.result == result, "value", step.key);
    }
    for (size_t key = 0; key < kKeys; ++key) commit(key);
    for (const Step& step : steps) learn(step.key, step.revision, step.version);
    return mismatch_;
  }

 private:
  enum class Written : uint8_t { kNothing, kTtl, kValue, kValueAndRemoval };

  void expect(bool is_right, std::string_view part, size_t key) {
    if (!is_right && !mismatch_) mismatch_ = {part, key, comparisons_};
    ++comparisons_;
  }

  void compare(const Seen& seen, size_t key) {
    Record& record = records_[key];
    expect(seen.exists != !record.exists(), "existence", key);
    expect(!seen.type || seen.type == record.type, "type", key);
    expect(!seen.value || seen.value == record.value, "value", key);
    expect(seen.expires != (record.ttl_ms == 0), "time to live", key);
    expect(!seen.ttl_ms || may_have(record, *seen.ttl_ms), "time to live", key);
    expect(!seen.lease || seen.lease == record.lease, "lease", key);
    expect(seen.other_lease != record.lease, "lease", key);
    // A transaction's own writes have no revision and no version yet.
    if (written_[key] != Written::kNothing) return;
    learn(key, seen.revision, seen.version);
  }

  void learn(size_t key, std::optional<int64_t> revision, std::optional<int64_t> version) {
    Record& record = records_[key];
    // A store may have forgotten an ephemeral key that has gone.
    if (revision && (!is_ephemeral(key) || record.exists() || written_[key] != Written::kNothing)) {
      expect(revision >= record.revision_min && revision <= record.revision_max, "revision", key);
      record.revision_min = record.revision_max = *revision;
      record.open_commit_end = 0;
    }
    if (!version || is_unusable(*version)) return;
    expect(record.version != 0 ? version == record.version : version > record.shown_version,
           "version", key);
    record.version = record.shown_version = *version;
  }

  bool may_have(const Record& record, int64_t ttl_ms) const {
    if (ttl_ms == 0 || record.ttl_ms == 0) return ttl_ms == record.ttl_ms;
    return Lifetime{record.ttl_ms, record.due_ms}.may_leave(ttl_ms, call_);
  }

  // Returns the step's result; none: it is not done.
  std::optional<std::string> execute(const Step& step) {
    Record& record = records_[step.key];
    if (!allows(call_, step, state_) || (step.needs_string && record.type == Type::kList))
      return std::nullopt;
    switch (step.verb) {
      case Verb::kGet:
      case Verb::kRange: return "";
      case Verb::kWatch: return watch(step, record);
      case Verb::kPut: return put(step);
      case Verb::kAdd: return add(step, record);
      case Verb::kAppend: return append(step, record);
      case Verb::kPush: return push(step, record);
      case Verb::kPop: return pop(step, record);
      case Verb::kExtend: return extend(step, record);
      case Verb::kDelete:
      case Verb::kRename:
      case Verb::kCopy: break;
    }
    if (!record.exists() || (step.has_target() && record.lease != 0)) return std::nullopt;
    if (step.has_target()) assign_contents(write(step.to, record.type), record);
    if (step.verb != Verb::kCopy) assign_contents(write(step.key, Type::kNone), {});
    return "";
  }

  Record& write(size_t key, Type type) {
    const bool does_both =
        written_[key] >= Written::kValue && records_[key].exists() == (type == Type::kNone);
    written_[key] =
        std::max(written_[key], does_both ? Written::kValueAndRemoval : Written::kValue);
    records_[key].type = type;
    return records_[key];
  }

  void set_ttl(Record& record, int64_t ttl_ms) const {
    record.ttl_ms = ttl_ms;
    record.due_ms = ttl_ms == 0 ? kNever : call_.began_ms + ttl_ms;
  }

  static std::string watch(const Step& step, Record& record) {
    record.watches |= uint64_t{1} << step.number;
    record.open_commit_end = 0;
    return "";
  }

  std::string put(const Step& step) {
    Record& record = write(step.key, Type::kString);
    record.value = step.value;
    if (step.keeps_ttl) return "";
    record.lease = step.lease;
    set_ttl(record, step.ttl_ms);
    return "";
  }

  std::optional<std::string> extend(const Step& step, Record& record) {
    if (!record.exists()) return std::nullopt;
    written_[step.key] = std::max(written_[step.key], Written::kTtl);
    set_ttl(record, step.ttl_ms);
    return "";
  }

  std::optional<std::string> add(const Step& step, const Record& record) {
    int64_t sum = 0;
    const char* text = record.value.data();
    if (record.type == Type::kList ||
        (record.exists() &&
         std::from_chars(text, text + record.value.size(), sum).ec != std::errc()) ||
        __builtin_add_overflow(sum, step.number, &sum))
      return std::nullopt;
    return write(step.key, Type::kString).value = std::to_string(sum);
  }

  std::optional<std::string> append(const Step& step, const Record& record) {
    if (record.type == Type::kList) return std::nullopt;
    write(step.key, Type::kString).value += step.value;
    return std::to_string(record.value.size());
  }

  std::optional<std::string> push(const Step& step, const Record& record) {
    if (record.type == Type::kString) return std::nullopt;
    write(step.key, Type::kList).value += step.value + ' ';
    return std::to_string(std::ranges::count(record.value, ' '));
  }

  std::optional<std::string> pop(const Step& step, Record& record) {
    if (record.type != Type::kList) return std::nullopt;
    std::string first = record.value.substr(0, record.value.find(' '));
    write(step.key, Type::kList).value.erase(0, first.size() + 1);
    if (record.value.empty()) assign_contents(record, {});
    return first;
  }

  void commit(size_t key) {
    Record& record = records_[key];
    const Record& before = before_[key];
    const bool is_fleeting = !record.exists() && !before.exists();
    const bool is_of_redis = call_.may_share_commit;
    if (written_[key] == Written::kNothing || (is_fleeting && !is_of_redis)) return;
    record.version = 0;
    record.is_expired = false;
    if (written_[key] == Written::kTtl) {
      // Two short times may lead to one deadline.
      const bool are_short = std::min(record.ttl_ms, before.ttl_ms) > 0 &&
                             std::max(record.ttl_ms, before.ttl_ms) <= kShortTtlMsMax;
      if (record.ttl_ms != before.ttl_ms && !are_short) record.watches = 0;
      return;
    }
    const bool may_join = call_.may_share_commit && call_.began < record.open_commit_end;
    if (!may_join) {
      record.was_absent = !before.exists();
      record.watches_of_absence = record.was_absent && call_.may_be_older ? record.watches : 0;
    }
    // A commit that creates a key and deletes it writes both, or nothing on an older member.
    const auto revisions_of_new_key = [&](bool exists) {
      if (exists) return 1;
      return call_.may_be_older ? 0 : 2;
    };
    if (!may_join)
      record.revision_min += record.was_absent ? revisions_of_new_key(record.exists()) : 1;
    else if (record.was_absent)
      record.revision_min +=
          revisions_of_new_key(record.exists()) - revisions_of_new_key(before.exists());
    const bool may_write_twice = is_fleeting || (is_of_redis && before.exists() &&
                                                 written_[key] == Written::kValueAndRemoval);
    record.revision_max += may_write_twice ? 2 : 1;
    if (is_ephemeral(key) && !before.exists()) record.revision_max = kAnyRevision;
    record.watches = record.exists() ? 0 : record.watches_of_absence;
    record.open_commit_end = call_.may_share_commit ? call_.ended : 0;
  }

  const Call& call_;
  State& state_;
  Records& records_ = state_.records;
  const Records before_ = records_;
  std::array<Written, kKeys> written_{};
  size_t comparisons_ = 0;
  std::optional<Mismatch> mismatch_;
};

std::string describe(const Record& record) {
  if (!record.exists()) return " absent";
  std::string text = describe(Seen{.type = record.type,
                                   .value = record.value,
                                   .ttl_ms = record.ttl_ms,
                                   .revision = record.revision_min,
                                   .lease = record.lease});
  if (record.revision_max > record.revision_min) text += fmt::format("..{}", record.revision_max);
  return text + (record.version != 0 ? fmt::format(" v{}", record.version)
                                     : fmt::format(" above v{}", record.shown_version));
}

std::string_view run_service(const ServiceStep& step, const Call& call, State& state) {
  if (const auto* lock = std::get_if<LockStep>(&step))
    return state.locks[call.is_ephemeral ? 1 : 0].run(*lock, call);
  if (const auto* lease = std::get_if<LeaseStep>(&step))
    return state.leases[lease->lease].run(
        *lease, call, std::ranges::count(state.records, lease->lease, &Record::lease) > 0);
  return state.sequence.run(std::get<SequenceStep>(step), call);
}

}  // namespace

State::State(const Round& round) {
  for (size_t i = 1; i <= kLeases; ++i)
    leases[i].life = {round.leases[i].ttl_ms, round.leases[i].due_ms};
}

std::optional<Mismatch> run_call(const Call& call, State& state) {
  if (!call.service) return Transaction(call, state).run();
  const std::string_view part = run_service(*call.service, call, state);
  return part.empty() ? std::nullopt : std::optional(Mismatch{part});
}

void expire(Record& record) {
  record = removed(record, 0);
  record.is_expired = true;
}

void drop_with_lease(Record& record) {
  record = removed(record, 1);
}

uint64_t hash_of(const State& state) {
  uint64_t hash = 0;
  const auto add = [&](auto... parts) {
    ((hash = detail::finalize(hash + 1) ^ static_cast<uint64_t>(parts)), ...);
  };
  for (const Record& each : state.records)
    add(each.type, each.ttl_ms, each.due_ms, each.lease, each.revision_min, each.revision_max,
        each.open_commit_end, each.was_absent, each.version, each.shown_version, each.watches,
        each.watches_of_absence, each.is_expired, detail::name_hash(each.value));
  for (const LockModel& lock : state.locks)
    for (const auto& hold : lock.holds) {
      add(lock.next_token, hold.has_value());
      if (hold) add(hold->life.ttl_ms, hold->life.due_ms, hold->token, hold->is_shown);
    }
  for (const LeaseModel& lease : state.leases)
    add(lease.phase, lease.life.ttl_ms, lease.life.due_ms);
  const SequenceModel& its = state.sequence;
  add(its.exists, its.cycle, its.gapless, its.exhausted, its.next, its.increment, its.min, its.max);
  for (const auto& kept : its.kept) {
    add(kept.has_value());
    if (kept) add(kept->first, kept->last, kept->due_ms, kept->is_shown);
  }
  return hash;
}

std::string describe(const State& state, const Round& round) {
  std::string text;
  for (size_t key = 0; key < kKeys; ++key)
    if (round.used[key] || state.records[key].exists())
      text += fmt::format("\n  {}{}", letter_of(key), describe(state.records[key]));
  if (round.used_locks[0]) text += "\n  lock:" + describe(state.locks[0]);
  if (round.used_locks[1]) text += "\n  ephemeral lock:" + describe(state.locks[1]);
  for (size_t i = 1; i <= kLeases; ++i)
    if (round.leases[i].id != 0)
      text += fmt::format("\n  lease {}:{}", i, describe(state.leases[i]));
  return state.sequence.exists ? text + "\n  sequence:" + describe(state.sequence) : text;
}

}  // namespace kahuna::sim::records
