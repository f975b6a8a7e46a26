// The elements of a collection of Redis as JSON: ["a"] for a list or a set, [["field","value"]] for
// a hash, and [["member",1.5]] for a sorted set. An infinite score is the string "inf" or "-inf".
#pragma once

#include <string_view>

#include "kahuna/cli/data/entries.h"
#include "kahuna/text/json.h"
#include "kahuna/text/writer.h"

namespace kahuna::cli {

// Adds `redis_type`, and `elements` or `elements_base64`.
void add_elements(text::Object& out, const KeyEntry& entry);
// kInvalid says what is wrong.
Result<> read_elements(std::string_view type, const text::Json& list, bool is_base64,
                       KeyEntry& entry);

}  // namespace kahuna::cli
