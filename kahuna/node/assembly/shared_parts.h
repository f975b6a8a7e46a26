// The state that all event loops of a node share. It outlives their parts.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "kahuna/node/admission/sparse_clients.h"
#include "kahuna/node/api/agreed_clock.h"
#include "kahuna/node/api/clients/user_limits.h"
#include "kahuna/node/api/freshness.h"
#include "kahuna/node/api/high_water.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/node/api/request.h"
#include "kahuna/node/loops/shard_batches.h"
#include "kahuna/node/scripting/program_cache.h"
#include "kahuna/node/transport/arrivals.h"

namespace kahuna::node {

// A charge on a sum of bytes, which any loop may return.
class TransitCharge {
 public:
  TransitCharge() = default;
  TransitCharge(TransitCharge&& other) noexcept
      : totals_(std::move(other.totals_)), bytes_(std::exchange(other.bytes_, 0)) {}
  TransitCharge(const TransitCharge&) = delete;
  TransitCharge& operator=(const TransitCharge&) = delete;
  TransitCharge& operator=(TransitCharge&&) = delete;
  ~TransitCharge() { release(bytes_); }

  void add(const std::shared_ptr<MemoryBudget::Totals>& totals, size_t bytes) {
    if (bytes == 0) return;
    if (!totals_) totals_ = totals;
    totals_->used += bytes;
    bytes_ += bytes;
  }
  void release(size_t bytes) {
    if (bytes == 0) return;
    totals_->used -= bytes;
    bytes_ -= bytes;
  }

 private:
  std::shared_ptr<MemoryBudget::Totals> totals_;
  size_t bytes_ = 0;
};

// One turn's traffic from one loop to another. The receiver owns all of it.
struct SiblingBatch {
  struct Sent {
    NodeId via;
    Token token = 0;
    Request request;
    const void* client = nullptr;  // only compared with that of the request before
  };
  size_t from = 0;
  std::vector<Sent> requests;
  std::vector<std::pair<Token, Response>> responses;
  size_t request_bytes = 0, response_bytes = 0;  // of keys and values
  TransitCharge response_charge;                 // SIB3
  PeerFrames frames;                             // verified
};

// The entry to one loop for the others, which only post tasks that hold it. Its loop sets the functions, and
// empties them when their targets end.
struct LoopEntry {
  std::function<void(SiblingBatch&)> receive;
  // A new connection to the frontend with that place in Options::fronts. `full` loops had no room for it.
  std::function<void(size_t frontend, uint16_t port, std::unique_ptr<Stream>, size_t full)> accept;
  std::function<void(std::unique_ptr<Stream>, Arrivals::HandshakeResult)> adopt;

  // For Outlet.
  void take(SiblingBatch batch) const {
    if (receive) receive(batch);
  }
};

struct SharedParts {
  explicit SharedParts(size_t loops) {
    while (entries.size() < loops) entries.push_back(std::make_shared<LoopEntry>());
  }

  // Arrivals::OtherLoops::move.
  void move_arrival(size_t loop, std::unique_ptr<Stream> stream,
                    Arrivals::HandshakeResult state) const {
    move_stream(std::move(stream), loop,
                [entry = entries[loop], state = std::move(state)](
                    Host&, std::unique_ptr<Stream> moved) mutable {
                  if (entry->adopt) entry->adopt(std::move(moved), std::move(state));
                });
  }

  HighWater high_water;
  std::shared_ptr<AgreedClock::Offset> clock_offset =
      std::make_shared<AgreedClock::Offset>(AgreedClock::kNoOffset);
  std::shared_ptr<Freshness> freshness = std::make_shared<Freshness>();
  std::shared_ptr<MemoryBudget::Totals> memory = std::make_shared<MemoryBudget::Totals>();
  std::shared_ptr<ProgramCache> programs = std::make_shared<ProgramCache>();
  std::shared_ptr<SharedQuotas> quotas = std::make_shared<SharedQuotas>();
  std::shared_ptr<UserStates> users = std::make_shared<UserStates>();
  std::shared_ptr<SparseClients> sparse_clients = std::make_shared<SparseClients>();
  std::shared_ptr<SlowLog> slow_log = std::make_shared<SlowLog>();
  std::vector<std::shared_ptr<LoopEntry>> entries;  // by loop
};

}  // namespace kahuna::node
