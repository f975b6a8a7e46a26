#include "kahuna/engine/rocks_log.h"

#include <array>
#include <cstdio>

namespace kahuna::engine {

void RocksLog::detach() {
  const std::lock_guard lock(mutex_);
  sink_ = nullptr;
}

void RocksLog::Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) {
  if (level < rocksdb::WARN_LEVEL || level > rocksdb::FATAL_LEVEL) return;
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
