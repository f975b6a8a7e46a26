#include "kahuna/node/handlers/lease_keys.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "kahuna/partition/format/lease.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr Duration kSweepStepTimeout = Duration::seconds(10);
constexpr size_t kLeasedKeysAtOnce = 128;
// The put of a younger attachment may be under way, and a detachment would cost it a retry.
constexpr uint64_t kAttachmentAgeMsMin = 2'000;

}  // namespace

struct LeaseKeys::Attachment {
  std::string key;
  uint64_t place = 0;
  Timestamp version;
  bool belongs = false;  // the key's last write has named the lease

  static auto encode(flatbuffers::FlatBufferBuilder& builder, const Attachments& keys) {
    std::vector<flatbuffers::Offset<leases::Key>> list;
    for (const Attachment& each : keys)
      list.push_back(
          leases::CreateKey(builder, bytes_in(builder, each.key), each.place, 0, each.belongs));
    return builder.CreateVector(list);
  }
};

struct LeaseKeys::Page {
  Response response;
  bool is_alive = false;  // false: the fields below are empty
  uint64_t ttl_ms = 0, left_ms = 0;
  Attachments keys;
  std::string next;
};

LeaseKeys::LeaseKeys(Host& host, Fibers& fibers, Router& router, Service& service, Leases& ends)
    : fibers_(fibers), router_(router), service_(service), leases_(ends), ids_(host, "lease keys") {
  service.handlers().add(
      partition::kind_of(partition::RequestKind::LeaseAttach),
      {.accepts = [](const Request& request,
                     PartitionId) { return !Leases::is_passed_on(request); },
       .serve = [this](Call&& call) { attach(std::make_shared<Call>(std::move(call)), true); }});
  const auto shows_keys = [](const Request& request, PartitionId) {
    const auto body = Body<leases::Show>::read(request.command.body);
    return body && !(*body)->attachments();
  };
  const auto serve_show = [this](Call&& call) {
    fibers_.spawn("lease show", [this, call = std::make_shared<Call>(std::move(call))](Suspend s) {
      const Time until = call->request.deadline.end();
      Result<Response> shown = show(s, call->request);
      if (!shown) return call->done({.error = std::move(shown.error())});
      if (const auto body = Body<leases::Shown>::read(shown->body); body && (*body)->ended())
        return leases_.respond_after_keys(call, {.answer = Answer::kNotFound}, until);
      const Result<> admitted = call->responder->admit_answer(memory_of(*shown));
      call->done(admitted ? *std::move(shown) : Response{.error = admitted.error()});
    });
  };
  service.handlers().add(partition::kLeaseShow, {.accepts = shows_keys, .serve = serve_show});
}

void LeaseKeys::attach(const std::shared_ptr<Call>& call, bool may_wait) {
  Request request = call->request;
  request.own = request.forwarded = true;
  const auto body =
      Body<leases::Attach>::read(call->request.command.body);  // Service has validated it
  const size_t full = FAULT_POINT(lease_is_swept_early) ? 1 : partition::kLeaseKeysMax;
  request.command.body = make_body([&](auto& builder) {
    return leases::CreateAttach(builder, bytes_in(builder, view_of((*body)->key())),
                                may_wait ? full : 0);
  });
  const Time until = request.deadline.end();
  service_.ask(std::move(request), [this, call, until](Response&& response) {
    const std::string& lease = call->request.command.key;
    if (response.answer == Answer::kNotFound)
      return leases_.respond_after_keys(call, std::move(response), until);
    if (response.answer == Answer::kWaits) return begin_sweep(lease, call);
    if (const auto attached = Body<leases::Attached>::read(response.body);
        attached && (*attached)->keys() > 0) {
      const uint64_t period =
          std::max(service_.options().limits.index_step, std::bit_floor((*attached)->keys()));
      if ((*attached)->place() % period == 0) begin_sweep(lease, nullptr);
    }
    call->done(std::move(response));
  });
}

Result<Response> LeaseKeys::show(Suspend s, const Request& request) {
  const std::string& lease = request.command.key;
  const Time deadline = request.deadline.end();
  Page page{.next = text_of((*Body<leases::Show>::read(request.command.body))->from())};
  Attachments shown;
  std::string next;
  size_t bytes = 0, former = 0;
  do {
    ASSIGN_OR_RETURN(page, read_page(s, lease, page.next, deadline));
    if (!page.is_alive) return std::move(page.response);
    RETURN_IF_ERROR(read_keys(s, lease, page.keys, deadline));
    former += std::erase_if(page.keys, [](const Attachment& each) { return !each.belongs; });
    if (former >= service_.options().limits.index_step) begin_sweep(lease, nullptr);
    for (Attachment& each : page.keys) {
      bytes += each.key.size();
      if (shown.size() == partition::kShownKeysMax || bytes > partition::kShownBytesMax) {
        next = std::move(each.key);
        break;
      }
      shown.push_back(std::move(each));
    }
  } while (next.empty() && !page.next.empty());
  page.response.body = make_body([&](auto& builder) {
    const auto keys = Attachment::encode(builder, shown);
    return leases::CreateShown(builder, page.ttl_ms, page.left_ms, false, keys,
                               bytes_in(builder, next));
  });
  return std::move(page.response);
}

// --- sweeps ---

void LeaseKeys::begin_sweep(const std::string& lease, std::shared_ptr<Call> waiter) {
  const auto [found, is_new] = sweeps_.try_emplace(lease);
  if (waiter) found->second.late.push_back(std::move(waiter));
  if (!is_new) return;
  fibers_.spawn("lease sweep", [this, lease](Suspend s) {
    Sweep& sweep = sweeps_.at(lease);
    do {
      sweep.early = std::exchange(sweep.late, {});
      const Result<> swept = run_pass(s, lease, sweep);
      for (const auto& call : std::exchange(sweep.early, {})) {
        if (swept)
          attach(call, /*may_wait=*/false);
        else
          call->done(
              {.error = {ErrorCode::kUnavailable,
                         "the lease could not check its keys; try again: " + swept.error().text}});
      }
    } while (!sweep.late.empty());
    sweeps_.erase(lease);
  });
}

