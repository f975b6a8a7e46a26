// Sends the commands of a large transaction in small log entries, so that other requests go on
// between them. It sends one at a time, or several where round trips are long. Runs in a fiber.
#pragma once

#include <functional>
#include <span>
#include <string_view>

#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::node {

struct PieceKey {
  std::string_view position, key;
  size_t bytes = 0;             // of the key and its values
  size_t first = 0, count = 0;  // its writes, in the caller's list
};

class PieceSender {
 public:
  using Keys = std::span<const PieceKey>;  // ascending by position

  // The references outlive it. `bytes_max` bounds a command.
  PieceSender(Suspend s, Router& router, const partition::Map& map, size_t bytes_max);

  // False: `accept` has refused a response, and the later pieces were not sent.
  Result<bool> send(Keys keys, Time deadline, const std::function<Request(Keys)>& make,
                    const std::function<bool(Response&)>& accept);
  // Commits the transaction's intents at these keys, or removes them if `commit` is 0.
  Result<> resolve(const OperationId& id, Timestamp commit, Keys keys, Time deadline);
  // The same for all its intents in a range. `timeout` is that of each step.
  Result<> resolve(const OperationId& id, Timestamp commit, partition::PositionRange range,
                   Duration timeout);

  std::function<void()> after_round;  // may be empty, and may suspend

 private:
  Time now() const { return s_.fibers().clock().now(); }
  Keys first_piece(Keys keys) const;
  size_t pieces_at_once() const;

  Suspend s_;
  Router& router_;
  const partition::Map& map_;
  const size_t bytes_max_;
  std::optional<Duration> fastest_round_;
};

}  // namespace kahuna::node
