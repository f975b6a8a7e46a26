#include "kahuna/node/assembly/loop_links.h"

#include <utility>

#include "kahuna/node/transport/wire_requests.h"
#include "runtime/probe.h"

namespace kahuna::node {

LoopLinks::LoopLinks(const ConnectionOptions& options, Service& service, MainLoop& main_loop)
    : options_(options), service_(service), main_loop_(main_loop) {
  service.links().peers = this;
}

void LoopLinks::set_table(std::shared_ptr<const PeerTable> table) {
  table_ = std::move(table);
  std::vector<NodeId> lost;
  std::erase_if(links_, [&](const auto& each) {
    const Dialer& link = *each.second;
    const PeerTable::Member* member = table_->find(link.member);
    if (member && member->direct == link.address()) return false;
    if (link.up() && link.for_requests()) lost.push_back(link.member);
    return true;
  });
  for (const NodeId node : lost) service_.on_node_down(node);
}

std::vector<NodeId> LoopLinks::connected() const {
  std::vector<NodeId> nodes;
  for (const PeerTable::Member& member : table_->members)
    if (member.is_connected) nodes.push_back(member.node);
  return nodes;
}

Hello LoopLinks::own_hello() const {
  Hello hello = table_->hello;
  hello.watermark = service_.view().watermark();
  return hello;
}

Dialer* LoopLinks::link_to(NodeId node, bool for_requests) {
  if (const auto found = links_.find({node, for_requests}); found != links_.end())
    return found->second->up() ? found->second.get() : nullptr;
  const PeerTable::Member* member = table_->find(node);
  if (!member || !member->direct) return nullptr;
  Host& host = service_.gate().native_host();
  if (links_.size() >= options_.loop_links_max / (host.loops->count() - 1)) return nullptr;
  auto link = std::make_unique<Dialer>(
      host, static_cast<Dialer::Hooks&>(*this), member->name, std::vector{*member->direct},
      for_requests ? std::optional(options_.raft.election_timeout_max) : std::nullopt);
  link->member = node;
  links_.emplace(std::pair(node, for_requests), std::move(link));
  return nullptr;
}

Result<> LoopLinks::forward(NodeId to, Token token, const Request& request) {
  Dialer* link = link_to(to, /*for_requests=*/true);
  if (!link) return service_.links().loops->send(0, to, token, Request(request), nullptr);
  SOMETIMES(loop_forwards_by_its_own_link);
  return link->send(codec::FrameKind::kRequest,
                    encode(request, token, service_.view().watermark(), service_.now(), builder_));
}

void LoopLinks::send_frame(NodeId to, ByteView frame) {
  Dialer* link = link_to(to, /*for_requests=*/false);
  if (!link) return main_loop_.send_frame(to, frame);
  SOMETIMES(loop_replicates_by_its_own_link);
  (void)link->send(codec::FrameKind::kPeer, frame);
}

std::string LoopLinks::address_of(NodeId node) const {
  const PeerTable::Member* member = table_->find(node);
  return member ? member->address : std::string();
}

Hello LoopLinks::greeting(const Dialer& dialer) const {
  Hello hello = own_hello();
  hello.loop = static_cast<uint32_t>(service_.view().loop());
  if (dialer.for_requests()) hello.role = wire::Role::Forwarder;
  return hello;
}

Result<> LoopLinks::validate_certificate(const Hello& hello,
                                         const codec::FrameConnection& connection) {
  return service_.gate().authenticate_node(hello, connection, table_->hello.members);
}

// The main loop has validated this boot of the peer, unless it is about to notice a restart.
Result<> LoopLinks::on_greeted(Dialer& dialer, const Hello& hello) {
  if (hello.node != dialer.member || hello.cluster != table_->hello.cluster)
    return fail(ErrorCode::kWrongCluster, "another node has that address now");
  dialer.node = hello.node;
  return {};
}

void LoopLinks::on_response(Dialer& /*dialer*/, ByteView payload) {
  if (const wire::Response* response = decode_response(payload))
    service_.on_response(response->id(), Watermark(response->watermark()), to_response(*response));
}

void LoopLinks::on_down(Dialer& dialer) {
  if (dialer.for_requests()) service_.on_node_down(dialer.member);
}

}  // namespace kahuna::node
