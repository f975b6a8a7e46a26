#include "kahuna/gateway/redis/execution/follow_unit.h"

#include <algorithm>
#include <array>

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr std::array<std::string_view, 2> kStateArgs{"follow", follow::kStateKey};

std::string loss_of(Args args, uint64_t database, std::string_view reason) {
  return follow::describe_loss(args[0], args.size() > 1 ? args[1] : "", database, reason);
}

}  // namespace

FollowUnit::FollowUnit(const Commands& commands, const follow::Request& request, int64_t now_ms,
                       bool has_epochs)
    : known_(commands),
      request_(request),
      now_ms_(now_ms),
      has_epochs_(has_epochs),
      first_{.name = "follow",
             .keys = {1, 1},
             .run = [this](Args, Database& db) { return compare_state(db); }},
      last_{.name = "follow",
            .keys = {1, 1},
            .writes = true,
            .run = [this](Args, Database& db) { return write_state(db); }},
      for_held_keys_{.name = "follow",
                     .keys = {1, -1},
                     .writes = true,
                     .run = [this](Args args, Database& db) { return end_holds(args, db); },
                     .ignores_values = true} {
  unit_.is_import = true;
  unit_.holds_keys = request.verb != follow::Verb::kRelease;
  unit_.jobs.push_back({.command = &first_, .args = kStateArgs});
}

std::string FollowUnit::refusal_of(const Command* command,
                                   const follow::PackedCommand& packed) const {
  if (packed.database >= uint64_t{partition::kDatabases}) return "Kahuna has the databases 0 to 15";
  if (!command) return "Kahuna does not have this command";
  if (!command->run) return "the import applies only commands on keys";
  if (!command->takes(packed.args.size())) return wrong_arity(command->name).text;
  return refuse_keys(*command, packed.args);
}

const Command& FollowUnit::counting_losses(const Command& command) {
  const auto [place, is_new] = wrapped_.try_emplace(&command, command);
  if (!is_new) return place->second;
  place->second.run = [this, &command](Args args, Database& db) {
    Result<Reply> reply = command.run(args, db);
    if (reply && reply->kind == Reply::Kind::kError)
      response_.losses.push_back(loss_of(args, db.number(), reply->text));
    return reply ? Reply::ok() : std::move(reply);
  };
  return place->second;
}

void FollowUnit::add_commands(std::vector<follow::PackedCommand> commands) {
  commands_ = std::move(commands);
  for (const follow::PackedCommand& each : commands_) {
    const Command* command = known_.find(each.args[0]);
    if (const std::string refusal = refusal_of(command, each); !refusal.empty())
      refused_.push_back(loss_of(each.args, each.database, refusal));
    else if (command->writes)  // PFCOUNT changes only a cache
      unit_.jobs.push_back({.command = &counting_losses(*command),
                            .args = each.args,
                            .database = static_cast<int>(each.database)});
  }
}

void FollowUnit::add_held_keys(const std::vector<std::string>& keys) {
  held_args_ = {for_held_keys_.name};
  for (const std::string& key : keys)
    if (request_.database < 0 || partition::split_database(key).database == request_.database)
      held_args_.emplace_back(key);
  if (held_args_.size() > 1) unit_.jobs.push_back({.command = &for_held_keys_, .args = held_args_});
}

const Unit& FollowUnit::finish() {
  if (request_.verb != follow::Verb::kRead && !follow::is_walk(request_.verb))
    unit_.jobs.push_back({.command = &last_, .args = kStateArgs});
  return unit_;
}

Result<Reply> FollowUnit::compare_state(Database& db) {
  response_ = {.losses = refused_};
  has_other_state_ = false;
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(follow::kStateKey));
  std::optional<follow::State> state =
      seen.exists ? follow::decode_state(seen.value) : follow::State();
  if (!state) return fail(ErrorCode::kInvalid, "the stored state of the import is malformed");
  found_ = *std::move(state);
  if (found_.limit_until_ms <= now_ms_) found_.limit_until_ms = 0;
  std::optional<follow::State> next = follow::next_state(found_, request_, now_ms_);
  has_other_state_ = !next && request_.verb != follow::Verb::kRead;
  if (has_other_state_) return fail(ErrorCode::kInvalid, "the import has another state");
  next_ = next.value_or(found_);
  if (!has_epochs_) next_.epoch = 0;
  return Reply::ok();
}

Result<Reply> FollowUnit::write_state(Database& db) {
  for (const std::string& name : db.replaced_keys()) {
    const auto [database, key] = partition::split_database(name);
    response_.losses.push_back(follow::describe_replaced_key(key, static_cast<uint64_t>(database)));
  }
  for (const std::string& loss : response_.losses) next_.add_loss(loss);
  db.put(follow::kStateKey, encode(next_), std::nullopt);
  return Reply::ok();
}

Result<Reply> FollowUnit::end_holds(Args args, Database& db) {
  for (const std::string_view key : args.subspan(1)) {
    ASSIGN_OR_RETURN(const Database::Seen seen, db.peek(key));
    if (!seen.is_held) continue;
    ++response_.keys;
    if (request_.verb == follow::Verb::kRemove || !seen.exists || seen.ttl_ms == 1)
      db.remove(key);
    else
      db.expire(key, seen.ttl_ms);
  }
  return Reply::ok();
}

follow::Response FollowUnit::take_response(bool has_committed) {
  if (!has_committed) {
    SOMETIMES(follow_request_meets_another_state);
    return {.state = std::move(found_)};
  }
  response_.is_done = request_.verb != follow::Verb::kRead;
  response_.state = std::move(next_);
  return std::move(response_);
}

}  // namespace kahuna::gateway::redis
