// Keeps the map of partitions: records the descriptors that leaders report, fulfils wishes (placer_wishes.cc), and
// carries out the planner's steps (kahuna/placement/plan.h).
//
//   A1 every look starts from meta and the census. So a lost write or errand is made up for by a later look, or by the
//      next leader;
//   A2 a child's id is committed as given out before a split names it, and serves one generation of one partition;
//   A3 a refused split or merge is planned again only after a pause, which doubles each time.
//
// Lives on the home loop, for one term in which this node leads meta.
#pragma once

#include <list>
#include <variant>

#include "kahuna/node/balancer/census.h"
#include "kahuna/node/balancer/placing.h"
#include "kahuna/partition/reshape.h"
#include "kahuna/placement/plan.h"
#include "kahuna/placement/wish.h"
#include "runtime/actor.h"
#include "runtime/timer.h"

namespace kahuna::node {

namespace placer {
struct MetaChanged {};
// An admin command, a survey or a report. A split or a merge is answered when it is done and recorded in meta; any
// other command when it is recorded.
struct Call {
  Request request;
  Callback<void(Response&&)> done;
};
// Fails the open commands, and stops the actor. Unlike ActorRef::stop(), it lets earlier calls get their replies.
struct Resign {};
// The placer sends these two to itself, as control messages.
struct Tick {};
struct Completion {
  Callback<void()> apply;  // the result of a write to meta, or of a request to a leader
};
using Message = std::variant<MetaChanged, Call, Resign, Tick, Completion>;
}  // namespace placer

class Placer final : public Actor<placer::Message> {
 public:
  // A completion must never be refused. Each partition has one open request at most.
  static constexpr ActorOptions kOptions{.mailbox_capacity = 4096,
                                         .control_capacity = 2 * kPartitionsMax};
  static constexpr size_t kWishesMax = 256;
  static constexpr Duration kErrandPatience = Duration::seconds(3);
  // In paces.
  static constexpr int64_t kHearingPaces = 3;   // a new placer waits so long for all reports
  static constexpr int64_t kIdlePaces = 10;     // between plans while nothing is reported
  static constexpr int64_t kRefusalPaces = 15;  // the first pause of A3
  static constexpr int64_t kPinPaces =
      3600;  // replicas and leaders stay where an operator has put them
  static constexpr int64_t kStartPinFactor =
      144;  // a split by hand lasts so many times Policy::merge_after

  Placer(const Placing::Parts& parts, Term term);

  Result<> receive(Suspend s, placer::Message message) override;
  void stopped() override;

 private:
  struct Wishing {
    placement::Wish wish;
    Time deadline;
    Callback<void(Response&&)> done;
    bool has_begun = false;  // it may take effect
    bool is_pinned = false;
    PartitionId child = {};  // of its split
    Error obstacle{ErrorCode::kUnavailable,
                   "the partition has no leader, or is being split, merged or moved"};
  };
  using WishPtr = std::shared_ptr<Wishing>;

  Time now() const { return parts_.host.clock->now(); }
  const partition::Map& map() const { return parts_.map.recorded(); }
  const Founding& founding() const { return *parts_.identity->founding(); }
  void tell(const std::string& text) const;

  void deliver(Callback<void()> apply);
  Response take_report(std::string_view body);
  Response survey(const std::string& cursor);
  void wish(const Request& request, Callback<void(Response&&)> done);

  void look();
  // False: this node leads no more, or cannot read meta.
  bool refresh();
  bool is_hearing() const;
  void canvass();
  // False: the partition's descriptor needs no record any more.
  bool record(PartitionId id);
  void write(const MapRecord& record);
  void plan_soon();
  void carry_out(const placement::Step& step);

  // Errands are requests to the leaders of partitions. Each begins only if its partitions are ready.
  Census::Sighting* find_ready(PartitionId id);
  void split(PartitionId id, partition::Split split, const std::string& cause,
             const WishPtr& wishing);
  void give_child_id(const partition::Descriptor& parent, bool pinned);
  void merge(PartitionId id, const std::string& cause, const WishPtr& wishing);
  void reshape(PartitionId id, partition::Command command, const WishPtr& wishing);
  void hand_over(const placement::Step& step);
  void send(Request request, Callback<void(Census::Sighting&, const Response&)> then);

  // Each takes a wish one step further, and returns true when it is fulfilled.
  Result<bool> pursue(const WishPtr& wishing);
  Result<bool> pursue_split(const WishPtr& wishing);
  Result<bool> pursue_move(const WishPtr& wishing);
  Result<bool> pursue_drain(Wishing& wishing);
  bool pursue_factor(Wishing& wishing);
  bool pursue_pin(const WishPtr& wishing, Pin pin);
  void pursue_wishes();
  Result<NodeId> voter_named(const std::string& name) const;
  Result<> may_drain(const std::string& name) const;

  const Placing::Parts& parts_;
  const placement::Policy& policy_;
  const Term term_;
  const Time began_;
  Census census_;
  Ledger ledger_;
  Orders orders_;  // as of refresh()
  std::set<PartitionId> unrecorded_;
  std::list<WishPtr> wishes_;
  bool is_swept_ = false;
  Time planned_at_, plan_at_, canvass_at_;
  Alarm alarm_;
};

}  // namespace kahuna::node
