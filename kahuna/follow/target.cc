#include "kahuna/follow/target.h"

#include "kahuna/client/keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/held_listing.h"
#include "runtime/reason_texts.h"

namespace kahuna::follow {
namespace {

constexpr Duration kCallRetryPause = Duration::millis(200);
// A large batch may take so much longer than another request.
constexpr Duration kBatchTime = Duration::seconds(10);

bool is_passing(const Error& error) {
  return error.reason == Reason::kQuota || error.code == ErrorCode::kNoSpace ||
         may_retry(error.code) != Retry::kNever || did_it_happen(error.code) == Happened::kUnknown;
}

}  // namespace

std::unexpected<Error> superseded() {
  return fail(ErrorCode::kInUse, std::string(kReplacedImporterText));
}

bool is_superseded(const Error& error) {
  return error.code == ErrorCode::kInUse;
}

Result<Response> Target::try_call(const Request& request, std::string_view value) {
  // The loop's clock stands still while the caller works, and timeouts count from it.
  sleep(Duration::micros(1));
  client::Request sent{.kind = static_cast<uint8_t>(wire::RequestKind::RedisFollow),
                       .writes = true,
                       .key = std::string(kStateKey),
                       .value = std::string(value),
                       .body = encode(request)};
  if (request.verb != Verb::kRead) sent.waits = kBatchTime;
  Result<client::Reply> reply = await<Result<client::Reply>>(
      s_, [&](auto done) { client_.ask(std::move(sent), std::move(done)); });
  if (!reply && reply.error().code == ErrorCode::kVersion)
    reply.error().text += "; this import needs --redis on all nodes";
  RETURN_IF_ERROR(reply);
  std::optional<Response> response = decode_response(reply->body);
  if (!response) return fail(ErrorCode::kVersion, "the cluster's response is malformed");
  return *std::move(response);
}

Result<Response> Target::call(const Request& request, std::string_view value) {
  for (;; sleep(kCallRetryPause)) {
    Result<Response> response = try_call(request, value);
    trouble_.clear();
    if (response || !is_passing(response.error()) ||
        response.error().reason == Reason::kClientClosed)
      return response;
    trouble_ = response.error().text;
  }
}

Result<State> Target::read() {
  ASSIGN_OR_RETURN(Response response, call({}));
  return std::move(response.state);
}

Result<Timestamp> Target::now() {
  return await<Result<Timestamp>>(
      s_, [&](auto done) { client::now(client_, std::nullopt, std::move(done)); });
}

Result<State> Target::restart(const State& found, State next) {
  next.owner = new_owner();
  ASSIGN_OR_RETURN(Response response, call({Verb::kRestart, found, next}));
  if (response.state.owner != next.owner) return superseded();
  return std::move(response.state);
}

Result<Response> Target::advance(const State& from, const State& next, std::string_view commands) {
  Request request{.verb = Verb::kUpload};
  if (commands.size() > kPartBytesMax) request.upload = new_owner();
  for (; commands.size() > kPartBytesMax; commands.remove_prefix(kPartBytesMax)) {
    ASSIGN_OR_RETURN(const Response response, call(request, commands.substr(0, kPartBytesMax)));
    if (!response.is_done) return call({});  // another node leads now
    request.uploaded_bytes += kPartBytesMax;
  }
  request.verb = Verb::kAdvance;
  request.expected = {.phase = from.phase, .owner = from.owner, .position = from.position};
  request.next = next;
  return call(request, commands);
}

Result<State> Target::move_to(const State& from, const State& next) {
  ASSIGN_OR_RETURN(Response response, advance(from, next));
  if (response.state.owner != from.owner || response.state.phase != next.phase) return superseded();
  return std::move(response.state);
}

Result<> Target::walk(Request request, std::optional<int64_t> within_ms, uint64_t& keys) {
  request.walk = partition::encode_held_query(
      {.from = partition::position_of_hash(0), .within_ms = within_ms});
  while (!request.walk.empty()) {
    ASSIGN_OR_RETURN(Response response, call(request));
    if (!response.is_done) return superseded();
    keys += response.keys;
    request.walk = std::move(response.walk);
  }
  return {};
}

Result<> Target::fence(const State& state) {
  uint64_t keys = 0;
  return state.epoch == 0 ? Result<>() : walk({.verb = Verb::kFence, .expected = state}, 0, keys);
}

// A merge or a rename may move a key behind the walk, so only a walk without keys is the last.
Result<> Target::remove_held_keys(const State& state, int database, uint64_t& keys) {
  for (uint64_t before = UINT64_MAX; std::exchange(before, keys) != keys;)
    RETURN_IF_ERROR(
        walk({.verb = Verb::kRemove, .expected = state, .database = database}, {}, keys));
  return {};
}

Result<> Target::release_held_keys(std::optional<int64_t> within_ms, uint64_t& keys) {
  for (uint64_t before = UINT64_MAX; std::exchange(before, keys) != keys;) {
    RETURN_IF_ERROR(walk({.verb = Verb::kRelease}, within_ms, keys));
    if (within_ms) break;
  }
  return {};
}

}  // namespace kahuna::follow
