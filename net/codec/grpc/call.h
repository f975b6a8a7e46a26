// The request side of a gRPC call. It passes whole messages to a Handler, with back pressure.
#pragma once

#include <memory>

#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/responder.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::grpc {

class Handler {
 public:
  virtual ~Handler() = default;
  virtual void on_message(Message message) = 0;
  // No more messages come. The handler finishes the call.
  virtual void on_half_close() = 0;
  // Messages wait while this is true.
  virtual bool is_full() const { return false; }
  // Called now and then while is_full(): the handler continues with a message that it has kept.
  virtual void resume() {}
  // Of messages that it keeps, such as for the half-close.
  virtual size_t kept_bytes() const { return 0; }
  // As in FrameReader.
  virtual size_t long_bytes_max() const { return 0; }
  // The node stops: endless calls should end.
  virtual void on_closing() {}
};

std::unique_ptr<http::Exchange> make_call(Clock& clock, std::shared_ptr<Responder> responder,
                                          std::shared_ptr<Handler> handler);

}  // namespace kahuna::gateway::grpc
