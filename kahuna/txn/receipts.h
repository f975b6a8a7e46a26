// Encodes and decodes the receipts of a transaction.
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
  for (const auto& [operation, note, is_overwritten] : receipts) {
    const Id id{operation.client, operation.sequence, operation.birth.value()};
    list.push_back(CreateStoredReceipt(builder, &id, bytes_in(builder, note), is_overwritten));
  }
  return builder.CreateVector(list);
}

inline std::vector<Receipt> receipts_of(const Transaction& transaction) {
  std::vector<Receipt> receipts;
  for (const StoredReceipt* receipt : all(transaction.receipts()))
    if (const Id* id = receipt->id())
      receipts.push_back({{id->client(), id->sequence(), Watermark(id->birth())},
                          text_of(receipt->note()),
                          receipt->is_overwritten()});
  return receipts;
}

}  // namespace kahuna::txn
