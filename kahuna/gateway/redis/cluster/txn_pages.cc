// The pages of a TxnDatabase. The commit does not validate them: each is read together with a check
// of its key's revision, or at the transaction's snapshot.
//
// Pages of another loop or node are read ahead. The range grows with the siblings that were read
// and with the earlier ranges' use, so a command on one element fetches only its own path.
#include <algorithm>

#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/pages.h"
#include "runtime/probe.h"
#include "runtime/sync.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kReadPagesBytesMax = size_t{8} << 20;
constexpr size_t kAheadPerSibling = 16;
// By the size of the key's largest page so far.
constexpr size_t kAheadBytesMax = size_t{1} << 20;
// Random reads of a large tree stop reading ahead here.
constexpr size_t kUnusedPagesMax = 4096;

txn::Request page_request(std::string_view key, Revision revision, const std::string& name,
                          Timestamp snapshot) {
  if (snapshot)
    return {.kind = static_cast<uint8_t>(partition::RequestKind::Read),
            .key = name,
            .body = make_body([](auto& builder) { return keys::CreateRead(builder); }),
            .at = snapshot};
  return {.kind = static_cast<uint8_t>(partition::kTxnRead),
          .key = name,
          .body = make_body([&](auto& builder) {
            const std::vector reads{txn::CreateRead(builder,
                                                    bytes_in(builder, partition::position_of(key)),
                                                    0, kLatest.value(), revision.value())};
            return txn::CreateLocalRead(builder, builder.CreateVector(reads));
          })};
}

// Whether the key still had its revision, in the reply to a request without a snapshot.
bool is_page_current(const txn::Reply& reply) {
  const auto checked = Body<txn::Checked>::read(reply.body);
  return !checked || (*checked)->holds();
}

}  // namespace

std::vector<collections::PageId> TxnDatabase::pages_to_fetch(
    std::string_view key, collections::PageId id, const collections::Siblings& siblings) {
  std::vector ids{id};
  const Slot& slot = slot_of(key);
  // The leader's own loop saves no round trip, and would read its disk in vain.
  if (!siblings || slot.pages_unused >= kUnusedPagesMax ||
      cluster_.service.view().leads(cluster_.service.view().partition_of(key)))
    return ids;
  size_t ahead = slot.pages_used;
  for (const uint64_t number : siblings()) {
    const auto known = slot.pages.find({id.tree, number});
    if (known == slot.pages.end()) {
      ids.push_back({id.tree, number});
    } else if (!known->second.is_unused) {
      ahead += kAheadPerSibling;
    }
  }
  ids.resize(std::min(ids.size(), 1 + std::min(ahead, kAheadBytesMax / slot.largest_page)));
  return ids;
}

std::vector<Result<txn::Reply>> TxnDatabase::request_pages(
    std::span<const PageNames::value_type> names) {
  SOMETIMES(redis_page_is_requested);
  // It outlives a fiber that is cancelled.
  struct Reads {
    std::vector<Result<txn::Reply>> replies;
    WaitGroup pending;
  };
  const auto reads = std::make_shared<Reads>();
  reads->replies.resize(names.size());
  reads->pending.add(names.size());
  const Time sent = cluster_.host.clock->now();
  const size_t charged = charge_.bytes();
  for (size_t i = 0; const auto& [key, id] : names)
    sender_.ask(page_request(key, slot_of(key).found->state.revision,
                             partition::page_key(key, id.tree, id.page), attempt_.snapshot()),
                [reads, place = i++](Result<txn::Reply> reply) {
                  reads->replies[place] = std::move(reply);
                  reads->pending.done();
                });
  reads->pending.wait(s_);
  charge_.set(charged);  // count_page() charges for them
  progress_.count(0, 0, cluster_.host.clock->now() - sent);
  return std::move(reads->replies);
}

Result<> TxnDatabase::fetch_pages(const PageNames& names) {
  constexpr size_t kPagesAtOnceMin = 32, kPagesAtOnceMax = 512;
  size_t at_once = kPagesAtOnceMin, largest = 1;
  for (std::span left(names); !left.empty() && page_bytes_ < kReadPagesBytesMax;) {
    SOMETIMES(redis_pages_of_several_keys_are_fetched);
    const auto some = left.first(std::min(at_once, left.size()));
    left = left.subspan(some.size());
    RETURN_IF_ERROR(spend(kSlotWork * std::ssize(some)));
    std::vector<Result<txn::Reply>> replies = request_pages(some);
    for (size_t i = 0; const auto& [key, id] : some) {
      ASSIGN_OR_RETURN(txn::Reply page, std::move(replies[i++]));
      // The command that needs such a page reads it again, and reports the cause.
      if (page.value.empty() || (!attempt_.snapshot() && !is_page_current(page))) continue;
      largest = std::max(largest, page.value.size());
      Slot& slot = slot_of(key);
      count_page(slot, page.value.size());
      slot.pages[id].stored = std::move(page.value);
    }
    at_once = std::clamp(kReadPagesBytesMax / 2 / largest, size_t{1}, kPagesAtOnceMax);
  }
  return {};
}

