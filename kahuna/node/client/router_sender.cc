#include "kahuna/node/client/router_sender.h"

#include <utility>

#include "kahuna/node/client/read_groups.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"

namespace kahuna::node {

Result<txn::Reply> reply_of(Response&& response) {
  if (!response.ok()) return fail(std::move(response.error));
  txn::Reply reply{.done = response.answer == Answer::kDone || response.answer == Answer::kFound,
                   .revision = response.revision,
                   .stamp = response.stamp,
                   .replayed = response.replayed,
                   .value = std::move(response.value),
                   .body = std::move(response.body),
                   .version = response.version,
                   .at = response.at,
                   .uncertain = response.uncertain,
                   .queued = response.queued,
                   .age = response.age,
                   .is_expired = response.is_expired};
  if (!response.page) return reply;
  reply.page.cursor = std::move(response.page->cursor);
  for (partition::ScanItem& item : response.page->items)
    reply.page.items.push_back({.key = std::move(item.key),
                                .value = {.value = std::move(item.record.value),
                                          .revision = item.record.revision,
                                          .stamp = item.record.stamp,
                                          .version = item.record.version},
                                .ttl = Duration::millis(static_cast<int64_t>(item.ttl_ms)),
                                .identity = item.identity,
                                .lease = item.record.fields.lease});
  return reply;
}

Request request_of(txn::Request request) {
  Request sent;
  sent.command.kind = partition::CommandKind(request.kind);
  sent.command.key = std::move(request.key);
  sent.command.value = std::move(request.value);
  sent.command.body = std::move(request.body);
  sent.command.conditions = {.if_exists = request.conditions.if_exists,
                             .if_absent = request.conditions.if_absent,
                             .if_value = std::move(request.conditions.if_value),
                             .if_revision = request.conditions.if_revision};
  sent.cursor = std::move(request.cursor);
  sent.limit = request.limit;
  sent.at = request.at;
  sent.age = request.age;
  return sent;
}

void RouterSender::ask(txn::Request request, Callback<void(Result<txn::Reply>)> done) {
  const bool writes = request.writes;
  const Time deadline = deadline_ + request.waits;
  Request sent = request_of(std::move(request));
  const bool takes_numbers = sent.command.kind == partition::kSequenceNext;
  if (writes) sent.command.operation = takes_numbers ? own_() : operation_;
  sent.command.heard = observed_;
  if (writes && is_no_wait_) sent.age = kNoWait;
  sent.ephemeral = ephemeral_;
  sent.hides_versions = true;
  sent.inspects = inspects;
  sent.takes_headers = takes_headers;
  sent.own =
      !takes_numbers;  // a request of its own would not find the numbers that its leader holds
  auto on_response = [done = std::move(done)](Response&& response) mutable {
    done(reply_of(std::move(response)));
  };
  if (!joins_a_group(sent))
    return router_.send(std::move(sent), deadline, std::move(on_response), charge, limits);
  if (!groups_) groups_ = std::make_shared<ReadGroups>(router_, charge);
  groups_->add({std::move(sent), deadline, std::move(on_response)}, limits);
}

bool RouterSender::joins_a_group(const Request& request) {
  if (request.at >= kFresh) return false;
  if (std::exchange(turn_, router_.now()) != router_.now()) requests_of_turn_ = 0;
  return (++requests_of_turn_ > ReadGroups::kSingleReadsMax ||
          FAULT_POINT(first_reads_go_in_a_group)) &&
         ReadGroups::takes(request);
}

}  // namespace kahuna::node
