#include "kahuna/gateway/operators/summary.h"

#include <memory>
#include <utility>
#include <vector>

#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/loops/status.h"
#include "kahuna/text/writer.h"

namespace kahuna::gateway::operators {
namespace {

constexpr Duration kStatusTimeout = Duration::seconds(1);

struct Collection {
  std::string own_name;
  std::vector<std::string> nodes;  // as JSON, in the order of the member list
  size_t missing = 0;
  Callback<void(std::string)> done;

  void add(size_t place, std::string json) {
    nodes[place] = std::move(json);
    if (--missing > 0) return;
    std::vector<std::string> bounds;
    for (const int64_t each : node::Latencies::kBoundsMicros)
      bounds.push_back(std::to_string(each));
    done(text::Object()
             .text("asked", own_name)
             .raw("bounds_us", text::list_of(bounds))
             .raw("nodes", text::list_of(nodes))
             .json());
  }
};

std::string with_status(const std::string& name, const std::string& status) {
  return text::Object().text("name", name).raw("status", status).json();
}

}  // namespace

void collect_summary(node::FrontendApi& service, Callback<void(std::string)> done) {
  service.collect_status([&service, done = std::move(done)](const node::NodeStatus& own) mutable {
    auto all = std::make_shared<Collection>();
    all->own_name = own.name;
    all->done = std::move(done);
    std::vector<const node::RosterMember*> others;
    for (const node::RosterMember& member : own.roster.members)
      if (member.state != node::MemberState::kRemoved && member.node != own.node)
        others.push_back(&member);
    all->nodes.resize(others.size() + 1);
    all->missing = all->nodes.size();
    for (size_t i = 0; i < others.size(); ++i) {
      node::Request request;
      request.command.kind = node::kStatusRequest;
      request.timeout = kStatusTimeout;
      service.send_via(
          others[i]->node, std::move(request),
          [all, i, name = others[i]->name](const node::Response& response) {
            all->add(
                i + 1,
                response.ok()
                    ? with_status(name, response.status)
                    : text::Object().text("name", name).text("error", response.error.text).json());
          });
    }
    all->add(0, with_status(own.name, to_json(own)));
  });
}

}  // namespace kahuna::gateway::operators