Result<std::string_view> TxnDatabase::fetch_pages(std::string_view key,
                                                  const std::vector<collections::PageId>& ids) {
  PageNames names;
  names.reserve(ids.size());
  for (const collections::PageId id : ids) names.emplace_back(key, id);
  Slot& slot = slot_of(key);
  const Timestamp snapshot = attempt_.snapshot();
  std::vector<Result<txn::Reply>> replies = request_pages(names);
  ASSIGN_OR_RETURN(txn::Reply needed, std::move(replies.front()));
  if (!snapshot && !is_page_current(needed)) {
    is_overtaken_ = true;
    return fail(ErrorCode::kTimeout, "another transaction has changed the collection");
  }
  const std::string_view page = keep_page(slot, ids.front(), std::move(needed.value));
  for (size_t i = 1; i < ids.size(); ++i) {
    Result<txn::Reply>& reply = replies[i];
    if (!reply || reply->value.empty() || (!snapshot && !is_page_current(*reply))) continue;
    SOMETIMES(redis_page_is_read_ahead);
    count_page(slot, reply->value.size());
    slot.pages[ids[i]] = {.stored = std::move(reply->value), .is_unused = true};
    ++slot.pages_unused;
  }
  return page;
}

// The charge covers the kept pages, and the string or node that a command joins from them.
void TxnDatabase::count_page(Slot& slot, size_t bytes) {
  page_bytes_ += bytes;
  progress_.count(1, bytes);
  has_read_ = true;
  slot.largest_page = std::max(slot.largest_page, bytes);
  if (page_charge_ >= 2 * collections::kStringBytesMax) return;
  page_charge_ += 2 * bytes;
  charge_.add(2 * bytes);
}

std::string_view TxnDatabase::keep_page(Slot& slot, collections::PageId id, std::string bytes) {
  if (page_bytes_ > kReadPagesBytesMax || FAULT_POINT(redis_read_pages_are_forgotten))
    forget_read_pages();
  count_page(slot, bytes.size());
  return slot.pages[id].stored.emplace(std::move(bytes));
}

Result<std::string_view> TxnDatabase::read_child(std::string_view key, collections::PageId id,
                                                 const collections::Siblings& siblings) {
  Slot& slot = slot_of(key);
  pacer_.spend(collections::work_of_bytes(slot.largest_page));
  if (const auto known = slot.pages.find(id); known != slot.pages.end()) {
    if (std::exchange(known->second.is_unused, false)) --slot.pages_unused, ++slot.pages_used;
    return known->second.written ? *known->second.written : *known->second.stored;
  }
  if (!slot.found || partition::tree_of(slot.found->seen.value) != id.tree)
    return std::string_view();
  RETURN_IF_ERROR(spend({}));
  if (!FAULT_POINT(redis_page_is_not_cached))
    if (const auto page = cluster_.service.view().cached_page(
            partition::page_key(key, id.tree, id.page), slot.found->state.revision))
      return keep_page(slot, id, std::string(*page));
  if (skips(key, id)) return fail(end_of_void_command());
  return fetch_pages(key, pages_to_fetch(key, id, siblings));
}

void TxnDatabase::forget_read_pages() {
  for (auto& [key, slot] : slots_)
    std::erase_if(slot.pages, [](const auto& each) { return !each.second.written; });
  page_bytes_ = 0;
}

void TxnDatabase::write_page(std::string_view key, collections::PageId id, std::string bytes) {
  ++writes_;
  pacer_.spend(collections::work_of_bytes(bytes.size()));
  Slot& slot = slot_of(key);
  slot.has_written_pages = true;
  std::optional<std::string>& written = slot.pages[id].written;
  if (!written) progress_.count(1, bytes.size());
  charge_.add(bytes.size() - (written ? written->size() : 0));
  written = std::move(bytes);
}

void TxnDatabase::remove_page(std::string_view key, collections::PageId id) {
  write_page(key, id, {});
}

// The partition removes the pages of a tree that the key no longer names.
size_t TxnDatabase::finish_pages(const std::string& key, Slot& slot, size_t& bytes) {
  const std::optional<uint64_t> tree = slot.value ? partition::tree_of(*slot.value) : std::nullopt;
  size_t count = 0;
  for (; !slot.pages.empty(); slot.pages.erase(slot.pages.begin())) {
    const auto& [id, page] = *slot.pages.begin();
    if (id.tree != tree || !page.written || page.written == page.stored) continue;
    const std::string name = partition::page_key(key, id.tree, id.page);
    pacer_.spend(collections::work_of_bytes(2 * page.written->size()));
    ++count;
    bytes += name.size();
    if (page.written->empty()) {
      attempt_.remove(name);
      continue;
    }
    std::string patch = page.stored ? partition::make_patch(*page.stored, *page.written) : "";
    const bool is_patched = page.stored && patch.size() < page.written->size();
    bytes += is_patched ? patch.size() : page.written->size();
    is_patched ? attempt_.patch(name, std::move(patch)) : attempt_.put(name, *page.written);
  }
  return count;
}

}  // namespace kahuna::gateway::redis
