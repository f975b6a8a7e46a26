#include "kahuna/node/transactions/piece_sender.h"

#include <algorithm>
#include <deque>

#include "kahuna/txn/upload.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

constexpr size_t kPieceKeysMax = 128, kPieceBytesMax = size_t{96} << 10;

}  // namespace

PieceSender::PieceSender(Suspend s, Router& router, const partition::Map& map, size_t bytes_max)
    : s_(s), router_(router), map_(map), bytes_max_(std::min(kPieceBytesMax, bytes_max / 2)) {}

PieceSender::Keys PieceSender::first_piece(Keys keys) const {
  if (FAULT_POINT(prepared_piece_is_short)) return keys.first(1);
  const partition::Descriptor& owner = map_.owner_of(keys.front().position);
  size_t count = 0, bytes = 0;
  for (const PieceKey& key : keys) {
    bytes += key.bytes + (txn::CommitSize::kItemBytes * std::max<size_t>(key.count, 1));
    if (count > 0 &&
        (count == kPieceKeysMax || bytes > bytes_max_ || !owner.contains(key.position)))
      break;
    ++count;
  }
  return keys.first(count);
}

size_t PieceSender::pieces_at_once() const {
  constexpr int64_t kMillisPerPiece = 2, kAtOnceMax = 32;
  return std::clamp<int64_t>(fastest_round_.value_or(Duration()).millis() / kMillisPerPiece, 1,
                             kAtOnceMax);
}

Result<bool> PieceSender::send(Keys keys, Time deadline, const std::function<Request(Keys)>& make,
                               const std::function<bool(Response&)>& accept) {
  std::deque<Keys> left;
  if (!keys.empty()) left.push_back(keys);
  for (Regrouping regrouping(deadline); !left.empty();) {
    const Time began = now();
    if (began >= deadline)
      return fail(ErrorCode::kTimeout, "the transaction has not written all its keys in time");
    std::vector<Keys> pieces;
    std::vector<Request> requests;
    while (!left.empty() && pieces.size() < pieces_at_once()) {
      pieces.push_back(first_piece(left.front()));
      left.front() = left.front().subspan(pieces.back().size());
      if (left.front().empty()) left.pop_front();
      requests.emplace_back(make(pieces.back())).regroups = true;
    }
    const size_t parts = left.size();
    auto piece = pieces.begin();
    for (Response& response : router_.call_all(s_, std::move(requests), deadline)) {
      const Keys its = *piece++;
      if (response.error.code == ErrorCode::kWrongPartition)
        left.push_front(its);
      else if (!response.ok())
        return fail(std::move(response.error));
      else if (!accept(response))
        return false;
    }
    if (left.size() > parts) {
      SOMETIMES(piece_meets_a_split_or_merge);
      RETURN_IF_ERROR(regrouping.pause(s_));
    }
    fastest_round_ = std::min(fastest_round_.value_or(now() - began), now() - began);
    if (after_round) after_round();
  }
  return true;
}

Result<> PieceSender::resolve(const OperationId& id, Timestamp commit, Keys keys, Time deadline) {
  const auto make = [&](Keys piece) {
    std::string body = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<txn::Key>> names;
      for (const PieceKey& each : piece)
        names.push_back(txn::CreateKey(builder, bytes_in(builder, each.key)));
      const txn::Id name = txn_id_of(id);
      const std::vector one{
          txn::CreateResolution(builder, &name, commit.value(), builder.CreateVector(names))};
      const bool more_follow = piece.end() != keys.end() && piece.size() > 1;
      return txn::CreateResolve(builder, builder.CreateVector(one), more_follow);
    });
    Request request =
        txn_request(partition::kResolve, id, std::string(piece.front().key), std::move(body));
    request.command.heard = commit;
    return request;
  };
  RETURN_IF_ERROR(send(keys, deadline, make, [](Response&) { return true; }));
  return {};
}

Result<> PieceSender::resolve(const OperationId& id, Timestamp commit,
                              partition::PositionRange range, Duration timeout) {
  SOMETIMES(intents_are_resolved_by_range);
  const txn::Id name = txn_id_of(id);
  const std::string body =
      make_body([&](auto& builder) { return txn::CreateShow(builder, &name); });
  do {
    Request request = txn_request(partition::kTxnIntents, id, {}, body);
    request.cursor = range.start;
    request.partition = map_.owner_of(range.start).id;
    request.regroups = true;
    const Response response = router_.call(s_, std::move(request), now() + timeout);
    if (!response.ok()) return fail(response.error);
    const auto found = Body<txn::Intents>::read(response.body);
    if (!found) return fail(ErrorCode::kVersion, "a node's answer is malformed");
    std::deque<std::string> positions;
    std::vector<PieceKey> keys;
    for (const txn::ListedIntent* each : all((*found)->intents())) {
      const std::string_view key = view_of(each->key());
      keys.push_back({positions.emplace_back(partition::position_of(key)), key, each->bytes()});
    }
    RETURN_IF_ERROR(resolve(id, commit, keys, now() + timeout));
    range.start = text_of((*found)->next());
  } while (!range.start.empty() && range.start < range.end);
  return {};
}

}  // namespace kahuna::node
