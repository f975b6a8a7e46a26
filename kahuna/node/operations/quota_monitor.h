// Publishes the quotas of this node's replica of meta to its loops. On the leader of meta it also
// measures them, evicts keys (eviction_plan.h), and records which of them are full.
//
//   QTA1 a prefix that does not evict is full while its last measured bytes reach its quota. Writes
//        that were admitted before a node has learnt that may pass the quota;
//   QTA2 a prefix keeps its mark while it cannot be measured;
//   QTA3 a cluster without quotas sends no request;
//   QTA4 a keyspace enforces its own quota, so its mark is only shown;
//   QTA5 a prefix with a short retention is behind while its history takes half of the scarce room on
//        this node's disk. So its writers wait for compactions, and do not fill the disk for all.
#pragma once

#include "kahuna/node/api/quotas.h"
#include "kahuna/node/operations/eviction_plan.h"
#include "kahuna/node/operations/prefix_poll.h"
#include "kahuna/node/operations/settings.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::node {

class QuotaMonitor {
 public:
  // As DiskMonitor::scarce_room().
  using ScarceRoom = std::function<std::optional<uint64_t>()>;

  // All outlive it.
  QuotaMonitor(Host& host, Meta& meta, Service& service, Router& router, Settings& settings,
               SharedQuotas& shared, ScarceRoom scarce_room)
      : clock_(*host.clock),
        meta_(meta),
        service_(service),
        router_(router),
        settings_(settings),
        shared_(shared),
        scarce_room_(std::move(scarce_room)),
        fibers_(*host.clock, *host.scheduler),
        keyspace_fibers_(*host.clock, *host.scheduler) {}

  // Meta has applied entries, or has another leader.
  void update();

 private:
  bool has_work() const;
  bool has_keyspaces() const;
  // Returns the pause before the next round.
  Duration measure(Suspend s);
  void evict(Suspend s, const Quotas& quotas, EvictionPlanner::Plan& plan,
             PrefixPoll::Answers& answers);
  // Stores changed marks at once, and changed figures now and then.
  void record(Suspend s, Revision revision, const Quotas& before, Quotas after);
  void watch_keyspaces(Suspend s);

  Clock& clock_;
  Meta& meta_;
  Service& service_;
  Router& router_;
  Settings& settings_;
  SharedQuotas& shared_;
  const ScarceRoom scarce_room_;
  Revision published_;
  PrefixPoll poll_{clock_, service_.view(), router_};
  EvictionPlanner planner_;
  std::map<std::string, uint64_t> evicted_keys_;  // by prefix; the stored totals may lag
  Time next_figures_;
  Fibers fibers_;
  Fibers keyspace_fibers_;
};

}  // namespace kahuna::node
