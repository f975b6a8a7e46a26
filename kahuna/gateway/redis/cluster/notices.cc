#include "kahuna/gateway/redis/cluster/notices.h"

#include <bit>
#include <memory>

#include "runtime/probe.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kNoticeTimeout = Duration::millis(500);
// In Request::limit: the node has chosen this loop.
constexpr uint32_t kForOneLoop = 1;

}  // namespace

Packer make_notice(Notice kind) {
  Packer notice;
  notice.number(static_cast<uint64_t>(kind));
  return notice;
}

void Notices::on(Notice kind, Answer answer, const Loops* loops) {
  handlers_.at(static_cast<size_t>(kind)) = {std::move(answer), loops};
}

void Notices::serve(node::Call&& call) {
  Unpacker in(call.request.command.value);
  const uint64_t kind = in.number();
  if (kind >= handlers_.size() || !handlers_.at(kind).answer)
    return call.done({.error = {ErrorCode::kVersion, "unknown notice"}});
  if ((Notice(kind) == Notice::kMessages || Notice(kind) == Notice::kMessagePart ||
       Notice(kind) == Notice::kSettings) &&
      FAULT_POINT(redis_messages_are_lost))
    return call.done({.error = {ErrorCode::kUnavailable, "fault point"}});
  const Handler& handler = handlers_.at(kind);
  const uint64_t own = uint64_t{1} << cluster_.service.view().loop();
  const uint64_t loops =
      handler.loops && call.request.limit != kForOneLoop ? handler.loops->load() : own;
  Packer out;
  if ((loops & own) != 0) handler.answer(in, out);
  node::Response response{.answer = node::Answer::kDone, .value = std::move(out.bytes)};
  if ((loops & ~own) == 0) return call.done(std::move(response));

  struct Joined {
    node::Response response;
    int left = 0;
    node::Respond done;
  };
  const auto joined = std::make_shared<Joined>(std::move(response), std::popcount(loops & ~own),
                                               std::move(call.done));
  for (uint64_t left = loops & ~own; left != 0; left &= left - 1) {
    cluster_.service.send_to_loop(
        std::countr_zero(left),
        {.command = call.request.command, .limit = kForOneLoop, .own = true},
        [joined](node::Response&& part) {
          joined->response.value += part.value;
          if (!part.ok()) joined->response.error = {ErrorCode::kUnavailable, part.error.text};
          if (--joined->left == 0) joined->done(std::move(joined->response));
        });
  }
}

void Notices::send(NodeId node, const std::string& notice, Duration timeout, node::Respond done) {
  const bool is_here = node == cluster_.service.view().self();
  node::Request request{.command = {.kind = node::kRedisNoticeRequest, .value = notice},
                        .timeout = timeout,
                        .forwarded = !is_here,
                        .own = true};
  auto take = [done = std::move(done)](node::Response&& response) mutable {
    done(response.error.code == ErrorCode::kVersion ? node::Response() : std::move(response));
  };
  if (is_here) return cluster_.service.ask(std::move(request), std::move(take));
  cluster_.service.send_via(node, std::move(request), std::move(take));
}

std::vector<node::Response> Notices::ask(Suspend s, const std::vector<NodeId>& nodes,
                                         const std::string& notice, Duration extra_time) {
  // It outlives a fiber that is cancelled.
  struct All {
    std::vector<node::Response> responses;
    WaitGroup pending;
  };
  const auto all = std::make_shared<All>();
  all->responses.resize(nodes.size());
  all->pending.add(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i)
    send(nodes[i], notice, kNoticeTimeout + extra_time, [all, i](node::Response&& response) {
      all->responses[i] = std::move(response);
      all->pending.done();
    });
  all->pending.wait(s);
  return std::move(all->responses);
}

std::string Notices::ask_all(Suspend s, const std::string& notice) {
  std::string answers;
  for (const node::Response& response : ask(s, cluster_.service.view().members(), notice))
    answers += response.value;
  return answers;
}

std::vector<std::string> Notices::ask_responsive(Suspend s,
                                                 const std::vector<std::string>& notices) {
  // It outlives a fiber that is cancelled.
  const auto all = std::make_shared<std::pair<std::vector<std::string>, WaitGroup>>();
  all->first.resize(notices.size());
  for (const NodeId node : cluster_.service.view().members()) {
    const bool is_awaited = !silent_.contains(node);
    if (is_awaited) all->second.add(notices.size());
    for (size_t i = 0; i < notices.size(); ++i)
      send(node, notices[i], kNoticeTimeout,
           lifetime_.guard([this, all, node, i, is_awaited](const node::Response& response) {
             if (response.ok())
               silent_.erase(node);
             else
               silent_.insert(node);
             all->first[i] += response.value;
             if (is_awaited) all->second.done();
           }));
  }
  all->second.wait(s);
  return all->first;
}

}  // namespace kahuna::gateway::redis
