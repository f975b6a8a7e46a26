// Writes and flushes for a fiber that fills an engine alone, such as a restore.
//
// Both wait while compactions are behind. They return kOverloaded only after kOverloadTimeout.
#pragma once

#include <functional>
#include <utility>

#include "kahuna/engine/engine.h"
#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::engine {

inline constexpr Duration kOverloadTimeout = Duration::seconds(600);

namespace retries {

inline constexpr Duration kOverloadPause = Duration::millis(10);

inline bool is_overload(const Result<>& result) {
  return !result && result.error().code == ErrorCode::kOverloaded;
}

inline Result<> retry_overload(Suspend suspend, Clock& clock,
                               const std::function<Result<>()>& attempt) {
  const Time end = clock.now() + kOverloadTimeout;
  while (true) {
    Result<> result = attempt();
    if (!is_overload(result) || clock.now() >= end) return result;
    suspend.sleep_until(clock.now() + kOverloadPause);
  }
}

inline Result<> flush_once(Suspend suspend, Engine& engine) {
  return await<Result<>>(suspend, [&](Done done) { engine.flush(std::move(done)); });
}

}  // namespace retries

inline Result<> write_with_retries(Suspend suspend, Clock& clock, Engine& engine,
                                   const WriteBatch& batch) {
  return retries::retry_overload(suspend, clock, [&]() -> Result<> {
    if (Result<> written = engine.write(batch); !retries::is_overload(written)) return written;
    // A full disk also leaves the memtables full, and only a flush reports that.
    RETURN_IF_ERROR(retries::flush_once(suspend, engine));
    return engine.write(batch);
  });
}

inline Result<> flush_with_retries(Suspend suspend, Clock& clock, Engine& engine) {
  return retries::retry_overload(suspend, clock,
                                 [&] { return retries::flush_once(suspend, engine); });
}

}  // namespace kahuna::engine
