// Sequences (partition/format/sequence.h).
#include <algorithm>
#include <charconv>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/change.h"
#include "runtime/levels.h"
#include "runtime/probe.h"
#include "runtime/reason_texts.h"
#include "schemas/body.h"
#include "schemas/sequences_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

using Wide = __int128;

Result<> validate_sequence_state(const SequenceState& state) {
  if (state.increment == 0)
    return fail(ErrorCode::kInvalid, "a sequence's increment must not be 0");
  if (state.min > state.max)
    return fail(ErrorCode::kInvalid, "a sequence's least value is above its greatest");
  if (state.next < state.min || state.next > state.max)
    return fail(ErrorCode::kInvalid, "the next value is outside of the sequence's bounds: it is " +
                                         std::to_string(state.next));
  return {};
}

Reply unfit(const Head& found, std::string_view why) {
  return {.outcome = Outcome::kUnfit, .revision = found.revision, .body = std::string(why)};
}
Reply done_with(Revision revision, const Change& change, std::string body = {}) {
  return {.outcome = Outcome::kDone,
          .revision = revision,
          .version = change.version(),
          .body = std::move(body)};
}

Revision write(Change& change, const Head& found, const SequenceState& state) {
  return change.put_copy(change.position(), found, write_sequence(state), {.type = kSequenceType});
}

std::string unconfirmed_text(std::string_view key, int64_t next) {
  constexpr size_t kNameBytesMax = 48;
  const std::string_view name = key.substr(kSequencePrefix.size());
  const bool is_word =
      name.size() <= kNameBytesMax && std::ranges::all_of(name, [](char c) {
        return (c >= '-' && c <= ':') || c == '_' || ((c | 32) >= 'a' && (c | 32) <= 'z');
      });
  return "the sequence was restored, and clients may have got numbers from " +
         std::to_string(next) + " on; choose its next number with 'kahuna seq alter " +
         std::string(is_word ? name : "NAME") + " --start NUMBER'";
}

std::string kept_values(const SequenceValues& values, Revision created) {
  return make_body([&](auto& builder) {
    return sequences::CreateValues(builder, values.first, values.last, values.count,
                                   created.value());
  });
}
Revision created_of(std::string_view kept) {
  const auto values = Body<sequences::Values>::read(kept);
  return values ? Revision((*values)->created()) : Revision();
}

// The position of an idempotency key's values: after the sequence, and before the next key.
std::string idempotency_position(const std::string& sequence, std::string_view idempotency) {
  std::string position = sequence.substr(0, sequence.size() - 2) + std::string("\x00\x03", 2);
  for (const char c : idempotency) {
    position.push_back(c);
    if (c == '\0') position.push_back('\xff');
  }
  return position + std::string("\x00\x01", 2);
}

}  // namespace

std::optional<SequenceValues> take(SequenceState& state, uint64_t count, bool as_many) {
  const auto room = [&]() -> Wide {
    if (state.exhausted) return 0;
    const Wide way =
        state.increment > 0 ? Wide{state.max} - state.next : Wide{state.next} - state.min;
    const Wide step = state.increment > 0 ? Wide{state.increment} : -Wide{state.increment};
    return way / step + 1;
  };
  Wide left = room();
  if (left < count && !(as_many && left > 0)) {
    if (!state.cycle) return std::nullopt;
    SOMETIMES(sequence_restarts);
    state.next = state.increment > 0 ? state.min : state.max;
    state.exhausted = false;
    left = room();
    if (left < count && !as_many) return std::nullopt;
  }
  const auto taken = static_cast<uint64_t>(std::min(left, Wide{count}));
  const Wide last = Wide{state.next} + Wide{state.increment} * (Wide{taken} - 1);
  SequenceValues values{state.next, static_cast<int64_t>(last), taken};
  const Wide next = last + state.increment;
  state.exhausted = next > state.max || next < state.min;
  state.next = static_cast<int64_t>(state.exhausted ? last : next);
  return values;
}

std::string after_taking(std::string_view record, uint64_t count) {
  SequenceState state = read_sequence(record).value_or(SequenceState());
  // The rest of this cycle, a whole one, and a part of the last one.
  for (int step = 0; count > 0 && !state.is_unconfirmed; ++step) {
    const auto values = take(state, count, /*as_many=*/true);
    if (!values) break;
    count -= values->count;
    if (step == 1) count %= values->count;
  }
  return write_sequence(state);
}

