#include "kahuna/node/transactions/automatic_locks.h"

#include "kahuna/txn/timeline.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

AutomaticLocks::AutomaticLocks(Fibers& fibers, Service& service, Timestamps& timestamps,
                               TxnMessages& messages, TxnLocks& locks)
    : fibers_(fibers),
      service_(service),
      timestamps_(timestamps),
      messages_(messages),
      locks_(locks) {
  const auto by = [this](Step step) { return std::bind_front(&AutomaticLocks::spawn, this, step); };
  Handlers& handlers = service.handlers();
  handlers.add(
      partition::CommandKind::kGet,
      {.accepts = [this](const Request& request, PartitionId) { return has_turn(request); },
       .serve = by(&AutomaticLocks::read_in_turn)});
  handlers.add(
      partition::kind_of(partition::RequestKind::Read),
      {.accepts = [this](const Request& request,
                         PartitionId) { return queues(request) || has_turn(request); },
       .serve =
           [this](Call&& call) {
             // Service also sends a read here that has met a due key.
             const bool is_plain = call.request.at == kLatest && call.request.command.value.empty();
             const Step step = is_plain ? &AutomaticLocks::read_in_turn : &AutomaticLocks::read;
             spawn(step, std::move(call));
           }});
  handlers.add(partition::kTxnClaim, {.serve = by(&AutomaticLocks::claim)});
  handlers.add(partition::kTxnAcquire, {.serve = by(&AutomaticLocks::acquire)});
}

void AutomaticLocks::spawn(Step step, Call&& call) {
  const Time deadline = call.request.deadline.end();
  fibers_.spawn(
      "lock", [this, step, deadline, its = std::make_shared<Call>(std::move(call))](Suspend s) {
        Result<Response> response = (this->*step)(s, *its, deadline);
        if (response)
          if (auto room = its->responder->admit_answer(memory_of(*response)); !room)
            response = fail(std::move(room.error()));
        its->done(response ? *std::move(response) : Response{.error = std::move(response.error())});
      });
}

TxnLocks::Outcome AutomaticLocks::lock(Suspend s, PartitionId partition, LockRequest request) {
  if (!service_.view().leads(partition)) return {TxnLocks::End::kNotLeader};
  return await<TxnLocks::Outcome>(s, [&](auto done) {
    locks_.acquire(partition, std::move(request),
                   [done = std::move(done)](const TxnLocks::Outcome& outcome) mutable {
                     done(TxnLocks::Outcome(outcome));
                   });
  });
}

Result<Timestamp> AutomaticLocks::newest_version(Suspend s, PartitionId partition,
                                                 const std::vector<CheckedRead>& reads,
                                                 Timestamp age, Time deadline) {
  const ReadCheck check{messages_, *service_.view().map(), {}, age, kLatest, deadline};
  Response response = messages_.cluster().call(s, check_request(check, partition, reads), deadline);
  if (!response.ok()) return fail(std::move(response.error));
  const auto checked = Body<txn::Checked>::read(response.body);
  return checked ? Timestamp((*checked)->newest()) : Timestamp();
}

void AutomaticLocks::await_ephemeral_writes(Suspend s, std::string key, Time deadline) {
  Request read = txn_request(partition::CommandKind::kExists, {}, std::move(key), {});
  read.ephemeral = read.hides_versions = true;
  messages_.cluster().call(s, std::move(read), deadline);
}

Result<Timestamp> AutomaticLocks::snapshot_with(Suspend s, Timestamp version, Timestamp at,
                                                Time deadline) {
  if (version <= at) return at;
  // A snapshot inside a block of versions could lack the writes of another hot key (HTH1).
  const Timestamp even = partition::next_block(version.prev());
  // A number beyond the room may still be issued to a commit that has no intents yet.
  if (even > txn::last_version_after(version)) return timestamps_.next(s, deadline);
  service_.hear(HighWaterMarks{.version = even});
  return even;
}

}  // namespace kahuna::node
