// The JSON that verbs read from nodes, and print with --json.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/text/json.h"
#include "kahuna/text/writer.h"

namespace kahuna::cli {

using text::Json;
using text::Object;
using text::parse_json;

// 0 if the field is missing.
uint64_t whole_number(const Json& field);
// Writes one line to stdout.
void print_json(const Object& object);
// "error", "text", and "reason" if it has one.
Object error_fields(const Error& error);

}  // namespace kahuna::cli
