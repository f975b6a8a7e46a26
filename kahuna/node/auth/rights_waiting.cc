// send_as(), and the checks of rights that wait for a response: of leases, watches, locks and keyspaces.
#include "kahuna/keyspace/prefixes.h"
#include "kahuna/node/admission/demand.h"
#include "kahuna/node/api/hold_owner.h"
#include "kahuna/node/api/reports.h"
#include "kahuna/node/api/withdrawal.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/auth/rights.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

// Responds with the refusal, and counts the request.
void deny(FrontendApi& service, const Request& request, Responder& responder, uint64_t id,
          Error error) {
  Meter& meter = service.meter();
  meter.begin(meter.operation("native", service.handlers().name_of(request.kind())))
      .end(ending_of(error.code));
  responder.answer(id, {.error = std::move(error)});
}

// The audit log names each request that may take something from another user.
void note_act(const Caller& caller, const Request& request) {
  using partition::RequestKind;
  const std::string_view key = request.command.key;
  const auto name = [key](std::string_view prefix) {
    return access::shown(key.starts_with(prefix) ? key.substr(prefix.size()) : key);
  };
  switch (static_cast<RequestKind>(request.kind())) {
    case RequestKind::Unlock:
      if (const auto holder = Body<locks::Owner>::read(request.command.body);
          holder && view_of((*holder)->owner()).empty())
        caller.note("lock-broken", name(partition::kLockPrefix));
      break;
    case RequestKind::LeaseRevoke: caller.note("lease-revoked", name("")); break;
    case RequestKind::SequenceAlter:
      caller.note("sequence-altered", name(partition::kSequencePrefix));
      break;
    case RequestKind::SequenceDelete:
      caller.note("sequence-deleted", name(partition::kSequencePrefix));
      break;
    default: break;
  }
}

struct Admitted {
  std::shared_ptr<Caller> caller;
  FrontendApi& service;
  Request request;
  CountedPtr<Responder> responder;
  uint64_t id;

  void refuse(Error error) const { deny(service, request, *responder, id, std::move(error)); }
  void proceed() {
    note_act(*caller, request);
    service.ask(std::move(request), responder, id);
  }
};

// A watch waits long. Its caller may have lost the right by the time that events come.
class AuthorizedWatch final : public Responder {
 public:
  explicit AuthorizedWatch(Admitted admitted) : its_(std::move(admitted)) {}

  void answer(uint64_t id, Response&& response) override {
    its_.caller->prepare(
        [self = CountedPtr<AuthorizedWatch>(this), id, response = std::move(response)]() mutable {
          const Admitted& its = self->its_;
          if (auto allowed = authorize(*its.caller, its.service.handlers(), its.request); !allowed)
            response = {.error = allowed.error()};
          its.responder->answer(id, std::move(response));
        });
  }
  Result<> admit_answer(size_t bytes) const override { return its_.responder->admit_answer(bytes); }
  bool is_there() const override { return its_.responder->is_there(); }
  bool is_counted() const override { return its_.responder->is_counted(); }
  const MemoryAccount* account() const override { return its_.responder->account(); }

 private:
  const Admitted its_;
};

// A request that waits for a lock leaves the queue when its caller loses the right. A grant that
// was decided before stands, because its owner may rely on an earlier hold.
class AuthorizedLockWait final : public Responder {
 public:
  explicit AuthorizedLockWait(Admitted admitted)
      : its_(std::move(admitted)), monitor_(its_.caller->monitor([this] { review(); })) {}

  void answer(uint64_t id, Response&& response) override {
    monitor_.reset();
    if (!permission_ && response.error.code == ErrorCode::kUnavailable)
      response.error = permission_.error();
    its_.responder->answer(id, std::move(response));
  }
  Result<> admit_answer(size_t bytes) const override { return its_.responder->admit_answer(bytes); }
  bool is_there() const override { return permission_ && its_.responder->is_there(); }
  bool is_abandoned() const override { return its_.responder->is_abandoned(); }
  bool is_counted() const override { return its_.responder->is_counted(); }
  const MemoryAccount* account() const override { return its_.responder->account(); }

 private:
  void review() {
    if (permission_) permission_ = authorize(*its_.caller, its_.service.handlers(), its_.request);
    if (!permission_) its_.service.ask(withdrawal_of(its_.request), [](Response&&) {});
  }

