#include "kahuna/node/transactions/uploads.h"

#include <algorithm>

#include "kahuna/node/routing/requests.h"
#include "kahuna/txn/limits.h"
#include "runtime/hash.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

// The items of a body may share their bytes.
size_t decoded_bytes(const txn::Transaction& piece) {
  size_t bytes = 0;
  const auto add = [&](const auto*... fields) { bytes += (view_of(fields).size() + ...); };
  for (const txn::Read* each : all(piece.reads())) add(each->from(), each->to());
  for (const txn::Write* each : all(piece.writes()))
    add(each->key(), each->value(), each->events());
  for (const txn::Condition* each : all(piece.conditions())) add(each->key(), each->value());
  for (const auto* steps : {piece.then(), piece.otherwise()})
    for (const txn::Step* each : all(steps)) add(each->key(), each->value());
  return bytes;
}

}  // namespace

Uploads::Uploads(Host& host, Service& service, size_t value_bytes_max, Run run)
    : host_(host), service_(service), value_bytes_max_(value_bytes_max), run_(std::move(run)) {
  const auto serve = [this](Call&& call) {
    const auto staged = stage(std::move(call.request));
    if (!staged) return call.done({.error = staged.error()});
    if (!*staged) return call.done({.answer = Answer::kNotFound});
    // In a later turn: a sender on this loop sends its next piece inside `done`.
    host_.clock->call_at(
        host_.clock->now() + Duration::millis(2),
        lifetime_.guard([done = std::make_shared<Respond>(std::move(call.done)), hash = **staged] {
          (*done)({.answer = Answer::kFound, .value = std::to_string(hash)});
        }));
  };
  service.handlers().add(partition::kTxnStage, {.serve = serve});
}

bool Uploads::has_pieces(const Request& commit) {
  return Body<txn::Transaction>::read_again(commit.command.body)->upload() != nullptr;
}

Result<> Uploads::charge(Open& open, size_t writes, size_t bytes, size_t anchor_bytes) {
  // Senders apply the exact limits. These leave room for pages, reads and the encoding.
  if (writes > 4 * txn::kKeysMax || bytes > 3 * txn::kBytesMax)
    return fail(ErrorCode::kTooLarge,
                "a transaction has at most " + std::to_string(txn::kKeysMax) + " keys and " +
                    std::to_string(txn::kBytesMax >> 20) +
                    " MiB, with the names of the keys that it reads; do it in parts");
  constexpr size_t kIntentBytes = 400;  // with the coordinator's index
  const size_t total = bytes + (writes > 0 ? bytes + (writes * (kIntentBytes + anchor_bytes)) : 0);
  MemoryCharge& its = open.uploaded.charge;
  if (total <= its.bytes()) return {};
  // A sender on this node holds one to three copies, and would wait for that memory in vain.
  const size_t bytes_max = service_.budget()->request_bytes_max();
  if (total + bytes > bytes_max) RETURN_IF_ERROR(its.admit(total + bytes));
  Result<> taken = its.take(total - its.bytes());
  const size_t with_copies = total + (3 * bytes);
  if (!taken && with_copies > bytes_max && open_.size() == 1 && running_.empty())
    RETURN_IF_ERROR(its.admit(with_copies));
  return taken;
}

Result<std::optional<uint64_t>> Uploads::stage(Request piece) {
  piece.command.kind = partition::kCommit;
  piece.command.operation = {.client = 1, .sequence = 1};
  RETURN_IF_ERROR(validate_write(piece.command, value_bytes_max_));
  const auto body = Body<txn::Transaction>::read_again(piece.command.body);
  const txn::Upload* upload = body->upload();
  if (!upload || upload->id() == 0 || !piece.command.value.empty() || !piece.cursor.empty() ||
      piece.command.conditions.if_value)
    return fail(ErrorCode::kInvalid, "the transaction is malformed");
  const Name name{piece.command.key, upload->id()};
  if (FAULT_POINT(upload_expires_early)) open_.erase(name);
  const auto [found, is_new] = open_.try_emplace(name, *host_.clock);
  Open& open = found->second;
  std::vector<Request>& pieces = open.uploaded.pieces;
  const uint64_t hash = hash64(as_bytes(piece.command.body), upload->hash());
  if (upload->number() < pieces.size()) return hash;
  if (upload->hash() != open.hash) {
    SOMETIMES(upload_is_lost);
    open_.erase(found);
    return std::nullopt;
  }
  if (is_new)
    open.uploaded.charge =
        MemoryCharge(make_counted<MemoryAccount>(service_.budget(), MemoryAccount::Kind::kSession));
  open.writes += body->writes() ? body->writes()->size() : 0;
  open.bytes +=
      sizeof piece + name.first.size() + std::max(piece.command.body.size(), decoded_bytes(*body));
  Result<> taken = charge(open, std::max<size_t>(open.writes, upload->writes()),
                          std::max<size_t>(open.bytes, upload->bytes()), name.first.size());
  const bool has_steps = body->conditions() || body->then() || body->otherwise();
  if (is_new) open.uploaded.is_plan = has_steps;
  if (has_steps != open.uploaded.is_plan || (has_steps && body->reads()))
    taken = fail(ErrorCode::kInvalid, "the transaction is malformed");
  if (!taken) {
    open_.erase(found);
    return fail(std::move(taken.error()));
  }
  open.hash = hash;
  SOMETIMES(piece_is_uploaded);
  pieces.push_back(std::move(piece));
  open.idle.start_after(kIdleMax, [this, name] { open_.erase(Name(name)); });
  return hash;
}

void Uploads::commit(Call&& call) {
  const partition::Command& command = call.request.command;
  const txn::Upload upload = *Body<txn::Transaction>::read_again(command.body)->upload();
  const std::array operation{command.operation.client, command.operation.sequence, upload.id(),
                             upload.hash()};
  std::shared_ptr<const Uploaded> uploaded;
  if (auto open = open_.extract({command.key, upload.id()});
      open && open.mapped().hash == upload.hash())
    uploaded = std::make_shared<Uploaded>(std::move(open.mapped().uploaded));
  std::vector<Respond>& waiting = running_[operation];
  // With pieces of its own it is another run of the operation, and the anchor commits only one.
  if (uploaded && !waiting.empty()) return run_(std::move(call), std::move(uploaded));
  waiting.push_back(std::move(call.done));
  if (waiting.size() > 1) return;
  call.done = [this, operation](Response&& response) {
    auto ended = running_.extract(operation);
    for (Respond& each : ended.mapped()) each(Response(response));
  };
  run_(std::move(call), std::move(uploaded));
}

}  // namespace kahuna::node
