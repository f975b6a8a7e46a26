#include "kahuna/collections/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <numbers>
#include <span>

#include "kahuna/collections/encoding.h"

namespace kahuna::collections {
namespace {

constexpr std::string_view kHllMagic = "HYLL";
constexpr size_t kHllHeaderBytes = 16, kHllFormAt = 4, kHllCountAt = 8;
constexpr char kDenseForm = 0, kSparseForm = 1;
constexpr uint64_t kStaleCountBit = uint64_t{1} << 63;

constexpr int kIndexBits = 14, kRankBits = 64 - kIndexBits, kRegisterBits = 6;
constexpr size_t kDenseBytes = kHllHeaderBytes + (HyperLogLog::kRegisters * kRegisterBits / 8);
// Redis' default for hll-sparse-max-bytes.
constexpr size_t kSparseBytesMax = 3000;
constexpr size_t kShortZerosMax = 64, kRepeatsMax = 4, kSparseValueMax = 32;

// MurmurHash64A, with the seed of Redis.
uint64_t hash_of_element(std::string_view rest) {
  constexpr uint64_t kFactor = 0xc6a4a7935bd1e995, kSeed = 0xadc83b19;
  const auto folded = [](uint64_t number) { return number ^ (number >> 47); };
  uint64_t hash = kSeed ^ (rest.size() * kFactor), word = 0;
  while (take_little_endian(rest, 8, word))
    hash = (hash ^ (folded(word * kFactor) * kFactor)) * kFactor;
  if (!rest.empty() && take_little_endian(rest, rest.size(), word)) hash = (hash ^ word) * kFactor;
  return folded(folded(hash) * kFactor);
}

// The series of Ertl's equations 33 and 45. Each is summed until its terms vanish.
double sigma(double share) {
  if (share == 1) return INFINITY;
  double sum = share, weight = 1;
  for (double before = -1; sum != before; weight *= 2) {
    before = sum;
    share *= share;
    sum += share * weight;
  }
  return sum;
}

double tau(double share) {
  if (share == 0 || share == 1) return 0;
  double sum = 1 - share, weight = 1;
  for (double before = -1; sum != before;) {
    before = sum;
    share = std::sqrt(share);
    weight /= 2;
    sum -= (1 - share) * (1 - share) * weight;
  }
  return sum / 3;
}

}  // namespace

bool HyperLogLog::has_header(std::string_view text) {
  if (text.size() < kHllHeaderBytes || !text.starts_with(kHllMagic)) return false;
  return text[kHllFormAt] == kSparseForm ||
         (text[kHllFormAt] == kDenseForm && text.size() == kDenseBytes);
}

std::optional<uint64_t> HyperLogLog::cached_count(std::string_view text) {
  text.remove_prefix(kHllCountAt);
  uint64_t count = 0;
  take_little_endian(text, 8, count);
  return (count & kStaleCountBit) == 0 ? std::optional(count) : std::nullopt;
}

std::optional<HyperLogLog> HyperLogLog::read(std::string_view text) {
  if (!has_header(text)) return std::nullopt;
  std::optional<HyperLogLog> log(std::in_place);
  log->is_dense_ = text[kHllFormAt] == kDenseForm;
  text.remove_prefix(kHllHeaderBytes);
  if (!log->is_dense_) return log->read_sparse(text) ? log : std::nullopt;
  // Three bytes hold four registers.
  uint64_t bits = 0;
  for (size_t at = 0; take_little_endian(text, 3, bits);)
    for (int i = 0; i < 4; ++i, bits >>= kRegisterBits) log->registers_[at++] = bits & 0x3f;
  return log;
}

bool HyperLogLog::read_sparse(std::string_view runs) {
  size_t at = 0;
  for (uint64_t code = 0; take_big_endian(runs, 1, code);) {
    uint64_t length = code & 0x3f, value = 0;
    if (code >= 0x80) {
      length = code & 0x3;
      value = ((code >> 2) & 0x1f) + 1;
    } else if (uint64_t low = 0; code >= 0x40) {
      if (!take_big_endian(runs, 1, low)) return false;
      length = (length << 8) | low;
    }
    if (++length > kRegisters - at) return false;
    std::ranges::fill(std::span(registers_).subspan(at, length), value);
    at += length;
  }
  return at == kRegisters;
}

bool HyperLogLog::add(std::string_view element) {
  const uint64_t hash = hash_of_element(element);
  const auto rank =
      static_cast<uint8_t>(1 + std::countr_zero((hash >> kIndexBits) | (uint64_t{1} << kRankBits)));
  uint8_t& stored = registers_[hash % kRegisters];
  if (rank <= stored) return false;
  stored = rank;
  return true;
}

void HyperLogLog::merge(const HyperLogLog& other) {
  is_dense_ = is_dense_ || other.is_dense_;
  for (size_t i = 0; i < kRegisters; ++i)
    registers_[i] = std::max(registers_[i], other.registers_[i]);
}

uint64_t HyperLogLog::count() const {
  constexpr auto kAll = static_cast<double>(kRegisters);
  std::array<int, size_t{1} << kRegisterBits> with_rank{};
  for (const uint8_t rank : registers_) ++with_rank[rank];
  double sum = kAll * tau((kAll - with_rank[kRankBits + 1]) / kAll);
  for (int rank = kRankBits; rank >= 1; --rank) sum = (sum + with_rank[rank]) / 2;
  sum += kAll * sigma(with_rank[0] / kAll);
  const double estimate = std::round(0.5 / std::numbers::ln2 * kAll * kAll / sum);
  return static_cast<uint64_t>(std::min(estimate, 0x1p62));
}

bool HyperLogLog::add_sparse(std::string& out) const {
  for (size_t at = 0, length = 0; at < kRegisters; at += length) {
    const size_t value = registers_[at];
    if (value > kSparseValueMax) return false;
    const size_t end = value == 0 ? kRegisters : std::min(at + kRepeatsMax, kRegisters);
    for (length = 1; at + length < end && registers_[at + length] == value;) ++length;
    if (value > 0)
      add_big_endian(out, 0x80 | ((value - 1) << 2) | (length - 1), 1);
    else if (length > kShortZerosMax)
      add_big_endian(out, 0x4000 | (length - 1), 2);
    else
      add_big_endian(out, length - 1, 1);
  }
  return out.size() <= kSparseBytesMax;
}

std::string HyperLogLog::text() const {
  std::string out(kHllMagic);
  add_little_endian(out, kSparseForm, 4);
  add_little_endian(out, kStaleCountBit, 8);
  if (!is_dense_ && add_sparse(out)) return out;
  out.resize(kHllHeaderBytes);
  out[kHllFormAt] = kDenseForm;
  for (size_t at = 0; at < kRegisters; at += 4) {
    uint64_t bits = 0;
    for (size_t i = 4; i-- > 0;) bits = (bits << kRegisterBits) | registers_[at + i];
    add_little_endian(out, bits, 3);
  }
  return out;
}

}  // namespace kahuna::collections
