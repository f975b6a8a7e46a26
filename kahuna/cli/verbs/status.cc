// `kahuna status`: asks every node that the endpoints and their rosters name.
#include <fmt/format.h>

#include <algorithm>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/roll_call.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"
#include "kahuna/node/api/conditions.h"
#include "kahuna/node/api/maintenance/redundancy.h"

namespace kahuna::cli {
namespace {

// What is out of the ordinary there.
std::string note_of(const Json& status) {
  std::string note;
  for (const node::HealthCondition& each : node::conditions_in(status))
    note += (note.empty() ? "" : " | ") + each.text + "; " + each.advice;
  return note;
}

bool has_refused(const RollCall::Node& node) {
  return !node.text && status_of(node.text.error().code) == kRefused;
}

std::vector<std::string> row_of(const RollCall& call, const RollCall::Node& node) {
  const std::string address = to_string(node.address);
  const RollCall::Member* member = call.member_at(node);
  const std::string name = member ? member->name : "?";
  if (!node.text) {
    const std::string more = member && member->is_up ? "; other nodes reach it" : "";
    const char* state = has_refused(node) ? "refusing" : "unreachable";
    return {name, address, state, "", "", "", "", "", node.text.error().text + more};
  }
  const Json& status = node.status;
  if (status.kind != Json::Kind::kObject)
    return {name, address, "unreadable", "", "", "", "", "", "its status is no JSON object"};
  size_t leads = 0;
  for (const Json& partition : status["partitions"].items)
    leads += partition["role"].text == "leader";
  size_t peers = 0;
  for (const Json& peer : status["peers"].items) peers += peer["connected"].is_true();
  const size_t hosted = status["partitions"].items.size();
  return {status["name"].text,
          address,
          status["serving"].is_true() ? "serving" : "starting",
          fmt::format("{} of {}", leads, hosted),
          fmt::format("{} of {}", peers, status["peers"].items.size()),
          status["loops"].text,
          status["boot"].text,
          status["version"].text,
          note_of(status)};
}

std::string json_of(const RollCall& call, const RollCall::Node& node) {
  Object out;
  out.text("address", to_string(node.address));
  if (node.text) return out.raw("status", *node.text).take();
  if (const RollCall::Member* member = call.member_at(node)) out.text("name", member->name);
  return out.append(error_fields(node.text.error())).take();
}

// Why the cluster cannot serve all keys; "": it can.
std::string outage_of(const RollCall& call, const node::Redundancy& redundancy) {
  const auto serves = [](const RollCall::Node& node) { return node.status["serving"].is_true(); };
  if (std::ranges::none_of(call.nodes, serves)) return "no node that answers serves requests";
  const size_t stopped = call.without_quorum();
  if (stopped == 0) return "";
  std::string down = call.voters_down();
  for (const std::string& name : redundancy.needed_removed_members())
    down += (down.empty() ? "" : ", ") + name + " (removed, but still needed)";
  for (const std::string& name : call.hung_nodes())
    down += (down.empty() ? "the disk of " : ", the disk of ") + name;
  return fmt::format(
      "{} of {} partitions have no quorum; {}; see 'Lost quorum' in "
      "docs/guides/disaster-recovery.md",
      stopped, std::max(stopped, call.partitions()),
      down.empty() ? "the nodes do not reach each other" : "down: " + down);
}

class StatusVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("status", "show the nodes and their partitions", Scope::kCluster);
  }

  int run(World& world, const ConnectOptions& connect) override {
    const RollCall call = call_roll(world, *make_client(world, connect), connect);
    if (const Error* error = call.version_error()) return failed(*error, connect);
    const auto refusing = std::ranges::find_if(call.nodes, has_refused);
    if (refusing != call.nodes.end() && call.members.empty())
      return failed(refusing->text.error(), connect);
    std::vector<std::vector<std::string>> rows = {
        {"NAME", "ADDRESS", "STATE", "LEADS", "PEERS", "LOOPS", "BOOT", "VERSION", "NOTE"}};
    std::vector<std::string> json;
    for (const RollCall::Node& node : call.nodes) {
      rows.push_back(row_of(call, node));
      json.push_back(json_of(call, node));
    }
    if (connect.json) {
      console::print("{}\n", text::list_of(json));
    } else {
      console::print("{}", table(rows));
    }
    if (refusing != call.nodes.end()) {
      console::print_error("kahuna: {} refuses credentials that other nodes accept\n",
                           to_string(refusing->address));
      return kRefused;
    }
    const std::vector<Json> statuses = call.statuses();
    const node::Redundancy redundancy(statuses);
    if (const std::string zones = redundancy.zone_warning(); !zones.empty())
      console::print_error("kahuna: warning: {}\n", zones);
    const std::string outage = outage_of(call, redundancy);
    if (outage.empty()) return kSuccess;
    console::print_error("kahuna: {}\n", outage);
    return kUnavailable;
  }
};

}  // namespace

std::shared_ptr<Verb> status_verb() {
  return std::make_shared<StatusVerb>();
}

}  // namespace kahuna::cli
