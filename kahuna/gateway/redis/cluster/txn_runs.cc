// The runs of a TxnDatabase: skipped reads, and the return to the start (reconnaissance.h).
#include <utility>

#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {

void TxnDatabase::begin_run(size_t commands) {
  reconnaissance_.begin_run(commands, reads_);
  run_ = {.charge = charge_.bytes(), .read_charge = read_charge(), .earlier_work = pacer_.done()};
}

void TxnDatabase::begin_command() {
  reconnaissance_.begin_command(work());
  ++run_.commands;
  run_.random.reset();
}

// A command draws the same numbers in each run, and so needs the same keys.
uint64_t TxnDatabase::random() {
  if (!seed_) seed_ = sender_.draw();
  if (!run_.random) run_.random = cluster_.host.random("redis command", *seed_ + run_.commands);
  return run_.random->next();
}

bool TxnDatabase::is_worth_skipping(std::string_view key) const {
  // Groups of keys are cheaper at their leader too, which pays for the void runs of a large script.
  constexpr size_t kLocalReadsMax = 512;
  if (reads_ > kLocalReadsMax) return true;
  const node::NodeView& view = cluster_.service.view();
  return cluster_.service.leader_of(view.partition_of(key)) != view.self();
}

bool TxnDatabase::skips(std::string_view key) {
  if (!reconnaissance_.may_skip() || !is_worth_skipping(key) || !reconnaissance_.skips_key(work()))
    return false;
  Slot& slot = slot_of(key);
  CHECK(!slot.found);
  slot.found = Found{.is_guess = true};
  return true;
}

// The command ends here, so it must have left the collection whole. Two commands that need pages of
// one key are likely to need the same ones, and the second waits for them.
bool TxnDatabase::skips(std::string_view key, collections::PageId id) {
  Slot& slot = slot_of(key);
  if (!reconnaissance_.may_skip() || slot.is_written() || slot.has_written_pages ||
      slot.skipped_page || !is_worth_skipping(key) || !reconnaissance_.skips_page(work()))
    return false;
  slot.skipped_page = id;
  return true;
}

Error TxnDatabase::end_of_void_command() {
  return {ErrorCode::kUnavailable, "the command needs keys that have not been read"};
}

void TxnDatabase::rewind() {
  SOMETIMES(redis_run_is_void);
  CHECK(is_void());
  reconnaissance_.end_run();
  Names keys;
  PageNames pages;
  for (auto next = slots_.begin(); next != slots_.end();) {
    pacer_.spend(kSlotWork);
    auto& [key, slot] = *next;
    if (!slot.found || slot.found->is_guess) {
      if (slot.found) keys.insert(key);
      next = slots_.erase(next);
      continue;
    }
    if (slot.skipped_page) pages.emplace_back(key, *slot.skipped_page);
    slot.forget_writes();
    ++next;
  }
  writes_ = reserved_ = refused_bytes_ = 0;
  unadmitted_.clear();
  events_ = {};
  lookups_ = {};
  charge_.set(run_.charge + read_charge() - run_.read_charge);
  progress_.forget_work();
  progress_.count(reads_, bytes_ + page_bytes_);
  run_.earlier_work = pacer_.done();
  // A wrong guess must not exceed the limit of read bytes.
  if (!fetch(keys, /*keeps_values=*/false) || !fetch_pages(pages)) reconnaissance_.stop();
}

void TxnDatabase::Slot::forget_writes() {
  value.reset();
  ttl_ms.reset();
  removed_value.reset();
  skipped_page.reset();
  sets_expiry = removes = was_removed = leaves_lease = has_written_pages = false;
  std::erase_if(pages, [](const auto& each) { return !each.second.stored; });
  for (auto& [id, page] : pages) page.written.reset();
}

}  // namespace kahuna::gateway::redis
