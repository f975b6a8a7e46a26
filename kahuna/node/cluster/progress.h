// Recognises an earlier copy of a data directory, also one that was taken while its node ran.
//
// Each boot has a counter, which its node raises in the directory and then announces. A later boot
// reports the value at which the directory left each earlier one.
//
//   PRG1 a value is durable before any other node learns it. So a directory that left a boot below
//        a known value is a copy;
//   PRG2 an entry is true for ever, so nodes pass on the entries of others;
//   PRG3 a missing entry proves nothing. A directory from before 0.4.0 has none;
//   PRG4 the entries of other nodes stay while the table has room. Meta records no boot while it
//        has no leader, so an old entry may be the only proof;
//   PRG5 a full table forgets the earliest boots of a node. A copy from a forgotten boot has been
//        through none of the remembered ones, however often it has started itself.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/node/cluster/identity.h"

namespace kahuna::node {

class BootCounters {
 public:
  static constexpr int kNumberShift = 36;  // ten steps a second for 200 years
  struct Entry {
    NodeId node;
    uint64_t boot = 0;  // Boot::nonce
    // It begins at Boot::number << kNumberShift. Releases before 0.5.0 began at 0.
    uint64_t count = 0;
    uint64_t number() const { return count >> kNumberShift; }  // 0: unknown
  };
  static constexpr size_t kOwnBootsMax = 16, kEntriesMax = 160;

  // Bytes of a wrong length give an empty table.
  static BootCounters decode(std::string_view bytes);
  std::string encode() const;

  // The owner of the directory begins a boot, and raises its counter.
  void begin(NodeId self, uint64_t boot);
  void advance(NodeId self, uint64_t boot_number);
  // Records the entry of another node than `self`.
  void observe(const Entry& entry, NodeId self);
  // Observes the latest entry of each node but `self`.
  void merge(const BootCounters& other, NodeId self);
  void keep(const std::function<bool(NodeId)>& is_wanted);

  // The latest entry of each node, and all entries of `owner`.
  BootCounters summary(NodeId owner = {}) const;
  // The entries of `owner` without its latest, whose counter still rises.
  BootCounters ended(NodeId owner) const;
  // An entry of `owner` here that is above the same boot in `claimed`: the proof of PRG1.
  std::optional<Entry> disproves(const BootCounters& claimed, NodeId owner) const;
  // PRG5: the directory with these `boots` lacks all boots of `owner` here. That is no proof, since
  // those may all be of a clone.
  bool predates(const Boots& boots, NodeId owner) const;

 private:
  // A node that was away passes on such entries. They would let a copy pass predates().
  bool is_forgotten(const Entry& entry) const;
  // PRG4. In a full table, the other node with the most entries loses its oldest.
  void make_room(NodeId self);

  std::vector<Entry> entries_;  // in the order in which they last rose
};

}  // namespace kahuna::node
