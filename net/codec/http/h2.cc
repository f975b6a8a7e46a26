#include "net/codec/http/h2.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <utility>

#include "net/codec/http/charged_exchange.h"
#include "net/codec/http/h2_callbacks.h"
#include "net/codec/http/h2_stream.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::gateway::http {
namespace {

// A client may send so much ahead: a message with one of the largest values fits.
constexpr uint32_t kStreamWindow = uint32_t{1} << 20;
constexpr int32_t kConnectionWindow = int32_t{8} << 20;
// This fits the share of the memory budget that a connection has before its sign-in.
constexpr int32_t kWindowBeforeSignIn = int32_t{1} << 20;
// While large requests of so many bytes run, the connection's window does not open. So a client
// that sends faster than the cluster writes is slowed, and not refused for lack of memory.
constexpr size_t kRunningBytesMax = size_t{4} << 20, kLargeRequestBytes = size_t{16} << 10;
constexpr Duration kUnreadInterval = Duration::seconds(1), kSignInInterval = Duration::millis(20);
// Payloads of our PINGs. The ack of the first shows that the client has seen the GOAWAY. After
// kGoAwayTimeout the server assumes so.
constexpr std::string_view kGoAwayPing = "goodbye.", kKeepAlivePing = "you-on-?";
constexpr Duration kGoAwayTimeout = Duration::seconds(1);
static_assert(kGoAwayPing.size() == 8 && kKeepAlivePing.size() == 8);
// A client may send so much of a request that is already answered, and then the stream is reset.
// curl misses the response after an earlier reset.
constexpr size_t kDroppedBytesMax = size_t{16} << 20;

const uint8_t* octets(std::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}

nghttp2_nv field(std::string_view name, std::string_view value) {
  return {const_cast<uint8_t*>(octets(name)), const_cast<uint8_t*>(octets(value)), name.size(),
          value.size(), NGHTTP2_NV_FLAG_NONE};
}

// Trailers have no status.
std::vector<nghttp2_nv> fields(const Headers& headers, std::string_view status = {}) {
  std::vector<nghttp2_nv> all;
  all.reserve(headers.size() + 1);
  if (!status.empty()) all.push_back(field(":status", status));
  for (const Header& each : headers) {
    const std::string_view name = each.name;
    // These are HTTP/1.1's own.
    const bool is_hop_by_hop =
        name == "connection" || name == "transfer-encoding" || name == "keep-alive";
    if (!is_hop_by_hop && is_sendable(each)) all.push_back(field(name, each.value));
  }
  return all;
}

}  // namespace

H2Protocol::H2Protocol(Transport& transport, const ServerContext& context, bool is_refused)
    : transport_(transport),
      context_(context),
      memory_(transport.account()),
      stream_memory_(context.waiting_account),
      last_input_(transport.now()),
      requests_checked_(last_input_),
      resets_left_(context.limits.resets_max),
      resets_counted_(last_input_),
      is_refused_(is_refused) {
  session_ = H2Callbacks::make_session(*this);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, static_cast<uint32_t>(context.limits.streams_max)},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindow},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kHeadBytesMax},
  };
  CHECK_EQ(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings)), 0);
  open_window();
  if (!is_refused) return;
  constexpr std::string_view kWhy = "this node has reached its connection limit";
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, 0, NGHTTP2_ENHANCE_YOUR_CALM, octets(kWhy),
                        kWhy.size());
  closing_ = Closing::kFinal;
}

H2Protocol::~H2Protocol() {
  for (auto& [id, stream] : streams_)
    if (stream->response) stream->response->cut();
  nghttp2_session_del(session_);
}

void H2Protocol::take(ByteView bytes) {
  if (ended_) return;
  last_input_ = transport_.now();
  pinged_ = Time();
  const ssize_t taken = nghttp2_session_mem_recv(
      session_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  // nghttp2 itself reports protocol errors to the client, unless the client does not use HTTP/2 or
  // floods the server.
  if (taken < 0) end(true);
}

void H2Protocol::flush() {
  if (ended_) return;
  for (const int32_t id : touched_) {  // submit() calls no site, so the list stays as it is
    const auto it = streams_.find(id);
    if (it != streams_.end()) submit(*it->second);
  }
  touched_.clear();
  open_window();
  while (transport_.unsent_bytes() < Transport::kFullBytes) {
    const uint8_t* frame = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &frame);
    if (size < 0) return end(true);
    if (size == 0) break;
    transport_.write_admitted({reinterpret_cast<const char*>(frame), static_cast<size_t>(size)});
  }
  notify_drained();
  if (input_ended_ && !has_pending_response()) return end(false);
  const bool is_over =
      !nghttp2_session_want_read(session_) && !nghttp2_session_want_write(session_);
  if (is_over ||
      (closing_ == Closing::kFinal && streams_.empty() && !nghttp2_session_want_write(session_)))
    end(is_refused_);
}

