#include "kahuna/node/peers/bootstrap.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

Error lost_directory(ErrorCode code, const std::string& name) {
  return {code, "the data directory is new, and the cluster has a member '" + name +
                    "' with another one; if that directory is lost, run 'kahuna members remove " +
                    name +
                    "', then start this node again; otherwise fix --data or --name. "
                    "A removal needs a majority: if most directories are lost, restore a backup or "
                    "run 'kahuna recover' (docs/guides/disaster-recovery.md#lost-quorum)"};
}

}  // namespace

void Bootstrap::begin_founding() {
  for (const Founder& f : context_.options.founders)
    if (f.name != context_.options.name) dialers_.add_founder(f);
  consider_founding();
}

void Bootstrap::consider_founding() {
  if (context_.is_founded() || founding_now_ || context_.options.joins || context_.options.cluster)
    return;
  if (cluster_exists_) return;
  if (context_.options.founders.front().name != context_.options.name) return;
  Founding founding;
  founding.level =
      std::min(context_.options.limits.level_max, context_.options.limits.founding_level);
  for (const Founder& f : context_.options.founders) {
    NodeId node = context_.self();
    Address address = members_.advertised();
    if (f.name != context_.options.name) {
      auto it =
          std::ranges::find_if(dialers_.all(), [&](const auto& d) { return d->name() == f.name; });
      if (!(*it)->up()) return;
      node = (*it)->node;
      const Address* received = whereabouts_.advertised(node);
      address = received ? *received : f.address;
      founding.level = std::min(founding.level, (*it)->level);
    }
    founding.members.push_back({node, f.name, std::move(address), 1});
  }
  founding.cluster = ClusterId(context_.host.random("cluster-id").next() | 1);
  founding.partitions = context_.options.partitions;
  founding.replicas = context_.options.replicas;
  adopt_founding(std::move(founding), std::nullopt);
}

std::string Bootstrap::asked() const {
  if (!context_.identity || context_.is_founded()) return other_clusters_.awaited();
  if (joiner_)
    return (context_.options.joins ? "" : "the cluster exists, and this node asks to join it: ") +
           joiner_->outcomes();
  std::string all;
  if (context_.options.cluster && !context_.options.joins)
    all = "with --cluster-id this node only joins cluster " +
          std::to_string(context_.options.cluster.value());
  for (const auto& d : dialers_.all())
    all += (all.empty() ? "" : "; ") + d->name() + " at " + to_string(d->address()) + ": " +
           (d->up()                ? "it waits, too"
            : d->trouble().empty() ? "not contacted yet"
                                   : d->trouble());
  return all;
}

void Bootstrap::adopt_founding(Founding founding, std::optional<Roster> roster) {
  if (context_.is_founded() || std::exchange(founding_now_, true)) return;
  context_.hooks.found(std::move(founding), std::move(roster));
}

void Bootstrap::founded() {
  joiner_.reset();
  // A non-member that connected before the founding must connect again, and is then refused.
  context_.arrivals.close_nodes([this](NodeId node) {
    const bool stranger = !members_.member(node);
    if (stranger) SOMETIMES(stranger_connects_before_founding);
    return stranger;
  });
  for (auto& dialer : dialers_.all())
    if (dialer->up()) offer_founding(*dialer);
}

void Bootstrap::offer_founding(Dialer& dialer) {
  if (!context_.is_founded()) return;
  dialer.outbox.set_founding(encode_founding(*context_.identity->founding()), false);
  if (members_.roster().revision != Revision())
    dialer.outbox.set_roster(encode_roster(members_.roster()));
  dialers_.flush(dialer);
}

Result<> Bootstrap::check_level(const Hello& member) {
  if (has_founding() || !context_.options.joins || is_level_checked_ || !member.founded ||
      member.level > kOldestLiveLevel)
    return {};
  ASSIGN_OR_RETURN(const Address address, parse_address(member.address));
  if (!joiner_)
    joiner_ = std::make_unique<Joiner>(context_.host, static_cast<Joiner::Hooks&>(*this),
                                       std::vector{address}, context_.options.cluster, "");
  return fail(ErrorCode::kInUse, "node '" + context_.options.name +
                                     "' first checks the cluster's level: " + joiner_->outcomes());
}

void Bootstrap::on_offer(const wire::PeerBatch& batch) {
  auto founding = decode_founding(as_bytes(view_of(batch.founding())));
  if (!founding) return;
  std::optional<Roster> roster;
  if (batch.roster()) {
    auto received = decode_roster(as_bytes(view_of(batch.roster())));
    if (!received) return;
    roster = std::move(*received);
  }
  const RosterMember* self = roster ? find_member(*roster, context_.self()) : nullptr;
  if (!context_.options.joins) {
    const bool listed = std::any_of(
        founding->members.begin(), founding->members.end(), [&](const FoundingMember& m) {
          return m.node == context_.self() && m.name == context_.options.name;
        });
    if (listed) return adopt_founding(std::move(*founding), std::move(roster));
    if (!self)
      return context_.hooks.stop(lost_directory(ErrorCode::kWrongCluster, context_.options.name));
  }
  if (!self) return;
  if (self->state == MemberState::kRemoved)
    return context_.hooks.stop(was_removed(context_.options.name));
  SOMETIMES(node_joins);
  adopt_founding(std::move(*founding), std::move(roster));
}

std::string Bootstrap::join_request() const {
  return "join " + std::to_string(context_.self().value()) + " " + context_.options.name + " " +
         to_string(members_.advertised()) + " voter";
}

void Bootstrap::begin_joining() {
  if (context_.options.join.empty()) return;  // an operator will add this node
  joiner_ = std::make_unique<Joiner>(context_.host, static_cast<Joiner::Hooks&>(*this),
                                     context_.options.join, other_clusters_.own(),
                                     context_.is_founded() ? "" : join_request());
}

// The node never removes its predecessor: a volume that failed to mount looks empty, too.
void Bootstrap::join_existing_cluster(const Hello& refusal) {
  cluster_exists_ = true;
  if (joiner_ || founding_now_) return;
  if (std::ranges::count(refusal.members, context_.options.name, &HelloMember::name) > 0)
    return context_.hooks.stop(lost_directory(ErrorCode::kRemoved, context_.options.name));
  SOMETIMES(founder_joins_as_a_new_member);
  std::vector<Address> others;
  for (const Founder& founder : context_.options.founders)
    if (founder.name != context_.options.name) others.push_back(founder.address);
  joiner_ = std::make_unique<Joiner>(context_.host, static_cast<Joiner::Hooks&>(*this),
                                     std::move(others), context_.options.cluster, join_request(),
                                     /*is_founder=*/true);
}

}  // namespace kahuna::node
