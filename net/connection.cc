#include "net/connection.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "net/errors.h"
#include "net/poller.h"
#include "net/sockets.h"
#include "net/turn.h"
#include "runtime/check.h"

namespace kahuna::net {
namespace {

// A connection keeps an output buffer up to this. Larger ones go to the next that needs one, if they are no larger than
// is usual.
constexpr size_t kKeptBytes = 4 * 1024, kSpareBytes = 256 * 1024;
constexpr size_t kSparesMax = 16;

Error close_reason(int number) {
  if (number == 0) return Error(ErrorCode::kClosed, "the peer closed the connection");
  Error error = error_from_errno(number, "connection lost");
  error.code = ErrorCode::kClosed;
  return error;
}

}  // namespace

// The Stream that users hold.
class ConnectionStream final : public Stream {
 public:
  explicit ConnectionStream(CountedPtr<Connection> connection)
      : connection_(std::move(connection)) {}
  ~ConnectionStream() override {
    if (connection_) connection_->release();
  }

  void set_handler(StreamHandler* handler) override { connection_->handler_ = handler; }
  size_t write(ByteView bytes) override { return connection_->write(bytes); }
  size_t unsent_bytes() const override { return connection_->out.size(); }
  void pause_reading() override {
    if (std::exchange(connection_->paused, true)) return;
    if (connection_->state == Connection::State::kOpen) connection_->poller_.update(*connection_);
  }
  void resume_reading() override { connection_->resume(); }
  Address peer() const override { return connection_->peer_; }
  void allow_half_close(Callback<void()> on_end) override {
    connection_->on_input_end_ = std::move(on_end);
  }
  void end_writing() override { connection_->end_writing(); }
  void move_to(std::unique_ptr<Stream>, size_t loop, Arrived arrived) override {
    const CountedPtr<Connection> connection = std::exchange(connection_, nullptr);
    connection->handler_ = &ignoring_handler();
    connection->leaving = connection->paused = true;
    if (connection->state == Connection::State::kOpen) connection->poller_.update(*connection);
    connection->leave(loop, std::move(arrived));
  }

