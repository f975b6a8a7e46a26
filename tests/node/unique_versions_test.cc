#include "kahuna/node/ordering/unique_versions.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <map>
#include <string>

#include "kahuna/partition/format/versions.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::node {
namespace {

struct VersionedWrites {
  Timestamp put(const std::string& key) {
    const UniqueVersions::Keys keys = UniqueVersions::keys_of({.key = key});
    const Timestamp version = versions.next(keys, last, known);
    versions.add(keys, last, version);
    return last = version;
  }

  Timestamp last, known = txn::timestamp_of(1'800'000'000'000);
  UniqueVersions versions;
};

RC_GTEST_PROP(UniqueVersions, NameOneWriteAndStayInTheirRoom, (const std::vector<uint8_t>& steps)) {
  VersionedWrites writes;
  std::map<std::string, Timestamp> newest;
  for (const uint8_t step : steps) {
    // A snapshot, a version of another partition, or a timestamp.
    writes.known = Timestamp(writes.known.value() + (step % 3 == 0 ? step * 31 : 0));
    const std::string key = std::to_string(step % 4);
    for (int i = 0; i < step; ++i) {
      const Timestamp version = writes.put(key);
      RC_ASSERT(version >= writes.known && version <= txn::last_version_after(writes.known));
      RC_ASSERT(version > newest[key] || partition::is_shared_version(version));
      RC_ASSERT(!partition::is_unusable_version(version.next()));
      newest[key] = version;
    }
  }
}

TEST(UniqueVersions, OtherKeysAndLocksUseUpNoVersion) {
  VersionedWrites writes;
  const Timestamp first = writes.put("a");
  for (const char* key : {"b", "__kahuna:lock:a", "__kahuna:lock:a"})
    EXPECT_EQ(writes.put(key), first);
}

TEST(UniqueVersions, TheVersionOfAnEarlierLevelCountsAsTaken) {
  VersionedWrites writes;
  const Timestamp earlier = writes.last = writes.known.next();
  EXPECT_EQ(writes.put("__kahuna:lock:a"), earlier);
  EXPECT_GT(writes.put("a"), earlier);
}

TEST(UniqueVersions, AWideRoomHas976) {
  VersionedWrites writes;
  int usable = 0;
  for (int i = 0; i < 2000; ++i) usable += partition::is_shared_version(writes.put("a")) ? 0 : 1;
  EXPECT_EQ(usable, 976);
}

}  // namespace
}  // namespace kahuna::node
