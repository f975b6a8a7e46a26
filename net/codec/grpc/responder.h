// The response side of a gRPC call. It sends headers, messages, and a status in the trailers.
//
//   GR1 a call ends with exactly one status, and later output is dropped;
//   GR2 a call with a deadline ends by then, whatever its operation does.
//
// The call and its fibers share it, on the main loop.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "net/codec/http/exchange.h"
#include "runtime/timer.h"

namespace kahuna::gateway::grpc {

// gRPC's status codes, as far as we send them.
enum class Code : uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kUnauthenticated = 16
};

// Whether the content type is that of gRPC, whatever the path.
bool is_grpc(const http::Head& head);

// Answers a call that has no Responder with a status alone.
void refuse(http::Response& response, Code code, std::string_view text);

class Responder : public std::enable_shared_from_this<Responder> {
 public:
  // Clients take messages of up to 4 MiB.
  static constexpr size_t kReplyBytesMax = (size_t{4} << 20) - 1024;

  // `clock` outlives it.
  Responder(Clock& clock, std::shared_ptr<http::Response> response,
            std::shared_ptr<MemoryCharge> its_charge = std::make_shared<MemoryCharge>())
      : charge(std::move(its_charge)), response_(std::move(response)), timer_(clock) {}

  // Sends the headers; otherwise the first message does.
  void open(http::Headers more = {});
  void send(std::string_view message);
  void finish(Code code, std::string_view text = {}, http::Headers more = {});
  // Finishes with kDeadlineExceeded then.
  void finish_at(Time deadline);

  bool is_open() const { return !is_finished_ && response_->is_open(); }
  size_t unsent_bytes() const { return response_->unsent_bytes(); }
  http::Response& response() { return *response_; }

  const std::shared_ptr<MemoryCharge> charge;  // http::Head::charge

 private:
  const std::shared_ptr<http::Response> response_;
  Timer timer_;
  bool is_begun_ = false, is_finished_ = false;
};

}  // namespace kahuna::gateway::grpc
