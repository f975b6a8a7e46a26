#include "kahuna/node/admission/connections.h"

#include <utility>

#include "kahuna/access/users.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// The client gets the refusal meanwhile.
constexpr Duration kRefusedLinger = Duration::seconds(1);

}  // namespace

std::shared_ptr<void> Connections::open(const CountedPtr<MemoryAccount>& account,
                                        std::string_view protocol, const Address& peer,
                                        Callback<void()> close) {
  const auto flow = make_counted<Flow>();
  flow->id = (++opened_ * kLoopsMax) + (host_.loops ? host_.loops->self() : 0);
  flow->protocol = protocol;
  flow->address = to_string(peer);
  account->connection = flow;
  join_pool(open_[flow->id] = {account, peer.host, host_.clock->now(), std::move(close)});
  return {nullptr, lifetime_.guard([this, id = flow->id](void*) { remove(id); })};
}

void Connections::remove(uint64_t id) {
  const auto closed = open_.extract(id);
  if (const auto& user = closed.mapped().flow().user_state) user->remove_connection();
  leave_pool(closed.mapped());
}

void Connections::join_pool(const Open& open) {
  Flow& flow = open.flow();
  CountedPtr<Pool>& pool = pools_[{flow.user_hash, open.host, flow.protocol}];
  if (!pool) pool = make_counted<Pool>();
  ++pool->connections;
  flow.pool = pool;
}

void Connections::leave_pool(const Open& open) {
  const Flow& flow = open.flow();
  if (--flow.pool->connections == 0) pools_.erase({flow.user_hash, open.host, flow.protocol});
}

Result<> Connections::change_user(Flow& flow, const std::string& user) {
  const auto open = open_.find(flow.id);
  if (open == open_.end()) return {};
  std::shared_ptr<UserState> state = users_->of(user);
  if (!state->add_connection()) {
    SOMETIMES(user_has_all_its_connections);
    const auto close_if_refused = [this, id = flow.id] {
      const auto found = open_.find(id);
      if (found != open_.end() && found->second.is_refused) found->second.close();
    };
    if (!std::exchange(open->second.is_refused, true))
      host_.clock->call_at(host_.clock->now() + kRefusedLinger, lifetime_.guard(close_if_refused));
    return fail(ErrorCode::kOverloaded,
                "user " + access::shown(user) + " has reached its limit of " +
                    std::to_string(state->figures().limit.connections) +
                    " connections to this node; close some, or raise it with 'kahuna limit set'");
  }
  open->second.is_refused = false;
  if (flow.user_state) flow.user_state->remove_connection();
  flow.user_state = std::move(state);
  flow.user = user;
  leave_pool(open->second);
  flow.user_hash = hash64(as_bytes(user)) | 1U;
  join_pool(open->second);
  return {};
}

}  // namespace kahuna::node
