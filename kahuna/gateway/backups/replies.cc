#include "kahuna/gateway/backups/replies.h"

#include <array>
#include <ctime>

#include "kahuna/text/writer.h"
#include "kahuna/txn/timeline.h"
#include "net/codec/grpc/message.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::backups {
namespace {

// Writes each field in both encodings.
struct Both {
  text::Object json;
  grpc::Writer protobuf;

  // An empty text is null in JSON.
  Both& text(std::string_view name, grpc::Number field, std::string_view value) {
    json.raw(name, value.empty() ? "null" : text::quoted(value));
    protobuf.text(field, value);
    return *this;
  }
  Both& number(std::string_view name, grpc::Number field, uint64_t value) {
    json.number(name, value);
    protobuf.number(field, static_cast<int64_t>(value));
    return *this;
  }
  Both& truth(std::string_view name, grpc::Number field, bool value) {
    json.truth(name, value);
    protobuf.number(field, value);
    return *this;
  }
  // Returns the list's JSON.
  std::string list(std::string_view name, grpc::Number field, const std::vector<Encoded>& items) {
    std::vector<std::string> texts;
    for (const Encoded& item : items) {
      texts.push_back(item.json);
      protobuf.message(field, item.protobuf);
    }
    std::string all = text::list_of(texts);
    json.raw(name, all);
    return all;
  }
  Encoded take() { return {json.json(), protobuf.take()}; }
};

std::string utc_text(uint64_t ms) {
  const auto seconds = static_cast<std::time_t>(ms / 1000);
  std::tm parts = {};
  std::array<char, 32> text = {};
  std::strftime(text.data(), text.size(), "%FT%T.", gmtime_r(&seconds, &parts));
  return text.data() + std::to_string(1000 + ms % 1000).substr(1) + "Z";
}

Encoded info_of(const backup::Stored& stored, Action action, const std::string& node) {
  using Out = pb::BackupInfoResponse;
  const backup::Summary& its = stored.summary;
  const std::string_view kind = its.since ? "Incremental" : "Full";
  const bool is_substitute = action == Action::kIncremental && !its.since;
  const uint64_t ms = txn::millis_of(its.at);
  Both out;
  out.protobuf.number(Out::kHasSnapshotTime, stored.flaw.empty())
      .number(Out::kHasCoverage, stored.flaw.empty());
  return out.text("backupId", Out::kBackupId, stored.id)
      .text("type", Out::kType, kind)
      .text("createdAtUtc", Out::kCreatedAtUtc, utc_text(ms))
      .text("parentBackupId", Out::kParentBackupId, its.parent_id())
      .number("partitionCount", Out::kPartitionCount, its.partitions)
      .number("clusterSnapshotNode", Out::kSnapshotNode, 0)
      .number("clusterSnapshotPhysical", Out::kSnapshotPhysical, ms)
      .number("clusterSnapshotCounter", Out::kSnapshotCounter, its.at.value() & 0xffff)
      .text("requestedKind", Out::kRequestedKind, is_substitute ? "Incremental" : kind)
      .text("actualKind", Out::kActualKind, kind)
      .text("substitutionReason", Out::kSubstitutionReason,
            is_substitute ? "this cluster has no backup chain to extend" : "")
      .number("formatVersion", Out::kFormatVersion, 1)
      .truth("isInvalid", Out::kIsInvalid, !stored.flaw.empty())
      .text("invalidReason", Out::kInvalidReason, stored.flaw)
      .number("minRecoverablePhysicalMs", Out::kMinRecoverablePhysicalMs,
              txn::millis_of(its.earliest()))
      .number("maxRecoverablePhysicalMs", Out::kMaxRecoverablePhysicalMs, ms)
      .text("clusterId", Out::kClusterId, std::to_string(its.cluster.value()))
      .text("coordinatorNode", Out::kCoordinatorNode, node)
      .truth("isIncomplete", Out::kIsIncomplete, false)
      .take();
}

}  // namespace

Encoded encode(const Job& job, const Outcome& outcome, const Settings& settings) {
  using Restored = pb::RestoreResponse;
  std::vector<Encoded> items;
  for (const backup::Stored& each : outcome.backups)
    items.push_back(info_of(each, job.action, settings.name));
  if (job.action <= Action::kCoordinated) return items.front();
  Both out;
  if (job.action == Action::kCollect) {
    for (const std::string& name : outcome.leftovers.names)
      items.push_back(Both()
                          .text("name", pb::BackupGcOrphan::kName, name)
                          .truth("isDirectory", pb::BackupGcOrphan::kIsDirectory, false)
                          .text("reason", pb::BackupGcOrphan::kReason, "the backup was interrupted")
                          .take());
    out.list("retentionDeletions", pb::BackupGcResponse::kRetentionDeletions, {});
    out.list("orphanReclamations", pb::BackupGcResponse::kOrphanReclamations, items);
    return out.truth("applied", pb::BackupGcResponse::kApplied, !job.is_dry)
        .number("bytesReclaimed", pb::BackupGcResponse::kBytesReclaimed, outcome.leftovers.bytes)
        .take();
  }
  if (job.action != Action::kRestore)
    return {out.list("backups", pb::ListBackupsResponse::kBackups, items), out.protobuf.take()};
  out.list("chain", Restored::kChain, items);
  out.json.number("outcome", 0);
  out.protobuf.text(Restored::kOutcome, "Ok");
  return out.text("targetDir", Restored::kTargetDir, outcome.target)
      .number("partitionsRestored", Restored::kPartitionsRestored, settings.partitions)
      .number("entriesApplied", Restored::kEntriesApplied, outcome.founded.records)
      .number("lastAppliedPhysicalMs", Restored::kLastAppliedPhysicalMs,
              txn::millis_of(outcome.founded.at))
      .number("minRecoverablePhysicalMs", Restored::kMinRecoverablePhysicalMs,
              txn::millis_of(outcome.backups.front().summary.at))
      .number("maxRecoverablePhysicalMs", Restored::kMaxRecoverablePhysicalMs,
              txn::millis_of(outcome.backups.back().summary.at))
      .take();
}

Refusal refusal_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::kClosed: return {"NotConfigured", "Service Unavailable", 503, 14};
    case ErrorCode::kUnavailable:
    case ErrorCode::kOverloaded: return {"RetryableLeadershipLoss", "Service Unavailable", 503, 14};
    case ErrorCode::kNotFound: return {"ParentMissing", "Not Found", 404, 5};
    case ErrorCode::kInUse: return {"TargetConflict", "Conflict", 409, 6};
    case ErrorCode::kDenied: return {"TargetConflict", "Forbidden", 403, 7};
    case ErrorCode::kInvalid: return {"TargetOutsideCoverage", "Unprocessable Entity", 422, 9};
    case ErrorCode::kDamaged:
    case ErrorCode::kVersion: return {"CorruptArtifact", "Unprocessable Entity", 422, 9};
    default: return {"IoError", "Internal Server Error", 500, 13};
  }
}

}  // namespace kahuna::gateway::backups
