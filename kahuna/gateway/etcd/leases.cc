// The service Lease.
#include <algorithm>

#include "kahuna/gateway/etcd/lease_rights.h"
#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/node/auth/gate.h"
#include "runtime/bytes.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

std::string granted_fields(const keyspace::Lease& lease) {
  using Out = etcdpb::LeaseReply;
  return Writer().number(Out::kId, lease.id).number(Out::kTtl, lease.granted_seconds).take();
}

bool may_read_attached(Call& call, const Reply& reply) {
  return std::ranges::all_of(reply.step.pairs, [&](const keyspace::Pair& pair) {
    return call.may(Right::kRead, {pair.key});
  });
}

// One batch of renewals is under way at a time, so the responses keep the order of the requests.
class KeepAlive final : public grpc::Handler, public std::enable_shared_from_this<KeepAlive> {
 public:
  explicit KeepAlive(CallPtr call) : call_(std::move(call)) {}

  void on_message(grpc::Message message) override {
    waiting_.push_back(Fields(message.bytes).number(etcdpb::Lease::kId));
    advance();
  }
  void on_half_close() override {
    has_ended_ = true;
    advance();
  }
  bool is_full() const override {
    return waiting_.size() == keyspace::kRenewalsMax || call_->is_full();
  }

 private:
  void advance() {
    if (is_renewing_ || !call_->is_open()) return;
    if (waiting_.empty()) return has_ended_ ? call_->finish() : void();
    is_renewing_ = true;
    const std::vector<int64_t> ids = std::exchange(waiting_, {});
    if_may_use_leases(*call_, ids, [self = shared_from_this(), ids](Call& call) {
      call.space->renew(ids, [self](const Result<Reply>& reply, auto leases) {
        self->send_replies(reply, leases);
      });
    });
  }

  void send_replies(const Result<Reply>& reply, std::span<const keyspace::Lease> leases) {
    if (!is_served(reply)) return call_->fail(failure_of(reply));
    for (const keyspace::Lease& lease : leases)
      call_->send(call_->space->header(reply->status.revision) + granted_fields(lease));
    is_renewing_ = false;
    advance();
  }

  const CallPtr call_;
  std::vector<int64_t> waiting_;
  bool is_renewing_ = false, has_ended_ = false;
};

}  // namespace

void grant_lease(Call& call) {
  const Fields fields(call.request);
  call.submit({.what = Request::What::kGrant,
               .leases = {fields.number(etcdpb::Grant::kId)},
               .seconds = fields.number(etcdpb::Grant::kTtl)},
              [](Call& self, const Reply& reply) {
                self.reply(reply.status.revision, granted_fields(reply.leases.at(0)));
              });
}

void revoke_lease(Call& call) {
  const int64_t id = Fields(call.request).number(etcdpb::Lease::kId);
  if_may_use_leases(call, {id}, [id](Call& self) {
    if (self.is_guarded())
      self.context.service.gate().audit.write(
          {"lease-revoked", self.caller ? self.caller->user() : self.account, "etcd",
           self.from.host,
           hex_digits(static_cast<uint64_t>(id), 16) + " of the keyspace " + self.space->name});
    self.submit({.what = Request::What::kRevoke, .leases = {id}});
  });
}

void show_lease(Call& call) {
  const Fields fields(call.request);
  const auto what =
      fields.flag(etcdpb::Lease::kKeys) ? Request::What::kLeaseKeys : Request::What::kShowLease;
  call.submit({.what = what, .leases = {fields.number(etcdpb::Lease::kId)}},
              [](Call& self, const Reply& reply) {
                if (!may_read_attached(self, reply)) return;
                const keyspace::Lease& lease = reply.leases.at(0);
                Writer out;
                out.number(etcdpb::LeaseReply::kId, lease.id)
                    .number(etcdpb::LeaseReply::kTtl, lease.left_seconds)
                    .number(etcdpb::LeaseReply::kGrantedTtl, lease.granted_seconds);
                for (const keyspace::Pair& pair : reply.step.pairs)
                  out.text(etcdpb::LeaseReply::kKeys, pair.key);
                self.reply(reply.status.revision, out.take());
              });
}

// The id is enough to use a lease without keys, so only a reader of all keys may list the ids.
void list_leases(Call& call) {
  if (!call.may(Right::kRead, keys_under(""))) return;
  call.submit({.what = Request::What::kListLeases}, [](Call& self, const Reply& reply) {
    Writer out;
    for (const keyspace::Lease& lease : reply.leases)
      out.message(etcdpb::Leases::kLeases, Writer().number(etcdpb::Lease::kId, lease.id).take());
    self.reply(reply.status.revision, out.take());
  });
}

std::shared_ptr<grpc::Handler> keep_alive(CallPtr call) {
  return std::make_shared<KeepAlive>(std::move(call));
}

}  // namespace kahuna::gateway::etcd
