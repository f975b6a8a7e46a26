#include "kahuna/backup/retention.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>

#include "kahuna/backup/prune.h"
#include "kahuna/backup/restore.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::backup {
namespace {

// One backup a second, a letter each: F full, i incremental, A and a the same but archived, L and l
// locked, x damaged, O of another cluster. The backups have summaries and no pages.
class LetterBucket final : public Storage {
 public:
  static constexpr const char* kPath = "s3://b";

  explicit LetterBucket(std::string letters) : letters_(std::move(letters)) {
    for (size_t i = 0; i < letters_.size(); ++i) {
      ArchiveWriter writer;
      EXPECT_TRUE(writer.begin(path(i), summary(i), access()) && writer.finish(summary(i)));
      objects_[path(i)].letter = letters_[i];
      if (letters_[i] == 'x') objects_[path(i)].bytes.pop_back();
    }
  }
  static Timestamp time(size_t i) { return txn::timestamp_of((i + 1) * 1000); }
  Summary summary(size_t i) const {
    return {ClusterId(letters_[i] == 'O' ? 129 : 123), time(i),
            letters_[i] >= 'a' ? time(i - 1) : Timestamp()};
  }
  Access access() const { return {.bucket = {std::shared_ptr<void>(), this}}; }
  PruneOptions options(Retention retention) const {
    return {kPath, access(), ClusterId(123), time(letters_.size() - 1), retention};
  }
  // A dot for each deleted backup.
  std::string left() const {
    std::string text = letters_;
    for (size_t i = 0; i < text.size(); ++i)
      if (!objects_.contains(path(i))) text[i] = '.';
    return text;
  }
  size_t take_reads() { return std::exchange(reads_, 0); }

  bool is_directory(const std::string& /*path*/) const override { return true; }
  Result<std::unique_ptr<Input>> open(const std::string& name) const override {
    ++reads_;
    if (std::tolower(objects_.at(name).letter) == 'a') return fail(ErrorCode::kDamaged, "archived");
    return std::make_unique<Stream>(objects_.at(name).bytes);
  }
  Result<std::unique_ptr<Output>> create(const std::string& name) const override {
    return std::make_unique<Stream>(objects_[name].bytes);
  }
  Result<std::vector<std::string>> names(const std::string& directory) const override {
    std::vector<std::string> all;
    all.reserve(objects_.size());
    for (const auto& [name, object] : objects_) all.push_back(name.substr(directory.size() + 1));
    return all;
  }
  Result<> remove(const std::string& name) const override {
    if (std::tolower(objects_.at(name).letter) == 'l') return fail(ErrorCode::kDamaged, "locked");
    objects_.erase(name);
    return {};
  }
  Result<Leftovers> sweep(const std::string&, std::string_view, bool) const override {
    return Leftovers();
  }

 private:
  struct Object {
    char letter = 0;
    std::string bytes;
  };
  class Stream final : public Input, public Output {
   public:
    explicit Stream(std::string& bytes) : bytes_(bytes) {}
    Result<size_t> read(char* into, size_t bytes) override {
      const size_t got = bytes_.copy(into, bytes, offset_);
      offset_ += got;
      return got;
    }
    Result<std::string> tail(size_t bytes) override { return bytes_.substr(bytes_.size() - bytes); }
    Result<> write(std::string_view bytes) override {
      bytes_ += bytes;
      return {};
    }
    Result<> finish() override { return {}; }

   private:
    std::string& bytes_;
    size_t offset_ = 0;
  };
  std::string path(size_t i) const { return path_of(kPath, summary(i).id()); }

