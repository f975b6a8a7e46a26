// The Database (database.h) of one transaction attempt. It caches reads and buffers writes.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/cluster/attempt_progress.h"
#include "kahuna/gateway/redis/cluster/counters.h"
#include "kahuna/gateway/redis/cluster/reconnaissance.h"
#include "kahuna/gateway/redis/cluster/txn_events.h"
#include "kahuna/gateway/redis/cluster/unit.h"
#include "kahuna/gateway/redis/commands/database.h"
#include "kahuna/gateway/redis/protocol/reply.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/txn/attempt.h"
#include "runtime/memory_budget.h"
#include "runtime/pacer.h"
#include "runtime/random.h"

namespace kahuna::gateway::redis {

class Cluster;

// The keys as the commands of one attempt see and change them. Their writes are sent at the end.
// Its keys have the prefixes of their databases.
class TxnDatabase final : public Database {
 public:
  // `sender` is the attempt's. Written values and replies are added to `charge`.
  TxnDatabase(Suspend s, Cluster& cluster, txn::RequestSender& sender, txn::Attempt& attempt,
              MemoryCharge& charge, AttemptProgress progress)
      : s_(s),
        cluster_(cluster),
        sender_(sender),
        attempt_(attempt),
        charge_(charge),
        progress_(std::move(progress)) {}

  using Names = std::set<std::string, std::less<>>;
  // Reads them together, so that lookup() need not wait for each. Without `keeps_values`, that
  // holds only for peek() and for short values.
  Result<> fetch(const Names& keys, bool keeps_values = true);

  // A run executes all commands of the attempt, and may be void (reconnaissance.h). Without
  // begin_run() every read waits.
  void begin_run(size_t commands);
  void begin_command();
  bool is_void() const { return reconnaissance_.is_void(); }
  // The void run should begin no further command.
  bool has_skipped_enough() const { return reconnaissance_.is_full(); }
  // After a void run: discards its writes, and fetches what it has skipped. If that fails, the
  // later runs skip nothing, so only a key that a command needs can fail it.
  void rewind();

  // Before the first read. The written keys are held, and keys that are not held read as absent.
  void hold_keys() { holds_keys_ = true; }
  // The reads of the command count as hits and misses.
  void count_lookups(bool counts) { counts_lookups_ = counts; }
  const Lookups& lookups() const { return lookups_; }

  AttemptProgress& progress() { return progress_; }
  // It has failed because its deadline is fixed.
  bool needs_more_time() const { return needs_more_time_; }
  // Makes it so, and returns the error that ends the attempt.
  Error ask_for_more_time();
  // Of a key that was fetched. None: this transaction has written it.
  std::optional<KeyState> state_of(std::string_view key) const;
  // Whether FLUSHDB deletes the key in database 0, after lookup().
  bool is_flushable(std::string_view key) const;

  struct Change {
    std::string_view name;
    bool existed = false, exists = false;
    bool is_created = false;  // also after a removal
    std::optional<int64_t> ttl_before_ms, ttl_ms;
  };
  // The written keys that a listing of the prefix may show, ascending. Valid until the run ends.
  Result<std::vector<Change>> changes(std::string_view prefix);
  // The attempt, for a listing. An error: it must begin again, alone and with a snapshot. A listing
  // needs all partitions, and so would expose the other units of a batch to any outage.
  Result<txn::Attempt*> attempt_to_list();
  void set_has_snapshot(bool has_snapshot) { has_snapshot_ = has_snapshot; }
  bool needs_snapshot() const { return needs_snapshot_; }
  // The attempt has read a state that no longer holds.
  bool is_overtaken() const { return is_overtaken_ || attempt_.is_overtaken(); }
  // A commit validates so many revisions at most. An attempt that reads more needs a snapshot.
  static constexpr size_t kReadsWithoutSnapshotMax = 2048;
  size_t reads() const { return reads_; }
  // Counts the calls that write.
  size_t writes() const { return writes_; }
  MemoryCharge& charge() { return charge_; }
  // The size of the last reply that has found no room.
  size_t refused_bytes() const { return refused_bytes_; }
  TxnEvents& events() { return events_; }

  Result<Seen> lookup(std::string_view key) override { return read(key, true); }
  Result<Seen> peek(std::string_view key) override { return read(key, false); }
  Result<> prefetch(std::span<const std::string> keys) override;
  Result<> reserve(size_t bytes) override;
  void put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) override;
  void replace(std::string_view key, std::string_view value) override;
  void expire(std::string_view key, std::optional<int64_t> ttl_ms) override;
  void remove(std::string_view key) override;
  void notify(std::string_view key, std::string_view event) override {
    events_.on_event(key, event);
  }

