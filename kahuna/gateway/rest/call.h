// A request to a REST route of Kahuna for .NET, and its JSON reply. A handler runs in a fiber. It
// reads all fields first, and does nothing if one is invalid: the site then responds with 400.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::rest {

struct Reply {
  int status = 200;
  std::string body;
};

inline Reply too_much_read() {
  return {413,
          text::Object()
              .number("status", 413)
              .number("type", compat::Type::kInvalidInput)
              .text("error",
                    "the keys and their values are too large for one answer; read fewer at a "
                    "time, with 'limit' and 'cursor' of /v1/kv/get-by-range, or list them with "
                    "GET /v1/keys?prefix=")
              .json()};
}

struct Call {
  Suspend s;
  compat::Operations& operations;
  const text::Reader& in;
  bool is_wrong() const { return !in.wrong().empty(); }
};

struct Route {
  std::string_view method, path;
  Reply (*handle)(Call& call);
  bool is_urgent = false;  // as in node::Caller
};
std::span<const Route> key_routes();      // keys.cc
std::span<const Route> list_routes();     // lists.cc
std::span<const Route> session_routes();  // sessions.cc
std::span<const Route> lock_routes();     // locks.cc: sequences, too
std::span<const Route> cluster_routes();  // cluster.cc

// POST /v1/kv/watch: a server-sent event for each frame, until the watch has ended (frames.cc).
inline constexpr std::string_view kFramesPath = "/v1/kv/watch";
void serve_frames(Suspend s, node::FrontendApi& service, const text::Reader& in,
                  http::Response& response, std::shared_ptr<http::Admission> admission);

// A name and its durability. With a durability that does not exist the name is empty, which every
// operation refuses.
struct Named {
  std::string name;
  bool ephemeral = false;
};
inline Named named(const text::Reader& in, std::string_view field) {
  constexpr int32_t kEphemeral = 0, kPersistent = 1;
  const int32_t durability = in.integer("durability", kPersistent);
  Named its{in.text(field), durability == kEphemeral};
  if (durability != kEphemeral && durability != kPersistent) its.name.clear();
  return its;
}
inline compat::SessionRef within(const text::Reader& in) {
  return {.session = in.moment<compat::Moment>("transactionId"),
          .coordinator_key = in.text("coordinatorKey"),
          .operation_high = in.natural("operationIdHigh"),
          .operation_low = in.natural("operationIdLow")};
}
inline int durability_of(const compat::Entry& entry) {
  return entry.ephemeral ? 0 : 1;
}

}  // namespace kahuna::gateway::rest
