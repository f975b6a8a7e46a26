// Encodes the receipts of a transaction.
#pragma once

#include <span>
#include <vector>

#include "kahuna/txn/request_sender.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn {

inline flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<StoredReceipt>>> put_receipts(
    flatbuffers::FlatBufferBuilder& builder, std::span<const Receipt> receipts) {
  if (receipts.empty()) return {};
  std::vector<flatbuffers::Offset<StoredReceipt>> list;
  for (const auto& [operation, note] : receipts) {
    const Id id{operation.client, operation.sequence, operation.birth.value()};
    list.push_back(CreateStoredReceipt(builder, &id, bytes_in(builder, note)));
  }
  return builder.CreateVector(list);
}

}  // namespace kahuna::txn
