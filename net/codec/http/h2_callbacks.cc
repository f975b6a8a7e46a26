#include "net/codec/http/h2_callbacks.h"

#include "runtime/check.h"

namespace kahuna::gateway::http {
namespace {

// RFC 9113, 6.5.2: how the size of a list of headers is counted.
constexpr size_t kFieldOverhead = 32;
constexpr size_t kUsualHeaders = 8;

H2Protocol& protocol_of(void* user) {
  return *static_cast<H2Protocol*>(user);
}
std::string_view text(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}
bool opens_request(const nghttp2_frame& frame) {
  return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
}

void add_field(Head& head, std::string_view name, std::string_view value) {
  if (!name.starts_with(':')) {
    head.headers.push_back({std::string(name), std::string(value)});
  } else if (name == ":method") {
    head.method = value;
  } else if (name == ":path") {
    head.set_target(value);
  } else if (name == ":authority") {
    head.headers.push_back({"host", std::string(value)});
  }
}

}  // namespace

nghttp2_session* H2Callbacks::make_session(H2Protocol& protocol) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_option* options = nullptr;
  nghttp2_session* session = nullptr;
  CHECK_EQ(nghttp2_session_callbacks_new(&callbacks), 0);
  CHECK_EQ(nghttp2_option_new(&options), 0);
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
  // The client may send more once its bytes have found a place, not when they arrive.
  nghttp2_option_set_no_auto_window_update(options, 1);
  // The library would count resets by a clock of its own; H2Protocol counts them by the host's.
  nghttp2_option_set_stream_reset_rate_limit(options, UINT64_MAX, 0);
  // Closed streams are kept for the tree of priorities alone, which no client of ours uses.
  nghttp2_option_set_no_closed_streams(options, 1);
  nghttp2_option_set_no_http_messaging(options, !protocol.context_.limits.checks_http2_headers);
  CHECK_EQ(nghttp2_session_server_new2(&session, callbacks, &protocol, options), 0);
  nghttp2_option_del(options);
  nghttp2_session_callbacks_del(callbacks);
  return session;
}

int H2Callbacks::on_begin_headers(nghttp2_session* session, const nghttp2_frame* frame,
                                  void* user) {
  if (!opens_request(*frame)) return 0;
  H2Protocol& protocol = protocol_of(user);
  const int32_t id = frame->hd.stream_id;
  if (!protocol.hold_stream()) {
    nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_REFUSED_STREAM);
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  }
  auto stream = std::make_unique<H2Stream>(id);
  stream->head.version = 20;
  stream->head.headers.reserve(kUsualHeaders);
  nghttp2_session_set_stream_user_data(session, id, stream.get());
  protocol.streams_[id] = std::move(stream);
  return 0;
}

int H2Callbacks::on_header(nghttp2_session* session, const nghttp2_frame* frame,
                           const uint8_t* name, size_t name_size, const uint8_t* value,
                           size_t value_size, uint8_t, void*) {
  if (!opens_request(*frame)) return 0;  // trailers are ignored
  H2Stream* stream = stream_of(session, frame->hd.stream_id);
  if (!stream || stream->is_head_too_long) return 0;
  stream->head_bytes += name_size + value_size + kFieldOverhead;
  stream->is_head_too_long =
      stream->head_bytes > kHeadBytesMax || stream->head.headers.size() >= kHeadersMax;
  if (!stream->is_head_too_long)
    add_field(stream->head, text(name, name_size), text(value, value_size));
  return 0;
}

int H2Callbacks::on_frame(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
  H2Protocol& protocol = protocol_of(user);
  if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK))
    protocol.on_pong(text(frame->ping.opaque_data, sizeof frame->ping.opaque_data));
  if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
  H2Stream* stream = stream_of(session, frame->hd.stream_id);
  if (!stream) return 0;
  if (opens_request(*frame)) protocol.open(*stream);
  if (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) protocol.on_request_end(*stream);
  return 0;
}

int H2Callbacks::on_data(nghttp2_session* session, uint8_t, int32_t id, const uint8_t* bytes,
                         size_t size, void* user) {
  if (H2Stream* stream = stream_of(session, id))
    protocol_of(user).on_body(*stream, as_bytes(text(bytes, size)));
  else
    nghttp2_session_consume(session, id, size);
  return 0;
}

int H2Callbacks::on_stream_close(nghttp2_session*, int32_t id, uint32_t, void* user) {
  protocol_of(user).on_stream_end(id);
  return 0;
}

}  // namespace kahuna::gateway::http
