#include "kahuna/txn/upload.h"

#include <memory>

#include "runtime/hash.h"
#include "runtime/probe.h"
#include "schemas/kinds_generated.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn {
namespace {

struct Uploader : std::enable_shared_from_this<Uploader> {
  RequestSender* sender = nullptr;
  Request commit;
  CommitPieces pieces;
  Callback<void(Result<Reply>)> done;
  uint64_t id = 0, number = 0, hash = 0;

  Upload state() const { return {id, number, hash, pieces.writes, pieces.size.bytes}; }
  Duration extra_time() const { return time_for(pieces.size.items, pieces.size.bytes); }

  void send_next() {
    std::string body = pieces.next(state());
    if (body.empty()) return send_commit();
    hash = hash64(as_bytes(body), hash);
    ++number;
    sender->ask({.kind = static_cast<uint8_t>(wire::RequestKind::TxnStage),
                 .key = commit.key,
                 .body = std::move(body),
                 .timeout = commit.timeout,
                 .waits = extra_time()},
                [self = shared_from_this()](Result<Reply> reply) {
                  if (!reply) return self->on_error(std::move(reply.error()));
                  if (reply->done) return self->send_next();
                  // The pieces are lost. Only the anchor knows whether the operation has run before.
                  self->id = 0;
                  self->send_commit();
                });
  }
  void send_commit() {
    const Upload upload = state();
    commit.body = pieces.commit(&upload);
    commit.waits = commit.waits + extra_time();
    pieces = {};
    sender->ask(std::move(commit), std::move(done));
  }
  void on_error(Error error) {
    if (!pieces.size.is_large()) {
      commit.body = pieces.commit(nullptr);
      return sender->ask(std::move(commit), std::move(done));
    }
    if (did_it_happen(error.code) == Happened::kUnknown) error.code = ErrorCode::kUnavailable;
    done(fail(std::move(error)));
  }
};

}  // namespace

bool CommitSize::add_to_piece(size_t its_bytes) {
  if (items > 0 && (items >= kPieceItemsMax || bytes + its_bytes > kPieceBytesMax ||
                    (items == 1 && FAULT_POINT(uploaded_piece_is_short))))
    return false;
  add(its_bytes);
  return true;
}

void send_pieces(RequestSender& sender, Request commit, CommitPieces pieces,
                 Callback<void(Result<Reply>)> done) {
  const auto uploader = std::make_shared<Uploader>();
  uploader->sender = &sender;
  uploader->commit = std::move(commit);
  uploader->pieces = std::move(pieces);
  uploader->done = std::move(done);
  uploader->id = sender.draw() | 1;
  uploader->send_next();
}

}  // namespace kahuna::txn
