#include "kahuna/txn/attempt_writes.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/sequence.h"
#include "runtime/check.h"

namespace kahuna::txn {
namespace {

size_t bytes_of(std::string_view key, const AttemptWrites::Write& write) {
  return key.size() + (write.value ? write.value->size() : 0);
}

}  // namespace

uint64_t AttemptWrites::Write::ttl_ms() const {
  return ttl ? static_cast<uint64_t>(std::max<int64_t>(ttl->nanos() / 1'000'000, 1)) : 0;
}

void AttemptWrites::Write::apply_to(Item& item) const {
  item.value = {.value = keeps == Keeps::kValue ? item.value.value : value.value_or("")};
  item.identity = 0;
  if (ttl || keeps != Keeps::kExpiry) item.ttl = Duration::millis(static_cast<int64_t>(ttl_ms()));
  if (keeps == Keeps::kNothing) item.lease = 0;
  if (keeps == Keeps::kNewLease) item.lease = attachment.lease;
}

void AttemptWrites::add(std::string_view key, Write write) {
  if (last_.empty()) first_key_ = key;
  write.unit = unit_;
  // Keys often come in ascending order.
  const size_t count = last_.size();
  Write& before = last_.try_emplace(last_.end(), std::string(key))->second;
  const bool repeats = last_.size() == count;
  if (repeats && before.unit < unit_) {
    kept_.emplace(key, std::exchange(before, {}));  // AW1
  } else if (repeats) {
    CHECK_GE(bytes_, bytes_of(key, before));  // AW2
    bytes_ -= bytes_of(key, before);
  }
  bytes_ += bytes_of(key, write);
  before = std::move(write);
}

void AttemptWrites::add_keeping_expiry(std::string_view key, std::string_view value) {
  const auto before = last_.find(key);
  if (before == last_.end() || before->second.unit < unit_)
    return add(key, {.value = std::string(value), .keeps = Keeps::kExpiry});
  Write& own = before->second;
  // An extension changes nothing if the key is absent, and only the commit knows that. So it stays
  // a write of its own.
  if (own.keeps == Keeps::kValue) {
    bytes_ += key.size();
    kept_.emplace(key, std::exchange(own, {.keeps = Keeps::kExpiry, .unit = unit_}));
  }
  add(key, {.value = std::string(value),
            .ttl = own.ttl,
            .keeps = own.keeps,
            .attachment = own.attachment});
}

void AttemptWrites::add_taken(std::string_view key, uint64_t count) {
  count += taken(key);
  if (const auto before = last_.find(key); before != last_.end()) before->second.unit = unit_;
  add(key, {.value = std::to_string(count), .keeps = Keeps::kTaken});
}

uint64_t AttemptWrites::taken(std::string_view key) const {
  const auto found = last_.find(key);
  if (found == last_.end() || found->second.keeps != Keeps::kTaken) return 0;
  return partition::count_taken(found->second.value.value_or(""));
}

void AttemptWrites::set_events(std::string_view key, std::string events) {
  const auto found = last_.find(key);
  CHECK(found != last_.end());
  // A partition takes the events of a key's first write.
  const auto [first, end] = kept_.equal_range(found->first);
  (first == end ? found->second : first->second).events = std::move(events);
}

}  // namespace kahuna::txn
