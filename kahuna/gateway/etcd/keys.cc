// The service KV.
#include "kahuna/gateway/etcd/large_txn.h"
#include "kahuna/gateway/etcd/lease_rights.h"
#include "kahuna/gateway/etcd/long_range.h"
#include "kahuna/gateway/etcd/methods.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

// None: the call has failed.
std::optional<Request> allowed_step(Call& call, Step::What what) {
  Outcome<Step> step =
      read_step(what, call.request,
                takes_large_txn(call) ? keyspace::kUploadStepsMax : keyspace::kTxnStepsMax);
  if (!step) call.fail(step.error());
  if (!step || !call.may(*step)) return std::nullopt;
  return Request{.step = *std::move(step)};
}

void send_step_reply(Call& call, const Outline& outline, Reply& reply) {
  if (reply.omits_pairs) return send_long_range(call, outline.what, reply);
  std::string message = call.space->header(reply.status.revision);
  add_step_reply(message, outline, std::exchange(reply.step, {}));
  call.send(message);
  call.finish();
}

void run_step(Call& call, Request operation) {
  auto then = [outline = Outline(operation.step)](Call& self, Reply& reply) {
    send_step_reply(self, outline, reply);
  };
  if (needs_upload(call, operation)) return upload_txn(call, std::move(operation), std::move(then));
  call.submit(std::move(operation), std::move(then), joined_bytes_max(call));
}

void read_serializable(Call& call) {
  const std::optional<Request> operation = allowed_step(call, Step::What::kRange);
  if (!operation) return;
  auto on_reply = [self = call.shared_from_this(), operation](Result<Reply> reply) {
    // The ordinary path creates a missing keyspace.
    if (is_refused(reply, Refusal::kNoKeyspace)) return run_step(*self, *operation);
    is_served(reply) ? send_step_reply(*self, Outline(operation->step), *reply)
                     : self->fail(failure_of(reply));
  };
  call.space->read_serializable(*operation, std::move(on_reply), call.charge(),
                                joined_bytes_max(call));
}

void take_step(Call& call, Step::What what) {
  std::optional<Request> operation = allowed_step(call, what);
  if (!operation) return;
  if (!call.is_guarded()) return run_step(call, *std::move(operation));
  std::vector<int64_t> leases = leases_named_in(operation->step);
  if_may_use_leases(call, std::move(leases),
                    [operation = *std::move(operation)](Call& self) mutable {
                      run_step(self, std::move(operation));
                    });
}

// Only the last chunk has the header, `more` and `count`.
void send_chunks(Call& call, Reply reply, size_t next, MemoryCharge charge) {
  using Out = etcdpb::RangeReply;
  constexpr Duration kChunkPause = Duration::millis(2);
  if (!call.is_open()) return;
  if (!call.is_full()) {
    auto& pairs = reply.step.pairs;
    std::string chunk;
    while (next < pairs.size() && chunk.size() < kChunkBytes)
      add_pair(chunk, Out::kKvs, std::exchange(pairs[next++], {}));
    if (next == pairs.size())
      chunk +=
          call.space->header(reply.status.revision) +
          Writer().number(Out::kMore, reply.step.more).number(Out::kCount, reply.step.count).take();
    call.send(Writer().message(etcdpb::RangeChunk::kRangeResponse, chunk).take());
    if (next == pairs.size()) return call.finish();
  }
  call.context.later(kChunkPause, [self = call.shared_from_this(), reply = std::move(reply), next,
                                   charge = std::move(charge)]() mutable {
    send_chunks(*self, std::move(reply), next, std::move(charge));
  });
}

}  // namespace

void range(Call& call) {
  Fields(call.request).flag(etcdpb::Range::kSerializable) ? read_serializable(call)
                                                          : take_step(call, Step::What::kRange);
}

void stream_range(Call& call) {
  if (std::optional<Request> operation = allowed_step(call, Step::What::kRange))
    call.submit(
        *std::move(operation),
        [](Call& self, Reply& reply) {
          if (reply.omits_pairs) return send_long_range(self, Step::What::kRange, reply);
          MemoryCharge pairs(self.charge()->account());
          std::swap(pairs, *self.charge());  // the first chunk would empty the call's charge
          send_chunks(self, std::move(reply), 0, std::move(pairs));
        },
        joined_bytes_max(call));
}

void put(Call& call) {
  take_step(call, Step::What::kPut);
}

void delete_range(Call& call) {
  take_step(call, Step::What::kDelete);
}

void transact(Call& call) {
  take_step(call, Step::What::kTxn);
}

void compact(Call& call) {
  if (call.may(Right::kWrite, keys_under("")))
    call.submit({.what = Request::What::kCompact,
                 .revision = Fields(call.request).number(etcdpb::Compact::kRevision)});
}

}  // namespace kahuna::gateway::etcd
