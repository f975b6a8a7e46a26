// A message as a gRPC client with gzip sends it.
#pragma once

#include <zlib.h>

#include <string>

#include "net/codec/grpc/frames.h"

namespace kahuna::gateway::grpc {

// `lost_bytes` are missing at the end of the gzip.
inline std::string gzip_frame(std::string message, size_t lost_bytes = 0) {
  z_stream stream{};
  deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY);
  std::string packed(deflateBound(&stream, message.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(message.data());
  stream.avail_in = static_cast<uInt>(message.size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  deflate(&stream, Z_FINISH);
  packed.resize(stream.total_out - lost_bytes);
  deflateEnd(&stream);
  return '\1' + frame_head(packed.size()).substr(1) + packed;
}

}  // namespace kahuna::gateway::grpc
