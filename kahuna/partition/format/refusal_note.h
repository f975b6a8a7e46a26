// The note (notes.h) of a plan that has met a Redis collection in a get. Its commit writes nothing.
// So every other attempt of the plan gets the refusal too, also if the key is a string by then.
//
//   four zero bytes · "wrong-type:" · the text of the error
//
// No FlatBuffer begins with four zero bytes, so an older reader takes the note for no result.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/format/notes.h"
#include "runtime/error.h"
#include "runtime/reason_texts.h"

namespace kahuna::partition {

inline constexpr std::string_view kRefusalNoteStart{"\0\0\0\0wrong-type:", 15};

inline std::string note_of_refusal(const Error& refusal) {
  CHECK(refusal.reason == Reason::kWrongType);
  const std::string start(kRefusalNoteStart);
  return note_for(start + refusal.text, start + wrong_type_error("").text);
}

// None: the note is of another kind.
inline std::optional<Error> refusal_in(std::string_view note) {
  if (!note.starts_with(kRefusalNoteStart)) return std::nullopt;
  return Error(ErrorCode::kInvalid, Reason::kWrongType,
               std::string(note.substr(kRefusalNoteStart.size())));
}

}  // namespace kahuna::partition
