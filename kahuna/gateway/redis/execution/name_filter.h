// Matches names against a pattern, and yields meanwhile. After an error no name passes.
#pragma once

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "runtime/pacer.h"

namespace kahuna::gateway::redis {

class NameFilter {
 public:
  NameFilter(Scope& scope, std::string_view pattern)
      : txn_(scope.txn), pacer_(scope.s), pattern_(pattern) {}

  bool passes(std::string_view name) {
    if (status_) status_ = fits(pattern_, name, [this](Duration work) { return spend(work); });
    return status_.value_or(false);
  }
  const Result<bool>& status() const { return status_; }

 private:
  Result<> spend(Duration work) {
    if (txn_) return txn_->spend(work);
    pacer_.spend(work);
    if (pacer_.done() < kRequestTimeout) return {};
    return fail(ErrorCode::kTooLarge, "the pattern takes too long to match; use a shorter one");
  }

  TxnDatabase* txn_;
  Pacer pacer_;
  std::string_view pattern_;
  Result<bool> status_ = true;
};

}  // namespace kahuna::gateway::redis
