#include "kahuna/node/handlers/leases.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr size_t kKeysAtOnce = 256;
constexpr Duration kLeaseWaitersReview = Duration::millis(100);

}  // namespace

// One page of the keys of a lease.
struct Leases::Page {
  std::string lease;
  std::vector<std::pair<std::string, uint64_t>> keys;  // with their places
  size_t next = 0, left = 0;
  bool failed = false;
};

Leases::Leases(Host& host, Router& router, Service& service)
    : host_(host), router_(router), service_(service), ids_(host, "leases") {
  using enum partition::RequestKind;
  for (const partition::RequestKind kind : {LeaseRevoke, LeaseRenew})
    service.handlers().add(
        partition::kind_of(kind),
        {.accepts = [](const Request& request, PartitionId) { return !is_passed_on(request); },
         .serve = [this, kind](Call&& call) { serve(std::move(call), kind == LeaseRevoke); }});
}

void Leases::serve(Call&& call, bool revokes) {
  Request request = call.request;
  request.own = request.forwarded = true;
  const Time until = request.deadline.end();
  service_.ask(std::move(request), [this, call = std::make_shared<Call>(std::move(call)), revokes,
                                    until](Response&& response) {
    if (response.ok() && (revokes || response.answer == Answer::kNotFound))
      return respond_after_keys(call, std::move(response), until);
    call->done(std::move(response));
  });
}

void Leases::respond_after_keys(const std::shared_ptr<Call>& call, Response response, Time until) {
  const std::string& lease = call->request.command.key;
  const auto [ending, is_new] = endings_.try_emplace(lease, Ending{.window = kKeysAtOnce});
  ending->second.late.push_back({call, std::move(response), until});
  review_.within(kLeaseWaitersReview);
  if (is_new) read_page(lease);
}

// A node that stops deletes no more keys. The client then waits at the next leader.
void Leases::review_waiters() {
  const Time next = host_.clock->now() + kLeaseWaitersReview;
  std::vector<Waiter> failed;
  for (auto& [lease, ending] : endings_)
    for (std::vector<Waiter>* waiters : {&ending.early, &ending.late})
      for (Waiter& waiter : std::exchange(*waiters, {})) {
        const bool waits = waiter.until > next && !service_.view().is_closed();
        (waits ? *waiters : failed).push_back(std::move(waiter));
        if (waits) review_.by(next);
      }
  for (const Waiter& waiter : failed) {
    SOMETIMES(keys_of_a_lease_outlast_a_request);
    const bool has_revoked = waiter.response.answer == Answer::kDone;
    waiter.call->done({.error = {has_revoked ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                                 "the keys of the lease are still being deleted; repeat the "
                                 "request to wait for them"}});
  }
}

// The last read has found no ended lease.
void Leases::end(const std::string& lease) {
  Ending& ending = endings_.at(lease);
  std::vector<Waiter> served = std::exchange(ending.early, {});
  if (ending.is_read_outdated || !ending.late.empty())
    read_page(lease);
  else
    endings_.erase(lease);
  for (Waiter& waiter : served) waiter.call->done(std::move(waiter.response));
}

void Leases::send(Request request, Callback<void(Response&&)> done) {
  router_.send(std::move(request), host_.clock->now() + kTimeout, std::move(done));
}

void Leases::finish(std::string lease) {
  const auto [ending, is_new] = endings_.try_emplace(lease, Ending{.window = kKeysAtOnce});
  ending->second.is_read_outdated = true;
  if (is_new) read_page(lease);
}

void Leases::retry(const std::string& lease) {
  host_.clock->call_at(host_.clock->now() + kRetryDelay,
                       lifetime_.guard([this, lease] { read_page(lease); }));
}

void Leases::read_page(const std::string& lease) {
  Ending& ending = endings_.at(lease);
  ending.is_read_outdated = false;
  for (Waiter& waiter : std::exchange(ending.late, {})) ending.early.push_back(std::move(waiter));
  Request request;
  request.command.kind = partition::kLeaseShow;
  request.command.key = lease;
  request.command.body =
      make_body([](auto& builder) { return leases::CreateShow(builder, 0, /*attachments=*/true); });
  send(std::move(request), [this, lease](Response&& shown) {
    if (!shown.ok()) return retry(lease);
    const auto body = Body<leases::Shown>::read(shown.body);
    if (!body || !(*body)->ended()) return end(lease);
    auto page = std::make_shared<Page>(Page{.lease = lease});
    if ((*body)->keys())
      for (const leases::Key* key : *(*body)->keys())
        page->keys.emplace_back(text_of(key->bytes()), key->place());
    if (page->keys.empty()) return detach_page(page);
    page->left = page->keys.size();
    for (size_t i = endings_.at(lease).window; i > 0; --i) delete_next_key(page);
  });
}

void Leases::delete_next_key(const std::shared_ptr<Page>& page) {
  if (page->next == page->keys.size()) return;
  const auto& [key, place] = page->keys[page->next++];
  const uint64_t id = partition::lease_id(page->lease).value_or(0);
  Request request;
  request.command.kind = partition::kLeaseDrop;
  request.command.key = key;
  request.command.operation = {id, place, service_.view().watermark()};
  request.command.body = make_body([id](auto& builder) { return leases::CreateDrop(builder, id); });
  send(std::move(request), [this, page](Response&& deleted) {
    page->failed = page->failed || !deleted.ok();
    if (--page->left > 0) return delete_next_key(page);
    if (page->failed) {
      SOMETIMES(keys_of_a_lease_are_listed_again);
      size_t& window = endings_.at(page->lease).window;
      window = std::max<size_t>(window / 16, 1);
      return retry(page->lease);
    }
    detach_page(page);
  });
}

void Leases::detach_page(const std::shared_ptr<Page>& page) {
  Request request;
  request.command.kind = partition::kLeaseForget;
  request.command.key = page->lease;
  request.command.operation = ids_.next(service_.view().watermark());
  request.command.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<leases::Key>> keys;
    for (const auto& [key, place] : page->keys) {
      const auto bytes =
          builder.CreateVector(reinterpret_cast<const uint8_t*>(key.data()), key.size());
      keys.push_back(leases::CreateKey(builder, bytes, place));
    }
    return leases::CreateForget(builder, builder.CreateVector(keys));
  });
  // There may be more keys.
  send(std::move(request), [this, page](Response&& forgotten) {
    size_t& window = endings_.at(page->lease).window;
    window = std::min(window * 2, kKeysAtOnce);
    forgotten.ok() ? read_page(page->lease) : retry(page->lease);
  });
}

}  // namespace kahuna::node
