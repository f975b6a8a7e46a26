#include "sim/cluster/observers/journal_checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "kahuna/journal/format.h"
#include "runtime/check.h"

namespace kahuna::sim {
namespace {

template <class T>
T read_pod(std::string_view bytes) {
  T value;
  CHECK_GE(bytes.size(), sizeof value);
  bytes.copy(reinterpret_cast<char*>(&value), sizeof value);
  return value;
}

}  // namespace

void JournalChecker::on_durable_write(const std::string& path, uint64_t offset, ByteView bytes) {
  constexpr size_t kFlagsAt = journal::kSectorPayload + 16;
  constexpr uint32_t kFirstOfABody = 1U << 29;
  if (!path.starts_with("journal") || offset < journal::kBodyZone) return;
  Body& body = bodies_[path];
  for (std::string_view rest = as_text(bytes); rest.size() >= journal::kSectorBytes;
       rest.remove_prefix(journal::kSectorBytes), offset += journal::kSectorBytes) {
    if ((read_pod<uint32_t>(rest.substr(kFlagsAt)) & kFirstOfABody) != 0)
      body.bytes.clear();
    else if (offset != body.next_offset)
      continue;
    body.bytes += rest.substr(0, journal::kSectorPayload);
    body.next_offset = offset + journal::kSectorBytes;
    const uint64_t length = read_pod<journal::Preamble>(body.bytes).length;
    if (body.bytes.size() < length) continue;
    read_records(std::string_view(body.bytes).substr(0, length).substr(sizeof(journal::Preamble)));
    body.next_offset = 0;
  }
}

void JournalChecker::read_records(std::string_view records) {
  using journal::RecordType;
  while (!records.empty()) {
    const auto head = read_pod<journal::RecordHead>(records);
    const auto type = RecordType{head.type};
    if (type == RecordType::kEntry || type == RecordType::kCopied) {
      Index& last = groups_[PartitionId(head.group)].last[Term(head.term)];
      last = std::max(last, Index(head.index));
    } else if (type == RecordType::kState &&
               read_pod<journal::StateTail>(records.substr(sizeof head)).vote_node != 0) {
      groups_[PartitionId(head.group)].voted = Term(head.term);
    }
    records.remove_prefix(std::min(records.size(), journal::record_bytes(head.length)));
  }
}

std::optional<std::string> JournalChecker::on_step(const raft::Replica& replica) {
  Group& group = groups_[replica.group()];
  const raft::Status status = replica.status();
  if (!std::exchange(group.is_seen, true)) {
    group.recovered = status.promised;
    if (status.hard_state.vote) group.voted = std::max(group.voted, status.hard_state.term);
  }
  if (std::exchange(group.checked, status.durable) == status.durable) return std::nullopt;
  const raft::Entry* entry = replica.entry(status.durable);
  if (entry == nullptr || entry->index <= group.last[entry->term] ||
      (entry->index <= group.recovered.index && entry->term <= group.recovered.term))
    return std::nullopt;
  return fmt::format("entry {} of term {} in partition {} counts as durable, but the disk lacks it",
                     entry->index.value(), entry->term.value(), replica.group().value());
}

std::optional<std::string> JournalChecker::on_send(const raft::Message& message) {
  const bool votes = message.kind == raft::MessageKind::kVote ||
                     (message.kind == raft::MessageKind::kVoteReply && !message.rejected);
  if (!votes || message.term <= groups_[message.group].voted) return std::nullopt;
  return fmt::format("a vote of term {} in partition {} is sent, but the disk lacks it",
                     message.term.value(), message.group.value());
}

}  // namespace kahuna::sim
