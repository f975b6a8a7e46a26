// Passes RocksDB's warnings and errors on, and drops the rest of its log. Any thread may call it.
//
// RocksDB repeats a warning at each flush or retry, so each kind passes once in kPause.
#pragma once

#include <rocksdb/env.h>

#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "runtime/time.h"

namespace kahuna::engine {

class RocksLog final : public rocksdb::Logger {
 public:
  static constexpr Duration kPause = Duration::seconds(10);
  using Sink = std::function<void(std::string text)>;

  // `env` has the clock. It and `sink` are in use until detach().
  RocksLog(rocksdb::Env& env, Sink sink)
      : Logger(rocksdb::WARN_LEVEL), env_(env), sink_(std::move(sink)) {}

  // A job of the database may outlive the engine, and the owner of the sink.
  void detach();

  void Logv(const char*, va_list) override {}
  void Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) override;

 private:
  rocksdb::Env& env_;
  std::mutex mutex_;
  Sink sink_;
  std::map<std::string, uint64_t> passed_at_micros_;  // by format
};

}  // namespace kahuna::engine
