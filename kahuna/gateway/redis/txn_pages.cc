// The pages of a TxnDatabase. The commit does not validate them: each is read together with a check
// of its key's revision, or at the transaction's snapshot.
#include "kahuna/gateway/redis/cluster.h"
#include "kahuna/gateway/redis/txn_database.h"
#include "kahuna/partition/pages.h"
#include "kahuna/partition/redis_keys.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kPagesInOneTurn = 64;
constexpr size_t kReadPagesBytesMax = size_t{8} << 20;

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
            return txn::CreateNear(builder, builder.CreateVector(reads));
          })};
}

}  // namespace

bool TxnDatabase::has_collections() const {
  return cluster_.is_upgraded().has_value();
}

Result<std::string> TxnDatabase::fetch_page(std::string_view key, Revision revision,
                                            const std::string& name) {
  if (++page_reads_ % kPagesInOneTurn == 0) {
    cluster_.take_turns(s_);
    if (cluster_.host.clock->now() >= deadline_)
      return fail(
          ErrorCode::kTooLarge,
          "the command reads too much of a collection to end in time; ask for a part of it");
  }
  if (!FAULT_POINT(redis_page_is_not_cached))
    if (const auto page = cluster_.service.cached_page(name, revision)) return std::string(*page);
  SOMETIMES(redis_page_is_requested);
  const Timestamp snapshot = attempt_.snapshot();
  ASSIGN_OR_RETURN(txn::Reply reply, await<Result<txn::Reply>>(s_, [&](auto done) {
                     asks_.ask(page_request(key, revision, name, snapshot), std::move(done));
                   }));
  const auto checked = snapshot ? std::nullopt : Body<txn::Checked>::read(reply.body);
  if (!checked || (*checked)->holds()) return std::move(reply.value);
  is_overtaken_ = true;
  return fail(ErrorCode::kTimeout, "another transaction has changed the collection");
}

Result<std::string_view> TxnDatabase::read_page(std::string_view key, collections::PageId id) {
  Slot& slot = slot_of(key);
  if (const auto known = slot.pages.find(id); known != slot.pages.end())
    return known->second.written ? *known->second.written : *known->second.stored;
  if (!slot.found || partition::tree_of(slot.found->seen.value) != id.tree)
    return std::string_view();
  ASSIGN_OR_RETURN(std::string bytes, fetch_page(key, slot.found->state.revision,
                                                 partition::page_key(key, id.tree, id.page)));
  if (page_bytes_ > kReadPagesBytesMax || FAULT_POINT(redis_read_pages_are_forgotten))
    forget_read_pages();
  page_bytes_ += bytes.size();
  return slot.pages[id].stored.emplace(std::move(bytes));
}

void TxnDatabase::forget_read_pages() {
  for (auto& [key, slot] : slots_)
    std::erase_if(slot.pages, [](const auto& each) { return !each.second.written; });
  page_bytes_ = 0;
}

void TxnDatabase::write_page(std::string_view key, collections::PageId id, std::string bytes) {
  std::optional<std::string>& written = slot_to_write(key).pages[id].written;
  charge_.add(bytes.size() - (written ? written->size() : 0));
  written = std::move(bytes);
}

void TxnDatabase::remove_page(std::string_view key, collections::PageId id) {
  write_page(key, id, {});
}

// The partition removes the pages of a tree that the key no longer names.
size_t TxnDatabase::finish_pages(const std::string& key, const Slot& slot) {
  const std::optional<uint64_t> tree = slot.value ? partition::tree_of(*slot.value) : std::nullopt;
  size_t bytes = 0;
  for (const auto& [id, page] : slot.pages) {
    if (id.tree != tree || !page.written || page.written == page.stored) continue;
    const std::string name = partition::page_key(key, id.tree, id.page);
    bytes += name.size() + kPerPageBytes;
    if (page.written->empty()) {
      attempt_.remove(name);
      continue;
    }
    std::string patch = page.stored ? partition::make_patch(*page.stored, *page.written) : "";
    const bool is_patched = page.stored && patch.size() < page.written->size();
    bytes += is_patched ? patch.size() : page.written->size();
    is_patched ? attempt_.patch(name, std::move(patch)) : attempt_.put(name, *page.written);
  }
  return bytes;
}

}  // namespace kahuna::gateway::redis
