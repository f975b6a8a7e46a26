// The commands of each source file in this folder, as rows for types.cc.
#pragma once

#include <span>
#include <string_view>

#include "kahuna/gateway/redis/commands/command.h"

namespace kahuna::gateway::redis::types {

enum class Effect : uint8_t { kReads, kWrites };

inline constexpr Keys kOneKey{1, 1}, kTwoKeys{1, 2}, kKeysBeforeTimeout{1, -2};
inline constexpr Keys kCountedKeys{.first = 2, .is_counted = true};
inline constexpr Keys kCountedKeysAfterTimeout{.first = 3, .is_counted = true};

// The fields are those of Command. `run` may return a refusal (arguments.h).
struct Row {
  std::string_view name;
  int arity = 1;
  Effect effect = Effect::kReads;
  Result<Reply> (*run)(Args args, Database& db) = nullptr;
  Keys keys = kOneKey;
  int timeout_at = 0;
  void (*needs)(Args args, const NeedRight& need) = nullptr;
};

std::span<const Row> common_rows();
std::span<const Row> hash_rows();
std::span<const Row> field_expiry_rows();
std::span<const Row> hyperloglog_rows();
std::span<const Row> list_rows();
std::span<const Row> set_rows();
std::span<const Row> sorted_set_rows();
std::span<const Row> range_rows();
std::span<const Row> algebra_rows();
std::span<const Row> sort_rows();

}  // namespace kahuna::gateway::redis::types
