#include "kahuna/node/handlers/watches.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/node/api/timeline_record.h"
#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/handlers/joined_events.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/peers/peers.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::node {

namespace {

// The timeout for a replica that need not wait for events. Then another replica is tried.
constexpr Duration kLegTimeout = Duration::seconds(1);
constexpr Duration kWatchReviewInterval = Duration::seconds(1);
constexpr size_t kWatchRoundsMax = 4'096;
constexpr size_t kWatchBytesMax = size_t{4} << 20;  // of answers that are joined

std::vector<watch::Position> position_list(const std::map<PartitionId, Index>& positions) {
  std::vector<watch::Position> list;
  for (const auto& [partition, index] : positions)
    list.emplace_back(partition.value(), index.value());
  return list;
}

std::map<PartitionId, Index> position_map(const flatbuffers::Vector<const watch::Position*>* list) {
  std::map<PartitionId, Index> positions;
  if (list)
    for (const watch::Position* each : *list)
      positions[PartitionId(each->partition())] = Index(each->index());
  return positions;
}

Response compacted_response(bool is_foreign) {
  return {.answer = Answer::kFound, .body = make_body([&](auto& builder) {
                                      watch::EventsBuilder events(builder);
                                      events.add_compacted(true);
                                      events.add_other_cluster(is_foreign);
                                      return events.Finish();
                                    })};
}

Request leg_request(const WatchQuery& query, uint64_t round,
                    const std::vector<watch::Position>* parts, Duration wait) {
  Request request{.command = {.kind = kWatchRequest, .key = query.key},
                  .timeout = wait + kLegTimeout,
                  .forwarded = true};
  request.command.body = make_body([&](auto& builder) {
    const auto positions = position_list(query.positions);
    return watch::CreateWatchDirect(builder, query.prefix, parts ? &positions : nullptr,
                                    query.from.value(), static_cast<uint64_t>(wait.millis()), parts,
                                    round, query.wants_puts);
  });
  return request;
}

// EVL8. A watch must not depend on meta, so the time of day and this node's holds count. A node that
// errs here only sends the watcher to the other replicas.
partition::KeptValues values_kept_for(const WatchQuery& query, Service& service) {
  const auto& retention = service.options().limits.retention;
  if (!retention) return {};
  const int64_t now_ms = (service.agreed_clock().wall() - WallTime()).millis() -
                         int64_t{partition::SharedRetention::kGraceMs};
  partition::KeptValues kept{retention->get(), static_cast<uint64_t>(std::max<int64_t>(now_ms, 0)),
                             Timestamp(retention->lowest_held)};
  const auto resumes = [](const auto& each) { return each.first != kMetaPartition && each.second; };
  if (std::ranges::any_of(query.positions, resumes))
    kept.lowest_held = kept.horizon(static_cast<uint64_t>(EventLog::kEndedKept.millis()));
  return kept;
}

}  // namespace

struct Watches::Poll {
  // A round's query to one loop, or to another node.
  struct Leg {
    NodeId node;  // none: this one
    size_t loop = 0;
    Parts parts;
    bool waits = false, is_answered = false;
  };
  // The search for a replica that has a partition's events.
  struct Search {
    NodeId node;  // none: this one
    std::set<NodeId> tried = {};
    bool dropped = false, has_gap = false, is_behind = false;
  };

  WatchQuery query;  // without parts
  Time until;
  Done done;
  bool begins = false;  // from now on: an error would make its client begin later, and miss events
  bool is_leg = false;  // of another node's round
  bool knows_cluster = true;  // the request has named it
  Parts meant;                // by the last full round
  std::map<PartitionId, Search> searches;
  std::vector<std::string> answers;  // that have events, in order
  size_t bytes = 0, rounds = 0;

  // The round under way.
  uint64_t round = 0;
  std::vector<Leg> legs;
  size_t left = 0;
  bool is_full = false, is_hurried = false;
  TimerId timer = 0;
  std::vector<watch::Position> needs;
  std::map<PartitionId, watch::Missing> missing;
  std::set<PartitionId> unanswered;

