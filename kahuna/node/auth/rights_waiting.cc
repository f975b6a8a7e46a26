// ask_as(), and the two judgements that wait for an answer: of leases and of watches.
#include "kahuna/keyspace/prefixes.h"
#include "kahuna/node/auth/rights.h"
#include "kahuna/partition/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

struct Entering {
  std::shared_ptr<Caller> caller;
  Service& service;
  Request request;
  CountedPtr<Service::Asker> asker;
  uint64_t id;

  void refuse(Error error) const { service.turn_away(request, asker, id, std::move(error)); }
  void go_on() { service.ask(std::move(request), asker, id); }
};

// A watch waits long. Its caller may have lost the right by the time that events come.
class JudgedWatch final : public Service::Asker {
 public:
  explicit JudgedWatch(Entering entering) : its_(std::move(entering)) {}

  void answer(uint64_t id, Response&& response) override {
    its_.caller->prepare(
        [self = CountedPtr<JudgedWatch>(this), id, response = std::move(response)]() mutable {
          const Entering& its = self->its_;
          if (auto allowed = judge_rights(*its.caller, its.request); !allowed)
            response = {.error = allowed.error()};
          its.asker->answer(id, std::move(response));
        });
  }
  Result<> admit_answer(size_t bytes) const override { return its_.asker->admit_answer(bytes); }
  bool is_there() const override { return its_.asker->is_there(); }
  bool is_counted() const override { return its_.asker->is_counted(); }

 private:
  const Entering its_;
};

// A lease has no owner, so its keys decide. Reads them page by page, from that key on, and skips the rest of a
// granted prefix.
void judge_lease(Entering its, access::Right right, std::string_view from = {}) {
  Request show;
  show.command.kind = partition::kLeaseShow;
  show.command.key = its.request.command.key;
  show.command.body = make_body(
      [&](auto& builder) { return leases::CreateShow(builder, bytes_in(builder, from)); });
  show.timeout = its.request.timeout;
  Service& service = its.service;
  service.ask(std::move(show), [its = std::move(its), right](Response&& response) mutable {
    if (!response.ok()) return its.refuse(std::move(response.error));
    if (response.answer == Answer::kNotFound) return its.go_on();
    const auto page = Body<leases::Shown>::read(response.body);
    if (!page) return its.refuse({ErrorCode::kVersion, "a node's answer is not understood"});
    for (const leases::Key* key : all((*page)->keys()))
      if (!its.caller->has(right, view_of(key->bytes())))
        return its.refuse(
            its.caller->lacks(right, "a key of the lease " + access::shown(its.request.command.key))
                .error());
    if (!(*page)->next()) return its.go_on();
    std::string next = text_of((*page)->next());
    for (const auto& [prefix, granted] : its.caller->grants()) {
      if (granted < right || !next.starts_with(prefix)) continue;
      const keyspace::Keys covered = keyspace::keys_under(prefix);
      if (covered.is_open()) return its.go_on();
      next = covered.end;
    }
    judge_lease(std::move(its), right, next);
  });
}

}  // namespace

void ask_as(const std::shared_ptr<Caller>& caller, Service& service, Request&& request,
            CountedPtr<Service::Asker> asker, uint64_t id) {
  if (auto allowed = judge_rights(*caller, request); !allowed)
    return service.turn_away(request, asker, id, std::move(allowed.error()));
  const partition::Kind* kind = partition::find_kind(request.kind());
  if (kind && kind->name.starts_with("lease-") && kind->name != "lease-grant" &&
      !MUTANT(keys_of_a_lease_not_judged)) {
    const auto right = kind->writes() ? access::Right::kWrite : access::Right::kRead;
    if (!caller->has(right, ""))
      return judge_lease({caller, service, std::move(request), std::move(asker), id}, right);
  }
  if (request.kind() == kWatchRequest)
    asker = make_counted<JudgedWatch>(Entering{caller, service, request, asker, id});
  if (request.kind() == kScriptRequest || request.kind() == kUsersRequest) request.caller = caller;
  service.ask(std::move(request), std::move(asker), id);
}

}  // namespace kahuna::node
