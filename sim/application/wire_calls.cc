#include "sim/application/wire_calls.h"

#include <utility>

#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

// The texts and numbers of RESP, without its types and lengths.
std::string resp_arguments(std::string_view bytes) {
  std::string words;
  const auto add = [&](std::string_view word) { (words += words.empty() ? "" : " ") += word; };
  while (!bytes.empty() && words.size() <= Timeline::kTextBytesMax) {
    const std::string_view line = bytes.substr(0, bytes.find("\r\n"));
    bytes.remove_prefix(std::min(bytes.size(), line.size() + 2));
    if (line.empty()) continue;
    if (const auto length = parse_number(line.substr(1)); length && line[0] == '$') {
      add(bytes.substr(0, std::min<uint64_t>(*length, Timeline::kTextBytesMax + 1)));
      bytes.remove_prefix(std::min<uint64_t>(bytes.size(), *length));
    } else if (line == "$-1" || line == "*-1" || line == "_") {
      add("(nil)");
    } else if (!std::string_view("*%~>").contains(line[0])) {
      add(line.substr(std::string_view("+-:,#").contains(line[0]) ? 1 : 0));
    }
  }
  return words;
}

std::string_view http_line(std::string_view bytes) {
  return bytes.substr(0, bytes.find("\r\n"));
}

}  // namespace

void WireCalls::on_send(std::string_view bytes) {
  if (port_ == kNativePort || call_) return;
  if (port_ != kRedisPort) {
    call_ = timeline_.begin(machine_, http_line(bytes));
    return;
  }
  const std::string words = resp_arguments(bytes);
  const bool is_handshake = words.starts_with("HELLO") || words.starts_with("CLIENT ");
  if (!is_handshake) call_ = timeline_.begin(machine_, words);
}

void WireCalls::on_data(std::string_view bytes) {
  if (!call_) return;
  const bool is_redis = port_ == kRedisPort;
  const std::string reply = is_redis ? resp_arguments(bytes) : std::string(http_line(bytes));
  const bool has_failed = is_redis ? bytes.starts_with('-') : bytes.starts_with("HTTP/1.1 5");
  const CallOutcome outcome = !has_failed                         ? CallOutcome::kOk
                              : bytes.contains("outcome unknown") ? CallOutcome::kUnknown
                                                                  : CallOutcome::kFailed;
  timeline_.end(*std::exchange(call_, std::nullopt), outcome, reply);
}

void WireCalls::on_close() {
  if (call_) timeline_.end(*std::exchange(call_, std::nullopt), CallOutcome::kUnknown, "no reply");
}

}  // namespace kahuna::sim
