// Lock and Campaign. Each contender puts the key NAME/LEASE, and the oldest key holds the lock.
// The Go client's package `concurrency` uses the same keys, so both kinds of contenders exclude each other.
#include <charconv>

#include "kahuna/gateway/etcd/lease_rights.h"
#include "kahuna/gateway/etcd/methods.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

constexpr int64_t kOwnLeaseSeconds = 60;

enum class Goal : uint8_t { kLock, kLeadership };

class Contender final : public std::enable_shared_from_this<Contender> {
 public:
  Contender(Call& call, int64_t lease, Goal goal)
      : call_(call.shared_from_this()),
        name_(Fields(call.request).text(etcdpb::Lock::kName)),
        lease_(lease),
        goal_(goal) {
    char digits[20];
    own_.key =
        name_ + "/" + std::string(digits, std::to_chars(digits, std::end(digits), lease, 16).ptr);
  }

  // A repeated call keeps its place, and its put stops the earlier call from withdrawing the key.
  void enter() {
    Step step{.what = Step::What::kPut,
              .keys = own_,
              .value = Fields(call_->request).text(etcdpb::Campaign::kValue),
              .lease = lease_,
              .wants_previous = true};
    call_->submit(
        {.step = std::move(step)}, [self = shared_from_this()](Call&, const Reply& reply) {
          self->is_creator_ = reply.step.pairs.empty();
          self->created_ = self->is_creator_ ? reply.status.revision : reply.step.pairs[0].created;
          self->check_queue();
        });
  }

 private:
  // Waits for the deletion of the key in front.
  struct Wait final : Watcher {
    explicit Wait(std::shared_ptr<Contender> its_contender) : contender(std::move(its_contender)) {}
    void take(Events events, int64_t) override {
      for (const SharedEvent* event : events)
        if (event->pair.version == 0) return end();
    }
    void on_lost(int64_t) override { end(); }
    void end() {
      const auto woken = std::exchange(contender, nullptr);
      if (!woken) return;
      woken->check_queue_after({});
      woken->call_->space->hub.remove(*this);
    }
    std::shared_ptr<Contender> contender;
  };

  void check_queue_after(Duration pause) {
    call_->context.later(pause, [self = shared_from_this()] { self->check_queue(); });
  }

  void check_queue() {
    if (!call_->is_open()) return withdraw();
    const Step in_front{.keys = keys_under(name_ + "/"),
                        .selection = {.limit = 1,
                                      .order = keyspace::Field::kCreated,
                                      .descending = true,
                                      .keys_only = true,
                                      .created_max = created_ - 1}};
    Step step{.what = Step::What::kTxn,
              .compares = {{.keys = own_, .field = keyspace::Field::kCreated, .number = created_}},
              .then = {in_front}};
    call_->space->submit(
        {.step = std::move(step)},
        [self = shared_from_this()](const Result<Reply>& reply) { self->on_queue(reply); },
        kPollTimeout);
  }

  void on_queue(const Result<Reply>& reply) {
    if (!reply) return check_queue_after(kRetryPause);
    Hub& hub = call_->space->hub;
    if (!is_served(reply))
      call_->fail(failure_of(reply));
    else if (!reply->step.succeeded)
      call_->fail({Code::kUnknown, "mutex: session is expired"});
    else if (hub.size() >= Hub::kWatchersMax)
      call_->fail(kTooManyRequests);
    if (!call_->is_open() || !call_->may(Right::kWrite, *call_->kept_keys)) return withdraw();
    const auto& in_front = reply->step.replies.at(0).pairs;
    if (in_front.empty()) return grant(reply->status.revision);
    call_->set_open_ended();
    const auto wait = std::make_shared<Wait>(shared_from_this());
    hub.add(wait, {in_front[0].key}, reply->status.revision + 1, reply->status);
    call_->on_end = [weak = std::weak_ptr(wait)] {
      if (const auto still = weak.lock()) still->end();
    };
  }

  void grant(int64_t revision) {
    if (goal_ == Goal::kLock)
      return call_->reply(revision, Writer().message(etcdpb::LockReply::kKey, own_.key).take());
    Writer leader;
    leader.text(etcdpb::LeaderKey::kName, name_)
        .text(etcdpb::LeaderKey::kKey, own_.key)
        .number(etcdpb::LeaderKey::kRev, created_)
        .number(etcdpb::LeaderKey::kLease, lease_);
    call_->reply(revision, Writer().message(etcdpb::CampaignReply::kLeader, leader.take()).take());
  }

  // The key stays if another call has put it, because that call may hold the lock. If this fails, the lease ends the key.
  void withdraw() {
    if (!is_creator_) return;
    Step step{.what = Step::What::kTxn,
              .compares = {{.keys = own_, .field = keyspace::Field::kModified, .number = created_}},
              .then = {{Step::What::kDelete, own_}}};
    call_->space->submit({.step = std::move(step)}, [](const Result<Reply>&) {});
  }

  const CallPtr call_;
  const std::string name_;
  const int64_t lease_;
  keyspace::Keys own_;
  int64_t created_ = 0;
  bool is_creator_ = false;
  const Goal goal_;
};

void contend(Call& call, Goal goal) {
  const Fields fields(call.request);
  if (!call.may_keep(keys_under(fields.text(etcdpb::Lock::kName) + "/"))) return;
  if (const int64_t lease = fields.number(etcdpb::Lock::kLease))
    return if_may_use_leases(call, {lease}, [lease, goal](Call& self) {
      std::make_shared<Contender>(self, lease, goal)->enter();
    });
  call.submit({.what = Request::What::kGrant, .leases = {0}, .seconds = kOwnLeaseSeconds},
              [goal](Call& self, const Reply& reply) {
                std::make_shared<Contender>(self, reply.leases.at(0).id, goal)->enter();
              });
}

}  // namespace

void lock(Call& call) {
  contend(call, Goal::kLock);
}

void campaign(Call& call) {
  contend(call, Goal::kLeadership);
}

void unlock(Call& call) {
  Step step{Step::What::kDelete, {Fields(call.request).text(etcdpb::Unlock::kKey)}};
  if (call.may(step)) call.submit({.step = std::move(step)});
}

}  // namespace kahuna::gateway::etcd
