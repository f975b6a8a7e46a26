// The service Election, except for Campaign (locks.cc). The oldest key under NAME/ leads.
#include <algorithm>

#include "kahuna/gateway/etcd/lease_rights.h"
#include "kahuna/gateway/etcd/methods.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

// Changes the leader's key if that is still the key of its campaign.
void act_as_leader(Call& call, Step::What what) {
  const Fields fields(call.request), leader(fields.bytes(etcdpb::AsLeader::kLeader));
  if (!fields.has_message(etcdpb::AsLeader::kLeader))
    return call.fail({Code::kUnknown, "\"leader\" field must be provided"});
  const keyspace::Keys own{leader.text(etcdpb::LeaderKey::kKey)};
  // The revision 0 would match an absent key.
  const int64_t created = std::max<int64_t>(leader.number(etcdpb::LeaderKey::kRev), 1);
  Step step{.what = Step::What::kTxn,
            .compares = {{.keys = own, .field = keyspace::Field::kCreated, .number = created}},
            .then = {{what, own, fields.text(etcdpb::AsLeader::kValue),
                      leader.number(etcdpb::LeaderKey::kLease)}}};
  if (!call.may(step)) return;
  if_may_use_leases(call, leases_named_in(step), [what, step](Call& allowed) {
    allowed.submit({.step = step}, [what](Call& self, const Reply& reply) {
      if (!reply.step.succeeded && what == Step::What::kPut)
        return self.fail({Code::kUnknown, "election: not leader"});
      self.reply(reply.status.revision);
    });
  });
}

keyspace::Keys candidates_of(const Call& call) {
  return keys_under(Fields(call.request).text(etcdpb::Election::kName) + "/");
}

void send_leader(Call& call, int64_t revision, const keyspace::Pair& leader) {
  std::string message = call.space->header(revision);
  add_pair(message, etcdpb::Leader::kKv, leader);
  call.send(message);
}

// Keeps a copy of all candidates, and sends the leader after each revision that changes it.
class Observation final : public Watcher {
 public:
  // `reported`: the leader that was last sent to the client.
  Observation(Call& call, keyspace::Pair reported)
      : call_(call.shared_from_this()), reported_(std::move(reported)) {}

  static void begin(Call& call, const keyspace::Pair& reported) {
    if (!call.may_keep(candidates_of(call))) return;
    call.submit(
        {.step = {.keys = candidates_of(call)}}, [reported](Call& self, const Reply& reply) {
          Hub& hub = self.space->hub;
          if (hub.size() >= Hub::kWatchersMax) self.fail(kTooManyRequests);
          if (!self.is_open()) return;
          const auto observation = std::make_shared<Observation>(self, reported);
          for (const keyspace::Pair& pair : reply.step.pairs)
            observation->candidates_[pair.key] = pair;
          observation->report(reply.status.revision);
          self.set_open_ended();
          hub.add(observation, candidates_of(self), reply.status.revision + 1, reply.status);
          self.on_end = [&hub, weak = std::weak_ptr(observation)] {
            if (const auto still = weak.lock()) hub.remove(*still);
          };
        });
  }

  void take(Events events, int64_t) override {
    if (!call_->may(Right::kRead, candidates_of(*call_))) return;
    for (size_t i = 0; i < events.size(); ++i) {
      const keyspace::Pair& pair = events[i]->pair;
      if (pair.version == 0)
        candidates_.erase(pair.key);
      else
        candidates_[pair.key] = pair;
      if (i + 1 == events.size() || events[i + 1]->pair.modified != pair.modified)
        report(pair.modified);
    }
  }
  bool is_full() const override { return call_->is_full(); }
  void on_lost(int64_t compacted) override {
    if (compacted == 0) return call_->fail(failure_of(Refusal::kNoKeyspace));
    call_->context.later({}, [call = call_, reported = reported_] { begin(*call, reported); });
  }

 private:
  void report(int64_t revision) {
    const auto oldest = std::ranges::min_element(
        candidates_, {}, [](const auto& each) { return each.second.created; });
    if (oldest == candidates_.end() || oldest->second == reported_) return;
    reported_ = oldest->second;
    send_leader(*call_, revision, reported_);
  }

  const CallPtr call_;
  keyspace::Pair reported_;
  std::map<std::string, keyspace::Pair> candidates_;
};

}  // namespace

void proclaim(Call& call) {
  act_as_leader(call, Step::What::kPut);
}

void resign(Call& call) {
  act_as_leader(call, Step::What::kDelete);
}

void show_leader(Call& call) {
  Step step{.keys = candidates_of(call),
            .selection = {.limit = 1, .order = keyspace::Field::kCreated}};
  if (!call.may(step)) return;
  call.submit({.step = std::move(step)}, [](Call& self, const Reply& reply) {
    if (reply.step.pairs.empty()) return self.fail({Code::kUnknown, "election: no leader"});
    send_leader(self, reply.status.revision, reply.step.pairs[0]);
    self.finish();
  });
}

void observe(Call& call) {
  Observation::begin(call, {});
}

}  // namespace kahuna::gateway::etcd
