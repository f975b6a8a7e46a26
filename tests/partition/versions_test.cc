// Versions in time: random histories of one partition against a plain list of everything that was
// written, whatever was saved, dropped by the engine or loaded again in between.
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <algorithm>
#include <map>

#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/list.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

constexpr uint64_t kStart = kTimelineBegins.value() + 2;

struct Written {
  Timestamp version;
  Revision revision;
  std::optional<std::string> value;  // none: deleted, or expired
};
using Past = std::map<std::string, std::vector<Written>>;

const Written* at(const std::vector<Written>& versions, Timestamp time) {
  const Written* found = nullptr;
  for (const Written& each : versions)
    if (each.version <= time) found = &each;
  return found;
}

const std::vector<std::string>& names() {
  static const std::vector<std::string> all{"a",     "a/1",   "a/2", "a/b/1", "a/b/c/1", "a-b",
                                            "a-b/1", "a/b-1", "b",   "/",     "//x",     "c/1"};
  return all;
}

class Versions {
 public:
  explicit Versions(uint32_t revisions)
      : replica_(whole_space(),
                 {.heads_max = *rc::gen::element<size_t>(1, 100), .revisions = revisions}),
        revisions_(revisions) {
    keep();
  }

  void write() {
    observed_ += 2 * *rc::gen::inRange<uint64_t>(0, 3);
    const std::string& key = *rc::gen::elementOf(names());
    std::vector<Written>& versions = past_[key];
    const bool alive = !versions.empty() && versions.back().value;
    ++sequence_;
    Command command = *rc::gen::inRange(0, 4) == 0
                          ? delete_command(key, sequence_)
                          : set_command(key, std::to_string(sequence_), sequence_);
    command.heard = Timestamp(observed_);
    const Reply reply = replica_.stage(command, {}, kBodiesLevel);
    if (command.kind == CommandKind::kDelete) {
      RC_ASSERT(reply.outcome == (alive ? Outcome::kDone : Outcome::kNotFound));
      if (!alive) return;
      versions.push_back({reply.version, reply.revision, std::nullopt});
    } else {
      versions.push_back({reply.version, reply.revision, command.value});
    }
    RC_ASSERT(reply.version.value() % 2 == 1u);
    RC_ASSERT(reply.version >= Timestamp(observed_));
  }

  // The engine may drop what no snapshot from the horizon on shows.
  void disturb() {
    switch (*rc::gen::inRange(0, 4)) {
      case 0: replica_.write(); break;
      case 1:
        replica_.write();
        replica_.reopen();
        break;
      case 2:
        horizon_ = std::max(horizon_, observed_ - 2 * *rc::gen::inRange<uint64_t>(0, 10));
        keep();
        break;
      default: break;
    }
  }

  void check() {
    const Timestamp time(*rc::gen::inRange<uint64_t>(horizon_, observed_ + 4) & ~uint64_t{1});
    for (const std::string& key : names()) {
      const Written* expected = at(past_[key], time);
      const auto found = replica_.machine().get(key, time);
      RC_ASSERT(found.has_value());
      RC_ASSERT(found->has_value() == (expected && expected->value));
      if (!*found) continue;
      RC_ASSERT((*found)->value == *expected->value);
      RC_ASSERT((*found)->version == expected->version);
    }
    check_listing(time);
    check_history(*rc::gen::elementOf(names()));
    check_range(time);
  }

 private:
  void keep() { replica_.engine().keep({.horizon = Timestamp(horizon_), .revisions = revisions_}); }

  void check_listing(Timestamp time) {
    const std::string prefix =
        *rc::gen::element<std::string>("", "a", "a/", "a/b", "a-", "/", "b", "c/1", "x");
    const bool folders = *rc::gen::arbitrary<bool>();
    std::vector<std::string> expected, found;
    for (const auto& [key, versions] : past_) {
      const Written* last = at(versions, time);
      if (!last || !last->value || !key.starts_with(prefix)) continue;
      const size_t slash = folders ? key.find('/', prefix.size()) : std::string::npos;
      expected.push_back(slash == std::string::npos ? key : key.substr(0, slash + 1));
    }
    std::sort(expected.begin(), expected.end());
    expected.erase(std::unique(expected.begin(), expected.end()), expected.end());
    std::string from;
    do {
      const auto page = replica_.machine().list({.prefix = prefix,
                                                 .from = from,
                                                 .limit = *rc::gen::inRange<size_t>(1, 5),
                                                 .folders = folders,
                                                 .at = time});
      RC_ASSERT(page.has_value());
      for (const ListItem& item : page->items) found.push_back(item.key);
      RC_ASSERT(page->next.empty() || page->next > from);
      from = page->next;
    } while (!from.empty());
    RC_ASSERT(found == expected);
  }

