// The transactions and sessions that hold something on one loop, for operators. The parts that keep
// them register here. A transaction without locks leaves no trace on a node until its commit.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/time.h"

namespace kahuna::node {

struct OpenTransaction {
  uint64_t id = 0;        // the same on all nodes
  std::string_view kind;  // a string literal
  Duration age;
  size_t locks = 0, waiters = 0;
  std::string key = {}, user = {};  // its first locked key; empty: unknown
};

class OpenTransactions {
 public:
  struct Source {
    std::function<void(std::vector<OpenTransaction>&)> list;
    // Frees its locks, or ends the session. An unknown id changes nothing.
    std::function<void(uint64_t id)> end;
  };

  // The source counts until the result is destroyed, which may outlive this object.
  [[nodiscard]] std::shared_ptr<Source> add(Source source) {
    auto shared = std::make_shared<Source>(std::move(source));
    sources_.push_back(shared);
    return shared;
  }
  std::vector<OpenTransaction> list() const {
    std::vector<OpenTransaction> all;
    for (const auto& each : sources_)
      if (const auto source = each.lock()) source->list(all);
    return all;
  }
  void end(uint64_t id) const {
    for (const auto& each : sources_)
      if (const auto source = each.lock()) source->end(id);
  }

 private:
  std::vector<std::weak_ptr<Source>> sources_;
};

}  // namespace kahuna::node
