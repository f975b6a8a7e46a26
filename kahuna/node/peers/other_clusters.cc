#include "kahuna/node/peers/other_clusters.h"

#include <algorithm>
#include <utility>

#include "kahuna/migrations/founding_level.h"
#include "kahuna/node/cluster/marker_file.h"
#include "kahuna/node/cluster/roster.h"
#include "kahuna/node/peers/hello_probe.h"
#include "kahuna/partition/format/restored.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr const char* kSecondMarker = "cluster.second";      // OTH2
constexpr const char* kSeparateMarker = "cluster.separate";  // OTH3
constexpr const char* kTwoClustersPage = " (docs/guides/members.md#two-clusters)";
constexpr Duration kFounderProbeInterval = Duration::seconds(5);
constexpr Duration kConflictShownFor = Duration::seconds(10);

std::string id_text(ClusterId cluster) {
  return std::to_string(cluster.value());
}

std::string conflict_text(const Hello& hello) {
  return "'" + hello.name + "' at " + hello.address + " belongs to another cluster, " +
         id_text(hello.cluster);
}

}  // namespace

ClusterId OtherClusters::own() const {
  return identity_ && identity_->founding() ? identity_->founding()->cluster : options_.cluster;
}

size_t OtherClusters::member_count() const {
  const std::vector<RosterMember>& all = hooks_.roster().members;
  return all.size() - std::ranges::count(all, MemberState::kRemoved, &RosterMember::state);
}

bool OtherClusters::would_found_again() const {
  return founds_alone() && !options_.cluster && member_count() > 1;
}

Result<> OtherClusters::check_growth(std::string_view command, bool is_founder) const {
  if (!options_.guards_growth || !founds_alone() || options_.cluster || is_founder) return {};
  const auto voters_of = [](const Roster& roster) {
    return std::ranges::count(roster.members, MemberState::kVoter, &RosterMember::state);
  };
  const auto next = fulfil(hooks_.roster(), command).value_or(std::nullopt);
  if (!next || voters_of(hooks_.roster()) != 1 || voters_of(*next) < 2) return {};
  return fail(ErrorCode::kInvalid,
              "node '" + options_.name +
                  "' would found a second cluster if it lost its volume; restart it with "
                  "--cluster-id " +
                  id_text(own()) + ", and then add this node again" + kTwoClustersPage);
}

// --- starting ---

Result<> OtherClusters::check_directory(Suspend s) {
  Disk& disk = *host_.disk;
  if (!identity_->founding()) {
    if (!options_.cluster || !founds_alone()) return {};
    return fail(ErrorCode::kWrongCluster,
                "the data directory is new, and a node with --cluster-id founds no cluster; mount "
                "its volume or fix --data; if the directory is lost, run 'kahuna members remove " +
                    options_.name +
                    "' at another member and start this node with --join, or restore a backup" +
                    kTwoClustersPage);
  }
  if (options_.cluster && options_.cluster != own())
    return fail(ErrorCode::kWrongCluster,
                "this data directory belongs to cluster " + id_text(own()) + ", not to " +
                    id_text(options_.cluster) +
                    "; fix --data, or --cluster-id if the cluster was restored");
  if (options_.cluster) RETURN_IF_ERROR(remove_marker(s, disk, kSecondMarker));
  ASSIGN_OR_RETURN(const bool is_second, has_marker(s, disk, kSecondMarker));
  if (is_second) return fail(lost_volume("another cluster", "and the addresses of its members"));
  ASSIGN_OR_RETURN(const bool is_separate, has_marker(s, disk, kSeparateMarker));
  if (!is_separate) return {};
  if (asks_founders()) RETURN_IF_ERROR(await_empty_founders(s));
  return remove_marker(s, disk, kSeparateMarker);
}

bool OtherClusters::asks_founders() const {
  return options_.founders.size() > 1 && member_count() == 1 && !options_.cluster;
}

std::vector<Hello> OtherClusters::ask_founders(Suspend s) {
  std::vector<Address> addresses;
  for (const Founder& founder : options_.founders)
    if (founder.name != options_.name) addresses.push_back(founder.address);
  return probe_hellos(s, host_, addresses, [this](const Hello& hello, const auto& connection) {
    return std::ranges::count(options_.founders, hello.name, &Founder::name) > 0 &&
           hooks_.validate_certificate(hello, connection);
  });
}

// The port stays closed meanwhile, so this node keeps no other founder from starting.
Result<> OtherClusters::await_empty_founders(Suspend s) {
  constexpr Duration kTimeout = Duration::seconds(10), kPause = Duration::millis(250);
  for (const Time end = host_.clock->now() + kTimeout; host_.clock->now() < end;) {
    const std::vector<Hello> answers = ask_founders(s);
    for (const Hello& hello : answers)
      if (is_foreign(hello)) return fail(separate_founders("founder " + conflict_text(hello)));
    if (answers.size() + 1 == options_.founders.size()) return {};
    s.sleep_until(host_.clock->now() + kPause);
  }
  return fail(separate_founders(
      "a founder belonged to another cluster at an earlier start; not all founders answer now"));
}

