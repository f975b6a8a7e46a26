// The callbacks of nghttp2, for h2.cc.
#pragma once

#include <nghttp2/nghttp2.h>

#include "net/codec/http/h2_stream.h"

namespace kahuna::gateway::http {

struct H2Callbacks {
  static nghttp2_session* make_session(H2Protocol& protocol);

  static nghttp2_data_provider body_of(H2Stream& stream) {
    return {.source = {.ptr = &stream}, .read_callback = read_body};
  }
  static ssize_t read_body(nghttp2_session* session, int32_t id, uint8_t* to, size_t room,
                           uint32_t* flags, nghttp2_data_source* source, void* user);

  static H2Stream* stream_of(nghttp2_session* session, int32_t id) {
    return static_cast<H2Stream*>(nghttp2_session_get_stream_user_data(session, id));
  }
  static int on_begin_headers(nghttp2_session* session, const nghttp2_frame* frame, void* user);
  static int on_header(nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name,
                       size_t name_size, const uint8_t* value, size_t value_size, uint8_t flags,
                       void* user);
  static int on_frame(nghttp2_session* session, const nghttp2_frame* frame, void* user);
  static int on_data(nghttp2_session* session, uint8_t flags, int32_t id, const uint8_t* bytes,
                     size_t size, void* user);
  static int on_stream_close(nghttp2_session* session, int32_t id, uint32_t code, void* user);
};

}  // namespace kahuna::gateway::http
