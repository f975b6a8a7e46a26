// Recognises the retry of a client that cannot name its transaction: a loop of compare-and-swap, of WATCH, or of sessions.
//
// A conflict leaves a *loss* at its keys. The next read of such a key takes the loss, and claims its keys with its age. A
// wrong guess costs a request or a short wait, and changes no result.
//
//   LOS1 a read that names a client takes only that client's losses. Other readers cannot take these from it;
//   LOS2 one read without a client may take an offered loss too, since a pool retries on another connection. That read may come
//        from any loser, so it also gets the keys of the other losses there;
//   LOS3 only the first read gets the age, because an age names the owner of locks.
//
// For example, client 7 loses a write of a and b. Its next read of b takes the loss, and none is left at a.
//
// A value without a clock.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/txn/attempt.h"

namespace kahuna::node {

struct Loss {
  uint64_t client = 0;  // 0: unknown
  Timestamp age;        // 0: the retry draws one
  txn::Restart restart;
  bool is_offered = true;  // LOS2
  // Of a session: its duration, and the time of its client's last conflict.
  Duration lasted = {};
  Time lost_at = {};
};

class Losses {
 public:
  static constexpr Duration kRemembered = Duration::seconds(5);
  // Beyond the first two the oldest loss gives way: its client has had the longest time to take it.
  static constexpr size_t kAtOneKeyMax = 256, kBytesMax = size_t{4} << 20, kJoinedKeysMax = 16;

  // `keys` are distinct.
  void add(std::vector<std::string> keys, Loss loss, Time now);
  bool has(std::string_view key, uint64_t client, Time now) const {
    return find(key, client, now) != nullptr;
  }
  // The first loss that the reader may take, with `client` as its client.
  std::optional<Loss> take(std::string_view key, uint64_t client, Time now);
  // Removes the losses of that client at the key. Returns their lowest age, or 0.
  Timestamp forget(std::string_view key, uint64_t client, Time now);
  // The last loss at the key, which stays there. Null: there is none.
  const Loss* newest(std::string_view key, Time now) const;

 private:
  struct Entry {
    std::vector<std::string> keys;
    Loss loss;
    Time until;
    size_t bytes = 0;
  };

  Entry* find(std::string_view key, uint64_t client, Time now) const;
  void join_keys(std::string_view key, txn::ClaimSet& claims) const;
  void remove_from_keys(Entry& entry);

  std::deque<std::unique_ptr<Entry>> entries_;  // the oldest first; also those that are taken
  std::map<std::string, std::vector<Entry*>, std::less<>> by_key_;
  size_t bytes_ = 0;
};

}  // namespace kahuna::node
