// Decides which connections this node relays, and chooses relays for its own (relays.h).
#include "kahuna/node/peers/peers.h"
#include "net/codec/tls.h"

namespace kahuna::node {
namespace {

// A relay uses direct links only, so connections form no chains and no cycles.
bool is_direct(const Dialer& dialer) {
  return dialer.up() && dialer.relay().empty();
}

}  // namespace

std::vector<const Dialer*> Peers::relays_for(const Dialer& dialer) const {
  std::vector<const Dialer*> relays;
  if (!options_.uses_relays || !dialer.member || options_.limits.level_max < kRelayLevel)
    return relays;
  for (const auto& other : dialers_)
    if (other->member != dialer.member && is_direct(*other) && other->level >= kRelayLevel)
      relays.push_back(other.get());
  return relays;
}

std::unique_ptr<Stream> Peers::secure(std::unique_ptr<Stream> stream) {
  if (!options_.security.tls) return stream;
  return tls::as_client(host_, std::move(stream), *options_.security.tls, std::nullopt);
}

// The relay is no open proxy: both ends must be members.
void Peers::on_relay_request(codec::FrameConnection& connection, ByteView payload) {
  const Result<RelayRequest> request = decode_relay_request(payload);
  if (!request || !shards_.started() || request->sender.role == wire::Role::Client) return;
  if (!validate_certificate(request->sender, connection) || !validate(request->sender)) return;
  const Dialer* target = dialer_of(request->target);
  if (target && is_direct(*target)) relays_.open(connection.release(), target->address());
}

void Peers::log_route(const Dialer& dialer) {
  if (std::exchange(routes_[dialer.node], dialer.relay()) != dialer.relay() && options_.on_relayed)
    options_.on_relayed(dialer.name(), dialer.relay());
}

}  // namespace kahuna::node
