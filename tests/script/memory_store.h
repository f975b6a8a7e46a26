// Keys in memory, with all their revisions: what scripts run on in tests without a cluster.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/script/settings.h"
#include "kahuna/script/workspace.h"

namespace kahuna::script::testing {

class MemoryStore final : public Store {
 public:
  int64_t now_ms = 1'700'000'000'000;
  int64_t pauses = 0, reads = 0;
  int64_t pauses_max = INT64_MAX;   // of all scripts together
  int64_t deadline_ms = INT64_MAX;  // of the script that runs

  Result<Seen> read(bool ephemeral, const std::string& key, const Past& past) override {
    ++reads;
    const auto found = keys_.find({ephemeral, key});
    if (found == keys_.end()) return Seen();
    Seen last;
    for (const Seen& version : found->second) {
      if (past.revision && version.exists && version.revision == *past.revision) return version;
      if (past.as_of_ms != 0 && version.modified_ms > past.as_of_ms) break;
      last = version;
    }
    if (past.revision) return Seen();
    if (last.exists && last.expires_ms != 0 && last.expires_ms <= now_ms) last.exists = false;
    return last;
  }
  Result<std::vector<Listed>> bucket(bool ephemeral, const std::string& bucket, const Past& past,
                                     size_t) override {
    return list(ephemeral, bucket + "/", past, /*deep=*/false);
  }
  Result<std::vector<Listed>> prefix(bool ephemeral, const std::string& prefix, const Past& past,
                                     size_t) override {
    return list(ephemeral, prefix, past, /*deep=*/true);
  }
  Result<int64_t> next(const std::string& sequence) override { return ++sequences_[sequence]; }
  Result<> require(const std::string&, int64_t) override { return {}; }
  Result<> sleep(int64_t ms) override {
    now_ms += ms;
    if (now_ms <= deadline_ms) return {};
    return fail(ErrorCode::kTimeout, "the script timed out");
  }
  Result<> pause(Duration) override {
    if (++pauses <= pauses_max) return {};
    return fail(ErrorCode::kTimeout, "the script timed out");
  }
  void set_time(RunContext& around) override { around.now_ms = around.cluster_ms = now_ms; }

  void carry_out(const std::vector<Workspace::Write>& writes) {
    if (!writes.empty()) ++now_ms;  // each has a moment of its own
    for (const Workspace::Write& write : writes) {
      std::vector<Seen>& versions = keys_[{write.ephemeral, write.key}];
      Seen next = versions.empty() ? Seen() : versions.back();
      next.modified_ms = now_ms;
      if (write.what == Workspace::Write::What::kDelete) {
        next.exists = false;
        ++next.revision;
      } else {
        if (write.what != Workspace::Write::What::kExtend) {
          ++next.revision;
          next.value = write.value;
        }
        next.exists = true;
        if (write.what != Workspace::Write::What::kReplace)
          next.expires_ms = write.ttl_ms > 0 ? now_ms + write.ttl_ms : 0;
      }
      versions.push_back(next);
    }
  }
  // "key=value" of all that is there; ephemeral ones with a *.
  std::vector<std::string> dump() {
    std::vector<std::string> all;
    for (const auto& [name, versions] : keys_)
      if (versions.back().exists)
        all.push_back((name.first ? "*" : "") + name.second + "=" + versions.back().value);
    return all;
  }

 private:
  std::vector<Listed> list(bool ephemeral, const std::string& prefix, const Past& past, bool deep) {
    std::vector<Listed> found;
    for (const auto& [name, versions] : keys_) {
      if (name.first != ephemeral || !name.second.starts_with(prefix)) continue;
      if (!deep && name.second.find('/', prefix.size()) != std::string::npos) continue;
      Seen seen = *read(ephemeral, name.second, past);
      if (seen.exists) found.push_back({name.second, std::move(seen)});
    }
    return found;
  }

  std::map<std::pair<bool, std::string>, std::vector<Seen>> keys_;
  std::map<std::string, int64_t> sequences_;
};

// Runs a script to its end, and carries out what it writes if it is committed.
inline Outcome run(MemoryStore& store, const Program& program,
                   const std::vector<Parameter>& parameters = {}) {
  const auto settings = settings_of(program, parameters);
  if (!settings) return {.kind = Kind::kErrored, .reason = settings.error().text};
  store.deadline_ms = store.now_ms + settings->timeout_ms;
  Memory memory(kMemoryMax);
  Workspace workspace(store, memory, settings->snapshot_ms);
  Machine machine(program, parameters, workspace, memory);
  auto outcome = machine.run();
  if (!outcome) return {.kind = Kind::kAborted, .reason = outcome.error().text};
  if (is_failure(outcome->kind)) return *std::move(outcome);
  const bool committed = machine.end() == End::kCommitted ||
                         (settings->auto_commit && machine.end() != End::kRolledBack);
  if (!committed) return {.kind = Kind::kAborted, .reason = "Transaction aborted"};
  (void)workspace.complete(*outcome);
  store.carry_out(workspace.writes());
  return *std::move(outcome);
}

inline Outcome run(MemoryStore& store, std::string_view text,
                   const std::vector<Parameter>& parameters = {}) {
  const auto program = compile(text);
  if (program) return run(store, **program, parameters);
  return {.kind = Kind::kErrored, .reason = program.error().text};
}

inline std::string_view name_of(Kind kind) {
  switch (kind) {
    case Kind::kSet: return "set";
    case Kind::kNotSet: return "not set";
    case Kind::kExtended: return "extended";
    case Kind::kGet: return "get";
    case Kind::kDeleted: return "deleted";
    case Kind::kExists: return "exists";
    case Kind::kDoesNotExist: return "does not exist";
    default: return "failed";
  }
}

// What a script returns, a line an item; of a failure: its reason.
inline std::string outcome_text(const Outcome& outcome) {
  if (is_failure(outcome.kind)) return outcome.reason;
  std::string text;
  for (const Item& item : outcome.items)
    text += (&item == outcome.items.data() ? "" : "\n") + item.value.value_or("-");
  return text;
}

}  // namespace kahuna::script::testing
