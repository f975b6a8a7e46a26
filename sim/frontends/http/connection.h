// A client's connection to the HTTP port of one node, in HTTP/1.1 or HTTP/2. It lives on a client
// host, pipelines or multiplexes its requests, and never reconnects.
//
//   HC1 an exchange ends once. kNotSent means that the node has provably not seen the request;
//   HC2 no request has a timeout here. Destroying the connection ends no exchange.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/codec/tls.h"

namespace kahuna::sim {
class SimNetwork;
}

namespace kahuna::sim::http {

// A request, and as much of its response as has arrived.
struct Exchange {
  enum class End : uint8_t { kOpen, kComplete, kNotSent, kBroken };

  std::string method = "POST", path;
  std::vector<std::pair<std::string, std::string>> headers;
  std::string output;          // the part of the request's body that is not sent yet
  bool keeps_sending = false;  // HTTP/2: the request never ends, and resume() sends more output

  int status = 0, grpc_status = -1;
  std::string etag, body, grpc_message;
  End end = End::kOpen;
  // Runs after each piece of the response and at its end. It must not destroy the connection.
  std::function<void()> on_change;

  void notify() const {
    if (on_change) on_change();
  }
  void finish(End how) {
    end = how;
    notify();
  }
};

class Connection : private StreamHandler {
 public:
  // `tls` may be null.
  static std::unique_ptr<Connection> open(Host& host, const Address& address,
                                          std::shared_ptr<const tls::Context> tls, bool is_http2);

  void send(const std::shared_ptr<Exchange>& exchange);
  virtual void resume(Exchange& /*exchange*/) {}
  // Whether the exchange waits behind an earlier one of a pipeline.
  virtual bool is_queued(const Exchange& /*exchange*/) const { return false; }
  const std::string& host_name() const { return host_name_; }
  bool is_closed() const { return is_closed_; }
  // The machine at the other end, if the connection truly still carries bytes both ways.
  std::optional<uint32_t> live_peer(SimNetwork& network) const;

 protected:
  virtual void submit(const std::shared_ptr<Exchange>& exchange) = 0;
  // False: the connection has ended.
  virtual bool receive(std::string_view bytes) = 0;
  virtual void end_all(Exchange::End how) = 0;
  void write(std::string_view bytes);

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override { write({}); }
  void on_closed(Error /*reason*/) override { close(); }
  void close();

  std::string host_name_, unsent_;
  std::unique_ptr<Stream> stream_;
  const Stream* socket_ = nullptr;  // stream_, or the one below its TLS
  bool is_closed_ = false;
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace kahuna::sim::http
