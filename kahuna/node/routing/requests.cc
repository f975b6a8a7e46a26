#include "kahuna/node/routing/requests.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/reason.h"
#include "runtime/reason_texts.h"

namespace kahuna::node {
namespace {

constexpr uint32_t kScanLimitMax = 1000;
constexpr size_t kBodyBytesFree = 1024;

}  // namespace

// A runner sends kExists to learn whether the partition of a key serves.
static bool is_read_of_transaction(const Request& request) {
  const partition::CommandKind kind = request.kind();
  return kind == partition::kTxnRead ||
         (kind == partition::kind_of(partition::RequestKind::Read) && request.at != kLatest) ||
         (kind == partition::CommandKind::kExists && (request.own || request.forwarded));
}

Result<> validate(const Request& request) {
  const partition::CommandKind kind = request.kind();
  const partition::Kind* known = partition::find_kind(kind);
  const bool of_nodes = request.forwarded || request.own;
  if (known && (known->is_of_nodes ? !of_nodes : known->is_inner && !known->is_of_operators))
    return fail(ErrorCode::kInvalid, "this kind of request is for the cluster's own use");
  if (!known)
    return fail(ErrorCode::kVersion, Reason::kUnknownKind,
                "unknown kind of request " + std::to_string(static_cast<int>(kind)) +
                    "; this server is older than its client");
  if (request.ephemeral && known->is_durable)
    return fail(ErrorCode::kInvalid,
                "leases, sequences and transactions of several partitions are never ephemeral");
  if (request.ephemeral && request.at == kFresh)
    return fail(
        ErrorCode::kInvalid,
        "a transaction over ephemeral keys names their bucket (TransactionOptions::bucket)");
  if (request.ephemeral && request.at != kLatest)
    return fail(ErrorCode::kInvalid, "ephemeral data has no snapshots: read by revision");
  if (known->names_a_partition) return {};
  if (partition::is_sequence_key(request.command.key) && is_read_of_transaction(request))
    return partition::validate_key(partition::properties_of(partition::kSequenceGet),
                                   request.command.key);
  if (!known->scans) return partition::validate_key(*known, request.command.key);
  if (request.command.key.size() > partition::kKeyBytesMax)
    return fail(ErrorCode::kTooLarge, "the bucket is longer than a key may be");
  if (request.limit > kScanLimitMax)
    return fail(ErrorCode::kInvalid, "limit must be at most " + std::to_string(kScanLimitMax));
  return {};
}

Result<> validate_write(const partition::Command& command, size_t value_bytes_max) {
  RETURN_IF_ERROR(partition::validate(command));
  const auto& comparand = command.conditions.if_value;
  // A small body does not count. The body of a transaction may hold two values.
  const size_t body = command.body.size() > kBodyBytesFree ? command.body.size() : 0;
  const bool of_transaction = partition::find_kind(command.kind)->checks_itself;
  if (of_transaction && body > 2 * value_bytes_max)
    return fail(ErrorCode::kTooLarge, "a transaction may write and read " +
                                          std::to_string(2 * value_bytes_max) +
                                          " bytes at most, names of keys included");
  if ((!of_transaction && command.value.size() + body > value_bytes_max) ||
      (comparand && comparand->size() > value_bytes_max))
    return fail(ErrorCode::kTooLarge,
                "this node takes values of at most " + std::to_string(value_bytes_max) + " bytes");
  return {};
}

Response response_of(partition::Reply&& reply) {
  Response response;
  response.revision = reply.revision;
  response.stamp = reply.stamp;
  response.version = reply.version;
  response.replayed = reply.replayed;
  switch (reply.outcome) {
    case partition::Outcome::kDone: response.answer = Answer::kDone; break;
    case partition::Outcome::kNotSet: response.answer = Answer::kNotSet; break;
    case partition::Outcome::kNotFound: response.answer = Answer::kNotFound; break;
    case partition::Outcome::kTooOld:
      response.error =
          reply.body.empty()
              ? Error(ErrorCode::kTooOld,
                      "the request id is too old for this partition; whether an earlier attempt "
                      "was executed is not known")
              : Error(ErrorCode::kTooOld, Reason::kStoreLost,
                      "the ephemeral keys were lost after this request began, with all that an "
                      "earlier attempt has done; send the request again with a new id");
      break;
    case partition::Outcome::kRefused:
      response.error = {ErrorCode::kInvalid,
                        "the replicas refused the command as malformed; it was not executed"};
      break;
    case partition::Outcome::kUnfit:
      response.error = {ErrorCode::kInvalid, reason_or_of_text({}, reply.body), reply.body};
      response.replayed = true;  // every other copy of the request gets this refusal too
      return response;
    case partition::Outcome::kWaits: response.answer = Answer::kWaits; break;
    case partition::Outcome::kBlocked: break;  // Service::on_refused
    case partition::Outcome::kBusy: response.error = partition::keyspace_is_busy(); break;
    case partition::Outcome::kOutOfRange:
      response.error = {ErrorCode::kWrongPartition, "the partition no longer owns this key"};
      break;
  }
  response.body = std::move(reply.body);
  return response;
}

Timestamp newest_version(const Response& response) {
  Timestamp newest = std::max(response.version, response.at);
  if (response.page)
    for (const partition::ScanItem& item : response.page->items)
      newest = std::max(newest, item.record.version);
  return newest;
}

[[gnu::flatten]] Response response_of(ReadAnswer&& answer, partition::CommandKind kind) {
  if (answer.reply) return response_of(*std::move(answer.reply));
  Response response;
  response.uncertain = answer.uncertain;
  response.body = std::move(answer.body);
  if (partition::properties_of(kind).scans) {
    response.answer = Answer::kFound;
    response.page = std::move(answer.page);
    return response;
  }
  response.answer = answer.record || !response.body.empty() ? Answer::kFound : Answer::kNotFound;
  response.revision = answer.revision;
  response.is_expired = answer.is_expired;
  if (answer.record) {
    response.revision = answer.record->revision;
    response.stamp = answer.record->stamp;
    response.version = answer.record->version;
    if (kind != partition::CommandKind::kExists) response.value = std::move(answer.record->value);
  }
  return response;
}

}  // namespace kahuna::node
