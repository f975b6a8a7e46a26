#include "kahuna/gateway/v1/call.h"

#include <algorithm>

#include "kahuna/client/leases.h"
#include "kahuna/text/encoding.h"
#include "runtime/deadline.h"
#include "runtime/probe.h"

namespace kahuna::gateway::v1 {

bool Call::is_full() const {
  return out.size() >= kResponseBytesFull || (out.size() > 0 && FAULT_POINT(v1_response_is_full));
}

Time Call::begin_wait(Duration wait) {
  if (wait > Duration()) channel.response().set_open_ended();
  const Time deadline = client.settings.deadline;
  if (deadline == Time::max()) return now() + wait;
  return Deadline(now(), deadline - now()).end_of_wait(now(), wait);
}

void Call::send() {
  channel.send(out.number("watermark", int64_t(client.watermark().value())).take());
}

std::unexpected<Error> cancelled() {
  return fail(ErrorCode::kUnavailable, "this node is stopping; try another one");
}

Output& describe(Output& entry, std::string_view key, const client::Value& value, Duration ttl,
                 uint64_t lease) {
  entry.text("key", key)
      .text("value", value.value)
      .number("revision", value.revision.value())
      .number("version", int64_t(value.version.value()));
  if (ttl > Duration()) entry.number("ttl_ms", ttl.millis());
  if (lease != 0) entry.text("lease", client::lease_name(lease));
  return text::is_utf8(key) ? entry : entry.text("raw_key", key);
}

}  // namespace kahuna::gateway::v1
