// Where in its log a leader has written a key last, as far as that can matter: a snapshot is read once it is
// applied. Keys share places, so the answer may be later than need be, and never earlier.
#pragma once

#include <array>
#include <memory>
#include <string_view>

#include "kahuna/partition/kinds.h"

namespace kahuna::node {

class LastWrites {
 public:
  void proposed(const partition::Command& command, Index at);
  // Of what a query reads; `last`: the last entry of the log, in case it may read anything.
  Index before(const partition::Query& query, Index last) const;

 private:
  static constexpr size_t kPlaces = 1024;
  using Places = std::array<Index, kPlaces>;
  static size_t place_of(std::string_view key);

  std::unique_ptr<Places> places_;  // none until the first write
  Index anywhere_;                  // of a command that may write any key
};

}  // namespace kahuna::node
