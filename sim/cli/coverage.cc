#include "sim/cli/coverage.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/cli/public_calls.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

constexpr std::string_view kCall = "call:";  // before a row of public_calls.h
constexpr std::string_view kProbeNames[] = {
#include "sim/probe_names.inc"
};

// The probes that default seeds need not reach: the reason, and their names.
constexpr std::pair<std::string_view, std::string_view> kExemptProbes[] = {
    {"a client must break its protocol, or stop reading",
     "slow_http_request_refused slow_http2_request_refused unread_http2_answer_reset "
     "http2_client_resets_too_many_requests redis_request_is_too_large "
     "redis_read_waits_for_its_client stalled_native_client_closed"},
    {"an operator must start a program below the cluster's level", "older_program_refused"},
    {"a partition must decline to count its keys after many changes", "redis_counts_by_listing"},
    {"a client must send a request ahead of the handshake's answer",
     "frame_follows_a_connection_to_its_loop"},
    {"one turn of a loop must exceed its bound; frame-loss loses the same messages",
     "shard_left_out_messages"},
    {"the source must write megabytes at once, or `--verify` must run; tests/backup/follow.py does",
     "followed_batch_is_refused followed_commands_were_uploaded "
     "comparison_meets_the_import_at_an_offset"},
    {"RocksDB must compact on a thread of its own", "rocks_engine_sweep_follows_a_compaction"},
    {"lost entries must meet two elections; the random tests of tests/raft reach it",
     "raft_discards_what_no_quorum_had raft_drops_an_overruled_end "
     "raft_leader_discards_lost_entries"},
    {"it counts runs that a checker excuses, which should be few",
     "sim_damage_beyond_repair sim_state_beyond_repair sim_stopped_for_damage_without_an_atlas "
     "sim_founded_without_the_new_directory sim_model_test_is_repeated"}};

// Empty: it has none.
std::string exemption_of(const std::string& probe) {
  if (probe.starts_with(kCall)) return std::string(exemption_of_call(probe.substr(kCall.size())));
  for (const auto& [reason, names] : kExemptProbes)
    if (std::ranges::count(split_list(names, ' '), probe) > 0) return std::string(reason);
  for (const Scenario& scenario : scenarios())
    if (scenario.reaches == probe) return fmt::format("scenario {} steers to it", scenario.name);
  return "";
}

}  // namespace

Result<> check_probe_words(const RunOptions& run) {
  for (const auto& [choice, words] : run.pins) {
    const bool is_point = choice == "fault.points.only" || choice == "fault.points.favoured";
    if (!is_point && choice != "fault.aimed.steps") continue;
    for (const std::string& word : split_list(words, '+'))
      if (std::ranges::none_of(kProbeNames, [&](std::string_view name) {
            return name.starts_with("point:") == is_point && name.contains(word);
          }))
        return fail(
            ErrorCode::kInvalid,
            fmt::format("{}: no {} has '{}' in its name; --seeds 1..1 --coverage lists them",
                        choice, is_point ? "fault point" : "probe", word));
  }
  return {};
}

Coverage::Coverage() {
  for (const std::string_view name : kProbeNames) counts_[std::string(name)];
  for (const std::string& call : public_calls()) counts_[std::string(kCall) + call];
}

void Coverage::add(const ChildReport& seed) {
  ++seeds_;
  std::map<std::string, uint64_t> hits;  // several sites may have one name
  for (const auto& [name, count] : seed.probes) hits[name] += count;
  for (const FaultCount& fault : seed.faults)
    if (fault.kind.starts_with("point:")) hits[fault.kind] += fault.fired;
  for (const auto& [name, count] : hits) {
    if (name.starts_with(kCall) && !counts_.contains(name)) continue;  // an unknown command
    counts_[name].seeds += count > 0 ? 1 : 0;
    counts_[name].hits += count;
  }
}

std::string Coverage::text() const {
  std::string reached, missed;
  size_t exempt = 0, rare = 0, never = 0;
  for (const auto& [name, count] : counts_) {
    const std::string line =
        fmt::format("probe {:<46} reached in {:5.1f} % of seeds, {} times", name,
                    100.0 * double(count.seeds) / double(seeds_), count.hits);
    if (count.hits * 100 >= seeds_) {
      reached += line + "\n";
    } else if (const std::string reason = exemption_of(name); !reason.empty()) {
      ++exempt;
      reached += fmt::format("{}; exempt: {}\n", line, reason);
    } else {
      ++(count.hits > 0 ? rare : never);
      missed += count.hits > 0 ? "RARE " + line + "\n" : "NEVER probe " + name + "\n";
    }
  }
  if (seeds_ < 1000) missed += "note: some probes need about 1,000 seeds\n";
  return fmt::format("{}{}probes={} exempt={} rare={} never={}\n", reached, missed, counts_.size(),
                     exempt, rare, never);
}

}  // namespace kahuna::sim
