// `kahuna scrub`: asks nodes to search their disks for damage, and waits for what they find.
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"

namespace kahuna::cli {
namespace {

constexpr Duration kPollInterval = Duration::millis(500);
// A node that has not answered so often in a row is gone.
constexpr int kPollsMax = 4;

struct Scrubbed {
  Address address;
  std::string name;
  std::string number;  // of the scrub that was begun, or was under way
  Result<Json> last = fail(ErrorCode::kTimeout, "no answer in time");
  std::string text;  // of last
  int silent = 0;
  bool ended() const { return !last || !(*last)["running"].is_true(); }
};

// `begin`: the name of the node there, to begin.
Result<Json> tell(World& world, client::Client& client, const Address& address,
                  const std::string& begin, std::string& text) {
  auto answer =
      ask<std::string>(world, client, [&](auto& c, auto done) { c.scrub(address, begin, done); });
  if (!answer) return fail(answer.error());
  text = *answer;
  return parse_json(text);
}

void poll(World& world, client::Client& client, Scrubbed& node) {
  auto now = tell(world, client, node.address, "", node.text);
  if (!now && ++node.silent < kPollsMax) return;
  node.silent = now ? 0 : node.silent;
  if (now && (*now)["scrub"].text != node.number)
    now = fail(ErrorCode::kUnavailable, "the node restarted during the scrub; its log says why");
  node.last = std::move(now);
}

// Asks the endpoints, and whoever they know, to begin. Of the members of the cluster, those that do
// not answer are among what is returned; endpoints that name no member, once one is known, are not.
Result<std::vector<Scrubbed>> begin_all(World& world, client::Client& client,
                                        const ConnectOptions& connect, const std::string& name) {
  std::vector<Scrubbed> found;
  std::vector<Scrubbed> silent;
  std::vector<Address> nodes = connect.endpoints;
  for (size_t i = 0; i < nodes.size(); ++i) {
    Scrubbed node{.address = nodes[i]};
    auto told = tell(world, client, node.address, "", node.text);
    for (const Address& other : client.known_nodes())
      if (std::find(nodes.begin(), nodes.end(), other) == nodes.end()) nodes.push_back(other);
    if (!told) {
      node.last = fail(told.error());
      silent.push_back(std::move(node));
      continue;
    }
    node.name = (*told)["name"].text;
    const bool twice = std::any_of(found.begin(), found.end(),
                                   [&](const Scrubbed& s) { return s.name == node.name; });
    if (twice || (!name.empty() && node.name != name)) continue;
    node.last = tell(world, client, node.address, node.name, node.text);
    if (!node.last && status_of(node.last.error().code) == kRefused) return fail(node.last.error());
    if (node.last) node.number = (*node.last)["scrub"].text;
    if (node.number == "0")
      node.last = fail(ErrorCode::kUnavailable, "the node is still starting; try again");
    found.push_back(std::move(node));
  }
  const std::vector<Address> members = client.known_nodes();
  std::erase_if(silent, [&](const Scrubbed& node) {
    return std::find(members.begin(), members.end(), node.address) == members.end();
  });
  if (found.empty() && !silent.empty() && silent.size() == members.size())
    return fail(silent.front().last.error());
  if (found.empty() && silent.empty())
    return fail(ErrorCode::kInvalid,
                "no node that answers is named '" + name + "'; 'kahuna status' lists them");
  if (found.empty())
    for (Scrubbed& node : silent)
      node.last.error().text += "; no node that answers is named '" + name + "'";
  if (found.empty() || name.empty())
    for (Scrubbed& node : silent) found.push_back(std::move(node));
  return found;
}

std::string json_of(const Scrubbed& node) {
  if (node.last) return node.text;
  Object out;
  if (!node.name.empty()) out.text("name", node.name);
  out.text("address", to_string(node.address));
  return out.append(error_fields(node.last.error())).take();
}

double mib_of(const Json& bytes) {
  return std::strtod(bytes.text.c_str(), nullptr) / (1 << 20);
}

// A node adds what it has read when it is through with a log, and at the end.
void show_progress(const std::vector<Scrubbed>& nodes, const console::Pace& pace) {
  std::string line = fmt::format("{:.0f} s", pace.elapsed().count());
  for (const Scrubbed& node : nodes) {
    line += ", " + (node.name.empty() ? to_string(node.address) : node.name);
    if (node.ended())
      line += " done";
    else
      line += fmt::format(" {:.0f} MiB read", mib_of((*node.last)["bytes"]));
  }
  console::show_progress(line);
}

void print(const Scrubbed& node) {
  if (!node.last) {
    console::print("{}: {}\n", node.name.empty() ? to_string(node.address) : node.name,
                   node.last.error().text);
    return;
  }
  const Json& last = *node.last;
  const double mib = mib_of(last["bytes"]);
  const size_t damaged = last["damaged"].items.size();
  if (damaged == 0)
    console::print("{}: {:.1f} MiB read, no damage\n", node.name, mib);
  else
    console::print("{}: {:.1f} MiB read, {} damaged, {} of them repaired\n", node.name, mib,
                   damaged, last["repaired"].text);
  if (const uint64_t count = whole_number(last["compared"]); count > 0)
    console::print("  partitions that it leads, compared on all replicas: {}\n", count);
  if (const uint64_t count = whole_number(last["not_compared"]); count > 0)
    console::print(
        "  not compared on all replicas: {}; a node is down or behind, or the level is held\n",
        count);
  for (const Json& text : last["damaged"].items) console::print("  {}\n", text.text);
}

class ScrubVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("scrub", "verify and repair the data on the nodes' disks, and wait for the result",
                Scope::kCluster);
    syntax.option("--node", node_, "the name of one node; without it, all that answer");
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto client = make_client(world, connect);
    auto nodes = begin_all(world, *client, connect, node_);
    if (!nodes) return failed(nodes.error(), connect);
    const console::Pace pace;
    while (std::any_of(nodes->begin(), nodes->end(),
                       [](const Scrubbed& node) { return !node.ended(); })) {
      show_progress(*nodes, pace);
      run_for(world, kPollInterval);
      for (Scrubbed& node : *nodes)
        if (!node.ended()) poll(world, *client, node);
    }
    int status = kSuccess;
    std::vector<std::string> json;
    for (const Scrubbed& node : *nodes) {
      json.push_back(json_of(node));
      if (!connect.json) print(node);
      if (!node.last)
        status = kUnavailable;
      else if (status == kSuccess && !(*node.last)["damaged"].items.empty())
        status = kNegative;
    }
    if (connect.json) console::print("{}\n", text::list_of(json));
    return status;
  }

 private:
  std::string node_;
};

}  // namespace

std::shared_ptr<Verb> scrub_verb() {
  return std::make_shared<ScrubVerb>();
}

}  // namespace kahuna::cli
