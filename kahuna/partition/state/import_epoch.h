// Keeps clients and replaced importers from the keys of an import (HLD4 of format/held_keys.h).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr CommandKind kImportEpoch = kind_of(RequestKind::ImportEpoch);

// The command names a position and no partition, so a walk follows splits and merges.
struct EpochRaise {
  std::string from;
  uint64_t epoch = 0;
};
std::string encode_epoch_raise(const EpochRaise& raise);
std::optional<EpochRaise> decode_epoch_raise(std::string_view body);
Result<> validate_epoch_raise(const CommandView& command);
Result<Reply> apply_epoch_raise(const CommandView& command, Change& change);

// Why a writer with that epoch must not write the position. A client has 0. Empty: it may write.
Result<std::string_view> refusal_by_import(std::string_view position, uint64_t writer_epoch,
                                           Change& change);
// Applies a client's command on one key, or refuses it.
Result<Reply> apply_unless_held(const Kind& kind, const CommandView& command, Change& change);

}  // namespace kahuna::partition