 private:
  CountedPtr<Connection> connection_;
};

Connection::~Connection() {
  if (fd >= 0) ::close(fd);
}

std::unique_ptr<Stream> Connection::make_stream() {
  CHECK(state == State::kOpen);
  peer_ = peer_address(fd);
  return std::make_unique<ConnectionStream>(CountedPtr<Connection>(this));
}

Parcel::~Parcel() {
  if (fd >= 0) ::close(fd);
}

// Looks once a turn whether the kernel has ended this loop's operations.
void Connection::leave(size_t loop, Stream::Arrived arrived) {
  turn_.call_at(turn_.now(), [self = CountedPtr<Connection>(this), loop,
                              arrived = std::move(arrived)]() mutable {
    if (self->state != State::kOpen) return;
    if (self->operations > 0) return self->leave(loop, std::move(arrived));
    self->poller_.forget(*self);
    self->state = State::kClosed;
    auto parcel = std::make_unique<Parcel>();
    parcel->fd = std::exchange(self->fd, -1);
    parcel->unsent = std::exchange(self->out, {});
    parcel->unread = std::exchange(self->held_, {});
    parcel->close = self->held_close_;
    parcel->arrived = std::move(arrived);
    self->poller_.send_to_loop(loop, std::move(parcel));
  });
}

void Connection::unpack(Parcel& parcel, Poller& poller, Turn& turn, Host& host) {
  const auto connection =
      make_counted<Connection>(poller, turn, std::exchange(parcel.fd, -1), State::kOpen);
  connection->out = std::move(parcel.unsent);
  connection->held_ = std::move(parcel.unread);
  connection->held_close_ = parcel.close;
  connection->paused = true;
  poller.watch(*connection);
  connection->resume();  // delivers the held bytes in a task
  if (!connection->out.empty()) poller.request_flush(*connection);
  parcel.arrived(host, connection->make_stream());
}

void Connection::deliver(ByteView bytes) {
  if (state != State::kOpen) return;
  CHECK(handler_ != nullptr);  // set_handler() was not called in the turn the stream was received
  if (paused || !held_.empty()) {
    held_ += as_text(bytes);
    return;
  }
  handler_->on_data(bytes);
}

void Connection::deliver_close(int number) {
  if (state != State::kOpen) return;
  // Bytes that came before the end go first; a reset does not wait for a reader that paused.
  if (paused ? number == 0 : !held_.empty()) {
    held_close_ = number;
    return;
  }
  number == 0 && on_input_end_ ? end_input() : close(number);
}

void Connection::end_input() {
  const CountedPtr<Connection> self(this);
  input_ended_ = paused = true;
  poller_.update(*this);
  shut_down_soon();
  std::exchange(on_input_end_, {})();
}

void Connection::end_writing() {
  if (!std::exchange(output_ended_, true)) shut_down_soon();
}

void Connection::shut_down_soon() {
  if (!output_ended_ || !out.empty()) return;
  turn_.post([self = CountedPtr<Connection>(this)] {
    if (self->state != State::kOpen) return;
    if (self->input_ended_) return self->close(0);
    ::shutdown(self->fd, SHUT_WR);
  });
}

void Connection::close(int number) {
  const CountedPtr<Connection> self(this);
  poller_.close(*this);
  CHECK(handler_ != nullptr);
  // The handler may destroy the Stream, or keep it and be heard no more.
  std::exchange(handler_, nullptr)->on_closed(close_reason(number));
}

void Connection::sent(size_t bytes) {
  CHECK_LE(bytes, out.size());
  if (bytes == out.size()) {
    out.clear();
    if (out.capacity() > kKeptBytes) {
      std::string used = std::exchange(out, {});
      if (used.capacity() <= kSpareBytes && poller_.spare_outputs.size() < kSparesMax)
        poller_.spare_outputs.push_back(std::move(used));
    }
  } else {
    out.erase(0, bytes);
  }
  shut_down_soon();
  if (!starved_ || room_posted_ || out.size() > kUnsentBytesMax / 2) return;
  room_posted_ = true;
  turn_.post([self = CountedPtr<Connection>(this)] {
    self->room_posted_ = false;
    self->offer_room();
  });
}

void Connection::offer_room() {
  if (!starved_ || state != State::kOpen || out.size() > kUnsentBytesMax / 2) return;
  starved_ = false;
  handler_->on_writable();
}

size_t Connection::write(ByteView bytes) {
  if (state != State::kOpen || output_ended_) return bytes.size();
  const size_t taken =
      std::min(bytes.size(), kUnsentBytesMax - std::min(out.size(), kUnsentBytesMax));
  if (taken < bytes.size()) starved_ = true;
  if (taken == 0) return 0;
  if (out.empty() && taken > out.capacity() && !poller_.spare_outputs.empty()) {
    out = std::move(poller_.spare_outputs.back());
    poller_.spare_outputs.pop_back();
  }
  out.append(as_text(bytes.first(taken)));
  poller_.request_flush(*this);
  return taken;
}

void Connection::resume() {
  if (input_ended_ || !std::exchange(paused, false) || state != State::kOpen) return;
  poller_.update(*this);
  if (held_.empty() && !held_close_) return;
  if (std::exchange(held_posted_, true)) return;
  turn_.post([self = CountedPtr<Connection>(this)] {
    self->held_posted_ = false;
    self->deliver_held();
  });
}

void Connection::deliver_held() {
  if (paused || state != State::kOpen) return;
  if (!held_.empty()) {
    const std::string bytes = std::exchange(held_, {});
    handler_->on_data(as_bytes(bytes));
  }
  if (held_close_ && !paused && state == State::kOpen)
    deliver_close(*std::exchange(held_close_, {}));
}

void Connection::release() {
  handler_ = nullptr;
  on_input_end_.reset();
  if (state != State::kClosed) poller_.close(*this);
}

}  // namespace kahuna::net
