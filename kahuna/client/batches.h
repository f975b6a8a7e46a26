// Writes many keys with few log entries: one commit for up to 1,024 keys of one partition.
//
//   BW1 each write takes effect or not by its own condition, as if it were a request of its own. So
//       a batch that is refused or meets a conflict is sent again as single requests;
//   BW2 a batch of unknown outcome is not sent again, and ends the call with kUnknown;
//   BW3 the boundaries of partitions are only a hint: the server coordinates a batch that spans some.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/client/client.h"

namespace kahuna::client {

struct BatchedWrite {
  std::string key, value;
  uint64_t ttl_ms = 0;  // 0: the key does not expire
  bool if_absent = false;
  std::optional<Revision> deletes;  // set: deletes the key if it has this revision
  std::optional<Revision> if_revision = {};
  bool from_redis = false;  // FLUSHDB deletes the key
  // Written in the same commit, if all conditions hold and it meets no conflict. They are not counted,
  // and have no companions of their own.
  std::vector<BatchedWrite> companions = {};
  std::string events = {};  // for the subscribers of Redis (schemas/keys.fbs)
  bool recreates = false;   // with `if_revision`: deletes the key first, so `from_redis` counts
};

// A shared_ptr must own it. `client` outlives its calls.
class BatchWriter : public std::enable_shared_from_this<BatchWriter> {
 public:
  // A caller gathers so much for one call. That about fills a batch for each of 16 partitions.
  static constexpr size_t kGatheredKeys = 15'000, kGatheredBytes = size_t{4} << 20;

  // With the epoch of an importer (partition/format/held_keys.h), every write is part of a commit.
  explicit BatchWriter(Client& client, uint64_t import_epoch = 0)
      : client_(client), import_epoch_(import_epoch) {}

  // The keys are distinct. Returns the number of writes whose condition held. After an error any
  // of them may have happened. Without writes, `done` runs inside the call. One call at a time.
  void write(std::vector<BatchedWrite> writes, Callback<void(Result<uint64_t>)> done);
  // The writes of the last call that have not taken effect.
  std::vector<BatchedWrite> take_refused() { return std::exchange(refused_, {}); }

 private:
  struct Placed {
    std::string position;
    BatchedWrite write;
  };
  struct Batch {
    size_t begin = 0, end = 0;  // in writes_
  };

  void read_boundaries();
  void cut_batches(size_t keys_max);
  void send_more();
  void send_single(size_t index);
  void send_commit(Batch batch);
  void on_reply(Result<uint64_t> written);

  Client& client_;
  const uint64_t import_epoch_;
  std::vector<std::string> boundaries_;  // the positions at which partitions begin, in order
  bool may_survey_ = true;

  // Of the call under way.
  std::vector<Placed> writes_;  // by position
  std::vector<Batch> unsent_;
  std::vector<BatchedWrite> refused_;
  size_t in_flight_ = 0;
  Result<uint64_t> written_ = 0;
  Callback<void(Result<uint64_t>)> done_;
};

}  // namespace kahuna::client
