#include "sim/application/protocols/wire_calls.h"

#include <algorithm>
#include <utility>

#include "sim/application/protocols/http_calls.h"
#include "sim/application/protocols/redis_calls.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

WireCalls::WireCalls(Timeline& timeline, RedisKnowledge& redis, const Machine& owner,
                     const Address& address)
    : timeline_(timeline) {
  if (address.port == kNativePort) return;
  protocol_ =
      address.port == kRedisPort ? redis_calls(timeline, redis, owner) : http_calls(timeline);
  begin_connect(owner, to_string(address));
}

WireCalls::WireCalls(Timeline& timeline, const Machine& owner, const std::string& server)
    : timeline_(timeline), protocol_(http_calls(timeline, server)) {
  begin_connect(owner, server);
}

void WireCalls::begin_connect(const Machine& owner, const std::string& server) {
  const CallRequest request{.text = "connect " + server,
                            .effect = CallEffect::kNone,
                            .role = CallRequest::Role::kHandshake};
  connect_ = WireProtocol::Waiting{timeline_.begin(owner, request), timeline_.now(), true};
}

void WireCalls::on_connected() {
  if (connect_) timeline_.drop(connect_->call);
  connect_.reset();
}

void WireCalls::on_refused(const Error& reason) {
  const std::string text = reason.code == ErrorCode::kTimeout ? "timeout" : reason.text;
  if (connect_) timeline_.end(connect_->call, {CallOutcome::kFailed, text});
  connect_.reset();
}

WireOutput WireCalls::on_send(const Machine& caller, std::string_view bytes) {
  if (!protocol_) return {std::string(bytes), true};
  WireOutput output = protocol_->on_send(caller, bytes);
  if (is_lost_) end(Ending::kLost);
  return output;
}

void WireCalls::on_data(std::string_view bytes) {
  if (protocol_) protocol_->on_data(bytes);
}

void WireCalls::end(Ending ending) {
  constexpr Duration kTimeoutMin = Duration::millis(1);
  if (!protocol_) return;
  is_lost_ = ending == Ending::kLost;
  std::vector<WireProtocol::Waiting> all = protocol_->on_end(is_lost_);
  if (connect_) all.push_back(*std::exchange(connect_, std::nullopt));
  // One line is enough to show the failure of a connection.
  bool shows_handshake = std::ranges::all_of(all, &WireProtocol::Waiting::is_handshake);
  for (const WireProtocol::Waiting& each : all) {
    const bool is_timeout =
        ending == Ending::kClosed && timeline_.now() - each.since >= kTimeoutMin;
    const std::string cause = is_lost_ ? "connection lost" : is_timeout ? "timeout" : "";
    if (!each.is_handshake)
      timeline_.end(each.call, {CallOutcome::kUnknown,
                                cause.empty() ? "no reply" : cause + ", outcome unknown"});
    else if (!cause.empty() && std::exchange(shows_handshake, false))
      timeline_.end(each.call, {CallOutcome::kFailed, cause});
    else
      timeline_.drop(each.call);
  }
}

}  // namespace kahuna::sim
