#include "kahuna/gateway/redis/execution/follow_server.h"

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/follow_unit.h"
#include "kahuna/gateway/redis/execution/listing.h"
#include "kahuna/gateway/redis/execution/transaction.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/held_listing.h"
#include "kahuna/partition/state/import_epoch.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kUploadKept = Duration::seconds(30);
// The request, its arguments, and the jobs for them.
constexpr size_t kFollowedCopies = 3;

std::unexpected<Error> malformed_follow_request() {
  return fail(ErrorCode::kInvalid, "the request of the import is malformed");
}

MemoryCharge new_charge(const Cluster& cluster) {
  return MemoryCharge(
      make_counted<MemoryAccount>(cluster.service.budget(), MemoryAccount::Kind::kSignedIn));
}

Result<partition::HeldPage> list_held_keys(Suspend s, Cluster& cluster, const std::string& walk) {
  if (!partition::decode_held_query(walk)) return malformed_follow_request();
  const node::Response response = cluster.call(
      s, {.command = {.kind = partition::kListHeld, .key = "held", .body = walk}, .own = true});
  if (!response.ok()) return fail(response.error);
  std::optional<partition::HeldPage> page = partition::decode_held_page(response.body);
  if (!page) return fail(ErrorCode::kVersion, "a node's listing is malformed");
  return *std::move(page);
}

// The index of held keys has all databases, so the flush of a small one lists its own keys.
Result<partition::HeldPage> list_database(Scope scope, const follow::Request& request) {
  constexpr uint32_t kPageKeys = 1000;
  std::optional<partition::HeldQuery> query = partition::decode_held_query(request.walk);
  if (!query || request.database >= partition::kDatabases) return malformed_follow_request();
  ASSIGN_OR_RETURN(NamePage names, list_page(scope, {partition::database_key(request.database, "")},
                                             query->after.position, kPageKeys));
  query->after.position = std::move(names.next);
  if (query->after.position.empty()) query.reset();
  return partition::HeldPage{std::move(names.keys), std::move(query)};
}

Result<> raise_import_epoch(Suspend s, Cluster& cluster, const std::string& walk, uint64_t epoch) {
  const std::optional<partition::HeldQuery> query = partition::decode_held_query(walk);
  if (!query) return malformed_follow_request();
  const node::Response response =
      cluster.call(s, {.command = {.kind = partition::kImportEpoch,
                                   .key = "held",
                                   .body = partition::encode_epoch_raise({query->from, epoch})},
                       .own = true});
  return response.ok() ? Result<>() : fail(response.error);
}

Result<follow::Response> run_follow_unit(Suspend s, ServerContext& context, FollowUnit& unit) {
  const Result<Outcome> outcome = execute(s, context, unit.finish());
  if (!outcome && !unit.is_mismatch(outcome.error())) return fail(outcome.error());
  return unit.take_response(outcome.has_value());
}

}  // namespace

void FollowServer::serve(node::Call&& call) {
  Cluster& cluster = context_.cluster;
  cluster.spawn("redis follow", [this, &cluster, call = std::move(call)](Suspend s) mutable {
    const Clock& clock = *cluster.host.clock;
    s.set_charge(std::make_shared<MemoryCharge>(new_charge(cluster)));
    const Time until = clock.now() + (call.request.deadline.left(clock.now()) / 2);
    s.charge()->set_abandoned_check([&clock, until] { return clock.now() >= until; });
    const std::optional<follow::Request> request =
        follow::decode_request(call.request.command.body);
    Result<follow::Response> response =
        request ? respond(s, *request, std::move(call.request.command.value))
                : malformed_follow_request();
    s.set_charge(nullptr);
    if (response) return call.done({.answer = node::Answer::kDone, .body = encode(*response)});
    // These concern another partition than that of the state.
    if (ErrorCode& code = response.error().code;
        code == ErrorCode::kNotLeader || code == ErrorCode::kWrongPartition)
      code = ErrorCode::kUnavailable;
    call.done({.error = std::move(response.error())});
  });
}

Result<bool> FollowServer::add_part(const follow::Request& request, std::string_view part) {
  if (request.uploaded_bytes == 0 && (!upload_ || upload_->id != request.upload))
    upload_.emplace(Upload{.id = request.upload, .charge = new_charge(context_.cluster)});
  if (!upload_ || upload_->id != request.upload || upload_->bytes.size() < request.uploaded_bytes)
    return false;
  upload_timer_.start_after(kUploadKept, [this] { upload_.reset(); });
  if (upload_->bytes.size() > request.uploaded_bytes) return true;  // it was sent again
  if (upload_->bytes.size() + part.size() > follow::kUploadBytesMax)
    return malformed_follow_request();
  RETURN_IF_ERROR(upload_->charge.take(part.size()));
  upload_->bytes += part;
  return true;
}

Result<follow::Response> FollowServer::respond(Suspend s, const follow::Request& request,
                                               std::string value) {
  using enum follow::Verb;
  Cluster& cluster = context_.cluster;
  RETURN_IF_ERROR(await_time_of_day(s, context_));
  if (request.upload != 0) {
    ASSIGN_OR_RETURN(const bool is_whole, add_part(request, value));
    if (request.verb == kUpload) return follow::Response{.is_done = is_whole};
    if (!is_whole || !upload_) return respond(s, {}, {});
    SOMETIMES(followed_commands_were_uploaded);
    value = std::move(upload_->bytes);
    upload_.reset();
  }
  RETURN_IF_ERROR(s.charge()->take(
      value.size() + (kFollowedCopies * std::min(value.size(), follow::kPartBytesMax))));
  FollowUnit unit(context_.commands, request, cluster.wall_ms(),
                  cluster.has_level(kImportEpochLevel));
  if (!follow::is_walk(request.verb)) {
    auto commands = follow::unpack_commands(value);
    if (!commands) return malformed_follow_request();
    unit.add_commands(*std::move(commands));
    return run_follow_unit(s, context_, unit);
  }
  ASSIGN_OR_RETURN(const partition::HeldPage page, request.database > 0
                                                       ? list_database({s, context_}, request)
                                                       : list_held_keys(s, cluster, request.walk));
  if (request.verb != kFence) unit.add_held_keys(page.keys);
  ASSIGN_OR_RETURN(follow::Response response, run_follow_unit(s, context_, unit));
  if (page.next) response.walk = partition::encode_held_query(*page.next);
  // A replaced importer may have written since the listing, so the walk repeats this page.
  if (response.is_done && page.epoch < response.state.epoch) {
    RETURN_IF_ERROR(raise_import_epoch(s, cluster, request.walk, response.state.epoch));
    response.walk = request.walk;
  }
  return response;
}

}  // namespace kahuna::gateway::redis
