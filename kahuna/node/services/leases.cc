#include "kahuna/node/services/leases.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kahuna/partition/kinds.h"
#include "kahuna/partition/lease.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr size_t kKeysAtOnce = 32;
constexpr size_t kWorkersMax =
    1024;  // each has a stack, and any number of leases may expire at once
constexpr Duration kLeaseRequestTimeout = Duration::seconds(10), kLeaseRetry = Duration::seconds(1);

}  // namespace

Time Leases::deadline() const {
  return clock_.now() + kLeaseRequestTimeout;
}

void Leases::finish(std::string lease) {
  if (batch_sizes_.try_emplace(lease, kKeysAtOnce).second) enqueue(std::move(lease));
}

void Leases::enqueue(std::string lease) {
  queue_.push_back(std::move(lease));
  if (workers_ == kWorkersMax) return;
  ++workers_;
  fibers_.spawn("end lease", [this](Suspend s) { work(s); });
}

void Leases::work(Suspend s) {
  while (!queue_.empty()) {
    const std::string lease = std::move(queue_.front());
    queue_.pop_front();
    Progress progress = Progress::kPageDeleted;
    while (progress == Progress::kPageDeleted) progress = delete_page(s, lease);
    if (progress == Progress::kFinished)
      batch_sizes_.erase(lease);
    else
      clock_.call_at(clock_.now() + kLeaseRetry,
                     lifetime_.guard([this, lease] { enqueue(lease); }));
  }
  --workers_;
}

Leases::Progress Leases::delete_page(Suspend s, const std::string& lease) {
  Request show{.command = {.kind = partition::kLeaseShow, .key = lease}};
  show.command.body = make_body([](auto& builder) { return leases::CreateShow(builder); });
  const Response shown = router_.call(s, std::move(show), deadline());
  if (!shown.ok()) return Progress::kFailed;
  const auto page = Body<leases::Shown>::read(shown.body);
  if (!page || !(*page)->ended()) return Progress::kFinished;

  std::vector<Key> keys;
  for (const leases::Key* key : all((*page)->keys()))
    keys.push_back({text_of(key->bytes()), key->place()});
  if (!delete_keys(s, lease, keys) && !MUTANT(lease_forgotten_too_early)) {
    SOMETIMES(keys_of_a_lease_are_told_again);
    batch_sizes_[lease] = 1;
    return Progress::kFailed;
  }

  Request forget{.command = {.kind = partition::kLeaseForget,
                             .operation = ids_.next(service_.watermark()),
                             .key = lease}};
  forget.command.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<leases::Key>> list;
    for (const Key& key : keys)
      list.push_back(leases::CreateKey(builder, present_bytes_in(builder, key.name), key.place));
    return leases::CreateForget(builder, builder.CreateVector(list));
  });
  return router_.call(s, std::move(forget), deadline()).ok() ? Progress::kPageDeleted
                                                             : Progress::kFailed;
}

// A failure does not stop it, so that one unavailable partition keeps only its own keys.
bool Leases::delete_keys(Suspend s, const std::string& lease, const std::vector<Key>& keys) {
  const uint64_t id = partition::lease_id(lease).value_or(0);
  const std::string body =
      make_body([id](auto& builder) { return leases::CreateDrop(builder, id); });
  bool all_deleted = true;
  for (size_t next = 0; next < keys.size();) {
    std::vector<Request> batch;
    for (; next < keys.size() && batch.size() < batch_sizes_[lease]; ++next)
      batch.push_back({.command = {.kind = partition::kLeaseDrop,
                                   .operation = {id, keys[next].place, service_.watermark()},
                                   .key = keys[next].name,
                                   .body = body}});
    all_deleted &=
        std::ranges::all_of(router_.call_all(s, std::move(batch), deadline()), &Response::ok);
  }
  return all_deleted;
}

}  // namespace kahuna::node
