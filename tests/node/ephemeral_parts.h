// Takes all steps of an ephemeral store's hand-over at once.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/node/ephemeral/ephemeral.h"

namespace kahuna::node_test {

inline std::vector<node::PartsWriter::Part> write_parts(node::Ephemeral& store,
                                                        node::PartsLimits limits) {
  std::vector<node::PartsWriter::Part> parts;
  for (node::PartsWriter writer = store.hand_over(limits); !writer.is_done();)
    if (auto part = writer.next()) parts.push_back(*std::move(part));
  return parts;
}

inline std::vector<std::string> parts_of(node::Ephemeral& store,
                                         node::PartsLimits limits = {.part_bytes = 1'000}) {
  std::vector<std::string> parts;
  for (auto& part : write_parts(store, limits)) parts.push_back(std::move(part.bytes));
  return parts;
}

inline std::optional<node::PartsReader> reader_of(const std::vector<std::string>& parts) {
  if (parts.empty()) return std::nullopt;
  node::PartsReader reader(parts);
  while (!reader.join()) continue;
  return reader;
}

}  // namespace kahuna::node_test
