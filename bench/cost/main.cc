// cost ROLE SEED [OPERATION…] prints a line of JSON with the totals of each operation.
// Under callgrind it also writes a profile of each. `run` is the command for people.
#include <algorithm>
#include <charconv>
#include <deque>
#include <iostream>
#include <map>

#include "bench/cost/cluster.h"
#include "bench/cost/counts.h"

namespace kahuna::cost {
namespace {

void print_counts(const Operation& operation) {
  const auto field = [](const char* name, uint64_t total) {
    std::cout << ", \"" << name << "\": " << total;
  };
  std::cout << R"({"operation": ")" << operation.name << '"';
  field("calls", operation.calls);
  // A build without counted_memory.cc lacks these three.
  if (counts.copied_bytes > 0) {
    field("allocations", counts.allocations);
    field("allocated_bytes", counts.allocated_bytes);
    field("copied_bytes", counts.copied_bytes);
  }
  field("engine_rows", counts.engine_rows);
  field("engine_bytes", counts.engine_bytes);
  field("journal_bytes", counts.journal_bytes);
  field("raft_messages", counts.raft_messages);
  field("sends", counts.sends);
  field("sent_bytes", counts.sent_bytes);
  std::cout << "}\n";
}

Result<> named(const Cluster& cluster, Result<> outcome) {
  if (outcome) return {};
  return fail(outcome.error().code, cluster.operation().name + (": " + outcome.error().text));
}

// The clusters pass each phase together, because callgrind translates all code again whenever
// instrumentation starts or stops.
Result<> measure(std::deque<Cluster>& clusters) {
  for (Cluster& cluster : clusters) RETURN_IF_ERROR(named(cluster, cluster.warm_up()));
  start_instrumentation();
  for (Cluster& cluster : clusters) {
    counts = {};
    RETURN_IF_ERROR(named(cluster, cluster.run_counted_round()));
    write_profile(cluster.operation().name);
    print_counts(cluster.operation());
  }
  stop_instrumentation();
  for (Cluster& cluster : clusters) RETURN_IF_ERROR(named(cluster, cluster.verify()));
  return {};
}

Result<const Operation*> find_operation(std::string_view name) {
  std::string known;
  for (const Operation& operation : operations()) {
    if (name == operation.name) return &operation;
    known += std::string(" ") + operation.name;
  }
  return fail(ErrorCode::kInvalid,
              "unknown operation '" + std::string(name) + "'; choose from" + known);
}

bool parse_seed(std::string_view text, uint64_t& seed) {
  return std::from_chars(text.begin(), text.end(), seed) == std::from_chars_result{text.end(), {}};
}

Result<> run_command(std::span<char*> arguments) {
  const std::map<std::string_view, Role> roles{
      {"all", Role::kAll}, {"leader", Role::kLeader}, {"follower", Role::kFollower}};
  uint64_t seed = 0;
  if (arguments.size() < 2 || !roles.contains(arguments[0]) || !parse_seed(arguments[1], seed))
    return fail(ErrorCode::kInvalid, "usage: cost all|leader|follower SEED [OPERATION...]");
  const Role role = roles.at(arguments[0]);
  std::deque<Cluster> clusters;
  for (const char* name : arguments.subspan(2)) {
    ASSIGN_OR_RETURN(const Operation* operation, find_operation(name));
    clusters.emplace_back(*operation, role, seed);
  }
  if (clusters.empty())
    for (const Operation& operation : operations()) clusters.emplace_back(operation, role, seed);
  return measure(clusters);
}

}  // namespace
}  // namespace kahuna::cost

int main(int count, char** arguments) {
  const kahuna::Result<> outcome = kahuna::cost::run_command({arguments + 1, arguments + count});
  if (!outcome) std::cerr << outcome.error().text << '\n';
  return outcome ? 0 : 2;
}
