// The reads and buffered writes of one interactive transaction. Each read is compared with the keys
// as they were at its beginning, and with its own writes.
#pragma once

#include "sim/models/key_model.h"

namespace kahuna::sim {

class AttemptModel {
 public:
  struct Write {
    std::optional<std::string> value;  // none: a deletion
    std::optional<Duration> ttl;
    bool keeps_value = false, keeps_ttl = false, keeps_lease = false;
  };

  // `model` outlives it.
  AttemptModel(ModelTest& test, KeyModel& model, const client::TransactionOptions& options);

  // Each draws one call.
  void read();
  void write();

  client::Transaction& txn() { return txn_; }
  const std::map<std::string, Write>& writes() const { return writes_; }
  // The keys on which its results depend, with the absent keys of scanned ranges.
  const std::set<std::string>& reads() const { return reads_; }
  // Also true behind the limit of a scan.
  bool may_have_read(const std::string& name) const;
  // Another has written the key since the transaction began.
  bool has_changed(const std::string& name) const;

 private:
  const std::string& draw_key();
  void get(const std::string& name);
  void look_all();
  void scan();
  void expect_stored(const std::string& name, const client::Value& value);
  void expect_lifetime(const std::string& name, Duration ttl, uint64_t lease, const Write& own);

  ModelTest& test_;
  KeyModel& model_;
  const KeyModel::Keys stored_;
  const bool names_bucket_;
  client::Transaction txn_;
  std::map<std::string, Write> writes_;
  std::set<std::string> reads_, scanned_;
};

}  // namespace kahuna::sim