void H2Protocol::notify_drained() {
  for (const int32_t id : std::exchange(taken_, {})) {
    const auto it = streams_.find(id);
    if (it != streams_.end() && it->second->exchange && !it->second->has_ended)
      it->second->exchange->on_taken();
  }
}

void H2Protocol::end(bool drops_input) {
  ended_ = true;
  transport_.finish(drops_input);
}

void H2Protocol::abort() {
  ended_ = true;
  transport_.abort();
}

// --- requests ---

bool H2Protocol::hold_stream() {
  if (stream_memory_.account() && is_signed_in()) stream_memory_.account()->sign_in();
  return stream_memory_.hold(stream_memory_.bytes() + kStreamBytes).has_value();
}

void H2Protocol::open(H2Stream& stream) {
  Head head = std::move(stream.head);
  // Our last GOAWAY does not name it, so the client may send it again elsewhere.
  if (closing_ == Closing::kFinal) {
    SOMETIMES(http2_request_after_the_goodbye);
    stream.has_ended = true;
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, NGHTTP2_REFUSED_STREAM);
    return;
  }
  stream.response = std::make_shared<H2Response>(*this, stream);
  stream.is_head_request = head.method == "HEAD";
  stream.is_grpc = head["content-type"].starts_with("application/grpc");
  if (stream.is_head_too_long)
    return refuse(stream, 431, "the headers have more than 32 KiB, or there are more than 100");
  if (!head.path.starts_with('/') && head.path != "*")
    return refuse(stream, 400, "the request names no path");
  const bool expects_continue = head.expects_continue();
  head.stream = &transport_.stream();
  head.charge = {stream.response, &stream.response->charge};
  stream.exchange = open_charged(context_, std::move(head), stream.response);
  if (!expects_continue || stream.status != 0) return;
  const nghttp2_nv interim = field(":status", "100");
  nghttp2_submit_headers(session_, NGHTTP2_FLAG_NONE, stream.id, nullptr, &interim, 1, nullptr);
}

void H2Protocol::refuse(H2Stream& stream, int status, std::string_view text) {
  stream.response->respond(status, {{"content-type", "text/plain"}}, std::string(text) + "\n");
}

void H2Protocol::on_body(H2Stream& stream, ByteView bytes) {
  stream.progress_bytes += bytes.size();
  if (stream.exchange) stream.exchange->on_body(bytes);
  // The client's own pings wait behind a slow message, so it needs another sign of life.
  if (!stream.exchange || stream.exchange->kept_bytes().value_or(0) == 0)
    stream.slow_message = {};
  else if (stream.slow_message.on_part(transport_.now()))
    nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, octets(kKeepAlivePing));
  if (stream.is_left_over()) stream.dropped_bytes += bytes.size();
  if (stream.is_left_over() && stream.dropped_bytes > kDroppedBytesMax)
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, NGHTTP2_NO_ERROR);
  // Other streams continue while this one is paused.
  if (running_bytes_ > kRunningBytesMax || !is_signed_in())
    withheld_bytes_ += bytes.size();
  else
    nghttp2_session_consume_connection(session_, bytes.size());
  if (stream.is_body_paused)
    stream.paused_bytes += bytes.size();
  else
    nghttp2_session_consume_stream(session_, stream.id, bytes.size());
}

void H2Protocol::on_request_end(H2Stream& stream) {
  stream.request_ended = true;
  if (!stream.exchange) return;
  const size_t bytes = stream.exchange->kept_bytes().value_or(0);
  if (bytes > kLargeRequestBytes && stream.status == 0)
    running_bytes_ += stream.running_bytes = bytes;
  stream.exchange->on_end();
}

void H2Protocol::end_running(H2Stream& stream) {
  running_bytes_ -= std::exchange(stream.running_bytes, 0);
  if (withheld_bytes_ > 0) transport_.request_flush();
}

void H2Protocol::open_window() {
  if (withheld_bytes_ > 0) window_checked_ = transport_.now();
  const int32_t window = is_signed_in() ? kConnectionWindow : kWindowBeforeSignIn;
  if (std::exchange(window_, window) != window)
    CHECK_EQ(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, window), 0);
  if (withheld_bytes_ > 0 && running_bytes_ <= kRunningBytesMax &&
      (is_signed_in() || memory_.account()->pending_sign_ins == 0))
    nghttp2_session_consume_connection(session_, std::exchange(withheld_bytes_, 0));
}