  // An empty body: the leg has failed.
  void take(Leg& leg, std::string body) {
    leg.is_answered = true;
    const auto read = Body<watch::Events>::read(body);
    if (!read || !(*read)->events() || !(*read)->needs() || !(*read)->missing()) {
      for (const auto& [partition, needed] : leg.parts) {
        missing[partition] = {partition.value(), watch::Lack::Behind, false};
        unanswered.insert(partition);
      }
      return;
    }
    const watch::Events& reported = **read;
    if (bytes > 0 && bytes + body.size() > kWatchBytesMax) return;  // WCH2
    for (const auto& [partition, index] : position_map(reported.positions())) {
      if (index <= query.positions[partition]) continue;
      query.positions[partition] = index;
      // Replicas that did not go back far enough may do so now.
      if (const auto search = searches.find(partition); search != searches.end())
        search->second = {leg.node};
    }
    for (const watch::Position* each : *reported.needs()) needs.push_back(*each);
    for (const watch::Missing* each : *reported.missing())
      missing[PartitionId(each->partition())] = *each;
    if (reported.events()->size() == 0) return;
    bytes += body.size();
    answers.push_back(std::move(body));
  }

  void answer() {
    // The first answer to a client names the cluster, which no leg does.
    if (rounds == 1 && legs.size() == 1 && answers.size() == 1 && knows_cluster)
      return done({.answer = Answer::kFound, .body = std::move(answers.front())});
    std::string joined = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<watch::Event>> events;
      for (const std::string& answer : answers) {
        const auto body = Body<watch::Events>::read(answer);
        for (const watch::Event* each : *(*body)->events()) {
          const auto key = bytes_in(builder, view_of(each->key()));
          const auto value = bytes_in(builder, view_of(each->value()));
          events.push_back(watch::CreateEvent(builder, each->what(), key, value, each->revision(),
                                              each->version(), each->partition(), each->index()));
        }
      }
      const auto positions = position_list(query.positions);
      std::vector<watch::Missing> lacks;
      for (const auto& [partition, lack] : missing) lacks.push_back(lack);
      return watch::CreateEventsDirect(builder, &events, &positions, /*compacted=*/false,
                                       query.from.value(), &needs, &lacks);
    });
    done({.answer = Answer::kFound, .body = std::move(joined)});
  }

  // No node has the events of a partition.
  void give_up(bool for_good) {
    if (for_good) return done(compacted_response(/*is_foreign=*/false));
    if (begins || !answers.empty()) return answer();
    done({.error = {ErrorCode::kUnavailable,
                    "this node reaches no replica that has a leader and the watch's events; try "
                    "again, or try another node"}});
  }
};

Watches::Watches(Host& host, Service& service, Shards& shards, const partition::Map& map,
                 const Peers& peers, Meta& meta, const std::unique_ptr<Identity>& identity)
    : host_(host),
      service_(service),
      shards_(shards),
      map_(map),
      peers_(peers),
      meta_(meta),
      identity_(identity),
      review_(*host.clock, [this] { review(); }),
      next_((host.random("watches").next() / 2) + 1) {
  const auto serve = [this](Call&& call) {
    if (call.request.ephemeral)
      return call.done({.error = {ErrorCode::kInvalid, "ephemeral keys cannot be watched"}});
    this->serve(std::move(call.request), std::move(call.done));
  };
  service.handlers().add(kWatchRequest, {.name = "watch",
                                         .permission = partition::Permission::kWatch,
                                         .runs_on = Place::kAnyNode,
                                         .is_limited = true,
                                         .is_long_poll = true,
                                         .serve = serve});
  // The watches of a keyspace wait at its leader (ReadIndex).
  service.handlers().add(partition::kKeyspaceAwait,
                         {.is_long_poll = true, .ends_with_leader = true});
}

Watches::~Watches() {
  for (const auto& [round, poll] : rounds_) host_.clock->cancel(poll->timer);
}

