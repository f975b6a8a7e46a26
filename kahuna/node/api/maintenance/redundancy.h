// Decides from the statuses of all nodes that answer whether the cluster can do without one of them
// (docs/guides/members.md). The command line and the HTTP route share it.
//
// A voter is *in sync* if it answers, serves, has a working disk, is not stopping, and has a whole
// log near its leader's. A node that does not answer counts as down, so doubt means "not safe".
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "kahuna/text/json.h"

namespace kahuna::node {

struct Verdict {
  enum class Kind : uint8_t { kSafe, kNotYet, kNever, kNoSuchMember };
  Kind kind = Kind::kSafe;
  std::string text;  // for people
};

class Redundancy {
 public:
  static constexpr uint64_t kLagEntriesMax = 10'000;

  // The statuses outlive it. Only those of the first one's cluster count.
  explicit Redundancy(std::span<const text::Json> statuses);

  // Every partition keeps a majority in sync without the member.
  Verdict can_stop(const std::string& name) const;
  // The removal can finish, and takes no reserve from a partition that lacks a voter already.
  Verdict can_remove(const std::string& name) const;

  // The number of partitions without a majority that the member may bring back.
  size_t waiting_for(const std::string& name) const;
  // Removed members for which waiting_for() is above 0.
  std::vector<std::string> needed_removed_members() const;
  // Warnings for people. Empty: there is none.
  std::string removal_warning(const std::string& name) const;
  std::string zone_warning() const;

 private:
  struct Partition {
    const text::Json* report = nullptr;                 // the leader's, if there is one
    std::map<std::string, const text::Json*> replicas;  // by member
    bool has_leader() const { return (*report)["role"].text == "leader"; }
    bool lists(const std::string& name) const;
  };

  void add(const text::Json& status);
  bool is_connected_to_majority(const Partition& partition) const;
  bool is_in_sync(const Partition& partition, const std::string& name) const;
  // Counts the voters in sync, or else all that answer.
  bool has_majority(const Partition& partition, const std::string& without, bool in_sync) const;
  // "n2 is down, n3 is behind", for the voters of these partitions.
  std::string obstacles(const std::vector<const Partition*>& partitions,
                        const std::string& but) const;
  size_t unreported() const { return count_ - partitions_.size(); }
  Verdict check_name(const std::string& name) const;

  std::map<std::string, const text::Json*> nodes_;  // that serve, by name
  std::map<std::string, std::string> unusable_;     // why a node that answers counts for no quorum
  std::map<std::string, std::string> states_;       // of the last member with each name
  std::map<std::string, Partition> partitions_;
  size_t count_ = 0, factor_ = 0;
};

}  // namespace kahuna::node
