// Encodes a script's outcome (schemas/scripts.fbs): in full for the client, and as a note that the partition stores.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/node/api/request.h"
#include "kahuna/script/machine.h"

namespace kahuna::node {

struct ScriptEnd {
  script::Outcome outcome;
  bool conflict = false;  // another transaction was faster
  bool timed_out = false;
  Timestamp age;  // for the next run
  bool is_syntax_error = false;
};

// Another transaction was faster; a run as old as `age` may succeed.
ScriptEnd conflict_end(Timestamp age = {});

std::string ran_of(const ScriptEnd& end);
// As partition/format/notes.h describes it. The summary lacks the items.
std::string note_of(const ScriptEnd& end);

inline Response script_answer(std::string ran, Timestamp version = {}, bool replayed = false) {
  return {
      .answer = Answer::kDone, .version = version, .replayed = replayed, .body = std::move(ran)};
}

}  // namespace kahuna::node
