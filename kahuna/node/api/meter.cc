#include "kahuna/node/api/meter.h"

#include <utility>

namespace kahuna::node {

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
  operations_.push_back({.protocol = std::string(protocol),
                         .name = std::string(name),
                         .may_last = name == "watch" || name.contains("lock")});
  return operations_.back();
}

void Meter::report_slow(const Operation& operation, Ending how, Duration took) {
  constexpr Duration kPause = Duration::seconds(1);
  const Time now = clock_.now();
  if (reported_ != Time() && now < reported_ + kPause) {
    ++unreported_;
    return;
  }
  reported_ = now;
  report_slow_(
      {.operation = operation, .how = how, .took = took, .others = std::exchange(unreported_, 0)});
}

}  // namespace kahuna::node
