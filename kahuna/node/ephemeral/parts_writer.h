// Encodes an ephemeral store for the next leader, a little in each step. The store serves no request
// and expires nothing meanwhile, but it may evict.
//
// The parts are slices of one stream: the store's last index (u64), then rows as in a WriteBatch. A
// later row replaces an equal one. The rows come in this order:
//
//   1. an empty table of forgotten names, which stands for an incomplete table;
//   2. a state row that is right if all else is lost: it has forgotten all revisions and replies.
//      A store that has followed a loss adds its floor (EPH7 of ephemeral.h);
//   3. the held locks;
//   4. the intents and their keys;
//   5. the other keys from the most recently used, and then their older revisions;
//   6. the stored replies;
//   7. the true state row, and the true table of forgotten names.
//
//   PTW1 each prefix that has all held locks is a store in which no revision goes back and no
//        request runs twice. Release 0.5.0 reads the same stream, and opens such a prefix too;
//   PTW2 the keys and the replies each have a limit in encoded bytes. Locks and intents have none;
//   PTW3 the store keeps the keys that are left out, so a failed hand-over loses nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/engine/engine.h"
#include "kahuna/node/ephemeral/memory.h"

namespace kahuna::node {

// No engine::RowKind is one of these bytes.
inline constexpr std::string_view kForgottenNamesRow = "\xf0", kLostBelowRow = "\xf1";

struct PartsLimits {
  size_t part_bytes = size_t{128} << 10;
  size_t key_bytes = size_t{16} << 20;
  size_t reply_bytes = size_t{8} << 20;  // without long replies, which the store itself limits
};

class PartsWriter {
 public:
  // All of it outlives the last step.
  struct Store {
    engine::Engine& engine;
    const partition::StateMachine& state;
    KeyUses& uses;
    partition::ForgottenNames& forgotten;
    std::function<void()> save;
    Watermark lost_below;
  };
  struct Part {
    std::string bytes;
    bool is_usable = false;  // a successor may open the parts up to this one
  };

  PartsWriter(Store store, PartsLimits limits);

  // One step. None: the next part needs more steps.
  std::optional<Part> next();
  bool is_done() const { return stage_ == Stage::kDone && taken_ == buffer_.size(); }
  size_t keys_left_out() const { return keys_left_out_; }

 private:
  enum class Stage : uint8_t {
    kLocks,
    kIntents,
    kKeys,
    kRevisions,
    kLongReplies,
    kReplies,
    kEnd,
    kDone
  };

  void enter(Stage stage);
  // Each of these adds about one row. False: its stage has ended.
  bool advance();
  bool add_lock();
  bool add_intent();
  bool add_key();
  bool add_revisions();
  bool add_reply_row();
  void add_end();

  void add_newest_row(std::string_view position);
  // Copies the first row from `cursor_` on that lies before the rows of that kind.
  bool add_row_before(engine::RowKind end);
  bool read_first(const engine::Engine::Scan& scan);
  void add_state_row(Revision first_revision, Watermark floor);
  size_t added_bytes() const { return buffer_.size() - taken_ + rows_.size_bytes(); }

  const Store store_;
  PartsLimits left_;  // `key_bytes` and `reply_bytes` count down
  Stage stage_ = Stage::kLocks;
  KeyUses::List::const_iterator next_lock_;
  std::string cursor_, row_, value_;
  engine::WriteBatch rows_;  // of this step
  std::string buffer_;       // of earlier steps
  size_t taken_ = 0;         // of `buffer_`
  bool has_sent_locks_ = false;
  size_t keys_left_out_ = 0;
  Revision first_revision_{0};  // above those that are left out
  Watermark floor_;             // the stamp of the newest reply that is left out
};

}  // namespace kahuna::node
