#include "kahuna/cli/calls/json_listing.h"

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {

JsonListing::JsonListing(const ConnectOptions& connect, std::string_view name) : connect_(connect) {
  if (connect_.json) console::print("{{{}:[", text::quoted(name));
}

std::string JsonListing::next(const Object& item) {
  return (std::exchange(is_empty_, false) ? "" : ",") + item.json();
}

void JsonListing::finish(const Object& fields) const {
  const std::string rest = fields.json().substr(1);  // without the opening brace
  if (connect_.json) console::print("]{}{}\n", rest == "}" ? "" : ",", rest);
}

int JsonListing::fail_midway(const Error& cause) const {
  const Error error = with_advice(cause, connect_);
  finish(Object().truth("incomplete", true).append(error_fields(error)));
  report_error(error, false);
  return status_of(error.code);
}

}  // namespace kahuna::cli