  const std::string letters_;
  mutable std::map<std::string, Object> objects_;
  mutable size_t reads_ = 0;
};

std::string left_of(const std::string& letters, Retention retention) {
  const LetterBucket bucket(letters);
  prune(bucket.options(retention));
  return bucket.left();
}

TEST(Retention, KeepsByCountOrAgeWithAllParents) {
  EXPECT_EQ(left_of("FiiFiiFi", {.count = 2}), "......Fi");
  EXPECT_EQ(left_of("FiiFiiFi", {.count = 3}), "...FiiFi");
  EXPECT_EQ(left_of("FFFFF", {.seconds = 3}), "..FFF");
  EXPECT_EQ(left_of("FFFFF", {.count = 4, .seconds = 3}), ".FFFF");
  EXPECT_EQ(left_of("OFFOF", {.count = 2}), "O.FOF");
}

TEST(Retention, CountsArchivedBackupsButNoDamagedOnes) {
  EXPECT_EQ(left_of("FFxiF", {.count = 2}), ".FxiF");
  EXPECT_EQ(left_of("AaFaaF", {.count = 3}), "..FaaF");
  EXPECT_EQ(left_of("AAA", {}), "AAA");
}

TEST(Retention, AnArchiveDoesNotGrowForEver) {
  EXPECT_EQ(left_of(std::string(kChainMax + 2, 'A') + "F", {.count = 2}),
            ".." + std::string(kChainMax, 'A') + "F");
}

// Behind fewer archived backups it would also stay as their presumed ancestor.
bool keeps_the_last_readable_backup() {
  return left_of("F" + std::string(kChainMax + 2, 'A'), {}).starts_with('F');
}

TEST(Retention, KeepsTheLastReadableBackupBehindALongArchive) {
  EXPECT_TRUE(keeps_the_last_readable_backup());
}

TEST(Retention, ARefusalSparesTheParentsAndNoOtherChain) {
  const LetterBucket bucket("FiFliFiF");
  EXPECT_EQ(prune(bucket.options({})).warning, "expired backups remain (2): locked");
  EXPECT_EQ(bucket.left(), "..Fl...F");
  EXPECT_TRUE(left_of("FF" + std::string(100, 'L'), {}).starts_with("..L"));
}

TEST(Retention, AFullTargetTrustsNoSummary) {
  const LetterBucket bucket("FFF");
  EXPECT_TRUE(make_room(bucket.options({})).found_flaw);
  EXPECT_EQ(bucket.left(), "FFF");
}

TEST(Retention, ReadsEachSummaryAtMostOnce) {
  LetterBucket bucket("AFiFiFi");
  prune(bucket.options({.seconds = 60}));
  EXPECT_EQ(bucket.take_reads(), 0U);
  const Pruned first = prune(bucket.options({.count = 6}));
  EXPECT_EQ(bucket.take_reads(), 7U);
  EXPECT_EQ(prune(bucket.options({}), first.known).removed, 4U);
  EXPECT_EQ(bucket.take_reads(), 0U);
}

TEST(Retention, NoRandomBucketLosesAParentOrAKeptBackup) {
  for (uint32_t seed = 1; seed <= 1000; ++seed) {
    std::mt19937 random(seed);
    std::string letters = "F";
    for (size_t more = random() % 16; more > 0; --more) letters += "FFFiiiiAaLlx"[random() % 12];
    const Retention retention{1 + (random() % 4), random() % 6};
    const std::string left = left_of(letters, retention);
    SCOPED_TRACE(testing::Message() << letters << " became " << left);
    size_t last_good = 0;
    bool is_good = false;
    for (size_t i = 0; i < left.size(); ++i) {
      is_good = std::string_view(is_good ? "FLil" : "FL").contains(letters[i]);
      if (is_good) last_good = i;
      ASSERT_FALSE(left[i] >= 'a' && left[i - 1] == '.');
      ASSERT_FALSE(left[i] == '.' &&
                   left.size() - i <= std::max(retention.count, retention.seconds));
    }
    ASSERT_NE(left[last_good], '.');
  }
}

TEST(Retention, ForkedChainsAreWholeAfterEachDeletionAndNothingElseStays) {
  for (uint32_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Catalog catalog;
    std::map<std::string, bool> needed;
    for (size_t i = 0; i < 12; ++i) {
      const Summary its{
          ClusterId(1), LetterBucket::time(i),
          i == 0 || random() % 3 == 0 ? Timestamp() : LetterBucket::time(random() % i)};
      catalog.push_back(
          {.id = its.id(), .summary = its, .is_renamed = i < 10 && random() % 8 == 0});
      const Catalog chain = chain_of(catalog, its.id()).value();
      for (const Stored& each : chain) needed[each.id] |= i >= 10 || catalog.back().is_renamed;
    }
    for (const Catalog& list : find_expired(catalog, {.count = 2}, kLatest))
      for (const Stored& gone : list) {
        ASSERT_FALSE(needed[gone.id]);
        std::erase_if(catalog, [&](const Stored& each) { return each.id == gone.id; });
        for (const Stored& each : catalog) ASSERT_NE(each.summary.since, gone.summary.at);
      }
    for (const Stored& each : catalog) ASSERT_TRUE(needed[each.id]);
  }
}

TEST(ChooseChain, ReadsOnlyItsChain) {
  LetterBucket bucket("AaFxFi");
  EXPECT_EQ(
      choose_chain({.path = LetterBucket::kPath, .access = bucket.access()}).value().chain.size(),
      2U);
  EXPECT_EQ(bucket.take_reads(), 2U);
}

TEST(ChooseChain, NamesAnOlderBackupButDoesNotTakeIt) {
  for (const char* letters : {"Fix", "FiAi"}) {
    const LetterBucket bucket(letters);
    const auto chosen = choose_chain({.path = LetterBucket::kPath, .access = bucket.access()});
    ASSERT_FALSE(chosen);
    EXPECT_TRUE(chosen.error().text.contains("--backup " + bucket.summary(1).id()));
  }
}

TEST(ChooseChain, NeedsOneMatchingCluster) {
  const LetterBucket bucket("FiO");
  const auto choose = [&](const char* cluster) {
    return choose_chain(
        {.path = LetterBucket::kPath, .access = bucket.access(), .cluster = cluster});
  };
  for (const char* cluster : {"", "12", "7"}) EXPECT_FALSE(choose(cluster)) << cluster;
  EXPECT_EQ(choose("123").value().moment, LetterBucket::time(1));
}

}  // namespace
}  // namespace kahuna::backup