Result<> LeaseKeys::run_pass(Suspend s, const std::string& lease, Sweep& sweep) {
  Page page;
  do {
    const Time deadline = fibers_.clock().now() + kSweepStepTimeout;
    ASSIGN_OR_RETURN(page, read_page(s, lease, page.next, deadline));
    const uint64_t now_ms = txn::millis_of(service_.view().marks().version);
    if (sweep.early.empty())
      std::erase_if(page.keys, [&](const Attachment& each) {
        return txn::millis_of(each.version) + kAttachmentAgeMsMin > now_ms;
      });
    RETURN_IF_ERROR(read_keys(s, lease, page.keys, deadline));
    std::erase_if(page.keys, [](const Attachment& each) { return each.belongs; });
    if (page.keys.empty()) continue;
    RETURN_IF_ERROR(detach(s, lease, std::move(page.keys)));
    for (Waiters* waiters : {&sweep.early, &sweep.late})
      for (const auto& call : std::exchange(*waiters, {})) attach(call, /*may_wait=*/true);
  } while (!page.next.empty());
  return {};
}

// LSE4.
Result<> LeaseKeys::detach(Suspend s, const std::string& lease, Attachments keys) {
  const Time deadline = fibers_.clock().now() + kSweepStepTimeout;
  const auto notify_lease = [&](bool is_closed) {
    const std::string body = make_body([&](auto& builder) {
      return leases::CreateDetach(builder, Attachment::encode(builder, keys), is_closed);
    });
    if (FAULT_POINT(lease_sweep_is_slow))
      s.sleep_until(fibers_.clock().now() + Duration::millis(50));
    return router_.call(
        s,
        {.command = {.kind = partition::kind_of(partition::RequestKind::LeaseDetach),
                     .operation = ids_.next(service_.view().watermark()),
                     .key = lease,
                     .body = body}},
        deadline);
  };
  const Response retired = notify_lease(/*is_closed=*/false);
  if (!retired.ok()) return fail(retired.error);
  if (retired.answer != Answer::kDone) return {};  // the lease has ended

  const uint64_t id = partition::lease_id(lease).value_or(0);
  const std::string body =
      make_body([id](auto& builder) { return leases::CreateDrop(builder, id); });
  const Watermark start = std::max(service_.view().watermark(), retired.stamp);  // LSE3
  std::vector<Request> requests;
  for (const Attachment& each : keys)
    requests.push_back({.command = {.kind = partition::kind_of(partition::RequestKind::LeaseClose),
                                    .operation = {id, each.place | partition::kClosedPlace, start},
                                    .key = each.key,
                                    .body = body}});
  ASSIGN_OR_RETURN(const auto closed, call_in_batches(s, std::move(requests), deadline));
  for (size_t i = 0; i < keys.size(); ++i) keys[i].belongs = closed[i].answer != Answer::kDone;

  const Response detached = notify_lease(/*is_closed=*/true);
  if (!detached.ok()) return fail(detached.error);
  return {};
}

// --- requests ---

Result<LeaseKeys::Page> LeaseKeys::read_page(Suspend s, const std::string& lease,
                                             std::string_view from, Time deadline) {
  Request request{.command = {.kind = partition::kLeaseShow, .key = lease}, .own = true};
  request.command.body = make_body([&](auto& builder) {
    return leases::CreateShow(builder, bytes_in(builder, from), /*attachments=*/true);
  });
  Page page{.response = router_.call(s, std::move(request), deadline)};
  if (!page.response.ok()) return fail(std::move(page.response.error));
  const auto shown = Body<leases::Shown>::read(page.response.body);
  if (!shown || (*shown)->ended()) return page;
  page.is_alive = true;
  page.ttl_ms = (*shown)->ttl_ms();
  page.left_ms = (*shown)->left_ms();
  page.next = text_of((*shown)->next());
  for (const leases::Key* key : all((*shown)->keys()))
    page.keys.push_back({text_of(key->bytes()), key->place(), Timestamp(key->version())});
  return page;
}

Result<> LeaseKeys::read_keys(Suspend s, const std::string& lease, Attachments& keys,
                              Time deadline) {
  std::vector<Request> requests;
  for (const Attachment& each : keys)
    requests.push_back(
        {.command = {.kind = partition::CommandKind::kExists, .key = each.key}, .own = true});
  ASSIGN_OR_RETURN(const auto found, call_in_batches(s, std::move(requests), deadline));
  const auto id = partition::lease_id(lease);
  for (size_t i = 0; i < keys.size(); ++i) {
    const auto details = Body<keys::Details>::read(found[i].body);
    keys[i].belongs = details && (*details)->lease() == id;
  }
  return {};
}

Result<std::vector<Response>> LeaseKeys::call_in_batches(Suspend s, std::vector<Request> requests,
                                                         Time deadline) {
  std::vector<Response> responses;
  while (responses.size() < requests.size()) {
    const auto first = std::make_move_iterator(requests.begin() + std::ssize(responses));
    const auto count =
        static_cast<ptrdiff_t>(std::min(kLeasedKeysAtOnce, requests.size() - responses.size()));
    for (Response& response : router_.call_all(s, {first, first + count}, deadline)) {
      if (!response.ok()) return fail(std::move(response.error));
      responses.push_back(std::move(response));
    }
  }
  return responses;
}

}  // namespace kahuna::node
