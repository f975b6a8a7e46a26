// Checks that a healthy cluster answers every valid request, in all workloads and protocols.
//
//   AV1 an error in the healthy period is a violation, unless a limit explains it;
//   AV2 a limit explains only its own errors, and only in a run that can reach it;
//   AV3 a timeout needs a deadline that the load of that moment can use up;
//   AV4 an unknown outcome also needs a deadline whose margin is shorter than a commit.
//
// sim/promises.md has a row for each exemption, and sim/run/healthy_period.h defines the period.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "sim/checkers/checker.h"

namespace kahuna::sim {

// The limits of docs/reference/limits.md that the run has set below those of a real server or client.
struct LoweredLimits {
  bool stored_replies = false;
  int64_t stored_replies_max = INT64_MAX;  // of a partition
  bool requests_of_a_loop = false, operations_of_a_client = false, connections = false;
  bool request_memory = false, unread_replies = false, transaction_bytes = false;
  bool ephemeral_memory = false, idle_time = false, kept_events = false;
  bool level = false;  // an older member holds the cluster's level down
};

struct HealthyPeriod {
  Time from, to;
  // The slowest links and disks need `commit` for one write, and `transfer` for the largest value.
  // A disk may also stall for `stall` without a fault.
  Duration commit, transfer, stall;
  Duration retention = Duration::seconds(600);
  Duration request_timeout = Duration::seconds(10);  // of a node, for requests that name none
  LoweredLimits lowered;
  bool has_quotas = false;          // a client has set one
  std::vector<Time> session_calls;  // of sessions, and of other calls that take explicit locks

  bool covers(Time began, Time ended) const { return from <= began && ended <= to; }
};

// The limit that explains an error of the period. None: the error is a violation.
std::optional<std::string_view> limit_behind(const FailedRequest& request, const History& history,
                                             const HealthyPeriod& period);

// The kind of a violation is "availability". Judgement::checked counts the explained errors.
Judgement check_availability(const History& history, const HealthyPeriod& period);

}  // namespace kahuna::sim
