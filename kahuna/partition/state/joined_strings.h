// Joins the pages of a Redis string that fits one value. SETBIT and APPEND move such a string into
// pages, and the clients of other protocols go on reading its bytes.
#pragma once

#include "kahuna/partition/state/change.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

// Replaces the headers in the answer. An intent on a page blocks the whole query. A header stays if
// its pages are no longer kept, and the frontends then refuse it (node::check_values).
Result<> join_strings(StateMachine& state, const Query& query, Answer& answer);

// The bytes that `value` of that key stands for, in a command. None: it stands for itself. The call may
// end the life of pointers to heads.
Result<std::optional<std::string>> joined_text(Change& change, std::string_view key,
                                               std::string_view value);
// Whether `value`, which is that of the command's key, stands for this text.
Result<bool> has_text(Change& change, std::string_view key, std::string_view value,
                      std::string_view text);

}  // namespace kahuna::partition
