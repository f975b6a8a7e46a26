// Atomic addition. A key's value is parsed as by Redis' INCRBY: an integer of 64 bits in decimal,
// with no sign but '-', no leading zero and no white space; an absent key counts as 0.
#include <charconv>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/state/change.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/counters_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

std::optional<int64_t> read_integer(std::string_view text) {
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  if (digits.empty() || (digits.front() == '0' && text != "0")) return std::nullopt;
  int64_t number = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace

Result<> validate_add(const CommandView& command) {
  if (!Body<counters::Add>::read(command.body))
    return fail(ErrorCode::kInvalid, "the body of an addition must hold its amount");
  return {};
}

Result<Reply> apply_add(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, current_record(change));
  Reply reply{.outcome = Outcome::kUnfit, .revision = found->revision, .version = found->version};
  const std::optional<int64_t> before = found->alive ? read_integer(found->value) : 0;
  if (!before) {
    SOMETIMES(add_to_what_is_no_number);
    reply.body = "the key's value is not an integer of 64 bits in decimal";
    return reply;
  }
  const auto body = Body<counters::Add>::read(command.body);
  int64_t sum = 0;
  if (__builtin_add_overflow(*before, (*body)->amount(), &sum)) {
    SOMETIMES(add_overflows);
    reply.body = "the sum would not fit into 64 bits";
    return reply;
  }
  reply.outcome = Outcome::kDone;
  Fields fields = found->alive ? found->fields : Fields();
  fields.type = type_written((*body)->flushable(), *found, change);
  reply.revision = change.put_copy(change.position(), *found, std::to_string(sum), fields);
  if ((*body)->events()) change.note_events(change.position(), view_of((*body)->events()));
  reply.version = change.version();
  reply.body = make_body([sum](auto& builder) { return counters::CreateAdded(builder, sum); });
  return reply;
}

}  // namespace kahuna::partition