  Result<std::string_view> read_page(std::string_view key, collections::PageId id) override {
    return read_child(key, id, {});
  }
  Result<std::string_view> read_child(std::string_view key, collections::PageId id,
                                      const collections::Siblings& siblings) override;
  void write_page(std::string_view key, collections::PageId id, std::string bytes) override;
  void remove_page(std::string_view key, collections::PageId id) override;
  bool has_joined_strings() const override { return true; }
  bool holds_keys() const override { return holds_keys_; }
  std::vector<std::string> replaced_keys() const override;
  int64_t now_ms() override;
  uint64_t random() override;
  Result<> spend(Duration work) override;
  Duration work() const { return pacer_.done() - run_.earlier_work; }

  // After each unit, for its writes alone. kTooLarge: they add to a full prefix.
  Result<> admit_by_quotas();
  // After each command. An error: the memory budget has no room for it.
  Result<> charge_for(const Reply& reply);
  // After a script's command, whose reply is gone. Returns the bytes.
  size_t release_reserved();
  // Passes the buffered writes to the attempt. kTooLarge: with so many other bytes, they exceed a limit.
  // Afterwards the written values are gone.
  Result<> finish(size_t other_bytes);
  // Frees its keys without a stall of the loop.
  void clear();

 private:
  static constexpr Duration kSlotWork = Duration::nanos(500);
  static constexpr size_t kReplyCopies = 2;  // the reply, and its text in the protocol

  struct Found {
    Seen seen;
    KeyState state;
    bool flushable = false;
    bool lacks_value = false;    // of a string
    bool is_guess = false;       // its read was skipped
    bool loses_ttl = false;      // a write must not keep its stored time to live
    bool is_of_clients = false;  // an import reads it as absent
    bool has_expired_fields = false;
  };
  struct Page {
    std::optional<std::string> stored, written;  // empty: there is no such page
    bool is_unused = false;                      // read ahead, and not needed so far
  };
  struct Slot {
    std::optional<Found> found;        // the key as the cluster has it
    std::optional<std::string> value;  // written
    std::optional<int64_t> ttl_ms;     // likewise, if sets_expiry
    bool sets_expiry = false, removes = false, leaves_lease = false;
    bool was_removed = false;                  // also if a later write has created it again
    std::optional<std::string> removed_value;  // written, and then removed
    std::map<collections::PageId, Page> pages;
    size_t pages_unused = 0, pages_used = 0;  // of those that were read ahead
    size_t largest_page = 1;                  // bytes
    bool has_written_pages = false;
    std::optional<collections::PageId> skipped_page;

    void forget_writes();
    bool is_whole() const { return removes || (value && sets_expiry); }
    bool is_written() const { return removes || value || sets_expiry; }
  };
  struct Run {
    size_t charge = 0, read_charge = 0;  // at its start
    Duration earlier_work;
    uint64_t commands = 0;
    std::optional<RandomStream> random;  // of the present command
  };
  using PageNames = std::vector<std::pair<std::string, collections::PageId>>;

  // Whether a read of the key alone costs much more than its share of many reads.
  bool is_worth_skipping(std::string_view key) const;
  // Of a key that was not read. True: its slot has a guess.
  bool skips(std::string_view key);
  bool skips(std::string_view key, collections::PageId id);
  static Error end_of_void_command();
  size_t read_charge() const { return (kReplyCopies * bytes_) + page_charge_ + key_charge_; }
  void count_read(std::string_view key);

  Result<> fetch_at_once(const std::vector<std::string_view>& keys, bool keeps_values);
  Result<Seen> read(std::string_view key, bool needs_value);
  Result<> take_for_reply(size_t bytes);
  std::shared_ptr<const node::Quotas> full_quotas() const;
  void note_for_quotas(std::string_view key, const Slot& slot);
  bool only_drains() const;
  Result<> check_size(size_t keys, size_t bytes, size_t entry_bytes, bool needs_pieces);
  Result<> note_found(std::string_view key, txn::Attempt::Seen&& seen, bool keeps_value);
  Slot& slot_of(std::string_view key);
  Slot& slot_to_write(std::string_view key);
  // txn_expiry.cc
  void translate_found(std::string_view key, Found& found);
  Result<> record_expiry(std::string_view key, const Found& found);
  void translate_written(std::string_view key, Slot& slot);

  void write_value(std::string_view key, const Slot& slot);
  // Passes on the write that the slot's last one must not cancel. Returns its size; 0: none.
  size_t write_earlier(std::string_view key, Slot& slot);
  void set_value(Slot& slot, std::string_view value);
  // The page, and the siblings that are worth the same round trip.
  std::vector<collections::PageId> pages_to_fetch(std::string_view key, collections::PageId id,
                                                  const collections::Siblings& siblings);
  // Returns the first one, and keeps the others for later reads.
  Result<std::string_view> fetch_pages(std::string_view key,
                                       const std::vector<collections::PageId>& ids);
  // Of several keys. It stops at the limit of kept pages.
  Result<> fetch_pages(const PageNames& names);
  std::vector<Result<txn::Reply>> request_pages(std::span<const PageNames::value_type> names);
  void count_page(Slot& slot, size_t bytes);
  std::string_view keep_page(Slot& slot, collections::PageId id, std::string bytes);
  void forget_read_pages();
  // Returns their number, and adds their names and contents to `bytes`.
  size_t finish_pages(const std::string& key, Slot& slot, size_t& bytes);

