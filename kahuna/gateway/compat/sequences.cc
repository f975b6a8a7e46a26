// In Kahuna for .NET, a sequence first gives out its initial value plus one increment. Here its
// record stores the initial value as the minimum, and the next value. It is gapless, so clients get
// the same values as there, with idempotency keys or without. Each request costs one log entry.
#include <limits>
#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/sequences_generated.h"

namespace kahuna::gateway::compat {
namespace {

using node::Answer;

constexpr partition::CommandKind kCreate =
                                     partition::kind_of(partition::RequestKind::SequenceCreate),
                                 kAlter = partition::kind_of(partition::RequestKind::SequenceAlter),
                                 kDelete =
                                     partition::kind_of(partition::RequestKind::SequenceDelete);
constexpr size_t kNameBytesMax = 1024;
constexpr int kAttemptsMax = 16;  // of a change, while others take values
constexpr int64_t kMost = std::numeric_limits<int64_t>::max();

// Takes the result of sequence_name().
bool is_name(const std::string& name) {
  return !name.empty() && name.size() <= kNameBytesMax;
}

node::Request request_of(partition::CommandKind kind, const std::string& name) {
  node::Request request;
  request.command.kind = kind;
  request.command.key = std::string(partition::kSequencePrefix) + name;
  return request;
}

SequenceType type_of_sequence(const Error& error) {
  switch (type_of(error, /*writes=*/true)) {
    case Type::kRetry: return SequenceType::kRetry;
    case Type::kInvalidInput: return SequenceType::kInvalidInput;
    default: return SequenceType::kError;
  }
}

int64_t current_of(const partition::SequenceState& state) {
  return state.exhausted ? state.next : state.next - state.increment;
}

SequenceReply shown(const std::string& name, const partition::SequenceState& state,
                    const node::Response& response) {
  Sequence sequence{.name = name,
                    .current = current_of(state),
                    .initial = state.min,
                    .increment = state.increment,
                    .revision = response.revision.value(),
                    .created = moment_of(response.version),
                    .updated = moment_of(response.version)};
  if (state.max != kMost) sequence.max = state.max;
  return {.sequence = std::move(sequence), .revision = response.revision.value()};
}

bool is_valid(const SequenceChange& change) {
  return is_name(sequence_name(change.name)) && change.increment.value_or(1) > 0 &&
         change.block_size.value_or(1) > 0 && !(change.max && change.removes_max) &&
         !(change.block_size && change.removes_block_size);
}

// Nothing: its values would not fit together.
std::optional<partition::SequenceState> changed(partition::SequenceState state,
                                                const SequenceChange& change) {
  const int64_t current = change.current.value_or(current_of(state));
  state.increment = change.increment.value_or(state.increment);
  state.min = change.initial.value_or(state.min);
  state.max = change.removes_max ? kMost : change.max.value_or(state.max);
  if (current > state.max) return std::nullopt;
  state.exhausted = state.increment > static_cast<__int128>(state.max) - current;
  state.next = current + (state.exhausted ? 0 : state.increment);
  return state.next < state.min ? std::nullopt : std::optional(state);
}

}  // namespace

std::string sequence_name(const std::string& name) {
  constexpr std::string_view kBlanks = " \t\r\n";
  const size_t begin = name.find_first_not_of(kBlanks);
  if (begin == std::string::npos) return {};
  return name.substr(begin, name.find_last_not_of(kBlanks) - begin + 1);
}

SequenceReply make_sequence(Cluster& cluster, Suspend s, const Sequence& sequence) {
  const std::string name = sequence_name(sequence.name);
  const int64_t max = sequence.max.value_or(kMost);
  if (!is_name(name) || sequence.increment <= 0 || max < sequence.initial)
    return {.type = SequenceType::kInvalidInput, .revision = -1};
  const bool has_values = sequence.increment <= static_cast<__int128>(max) - sequence.initial;
  partition::SequenceState state{.increment = sequence.increment,
                                 .min = sequence.initial,
                                 .max = max,
                                 .gapless = true,
                                 .next = sequence.initial + (has_values ? sequence.increment : 0)};
  node::Request request = request_of(kCreate, name);
  request.command.body = partition::write_sequence(state);
  const node::Response response = cluster.call(s, std::move(request));
  if (!response.ok()) return {.type = type_of_sequence(response.error)};
  if (response.answer != Answer::kDone)
    return {.type = SequenceType::kAlreadyExists, .revision = -1};
  // A stored sequence always has a next value, so that value is taken and discarded.
  if (!has_values) (void)take_values(cluster, s, name, 1, {});
  return {.revision = response.revision.value()};
}

SequenceReply show_sequence(Cluster& cluster, Suspend s, const std::string& given) {
  const std::string name = sequence_name(given);
  if (!is_name(name)) return {.type = SequenceType::kInvalidInput};
  const node::Response response = cluster.call(s, request_of(partition::kSequenceGet, name));
  if (!response.ok()) return {.type = type_of_sequence(response.error)};
  auto state = partition::read_sequence(response.value);
  if (response.answer != Answer::kFound || !state)
    return {.type = SequenceType::kNotFound, .revision = -1};
  if (const auto record = Body<sequences::Sequence>::read(response.value);
      record && (*record)->has_block()) {
    state->next = (*record)->block_next();
    state->exhausted = false;
  }
  return shown(name, *state, response);
}

SequenceReply alter_sequence(Cluster& cluster, Suspend s, const SequenceChange& change) {
  if (!is_valid(change)) return {.type = SequenceType::kInvalidInput, .revision = -1};
  const std::string name = sequence_name(change.name);
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    const node::Response found = cluster.call(s, request_of(partition::kSequenceGet, name));
    if (!found.ok()) return {.type = type_of_sequence(found.error)};
    const auto before = partition::read_sequence(found.value);
    if (found.answer != Answer::kFound || !before)
      return {.type = SequenceType::kNotFound, .revision = -1};
    const auto state = changed(*before, change);
    if (!state) return {.type = SequenceType::kInvalidInput, .revision = -1};
    node::Request request = request_of(kAlter, name);
    request.command.body = make_body([&](auto& builder) {
      return sequences::CreateAlter(builder, state->increment, state->min, state->max, {}, {},
                                    state->next, state->exhausted, found.revision.value());
    });
    const node::Response response = cluster.call(s, std::move(request));
    if (!response.ok()) return {.type = type_of_sequence(response.error)};
    if (response.answer == Answer::kDone) return shown(name, *state, response);
  }
  return {.type = SequenceType::kRetry};
}

