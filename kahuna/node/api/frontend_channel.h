// Requests between the frontends of two nodes.
//
// A request with a key reads the notice of that name. One without a key carries a call of a REST or gRPC session to the
// node that holds the session. Redis frontends have five kinds of their own, and define their values.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "kahuna/node/api/handlers.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::node {

// The setting (operations/settings.h) with the node that Redis Sentinels name.
inline constexpr std::string_view kRedisMasterSetting = "redis-master";

class FrontendChannel {
 public:
  explicit FrontendChannel(Handlers& handlers) {
    handlers.add(kFrontendRequest, {.name = "frontend",
                                    .permission = partition::Permission::kAdmin,
                                    .runs_on = Place::kAnyNode,
                                    .sender = Sender::kOtherNode,
                                    .has_deadline = false,
                                    .serve = [this](Call&& call) { serve(std::move(call)); }});
    Handler redis{.name = "redis-run",
                  .permission = partition::Permission::kAdmin,
                  .effect = Effect::kWrites,
                  .ends_with_leader = true,
                  .serve = [this](Call&& call) {
                    if (serve_redis) return serve_redis(std::move(call));
                    call.done({.error = {ErrorCode::kVersion, "this node has no Redis port"}});
                  }};
    handlers.add(kRedisRunRequest, redis);
    Handler follow = redis;
    follow.name = "redis-follow";
    handlers.add(kRedisFollowRequest, follow);
    redis.name = "redis-read";
    redis.effect = Effect::kControls;
    handlers.add(kRedisReadRequest, redis);
    redis.name = "redis-wait";
    redis.is_long_poll = true;
    handlers.add(kRedisWaitRequest, redis);
    redis.name = "redis-notice";
    redis.runs_on = Place::kAnyNode;
    redis.sender = Sender::kNode;
    redis.on_every_loop = true;
    redis.is_long_poll = redis.ends_with_leader = false;
    handlers.add(kRedisNoticeRequest, redis);
  }

  std::map<std::string, std::string> notices;
  std::function<void(Request&&, Respond)> serve_session;  // empty: the node has no such frontend
  std::function<void(Call&&)> serve_redis;                // likewise
  // A leader on this loop has written a collection. It runs inside the apply. May be empty.
  std::function<void(const std::string& key)> on_collection;

 private:
  void serve(Call&& call) {
    const std::string& name = call.request.command.key;
    if (!name.empty())
      return call.done(
          {.answer = Answer::kDone, .value = notices.contains(name) ? notices[name] : ""});
    if (serve_session) return serve_session(std::move(call.request), std::move(call.done));
    call.done({.error = {ErrorCode::kVersion, "this node has no frontend for sessions"}});
  }
};

}  // namespace kahuna::node
