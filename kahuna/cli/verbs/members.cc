// `kahuna members`: who holds the cluster's data, and who is to.
#include <fmt/format.h>

#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/member_checks.h"
#include "kahuna/cli/verbs/member_list.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"
#include "schemas/kinds_generated.h"

namespace kahuna::cli {
namespace {

struct MembersOptions {
  std::string what;  // the action
  std::string name;  // of the member; add: where the new node waits
  bool learner = false;
  bool force = false;  // remove: despite member_checks.h
  std::string wait;
};

// What is to be said of a node that is of no cluster yet.
std::string outsider(const Address& address, const Json& status) {
  const std::string at = to_string(address);
  if (!status["waiting"].is_true())
    return "the cluster of the node at " + at + " is not founded yet";
  return "the node at " + at + " waits to join a cluster: 'kahuna members add " + at +
         "' at a member of that cluster adds it";
}

// Asks the endpoints, and then whoever they know: all of them, or until one knows the members.
enum class Ask : uint8_t { kAll, kUntilOneKnows };
Result<MemberList> survey(World& world, client::Client& client, const ConnectOptions& connect,
                          Ask whom) {
  std::vector<Json> statuses;
  Error why(ErrorCode::kUnavailable, "no node answers");
  bool outside = false;  // `why` is about a node that answers
  std::vector<Address> nodes = connect.endpoints;
  for (size_t i = 0; i < nodes.size(); ++i) {
    auto text =
        ask<std::string>(world, client, [&](auto& c, auto done) { c.status(nodes[i], done); });
    for (const Address& other : client.known_nodes())
      if (std::find(nodes.begin(), nodes.end(), other) == nodes.end()) nodes.push_back(other);
    if (!text) {
      if (!outside) why = text.error();
      outside |= text.error().code == ErrorCode::kVersion;
      continue;
    }
    ASSIGN_OR_RETURN(Json status, parse_json(*text));
    if (status["cluster"].text == "0") {
      outside = true;
      why = {ErrorCode::kUnavailable, outsider(nodes[i], status)};
    }
    if (status["members"].items.empty()) continue;
    statuses.push_back(std::move(status));
    if (whom == Ask::kUntilOneKnows) break;
  }
  if (statuses.empty()) return std::unexpected(why);
  return list_members(statuses);
}

int list(World& world, client::Client& client, const ConnectOptions& connect) {
  const auto roster = survey(world, client, connect, Ask::kAll);
  if (!roster) return failed(roster.error(), connect);
  std::vector<std::vector<std::string>> rows = {{"NAME", "ADDRESS", "STATE", "VOTES IN", "NODE"}};
  std::vector<std::string> json;
  for (const MemberList::Member& m : roster->members) {
    rows.push_back({m.name, m.address, m.state(),
                    fmt::format("{} of {}", m.votes, roster->partitions), m.node});
    Object out;
    out.text("name", m.name).text("address", m.address).text("state", m.state());
    out.number("votes", m.votes)
        .number("learns", m.learns)
        .number("partitions", roster->partitions);
    json.push_back(out.text("node", m.node).take());
  }
  if (connect.json)
    console::print("{}\n", text::list_of(json));
  else
    console::print("{}", table(rows));
  if (!connect.json && std::ranges::count(roster->members, "unknown", &MemberList::Member::state))
    console::print_error(
        "kahuna: some states are unknown, because the leader of a partition did not answer; try "
        "again, or see 'kahuna status'\n");
  return kSuccess;
}

// "NUMBER NAME" of the node at the address; empty if it belongs to a cluster. Behind a load balancer
// only the members can reach it.
Result<std::string> identify(World& world, client::Client& client, const Address& address) {
  const auto text =
      ask<std::string>(world, client, [&](auto& c, auto done) { c.status(address, done); });
  if (text) {
    ASSIGN_OR_RETURN(const Json status, parse_json(*text));
    return status["cluster"].text == "0" ? status["node"].text + " " + status["name"].text : "";
  }
  const client::Request request{.kind = static_cast<uint8_t>(wire::RequestKind::Members),
                                .key = "identify " + to_string(address)};
  const auto reply =
      ask<client::Reply>(world, client, [&](auto& c, auto done) { c.ask(request, done); });
  if (reply) return reply->value;
  if (status_of(reply.error().code) == kRefused) return fail(reply.error());
  return fail(ErrorCode::kUnavailable,
              "no node answers at " + to_string(address) + ": start it there with --join wait");
}

// The wish for a node that waits at that address to be asked for.
Result<std::string> wish_to_add(World& world, client::Client& client,
                                const MembersOptions& options) {
  ASSIGN_OR_RETURN(Address address, parse_address(options.name));
  ASSIGN_OR_RETURN(const std::string node, identify(world, client, address));
  if (node.empty())
    return fail(ErrorCode::kInvalid,
                "the node at " + options.name + " belongs to a cluster already");
  return "join " + node + " " + options.name + (options.learner ? " learner" : " voter");
}

// The wish about a member. Its node goes along: sent again because an answer was lost, the wish is
// not about who has come in its place meanwhile. Without it (0) the leader goes by the name.
Result<std::string> wish_about_member(World& world, client::Client& client,
                                      const ConnectOptions& connect,
                                      const MembersOptions& options) {
  ASSIGN_OR_RETURN(MemberList roster, survey(world, client, connect, Ask::kUntilOneKnows));
  if (options.what == "remove") {
    ASSIGN_OR_RETURN(const std::string warning,
                     check_removal(world, client, connect, options.name, options.force));
    if (!warning.empty()) console::print_error("kahuna: warning: {}\n", warning);
  }
  std::string node = "0";
  for (const MemberList::Member& m : roster.members)
    if (m.name == options.name && m.recorded != "removed") node = m.node;
  return options.what + " " + options.name + " " + node;
}

class MembersVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("members", "show or change the members of the cluster", Scope::kCluster);
    syntax.optional("action", options_.what,
                    "list | add | remove | promote | can-stop | can-remove", Takes::kText);
    syntax.optional("name", options_.name,
                    "the member; add: HOST:PORT of a server that was started with --join wait",
                    Takes::kText);
    syntax.option("--learner", options_.learner,
                  "add: it replicates all data, but does not vote until promoted");
    syntax.option("--force", options_.force,
                  "remove: also while another member is down, or partitions have no majority");
    syntax.option("--wait", options_.wait,
                  "can-stop, can-remove: wait so long for a yes, such as 10m");
  }
  Result<> check() override {
    const std::vector<std::string> words = {"list",    "add",      "remove",
                                            "promote", "can-stop", "can-remove"};
    if (options_.what.empty())
      return fail(ErrorCode::kInvalid,
                  "usage: kahuna members list | add HOST:PORT | remove NAME | promote NAME | "
                  "can-stop NAME | can-remove NAME");
    RETURN_IF_ERROR(one_of("the argument after 'members'", options_.what, words));
    if (options_.name.empty() != (options_.what == "list"))
      return fail(ErrorCode::kInvalid, options_.what == "list"
                                           ? "'members list' takes no name"
                                           : "name the member: kahuna members " + options_.what +
                                                 (options_.what == "add" ? " HOST:PORT" : " NAME"));
    if (options_.learner && options_.what != "add")
      return fail(ErrorCode::kInvalid, "--learner goes with 'members add' only");
    if (options_.force && options_.what != "remove")
      return fail(ErrorCode::kInvalid, "--force goes with 'members remove' only");
    if (!options_.wait.empty()) {
      if (!is_question())
        return fail(ErrorCode::kInvalid, "--wait goes with 'can-stop' and 'can-remove' only");
      ASSIGN_OR_RETURN(wait_, read_duration("--wait", options_.wait));
    }
    if (options_.what == "add") {
      ASSIGN_OR_RETURN(const Address address, read_address("members add", options_.name));
      options_.name = to_string(address);
    }
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (is_question())
      return answer_question(world, connect, {options_.name, options_.what == "can-remove", wait_});
    const auto client = make_client(world, connect);
    if (options_.what == "list") return list(world, *client, connect);
    Result<std::string> wish = options_.what == "add"
                                   ? wish_to_add(world, *client, options_)
                                   : wish_about_member(world, *client, connect, options_);
    if (!wish && options_.what != "add") return failed(wish.error(), connect);
    if (!wish) {
      report_error(wish.error(), connect.json);
      return status_of(wish.error().code);
    }
    const auto reply = ask<client::WriteReply>(
        world, *client, [&](auto& c, auto done) { c.members(*wish, std::nullopt, done); });
    if (!reply) return failed(reply.error(), connect);
    // Only a newly recorded change has a stamp.
    const bool already = reply->done && !reply->stamp;
    if (connect.json)
      print_json(Object().truth("done", reply->done).truth("already", already));
    else if (already)
      console::print("nothing to do; 'kahuna members list' shows the members\n");
    else if (reply->done)
      console::print("recorded; 'kahuna members list' shows the progress\n");
    else
      console::print_error("kahuna: another command has just changed the members; try again\n");
    return reply->done ? kSuccess : kNegative;
  }

 private:
  bool is_question() const { return options_.what.starts_with("can-"); }

  MembersOptions options_;
  Duration wait_;
};

}  // namespace

std::shared_ptr<Verb> members_verb() {
  return std::make_shared<MembersVerb>();
}

}  // namespace kahuna::cli