void H2Protocol::on_stream_end(int32_t id) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  H2Stream& stream = *it->second;
  if (stream.response) stream.response->cut();
  end_running(stream);
  stream_memory_.set(stream_memory_.bytes() - kStreamBytes);
  memory_.set(memory_.bytes() - Outbox::memory_for(stream.body.size()));
  // By the client, or by nghttp2 because the client broke a rule: it may do so on purpose.
  const bool is_reset = !stream.has_ended;
  streams_.erase(it);
  if (streams_.empty()) last_input_ = transport_.now();
  if (!is_reset || allow_reset()) return;
  SOMETIMES(http2_client_resets_too_many_requests);
  nghttp2_session_terminate_session(session_, NGHTTP2_ENHANCE_YOUR_CALM);
}

bool H2Protocol::allow_reset() {
  const Limits& limits = context_.limits;
  const int64_t seconds = (transport_.now() - resets_counted_).millis() / 1000;
  if (seconds > 0) {
    const size_t more = static_cast<size_t>(seconds) * limits.resets_per_second;
    resets_left_ = std::min(limits.resets_max, resets_left_ + more);
    resets_counted_ = resets_counted_ + Duration::seconds(seconds);
  }
  if (resets_left_ == 0) return false;
  --resets_left_;
  return true;
}

// --- answers ---

void H2Protocol::touch(H2Stream& stream) {
  if (!std::exchange(stream.is_touched, true)) touched_.push_back(stream.id);
  transport_.request_flush();
}

void H2Protocol::reset(H2Stream& stream, uint32_t code) {
  stream.has_ended = true;
  stream.reset_code = code;
  memory_.set(memory_.bytes() - Outbox::memory_for(std::exchange(stream.body, {}).size()));
  touch(stream);
}

void H2Protocol::submit(H2Stream& stream) {
  stream.is_touched = false;
  if (!stream.is_body_paused && stream.paused_bytes > 0)
    nghttp2_session_consume_stream(session_, stream.id, std::exchange(stream.paused_bytes, 0));
  if (stream.reset_code != 0)
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, stream.reset_code);
  if (stream.status == 0 || stream.reset_code != 0) return;
  if (stream.is_submitted) {
    nghttp2_session_resume_data(session_, stream.id);  // fails when it was not waiting
    return;
  }
  stream.is_submitted = true;
  end_running(stream);
  const std::string status = std::to_string(stream.status);
  const std::vector<nghttp2_nv> all = fields(stream.headers, status);
  // A response that is whole and has no body is one frame: gRPC's errors come so.
  const bool is_all = stream.has_ended && stream.body.empty() && stream.trailers.empty();
  nghttp2_data_provider body = H2Callbacks::body_of(stream);
  if (nghttp2_submit_response(session_, stream.id, all.data(), all.size(),
                              is_all ? nullptr : &body) != 0)
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, NGHTTP2_INTERNAL_ERROR);
  Headers().swap(stream.headers);
}

ssize_t H2Callbacks::read_body(nghttp2_session* session, int32_t id, uint8_t* to, size_t room,
                               uint32_t* flags, nghttp2_data_source* source, void* user) {
  auto& stream = *static_cast<H2Stream*>(source->ptr);
  auto& protocol = *static_cast<H2Protocol*>(user);
  if (stream.reset_code != 0) return NGHTTP2_ERR_DEFERRED;
  const size_t size = std::min(room, stream.body.front().size());
  const size_t held = Outbox::memory_for(stream.body.size());
  std::copy_n(octets(stream.body.front()), size, to);
  stream.body.drop(size);
  stream.body_moved = protocol.transport_.now();
  protocol.memory_.set(protocol.memory_.bytes() - held + Outbox::memory_for(stream.body.size()));
  if (!stream.body.empty()) return static_cast<ssize_t>(size);
  if (!stream.has_ended && size > 0) protocol.taken_.push_back(id);
  if (!stream.has_ended && size == 0) return NGHTTP2_ERR_DEFERRED;
  if (!stream.has_ended) return static_cast<ssize_t>(size);
  *flags |= NGHTTP2_DATA_FLAG_EOF;
  if (!stream.trailers.empty()) {
    const std::vector<nghttp2_nv> all = fields(stream.trailers);
    if (nghttp2_submit_trailer(session, id, all.data(), all.size()) == 0)
      *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
  }
  return static_cast<ssize_t>(size);
}

// --- time, and the end ---

