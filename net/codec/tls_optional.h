// Connections with TLS or without, while a running cluster turns TLS on (docs/guides/security.md).
//
//   OPT1 a server decides by the first bytes: only TLS begins with a handshake record;
//   OPT2 a client tries TLS first. It connects again without TLS only if the server ends the
//        connection during the handshake. A refused certificate is an error;
//   OPT3 after forbid() no plain connection delivers another byte, and each ends within a second.
#pragma once

#include <atomic>
#include <memory>

#include "net/codec/tls.h"

namespace kahuna::tls {

// All loops of a node share it.
class PlainPolicy {
 public:
  bool is_allowed() const { return is_allowed_; }
  void forbid() { is_allowed_ = false; }
  // The open connections without TLS that this node has accepted.
  size_t accepted() const { return accepted_; }

 private:
  friend class OptionalStream;
  std::atomic<bool> is_allowed_ = true;
  std::atomic<size_t> accepted_ = 0;
};

// OPT1. `context` and `serving` outlive the stream, unless it moves to another loop.
std::unique_ptr<Stream> as_optional_server(const Host& host, std::unique_ptr<Stream> stream,
                                           const Context& context, const Serving& serving,
                                           std::shared_ptr<PlainPolicy> policy);
// OPT2. `secured` is the result of as_client() for a connection of `plain` to that address.
std::unique_ptr<Stream> with_plain_fallback(const Host& plain, std::unique_ptr<Stream> secured,
                                            const Address& address, Duration timeout,
                                            std::shared_ptr<PlainPolicy> policy);

}  // namespace kahuna::tls
