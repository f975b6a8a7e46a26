// The model of one test's keys and leases, and the steps that compare the cluster with it. Each step
// draws its arguments, makes its calls and updates the model.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kahuna/client/keys.h"
#include "kahuna/client/transactions.h"
#include "kahuna/client/watch.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {

class AttemptModel;

class KeyModel {
 public:
  // One change of a key. A row without an event changes only the time to live.
  struct Row {
    std::optional<client::Event::What> event;
    int64_t revision = -1;
    std::string value;
    Timestamp version;  // 0: no reply has named it
    bool of_transaction = false;

    bool is_alive() const { return !event || *event == client::Event::What::kPut; }
  };
  struct Key {
    bool alive = false;
    std::string value;
    int64_t revision = -1, created_revision = -1;
    Timestamp version, created;  // may be unusable, so compare them by version_of()
    std::optional<ModelTest::Deadline> deadline;
    uint64_t lease = 0;
    Duration ended;  // by the fastest clock, no later than the deletion or expiry
    std::vector<Row> rows;
  };
  using Keys = std::map<std::string, Key>;

  KeyModel(ModelTest& test, bool is_ephemeral);

  const Keys& keys() const { return keys_; }
  const std::string& draw_key();
  std::string draw_value();
  bool is_in_bucket(const std::string& name) const;

  // --- keys.cc ---
  void put(const std::string& name);
  void put() { put(draw_key()); }
  void extend(const std::string& name);
  void extend() { extend(draw_key()); }
  void add();
  void remove(const std::string& name);
  void remove() { remove(draw_key()); }
  void expire();
  void read(const std::string& name);
  void read_all();
  void take_snapshot();
  void read_snapshot();
  void read_history();
  void read_range();
  // Returns the version of the listing.
  Timestamp list();
  void split_or_merge();

  // --- versions.cc ---
  void read_at_a_write();

  // --- leases.cc ---
  void grant_lease();
  void renew_lease();
  void put_under_lease();
  void put_after_a_sweep();
  void show_lease();
  void end_lease();

  // --- scripts.cc ---
  struct ScriptWrite {
    std::optional<std::string> value;  // none: it is deleted
    bool writes_value = false, keeps_lease = false;
    std::optional<Duration> ttl;  // none: its time to live stays
  };
  // Reads a key that the script of `call` has written.
  void read_after_script(const std::string& name, const ScriptWrite& write,
                         ModelTest::Deadline call);

  // --- transactions.cc ---
  void run_plan();
  void run_transaction();
  // Assumes calm, so it must be the last step.
  void write_behind_a_lock();

 private:
  struct Lease {
    bool alive = true;
    ModelTest::Deadline deadline;
  };
  struct Put {
    std::string value;
    std::optional<ModelTest::Deadline> deadline;
    uint64_t lease = 0;
    Timestamp version;
    std::optional<int64_t> revision;  // none: a transaction's reply names none
  };

  const std::string& bucket() const { return test_.name(); }
  bool may_be_forgotten(const Key& key) const;
  // Returns whether the conditions hold, and appends them to `call`.
  bool draw_conditions(const Key& key, client::SetOptions& conditions, std::string& call);
  void expect_unchanged(const Key& key, const client::WriteReply& reply);
  void note_put(const std::string& name, Put put);
  void note_extension(Key& key, std::optional<Duration> ttl, Timestamp version);
  void note_end(Key& key, client::Event::What event, Duration ended, bool of_transaction = false);
  std::optional<client::Found> get(const std::string& name, client::ReadOptions options = {});
  void expect_found(const std::optional<client::Found>& found, const Key& key);
  std::pair<const uint64_t, Lease>& draw_lease();
  void show_lease(uint64_t id);
  client::Condition draw_condition(bool& holds);
  std::vector<client::Step> draw_steps();
  void apply_steps(const std::vector<client::Step>& steps, const client::PlanReply& reply);
  void expect_step_read(const client::PlanReply::Found& found, const Key& key, bool is_own);
  void apply_writes(const AttemptModel& attempt, Timestamp version);
  void expect_unusable(const std::string& name, Timestamp version);

  ModelTest& test_;
  Keys keys_;
  std::map<uint64_t, Lease> leases_;
  uint64_t values_ = 0;
  struct Snapshot {
    Timestamp at;
    Time taken;
    Keys keys;
  };
  std::optional<Snapshot> snapshot_;
};

}  // namespace kahuna::sim
