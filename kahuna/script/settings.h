// The options of a script's `begin (…)`.
#pragma once

#include <string>
#include <vector>

#include "kahuna/script/program.h"

namespace kahuna::script {

inline constexpr int64_t kTimeoutMsMax = 300'000;

struct Settings {
  int64_t timeout_ms = 5'000;
  bool has_own_timeout = false;
  bool locks = false;         // locking=pessimistic
  bool auto_commit = true;    // uncommitted writes are committed at the end
  bool only_durable = false;  // decisionDurability=durable: no ephemeral key may be written
  int64_t snapshot_ms = 0;    // 0: none
};

// Errors are kInvalid.
Result<Settings> settings_of(const Program& program, const std::vector<Parameter>& parameters);

}  // namespace kahuna::script
