#include "kahuna/node/transport/packed_messages.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

#include "runtime/append.h"
#include "runtime/check.h"
#include "runtime/reused_buffer.h"
#include "runtime/varint.h"

namespace kahuna::node {
namespace {

// Those that differ most often come first, so that `changed` mostly takes one byte.
enum Number : uint8_t {
  kGroup,
  kPrevIndex,
  kCommit,
  kTrim,
  kMatchIndex,
  kEntries,
  kRound,
  kKind,
  kTerm,
  kPrevTerm,
  kMatchTerm,
  kFlags,
  kFromIncarnation,
  kToIncarnation,
  kPromiseMicros,
  kNumbers
};
static_assert(kNumbers == PackedNumbers().size());

using Flag = bool raft::Message::*;
constexpr std::array<Flag, 5> kFlagBits{&raft::Message::unanswered, &raft::Message::quiesce,
                                        &raft::Message::transfer, &raft::Message::rejected,
                                        &raft::Message::needs_snapshot};

struct PackedEntry {
  uint64_t term = 0, kind = 0, level = 0;
  std::string_view payload;
};

bool take_entry(std::string_view& bytes, PackedEntry& entry) {
  uint64_t length = 0;
  if (!take_varint(bytes, entry.term) || !take_varint(bytes, entry.kind) ||
      !take_varint(bytes, entry.level) || !take_varint(bytes, length) || length > bytes.size())
    return false;
  entry.payload = bytes.substr(0, length);
  bytes.remove_prefix(length);
  return true;
}

PackedNumbers numbers_of(const raft::Message& m) {
  PackedNumbers numbers{};
  numbers[kGroup] = m.group.value();
  numbers[kPrevIndex] = m.prev.index.value();
  numbers[kCommit] = m.commit.value();
  numbers[kTrim] = m.trim.value();
  numbers[kMatchIndex] = m.match.index.value();
  numbers[kEntries] = m.entries.size();
  numbers[kRound] = m.round;
  numbers[kKind] = std::to_underlying(m.kind);
  numbers[kTerm] = m.term.value();
  numbers[kPrevTerm] = m.prev.term.value();
  numbers[kMatchTerm] = m.match.term.value();
#pragma GCC unroll 8
  for (size_t bit = 0; bit < kFlagBits.size(); ++bit)
    numbers[kFlags] |= uint64_t{m.*kFlagBits[bit]} << bit;
  numbers[kFromIncarnation] = m.from.incarnation;
  numbers[kToIncarnation] = m.to.incarnation;
  numbers[kPromiseMicros] = static_cast<uint64_t>(m.promise.micros());
  return numbers;
}

}  // namespace

[[gnu::flatten]] void PackedWriter::add(const raft::Message& message) {
  const PackedNumbers numbers = numbers_of(message);
  uint64_t changed = 0;
#pragma GCC unroll 16
  for (size_t i = 0; i < kNumbers; ++i)
    if (numbers[i] != last_[i]) changed |= uint64_t{1} << i;
  std::array<char, (kNumbers + 1) * kVarintBytesMax> head;
  char* end = write_varint(head.data(), changed);
  for (; changed != 0; changed &= changed - 1)
    end = write_varint(end, numbers[std::countr_zero(changed)]);
  append_all(bytes_, std::string_view(head.data(), end));
  last_ = numbers;
  Index index = message.prev.index;
  for (const raft::Entry& entry : message.entries) {
    CHECK_EQ(entry.index, index = index.next());
    end = write_varint(head.data(), entry.term.value());
    end = write_varint(end, std::to_underlying(entry.kind));
    end = write_varint(end, entry.level.value());
    end = write_varint(end, entry.payload.size());
    append_all(bytes_, std::string_view(head.data(), end), entry.payload.text());
  }
}

void PackedWriter::clear() {
  clear_for_reuse(bytes_);
  last_ = {};
}

[[gnu::flatten]] bool PackedReader::next() {
  std::string_view rest = std::exchange(rest_, {});
  uint64_t changed = 0;
  if (!take_varint(rest, changed) || changed >> kNumbers != 0) return false;
  for (; changed != 0; changed &= changed - 1)
    if (!take_varint(rest, numbers_[std::countr_zero(changed)])) return false;
  entries_ = rest;
  PackedEntry entry;
  for (uint64_t i = 0; i < numbers_[kEntries]; ++i)
    if (!take_entry(rest, entry)) return false;
  rest_ = rest;
  return true;
}

PartitionId PackedReader::group() const {
  return PartitionId(numbers_[kGroup]);
}

[[gnu::flatten]] raft::Message PackedReader::message(NodeId from, NodeId to) const {
  raft::Message m;
  m.kind = static_cast<raft::MessageKind>(numbers_[kKind]);
  m.group = group();
  m.from = {from, numbers_[kFromIncarnation]};
  m.to = {to, numbers_[kToIncarnation]};
  m.term = Term(numbers_[kTerm]);
  m.prev = {Index(numbers_[kPrevIndex]), Term(numbers_[kPrevTerm])};
  m.commit = Index(numbers_[kCommit]);
  m.trim = Index(numbers_[kTrim]);
  m.round = numbers_[kRound];
  m.match = {Index(numbers_[kMatchIndex]), Term(numbers_[kMatchTerm])};
  m.promise = Duration::micros(
      static_cast<int64_t>(std::min<uint64_t>(numbers_[kPromiseMicros], UINT32_MAX)));
#pragma GCC unroll 8
  for (size_t bit = 0; bit < kFlagBits.size(); ++bit)
    m.*kFlagBits[bit] = (numbers_[kFlags] >> bit & 1) != 0;
  m.entries.reserve(numbers_[kEntries]);  // next() has found so many
  std::string_view rest = entries_;
  PackedEntry entry;
  for (uint64_t i = 1; i <= numbers_[kEntries] && take_entry(rest, entry); ++i)
    m.entries.push_back({Index(numbers_[kPrevIndex] + i), Term(entry.term),
                         static_cast<raft::EntryKind>(entry.kind), SemanticLevel(entry.level),
                         Payload(entry.payload)});
  return m;
}

}  // namespace kahuna::node
