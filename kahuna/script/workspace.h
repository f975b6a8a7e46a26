// A script's view of the keys: the Store, overlaid with the script's own writes. It changes nothing
// itself: the script's runner applies the writes at the end.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/script/machine.h"

namespace kahuna::script {

class Store {
 public:
  struct Seen {
    bool exists = false;
    std::string value;
    int64_t revision = -1;  // of a deleted key, too
    int64_t expires_ms = 0;
    int64_t modified_ms = 0;
    bool is_expired = false;  // of an absent key: no condition holds for its revision
  };
  struct Listed {
    std::string key;
    Seen seen;
  };
  // The time of a read; empty: that of the transaction.
  struct Past {
    std::optional<int64_t> revision;
    int64_t as_of_ms = 0;
    bool only_keys = false;  // of a list: its values may be left out
    size_t limit = 0;        // of a bucket: the keys after so many may be left out; 0: none
  };

  virtual ~Store() = default;
  virtual Result<Seen> read(bool ephemeral, const std::string& key, const Past& past) = 0;
  // In the order of their keys, at most `bytes` of keys and values.
  virtual Result<std::vector<Listed>> bucket(bool ephemeral, const std::string& bucket,
                                             const Past& past, size_t bytes) = 0;
  virtual Result<std::vector<Listed>> prefix(bool ephemeral, const std::string& prefix,
                                             const Past& past, size_t bytes) = 0;
  // Whether the script may use a key that it has computed.
  virtual Result<> check_key(const Command& /*command*/, const std::string& /*key*/) { return {}; }
  // Whether the bytes that a read has found are a value. Those of a Redis collection are not.
  virtual Result<> check_value(std::string_view /*key*/, std::string_view /*value*/) { return {}; }
  virtual Result<int64_t> next(const std::string& sequence) = 0;
  virtual Result<> require(const std::string& lock, int64_t token) = 0;
  virtual Result<> sleep(int64_t ms) = 0;
  virtual Result<> pause(Duration work) = 0;
  virtual void set_time(RunContext& around) = 0;
};

inline constexpr size_t kKeyBytesMax = size_t{8} << 10;
inline constexpr size_t kValueBytesMax = size_t{1} << 20;

class Workspace final : public Commands {
 public:
  // A nonzero `snapshot_ms` is the time of all reads, and forbids writes. Both references outlive
  // it.
  Workspace(Store& store, Memory& memory, int64_t snapshot_ms = 0)
      : store_(store), memory_(memory), snapshot_ms_(snapshot_ms) {}
  ~Workspace() override { memory_.give(bytes_held_ + bytes_listed_); }
  Workspace(const Workspace&) = delete;

  Result<Outcome> carry_out(const Command& command, const std::string& key,
                            std::span<const Value> values) override;
  Result<> sleep(int64_t ms) override { return store_.sleep(ms); }
  Result<> pause(Duration work) override { return store_.pause(work); }
  void set_time(RunContext& around) override {
    store_.set_time(around);
    now_ms_ = around.now_ms;
  }

  struct Write {
    enum class What : uint8_t {
      kPut,
      kReplace,  // the expiry stays
      kExtend,   // only the expiry changes
      kDelete,
      kTake  // of a sequence's record; the value is a count. Only a Store makes it
    };
    What what = What::kPut;
    bool ephemeral = false;
    std::string key, value;
    int64_t ttl_ms = 0;        // 0: it does not expire
    bool keeps_lease = false;  // a kPut that stands for `add` and `extend`
  };
  // By key.
  std::vector<Write> writes() const;
  // The same with pauses. It empties the workspace.
  Result<std::vector<Write>> take_writes();
  // Of the single keys that the script has read or written.
  size_t keys() const { return entries_.size(); }
  size_t bytes() const { return bytes_held_; }
  // Fills in the revision of a key that the last command set without reading it.
  Result<> complete(Outcome& outcome);

 private:
  using Name = std::pair<bool, std::string>;  // ephemeral, key
  struct Entry {
    std::optional<Store::Seen> before;
    bool written = false;
    bool exists = false;               // this and the next fields: once it is written
    std::optional<std::string> value;  // none: as before
    std::optional<int64_t> ttl_ms;     // none: as before
    bool leaves_lease = false;
  };

  // A key as the script sees it now. The value stays until the next write.
  struct View {
    bool exists = false;
    std::string_view value;
    int64_t revision = -1;
    int64_t expires_ms = 0;
    int64_t modified_ms = 0;
    bool is_expired = false;
  };
  static View view_of(const Store::Seen& seen);
  static Item item_of(const std::string& key, const View& seen, bool with_value);

  static void add_write(const Name& name, Entry entry, std::vector<Write>& writes);
  // Pauses now and then in a loop over many keys.
  Result<> pace(size_t done);

  Entry& entry_of(const Name& name);
  Result<Store::Seen*> before(const Name& name);
  Result<View> look(const Name& name);
  void write(Entry& entry, std::string value);
  Result<Outcome> get(const Command& command, const std::string& key,
                      std::span<const Value> values);
  Result<Outcome> set(const Command& command, const std::string& key,
                      std::span<const Value> values);
  Result<Outcome> add(const Command& command, const std::string& key,
                      std::span<const Value> values);
  Result<Outcome> remove(const Command& command, const std::string& key);
  Result<Outcome> extend(const Command& command, const std::string& key,
                         std::span<const Value> values);
  Result<Outcome> list(const Command& command, const std::string& key,
                       std::span<const Value> values);
  Result<Store::Past> past(const Command& command, std::span<const Value> values) const;

  Store& store_;
  Memory& memory_;
  const int64_t snapshot_ms_;
  int64_t now_ms_ = 0;
  // Counts the bytes of reads and of pending writes.
  void hold(size_t bytes) {
    bytes_held_ += bytes;
    memory_.take(bytes);
  }
  void let_go(size_t bytes) {
    bytes_held_ -= bytes;
    memory_.give(bytes);
  }

  size_t bytes_held_ = 0, bytes_listed_ = 0;  // the latter by the last list
  std::map<Name, Entry> entries_;
  Name last_set_;
  size_t deleted_keys_ = 0;
  // The last list of current persistent keys, without their values. Their deletion needs no read.
  std::vector<Store::Listed> listed_;
};

// The text that is stored for a value. Errors: it is a list, or too large.
Result<std::string> stored_text(const Value& value);
// Of `ex` and `extend`: in milliseconds. Below 0: the outcome is kInvalidInput.
Result<int64_t> ttl_of(const Value& value, std::string_view command);

}  // namespace kahuna::script
