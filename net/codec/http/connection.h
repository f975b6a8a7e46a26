// One client's connection. It moves bytes between the socket and a Protocol, and enforces timeouts.
#pragma once

#include <memory>
#include <string>

#include "net/codec/http/date.h"
#include "net/codec/http/outbox.h"
#include "net/codec/http/protocol.h"
#include "runtime/timer.h"

namespace kahuna::gateway::http {

// Shared by the connections of a port, and outlives them.
struct Port {
  const Limits& limits;
  const MakeProtocol make_protocol;
  mutable DateText date;
};

class Connection final : private StreamHandler, private Transport {
 public:
  // `gone` is called once, when the connection may be destroyed: in a later turn.
  Connection(Host& host, std::unique_ptr<Stream> stream, const Port& port, bool is_refused,
             Callback<void()> gone);
  ~Connection() override;

  // Answers the requests that are under way, then ends.
  void close();
  bool is_idle() const { return !protocol_ || protocol_->is_idle(); }
  Time last_input() const { return last_input_; }

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override { end_turn(); }
  void on_closed(Error reason) override;
  void on_input_end();

  Time now() const override { return host_.clock->now(); }
  const std::string& date() const override { return port_.date.at(host_.clock->wall()); }
  const Stream& stream() const override { return *stream_; }
  const CountedPtr<MemoryAccount>& account() const override { return output_.account(); }
  void write(std::string_view bytes) override;
  void write_admitted(std::string_view bytes) override;
  size_t unsent_bytes() const override { return unsent_.size(); }
  void request_flush() override;
  void finish(bool drops_input) override;
  void abort() override;

  void end_turn();
  size_t output_memory(size_t unsent) const;
  // Reads how much the stream still buffers.
  void recount_output();
  bool holds_output() const { return !unsent_.empty() || buffered_ > 0; }
  // Ends the connection when all is sent.
  void leave();
  void set_reading(bool reads);
  Time deadline() const;
  void arm();
  void on_time();

  Host& host_;
  const std::unique_ptr<Stream> stream_;
  const Port& port_;
  const bool is_refused_;
  Callback<void()> gone_;  // empty once it was called
  std::string first_;      // the first bytes, until they select the protocol
  std::unique_ptr<Protocol> protocol_;
  Outbox unsent_;
  MemoryCharge output_;  // for unsent_ and buffered_
  size_t buffered_ = 0;  // in the stream, at buffered_at_
  Time buffered_at_;
  Time last_input_, began_;
  Time moved_;               // when the client last took bytes, or was last given the first ones
  size_t recent_bytes_ = 0;  // sent since the client's last input
  bool flush_requested_ = false, reads_ = true;
  bool finishing_ = false, drops_input_ = false, lingers_ = false;
  bool input_ended_ = false;
  bool is_flushing_ = false;      // end_turn() runs the protocol, and sends its output next
  std::shared_ptr<void> listed_;  // Limits::list_connection
  Timer timer_{*host_.clock};
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::http
