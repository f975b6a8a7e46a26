// Counts the bytes of the ephemeral stores of one loop, and chooses the keys to evict.
//
//   EPM1 a key counts with all its stored revisions;
//   EPM2 the stores share a limit. The least recently used key of all stores goes first, and no key
//        goes once the rest fits;
//   EPM3 a held lock is never evicted, and neither is a key with an intent;
//   EPM4 replaced and evicted values leave the memory at the next save. The stores together keep at
//        most about a sixteenth of the limit of them.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/forgotten_names.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::node {

class KeyUses;

class EphemeralMemory {
 public:
  // The stores cache their heads in `heads`, if it is given.
  explicit EphemeralMemory(size_t bytes_max, std::shared_ptr<partition::HeadPool> heads = {})
      : heads(std::move(heads)), bytes_max_(bytes_max) {}

  const std::shared_ptr<partition::HeadPool> heads;

  // Counts the present size of a table of forgotten names. make_room() may discard the table.
  void account(partition::ForgottenNames& names);
  // The intents of one store have changed their size.
  void account_intents(size_t before, size_t now) { bytes_ += now - before; }

  void set_limit(size_t bytes_max) { bytes_max_ = bytes_max; }
  bool is_full() const { return bytes_ > bytes_max_; }
  bool is_full_of_locks() const { return lock_bytes_ > bytes_max_; }
  // Evicts until the memory is not full, or for one step. False: it is full, and no key can go.
  bool make_room();
  size_t bytes() const { return bytes_; }
  uint64_t dropped() const { return dropped_; }
  size_t unsaved_bytes_max() const;  // of each store (EPM4)

 private:
  friend class KeyUses;
  using Stores = std::multimap<uint64_t, KeyUses*>;
  struct Table {
    partition::ForgottenNames* names;
    size_t bytes;
  };
  void discard_tables();
  // The store of the least recently used key; null: no key was last used at or before `tick`.
  KeyUses* least_recent(uint64_t tick);

  size_t bytes_max_;
  Stores stores_;              // by a tick that is not later than the store's oldest use
  std::vector<Table> tables_;  // those that take memory
  uint64_t tick_ = 0;          // counts the uses
  size_t bytes_ = 0, lock_bytes_ = 0;
  uint64_t dropped_ = 0;  // keys, since the start
};

// The keys, tombstones and locks of one store, with their sizes and their order of use.
class KeyUses {
 public:
  static constexpr uint32_t kRevisions = 4;  // kept of each key

  struct Use {
    std::string position;
    uint64_t tick = 0;
    Revision revision;
    // The bytes of each stored value, plus 1. The newest comes first, and 0 stands for no row.
    std::array<uint32_t, kRevisions> rows = {};
    uint32_t saves = 0;  // of the store, before the last write
    bool is_alive = false, is_held = false;

    bool has_older_rows() const { return is_alive && rows[1] != 0; }
    size_t bytes() const;
  };
  using List = std::list<Use>;
  // Forgets the keys at these positions, unless they have an intent.
  using Evict = std::function<void(const std::vector<std::string>& positions)>;

  KeyUses(EphemeralMemory& memory, Evict evict) : memory_(memory), evict_(std::move(evict)) {}
  ~KeyUses() { detach(); }
  KeyUses(const KeyUses&) = delete;

  // The memory counts and evicts the keys only between these two calls.
  void attach();
  void detach();

  // Before attach(). Keys come from the most recently used one, and their rows from the newest.
  void on_loaded(std::string_view position, const partition::RecordRow& row);
  void on_change(const partition::StateMachine::Changed& change);
  void on_saved();
  // Notes a use. Null: the position is unknown.
  const Use* touch(std::string_view position);
  // After detach(): frees so many entries. True: none is left.
  bool free_some(size_t count);

  // Walks over all but the held locks, from the most recently used. Evictions may come in between.
  void rewind() { cursor_ = keys_.begin(); }
  const Use* next() { return cursor_ == keys_.end() ? nullptr : &*cursor_++; }

  const List& keys() const { return keys_; }
  const List& held_locks() const { return locks_; }
  bool empty() const { return places_.empty(); }
  size_t bytes() const { return bytes_; }
  size_t released_bytes() const { return released_bytes_; }  // since the last save
  Revision highest_revision() const { return highest_revision_; }

 private:
  friend class EphemeralMemory;

  List& list_of(const Use& use) { return use.is_held ? locks_ : keys_; }
  void count(const Use& use, bool adds);
  void move_to_front(List::iterator use, bool is_held);
  // Evicts keys that were last used at or before `tick`, for about `bytes`. Returns their number.
  size_t evict_oldest(size_t bytes, uint64_t tick);

  EphemeralMemory& memory_;
  const Evict evict_;
  List keys_, locks_;  // the most recently used first
  List::iterator cursor_ = keys_.end();
  std::unordered_map<std::string_view, List::iterator> places_;  // by position
  bool is_attached_ = false;
  EphemeralMemory::Stores::iterator place_;  // while it is attached
  size_t bytes_ = 0, lock_bytes_ = 0, released_bytes_ = 0;
  uint32_t saves_ = 0;
  Revision highest_revision_{-1};
};

}  // namespace kahuna::node