uint64_t count_taken(std::string_view value) {
  uint64_t count = 0;
  const auto read = std::from_chars(value.data(), value.data() + value.size(), count);
  return read.ptr == value.data() + value.size() && count <= kSequenceCountMax ? count : 0;
}

Result<int64_t> next_number(std::string_view key, std::string_view record) {
  SequenceState state = read_sequence(record).value_or(SequenceState());
  if (state.is_unconfirmed && !state.exhausted)
    return fail(ErrorCode::kInvalid, unconfirmed_text(key, state.next));
  if (const auto values = take(state, 1, /*as_many=*/false)) return values->first;
  return fail(ErrorCode::kInvalid, Reason::kSequenceExhausted, std::string(kSequenceExhaustedText));
}

std::optional<SequenceState> read_sequence(std::string_view value) {
  const auto body = Body<sequences::Sequence>::read(value);
  if (!body) return std::nullopt;
  const sequences::Sequence& of = **body;
  return SequenceState{.increment = of.increment(),
                       .min = of.min(),
                       .max = of.max(),
                       .cycle = of.cycle(),
                       .gapless = of.gapless(),
                       .next = of.next(),
                       .exhausted = of.exhausted(),
                       .is_unconfirmed = of.is_unconfirmed()};
}
std::string write_sequence(const SequenceState& state, std::optional<int64_t> block_next) {
  return make_body([&](auto& builder) {
    return sequences::CreateSequence(
        builder, state.increment, state.min, state.max, state.cycle, state.gapless, state.next,
        state.exhausted, state.is_unconfirmed, block_next.has_value(), block_next.value_or(0));
  });
}
std::string write_values(const SequenceValues& values) {
  return make_body([&](auto& builder) {
    return sequences::CreateValues(builder, values.first, values.last, values.count);
  });
}
std::optional<SequenceValues> read_values(std::string_view body) {
  const auto values = Body<sequences::Values>::read(body);
  if (!values) return std::nullopt;
  return SequenceValues{(*values)->first(), (*values)->last(), (*values)->count()};
}
std::optional<NextRequest> read_next(std::string_view body) {
  const auto next = Body<sequences::Next>::read(body);
  // The view is of the caller's bytes, even if those of the table were copied.
  if (!next) return std::nullopt;
  const std::string_view idempotency = view_of((*next)->idempotency());
  const size_t at = idempotency.empty() ? 0 : body.find(idempotency);
  return NextRequest{(*next)->count(), body.substr(at, idempotency.size()), (*next)->as_many(),
                     (*next)->unless_gapless()};
}
std::string write_next(const NextRequest& next) {
  return make_body([&](auto& builder) {
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> idempotency;
    if (!next.idempotency.empty())
      idempotency = builder.CreateVector(reinterpret_cast<const uint8_t*>(next.idempotency.data()),
                                         next.idempotency.size());
    return sequences::CreateNext(builder, next.count, idempotency, next.as_many,
                                 next.unless_gapless);
  });
}

Result<> validate_sequence(const CommandView& command) {
  const auto state = read_sequence(command.body);
  if (!state) return fail(ErrorCode::kInvalid, "the request's body is malformed");
  return validate_sequence_state(*state);
}

Result<Reply> apply_sequence_create(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  if (found->alive) return Reply{.outcome = Outcome::kNotSet, .revision = found->revision};
  SequenceState state = *read_sequence(command.body);
  state.exhausted = state.is_unconfirmed = false;
  return done_with(write(change, *found, state), change);
}

Result<> validate_sequence_alter(const CommandView& command) {
  if (Body<sequences::Alter>::read(command.body)) return {};
  return fail(ErrorCode::kInvalid, "the request's body is malformed");
}

