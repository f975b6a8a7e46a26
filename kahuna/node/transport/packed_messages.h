// The Raft messages of one PeerBatch, in a few bytes each. All numbers are varints (LEB128).
//
//   message := changed number* entry*
//   entry   := term kind level length byte*
//
// A message is a list of kNumbers numbers, and only those that differ from the message before it are sent. Bit i of
// `changed` stands for number i. Before the first message all are 0. The entries follow `prev`, so they need no index.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "kahuna/raft/types.h"
#include "runtime/bytes.h"

namespace kahuna::node {

using PackedNumbers = std::array<uint64_t, 15>;

class PackedWriter {
 public:
  void add(const raft::Message& message);
  ByteView bytes() const { return as_bytes(bytes_); }
  void clear();

 private:
  std::string bytes_;
  PackedNumbers last_{};
};

// Accepts any bytes. It ends before a message that is malformed.
class PackedReader {
 public:
  // `bytes` outlive it.
  explicit PackedReader(ByteView bytes) : rest_(as_text(bytes)) {}

  // Moves to the next message. False: there is none.
  bool next();
  PartitionId group() const;
  raft::Message message(NodeId from, NodeId to) const;

 private:
  std::string_view rest_;
  std::string_view entries_;  // of the current message
  PackedNumbers numbers_{};
};

}  // namespace kahuna::node
