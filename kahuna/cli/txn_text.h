// Transactions as text, in the form that etcdctl's txn reads: conditions, steps, else other steps; an empty line
// ends each part.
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

// `text` is as text::decode_text() leaves it. kInvalid names the line, and what may stand there.
Result<client::Plan> read_plan(std::string_view text);

}  // namespace kahuna::cli
