#include "kahuna/gateway/redis/txn_database.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/limits.h"
#include "runtime/probe.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {
namespace {

// Reads at once: few until it is known that the values are small.
constexpr size_t kFewAtOnce = 64, kManyAtOnce = 1'000;
constexpr size_t kSmallBytes = size_t{16} << 10;

// The reply, and its text in the protocol.
constexpr size_t kReplyCopies = 2;

size_t reply_bytes(const Reply& reply) {
  size_t bytes = reply.text.size();
  for (const Reply& item : reply.items) bytes += sizeof(Reply) + reply_bytes(item);
  return bytes;
}

std::optional<Duration> duration_of(std::optional<int64_t> ttl_ms) {
  if (!ttl_ms) return std::nullopt;
  return Duration::millis(*ttl_ms);
}

}  // namespace

Pages::Found Pages::found_of(txn::Attempt::Seen&& its) {
  Found found{
      .seen = {},
      .mark = {its.exists, its.value.revision, its.exists ? its.value.version : Timestamp()}};
  if (!its.exists) return found;
  found.seen = {.exists = true, .value = std::move(its.value.value), .ttl_ms = {}};
  if (its.ttl > Duration()) found.seen.ttl_ms = its.ttl.millis();
  return found;
}

Pages::Page& Pages::page_of(std::string_view key) {
  const auto page = pages_.find(key);
  return page != pages_.end() ? page->second : pages_[std::string(key)];
}

Result<> Pages::fetch(const Names& keys) {
  size_t count = 0;
  for (auto next = keys.begin(); next != keys.end();) {
    const size_t at_once = count > 0 && bytes_ / count < kSmallBytes ? kManyAtOnce : kFewAtOnce;
    std::vector<std::string_view> some;
    for (; next != keys.end() && some.size() < at_once; ++next) some.push_back(*next);
    count += some.size();
    RETURN_IF_ERROR(fetch_at_once(some));
    if (bytes_ > kReadBytesMax)
      return fail(ErrorCode::kTooLarge, "the values that are read have more than " +
                                            std::to_string(kReadBytesMax) +
                                            " bytes together; ask for fewer keys");
  }
  return {};
}

Result<> Pages::fetch_at_once(const std::vector<std::string_view>& keys) {
  // It outlives a fiber that is cancelled.
  struct Reads {
    std::vector<std::optional<Result<txn::Attempt::Seen>>> seen;
    WaitGroup pending;
  };
  const auto reads = std::make_shared<Reads>();
  reads->seen.resize(keys.size());
  reads->pending.add(keys.size());
  for (size_t i = 0; i < keys.size(); ++i)
    attempt_.look(keys[i], [reads, i](Result<txn::Attempt::Seen> seen) {
      reads->seen[i].emplace(std::move(seen));
      reads->pending.done();
    });
  reads->pending.wait(s_);
  for (size_t i = 0; i < keys.size(); ++i) {
    auto& seen = *reads->seen[i];
    if (!seen) return fail(std::move(seen.error()));
    bytes_ += seen->value.value.size();
    page_of(keys[i]).found = found_of(*std::move(seen));
  }
  return {};
}

Mark Pages::mark_of(std::string_view key) const {
  return pages_.find(key)->second.found->mark;
}

Result<Work::Seen> Pages::look(std::string_view key) {
  Page& page = page_of(key);
  if (!page.found && !page.is_whole()) {
    ASSIGN_OR_RETURN(auto seen, attempt_.look(s_, key));
    page.found = found_of(std::move(seen));
  }
  if (page.removes) return Seen();
  Seen seen =
      page.value ? Seen{.exists = true, .value = *page.value, .ttl_ms = {}} : page.found->seen;
  seen.ttl_ms = page.sets_expiry || !page.found ? page.ttl_ms : page.found->seen.ttl_ms;
  return seen;
}

Result<> Pages::reserve(size_t bytes) {
  reserved_ += bytes;
  return charge_.take(kReplyCopies * bytes);
}

Result<> Pages::charge_for(const Reply& reply) {
  const size_t bytes = reply_bytes(reply);
  return charge_.take(kReplyCopies * (bytes - std::min(bytes, std::exchange(reserved_, 0))));
}

void Pages::set_value(Page& page, std::string_view value) {
  const size_t before = page.value ? page.value->capacity() : 0;
  page.value = value;
  charge_.add(page.value->capacity() - before);
}

void Pages::put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) {
  Page& page = page_of(key);
  set_value(page, value);
  page.ttl_ms = ttl_ms;
  page.sets_expiry = true;
  page.removes = false;
}

void Pages::replace(std::string_view key, std::string_view value) {
  Page& page = page_of(key);
  // There is no expiry left to keep.
  if (std::exchange(page.removes, false)) page.sets_expiry = true;
  set_value(page, value);
}

void Pages::expire(std::string_view key, std::optional<int64_t> ttl_ms) {
  Page& page = page_of(key);
  if (page.removes) return;
  page.ttl_ms = ttl_ms;
  page.sets_expiry = true;
}

void Pages::remove(std::string_view key) {
  Page& page = page_of(key);
  page.value.reset();
  page.ttl_ms.reset();
  page.sets_expiry = false;
  page.removes = true;
}

Result<> Pages::finish() {
  size_t keys = 0, bytes = 0;
  for (const auto& [key, page] : pages_) {
    if (!page.removes && !page.value && !page.sets_expiry) continue;
    ++keys;
    bytes += key.size() + (page.value ? page.value->size() : 0) + kPerKeyBytes;
    if (page.removes)
      attempt_.remove(key);
    else if (page.value && (page.sets_expiry || MUTANT(redis_update_drops_the_expiry)))
      attempt_.put(key, *page.value, duration_of(page.ttl_ms));
    else if (page.value)
      attempt_.replace(key, *page.value);
    else if (page.sets_expiry)
      attempt_.extend(key, duration_of(page.ttl_ms));
  }
  if (keys <= kKeysMax && bytes <= kWrittenBytesMax) return {};
  return fail(ErrorCode::kTooLarge,
              "one command or transaction may write " + std::to_string(kKeysMax) + " keys and " +
                  std::to_string(kWrittenBytesMax) + " bytes at most; do it in parts");
}

}  // namespace kahuna::gateway::redis
