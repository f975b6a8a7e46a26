// Expires the due keys whose value, lease or time to live a commit keeps without having read them
// (partition/state/due_keys.h). The write then finds the key absent, or fails its validation.
#pragma once

#include <span>
#include <vector>

#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/partition/state/due_keys.h"

namespace kahuna::node {

// `parts` is the whole commit. It runs before the commit takes its first timestamp.
inline Result<> expire_unread_keys(Suspend s, TxnMessages& messages,
                                   std::span<const txn::Transaction* const> parts, Time deadline) {
  constexpr size_t kKeysAtOnce = 256;
  partition::UnreadKeys unread;
  for (const auto step : {&partition::UnreadKeys::add_writes, &partition::UnreadKeys::remove_reads})
    for (const txn::Transaction* part : parts) {
      (unread.*step)(*part);
      if (parts.size() > 1 && !unread.by_position().empty()) let_others_run(s);
    }
  const auto& keys = unread.by_position();
  for (auto next = keys.begin(); next != keys.end();) {
    std::vector<Request> reads;
    for (; next != keys.end() && reads.size() < kKeysAtOnce; ++next)
      reads.push_back(
          txn_request(partition::CommandKind::kExists, {}, std::string(next->second), {}));
    for (Response& response : messages.cluster().call_all(s, std::move(reads), deadline))
      if (!response.ok()) return fail(std::move(response.error));
  }
  return {};
}

}  // namespace kahuna::node
