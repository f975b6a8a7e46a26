// Maintenance.HashKV and Hash: a checksum of the keys of one revision, from this node's own replica.
// So members with different checksums have different data. A node without a replica reads the leader's.
#include "kahuna/gateway/etcd/methods.h"
#include "runtime/hash.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

// For a replica that has not applied the revision yet.
constexpr Duration kCatchUpTimeout = Duration::seconds(3);

// Part of the checksum, so all versions must use the same.
constexpr grpc::Number kHashedField = 1;

struct Checksum {
  CallPtr call;
  int64_t revision = 0;
  Time until;
  bool is_local = true;
  std::string cursor = {};
  uint64_t sum = 0;
};

void continue_checksum(Checksum its) {
  Request range{.step = {.keys = keys_under(""), .selection = {.revision = its.revision}},
                .cursor = its.cursor};
  Space& space = *its.call->space;
  const bool is_local = its.is_local;
  space.read_page(std::move(range), is_local, [its = std::move(its)](Result<Reply> page) mutable {
    const CallPtr call = its.call;
    if (!call->is_open()) return;
    const bool is_behind =
        is_refused(page, Refusal::kFutureRevision) || is_refused(page, Refusal::kNoKeyspace);
    if (!is_served(page) &&
        (!its.is_local || (page && (!is_behind || call->context.now() >= its.until))))
      return call->fail(its.is_local && is_behind ? failure_of(Refusal::kFutureRevision)
                                                  : failure_of(page));
    if (!page) its.is_local = false;
    if (is_served(page)) {
      std::string bytes;
      for (const keyspace::Pair& pair : page->step.pairs) {
        add_pair(bytes, kHashedField, pair);
        its.sum = hash64(as_bytes(std::exchange(bytes, {})), its.sum);
      }
      its.cursor = page->cursor;
    }
    if (is_served(page) && its.cursor.empty()) {
      Writer out;
      out.number(etcdpb::Hash::kHash, static_cast<uint32_t>(its.sum))
          .number(etcdpb::Hash::kCompactRevision, page->status.compacted);
      return call->reply(page->status.revision,
                         out.number(etcdpb::Hash::kHashRevision, its.revision).take());
    }
    call->context.later(is_behind ? kRetryPause : Duration(),
                        [its = std::move(its)]() mutable { continue_checksum(std::move(its)); });
  });
}

}  // namespace

void hash_keys(Call& call) {
  if (!call.may_keep(keys_under(""))) return;
  call.submit({.what = Request::What::kStatus}, [](Call& self, const Reply& reply) {
    const int64_t wanted = Fields(self.request).number(etcdpb::Compact::kRevision);
    if (wanted > reply.status.revision) return self.fail(failure_of(Refusal::kFutureRevision));
    continue_checksum({self.shared_from_this(), wanted > 0 ? wanted : reply.status.revision,
                       self.context.now() + kCatchUpTimeout});
  });
}

}  // namespace kahuna::gateway::etcd
