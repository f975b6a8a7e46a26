#include "kahuna/engine/rocks_cache.h"

#include <rocksdb/version.h>

#include <string>
#include <utility>

#if ROCKSDB_MAJOR >= 8
#include <rocksdb/advanced_cache.h>
#endif

namespace kahuna::engine {
namespace {

using rocksdb::Cache;
using rocksdb::Slice;

thread_local int64_t missing = 0;  // cache misses minus insertions

Cache::Handle* counted(Cache::Handle* found, CacheCounts& counts) {
  if (!found) ++missing;
  (found ? counts.hits : counts.misses).fetch_add(1, std::memory_order_relaxed);
  return found;
}

#if ROCKSDB_MAJOR >= 8
class BlockCache final : public rocksdb::CacheWrapper {
 public:
  BlockCache(std::shared_ptr<Cache> base, CacheCounts& counts)
      : CacheWrapper(std::move(base)), counts_(counts) {}

  rocksdb::Status Insert(const Slice& key, ObjectPtr value, const CacheItemHelper* helper,
                         size_t charge, Handle** handle, Priority priority, const Slice& compressed,
                         rocksdb::CompressionType type) override {
    --missing;
    return target_->Insert(key, value, helper, charge, handle, priority, compressed, type);
  }
  Handle* Lookup(const Slice& key, const CacheItemHelper* helper, CreateContext* context,
                 Priority priority, rocksdb::Statistics* stats) override {
    Handle* found = target_->Lookup(key, helper, context, priority, stats);
    return counted(found, counts_);
  }
  const char* Name() const override { return "kahuna-blocks"; }

 private:
  CacheCounts& counts_;
};
#else
// The calls for a second tier of cache, which we do not have, end in the plain ones here.
class BlockCache final : public Cache {
 public:
  BlockCache(std::shared_ptr<Cache> base, CacheCounts& counts)
      : base_(std::move(base)), counts_(counts) {}

  using Cache::Insert;
  using Cache::Lookup;
  using Cache::Release;
  rocksdb::Status Insert(const Slice& key, void* value, size_t charge, DeleterFn deleter,
                         Handle** handle, Priority priority) override {
    --missing;
    return base_->Insert(key, value, charge, deleter, handle, priority);
  }
  Handle* Lookup(const Slice& key, rocksdb::Statistics* stats) override {
    Handle* found = base_->Lookup(key, stats);
    return counted(found, counts_);
  }

  const char* Name() const override { return "kahuna-blocks"; }
  bool Ref(Handle* handle) override { return base_->Ref(handle); }
  bool Release(Handle* handle, bool erase) override { return base_->Release(handle, erase); }
  void* Value(Handle* handle) override { return base_->Value(handle); }
  void Erase(const Slice& key) override { base_->Erase(key); }
  uint64_t NewId() override { return base_->NewId(); }
  void SetCapacity(size_t bytes) override { base_->SetCapacity(bytes); }
  void SetStrictCapacityLimit(bool strict) override { base_->SetStrictCapacityLimit(strict); }
  bool HasStrictCapacityLimit() const override { return base_->HasStrictCapacityLimit(); }
  size_t GetCapacity() const override { return base_->GetCapacity(); }
  size_t GetUsage() const override { return base_->GetUsage(); }
  size_t GetUsage(Handle* handle) const override { return base_->GetUsage(handle); }
  size_t GetPinnedUsage() const override { return base_->GetPinnedUsage(); }
  size_t GetCharge(Handle* handle) const override { return base_->GetCharge(handle); }
  DeleterFn GetDeleter(Handle* handle) const override { return base_->GetDeleter(handle); }
  void DisownData() override { base_->DisownData(); }
  void ApplyToAllEntries(
      const std::function<void(const Slice&, void*, size_t, DeleterFn)>& callback,
      const ApplyToAllEntriesOptions& options) override {
    base_->ApplyToAllEntries(callback, options);
  }
  void EraseUnRefEntries() override { base_->EraseUnRefEntries(); }

 private:
  const std::shared_ptr<Cache> base_;
  CacheCounts& counts_;
};
#endif

}  // namespace

std::shared_ptr<Cache> make_block_cache(size_t bytes, int shard_bits, CacheCounts& counts) {
  return std::make_shared<BlockCache>(rocksdb::NewLRUCache(bytes, shard_bits), counts);
}

int64_t ReadWitness::blocks_missing() {
  return missing;
}

}  // namespace kahuna::engine
