#include "kahuna/gateway/etcd/large_txn.h"

#include <algorithm>

#include "kahuna/gateway/etcd/methods.h"
#include "net/codec/http/charged_exchange.h"
#include "runtime/probe.h"

namespace kahuna::gateway::etcd {
namespace {

size_t count_steps(const Step& step) {
  size_t count = 1 + step.compares.size();
  for (const auto* branch : {&step.then, &step.otherwise})
    for (const Step& inner : *branch) count += count_steps(inner);
  return count;
}

struct TxnUpload {
  Request next;  // without its piece
  std::string body;
  Callback<void(Call&, Reply&)> then;
};

void continue_upload(Call& call, const std::shared_ptr<TxnUpload>& upload) {
  constexpr Duration kTimePerPiece = Duration::millis(250);
  if (!call.is_open()) return call.fail(kLeaderChanged);
  Request request = upload->next;
  // The short uploads of the fault point have two pieces.
  const size_t piece_bytes = std::min(keyspace::kUploadPieceBytes, (upload->body.size() / 2) + 1);
  const int64_t pieces = upload->next.seconds++;
  const size_t sent = size_t(pieces) * piece_bytes;
  if (sent >= upload->body.size()) {
    std::string().swap(upload->body);
    request.what = Request::What::kRunUpload;
    return call.submit(std::move(request), std::move(upload->then), 0, kTimePerPiece * pieces);
  }
  request.step.value = upload->body.substr(sent, piece_bytes);
  call.submit(std::move(request), [upload](Call& self, Reply&) { continue_upload(self, upload); });
}

}  // namespace

bool takes_large_txn(const Call& call) {
  return call.context.options.takes_large_txns && call.method.run == transact;
}

bool needs_upload(const Call& call, const Request& operation) {
  if (operation.step.what != Step::What::kTxn) return false;
  if (FAULT_POINT(etcd_txn_goes_in_pieces) && Call::adds_data(operation)) return true;
  return takes_large_txn(call) && (call.request.size() > kChunkBytes ||
                                   count_steps(operation.step) > keyspace::kTxnStepsMax);
}

void upload_txn(Call& call, Request operation, Callback<void(Call&, Reply&)> then) {
  if (const Refusal refusal = keyspace::check_upload(operation.step); refusal != Refusal::kNone)
    return call.fail(failure_of(refusal));
  // The port has charged by bytes, which is too little for many short steps.
  constexpr size_t kStepBytes = 1024;
  const size_t needed = count_steps(operation.step) * kStepBytes;
  MemoryCharge& charge = *call.charge();
  const size_t more = needed - std::min(needed, charge.bytes());
  if (const Result<> taken = http::charge_items(charge, more); !taken)
    return call.fail(failure_of(taken.error()));
  const auto upload = std::make_shared<TxnUpload>(
      Request{.what = Request::What::kStage, .revision = call.context.keyspaces.draw_id()},
      keyspace::encode(operation), std::move(then));
  if (Call::adds_data(operation)) upload->next.step.what = Step::What::kPut;
  continue_upload(call, upload);
}

}  // namespace kahuna::gateway::etcd