Result<> OtherClusters::check_founders(Suspend s) {
  constexpr Duration kPause = Duration::millis(250);
  if (!asks_founders()) return {};
  for (;; s.sleep_until(host_.clock->now() + kPause)) {
    const std::vector<Hello> answers = ask_founders(s);
    for (const Hello& hello : answers) {
      if (!is_foreign(hello)) continue;
      SOMETIMES(founder_is_of_another_cluster);
      RETURN_IF_ERROR(create_marker(s, *host_.disk, kSeparateMarker));
      return fail(separate_founders("founder " + conflict_text(hello)));
    }
    const bool has_had_members = hooks_.roster().members.size() > 1;
    if (has_had_members || 2 * (answers.size() + 1) > options_.founders.size()) break;
    awaited_ =
        "this node is the only member of its cluster, and serves once a majority of "
        "--founders runs; to serve alone, start it with --cluster-id " +
        id_text(own());
  }
  awaited_.clear();
  return {};
}

void OtherClusters::begin() {
  has_begun_ = true;
  ask_founders_later();
}

// The network may have been down at the start, and no dialer connects two clusters of one node.
void OtherClusters::ask_founders_later() {
  if (!asks_founders()) return;
  timer_.start_after(kFounderProbeInterval, [this] {
    fibers_.spawn("other founders", [this](Suspend s) {
      for (const Hello& hello : ask_founders(s))
        if (is_foreign(hello)) report(hello);
      ask_founders_later();
    });
  });
}

// --- handshakes ---

// The part of OTH2 that this node knows. Removed members stay in the list.
Result<bool> OtherClusters::is_unconfirmed() {
  if (options_.cluster || hooks_.roster().members.size() != 1 ||
      !migrations::records_restores(identity_->founding()->level))
    return false;
  if (!has_begun_ || !meta_.state()) return fail(ErrorCode::kUnavailable, "this node is starting");
  ASSIGN_OR_RETURN(const auto restored, meta_.read(partition::kRestoredKey));
  return !restored;
}

Error OtherClusters::refuse(const Hello& hello) {
  Error refusal(ErrorCode::kWrongCluster, "node '" + hello.name +
                                              "' belongs to another cluster than '" +
                                              options_.name + "'" + kTwoClustersPage);
  const auto listed = std::ranges::find(hello.members, options_.name, &HelloMember::name);
  if (listed == hello.members.end() || listed->address != to_string(hooks_.advertised()))
    return refusal;
  const Result<bool> must_stop = is_unconfirmed();
  if (!must_stop) return {ErrorCode::kUnavailable, must_stop.error().text};
  if (!*must_stop) {
    report(hello);
    return refusal;
  }
  if (!std::exchange(is_stopping_, true)) {
    SOMETIMES(second_cluster_stops);
    std::string addresses;
    for (const HelloMember& member : hello.members)
      if (member.name != options_.name)
        addresses += (addresses.empty() ? "" : ",") + member.address;
    const Error reason = lost_volume("cluster " + id_text(hello.cluster), addresses);
    fibers_.spawn("second cluster", [this, reason](Suspend s) {
      // Without the marker, the members stop the next start too.
      (void)create_marker(s, *host_.disk, kSecondMarker);
      hooks_.on_second_cluster(reason);
    });
  }
  return {ErrorCode::kUnavailable, "node '" + options_.name + "' has lost its data directory"};
}

void OtherClusters::on_refused(const Hello& hello) {
  if (find_member(hooks_.roster(), hello.name)) report(hello);
  if (join_mismatch_ && join_mismatch_->first == hello.cluster &&
      hello.refused_code == ErrorCode::kWrongCluster)
    hooks_.on_second_cluster(join_mismatch_->second);
}

// The first node is the usual address of --join, and its lost volume must stop no other member. Its
// answer to a dialer shows whether OTH2 stops it.
bool OtherClusters::tolerates_at_join(const Hello& hello, const Error& mismatch) {
  if (options_.cluster) return true;
  const Roster& roster = hooks_.roster();
  if (hello.members.size() != 1 ||
      std::ranges::count(roster.members, hello.name, &RosterMember::name) == 0)
    return false;
  report(hello);
  const RosterMember* member = find_member(roster, hello.name);
  if (member && to_string(member->address) == hello.address)
    join_mismatch_.emplace(hello.cluster, mismatch);
  return true;
}

// --- for people ---

void OtherClusters::report(const Hello& hello) {
  const bool is_new = conflict().empty();
  conflict_ = conflict_text(hello);
  conflict_until_ = host_.clock->now() + kConflictShownFor;
  if (is_new && options_.on_other_cluster) options_.on_other_cluster(conflict_ + kTwoClustersPage);
}

std::string OtherClusters::conflict() const {
  return host_.clock->now() < conflict_until_ ? conflict_ : "";
}

Error OtherClusters::lost_volume(const std::string& cluster, const std::string& addresses) const {
  return {ErrorCode::kWrongCluster,
          "this node has founded a second cluster on an empty data directory: " + cluster +
              " has a member '" + options_.name +
              "' at this address; mount that member's volume or fix --data; if its directory is "
              "lost, run 'kahuna members remove " +
              options_.name +
              "' in that cluster, then start this node on an empty directory with --join " +
              addresses + "; only if that cluster is obsolete, stop its nodes and start this one " +
              "with --cluster-id " + id_text(own()) + kTwoClustersPage};
}

Error OtherClusters::separate_founders(const std::string& finding) const {
  return {ErrorCode::kWrongCluster,
          "this node is the only member of its cluster, and " + finding +
              "; each run of 'kahuna restore' makes a separate cluster, so keep the directory of "
              "one node (the one that has served, if any), and start the others on empty "
              "directories; to serve this directory without them, start with --cluster-id " +
              id_text(own()) + kTwoClustersPage};
}

}  // namespace kahuna::node
