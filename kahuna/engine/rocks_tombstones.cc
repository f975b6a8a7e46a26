#include "kahuna/engine/rocks_tombstones.h"

#include <rocksdb/sst_partitioner.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <compare>
#include <utility>

namespace kahuna::engine {
namespace {

std::strong_ordering compare_with_names(const rocksdb::Slice& row) {
  return static_cast<RowKind>(row.empty() ? 0 : row[0]) <=> RowKind::kLiveNames;
}

class NamePartitioner final : public rocksdb::SstPartitioner {
 public:
  const char* Name() const override { return "kahuna-name-tables"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    return CanDoTrivialMove(*request.prev_user_key, *request.current_user_key)
               ? rocksdb::kNotRequired
               : rocksdb::kRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice& first, const rocksdb::Slice& last) override {
    return compare_with_names(first) == compare_with_names(last);
  }
};

class NamePartitionerFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "kahuna-name-tables"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context&) const override {
    return std::make_unique<NamePartitioner>();
  }
};

class TombstoneCounter final : public rocksdb::TablePropertiesCollector {
 public:
  explicit TombstoneCounter(uint64_t bytes_max) : bytes_max_(bytes_max) {}
  const char* Name() const override { return "kahuna-tombstones"; }
  rocksdb::Status AddUserKey(const rocksdb::Slice& row, const rocksdb::Slice&,
                             rocksdb::EntryType type, rocksdb::SequenceNumber, uint64_t) override {
    if (type == rocksdb::kEntryDelete && std::is_eq(compare_with_names(row))) bytes_ += row.size();
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  bool NeedCompact() const override { return bytes_ > bytes_max_; }

 private:
  const uint64_t bytes_max_;
  uint64_t bytes_ = 0;
};

class TombstoneCounterFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  TombstoneCounterFactory(std::shared_ptr<const RowsNeeded> needed, uint64_t bytes_min)
      : needed_(std::move(needed)), bytes_min_(bytes_min) {}
  const char* Name() const override { return "kahuna-tombstones"; }
  // A table of level 0 holds rows of all kinds, and its compaction comes soon anyway.
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context context) override {
    return new TombstoneCounter(
        context.level_at_creation < 1 ? UINT64_MAX : std::max(bytes_min_, needed_->name_bytes / 4));
  }

 private:
  const std::shared_ptr<const RowsNeeded> needed_;
  const uint64_t bytes_min_;
};

}  // namespace

void compact_name_tombstones(rocksdb::Options& settings, std::shared_ptr<const RowsNeeded> needed,
                             uint64_t bytes_min) {
  settings.sst_partitioner_factory = std::make_shared<NamePartitionerFactory>();
  settings.table_properties_collector_factories.push_back(
      std::make_shared<TombstoneCounterFactory>(std::move(needed), bytes_min));
}

}  // namespace kahuna::engine
