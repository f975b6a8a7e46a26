#include "kahuna/follow/protocol.h"

#include "kahuna/collections/encoding.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/writer.h"
#include "runtime/varint.h"
#include "schemas/body.h"
#include "schemas/follow_generated.h"
#include "schemas/tables.h"

namespace kahuna::follow {
namespace {

using Builder = flatbuffers::FlatBufferBuilder;

constexpr size_t kLossBytesMax = 512;

auto put_texts(Builder& builder, const std::vector<std::string>& texts) {
  std::vector<flatbuffers::Offset<following::Text>> list;
  list.reserve(texts.size());
  for (const std::string& text : texts)
    list.push_back(following::CreateText(builder, bytes_in(builder, text)));
  return builder.CreateVector(list);
}

std::vector<std::string> texts_of(const std::vector<const following::Text*>& list) {
  std::vector<std::string> texts;
  texts.reserve(list.size());
  for (const following::Text* each : list) texts.push_back(text_of(each->bytes()));
  return texts;
}

flatbuffers::Offset<following::State> put_state(Builder& builder, const State& state) {
  const Position& at = state.position;
  const auto source = bytes_in(builder, state.source), id = bytes_in(builder, at.replication_id);
  const auto losses = put_texts(builder, state.losses);
  const auto run_id = bytes_in(builder, state.run_id);
  return following::CreateState(builder, static_cast<uint8_t>(state.phase), state.owner, source, id,
                                at.offset, at.database, at.last_write, state.loss_count, losses,
                                state.limit, state.limit_until_ms, state.epoch, run_id,
                                state.checks_other_keys);
}

State state_of(const following::State* table) {
  if (!table) return {};
  return {.phase = Phase{table->phase()},
          .owner = table->owner(),
          .source = text_of(table->source()),
          .position = {text_of(table->replication_id()), table->offset(), table->database(),
                       table->last_write()},
          .loss_count = table->loss_count(),
          .losses = texts_of(all(table->losses())),
          .limit = table->limit(),
          .limit_until_ms = table->limit_until_ms(),
          .epoch = table->epoch(),
          .run_id = text_of(table->run_id()),
          .checks_other_keys = table->checks_other_keys()};
}

std::string shown(std::string_view bytes) {
  constexpr size_t kShownBytesMax = 100;
  return text::quoted(text::printable(bytes.substr(0, kShownBytesMax)));
}

bool is_expected(const State& state, const Request& request) {
  const State& expected = request.expected;
  const bool is_same_run = state.owner == expected.owner && state.phase == expected.phase;
  const bool is_same_place = is_same_run && state.position.offset == expected.position.offset;
  switch (request.verb) {
    case Verb::kRestart:
    case Verb::kFence:
    case Verb::kAdopt: return is_same_run;
    case Verb::kAdvance:
      return is_same_place &&
             (state.limit_until_ms == 0 || request.next.position.offset <= state.limit);
    case Verb::kRemove: return is_same_place;
    case Verb::kLimit: return state.phase == Phase::kStreaming;
    case Verb::kCutOver:
      return is_same_run && state.position.last_write == expected.position.last_write &&
             state.loss_count == expected.loss_count;
    case Verb::kRelease: return state.phase >= Phase::kReleasing;
    case Verb::kFinish: return state.phase == Phase::kReleasing;
    default: return false;
  }
}

}  // namespace

void State::add_loss(std::string text) {
  ++loss_count;
  text.resize(std::min(text.size(), kLossBytesMax));
  if (losses.size() < kKeptLossesMax) losses.push_back(std::move(text));
}

void State::add_losses(const State& other) {
  const uint64_t count = loss_count + other.loss_count;
  for (const std::string& text : other.losses) add_loss(text);
  loss_count = count;
}

std::optional<State> next_state(State state, const Request& request, int64_t now_ms) {
  constexpr int64_t kLimitMsMax = 600'000;
  if (!is_expected(state, request)) return std::nullopt;
  const State& next = request.next;
  switch (request.verb) {
    case Verb::kRestart:
      return State{.phase = Phase::kClearing,
                   .owner = next.owner,
                   .source = next.source,
                   .epoch = (state.epoch | 1U) + 1,
                   .run_id = next.run_id,
                   .checks_other_keys = next.checks_other_keys};
    case Verb::kAdopt:
      state.owner = next.owner;
      state.source = next.source;
      state.run_id = next.run_id;
      state.epoch = std::max<uint64_t>(state.epoch, 2);  // it may have begun below level 13
      break;
    case Verb::kAdvance:
      state.phase = next.phase;
      state.position = next.position;
      state.add_losses(next);
      break;
    case Verb::kLimit:
      state.limit = next.limit;
      state.limit_until_ms =
          next.limit_until_ms > 0 ? now_ms + std::min(next.limit_until_ms, kLimitMsMax) : 0;
      break;
    case Verb::kCutOver:
      state.phase = Phase::kReleasing;
      state.epoch |= 1U;
      break;
    case Verb::kFinish: state.phase = Phase::kDone; break;
    default: break;
  }
  return state;
}

std::string encode(const State& state) {
  return make_body([&](Builder& builder) { return put_state(builder, state); });
}

std::string encode(const Request& request) {
  return make_body([&](Builder& builder) {
    const auto expected = put_state(builder, request.expected);
    const auto next = put_state(builder, request.next);
    return following::CreateRequest(builder, static_cast<uint8_t>(request.verb), expected, next,
                                    bytes_in(builder, request.walk), request.database,
                                    request.upload, request.uploaded_bytes);
  });
}

std::string encode(const Response& response) {
  return make_body([&](Builder& builder) {
    const auto state = put_state(builder, response.state);
    const auto losses = put_texts(builder, response.losses);
    return following::CreateResponse(builder, response.is_done, state, response.keys,
                                     bytes_in(builder, response.walk), losses);
  });
}

std::optional<State> decode_state(std::string_view bytes) {
  const auto table = Body<following::State>::read(bytes);
  return table ? std::optional(state_of(&**table)) : std::nullopt;
}

std::optional<Request> decode_request(std::string_view bytes) {
  const auto body = Body<following::Request>::read(bytes);
  if (!body || Verb{(*body)->verb()} > Verb::kFence) return std::nullopt;
  const following::Request& table = **body;
  return Request{Verb{table.verb()},    state_of(table.expected()), state_of(table.next()),
                 text_of(table.walk()), table.database(),           table.upload(),
                 table.uploaded_bytes()};
}

std::optional<Response> decode_response(std::string_view bytes) {
  const auto body = Body<following::Response>::read(bytes);
  if (!body) return std::nullopt;
  const following::Response& table = **body;
  return Response{table.is_done(), state_of(table.state()), table.keys(), text_of(table.walk()),
                  texts_of(all(table.losses()))};
}

void pack_command(std::string& out, uint64_t database, std::span<const std::string> args) {
  append_varint(out, database);
  append_varint(out, args.size());
  for (const std::string& arg : args) collections::add_string(out, arg);
}

std::optional<std::vector<PackedCommand>> unpack_commands(std::string_view bytes) {
  std::vector<PackedCommand> commands;
  while (!bytes.empty()) {
    PackedCommand& command = commands.emplace_back();
    uint64_t count = 0;
    if (!take_varint(bytes, command.database) || !take_varint(bytes, count) || count == 0 ||
        count > bytes.size())
      return std::nullopt;
    command.args.resize(count);
    for (std::string_view& arg : command.args)
      if (!collections::take_string(bytes, arg)) return std::nullopt;
  }
  return commands;
}

std::string describe_loss(std::string_view name, std::string_view first_argument, uint64_t database,
                          std::string_view reason) {
  return "command " + shown(name) + (first_argument.empty() ? "" : " " + shown(first_argument)) +
         " in database " + std::to_string(database) + ": " + text::printable(reason);
}

std::string describe_replaced_key(std::string_view key, uint64_t database) {
  return "key " + shown(key) + " in database " + std::to_string(database) +
         ": a client of Kahuna had written it, and a command of the source has replaced it";
}

}  // namespace kahuna::follow
