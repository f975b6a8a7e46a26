#include "net/codec/http/connection.h"

#include <algorithm>
#include <utility>

namespace kahuna::gateway::http {
namespace {

// The kernel takes so much for a client at once, even on a new connection. After a longer response
// the client gets time to close the connection itself, because unread bytes would be lost.
constexpr size_t kSurelySentBytes = size_t{16} << 10;
constexpr Duration kLinger = Duration::seconds(5);
// A stream does not report that it has emptied its buffer, so the connection polls. A buffer of
// this size counts as part of the connection.
constexpr size_t kUnchargedBufferBytes = 2048;
// So much output is never refused, so that refusals and /metrics leave a full budget, too.
constexpr size_t kRefusalsBytes = size_t{256} << 10;
constexpr Duration kBufferInterval = Duration::millis(250);

}  // namespace

Connection::Connection(Host& host, std::unique_ptr<Stream> stream, const Port& port,
                       bool is_refused, Callback<void()> gone)
    : host_(host),
      stream_(std::move(stream)),
      port_(port),
      is_refused_(is_refused),
      gone_(std::move(gone)),
      output_(port.limits.open_account ? port.limits.open_account() : nullptr),
      last_input_(now()),
      began_(last_input_),
      moved_(last_input_) {
  if (port.limits.list_connection && account())
    listed_ = port.limits.list_connection(account(), stream_->peer(), [this] { abort(); });
  stream_->set_handler(this);
  stream_->allow_half_close([this] { on_input_end(); });
  protocol_ = port_.make_protocol(*this, first_, is_refused_);
  arm();
}

Connection::~Connection() {
  gone_.reset();
  protocol_.reset();
}

void Connection::on_data(ByteView bytes) {
  last_input_ = now();
  recent_bytes_ = 0;
  if (finishing_) return;
  if (protocol_) {
    protocol_->take(bytes);
  } else {
    if (first_.empty()) began_ = last_input_;
    first_ += as_text(bytes);
    protocol_ = port_.make_protocol(*this, first_, is_refused_);
    const std::string first = protocol_ ? std::exchange(first_, {}) : std::string();
    if (protocol_) protocol_->take(as_bytes(first));
  }
  if (!protocol_) return arm();
  request_flush();
}

void Connection::on_closed(Error) {
  abort();
}

void Connection::on_input_end() {
  input_ended_ = true;
  if (!protocol_) return abort();
  if (!finishing_) protocol_->on_input_end();
  request_flush();
}

void Connection::write(std::string_view bytes) {
  if (!gone_) return;
  const size_t memory = output_memory(unsent_.size() + bytes.size());
  if (memory > kRefusalsBytes && !output_.hold(memory)) return abort();
  write_admitted(bytes);
}

void Connection::write_admitted(std::string_view bytes) {
  if (!gone_) return;
  output_.set(output_memory(unsent_.size() + bytes.size()));
  if (!holds_output()) moved_ = now();
  unsent_.add(bytes);
  if (!is_flushing_) request_flush();
}

void Connection::request_flush() {
  if (std::exchange(flush_requested_, true)) return;
  host_.scheduler->defer(lifetime_.guard([this] {
    flush_requested_ = false;
    end_turn();
  }));
}

size_t Connection::output_memory(size_t unsent) const {
  return Outbox::memory_for(unsent) + 2 * buffered_;
}

void Connection::recount_output() {
  const size_t bytes = stream_->unsent_bytes();
  if (bytes < buffered_) moved_ = now();
  buffered_ = bytes > kUnchargedBufferBytes ? bytes : 0;
  buffered_at_ = now();
  output_.set(output_memory(unsent_.size()));
}

void Connection::end_turn() {
  if (buffered_ > 0) recount_output();
  for (bool is_full = false; gone_ && !is_full;) {
    is_flushing_ = true;
    if (protocol_ && !finishing_) protocol_->flush();
    is_flushing_ = false;
    if (unsent_.empty()) break;
    while (!unsent_.empty() && !is_full) {
      const size_t taken = stream_->write(as_bytes(unsent_.front()));
      is_full = taken < unsent_.front().size();  // on_writable() follows
      if (taken > 0) moved_ = now();
      recent_bytes_ += taken;
      unsent_.drop(taken);
    }
    recount_output();
  }
  if (!gone_) return;
  if (finishing_ && unsent_.empty()) leave();
  set_reading(finishing_ || !protocol_ ||
              (protocol_->wants_input() && unsent_.size() < protocol_->unsent_bytes_max()));
  arm();
}

void Connection::finish(bool drops_input) {
  finishing_ = true;
  drops_input_ = drops_input;
  request_flush();
}

void Connection::leave() {
  if (!drops_input_ && !input_ended_ && recent_bytes_ <= kSurelySentBytes) return abort();
  stream_->end_writing();
  if (!std::exchange(lingers_, true)) moved_ = now();
}

void Connection::abort() {
  if (auto gone = std::exchange(gone_, {})) gone();
}

void Connection::close() {
  if (!protocol_) return abort();
  if (!finishing_) protocol_->close();
  request_flush();
}

void Connection::set_reading(bool reads) {
  if (std::exchange(reads_, reads) == reads) return;
  reads ? stream_->resume_reading() : stream_->pause_reading();
}

Time Connection::deadline() const {
  const Limits& limits = port_.limits;
  Time at = buffered_ > 0 ? buffered_at_ + kBufferInterval : Time::max();
  if (holds_output())
    at = std::min(at, moved_ + unread_timeout(limits));
  else if (lingers_)
    return moved_ + (input_ended_ ? limits.unread_timeout : kLinger);
  if (finishing_) return at;
  if (protocol_) return std::min(at, protocol_->deadline());
  return began_ + (first_.empty() ? limits.idle_max : limits.head_timeout);
}

// A deadline that moves away leaves the timer where it is.
void Connection::arm() {
  const Time at = deadline();
  if (at < timer_.deadline()) timer_.start_at(at, [this] { on_time(); });
}

void Connection::on_time() {
  if (!gone_) return;
  if (buffered_ > 0) recount_output();
  if (deadline() > now()) return arm();
  const bool is_stuck = holds_output() && moved_ + unread_timeout(port_.limits) <= now();
  if (lingers_ || is_stuck || !protocol_) return abort();
  protocol_->on_time();
  request_flush();
}

}  // namespace kahuna::gateway::http
