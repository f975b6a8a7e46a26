// Executes a batch of one connection's commands, in their order. A client that sees the effect of
// one write also sees those of all earlier ones.
//
//   PIP1 commands that can run together take one step: reads (read_round.h), additions to one key,
//       blind writes in one partition, and messages;
//   PIP2 if many steps remain, all commands are tried as one transaction, which the pipelines of
//       a loop share. If that is refused, the steps run one by one. Its messages follow its commit,
//       so it ends before a write that follows one;
//   PIP3 when the cluster fails to execute a step of a batch that writes, the later steps do not begin;
//   PIP4 the wide transactions of two loops abort each other over a single key. So a loop with
//       frequent conflicts sends its pipelines to one common queue, where they share commits;
//   PIP5 a transaction may end between two commands, but not inside an EXEC. The others then go to
//       the end of the queue.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/tasks.h"

namespace kahuna::gateway::redis {

// A command of a batch.
struct Pipelined {
  CountedPtr<Entry> entry;
  std::shared_ptr<Queued> block;  // of an EXEC, which watches no key and has a job

  // Its commands, with those that need no cluster.
  std::span<const CountedPtr<Entry>> commands() const {
    return block ? std::span<const CountedPtr<Entry>>(block->entries) : std::span(&entry, 1);
  }
  bool writes() const;
};

// Whether a batch can execute the command, as a job of a transaction.
bool is_job(const Command& command);

// Answers each entry, from a fiber of its own.
void run_pipeline(ServerContext& context, std::vector<Pipelined> batch);

}  // namespace kahuna::gateway::redis
