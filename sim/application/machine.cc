#include "sim/application/machine.h"

#include <algorithm>
#include <utility>

namespace kahuna::sim {

class Machine::HeldStream final : public Stream, private StreamHandler {
 public:
  HeldStream(Machine& machine, std::unique_ptr<Stream> stream, bool has_handshake)
      : machine_(machine),
        stream_(std::move(stream)),
        peer_(stream_->peer()),
        has_handshake_(has_handshake) {
    machine_.streams_.push_back(this);
  }
  ~HeldStream() override {
    std::erase(machine_.streams_, this);
    std::erase(machine_.written_, this);
    if (!machine_.is_holding_) flush();
  }

  void set_handler(StreamHandler* handler) override {
    handler_ = handler;
    stream_->set_handler(this);
  }
  size_t write(ByteView bytes) override {
    held_ += as_text(bytes);
    if (!std::ranges::count(machine_.written_, this)) machine_.written_.push_back(this);
    if (!std::exchange(has_handshake_, false)) machine_.is_step_ = machine_.step_.sends = true;
    machine_.await_end_of_turn();
    return bytes.size();
  }
  void pause_reading() override {
    if (stream_) stream_->pause_reading();
  }
  void resume_reading() override {
    if (stream_) stream_->resume_reading();
  }
  Address peer() const override { return peer_; }

  void lose_reply() { loses_reply_ = true; }
  void lose_request() {
    held_.clear();
    loses_request_ = true;
  }
  bool has_lost_request() const { return loses_request_ && stream_ && handler_ && !is_closed_; }
  bool is_half_open() const {
    return stream_ && handler_ && !is_closed_ && !machine_.world_.network().live_peer(*stream_);
  }
  void reset() {
    stream_.reset();
    handler_->on_closed(Error(ErrorCode::kUnavailable, "connection reset"));
  }
  void flush() {
    released_ += std::exchange(held_, {});
    on_writable();
  }

 private:
  void on_data(ByteView bytes) override {
    if (loses_reply_) return reset();
    handler_->on_data(bytes);
  }
  void on_writable() override {
    if (stream_ && !released_.empty()) released_.erase(0, stream_->write(as_bytes(released_)));
  }
  void on_closed(Error reason) override {
    is_closed_ = true;
    handler_->on_closed(std::move(reason));
  }

  Machine& machine_;
  std::unique_ptr<Stream> stream_;  // null after reset()
  const Address peer_;
  StreamHandler* handler_ = nullptr;
  std::string held_, released_;
  bool has_handshake_, loses_reply_ = false, loses_request_ = false, is_closed_ = false;
};

void set_application_epoch(World& world, NodeHandle machine) {
  MachineClock& clock = world.clock(machine);
  const TrueTime now = world.now();
  const int64_t epoch_ns = clock.wall(now).nanos() - clock.wall_error(now).nanos() - now.nanos();
  clock.step_wall(Duration::nanos(kApplicationEpoch.nanos() - epoch_ns));
}

Machine::Machine(World& world, size_t number, std::string name, MachineOptions options,
                 StepObserver on_step)
    : world_(world),
      number_(number),
      name_(std::move(name)),
      options_(options),
      on_step_(std::move(on_step)) {}

void Machine::start() {
  if (!handle_) {
    handle_ = world_.add_node(name_, {.client = true, .spared = options_.is_spared});
    set_application_epoch(world_, handle_);
  }
  host_ = world_.start(handle_);
  host_.network = this;
}

void Machine::stop(CrashKind kind, Callback<void()> destroy) {
  world_.crash(handle_, kind, std::move(destroy));
  step_ = {};
  is_step_ = awaits_end_of_turn_ = is_holding_ = false;
}

void Machine::release() {
  if (std::exchange(is_holding_, false)) world_.in_turn(handle_, [this] { flush(); });
}

void Machine::lose_replies() {
  for (HeldStream* stream : written_) stream->lose_reply();
}

void Machine::lose_requests() {
  for (HeldStream* stream : written_) stream->lose_request();
  release();
  reset_streams(&HeldStream::has_lost_request);
}

void Machine::close_half_open_streams() {
  reset_streams(&HeldStream::is_half_open);
}

void Machine::reset_streams(bool (HeldStream::*is_chosen)() const) {
  // A handler may destroy any stream.
  while (is_running()) {
    const auto found = std::ranges::find_if(streams_, is_chosen);
    if (found == streams_.end()) return;
    world_.in_turn(handle_, [stream = *found] { stream->reset(); });
  }
}

void Machine::will_wait(std::string point) {
  is_step_ = true;
  if (!point.empty()) step_.point = std::move(point);
  await_end_of_turn();
}

void Machine::will_call(std::string next) {
  step_.next = std::move(next);
  will_wait();
}

void Machine::write_handshake(Stream& stream, ByteView bytes) {
  const bool was_step = is_step_, has_sent = step_.sends;
  stream.write(bytes);
  is_step_ = was_step;
  step_.sends = has_sent;
}

Result<std::unique_ptr<Listener>> Machine::listen(
    const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) {
  return world_.host(handle_).network->listen(
      address, [this, on_accept = std::move(on_accept)](std::unique_ptr<Stream> stream) mutable {
        on_accept(std::make_unique<HeldStream>(*this, std::move(stream), false));
      });
}

void Machine::connect(const Address& address, Duration timeout,
                      Callback<void(Result<std::unique_ptr<Stream>>)> done) {
  if (!is_running()) return;
  world_.host(handle_).network->connect(
      address, timeout,
      [this, has_handshake = address.port == kNativePort,
       done = std::move(done)](Result<std::unique_ptr<Stream>> stream) mutable {
        if (stream) stream = std::make_unique<HeldStream>(*this, std::move(*stream), has_handshake);
        done(std::move(stream));
      });
}

void Machine::await_end_of_turn() {
  if (!std::exchange(awaits_end_of_turn_, true)) host_.scheduler->defer([this] { end_turn(); });
}

void Machine::end_turn() {
  awaits_end_of_turn_ = false;
  const MachineStep step = std::exchange(step_, {});
  if (std::exchange(is_step_, false) && !is_holding_) is_holding_ = on_step_(*this, step);
  if (!is_holding_) flush();
}

void Machine::flush() {
  for (HeldStream* stream : std::exchange(written_, {})) stream->flush();
}

}  // namespace kahuna::sim
