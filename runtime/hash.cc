#include "runtime/hash.h"

#include <isa-l/crc.h>

#include <cstring>

#define XXH_INLINE_ALL
#include <xxhash.h>

#if defined(__x86_64__)
#include <nmmintrin.h>

// libxxhash's own, which picks the widest vectors of the machine; its header and the inlined one
// exclude each other.
extern "C" uint64_t XXH3_64bits_withSeed_dispatch(const void* bytes, size_t length, uint64_t seed);
#elif defined(__aarch64__)
#include <arm_acle.h>
#else
#error "Kahuna runs on x86-64 and aarch64"
#endif

namespace kahuna {
namespace {

// isa-l folds whole blocks of this much fast; below, and for the rest, one instruction a word wins.
constexpr size_t kFoldBytes = 256;

#if defined(__x86_64__)
uint64_t crc_step(uint64_t state, uint64_t word) {
  return _mm_crc32_u64(state, word);
}
uint32_t crc_step(uint32_t state, unsigned char byte) {
  return _mm_crc32_u8(state, byte);
}
#else
uint64_t crc_step(uint64_t state, uint64_t word) {
  return __crc32cd(static_cast<uint32_t>(state), word);
}
uint32_t crc_step(uint32_t state, unsigned char byte) {
  return __crc32cb(state, byte);
}
#endif

template <size_t kBytes>
uint64_t crc_block(uint64_t state, const std::byte*& data) {
#pragma GCC unroll 16
  for (size_t i = 0; i < kBytes / 8; ++i, data += 8) {
    uint64_t word;
    std::memcpy(&word, data, 8);
    state = crc_step(state, word);
  }
  return state;
}

// `length` is below kFoldBytes.
[[gnu::flatten]] uint32_t crc_words(const std::byte* data, size_t length, uint32_t state) {
  static_assert(kFoldBytes == 256);
  uint64_t wide = state;
  if (length & 128) wide = crc_block<128>(wide, data);
  if (length & 64) wide = crc_block<64>(wide, data);
  if (length & 32) wide = crc_block<32>(wide, data);
  if (length & 16) wide = crc_block<16>(wide, data);
  if (length & 8) wide = crc_block<8>(wide, data);
  auto narrow = static_cast<uint32_t>(wide);
  for (length %= 8; length > 0; ++data, --length)
    narrow = crc_step(narrow, static_cast<unsigned char>(*data));
  return narrow;
}

}  // namespace

uint32_t crc32c(ByteView bytes, uint32_t seed) {
  // Both work on the un-inverted register; the standard inverts before and after.
  uint32_t state = ~seed;
  const std::byte* data = bytes.data();
  size_t left = bytes.size();
  while (left >= kFoldBytes) {
    // Its length is an int: large inputs in pieces.
    int step = left > (1u << 30) ? (1 << 30) : static_cast<int>(left / kFoldBytes * kFoldBytes);
    state =
        crc32_iscsi(reinterpret_cast<unsigned char*>(const_cast<std::byte*>(data)), step, state);
    data += step;
    left -= static_cast<size_t>(step);
  }
  return ~crc_words(data, left, state);
}

uint64_t hash64(ByteView bytes, uint64_t seed) {
#if defined(__x86_64__)
  // Up to here the inlined hash takes its short paths; beyond, plain SSE2 is several times slower.
  constexpr size_t kInlineHashBytes = 240;
  if (bytes.size() > kInlineHashBytes)
    return XXH3_64bits_withSeed_dispatch(bytes.data(), bytes.size(), seed);
#endif
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

}  // namespace kahuna
