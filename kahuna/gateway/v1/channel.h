// The way back to the client of one call, in gRPC or in the Connect protocol. The call's exchange and
// its fiber share it.
#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include "kahuna/gateway/v1/failure.h"
#include "kahuna/gateway/v1/schema.h"
#include "runtime/callback.h"
#include "runtime/ids.h"

namespace kahuna::gateway::v1 {

class Channel {
 public:
  virtual ~Channel() = default;
  // Once, unless the method streams. `message` is protobuf.
  virtual void send(std::string_view message) = 0;
  virtual void finish() = 0;
  virtual void fail(const Failure& failure, Watermark watermark) = 0;
  virtual http::Response& response() = 0;

  // The client has gone, or the node stops: the call must not wait any longer.
  void cancel() {
    is_cancelled_ = true;
    if (on_cancel) std::exchange(on_cancel, nullptr)();
  }
  bool is_cancelled() const { return is_cancelled_; }

  Callback<void()> on_cancel;

 private:
  bool is_cancelled_ = false;
};

std::shared_ptr<Channel> grpc_channel(std::shared_ptr<grpc::Responder> responder);
// `json` is the shape of the response; null: the client speaks protobuf.
std::shared_ptr<Channel> connect_channel(std::shared_ptr<http::Response> response,
                                         const Shape* json);

// An error of the Connect protocol.
void send_failure(http::Response& response, int status, const Failure& failure,
                  http::Headers headers = {});

}  // namespace kahuna::gateway::v1
