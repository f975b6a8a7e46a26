#include "net/codec/http/h1_protocol.h"

#include <utility>

#include "net/codec/http/charged_exchange.h"
#include "net/codec/http/h1_response.h"
#include "runtime/probe.h"

namespace kahuna::gateway::http {
namespace {

// Read ahead of the request under way: pipelined requests, and a body that its site has paused.
constexpr size_t kAheadBytesMax = size_t{64} << 10;

}  // namespace

H1Carrier::H1Carrier(Wire& wire, const House& house, bool is_refused)
    : wire_(wire),
      house_(house),
      is_refused_(is_refused),
      input_(wire.account()),
      waits_since_(wire.now()) {}

H1Carrier::~H1Carrier() {
  if (answer_) answer_->cut();
}

void H1Carrier::take(ByteView bytes) {
  if (ended_) return;
  if (is_idle()) waits_since_ = wire_.now();
  reader_.add(bytes);
  go_on();
  if (ended_ || input_.hold(2 * reader_.buffered())) return;
  // The client takes the refusal for the answer to the request that runs.
  if (answer_ && request_ended_)
    return refuse(500,
                  "the outcome is not known: this node has no memory for the pipeline behind it");
  refuse(503, "this node has as many requests as it has memory for; try again later");
}

void H1Carrier::flush() {
  const bool is_taken = wire_.unsent_bytes() == 0 && std::exchange(is_sending_, false);
  if (is_taken && exchange_ && !answer_->has_ended()) exchange_->on_taken();
  go_on();
  if (input_ended_ && !ended_ && answer_ && answer_->is_open_ended())
    refuse(408, "the request had to wait, and the client has closed its sending side");
  input_.set(2 * reader_.buffered());
}

bool H1Carrier::wants_input() const {
  return can_go_on() || reader_.buffered() < kAheadBytesMax;
}

bool H1Carrier::can_go_on() const {
  if (ended_) return false;
  if (is_body_due()) return !body_paused_;
  return !answer_ && wire_.unsent_bytes() < Wire::kFullBytes;
}

void H1Carrier::go_on() {
  while (retire() && can_go_on()) {
    auto event = reader_.next();
    if (!event) return refuse(reader_.refusal_status(), event.error().text);
    if (!*event && !input_ended_) return;
    *event ? handle(std::move(**event)) : end_input();
  }
}

void H1Carrier::end_input() {
  if (is_idle()) return end(false);
  if (!is_body_due() || exchange_->kept_bytes())
    return refuse(400, "the connection ended in the middle of a request");
  // A stream of messages has ended between two of them.
  closing_ = true;
  handle({.kind = H1Reader::Event::Kind::kEnd});
}

bool H1Carrier::retire() {
  if (ended_) return false;
  if (!answer_ || !answer_->has_ended()) return true;
  if (answer_->closes() || closing_) {
    end(!request_ended_);
    return false;
  }
  if (!request_ended_) return true;  // the rest of it is read and dropped
  exchange_.reset();
  answer_.reset();
  waits_since_ = wire_.now();
  return true;
}

void H1Carrier::handle(H1Reader::Event event) {
  using Kind = H1Reader::Event::Kind;
  if (event.kind == Kind::kHead) return open(std::move(event));
  if (event.kind == Kind::kBody) {
    progress_bytes_ += event.body.size();
    return exchange_->on_body(as_bytes(event.body));
  }
  request_ended_ = true;
  exchange_->on_end();
}

void H1Carrier::open(H1Reader::Event event) {
  if (is_refused_) return refuse(503, "this node has as many connections as it may have");
  request_ended_ = body_paused_ = is_sending_ = false;
  progress_bytes_ = 0;
  waits_since_ = wire_.now();
  answer_ = std::make_shared<H1Answer>(*this, event.head, event.keeps_alive);
  const bool asks = event.head.expects_continue();
  event.head.stream = &wire_.stream();
  event.head.charge = {answer_, &answer_->charge};
  exchange_ = open_charged(house_, std::move(event.head), answer_);
  if (asks && !answer_->has_begun() && !reader_.has_whole_request())
    wire_.write("HTTP/1.1 100 Continue\r\n\r\n");
}

void H1Carrier::refuse(int status, std::string_view text) {
  if (answer_) answer_->cut();
  if (!answer_ || !answer_->has_begun()) {
    H1Answer last(*this, Head(), false);
    Headers headers = {{"content-type", "text/plain"}};
    if (status == 503) headers.push_back({"retry-after", "1"});
    last.respond(status, std::move(headers), std::string(text) + "\n");
  }
  end(true);
}

void H1Carrier::end(bool drops_input) {
  ended_ = true;
  std::exchange(reader_, {});  // an assignment would keep the memory
  wire_.finish(drops_input);
}

void H1Carrier::close() {
  if (ended_ || std::exchange(closing_, true)) return;
  if (is_idle()) return end(false);
  if (exchange_) exchange_->on_closing();
}

Time H1Carrier::deadline() const {
  const Limits& limits = house_.limits;
  if (ended_) return Time::max();
  if (is_body_due())
    return exchange_->kept_bytes() && !body_paused_ ? waits_since_ + limits.body_patience
                                                    : Time::max();
  if (!can_go_on()) return Time::max();
  return waits_since_ + (reader_.buffered() > 0 ? limits.head_patience : limits.idle_max);
}

void H1Carrier::on_time() {
  if (is_idle()) {
    SOMETIMES(idle_http_connection_closed);
    return end(false);
  }
  if (is_body_due() && progress_bytes_ >= house_.limits.body_progress_bytes) {
    progress_bytes_ = 0;
    waits_since_ = wire_.now();
    return;
  }
  SOMETIMES(slow_http_request_refused);
  refuse(408, "the request took too long to arrive");
}

}  // namespace kahuna::gateway::http
