#include <fmt/format.h>

#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/placing.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

struct NodeShare {
  uint64_t replicas = 0, leads = 0, bytes = 0;
};

NodeShare share_of(const Survey& survey, const std::string& node) {
  NodeShare share;
  for (const Survey::Partition& each : survey.partitions) {
    if (!each.id || !(is_among(node, each.voters) || is_among(node, each.learners))) continue;
    ++share.replicas;
    share.leads += each.leader == node;
    share.bytes += each.bytes;
  }
  return share;
}

std::string with_commas(const std::vector<std::string>& parts) {
  return fmt::format("{}", fmt::join(parts, ","));
}

std::string json_start(const Survey& survey, size_t place) {
  if (place == 0 || place == survey.partitions.size()) return "null";
  const Survey::Partition& its = survey.partitions[place];
  return Object()
      .text("hash", fmt::format("{:016x}", its.start_hash))
      .text_or_bytes("key", its.start_key)
      .take();
}

void print_survey_json(const Survey& survey) {
  std::vector<std::string> nodes, partitions;
  for (const Survey::Member& each : survey.members) {
    const NodeShare share = share_of(survey, each.name);
    Object out;
    out.text("name", each.name).text("zone", each.zone).truth("up", each.up);
    out.truth("drained", each.drained).number("replicas", share.replicas);
    nodes.push_back(out.number("leads", share.leads).number("bytes", share.bytes).take());
  }
  for (size_t i = 0; i < survey.partitions.size(); ++i) {
    const Survey::Partition& its = survey.partitions[i];
    Object out;
    out.number("id", its.id.value()).number("generation", its.generation);
    out.raw("start", json_start(survey, i)).raw("end", json_start(survey, i + 1));
    out.number("bytes", its.bytes).number("requests_per_second", its.requests_per_second);
    out.number("factor", its.factor).text("leader", its.leader).values("voters", its.voters);
    out.values("learners", its.learners).values("wanted", its.wanted);
    partitions.push_back(out.truth("moving", its.moving).text("reason", its.reason).take());
  }
  Object leaders;
  leaders.text("policy", survey.leaders.together ? "together" : "spread");
  leaders.text("zone", survey.leaders.zone).text("node", survey.leaders.node);
  print_json(Object()
                 .number("factor", survey.factor)
                 .truth("balances", survey.balances)
                 .raw("leaders", leaders.text("spread_for", survey.leaders.spread_for).take())
                 .list("nodes", std::move(nodes))
                 .list("partitions", std::move(partitions)));
}

std::string start_cell(const Survey::Partition& partition) {
  constexpr size_t kKeyBytesShown = 32;
  if (!partition.id) return "(meta)";
  std::string cell = fmt::format("{:016x}", partition.start_hash);
  if (partition.start_key.empty()) return cell;
  return cell + " " + console::in_quotes(partition.start_key.substr(0, kKeyBytesShown)) +
         (partition.start_key.size() > kKeyBytesShown ? "..." : "");
}

std::string leaders_line(const Survey::Leaders& leaders) {
  std::string line = leaders.together ? "leaders: together" : "leaders: spread";
  if (!leaders.spread_for.empty()) line += ", but spread for " + leaders.spread_for + " at present";
  if (!leaders.node.empty()) line += "; gathering node: " + leaders.node;
  if (!leaders.zone.empty()) line += "; preferred zone: " + leaders.zone;
  return line;
}

void print_survey(const Survey& survey) {
  std::vector<std::vector<std::string>> partitions{
      {"ID", "FROM", "SIZE", "REQ/S", "REPLICAS", "LEADER", "LAST CHANGE"}};
  for (const Survey::Partition& each : survey.partitions) {
    std::string replicas = each.voters.empty() ? "?" : with_commas(each.voters);
    if (each.moving) replicas += " -> " + with_commas(each.wanted);
    partitions.push_back({std::to_string(each.id.value()), start_cell(each),
                          placement::bytes_text(each.bytes),
                          std::to_string(each.requests_per_second), replicas,
                          each.leader.empty() ? "?" : each.leader, each.reason});
  }
  std::vector<std::vector<std::string>> nodes{
      {"NODE", "ZONE", "STATE", "REPLICAS", "LEADS", "SIZE"}};
  for (const Survey::Member& each : survey.members) {
    const NodeShare share = share_of(survey, each.name);
    std::string state = each.up ? "up" : "down";
    if (each.drained) state += share.replicas > 0 ? ", draining" : ", drained";
    nodes.push_back({each.name, each.zone.empty() ? "-" : each.zone, state,
                     std::to_string(share.replicas), std::to_string(share.leads),
                     placement::bytes_text(share.bytes)});
  }
  console::print("{}\n{}\nreplication factor: {}; balance: {}\n{}\n", table(partitions),
                 table(nodes), survey.factor == 0 ? "all" : std::to_string(survey.factor),
                 survey.balances ? "on" : "off", leaders_line(survey.leaders));
}

class PartitionsVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("partitions", "show the partitions, or place their replicas and leaders",
                Scope::kCluster);
    syntax.optional("action", what_,
                    "list | replicas FACTOR [PARTITION] | move PARTITION NODE,NODE,… | "
                    "leaders POLICY");
    syntax.optional("first", first_,
                    "replicas: 1..9, all, or (of a partition) default; move: the partition; "
                    "leaders: together or spread");
    syntax.optional("second", second_,
                    "replicas: the partition (none: the cluster); move: its nodes");
    syntax.option("--zone", zone_, "leaders together: the zone in which they gather if they can");
    wait_.declare(syntax);
  }

  Result<> check() override {
    RETURN_IF_ERROR(
        one_of("the argument after 'partitions'", what_, {"list", "replicas", "move", "leaders"}));
    if (what_ == "leaders") RETURN_IF_ERROR(check_leaders());
    if (!zone_.empty() && (what_ != "leaders" || first_ != "together"))
      return fail(ErrorCode::kInvalid, "--zone goes with 'partitions leaders together' only");
    if (what_ == "list" && !first_.empty())
      return fail(ErrorCode::kInvalid, "'partitions list' takes no further argument");
    if (what_ == "replicas") RETURN_IF_ERROR(check_replicas());
    if (what_ == "move") RETURN_IF_ERROR(check_move());
    RETURN_IF_ERROR(wait_.check());
    if (what_ != "move" && wait_.asks_for_a_wait())
      return fail(ErrorCode::kInvalid, "--wait goes with 'partitions move' only");
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto client = make_client(world, connect);
    if (what_ == "replicas") return set_replicas(world, *client, connect);
    if (what_ == "leaders") return set_leaders(world, *client, connect);
    if (what_ == "move") return move(world, *client, connect);
    const auto survey = survey_partitions(world, *client);
    if (!survey) return failed(survey.error(), connect);
    connect.json ? print_survey_json(*survey) : print_survey(*survey);
    return kSuccess;
  }

 private:
  Result<> check_replicas() {
    if (!second_.empty()) {
      ASSIGN_OR_RETURN(partition_, read_partition(second_));
    }
    if (first_ == "all") factor_ = 0;
    if (first_.size() == 1 && first_[0] >= '1' && first_[0] <= '9')
      factor_ = uint32_t(first_[0] - '0');
    if (factor_ || (partition_ && first_ == "default")) return {};
    return fail(ErrorCode::kInvalid,
                "write the factor after 'replicas': 1..9, all, or default followed by a partition");
  }

  Result<> check_leaders() const {
    if ((first_ != "together" && first_ != "spread") || !second_.empty())
      return fail(
          ErrorCode::kInvalid,
          "write 'partitions leaders together [--zone ZONE]' or 'partitions leaders spread'");
    if (!zone_.empty()) RETURN_IF_ERROR(check_name("--zone", zone_));
    return {};
  }

  Result<> check_move() {
    nodes_ = parts_of(second_);
    if (nodes_.empty())
      return fail(
          ErrorCode::kInvalid,
          "write a partition and all nodes that are to hold it: kahuna partitions move 3 n1,n2,n4");
    ASSIGN_OR_RETURN(partition_, read_partition(first_));
    for (const std::string& node : nodes_) RETURN_IF_ERROR(check_name("the node", node));
    std::ranges::sort(nodes_);
    return {};
  }

  int set_replicas(World& world, client::Client& client, const ConnectOptions& connect) const {
    const auto recorded = ask<void>(world, client, [&](auto& target, auto done) {
      if (partition_) return client::set_replicas(target, *partition_, factor_, done);
      client::set_replicas(target, *factor_, done);
    });
    return report(recorded, connect);
  }

  int set_leaders(World& world, client::Client& client, const ConnectOptions& connect) const {
    const auto recorded = ask<void>(world, client, [&](auto& target, auto done) {
      if (first_ == "spread") return client::spread_leaders(target, done);
      client::keep_leaders_together(target, zone_, done);
    });
    return report(recorded, connect);
  }

  int report(const Result<>& recorded, const ConnectOptions& connect) const {
    if (!recorded) return failed(recorded.error(), connect);
    connect.json ? print_json(Object().truth("recorded", true))
                 : console::write("recorded; 'kahuna partitions' shows the progress\n");
    return kSuccess;
  }

  int move(World& world, client::Client& client, const ConnectOptions& connect) const {
    const auto recorded = ask<void>(world, client, client::move_partition, *partition_, nodes_);
    if (!recorded) return failed(recorded.error(), connect);
    const auto is_left = [this](const Survey::Partition& each) -> Result<bool> {
      if (each.id != partition_) return false;
      if (each.wanted == nodes_) return each.moving;
      return fail(ErrorCode::kUnavailable,
                  "the move was given up; the partition was " + each.reason);
    };
    return wait_.run(
        world, client, connect, is_left,
        fmt::format("partition {} is on {}", partition_->value(), with_commas(nodes_)));
  }

  std::string what_ = "list", first_, second_, zone_;
  std::optional<PartitionId> partition_;
  std::optional<uint32_t> factor_;
  std::vector<std::string> nodes_;
  MoveWait wait_;
};

class MoveLeaderVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("move-leader", "make another node lead a partition; no request fails",
                Scope::kCluster);
    syntax.argument("partition", text_, "its number", Takes::kText);
    syntax.argument("node", node_, "the name of the new leader", Takes::kText);
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(id_, read_partition(text_));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto moved = ask<void>(world, connect, &client::Client::move_leader, id_, node_);
    if (!moved) return failed(moved.error(), connect);
    if (connect.json) {
      print_json(Object().number("partition", id_.value()).text("leader", node_));
    } else {
      console::print("partition {} is led by {}\n", id_.value(), node_);
    }
    return kSuccess;
  }

 private:
  std::string text_, node_;
  PartitionId id_;
};

}  // namespace

std::shared_ptr<Verb> partitions_verb() {
  return std::make_shared<PartitionsVerb>();
}
std::shared_ptr<Verb> move_leader_verb() {
  return std::make_shared<MoveLeaderVerb>();
}

}  // namespace kahuna::cli
