#include "kahuna/node/client/read_groups.h"

#include <utility>

#include "kahuna/partition/commands/key_groups.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

Response response_in_group(const txn::KeyRead& read, const Response& group) {
  return {.answer = read.exists() ? Answer::kFound : Answer::kNotFound,
          .revision = Revision(read.revision()),
          .stamp = Watermark(read.stamp()),
          .version = Timestamp(read.version()),
          .at = group.at,
          .uncertain = group.uncertain,
          .is_expired = read.expired(),
          .value = text_of(read.value()),
          .body = text_of(read.details())};
}

}  // namespace

bool ReadGroups::takes(const Request& request) {
  if (request.kind() != partition::kind_of(partition::RequestKind::Read) || request.at >= kFresh ||
      request.ephemeral || !request.command.value.empty())
    return false;
  const auto body = Body<keys::Read>::read(request.command.body);
  return body && (*body)->revision() < 0;
}

void ReadGroups::add(Read read, RetryLimits limits) {
  limits_ = limits;
  if (unsent_.empty()) router_.post([self = shared_from_this()] { self->send_all(); });
  const PartitionId partition = router_.view().partition_of(read.request.command.key);
  unsent_[{read.request.at, partition}].push_back(std::move(read));
}

void ReadGroups::send_all() {
  for (auto& [name, reads] : std::exchange(unsent_, {}))
    for (auto next = reads.begin(); next != reads.end();) {
      const auto end = next + std::min<ptrdiff_t>(partition::kGroupKeysMax, reads.end() - next);
      send_group(name.second, {std::make_move_iterator(next), std::make_move_iterator(end)});
      next = end;
    }
}

void ReadGroups::send_group(PartitionId partition, std::vector<Read> reads) {
  SOMETIMES(keys_are_read_in_a_group);
  Request request{.command = {.kind = partition::kTxnReadKeys}};
  request.command.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Key>> keys;
    keys.reserve(reads.size());
    for (const Read& each : reads)
      keys.push_back(txn::CreateKey(builder, bytes_in(builder, each.request.command.key)));
    return txn::CreateReadKeys(builder, builder.CreateVector(keys));
  });
  request.at = reads.front().request.at;
  request.inspects = reads.front().request.inspects;
  request.takes_headers = reads.front().request.takes_headers;
  request.partition = partition;
  request.own = request.regroups = request.hides_versions = true;
  const Time deadline = reads.front().deadline;
  auto done = [self = shared_from_this(), reads = std::move(reads)](Response&& response) mutable {
    self->on_response(reads, response);
  };
  router_.send(std::move(request), deadline, std::move(done), charge_, limits_);
}

void ReadGroups::on_response(std::vector<Read>& reads, const Response& response) {
  // A single read finds its new partition, and may fit where the group does not.
  const ErrorCode code = response.error.code;
  const bool is_shared_error = !response.ok() && code != ErrorCode::kWrongPartition &&
                               code != ErrorCode::kOverloaded && may_retry(code) != Retry::kNever;
  const auto body = Body<txn::KeysRead>::read(response.body);
  if (response.ok() && body)
    for (const txn::KeyRead* each : all((*body)->results()))
      if (each->place() < reads.size() && reads[each->place()].done)
        std::exchange(reads[each->place()].done, {})(response_in_group(*each, response));
  for (Read& read : reads) {
    if (!read.done) continue;
    if (is_shared_error) {
      read.done({.error = response.error});
      continue;
    }
    SOMETIMES(read_leaves_its_group);
    router_.send(std::move(read.request), read.deadline, std::move(read.done), charge_, limits_);
  }
}

}  // namespace kahuna::node
