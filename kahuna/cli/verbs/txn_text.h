// Parses a transaction in the text format of `etcdctl txn`: conditions, steps, and else-steps. An empty
// line ends each part.
//
//   mod("config/a") = "0"
//   value("config/b") != "old"
//
//   put config/a "first value"
//   get config/b
//
//   get config/a
#pragma once

#include <string>
#include <string_view>

#include "kahuna/client/transactions.h"

namespace kahuna::cli {

// `text` comes from text::decode_text(). kInvalid names the line and its valid forms.
Result<client::Plan> read_plan(std::string_view text);

}  // namespace kahuna::cli
