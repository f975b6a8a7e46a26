// A Redis stream as a JSON object. schemas/formats.md has an example.
#pragma once

#include "kahuna/collections/whole_stream.h"
#include "kahuna/text/json.h"
#include "kahuna/text/writer.h"

namespace kahuna::cli {

// Adds `elements`, or `elements_base64` if a field or a name is not UTF-8.
void add_stream(text::Object& out, const collections::WholeStream& stream);
// The error says what is wrong.
Result<collections::WholeStream> stream_in(const text::Json& object, bool is_base64);

}  // namespace kahuna::cli
