#include "net/codec/http/h1_protocol.h"

#include <utility>

#include "net/codec/http/charged_exchange.h"
#include "net/codec/http/h1_response.h"
#include "runtime/probe.h"

namespace kahuna::gateway::http {
namespace {

// Read ahead of the request under way: pipelined requests, and a body that its site has paused.
constexpr size_t kAheadBytesMax = size_t{64} << 10;

// Kubernetes would kill a node whose health checks fail because its clients have leaked connections.
// Its operators need its metrics most at such a time.
bool is_health_check(const Head& head) {
  const std::string_view first = std::string_view(head.path).substr(0, head.path.find('/', 1));
  return (head.method == "GET" || head.method == "HEAD") &&
         (first == "/livez" || first == "/readyz" || first == "/health" || first == "/metrics");
}

}  // namespace

H1Protocol::H1Protocol(Transport& transport, const ServerContext& context, bool is_refused)
    : transport_(transport),
      context_(context),
      is_refused_(is_refused),
      input_(transport.account()),
      waits_since_(transport.now()) {}

H1Protocol::~H1Protocol() {
  if (response_) response_->cut();
}

void H1Protocol::take(ByteView bytes) {
  if (ended_) return;
  if (is_idle()) waits_since_ = transport_.now();
  reader_.add(bytes);
  advance();
  if (ended_ || input_.hold(2 * reader_.buffered())) return;
  // The client takes the refusal for the response to the request that runs.
  if (response_ && request_ended_)
    return refuse(500,
                  "the outcome is not known: this node has no memory for the pipeline behind it");
  refuse(503, "this node has no memory for more requests; try again later");
}

void H1Protocol::on_input_end() {
  input_ended_ = true;
  half_closed_since_ = transport_.now();
}

void H1Protocol::flush() {
  const bool is_taken = transport_.unsent_bytes() == 0 && std::exchange(is_sending_, false);
  if (is_taken && exchange_ && !response_->has_ended()) exchange_->on_taken();
  advance();
  if (input_ended_ && !ended_ && response_ && response_->is_open_ended())
    refuse(408, "the request had to wait, and the client has closed its sending side");
  input_.set(2 * reader_.buffered());
}

bool H1Protocol::wants_input() const {
  return can_advance() || reader_.buffered() < kAheadBytesMax;
}

bool H1Protocol::can_advance() const {
  if (ended_) return false;
  // A site cannot resume a body through a response that has ended.
  if (is_body_due()) return !body_paused_ || response_->has_ended();
  return !response_ && transport_.unsent_bytes() < Transport::kFullBytes;
}

void H1Protocol::advance() {
  while (retire() && can_advance()) {
    auto event = reader_.next();
    if (!event) return refuse(reader_.refusal_status(), event.error().text);
    if (!*event && !input_ended_) return;
    *event ? handle(std::move(**event)) : end_input();
  }
}

void H1Protocol::end_input() {
  if (is_idle()) return end(false);
  if (!is_body_due() || exchange_->kept_bytes())
    return refuse(400, "the connection ended in the middle of a request");
  // A stream of messages has ended between two of them.
  closing_ = true;
  handle({.kind = H1Reader::Event::Kind::kEnd});
}

bool H1Protocol::retire() {
  if (ended_) return false;
  if (!response_ || !response_->has_ended()) return true;
  if (response_->closes() || closing_) {
    end(!request_ended_);
    return false;
  }
  if (!request_ended_) return true;  // the rest of it is read and dropped
  exchange_.reset();
  response_.reset();
  waits_since_ = transport_.now();
  return true;
}

void H1Protocol::handle(H1Reader::Event event) {
  using Kind = H1Reader::Event::Kind;
  if (event.kind == Kind::kHead) return open(std::move(event));
  if (event.kind == Kind::kBody) {
    progress_bytes_ += event.body.size();
    return exchange_->on_body(as_bytes(event.body));
  }
  request_ended_ = true;
  exchange_->on_end();
}

void H1Protocol::open(H1Reader::Event event) {
  if (is_refused_ && !is_health_check(event.head))
    return refuse(503, "this node has reached its connection limit");
  request_ended_ = body_paused_ = is_sending_ = false;
  progress_bytes_ = 0;
  waits_since_ = half_closed_since_ = transport_.now();
  response_ = std::make_shared<H1Response>(*this, event.head, event.keeps_alive && !is_refused_);
  const bool expects_continue = event.head.expects_continue();
  event.head.stream = &transport_.stream();
  event.head.charge = {response_, &response_->charge};
  exchange_ = open_charged(context_, std::move(event.head), response_);
  if (expects_continue && !response_->has_begun() && !reader_.has_whole_request())
    transport_.write("HTTP/1.1 100 Continue\r\n\r\n");
}

void H1Protocol::refuse(int status, std::string_view text) {
  if (response_) response_->cut();
  if (!response_ || !response_->has_begun()) {
    H1Response last(*this, Head(), false);
    Headers headers = {{"content-type", "text/plain"}};
    if (status == 503) headers.push_back({"retry-after", "1"});
    last.respond(status, std::move(headers), std::string(text) + "\n");
  }
  end(true);
}

void H1Protocol::end(bool drops_input) {
  ended_ = true;
  std::exchange(reader_, {});  // an assignment would keep the memory
  transport_.finish(drops_input);
}

void H1Protocol::close() {
  if (ended_ || std::exchange(closing_, true)) return;
  if (is_idle()) return end(false);
  if (exchange_) exchange_->on_closing();
}

Time H1Protocol::deadline() const {
  const Limits& limits = context_.limits;
  if (ended_) return Time::max();
  if (is_body_due())
    return exchange_->kept_bytes() && !body_paused_ ? waits_since_ + limits.body_timeout
                                                    : Time::max();
  if (!can_advance()) return Time::max();
  return waits_since_ + (reader_.buffered() > 0 ? limits.head_timeout : limits.idle_max);
}

void H1Protocol::on_time() {
  if (is_idle()) {
    SOMETIMES(idle_http_connection_closed);
    return end(false);
  }
  if (is_body_due() && progress_bytes_ >= context_.limits.body_progress_bytes) {
    progress_bytes_ = 0;
    waits_since_ = transport_.now();
    return;
  }
  SOMETIMES(slow_http_request_refused);
  refuse(408, "the request took too long to arrive");
}

}  // namespace kahuna::gateway::http
