#include "tests/gateway/http2_client.h"

#include <algorithm>

namespace kahuna::gateway::http {
namespace {

Http2Client& client_of(void* user) {
  return *static_cast<Http2Client*>(user);
}
nghttp2_nv field(const std::string& name, const std::string& value) {
  return {reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
          reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(), value.size(),
          NGHTTP2_NV_FLAG_NONE};
}

int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
              const uint8_t* value, size_t value_size, uint8_t, void* user) {
  client_of(user).replies[frame->hd.stream_id].headers.push_back(
      {{reinterpret_cast<const char*>(name), name_size},
       {reinterpret_cast<const char*>(value), value_size}});
  return 0;
}
int on_chunk(nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t size, void* user) {
  client_of(user).replies[id].body.append(reinterpret_cast<const char*>(bytes), size);
  return 0;
}
int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
  Http2Client& client = client_of(user);
  if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK)) ++client.pongs;
  if (frame->hd.type != NGHTTP2_GOAWAY) return 0;
  client.last_streams.push_back(frame->goaway.last_stream_id);
  client.goaway_code = frame->goaway.error_code;
  return 0;
}
int on_close(nghttp2_session*, int32_t id, uint32_t code, void* user) {
  Http2Client::Reply& reply = client_of(user).replies[id];
  reply.closed = true;
  reply.code = code;
  return 0;
}

}  // namespace

std::string_view Http2Client::Reply::operator[](std::string_view name) const {
  for (const Header& header : headers)
    if (header.name == name) return header.value;
  return {};
}

nghttp2_session_callbacks* Http2Client::callbacks() {
  nghttp2_session_callbacks* all = nullptr;
  nghttp2_session_callbacks_new(&all);
  nghttp2_session_callbacks_set_on_header_callback(all, on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(all, on_chunk);
  nghttp2_session_callbacks_set_on_frame_recv_callback(all, on_frame);
  nghttp2_session_callbacks_set_on_stream_close_callback(all, on_close);
  return all;
}

Http2Client::Http2Client(World& world, uint32_t window, bool takes)
    : Caller(world.host, world.address), world_(world) {
  nghttp2_session_callbacks* all = callbacks();
  nghttp2_option* options = nullptr;
  nghttp2_option_new(&options);
  nghttp2_option_set_no_auto_window_update(options, takes ? 0 : 1);
  nghttp2_session_client_new2(&session_, all, this, options);
  nghttp2_option_del(options);
  nghttp2_session_callbacks_del(all);
  const nghttp2_settings_entry setting = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &setting, 1);
  settle();
}

Http2Client::~Http2Client() {
  nghttp2_session_del(session_);
}

int32_t Http2Client::ask(const std::string& method, const std::string& path,
                         const std::string& body, const Headers& more, bool ends) {
  const Headers first = {
      {":method", method}, {":scheme", "http"}, {":authority", "x"}, {":path", path}};
  std::vector<nghttp2_nv> fields;
  for (const Headers* part : {&first, &more})
    for (const Header& header : *part) fields.push_back(field(header.name, header.value));
  const nghttp2_data_provider source = {
      {.ptr = this},
      [](nghttp2_session*, int32_t id, uint8_t* to, size_t room, uint32_t* flags,
         nghttp2_data_source* from, void*) -> ssize_t {
        Body& its = static_cast<Http2Client*>(from->ptr)->bodies_[id];
        const size_t size = std::min(room, its.text.size());
        std::copy_n(its.text.data(), size, to);
        its.text.erase(0, size);
        if (its.text.empty() && its.ends) *flags |= NGHTTP2_DATA_FLAG_EOF;
        if (size == 0 && !its.ends) return ssize_t{NGHTTP2_ERR_DEFERRED};
        return static_cast<ssize_t>(size);
      }};
  const bool has_body = !body.empty() || !ends;
  const int32_t id = nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(),
                                            has_body ? &source : nullptr, nullptr);
  bodies_[id] = {body, ends};
  return id;
}

void Http2Client::add(int32_t id, std::string_view body, bool ends) {
  bodies_[id].text += body;
  bodies_[id].ends = ends;
  nghttp2_session_resume_data(session_, id);
}

void Http2Client::reset(int32_t id) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
}

void Http2Client::ping() {
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
}

void Http2Client::take_all() {
  for (const auto& [id, reply] : replies) nghttp2_session_consume(session_, id, reply.body.size());
}

void Http2Client::settle() {
  for (;;) {
    std::string out;
    const uint8_t* frame = nullptr;
    while (const ssize_t size = nghttp2_session_mem_send(session_, &frame)) {
      if (size < 0) break;
      out.append(reinterpret_cast<const char*>(frame), static_cast<size_t>(size));
    }
    if (out.empty()) return;
    send(out);
    world_.host.settle();
  }
}

void Http2Client::on_data(ByteView bytes) {
  ++writes;
  received += as_text(bytes);
  nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
}

}  // namespace kahuna::gateway::http
