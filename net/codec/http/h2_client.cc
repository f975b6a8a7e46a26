#include "net/codec/http/h2_client.h"

#include <nghttp2/nghttp2.h>

#include <charconv>
#include <vector>

#include "runtime/check.h"

namespace kahuna::gateway::http {

bool H2Reply::is_refused() const {
  return close_code == NGHTTP2_REFUSED_STREAM;
}

std::string H2Reply::close_reason() const {
  return nghttp2_http2_strerror(close_code);
}

struct H2Client::Callbacks {
  static H2Client& client(void* user) { return *static_cast<H2Client*>(user); }
  // Null: it was closed or dropped.
  static OpenStream* find(void* user, int32_t id) {
    const auto found = client(user).streams_.find(id);
    return found == client(user).streams_.end() ? nullptr : &found->second;
  }

  static ssize_t read_body(nghttp2_session*, int32_t id, uint8_t* to, size_t room, uint32_t* flags,
                           nghttp2_data_source*, void* user) {
    OpenStream* stream = find(user, id);
    if (!stream) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (!stream->ends && stream->sent_bytes == stream->body.size()) return NGHTTP2_ERR_DEFERRED;
    const size_t size = stream->body.copy(reinterpret_cast<char*>(to), room, stream->sent_bytes);
    stream->sent_bytes += size;
    if (stream->ends && stream->sent_bytes == stream->body.size()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  }
  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name_data,
                       size_t name_size, const uint8_t* value_data, size_t value_size, uint8_t,
                       void* user) {
    OpenStream* stream = find(user, frame->hd.stream_id);
    if (!stream) return 0;
    H2Reply& reply = stream->reply;
    const std::string_view name(reinterpret_cast<const char*>(name_data), name_size),
        value(reinterpret_cast<const char*>(value_data), value_size);
    if (name == ":status") std::from_chars(value.begin(), value.end(), reply.status);
    if (name == "grpc-status") std::from_chars(value.begin(), value.end(), reply.grpc_status);
    if (name == "grpc-message") reply.grpc_message = value;
    client(user).on_header(reply, name, value);
    return 0;
  }
  static int on_data(nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t size,
                     void* user) {
    if (OpenStream* stream = find(user, id)) {
      stream->reply.body.append(reinterpret_cast<const char*>(bytes), size);
      client(user).on_body(stream->reply);
    }
    return 0;
  }
  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    const nghttp2_frame_hd& head = frame->hd;
    if (head.type == NGHTTP2_PING && (head.flags & NGHTTP2_FLAG_ACK)) client(user).on_pong();
    if (head.type == NGHTTP2_GOAWAY)
      client(user).on_goaway(frame->goaway.last_stream_id, frame->goaway.error_code);
    const bool is_response = head.type == NGHTTP2_DATA || head.type == NGHTTP2_HEADERS;
    if (is_response && (head.flags & NGHTTP2_FLAG_END_STREAM))
      if (OpenStream* stream = find(user, head.stream_id)) client(user).on_complete(stream->reply);
    return 0;
  }
  static int on_close(nghttp2_session*, int32_t id, uint32_t code, void* user) {
    if (auto closed = client(user).streams_.extract(id)) {
      closed.mapped().reply.close_code = code;
      client(user).on_stream_close(closed.mapped().reply);
    }
    return 0;
  }
};

H2Client::H2Client(const H2Windows& windows) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_option* options = nullptr;
  CHECK_EQ(nghttp2_session_callbacks_new(&callbacks), 0);
  CHECK_EQ(nghttp2_option_new(&options), 0);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_close);
  nghttp2_option_set_no_auto_window_update(options, windows.is_manual);
  CHECK_EQ(nghttp2_session_client_new2(&session_, callbacks, this, options), 0);
  nghttp2_option_del(options);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                      windows.stream_bytes.value_or(0)};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &window, windows.stream_bytes ? 1 : 0);
  if (const auto bytes = windows.connection_bytes)
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, int32_t(*bytes));
}

H2Client::~H2Client() {
  nghttp2_session_del(session_);
}

int32_t H2Client::start(H2Request request) {
  constexpr size_t kOwnFieldsMax = 6;
  std::vector<nghttp2_nv> fields;
  fields.reserve(kOwnFieldsMax + request.headers.size());
  const auto add = [&](std::string_view name, std::string_view value) {
    fields.push_back({reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
                      reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(),
                      value.size(), NGHTTP2_NV_FLAG_NONE});
  };
  add(":method", request.method);
  add(":scheme", request.scheme);
  add(":path", request.path);
  add(":authority", request.authority);
  if (request.is_grpc) {
    add("content-type", "application/grpc");
    add("te", "trailers");
  }
  for (const auto& [name, value] : request.headers) add(name, value);
  const nghttp2_data_provider body{{}, Callbacks::read_body};
  const int32_t id = nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(),
                                            request.body ? &body : nullptr, nullptr);
  if (id > 0)
    streams_[id] = {{id, request.tag}, std::move(request.body).value_or(""), request.ends};
  return id;
}

void H2Client::extend(int32_t id, std::string_view body, bool ends) {
  OpenStream* stream = Callbacks::find(this, id);
  if (!stream) return;
  stream->body.erase(0, std::exchange(stream->sent_bytes, 0)).append(body);
  stream->ends = ends;
  nghttp2_session_resume_data(session_, id);
}

void H2Client::cancel(int32_t id) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
}

void H2Client::ping() {
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
}

void H2Client::consume(int32_t id, size_t bytes) {
  nghttp2_session_consume(session_, id, bytes);
}

std::string_view H2Client::next_output() {
  const uint8_t* frame = nullptr;
  const ssize_t size = nghttp2_session_mem_send(session_, &frame);
  return size > 0 ? std::string_view(reinterpret_cast<const char*>(frame), size) : "";
}

void H2Client::append_output(std::string& output) {
  for (auto frame = next_output(); !frame.empty(); frame = next_output()) output += frame;
}

bool H2Client::feed(std::string_view bytes) {
  const auto* data = reinterpret_cast<const uint8_t*>(bytes.data());
  return nghttp2_session_mem_recv(session_, data, bytes.size()) >= 0;
}

bool H2Client::expects_input() const {
  return nghttp2_session_want_read(session_) != 0;
}

bool H2Client::accepts_requests() const {
  return nghttp2_session_check_request_allowed(session_) != 0;
}

}  // namespace kahuna::gateway::http
