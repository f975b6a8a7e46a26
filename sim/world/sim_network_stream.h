// The objects a simulated process holds: a stream and a listener. Private to sim_network*.cc.
#pragma once

#include "sim/world/sim_network.h"

namespace kahuna::sim {

class SimStream final : public Stream {
 public:
  SimStream(SimNetwork& network, uint64_t end, Address peer)
      : network_(network), end_(end), peer_(std::move(peer)) {}
  ~SimStream() override { network_.close_stream(end_, this); }
  void set_handler(StreamHandler* handler) override { handler_ = handler; }
  size_t write(ByteView bytes) override {
    return output_ended ? bytes.size() : network_.write(end_, bytes);
  }
  void pause_reading() override { network_.set_reading(end_, false); }
  void resume_reading() override { network_.set_reading(end_, true); }
  Address peer() const override { return peer_; }
  void allow_half_close(Callback<void()> on_end) override { on_input_end = std::move(on_end); }
  void end_writing() override {
    if (!std::exchange(output_ended, true)) network_.end_writing(end_);
  }
  void move_to(std::unique_ptr<Stream> self, size_t loop, Arrived arrived) override {
    network_.move(end_, std::move(self), loop, std::move(arrived));
  }
  uint64_t end() const { return end_; }
  StreamHandler& handler() const {
    CHECK(handler_ != nullptr);
    return *handler_;
  }

  Callback<void()> on_input_end;  // empty: the end of the peer's data closes the stream
  bool input_ended = false, output_ended = false;

 private:
  SimNetwork& network_;
  const uint64_t end_;
  const Address peer_;
  StreamHandler* handler_ = nullptr;
};

class SimListener final : public Listener {
 public:
  SimListener(SimNetwork& network, uint32_t node, uint64_t incarnation, Address address,
              Callback<void(std::unique_ptr<Stream>)> on_accept)
      : network_(network),
        node_(node),
        incarnation_(incarnation),
        address_(std::move(address)),
        on_accept_(std::move(on_accept)) {}
  ~SimListener() override { network_.stop_listening(node_, incarnation_, address_.port); }
  Address address() const override { return address_; }
  void accept(std::unique_ptr<Stream> stream) { on_accept_(std::move(stream)); }

 private:
  SimNetwork& network_;
  const uint32_t node_;
  const uint64_t incarnation_;
  const Address address_;
  Callback<void(std::unique_ptr<Stream>)> on_accept_;
};

}  // namespace kahuna::sim
