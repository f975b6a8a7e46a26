// A client of REST or of gRPC on one client host. It sends each request once, to any node.
//
//   HA1 an error other than kUnknown means that nothing was changed (docs/reference/guarantees.md);
//   HA2 a call ends at the client's timeout, but its request stays on the connection. A node that
//       never answers it, while the connection lives and the node runs, violates the run;
//   HA3 so does a reply that is malformed, or whose status or type the manual does not name.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "runtime/fiber.h"
#include "sim/frontends/http/connection.h"
#include "sim/frontends/http/message.h"
#include "sim/frontends/http/methods.h"
#include "sim/workloads/family.h"

namespace kahuna::sim::http {

// The operations of the families `rest` and `grpc` that are no transactions.
inline constexpr Function kOverdue = Function::kRead;  // open while a late request may be answered
inline constexpr Function kViolation = Function::kExists;  // its key describes the violation

struct Link;  // a connection and its batch streams

// How the calls of one operation travel. All reach the same process.
struct Route {
  std::shared_ptr<Link> link;
  bool is_http2 = false;
  bool uses_batches = false;  // gRPC: the batch streams, where they carry the method
  bool uses_keys = false;     // REST: /v1/keys, where it has the method
  // Whether the keys may be collections of Redis by now, which reads refuse. Null: they never are.
  const bool* has_collections = nullptr;
};

// A request that was sent.
struct Call {
  const Method* method = nullptr;
  Route route;  // its flags say how this request travels
  std::shared_ptr<Exchange> exchange;
  Fields request = {};  // for reports
  Time began;           // true time
};

class Caller {
 public:
  // The error of the type Aborted. Other refusals are kUnavailable.
  static constexpr ErrorCode kWasAborted = ErrorCode::kTimeout;

  Caller(Issuer& issuer, const Family* family, bool is_grpc);

  Route draw_route(RandomStream& random);
  // An unshared connection.
  std::unique_ptr<Connection> connect(size_t node, bool is_http2);

  Call start(Route route, const Method& method, const Fields& request);
  // Notes the method and the request's fields as drawn (sim/cli/public_calls.h).
  void count(const Method& method, const Fields& request);
  // For a call whose exchange is filled in already.
  static void send(const Call& call);
  // kUnknown: the exchange has not ended by the deadline.
  Result<> await_end(Suspend s, const Call& call, Time deadline = Time::max());
  // The reply has one of the method's result types.
  Result<Message> finish(Suspend s, const Call& call, Time deadline = Time::max());
  Result<Message> call(Suspend s, const Route& route, const Method& method, const Fields& request) {
    return finish(s, start(route, method, request));
  }
  // The reply of `method`, or of one item of a request with many.
  Result<Message> check_type(const Method& method, Message reply, Time began);
  // Notes an error of the cluster in the history. The functions above do so themselves.
  void note_failure(std::string_view path, Error error, Time began);
  // Likewise, with the status and the text of the response.
  void note_failure(const Exchange& exchange, ErrorCode code, Time began);
  // Likewise for a type that is no result of the method, unless it reports a conflict.
  void note_type(const Method& method, const Message& reply, Time began);

  // Returns when the exchange has changed, or at the deadline.
  void await_change(Suspend s, Exchange& exchange, Time deadline);
  // Likewise, for half a second at most. Returns how long the node could have answered meanwhile,
  // by the slower of its clock and true time.
  Duration await_node(Suspend s, const Connection& connection, Exchange& exchange);
  // The machine at the other end, while it runs and its bytes can travel both ways.
  std::optional<uint32_t> responsive_peer(const Connection& connection) const;
  void report_violation(const std::string& text);

  // From now on no request is sent.
  void stop() { is_stopped_ = true; }
  bool is_stopped() const { return is_stopped_; }
  // Ends all fibers and connections, as the end of the client's process would.
  void disconnect();

  bool is_grpc() const { return is_grpc_; }
  const Family* family() const { return family_; }
  Issuer& issuer() const { return issuer_; }
  History& history() const;
  Fibers& fibers() { return fibers_; }
  Time now() const { return fibers_.clock().now(); }

  // Of the last response of kahuna.v1.
  int64_t watermark = 0;
  Time watermark_at;

 private:
  void send_in_batch(const Call& call, const Fields& request);
  void log(const Call& call) const;
  Result<Message> read_reply(const Call& call);
  void follow_overdue(Suspend s, const Call& call, OperationNumber number);
  OperationNumber record(Function function, std::string_view key);

  Issuer& issuer_;
  const Family* const family_;
  const bool is_grpc_;
  bool is_stopped_ = false;
  std::map<std::pair<size_t, bool>, std::shared_ptr<Link>> links_;  // by node and HTTP version
  std::vector<OperationNumber> overdue_;
  Fibers fibers_;
};

// The headers of a gRPC call.
std::vector<std::pair<std::string, std::string>> grpc_headers();

}  // namespace kahuna::sim::http
