#include "kahuna/node/assembly/shared_ports.h"

#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {

class SharedPorts::Port final : public Listener {
 public:
  Port(SharedPorts& ports, Address address, Callback<void(std::unique_ptr<Stream>)> on_accept)
      : ports_(ports), address_(std::move(address)), on_accept_(std::move(on_accept)) {}
  ~Port() override {
    std::erase_if(ports_.ports_, [this](const auto& each) { return each.second == this; });
  }
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  Result<> open_socket() {
    ASSIGN_OR_RETURN(socket_, ports_.host_.network->listen(address_, [this](auto stream) {
      const size_t loop =
          ports_.is_sharing_ ? ports_.next_loop_++ % ports_.shared_.entries.size() : 0;
      loop == 0 ? ports_.accept(address_.port, std::move(stream))
                : ports_.move(address_.port, std::move(stream), loop);
    }));
    address_ = socket_->address();
    return {};
  }
  Address address() const override { return address_; }
  void accept(std::unique_ptr<Stream> stream) { on_accept_(std::move(stream)); }

 private:
  SharedPorts& ports_;
  Address address_;
  Callback<void(std::unique_ptr<Stream>)> on_accept_;
  std::unique_ptr<Listener> socket_;  // on the main loop
};

SharedPorts::SharedPorts(Host& host, SharedParts& shared, size_t frontend, uint16_t first_port)
    : host_(host),
      of_frontend_(host),
      shared_(shared),
      frontend_(frontend),
      loop_(host.loops ? host.loops->self() : 0),
      first_port_(first_port) {
  of_frontend_.network = this;
}

Result<std::unique_ptr<Listener>> SharedPorts::listen(
    const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) {
  auto port = std::make_unique<Port>(
      *this, Address{address.host, address.port != 0 ? address.port : first_port_},
      std::move(on_accept));
  if (loop_ == 0) RETURN_IF_ERROR(port->open_socket());
  ports_[port->address().port] = port.get();
  return port;
}

void SharedPorts::accept(uint16_t port, std::unique_ptr<Stream> stream, size_t full) {
  const size_t loops = shared_.entries.size();
  if (!ports_.contains(port)) return loop_ != 0 ? move(port, std::move(stream), 0, loops) : void();
  if ((loop_ != 0 || is_sharing_) && full + 1 < loops && !make_room()) {
    SOMETIMES(connection_looks_for_room_on_the_next_loop);
    return move(port, std::move(stream), (loop_ + 1) % loops, full + 1);
  }
  ports_.at(port)->accept(std::move(stream));
}

void SharedPorts::move(uint16_t port, std::unique_ptr<Stream> stream, size_t loop, size_t full) {
  SOMETIMES(frontend_connection_moves_to_another_loop);
  move_stream(std::move(stream), loop,
              [entry = shared_.entries[loop], frontend = frontend_, port, full](
                  Host&, std::unique_ptr<Stream> moved) {
                if (entry->accept) entry->accept(frontend, port, std::move(moved), full);
              });
}

}  // namespace kahuna::node
