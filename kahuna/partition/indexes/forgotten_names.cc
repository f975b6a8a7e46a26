#include "kahuna/partition/indexes/forgotten_names.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "runtime/bytes.h"
#include "runtime/hash.h"

namespace kahuna::partition {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr char kNamesFormat = 1;
constexpr size_t kNamesHeadBytes = 1 + sizeof(uint64_t);
constexpr size_t kEncodedNameBytes = sizeof(uint64_t) + sizeof(uint32_t);

template <class Number>
void append_name_field(std::string& bytes, Number number) {
  bytes.resize(bytes.size() + sizeof number);
  std::memcpy(&bytes[bytes.size() - sizeof number], &number, sizeof number);
}

template <class Number>
Number take_name_field(std::string_view& bytes) {
  Number number = 0;
  bytes.copy(reinterpret_cast<char*>(&number), sizeof number);
  bytes.remove_prefix(sizeof number);
  return number;
}

}  // namespace

uint32_t ForgottenNames::find(uint64_t hash) const {
  return index_.find(hash, [&](uint32_t slot) { return names_[slot].hash == hash; });
}

void ForgottenNames::insert(Name name) {
  index_.insert(name.hash, static_cast<uint32_t>(names_.size()));
  names_.push_back(name);
}

Revision ForgottenNames::next_revision(std::string_view position) const {
  if (names_.empty()) return Revision(0);
  const uint32_t slot = find(hash64(as_bytes(position), seed_));
  return Revision(slot == FlatIndex::kNone ? 0 : names_[slot].next);
}

void ForgottenNames::add(std::string_view position, Revision next) {
  if (!is_complete_) return;
  const uint64_t hash = hash64(as_bytes(position), seed_);
  const uint32_t slot = find(hash);
  const bool is_new = slot == FlatIndex::kNone;
  if (!std::in_range<uint32_t>(next.value()) || (is_new && names_.size() == kNamesMax))
    return discard();
  const auto revision = static_cast<uint32_t>(next.value());
  if (is_new) return insert({.hash = hash, .next = revision});
  names_[slot].next = std::max(names_[slot].next, revision);
}

void ForgottenNames::discard() {
  *this = ForgottenNames(seed_);
  is_complete_ = false;
}

std::string ForgottenNames::encode() const {
  std::string bytes(1, kNamesFormat);
  bytes.reserve(kNamesHeadBytes + (names_.size() * kEncodedNameBytes));
  append_name_field(bytes, seed_);
  for (const Name& name : names_) {
    append_name_field(bytes, name.hash);
    append_name_field(bytes, name.next);
  }
  return bytes;
}

void ForgottenNames::decode(std::string_view bytes) {
  if (bytes.size() < kNamesHeadBytes || bytes.front() != kNamesFormat ||
      (bytes.size() - kNamesHeadBytes) % kEncodedNameBytes != 0)
    return discard();
  bytes.remove_prefix(1);
  *this = ForgottenNames(take_name_field<uint64_t>(bytes));
  index_.reserve(bytes.size() / kEncodedNameBytes);
  while (!bytes.empty()) {
    const auto hash = take_name_field<uint64_t>(bytes);
    insert({.hash = hash, .next = take_name_field<uint32_t>(bytes)});
  }
}

}  // namespace kahuna::partition