  // At least as many as are to be kept, and none that never was.
  void check_history(const std::string& key) {
    const auto versions = replica_.machine().history(key, Revision(INT64_MAX), 1000);
    RC_ASSERT(versions.has_value());
    const std::vector<Written>& expected = past_[key];
    RC_ASSERT(versions->size() <= expected.size());
    // What came before a deletion may go with it, even if the key is there again.
    const auto deleted = std::find_if(expected.rbegin(), expected.rend(),
                                      [](const Written& each) { return !each.value; });
    const auto since = static_cast<size_t>(deleted - expected.rbegin());
    RC_ASSERT(versions->size() >= std::min<size_t>(revisions_, since));
    for (size_t i = 0; i < versions->size(); ++i) {
      const Version& version = (*versions)[i];
      const auto its = std::find_if(expected.begin(), expected.end(), [&](const Written& each) {
        return each.revision == version.record.revision;
      });
      RC_ASSERT(its != expected.end());
      RC_ASSERT(version.alive == its->value.has_value());
      if (version.alive) RC_ASSERT(version.record.value == *its->value);
      if (i > 0) RC_ASSERT(version.record.revision < (*versions)[i - 1].record.revision);
    }
  }

  void check_range(Timestamp time) {
    const bool descending = *rc::gen::arbitrary<bool>();
    const std::string from = *rc::gen::element<std::string>("", "a/1", "a/2"),
                      to = *rc::gen::element<std::string>("", "a/2", "a/b-1");
    std::vector<std::string> expected, found;
    for (const auto& [key, versions] : past_) {
      const Written* last = at(versions, time);
      const bool inside = key.starts_with("a/") && key.find('/', 2) == std::string::npos &&
                          key >= from && (to.empty() || key < to);
      if (inside && last && last->value) expected.push_back(key);
    }
    if (descending) std::reverse(expected.begin(), expected.end());
    std::string cursor;
    uint64_t count = 0;
    do {
      const auto page = replica_.machine().scan({.bucket = "a",
                                                 .cursor = cursor,
                                                 .limit = *rc::gen::inRange<size_t>(1, 4),
                                                 .from = from,
                                                 .to = to,
                                                 .descending = descending,
                                                 .at = time});
      RC_ASSERT(page.has_value());
      for (const ScanItem& item : page->items) found.push_back(item.key);
      count += page->count;
      cursor = page->cursor;
    } while (!cursor.empty());
    RC_ASSERT(found == expected);
    RC_ASSERT(count == expected.size());
  }

  TestReplica replica_;
  const uint32_t revisions_;
  Past past_;
  uint64_t observed_ = kStart, horizon_ = kStart, sequence_ = 0;
};

TEST(Versions, ThePastIsAsItWas) {
  ASSERT_TRUE(rc::check([] {
    Versions versions(*rc::gen::element<uint32_t>(1, 2, 5));
    const int steps = *rc::gen::inRange(1, 60);
    for (int i = 0; i < steps; ++i) {
      versions.write();
      versions.disturb();
      if (*rc::gen::inRange(0, 4) == 0) versions.check();
    }
    versions.check();
  }));
}

// P6 with all kinds of deadlines: replicas that save and restart at other times agree.
TEST(Versions, ReplicasAgreeOnExpiredAndForgottenKeys) {
  ASSERT_TRUE(rc::check([] {
    const Limits limits{.heads_max = *rc::gen::element<size_t>(1, 100),
                        .revisions = *rc::gen::element<uint32_t>(1, 3),
                        .forget_after_ms = 20};
    TestReplica one(whole_space(), limits), other(whole_space(), limits);
    one.engine().keep({.revisions = limits.revisions});
    uint64_t now = 1000, observed = kStart;
    const int steps = *rc::gen::inRange(1, 120);
    for (int i = 1; i <= steps; ++i) {
      now += *rc::gen::inRange<uint64_t>(0, 20);
      observed += 2 * *rc::gen::inRange<uint64_t>(0, 2);
      const std::string& key = *rc::gen::elementOf(names());
      Command command;
      switch (*rc::gen::inRange(0, 5)) {
        case 0: command = delete_command(key, uint64_t(i)); break;
        case 1: command = set_command(key, std::to_string(i), uint64_t(i)); break;
        case 2:
          command = set_command(key, std::to_string(i), uint64_t(i));
          command.kind = kPut;
          command.body =
              make_body([&](auto& builder) { return keys::CreatePut(builder, 1 + now % 30); });
          break;
        default: {
          const auto due = one.machine().first_mortal({}, 100);
          RC_ASSERT(due.has_value());
          std::vector<std::string> positions;
          for (const Mortal& each : *due) positions.push_back(each.position);
          const Timestamp horizon(observed - 2 * *rc::gen::inRange<uint64_t>(0, 4));
          command = {.kind = kExpire, .body = expiry_of(positions, horizon)};
        }
      }
      command.heard = Timestamp(observed);
      const Payload payload = encode(command, LogTime(now));
      const Reply reply = one.stage_payload(payload, kBodiesLevel);
      const Reply same = other.stage_payload(payload, kBodiesLevel);
      RC_ASSERT(reply.outcome == same.outcome);
      RC_ASSERT(reply.revision == same.revision);
      RC_ASSERT(reply.version == same.version);
      one.write();
      if (*rc::gen::inRange(0, 5) == 0) one.reopen();
      if (*rc::gen::inRange(0, 8) == 0) other.write();
    }
    RC_ASSERT(one.digest() == other.digest());
    other.write();
    other.reopen();
    RC_ASSERT(one.digest() == other.digest());
  }));
}