Result<Reply> apply_sequence_alter(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  if (!found->alive) return Reply{.outcome = Outcome::kNotFound, .revision = found->revision};
  const auto body = Body<sequences::Alter>::read(command.body);
  const sequences::Alter& wanted = **body;
  const bool is_another = wanted.if_created_by() != 0 && change.level() >= kTakenNumbersLevel &&
                          found->created.version.value() > wanted.if_created_by();
  if (is_another || (wanted.if_revision() && *wanted.if_revision() != found->revision.value()))
    return Reply{.outcome = Outcome::kNotSet, .revision = found->revision};
  SequenceState state = read_sequence(found->value).value_or(SequenceState());
  state.increment = wanted.increment().value_or(state.increment);
  state.min = wanted.min().value_or(state.min);
  state.max = wanted.max().value_or(state.max);
  state.cycle = wanted.cycle().value_or(state.cycle);
  state.gapless = wanted.gapless().value_or(state.gapless);
  if (wanted.next()) {
    state.next = *wanted.next();
    state.is_unconfirmed = false;
    state.exhausted = wanted.exhausted().value_or(false);
  } else if (state.exhausted) {
    // A wider bound lets it continue after its last value.
    const Wide next = Wide{state.next} + state.increment;
    state.exhausted = next > state.max || next < state.min;
    if (!state.exhausted) state.next = static_cast<int64_t>(next);
  }
  if (const Result<> sound = validate_sequence_state(state); !sound)
    return unfit(*found, sound.error().text.substr(0, kReplyBodyBytesMax));
  return done_with(write(change, *found, state), change);
}

Result<> validate_sequence_next(const CommandView& command) {
  const auto next = read_next(command.body);
  if (!next) return fail(ErrorCode::kInvalid, "the request's body is malformed");
  if (next->idempotency.size() > kIdempotencyBytesMax)
    return fail(ErrorCode::kInvalid, "an idempotency key has at most 1024 bytes");
  if (next->count >= 1 && next->count <= kSequenceCountMax) return {};
  return fail(ErrorCode::kInvalid, "1 to 4294967296 values are taken at a time");
}

Result<Reply> apply_sequence_next(const CommandView& command, Change& change) {
  const NextRequest next = *read_next(command.body);
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  if (!found->alive) return Reply{.outcome = Outcome::kNotFound, .revision = found->revision};
  const Head sequence = *found;
  std::string kept_at;
  if (!next.idempotency.empty()) {
    kept_at = idempotency_position(change.position(), next.idempotency);
    ASSIGN_OR_RETURN(const Head* known, change.newest(kept_at));
    // Values of an earlier sequence of this name are void. Revisions restart after a purge.
    if (known->alive && created_of(known->value) == sequence.created.revision &&
        known->version >= sequence.created.version) {
      const auto values = read_values(known->value);
      if (!values || values->count != next.count)
        return unfit(sequence, "this idempotency key was used for another count");
      return Reply{.outcome = Outcome::kDone,
                   .revision = sequence.revision,
                   .version = change.version(),
                   .body = write_values(*values)};
    }
  }
  SequenceState state = read_sequence(sequence.value).value_or(SequenceState());
  if (state.is_unconfirmed && !state.exhausted)
    return unfit(sequence, unconfirmed_text(command.key, state.next));
  // An alteration may have overtaken the request for a block.
  if (state.gapless && (next.as_many || next.unless_gapless) &&
      change.level() >= kTakenNumbersLevel)
    return Reply{.outcome = Outcome::kNotSet,
                 .revision = sequence.revision,
                 .body = std::string(kGaplessBody)};
  const auto values = take(state, next.count, next.as_many);
  if (!values) return unfit(sequence, kSequenceExhaustedText);
  const std::string body = write_values(*values);
  const Revision revision = write(change, sequence, state);
  if (!kept_at.empty()) {
    ASSIGN_OR_RETURN(const Head* known, change.newest(kept_at));
    change.put_copy(kept_at, *known, kept_values(*values, sequence.created.revision),
                    {.deadline = log_deadline_of(kIdempotencyMs, change), .type = kSequenceType});
  }
  return done_with(revision, change, body);
}

Result<Reply> apply_sequence_delete(const CommandView& command, Change& change) {
  (void)command;
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  if (!found->alive) return Reply{.outcome = Outcome::kNotFound, .revision = found->revision};
  return done_with(change.remove(change.position(), *found, /*expired=*/false), change);
}

Result<Answer> read_sequence_record(StateMachine& state, const Query& query) {
  Answer answer;
  ASSIGN_OR_RETURN(answer.record, state.get(query.key));
  return answer;
}

}  // namespace kahuna::partition