Time H2Protocol::deadline() const {
  const Limits& limits = context_.limits;
  if (ended_) return Time::max();
  Time at = closing_ == Closing::kAnnounced ? closing_at_ : Time::max();
  if (withheld_bytes_ > 0 && window_ == kWindowBeforeSignIn)
    at = std::min(at, window_checked_ + kSignInInterval);
  if (streams_.empty())
    return closing_ == Closing::kNo ? std::min(at, last_input_ + limits.idle_max) : at;
  at = std::min(
      at, pinged_ == Time() ? last_input_ + limits.ping_interval : pinged_ + limits.ping_timeout);
  if (memory_.bytes() > 0) at = std::min(at, responses_checked_ + kUnreadInterval);
  return std::min(at, requests_checked_ + limits.body_timeout);
}

void H2Protocol::on_time() {
  const Time now = window_checked_ = transport_.now();
  const Limits& limits = context_.limits;
  if (closing_ == Closing::kAnnounced && closing_at_ <= now) send_final_goaway();
  if (streams_.empty()) {
    if (last_input_ + limits.idle_max <= now) close();
    return;
  }
  if (responses_checked_ + kUnreadInterval <= now) end_unread_responses();
  if (requests_checked_ + limits.body_timeout <= now) end_slow_requests();
  if (pinged_ != Time() && pinged_ + limits.ping_timeout <= now) {
    SOMETIMES(http2_client_gone_silently);
    return abort();
  }
  if (pinged_ == Time() && last_input_ + limits.ping_interval <= now) {
    pinged_ = now;
    for (auto& [id, stream] : streams_)
      if (stream->response) stream->response->keep_alive();
    nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, octets(kKeepAlivePing));
  }
}

void H2Protocol::end_unread_responses() {
  responses_checked_ = transport_.now();
  if (transport_.unsent_bytes() > 0)
    return;  // a socket that takes nothing has the connection's deadline
  const Duration timeout = transport_.unread_timeout(context_.limits);
  for (auto& [id, stream] : streams_) {
    if (stream->body.empty() || stream->body_moved + timeout > responses_checked_) continue;
    SOMETIMES(unread_http2_answer_reset);
    reset(*stream, NGHTTP2_ENHANCE_YOUR_CALM);
  }
}

void H2Protocol::end_slow_requests() {
  requests_checked_ = transport_.now();
  for (auto& [id, stream] : streams_) {
    const size_t progress = std::exchange(stream->progress_bytes, 0);
    if (stream->is_left_over() && std::exchange(stream->is_overdue, true))
      nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    const bool is_due = stream->exchange && !stream->request_ended && !stream->has_ended &&
                        !stream->is_body_paused && stream->exchange->kept_bytes().has_value();
    if (!is_due || progress >= context_.limits.body_progress_bytes) continue;
    SOMETIMES(slow_http2_request_refused);
    if (stream->status == 0)
      refuse(*stream, 408, "the request took too long to arrive");
    else
      nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
  }
}

// A stream of messages ends if it is between two of them. Other half requests are dropped.
void H2Protocol::on_input_end() {
  input_ended_ = true;
  for (auto& [id, stream] : streams_)
    if (stream->exchange && !stream->request_ended && !stream->exchange->kept_bytes())
      on_request_end(*stream);
  // A client that has gone answers this frame with a reset, which ends its reads.
  if (!ended_ && !streams_.empty())
    nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, octets(kKeepAlivePing));
}

bool H2Protocol::has_pending_response() const {
  const auto is_due = [](const auto& each) {
    const H2Stream& stream = *each.second;
    return stream.request_ended && !stream.has_ended && !stream.is_open_ended &&
           stream.body.empty();
  };
  return !touched_.empty() || nghttp2_session_want_write(session_) ||
         std::ranges::any_of(streams_, is_due);
}

// First the client learns that it should open no more streams; those that it has just opened are
// still taken. After a round trip, a second GOAWAY names the last one.
void H2Protocol::close() {
  if (ended_ || closing_ != Closing::kNo) return;
  closing_ = Closing::kAnnounced;
  closing_at_ = transport_.now() + kGoAwayTimeout;
  nghttp2_submit_shutdown_notice(session_);
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, octets(kGoAwayPing));
  for (auto& [id, stream] : streams_)
    if (stream->exchange) stream->exchange->on_closing();
}

void H2Protocol::on_pong(std::string_view payload) {
  if (closing_ == Closing::kAnnounced && payload == kGoAwayPing) send_final_goaway();
}

void H2Protocol::send_final_goaway() {
  closing_ = Closing::kFinal;
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE,
                        nghttp2_session_get_last_proc_stream_id(session_), NGHTTP2_NO_ERROR,
                        nullptr, 0);
}

}  // namespace kahuna::gateway::http
