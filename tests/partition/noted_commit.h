// A commit that only stores a reply for its retries.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/partition/format/notes.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {

inline Command noted_commit(const std::string& anchor, uint64_t sequence, std::string_view reply) {
  const std::string note = note_for(reply, "summary");
  const auto write = [&](auto& builder) {
    const auto bytes =
        builder.CreateVector(reinterpret_cast<const uint8_t*>(note.data()), note.size());
    txn::TransactionBuilder transaction(builder);
    transaction.add_note(bytes);
    transaction.add_records_outcome(true);
    return transaction.Finish();
  };
  return {.kind = kCommit,
          .operation = {.client = 7, .sequence = sequence},
          .key = anchor,
          .body = make_body(write)};
}

}  // namespace kahuna::partition