void Watches::serve(Request&& request, Done done) {
  const auto body = Body<watch::Watch>::read(request.command.body);
  if (!body || request.command.key.size() > partition::kKeyBytesMax)
    return done(Response{.error = {ErrorCode::kInvalid, "the request's body is malformed"}});
  if (const std::string& name = request.command.key;
      (name.starts_with(partition::kReservedPrefix) && name != partition::kDatabasePrefix) ||
      (name.empty() && !(*body)->prefix()))
    return done(
        Response{.error = {ErrorCode::kInvalid,
                           name.empty() ? "the key is empty; to watch all keys, make it a prefix"
                                        : "there is no such key to watch"}});
  const watch::Watch& wanted = **body;
  if (request.forwarded) {
    const auto known = rounds_.find(wanted.id());
    const bool is_known = known != rounds_.end();
    if (is_known) hurry(Shared(known->second));
    if (is_known || !wanted.parts()) return done({.answer = Answer::kDone});
  }
  const Duration wait = std::min(
      Duration::millis(static_cast<int64_t>(std::min(wanted.wait_ms(), uint64_t{600'000}))),
      request.deadline.left_to_wait(host_.clock->now()));
  auto poll = std::make_shared<Poll>();
  poll->query = {.key = request.command.key,
                 .prefix = wanted.prefix(),
                 .wants_puts = wanted.puts(),
                 .positions = position_map(wanted.positions()),
                 .from = Timestamp(wanted.from())};
  poll->until = host_.clock->now() + wait;
  poll->done = std::move(done);
  poll->is_leg = request.forwarded;
  if (poll->is_leg) {
    poll->round = wanted.id();
    return start_round(poll, position_map(wanted.parts()), wait);
  }
  // The Redis frontend tells collections by their first bytes.
  if (!poll->query.spans_databases())
    poll->done = [&service = service_, done = std::move(poll->done)](Response&& response) mutable {
      join_events(service, std::move(response), std::move(done));
    };
  const bool resumes = poll->query.from || !poll->query.positions.empty();
  const Result<bool> foreign = resumes ? is_foreign(poll->query) : false;
  if (!foreign) return poll->done({.error = foreign.error()});
  if (*foreign) return poll->done(compacted_response(/*is_foreign=*/true));
  const Index cluster(identity_->founding()->cluster.value());
  poll->knows_cluster = !poll->query.positions.try_emplace(kMetaPartition, cluster).second;
  if (resumes) return start_full_round(poll);
  if (!poll->query.prefix) return begin_on_key(poll);
  beginning_.push_back(std::move(poll));
  begin_next();
}

Result<bool> Watches::is_foreign(const WatchQuery& query) {
  if (const auto named = query.positions.find(kMetaPartition); named != query.positions.end())
    return named->second.value() != identity_->founding()->cluster.value();
  // A version names no cluster, and neither does a token of an earlier release.
  if (!meta_.state()) return false;
  ASSIGN_OR_RETURN(const auto restored, meta_.read(partition::kRestoredKey));
  if (!restored) return false;
  // A restore that resets the clock leaves the old cluster's versions in the future.
  constexpr int64_t kLeadMsMax = 60'000;
  const int64_t now_ms =
      std::max(static_cast<int64_t>(txn::millis_of(service_.view().marks().version)),
               service_.agreed_clock().wall().nanos() / 1'000'000);
  return query.from < read_timestamp(restored->value) ||
         static_cast<int64_t>(txn::millis_of(query.from)) > now_ms + kLeadMsMax;
}

// A read at the timestamp puts all later writes of the key above it. It needs no other partition.
void Watches::begin_on_key(const Shared& poll) {
  service_.ask({.command = {.kind = kTimestampRequest}}, [this, poll](Response&& now) {
    if (!now.ok()) return begin(poll, now, {});
    Request read{.command = {.kind = partition::CommandKind::kExists, .key = poll->query.key}};
    read.at = now.version;
    service_.ask(std::move(read),
                 [this, poll, at = now.version](Response&& settled) { begin(poll, settled, at); });
  });
}

// Watches of prefixes share one listing, which reads in every partition.
void Watches::begin_next() {
  if (beginning_.empty() || std::exchange(is_beginning_, true)) return;
  Request time;
  time.command.kind = kTimestampRequest;
  service_.ask(std::move(time), [this, all = std::exchange(beginning_, {})](Response&& now) {
    if (!now.ok()) return begin_all(all, now, {});
    Request read;
    read.command.kind = kListRequest;
    read.command.body = make_body([](auto& builder) { return keys::CreateList(builder); });
    read.limit = 1;
    read.at = now.version;
    service_.ask(std::move(read), [this, all, at = now.version](Response&& settled) {
      begin_all(all, settled, at);
    });
  });
}

void Watches::begin_all(const std::vector<Shared>& all, const Response& settled, Timestamp at) {
  is_beginning_ = false;
  for (const Shared& poll : all) begin(poll, settled, at);
  begin_next();
}

void Watches::begin(const Shared& poll, const Response& settled, Timestamp at) {
  // A step of the cluster's clock can move the horizon past the new timestamp.
  if (settled.error.code == ErrorCode::kInvalid) {
    SOMETIMES(watch_begins_below_the_horizon);
    return poll->done(
        {.error = {ErrorCode::kUnavailable, "the watch could not begin in time; try again"}});
  }
  if (!settled.ok()) return poll->done(Response{.error = settled.error});
  poll->query.from = at;
  poll->begins = true;
  start_full_round(poll);
}

Watches::Parts Watches::parts_of(const WatchQuery& query) const {
  if (!query.prefix) return {{service_.view().partition_of(query.key), Index()}};
  Parts parts;
  for (const partition::Descriptor& each : map_)
    if (each.id != kMetaPartition) parts[each.id];
  return parts;
}

void Watches::on_map() {
  if (rounds_.empty()) return;
  const Parts all = parts_of({.prefix = true});
  std::vector<Shared> outdated;
  for (const auto& [round, poll] : rounds_)
    if (poll->is_full &&
        (poll->query.prefix ? poll->meant != all : poll->meant != parts_of(poll->query)))
      outdated.push_back(poll);
  for (const Shared& poll : outdated) hurry(poll);
}

// --- nodes that are away ---

void Watches::note_peers() {
  if (auto connected = peers_.dialers().connected(); connected != connected_) {
    connected_ = std::move(connected);
    woken_.clear();
  }
  is_any_away_ = std::ranges::any_of(peers_.roster().members, [&](const RosterMember& member) {
    return member.state != MemberState::kRemoved && member.node != identity_->node() &&
           std::ranges::count(connected_, member.node) == 0;
  });
}

bool Watches::is_led(PartitionId partition) {
  const bool has_leader = static_cast<bool>(shards_.leader_of(partition));
  // A quiet leader does not notice that it has lost its majority.
  const bool is_in_doubt = is_any_away_ && woken_.insert(partition).second;
  if (!has_leader || is_in_doubt) shards_.wake(partition);
  return has_leader;
}

bool Watches::awaits_a_member() {
  const Time now = host_.clock->now();
  note_peers();
  const bool is_away = is_any_away_;
  // Clients retry within seconds, so after a longer pause this is another absence.
  if (!is_away || now - std::exchange(awaited_last_, now) > EventLog::kEndedKept / 10)
    awaits_since_.reset();
  if (is_away && !awaits_since_) awaits_since_ = now;
  return is_away && now - *awaits_since_ < EventLog::kEndedKept;
}

void Watches::review() {
  note_peers();
  if (!rounds_.empty()) review_.within(kWatchReviewInterval);
  const auto is_in_vain = [&](const Poll::Leg& leg) {
    if (!leg.waits || leg.is_answered) return false;
    if (leg.node) return std::ranges::count(connected_, leg.node) == 0;
    return std::ranges::any_of(leg.parts, [&](const auto& part) { return !is_led(part.first); });
  };
  std::vector<Shared> in_vain;
  for (const auto& [round, poll] : rounds_)
    if (std::ranges::any_of(poll->legs, is_in_vain)) in_vain.push_back(poll);
  for (const Shared& poll : in_vain) {
    SOMETIMES(watch_stops_waiting_in_vain);
    hurry(poll);
  }
}

// --- rounds ---

void Watches::start_full_round(const Shared& poll) {
  poll->meant = parts_of(poll->query);
  poll->is_full = true;
  for (const auto& [partition, needed] : poll->meant)
    if (!shards_.leader_of(partition))
      poll->searches.try_emplace(partition, Poll::Search{service_.leader_of(partition)});
  start_round(poll, poll->meant, std::max(poll->until - host_.clock->now(), Duration()));
}

void Watches::start_round(const Shared& poll, const Parts& parts, Duration wait) {
  std::map<std::pair<NodeId, size_t>, Parts> places;  // this node's come first
  for (const auto& [partition, needed] : parts) {
    const auto search = poll->searches.find(partition);
    const NodeId node = search == poll->searches.end() ? NodeId() : search->second.node;
    places[{node, node ? 0 : shards_.loop_of(partition)}][partition] = needed;
  }
  poll->legs.clear();
  for (auto& [place, its] : places)
    poll->legs.push_back({place.first, place.second, std::move(its)});
  poll->needs.clear();
  poll->missing.clear();
  poll->unanswered.clear();
  poll->is_hurried = false;
  ++poll->rounds;
  if (!poll->is_leg) poll->round = next_++;
  rounds_[poll->round] = poll;
  review_.within(kWatchReviewInterval);
  poll->left = poll->legs.size() + 1;  // a leg may answer at once
  for (size_t number = 0; number < poll->legs.size(); ++number)
    send_leg(poll, number, poll->is_hurried ? Duration() : wait);
  if (--poll->left == 0) end_round(poll);
}

void Watches::send_leg(const Shared& poll, size_t number, Duration wait) {
  Poll::Leg& leg = poll->legs[number];
  const uint64_t round = poll->round;
  leg.waits = wait > Duration();
  if (leg.node) {
    SOMETIMES(watch_goes_on_elsewhere);
    const auto parts = position_list(leg.parts);
    return service_.send_via(leg.node, leg_request(poll->query, round, &parts, wait),
                             [this, round, number](Response&& reported) {
                               on_leg(round, number, std::move(reported.body));
                             });
  }
  WatchQuery query = poll->query;
  query.wait = wait;
  query.kept = values_kept_for(query, service_);
  for (const auto& [partition, needed] : leg.parts)
    query.parts[partition] = {needed, is_led(partition)};
  shards_.watch(leg.loop, round, std::move(query), [this, round, number](WatchAnswer reported) {
    on_leg(round, number, std::move(reported.body));
  });
}

void Watches::on_leg(uint64_t round, size_t number, std::string body) {
  const auto found = rounds_.find(round);
  if (found == rounds_.end()) return;
  const Shared poll = found->second;
  if (number >= poll->legs.size() || poll->legs[number].is_answered) return;
  poll->take(poll->legs[number], std::move(body));
  --poll->left == 0 ? end_round(poll) : hurry(poll);
}

void Watches::hurry(const Shared& poll) {
  if (poll->left == 0 || std::exchange(poll->is_hurried, true)) return;
  ++poll->left;
  for (const Poll::Leg& leg : poll->legs) {
    if (!leg.waits || leg.is_answered) continue;
    if (leg.node)
      service_.send_via(leg.node, leg_request(poll->query, poll->round, nullptr, {}),
                        [](Response&&) {});
    else
      shards_.hurry_watch(leg.loop, poll->round);
  }
  if (--poll->left == 0) return end_round(poll);
  if (!poll->legs.back().node) return;
  poll->timer = host_.clock->call_at(host_.clock->now() + kLegTimeout, [this, poll] {
    poll->timer = 0;
    for (Poll::Leg& leg : poll->legs)
      if (!leg.is_answered) poll->take(leg, {});
    poll->left = 0;
    end_round(poll);
  });
}

void Watches::end_round(const Shared& poll) {
  host_.clock->cancel(std::exchange(poll->timer, 0));
  rounds_.erase(poll->round);
  if (poll->is_leg || service_.view().is_closed() || poll->rounds == kWatchRoundsMax)
    return poll->answer();
  Parts next;
  for (const Poll::Leg& leg : poll->legs)
    for (const auto& [partition, needed] : leg.parts) {
      if (!poll->missing.contains(partition)) continue;
      next[partition] = needed;
      if (turn_elsewhere(*poll, partition)) continue;
      // A partition of the map that is absent everywhere was absorbed, and the map will say so.
      const Poll::Search& search = poll->searches[partition];
      const bool is_nowhere =
          needed ? static_cast<bool>(shards_.leader_of(kMetaPartition)) : search.has_gap;
      return poll->give_up(!search.is_behind &&
                           (search.dropped || (is_nowhere && !awaits_a_member())));
    }
  for (const watch::Position& each : poll->needs) {
    const PartitionId partition(each.partition());
    if (poll->query.positions[partition] < Index(each.index()))
      next.try_emplace(partition, each.index());
  }
  const bool was_plain = std::exchange(poll->is_full, false) && poll->needs.empty();
  if (next.empty() && (was_plain || !poll->answers.empty())) return poll->answer();
  // In a turn of its own, since rounds may end at once.
  rounds_[poll->round] = poll;
  poll->timer = host_.clock->call_at(host_.clock->now(), [this, poll, next = std::move(next)] {
    poll->timer = 0;
    rounds_.erase(poll->round);
    next.empty() ? start_full_round(poll) : start_round(poll, next, {});
  });
}

bool Watches::turn_elsewhere(Poll& poll, PartitionId partition) {
  Poll::Search& search = poll.searches[partition];
  const watch::Missing& missing = poll.missing.at(partition);
  const watch::Lack lack = missing.lack();
  (missing.is_gap() ? search.has_gap : search.dropped) |= lack == watch::Lack::Dropped;
  // A replica on a hung disk may never catch up. One that has not answered may have the events.
  const NodeId asked = search.node ? search.node : identity_->node();
  search.is_behind |= poll.unanswered.contains(partition) ||
                      (lack == watch::Lack::Behind && !shards_.disk_health(asked).is_stalled);
  search.tried.insert(search.node);
  if (search.node && lack != watch::Lack::Dropped)
    service_.note_answer(partition, search.node, {.error = {ErrorCode::kNotLeader, {}}});
  std::vector<NodeId> nodes = peers_.dialers().connected();
  nodes.insert(nodes.begin(), NodeId());
  const auto next =
      std::ranges::find_if(nodes, [&](NodeId node) { return !search.tried.contains(node); });
  if (next != nodes.end()) search.node = *next;
  return next != nodes.end();
}

}  // namespace kahuna::node
