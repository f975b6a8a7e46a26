#include "kahuna/engine/rocks_log.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <string_view>

namespace kahuna::engine {
namespace {

// RocksDB 9 warns when it opens the files of RocksDB 7, which lack two hints that it can do without.
bool is_harmless(std::string_view format) {
  constexpr std::array<std::string_view, 2> kTexts{"Tail prefetch size",
                                                   "epoch numbers are inferred"};
  return std::ranges::any_of(kTexts, [&](std::string_view text) { return format.contains(text); });
}

}  // namespace

void RocksLog::detach() {
  const std::lock_guard lock(mutex_);
  sink_ = nullptr;
}

void RocksLog::Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) {
  if (level < rocksdb::WARN_LEVEL || level > rocksdb::FATAL_LEVEL || is_harmless(format)) return;
  const std::lock_guard lock(mutex_);
  if (!sink_) return;
  const uint64_t now = env_.NowMicros();
  const auto [passed, is_first] = passed_at_micros_.try_emplace(format, now);
  if (!is_first && now - passed->second < uint64_t{kPause.nanos() / 1000}) return;
  passed->second = now;
  constexpr size_t kLineBytesMax = 1024;
  std::array<char, kLineBytesMax> line{};
  std::vsnprintf(line.data(), line.size(), format, arguments);
  sink_(line.data());
}

}  // namespace kahuna::engine
