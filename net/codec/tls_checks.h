// Stricter checks of certificates than tls.h makes by default: of a server's own, and of its clients'.
#pragma once

#include "net/codec/tls.h"

namespace kahuna::tls {

// The server ends the handshake of a client that presents no certificate. The context has CAs.
void require_peer_certificate(Context& context);
// True also for a certificate without a common name, which Stream::certified() does not show.
bool has_peer_certificate(const Stream& stream);

enum class Side : uint8_t { kServer, kClient };

// The key usages of the context's certificate allow it on that side of a connection.
bool is_usable_as(const Context& context, Side side);
// Verifies the certificate of `own` as a peer with the CAs of `peer` would. kInvalid gives the reason.
Result<> verify_as(const Context& own, Side side, const Context& peer, WallTime time);

}  // namespace kahuna::tls
