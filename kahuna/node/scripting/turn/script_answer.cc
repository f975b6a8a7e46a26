#include "kahuna/node/scripting/turn/script_answer.h"

#include "kahuna/partition/format/notes.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/scripts_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

std::string write(const ScriptEnd& end, bool forgotten) {
  return make_body([&](auto& builder) {
    const script::Outcome& outcome = end.outcome;
    std::vector<flatbuffers::Offset<scripts::Value>> values;
    if (!forgotten)
      for (const script::Item& item : outcome.items) {
        flatbuffers::Offset<flatbuffers::Vector<uint8_t>> key;
        if (item.key)  // an empty one is there, too
          key = builder.CreateVector(reinterpret_cast<const uint8_t*>(item.key->data()),
                                     item.key->size());
        const auto value = bytes_in(builder, item.value.value_or(""));
        values.push_back(scripts::CreateValue(
            builder, key, value, item.revision, static_cast<uint64_t>(item.expires_ms),
            static_cast<uint64_t>(item.modified_ms), item.value.has_value()));
      }
    const auto reason = bytes_in(builder, outcome.reason);
    const auto thrown = bytes_in(builder, outcome.thrown.value_or(""));
    const auto all_values = values.empty() ? 0 : builder.CreateVector(values);
    const Reason cause = end.is_syntax_error                      ? Reason::kSyntax
                         : outcome.cause == Reason::kQuota        ? Reason::kQuota
                         : outcome.kind == script::Kind::kErrored ? Reason::kScriptFailed
                                                                  : Reason::kNone;
    return scripts::CreateRan(builder, static_cast<uint8_t>(outcome.kind), reason, all_values, 0,
                              end.conflict, end.age.value(), forgotten,
                              /*text=*/0, end.timed_out, outcome.needs_ms,
                              static_cast<uint8_t>(cause), thrown, outcome.thrown.has_value());
  });
}

}  // namespace

ScriptEnd conflict_end(Timestamp age) {
  return {.outcome = {.kind = script::Kind::kAborted,
                      .reason = "Transaction aborted: another one has changed one of its keys"},
          .conflict = true,
          .age = age};
}

std::string ran_of(const ScriptEnd& end) {
  return write(end, /*forgotten=*/false);
}

std::string note_of(const ScriptEnd& end) {
  std::string note = write(end, /*forgotten=*/false);
  if (note.size() <= partition::kReplyBodyBytesMax) return note;
  constexpr size_t kReasonMax = 100;
  ScriptEnd shorter{.conflict = end.conflict, .age = end.age};
  shorter.outcome.kind = end.outcome.kind;
  shorter.outcome.reason = end.outcome.reason.substr(0, kReasonMax);
  return partition::note_for(note, write(shorter, /*forgotten=*/true));
}

}  // namespace kahuna::node