// --- expiry ---

Command put_command(std::string key, uint64_t sequence, uint64_t ttl_ms) {
  Command command = set_command(std::move(key), "v", sequence);
  command.kind = kPut;
  command.body = make_body([&](auto& builder) { return keys::CreatePut(builder, ttl_ms); });
  return command;
}

class Expiry : public testing::Test {
 protected:
  Reply apply(const Command& command, uint64_t now) {
    return replica_.stage(command, LogTime(now), kBodiesLevel);
  }
  void expire(const std::vector<std::string>& keys, uint64_t now) {
    std::vector<std::string> positions;
    for (const std::string& key : keys) positions.push_back(position_of(key));
    apply({.kind = kExpire, .body = expiry_of(positions)}, now);
  }
  TestReplica replica_;
};

TEST_F(Expiry, AKeyExpiresAtItsDeadlineAndNotBefore) {
  apply(put_command("k", 1, 100), 1000);
  expire({"k"}, 1100);
  EXPECT_TRUE(replica_.get("k").has_value());
  expire({"k"}, 1101);
  EXPECT_FALSE(replica_.get("k").has_value());
  // It is as if it had never been deleted: the next write has the next revision.
  EXPECT_EQ(apply(set_command("k", "w", 2), 1102).revision, Revision(1));
}

TEST_F(Expiry, ARewrittenKeyStays) {
  apply(put_command("k", 1, 100), 1000);
  apply(set_command("k", "w", 2), 1050);
  expire({"k"}, 1200);
  EXPECT_EQ(replica_.get("k")->value, "w");
}

TEST_F(Expiry, DeadlinesSurviveARestartAndAreKnownInOrder) {
  apply(put_command("late", 1, 500), 1000);
  apply(put_command("soon", 2, 100), 1000);
  apply(put_command("gone", 3, 100), 1000);
  apply(delete_command("gone", 4), 1001);
  const auto mortal = [&] {
    std::map<std::string, uint64_t> found;
    const auto first = replica_.machine().first_mortal({}, 100);
    EXPECT_TRUE(first.has_value());
    for (const Mortal& each : *first)
      if (replica_.get(key_of(each.position))) found[key_of(each.position)] = each.deadline.value();
    return found;
  };
  const std::map<std::string, uint64_t> expected{{"late", 1500}, {"soon", 1100}};
  EXPECT_EQ(mortal(), expected);
  replica_.write();
  replica_.reopen();
  EXPECT_EQ(mortal(), expected);
}

// The last trace of a deleted key goes, and with it the name of its space.
TEST_F(Expiry, DeletedKeysAreForgottenOnceNoSnapshotShowsThem) {
  const Timestamp horizon(kTimelineBegins.value() + 1000);
  apply(set_command("k", "v", 1), 1000);
  const Reply deleted = apply(delete_command("k", 2), 1000);
  const uint64_t later = 1001 + Limits().forget_after_ms;
  const std::vector<std::string> positions{position_of("k")};
  apply({.kind = kExpire, .body = expiry_of(positions, deleted.version)}, later - 1);
  apply({.kind = kExpire, .body = expiry_of(positions, Timestamp())}, later);
  replica_.write();
  EXPECT_EQ(apply(set_command("k", "v", 3, {.if_revision = Revision(1)}), later).outcome,
            Outcome::kDone);
  apply(delete_command("k", 4), later);
  apply({.kind = kExpire, .body = expiry_of(positions, horizon)}, 2 * later);
  replica_.write();
  for (const auto& [row, value] : replica_.rows())
    EXPECT_EQ(row.find('k'), std::string::npos) << row;
  EXPECT_EQ(replica_.machine().horizon(), horizon);
  EXPECT_EQ(apply(set_command("k", "v", 5), 2 * later).revision, Revision(0));
}

// It is forgotten and there again before either was saved.
TEST_F(Expiry, AForgottenKeyIsListedOnceItIsRewritten) {
  apply(set_command("tree/k", "v", 1), 1000);
  const Reply deleted = apply(delete_command("tree/k", 2), 1000);
  replica_.write();
  const uint64_t later = 1001 + Limits().forget_after_ms;
  apply({.kind = kExpire, .body = expiry_of({position_of("tree/k")}, deleted.version)}, later);
  EXPECT_EQ(apply(set_command("tree/k", "w", 3), later).revision, Revision(0));
  replica_.write();
  const auto page = replica_.machine().list({.prefix = "tree/", .limit = 10});
  ASSERT_TRUE(page.has_value());
  ASSERT_EQ(page->items.size(), 1u);
  EXPECT_EQ(page->items[0].key, "tree/k");
}

}  // namespace
}  // namespace kahuna::partition