  const Admitted its_;
  Result<> permission_;
  Caller::Monitor monitor_;
};

// A lease has no owner, so its keys decide. Reads them page by page, from that key on, and skips the rest of a
// granted prefix.
void authorize_lease(Admitted its, access::Right right, std::string_view from = {}) {
  Request show;
  show.command.kind = partition::kLeaseShow;
  show.command.key = its.request.command.key;
  show.command.body = make_body(
      [&](auto& builder) { return leases::CreateShow(builder, bytes_in(builder, from), true); });
  show.timeout = its.request.timeout;
  show.deadline = its.request.deadline;
  FrontendApi& service = its.service;
  service.ask(std::move(show), [its = std::move(its), right](Response&& response) mutable {
    if (!response.ok()) return its.refuse(std::move(response.error));
    if (response.answer == Answer::kNotFound) return its.proceed();
    const auto page = Body<leases::Shown>::read(response.body);
    if (!page) return its.refuse({ErrorCode::kVersion, "a node's answer is malformed"});
    for (const leases::Key* key : all((*page)->keys()))
      if (!its.caller->has(right, view_of(key->bytes())))
        return its.refuse(
            its.caller->lacks(right, "a key of the lease " + access::shown(its.request.command.key))
                .error());
    if (!(*page)->next()) return its.proceed();
    std::string next = text_of((*page)->next());
    for (const auto& [prefix, granted] : its.caller->grants()) {
      if (granted < right || !next.starts_with(prefix)) continue;
      const keyspace::Keys covered = keyspace::keys_under(prefix);
      if (covered.is_open()) return its.proceed();
      next = covered.end;
    }
    authorize_lease(std::move(its), right, next);
  });
}

void authorize_by_accounts(Admitted admitted) {
  auto its = std::make_unique<Admitted>(std::move(admitted));
  const Admitted& kept = *its;
  kept.service.gate().keyspaces.check(
      kept.caller, kept.request, [its = std::move(its)](Result<> allowed) {
        allowed ? its->proceed() : its->refuse(std::move(allowed.error()));
      });
}

}  // namespace

void send_as(const std::shared_ptr<Caller>& caller, FrontendApi& service, Request&& request,
             CountedPtr<Responder> responder, uint64_t id) {
  Result<> allowed = authorize(*caller, service.handlers(), request);
  // A client may open a connection for its renewals only after it has taken a lock.
  if (!allowed && allowed.error().code == ErrorCode::kOverloaded && is_urgent(request)) {
    caller->is_urgent = true;
    allowed = authorize(*caller, service.handlers(), request);
    caller->is_urgent = false;
  }
  if (!allowed) return deny(service, request, *responder, id, std::move(allowed.error()));
  if (KeyspaceGuard::guards(request.kind()) && !service.gate().has_users())
    return authorize_by_accounts({caller, service, std::move(request), std::move(responder), id});
  using partition::Permission;
  const Permission permission = service.handlers().permission_of(request.kind());
  if (permission == Permission::kLeaseKeys || permission == Permission::kAttach) {
    const auto right =
        service.handlers().writes(request.kind()) ? access::Right::kWrite : access::Right::kRead;
    if (!caller->has(right, ""))
      return authorize_lease({caller, service, std::move(request), std::move(responder), id},
                             right);
  }
  if (permission == Permission::kWatch)
    responder = make_counted<AuthorizedWatch>(Admitted{caller, service, request, responder, id});
  if (request.kind() == partition::kLock &&
      partition::lock_wanted(request.command.body).wait_ms > 0)
    responder = make_counted<AuthorizedLockWait>(Admitted{caller, service, request, responder, id});
  if (request.kind() == kScriptRequest || request.kind() == kUsersRequest ||
      request.kind() == kAuditRequest)
    request.caller = caller;
  if (request.kind() == kHoldRequest)
    request.command.value =
        HoldSender{caller->user(), caller->has(access::Right::kAdmin, "")}.encode();
  if (request.kind() == kReportsRequest && !caller->has(access::Right::kAdmin, ""))
    request.command.value = kWithoutKeyspaces;
  note_act(*caller, request);
  service.ask(std::move(request), std::move(responder), id);
}

}  // namespace kahuna::node
