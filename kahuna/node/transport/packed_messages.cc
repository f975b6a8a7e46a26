#include "kahuna/node/transport/packed_messages.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "runtime/check.h"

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
constexpr size_t kVarintBytesMax = 10;

char* put_varint(char* at, uint64_t value) {
  for (; value >= 0x80; value >>= 7) *at++ = static_cast<char>(value | 0x80);
  *at++ = static_cast<char>(value);
  return at;
}

bool take_varint(ByteView& bytes, uint64_t& value) {
  value = 0;
  for (size_t i = 0; i < std::min(bytes.size(), kVarintBytesMax); ++i) {
    const auto byte = std::to_integer<uint64_t>(bytes[i]);
    value |= (byte & 0x7f) << (7 * i);
    if (byte >= 0x80) continue;
    bytes = bytes.subspan(i + 1);
    return true;
  }
  return false;
}

struct PackedEntry {
  uint64_t term = 0, kind = 0, level = 0;
  ByteView payload;
};

bool take_entry(ByteView& bytes, PackedEntry& entry) {
  uint64_t length = 0;
  if (!take_varint(bytes, entry.term) || !take_varint(bytes, entry.kind) ||
      !take_varint(bytes, entry.level) || !take_varint(bytes, length) || length > bytes.size())
    return false;
  entry.payload = bytes.first(length);
  bytes = bytes.subspan(length);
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
  for (size_t bit = 0; bit < kFlagBits.size(); ++bit)
    numbers[kFlags] |= uint64_t{m.*kFlagBits[bit]} << bit;
  numbers[kFromIncarnation] = m.from.incarnation;
  numbers[kToIncarnation] = m.to.incarnation;
  numbers[kPromiseMicros] = static_cast<uint64_t>(m.promise.micros());
  return numbers;
}

}  // namespace

void PackedWriter::add(const raft::Message& message) {
  const PackedNumbers numbers = numbers_of(message);
  uint64_t changed = 0;
  for (size_t i = 0; i < kNumbers; ++i) changed |= uint64_t{numbers[i] != last_[i]} << i;
  std::array<char, (kNumbers + 1) * kVarintBytesMax> head;
  char* end = put_varint(head.data(), changed);
  for (size_t i = 0; i < kNumbers; ++i)
    if (numbers[i] != last_[i]) end = put_varint(end, numbers[i]);
  bytes_.append(head.data(), static_cast<size_t>(end - head.data()));
  last_ = numbers;
  Index index = message.prev.index;
  for (const raft::Entry& entry : message.entries) {
    CHECK_EQ(entry.index, index = index.next());
    end = put_varint(head.data(), entry.term.value());
    end = put_varint(end, std::to_underlying(entry.kind));
    end = put_varint(end, entry.level.value());
    end = put_varint(end, entry.payload.size());
    bytes_.append(head.data(), static_cast<size_t>(end - head.data())).append(entry.payload.text());
  }
}

void PackedWriter::clear() {
  bytes_.clear();
  last_ = {};
}

bool PackedReader::next() {
  ByteView rest = std::exchange(rest_, {});
  uint64_t changed = 0;
  if (!take_varint(rest, changed) || changed >> kNumbers != 0) return false;
  for (size_t i = 0; changed != 0; ++i, changed >>= 1)
    if ((changed & 1) != 0 && !take_varint(rest, numbers_[i])) return false;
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

raft::Message PackedReader::message(NodeId from, NodeId to) const {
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
  for (size_t bit = 0; bit < kFlagBits.size(); ++bit)
    m.*kFlagBits[bit] = (numbers_[kFlags] >> bit & 1) != 0;
  m.entries.reserve(numbers_[kEntries]);  // next() has found so many
  ByteView rest = entries_;
  PackedEntry entry;
  for (uint64_t i = 1; i <= numbers_[kEntries] && take_entry(rest, entry); ++i)
    m.entries.push_back({Index(numbers_[kPrevIndex] + i), Term(entry.term),
                         static_cast<raft::EntryKind>(entry.kind), SemanticLevel(entry.level),
                         Payload(entry.payload)});
  return m;
}

}  // namespace kahuna::node
