// This node's view of one keyspace. It batches the requests that the calls of one turn can share.
#pragma once

#include <span>

#include "kahuna/gateway/etcd/hub.h"
#include "kahuna/node/client/keyspaces.h"

namespace kahuna::gateway::etcd {

// A leader answers a waiting read within 2 s.
inline constexpr Duration kPollTimeout = Duration::seconds(3);

class Space {
 public:
  using Done = node::Keyspaces::Done;
  using Shared = Callback<void(const Result<Reply>&)>;
  // `leases` are the caller's part of a served reply.
  using Renewed = Callback<void(const Result<Reply>&, std::span<const keyspace::Lease> leases)>;
  static constexpr Duration kRequestTimeout = node::Keyspaces::kTimeout;

  Space(ServerContext& context, std::string_view its_name)
      : name(its_name), hub(context, *this), context_(context) {}

  // As node::Keyspaces::send().
  void submit(Request operation, Done done, Duration timeout = kRequestTimeout);
  // One page of a range. `is_local`: from this node's replica, which need not exist.
  void read_page(Request range, bool is_local, Done done);
  // From the leader if it answers at once, and else from this node's replica.
  void read_serializable(Request range, Done done, std::shared_ptr<MemoryCharge> charge,
                         size_t pairs_bytes_max = 0);
  // Reads the status. The keyspace "default" is created if it is missing.
  void read_status(Done done, Duration timeout = kRequestTimeout);
  // Likewise, with one request at the end of the turn.
  void read_status_batched(Shared done);
  // Up to keyspace::kRenewalsMax leases.
  void renew(std::span<const int64_t> leases, Renewed done);

  // Learns from any reply of this keyspace.
  void note(const Result<Reply>& reply);
  const keyspace::Status& known() const { return known_; }
  // In bytes; 0: it has none.
  uint64_t quota() const;
  // By known().
  bool is_full() const { return quota() > 0 && uint64_t(known_.bytes) >= quota(); }
  // Also if known() is too old to tell, since other loops and nodes write too.
  bool may_be_full() const;
  // No leader has answered for longer than an election takes.
  bool is_leaderless() const;
  // ... for so long that another node probably serves a stream better.
  bool is_cut_off() const;
  // Starts probing, if this node knows of no leader.
  void suspect();
  PartitionId partition() const;
  // Clients compare terms within one cluster id, and a restored or recreated keyspace may have a lower term.
  uint64_t cluster_id() const;
  // A message with the header alone.
  std::string header(int64_t revision) const;

  const std::string name;
  Hub hub;

 private:
  struct Renewals {
    std::vector<int64_t> leases;
    std::vector<std::pair<size_t, Renewed>> callers;  // each with its number of leases
  };
  void read_status_until(Time deadline, Done done);
  void send_renewals(Renewals renewals, Time deadline);
  void note_silence();
  void probe();

  ServerContext& context_;
  keyspace::Status known_;
  Time known_at_;
  std::vector<Shared> status_waiters_;
  std::vector<Renewals> renewals_;
  std::optional<Time> silent_since_;
  bool is_probing_ = false, has_set_history_ = false;
};

}  // namespace kahuna::gateway::etcd
