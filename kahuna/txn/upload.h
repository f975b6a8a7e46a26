// Sends a commit that is too large for one request: its pieces go to the anchor's leader by
// `txn-stage`, and the `commit` then names them (kahuna/node/transactions/uploads.h).
#pragma once

#include <functional>
#include <string>

#include "kahuna/txn/limits.h"
#include "kahuna/txn/request_sender.h"

namespace kahuna::txn {

struct Upload;  // schemas/txn.fbs

// Counts reads, writes, conditions and steps. `bytes` is at least their encoded size.
struct CommitSize {
  static constexpr size_t kItemBytes = 96, kPieceItemsMax = 1024, kPieceBytesMax = 256 << 10;
  size_t items = 0, bytes = 0;
  size_t ephemeral_bytes = 0;  // beside these; no piece carries them

  void add(size_t its_bytes) {
    ++items;
    bytes += its_bytes + kItemBytes;
  }
  bool is_large() const { return items > kEntryKeysMax || bytes > kEntryBytesMax; }
  // Adds the item, unless it belongs into the next piece.
  bool add_to_piece(size_t its_bytes);
};

struct CommitPieces {
  CommitSize size;
  size_t writes = 0;
  // Each returns a txn::Transaction. next(): empty after the last piece.
  std::function<std::string(const Upload&)> next;
  // Null: the whole transaction, for ephemeral keys.
  std::function<std::string(const Upload*)> commit;
};

// `commit` has no body yet. `sender` outlives the call of `done`.
void send_pieces(RequestSender& sender, Request commit, CommitPieces pieces,
                 Callback<void(Result<Reply>)> done);

}  // namespace kahuna::txn