  Suspend s_;
  Pacer pacer_{s_};
  Cluster& cluster_;
  txn::RequestSender& sender_;
  txn::Attempt& attempt_;
  MemoryCharge& charge_;
  AttemptProgress progress_;
  Reconnaissance reconnaissance_;
  Run run_;
  std::optional<uint64_t> seed_;  // of random()
  Time renews_at_;                // its automatic locks
  bool has_read_ = false;         // since their last renewal
  size_t admitted_ = 0;           // the charge when the budget was last asked
  size_t page_charge_ = 0;        // for pages that were read
  size_t key_charge_ = 0;         // for the slots of read keys
  size_t reserved_ = 0;           // by the command that runs
  std::map<std::string, Slot, std::less<>> slots_;
  // The keys written since admit_by_quotas(), with the values that earlier units had left.
  std::map<std::string, std::optional<std::string>, std::less<>> unadmitted_;
  std::shared_ptr<const node::Quotas> quotas_ = full_quotas();  // null: no prefix is full
  TxnEvents events_;
  size_t bytes_ = 0, dropped_bytes_ = 0;  // read
  size_t page_bytes_ = 0;                 // read since forget_read_pages()
  size_t reads_ = 0, writes_ = 0, refused_bytes_ = 0;
  int64_t now_ms_ = 0;  // 0: no command has needed it
  Lookups lookups_;
  bool is_overtaken_ = false, needs_more_time_ = false;
  bool holds_keys_ = false, counts_lookups_ = false;
  bool has_snapshot_ = false, needs_snapshot_ = false;
};

// One numbered database of another Database.
class NumberedDatabase final : public Database {
 public:
  NumberedDatabase(Database& all, int number) : all_(all), number_(number) {}

  Database& all() override { return all_; }
  int number() const override { return number_; }
  Result<Seen> lookup(std::string_view key) override { return all_.lookup(name(key)); }
  Result<Seen> peek(std::string_view key) override { return all_.peek(name(key)); }
  Result<> prefetch(std::span<const std::string> keys) override;
  Result<> reserve(size_t bytes) override { return all_.reserve(bytes); }
  void put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) override {
    all_.put(name(key), value, ttl_ms);
  }
  void replace(std::string_view key, std::string_view value) override {
    all_.replace(name(key), value);
  }
  void expire(std::string_view key, std::optional<int64_t> ttl_ms) override {
    all_.expire(name(key), ttl_ms);
  }
  void remove(std::string_view key) override { all_.remove(name(key)); }
  void notify(std::string_view key, std::string_view event) override {
    all_.notify(name(key), event);
  }
  Result<std::string_view> read_page(std::string_view key, collections::PageId id) override {
    return all_.read_page(name(key), id);
  }
  Result<std::string_view> read_child(std::string_view key, collections::PageId id,
                                      const collections::Siblings& siblings) override {
    return all_.read_child(name(key), id, siblings);
  }
  void write_page(std::string_view key, collections::PageId id, std::string bytes) override {
    all_.write_page(name(key), id, std::move(bytes));
  }
  void remove_page(std::string_view key, collections::PageId id) override {
    all_.remove_page(name(key), id);
  }
  bool has_large_values() const override { return all_.has_large_values(); }
  bool has_joined_strings() const override { return all_.has_joined_strings(); }
  bool holds_keys() const override { return all_.holds_keys(); }
  int64_t now_ms() override { return all_.now_ms(); }
  uint64_t random() override { return all_.random(); }
  Result<> spend(Duration work) override { return all_.spend(work); }

 private:
  std::string name(std::string_view key) const;

  Database& all_;
  const int number_;
};

// Records the keys that a command reads. Every key reads as absent, and writes are dropped.
class KeyRecorder : public Database {
 public:
  Result<Seen> lookup(std::string_view key) override {
    keys.emplace(key);
    return Seen();
  }
  void put(std::string_view, std::string_view, std::optional<int64_t>) override {}
  void replace(std::string_view, std::string_view) override {}
  void expire(std::string_view, std::optional<int64_t>) override {}
  void remove(std::string_view) override {}
  Result<std::string_view> read_page(std::string_view, collections::PageId) override {
    needs_transaction = true;
    return fail(ErrorCode::kInvalid, "the command needs a transaction");
  }
  void write_page(std::string_view, collections::PageId, std::string) override {}
  void remove_page(std::string_view, collections::PageId) override {}
  bool has_large_values() const override { return false; }  // spares the copies
  uint64_t random() override { return 0; }

  TxnDatabase::Names keys;
  bool needs_transaction = false;
};

// Adds the keys that the job will read, as far as they are known before it runs.
void add_keys_read(const Job& job, TxnDatabase::Names& keys, Pacer* pacer = nullptr);

}  // namespace kahuna::gateway::redis