SequenceReply drop_sequence(Cluster& cluster, Suspend s, const std::string& given) {
  const std::string name = sequence_name(given);
  if (!is_name(name)) return {.type = SequenceType::kInvalidInput};
  const node::Response response = cluster.call(s, request_of(kDelete, name));
  if (!response.ok()) return {.type = type_of_sequence(response.error)};
  return {.type =
              response.answer == Answer::kDone ? SequenceType::kSuccess : SequenceType::kNotFound};
}

SequenceReply take_values(Cluster& cluster, Suspend s, const std::string& given, int32_t count,
                          const std::string& idempotency) {
  const std::string name = sequence_name(given);
  if (!is_name(name) || count <= 0) return {.type = SequenceType::kInvalidInput};
  const std::string idempotency_key = sequence_name(idempotency);
  node::Request request = request_of(partition::kSequenceNext, name);
  request.command.body = partition::write_next(
      {.count = static_cast<uint64_t>(count), .idempotency = idempotency_key});
  const node::Response response = cluster.call(s, std::move(request));
  if (!response.ok()) {
    if (response.error.reason == Reason::kSequenceExhausted)
      return {.type = SequenceType::kMaxValueExceeded};
    return {.type = type_of_sequence(response.error)};
  }
  const auto values = partition::read_values(response.body);
  if (response.answer != Answer::kDone || !values) return {.type = SequenceType::kNotFound};
  return {.start = values->first,
          .end = values->last,
          .revision = std::max<int64_t>(response.revision.value(), 0),
          .count = count};
}

}  // namespace kahuna::gateway::compat
