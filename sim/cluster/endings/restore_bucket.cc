#include "sim/cluster/endings/restore_bucket.h"

#include <algorithm>
#include <utility>

#include "kahuna/backup/prune.h"

namespace kahuna::sim {
namespace {

Result<> reach_bucket(BackupBucket& bucket) {
  if (bucket.failures_left == 0 || !bucket.random.chance(1, 20)) return {};
  --bucket.failures_left;
  return fail(ErrorCode::kIo, "the bucket does not answer");
}

class ObjectInput final : public backup::Input {
 public:
  explicit ObjectInput(std::string bytes) : bytes_(std::move(bytes)) {}

  Result<size_t> read(char* into, size_t bytes) override {
    const size_t got = bytes_.copy(into, bytes, offset_);
    offset_ += got;
    return got;
  }
  Result<std::string> tail(size_t bytes) override {
    return bytes_.substr(bytes_.size() - std::min(bytes, bytes_.size()));
  }

 private:
  const std::string bytes_;
  size_t offset_ = 0;
};

class ObjectOutput final : public backup::Output {
 public:
  ObjectOutput(std::shared_ptr<BackupBucket> bucket, std::string path)
      : bucket_(std::move(bucket)), path_(std::move(path)) {}

  Result<> write(std::string_view bytes) override {
    RETURN_IF_ERROR(reach_bucket(*bucket_));
    bytes_ += bytes;
    return {};
  }
  Result<> finish() override {
    RETURN_IF_ERROR(reach_bucket(*bucket_));
    if (bucket_->full_uploads_left > 0) {
      --bucket_->full_uploads_left;
      return fail(ErrorCode::kNoSpace, "the bucket is full");
    }
    bucket_->objects[path_] = bytes_;
    return reach_bucket(*bucket_);
  }

 private:
  const std::shared_ptr<BackupBucket> bucket_;
  const std::string path_;
  std::string bytes_;
};

class BucketStorage final : public backup::Storage {
 public:
  explicit BucketStorage(std::shared_ptr<BackupBucket> bucket) : bucket_(std::move(bucket)) {}

  bool is_directory(const std::string& path) const override { return path == BackupBucket::kPath; }
  Result<std::unique_ptr<backup::Input>> open(const std::string& path) const override {
    RETURN_IF_ERROR(reach_bucket(*bucket_));
    const auto found = bucket_->objects.find(path);
    if (found == bucket_->objects.end()) return fail(ErrorCode::kNotFound, path + " is missing");
    if (bucket_->archived.contains(path)) return fail(ErrorCode::kDamaged, path + " is archived");
    return std::make_unique<ObjectInput>(found->second);
  }
  Result<std::unique_ptr<backup::Output>> create(const std::string& path) const override {
    return std::make_unique<ObjectOutput>(bucket_, path);
  }
  Result<std::vector<std::string>> names(const std::string& directory) const override {
    RETURN_IF_ERROR(reach_bucket(*bucket_));
    std::vector<std::string> all;
    for (const auto& [path, bytes] : bucket_->objects)
      all.push_back(path.substr(directory.size() + 1));
    return all;
  }
  Result<> remove(const std::string& path) const override {
    RETURN_IF_ERROR(reach_bucket(*bucket_));
    if (bucket_->locked.contains(path)) return fail(ErrorCode::kDamaged, path + " is locked");
    bucket_->full_uploads_left = 0;
    bucket_->objects.erase(path);
    return reach_bucket(*bucket_);
  }
  // An unfinished upload ends with its Output.
  Result<backup::Leftovers> sweep(const std::string&, std::string_view, bool) const override {
    return backup::Leftovers();
  }

 private:
  const std::shared_ptr<BackupBucket> bucket_;
};

Result<size_t> count_restorable(const backup::Access& access) {
  ASSIGN_OR_RETURN(const auto catalog, backup::read_catalog(BackupBucket::kPath, access));
  return std::ranges::count_if(catalog, [&](const backup::Stored& each) {
    return backup::chain_of(catalog, each.id).has_value();
  });
}

// The bucket is full, and the operator lowers the retention to one backup.
Result<> check_making_room(BackupBucket& bucket, const backup::Summary& newest) {
  const auto copy = std::make_shared<BackupBucket>(bucket);
  copy->draw_refusals();
  bucket.random = copy->random;
  const backup::Access access = access_to(copy);
  ASSIGN_OR_RETURN(const size_t before, count_restorable(access));
  backup::make_room({BackupBucket::kPath, access, newest.cluster, newest.at, {.count = 1}});
  if (before > 0 && count_restorable(access) == size_t{0})
    return fail(ErrorCode::kDamaged, "a full bucket has lost its last good backup");
  copy->archived.clear();
  if (count_restorable(access) != copy->objects.size())
    return fail(ErrorCode::kDamaged, "a backup has lost its parent");
  return {};
}

}  // namespace

void BackupBucket::draw_refusals() {
  locked.clear();
  archived.clear();
  for (const auto& [path, bytes] : objects) {
    if (random.chance(1, 3)) locked.insert(path);
    if (random.chance(1, 4)) archived.insert(path);
  }
  full_uploads_left = random.below(3);
}

backup::Access access_to(std::shared_ptr<BackupBucket> bucket) {
  return {.bucket = std::make_shared<BucketStorage>(std::move(bucket))};
}

Result<> check_backups(const BackupBucket& bucket, size_t count_min) {
  const auto copy = std::make_shared<BackupBucket>(bucket);
  copy->failures_left = 0;
  copy->archived.clear();
  const backup::Access access = access_to(copy);
  ASSIGN_OR_RETURN(backup::Catalog catalog, backup::read_catalog(BackupBucket::kPath, access));
  if (catalog.size() < count_min)
    return fail(ErrorCode::kDamaged, "fewer backups are left than were to be kept");
  constexpr int kPrunedCopies = 16;
  for (int i = 0; i < kPrunedCopies && catalog.size() > 1; ++i)
    RETURN_IF_ERROR(check_making_room(*copy, catalog.back().summary));
  backup::verify(catalog, access);
  for (const backup::Stored& each : catalog) {
    if (!each.flaw.empty())
      return fail(ErrorCode::kDamaged, "a kept backup is broken: " + each.flaw);
    std::string& bytes = copy->objects.at(each.path);
    char& byte = bytes[copy->random.below(bytes.size())];
    byte = static_cast<char>(byte ^ (1 << copy->random.below(8)));
    if (backup::read_archive(each.path, access))
      return fail(ErrorCode::kDamaged, "a backup with a flipped bit is read as whole");
  }
  return {};
}

}  // namespace kahuna::sim
