#include "kahuna/node/api/meter.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/clients/client_connection.h"

namespace kahuna::node {
namespace {

// Ends a long key at a whole character, and marks it.
void shorten(std::string& key) {
  if (key.size() < SlowRequest::kKeyBytesMax) return;
  constexpr std::string_view kMark = "...";
  constexpr unsigned kContinuationMask = 0xc0, kContinuation = 0x80;
  size_t end = SlowRequest::kKeyBytesMax - kMark.size();
  for (int i = 0; i < 3 && (static_cast<uint8_t>(key[end]) & kContinuationMask) == kContinuation;
       ++i)
    --end;
  key.replace(end, key.size(), kMark);
}

void add_client(SlowRequest& request, ClientConnection& client, Time began) {
  request.address = client.address;
  request.client_name = client.name;
  request.user = client.user;
  // Of the steps that began with the request or after it, the earliest is its own.
  const auto step = std::ranges::min_element(client.slow_steps, {}, [began](const auto& each) {
    return each.began < began ? Time::max() : each.began;
  });
  // No step was slow, so the request consisted of many, or it followed others in a pipeline.
  request.waited_for = "own-work";
  if (step == client.slow_steps.end() || step->began < began) return;
  request.waited_for = name_of(step->wait);
  if (request.key.empty()) request.key = std::move(step->key);
  client.slow_steps.erase(step);
}

}  // namespace

Ending ending_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::kOk: return Ending::kOk;
    case ErrorCode::kInvalid:
    case ErrorCode::kTooLarge:
    case ErrorCode::kVersion:
    case ErrorCode::kUnauthenticated:
    case ErrorCode::kDenied:
    case ErrorCode::kNotFound: return Ending::kRefused;
    default: break;
  }
  return did_it_happen(code) == Happened::kUnknown ? Ending::kUnknown : Ending::kUnavailable;
}

Meter::Operation& Meter::operation(std::string_view protocol, std::string_view name) {
  for (Operation& each : operations_)
    if (each.name == name && each.protocol == protocol) return each;
  if (operations_.size() >= kOperationsMax && name != "other") return operation(protocol, "other");
  operations_.push_back(
      {.protocol = std::string(protocol),
       .name = std::string(name),
       .may_last = name == "watch" || name == "clients" || name.contains("lock")});
  return operations_.back();
}

void Meter::report_slow(const Operation& operation, Ending how, Time began, Subject subject) {
  constexpr Duration kPause = Duration::seconds(1);
  const Time now = clock_.now();
  SlowRequest request{.ended = clock_.wall(),
                      .took = now - began,
                      .protocol = operation.protocol,
                      .operation = operation.name,
                      .outcome = std::string(kEndings[static_cast<size_t>(how)]),
                      .key = subject.key.substr(0, SlowRequest::kKeyBytesMax)};
  if (ClientConnection* client = ClientConnection::of(subject.account))
    add_client(request, *client, began);
  // Admission does not see the statements of a script, which may write nothing.
  if (request.waited_for == name_of(Wait::kReplication) &&
      (request.operation.contains("script") || request.operation.starts_with("eval")))
    request.waited_for = "script";
  shorten(request.key);
  slow_log_->add(request);
  if (!report_slow_) return;
  if (reported_ != Time() && now < reported_ + kPause) {
    ++unreported_;
    return;
  }
  reported_ = now;
  report_slow_({.request = std::move(request), .others = std::exchange(unreported_, 0)});
}

}  // namespace kahuna::node
