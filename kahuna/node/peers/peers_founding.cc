// Founding a cluster, and joining one.
#include <algorithm>

#include "kahuna/node/peers/peers.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

Error lost_directory(ErrorCode code, const std::string& name) {
  return {code, "the data directory is new, and the cluster has a member '" + name +
                    "' with another one; if that directory is lost, run 'kahuna members remove " +
                    name + "', then start this node again; otherwise fix --data or --name"};
}

}  // namespace

// --- founding: the first listed founder creates the cluster once it has met all the others without one ---

void Peers::begin_founding() {
  for (const Founder& f : options_.founders)
    if (f.name != options_.name) dialers_.push_back(dial(f.name, {f.address}));
  consider_founding();
}

void Peers::consider_founding() {
  if (is_founded() || founding_now_ || options_.joins || options_.cluster) return;
  if (cluster_exists_ && !MUTANT(first_founder_founds_again)) return;
  if (options_.founders.front().name != options_.name) return;
  Founding founding;
  founding.level = options_.limits.level_max;
  for (const Founder& f : options_.founders) {
    NodeId node = identity_->node();
    Address address = advertised();
    if (f.name != options_.name) {
      auto it = std::find_if(dialers_.begin(), dialers_.end(),
                             [&](const auto& d) { return d->name() == f.name; });
      if (!(*it)->up() && MUTANT(founds_without_the_others)) continue;
      if (!(*it)->up()) return;
      node = (*it)->node;
      const Address* received = whereabouts_.advertised(node);
      address = received ? *received : f.address;
      founding.level = std::min(founding.level, (*it)->level);
    }
    founding.members.push_back({node, f.name, std::move(address), 1});
  }
  founding.cluster = ClusterId(host_.random("cluster-id").next() | 1);
  founding.partitions = options_.partitions;
  founding.replicas = options_.replicas;
  adopt_founding(std::move(founding), std::nullopt);
}

std::string Peers::asked() const {
  if (!identity_ || is_founded()) return "";
  if (joiner_)
    return (options_.joins ? "" : "the cluster exists, and this node asks to join it: ") +
           joiner_->outcomes();
  std::string all;
  if (options_.cluster && !options_.joins)
    all = "with --cluster-id this node only joins cluster " +
          std::to_string(options_.cluster.value());
  for (const auto& d : dialers_)
    all += (all.empty() ? "" : "; ") + d->name() + " at " + to_string(d->address()) + ": " +
           (d->up()                ? "it waits, too"
            : d->trouble().empty() ? "not contacted yet"
                                   : d->trouble());
  return all;
}

void Peers::adopt_founding(Founding founding, std::optional<Roster> roster) {
  if (is_founded() || std::exchange(founding_now_, true)) return;
  hooks_.found(std::move(founding), std::move(roster));
}

void Peers::founded() {
  joiner_.reset();
  // A non-member that connected before the founding must connect again, and is then refused.
  arrivals_.close_nodes([this](NodeId node) {
    const bool stranger = !member(node) && !MUTANT(early_strangers_stay);
    if (stranger) SOMETIMES(stranger_connects_before_founding);
    return stranger;
  });
  for (auto& dialer : dialers_)
    if (dialer->up()) offer_founding(*dialer);
}

void Peers::offer_founding(Dialer& dialer) {
  if (!is_founded()) return;
  dialer.outbox.set_founding(encode_founding(*identity_->founding()), false);
  if (roster().revision != Revision()) dialer.outbox.set_roster(encode_roster(roster()));
  flush(dialer);
}

void Peers::on_offer(const wire::PeerBatch& batch) {
  auto founding = decode_founding(as_bytes(view_of(batch.founding())));
  if (!founding) return;
  std::optional<Roster> roster;
  if (batch.roster()) {
    auto received = decode_roster(as_bytes(view_of(batch.roster())));
    if (!received) return;
    roster = std::move(*received);
  }
  const RosterMember* self = roster ? find_member(*roster, identity_->node()) : nullptr;
  if (!options_.joins) {
    const bool listed = std::any_of(founding->members.begin(), founding->members.end(),
                                    [&](const FoundingMember& m) {
                                      return m.node == identity_->node() && m.name == options_.name;
                                    });
    if (listed) return adopt_founding(std::move(*founding), std::move(roster));
    if (!self) return hooks_.stop(lost_directory(ErrorCode::kWrongCluster, options_.name));
  }
  if (!self) return;
  if (self->state == MemberState::kRemoved) return hooks_.stop(was_removed(options_.name));
  SOMETIMES(node_joins);
  adopt_founding(std::move(*founding), std::move(roster));
}

// --- joining ---

std::string Peers::join_request() const {
  return "join " + std::to_string(identity_->node().value()) + " " + options_.name + " " +
         to_string(advertised()) + " voter";
}

void Peers::begin_joining() {
  if (options_.join.empty()) return;  // an operator will add this node
  joiner_ = std::make_unique<Joiner>(host_, *this, options_.join, other_clusters_.own(),
                                     is_founded() ? "" : join_request());
}

// The node never removes its predecessor: a volume that failed to mount looks empty, too.
void Peers::join_existing_cluster(const Hello& refusal) {
  cluster_exists_ = true;
  if (joiner_ || founding_now_) return;
  if (std::ranges::count(refusal.members, options_.name, &HelloMember::name) > 0 ||
      MUTANT(lost_founder_stays_out))
    return hooks_.stop(lost_directory(ErrorCode::kRemoved, options_.name));
  SOMETIMES(founder_joins_as_a_new_member);
  std::vector<Address> others;
  for (const Founder& founder : options_.founders)
    if (founder.name != options_.name) others.push_back(founder.address);
  joiner_ =
      std::make_unique<Joiner>(host_, *this, std::move(others), options_.cluster, join_request());
}

}  // namespace kahuna::node
