// Runs scripts and commands on collections at the leader of their first key. The units of one key
// queue there instead of conflicting, and those that have arrived meanwhile share the next commit.
//
//   EXE1 the place of a unit decides only its speed. Its transaction is valid on any node;
//   EXE2 a unit that is sent again takes effect once (RT4 of transaction.h);
//   EXE3 a slow script leaves its batch and runs beside the queue. It returns only after a conflict,
//        when it is known to end.
//
// Each loop has one.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>

#include "kahuna/gateway/redis/transaction.h"

namespace kahuna::gateway::redis {

// Runs a unit at the right place, and publishes its messages. `key` takes the place of its first key.
Result<Replies> submit(Suspend s, ServerContext& context, const Unit& unit,
                       std::string_view key = {});

class Executor {
 public:
  explicit Executor(ServerContext& context);

  // Of node::kRedisRunRequest and node::kRedisReadRequest.
  void serve(node::Call&& call);

 private:
  struct Pending;
  using Shared = std::shared_ptr<Pending>;
  using Queues = std::map<std::string, std::deque<Shared>>;

  void enqueue(const Shared& pending);
  void drain(Suspend s, Queues::iterator queue);
  std::vector<Shared> take_batch(std::deque<Shared>& queue);
  void run_beside(const Shared& pending);
  void finish(Pending& pending);

  ServerContext& context_;
  Queues queues_;  // by key; each has a fiber
};

}  // namespace kahuna::gateway::redis
