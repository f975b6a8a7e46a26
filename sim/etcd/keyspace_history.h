// The states of a keyspace at each revision, reconstructed from a transcript. Where replies differ it
// takes the first, and the checker rejects the others. A compaction that overtakes all watches leaves
// a gap, up to the next list of all keys.
#pragma once

#include "sim/etcd/model.h"

namespace kahuna::sim::etcd {

struct LeaseLife {
  Duration promised;  // the clock reads at least so much when it expires
  Moment revoked;     // the beginning of the first revocation that may have been executed
  Moment gone;        // a reply has first said so
  bool may_have_ended(Moment at) const { return revoked < at || at.clock >= promised; }
};

class KeyspaceHistory {
 public:
  // The transcript outlives it.
  explicit KeyspaceHistory(const Transcript& transcript);

  // The revision on which a linearizable call has worked. None: it is another call, or has no reply.
  static std::optional<int64_t> basis_of(const Call& call);
  // Bounds of the keyspace's revision at a moment.
  int64_t at_least(Moment moment) const;
  int64_t at_most(Moment moment) const;
  // The first moment at which a client knew of this revision or a later one.
  Moment first_observed(int64_t revision) const;
  // Bounds of the compact revision at a moment.
  int64_t compacted_at_least(Moment moment) const;
  int64_t compacted_at_most(Moment moment) const;

  // Whether `test` holds for a revision that may have been the newest between the moments. A gap passes.
  bool at_some_revision(Moment from, Moment to, const auto& test) const {
    for (int64_t revision = at_least(from), last = at_most(to); revision <= last; ++revision)
      if (!states.contains(revision) || test(revision)) return true;
    return false;
  }

  const Transcript& transcript;
  States states;
  std::map<int64_t, std::vector<Pair>> changes;  // by revision
  std::map<int64_t, const Call*> writers;        // acknowledged steps, by revision
  std::map<int64_t, LeaseLife> leases;           // by id

 private:
  struct Bound {
    Moment at;
    int64_t revision;
  };
  void observe(const Call& call);
  void observe_lease(const Call& call);
  void observe(const Watch& watch);
  void derive_states();

  std::vector<Bound> lower_, upper_;  // ascending in both fields
  std::vector<const Call*> compactions_;
};

// Whether the answer says that the request's lease does not exist any more.
bool reports_lease_gone(const Call& call);

}  // namespace kahuna::sim::etcd
