// Random calls of two sessions and a plain writer, against a model of the store. Every call must end, a session that meets
// nobody must commit, and committed sessions must be serializable.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <array>
#include <map>

#include "kahuna/gateway/compat/sessions.h"
#include "tests/node/txn_node.h"

namespace kahuna::gateway::compat {
namespace {

using Contents = std::map<std::string, std::string>;

enum class Call : uint8_t {
  kGet,
  kExists,
  kSet,
  kSetIfAbsent,
  kExtend,
  kDelete,
  kDeleteMany,
  kBucket,
  kRange,
  kLockKey,
  kLockPrefix,
  kLockRange,
  kUnlock,
  kCommit,
  kRollBack,
  kPlainSet,
  kAbandon,
  kCount
};

// The model of one open session.
struct Modelled {
  SessionRef within;
  bool is_optimistic = false;
  bool is_alone = true;  // no other session was open, and nothing was written, since it began
  size_t began = 0;      // in the history of the store
  std::map<std::string, std::optional<std::string>> writes;
  // The results of its reads of keys that it had not written.
  std::vector<std::function<bool(const Contents&)>> observations;

  bool holds_in(const Contents& contents) const {
    return std::ranges::all_of(observations, [&](const auto& holds) { return holds(contents); });
  }
};

class SessionsModel {
 public:
  SessionsModel(bool ephemeral, bool uncertain) : ephemeral_(ephemeral) {
    node_.reads_are_uncertain = uncertain;
    if (!ephemeral)
      keys_[3] = node_.key_in(node_.service().view().partition_of("b/0").value() % 4 + 1);
  }
  ~SessionsModel() { node_.fibers().cancel_all(); }
  SessionsModel(const SessionsModel&) = delete;
  SessionsModel& operator=(const SessionsModel&) = delete;

  void play(size_t slot, bool is_optimistic, Call call, size_t key_number) {
    const std::string& key = keys_[key_number];
    if (call == Call::kPlainSet) return (void)set_plainly(key);
    if (!open_[slot]) begin(slot, is_optimistic);
    Modelled& session = *open_[slot];
    if (call == Call::kCommit) return commit(slot);
    if (call == Call::kRollBack) return roll_back(slot);
    if (call == Call::kAbandon) return abandon();
    const Type type = perform(session, call, key);
    const bool is_refused =
        type == Type::kAborted || type == Type::kRetry || type == Type::kAlreadyLocked;
    RC_ASSERT(type != Type::kErrored && type != Type::kInvalidInput);
    RC_ASSERT(!is_refused || (!session.is_alone && !session.is_optimistic));
    if (type == Type::kAborted) open_[slot].reset();
  }

  // Afterwards the store is as the model has it, and no lock is left.
  void finish() {
    for (size_t slot = 0; slot < open_.size(); ++slot)
      if (open_[slot]) commit(slot);
    for (const std::string& key : keys_) {
      const Entry found =
          call([&](Suspend s) { return read_key(cluster_, s, read_of(key, {}), false); });
      RC_ASSERT(found.value == value_in(history_.back(), key));
      RC_ASSERT(set_plainly(key));
    }
  }

 private:
  template <class Function>
  std::invoke_result_t<Function, Suspend> call(Function function) {
    auto result = std::make_shared<std::optional<std::invoke_result_t<Function, Suspend>>>();
    node_.fibers().spawn("call", [result, function](Suspend s) { result->emplace(function(s)); });
    for (int ms = 0; ms < 1'000 && !*result; ++ms) node_.advance(Duration::millis(1));
    RC_ASSERT(result->has_value());
    return **result;
  }

  static std::optional<std::string> value_in(const Contents& contents, const std::string& key) {
    const auto found = contents.find(key);
    return found == contents.end() ? std::nullopt : std::optional(found->second);
  }
  Read read_of(const std::string& key, const SessionRef& within) const {
    return {.key = key, .ephemeral = ephemeral_, .within = within};
  }
  void record(Contents contents) {
    history_.push_back(std::move(contents));
    for (auto& session : open_)
      if (session) session->is_alone = false;
  }

  bool set_plainly(const std::string& key) {
    const Set set{.key = key, .value = std::to_string(++values_), .ephemeral = ephemeral_};
    if (call([&](Suspend s) { return set_keys(cluster_, s, {set})[0]; }).type != Type::kSet)
      return false;
    Contents next = history_.back();
    next[key] = *set.value;
    record(std::move(next));
    return true;
  }

  void begin(size_t slot, bool is_optimistic) {
    Modelled session{.within = {.coordinator_key = "c", .operation_high = 1},
                     .is_optimistic = is_optimistic,
                     .is_alone = !open_[1 - slot],
                     .began = history_.size() - 1};
    if (open_[1 - slot]) open_[1 - slot]->is_alone = false;
    const Begin how{.coordinator_key = "c", .timeout_ms = 60'000, .is_optimistic = is_optimistic};
    const End begun = sessions_.begin(how, session.within.session);
    RC_ASSERT(begun.type == Type::kSet);
    open_[slot] = std::move(session);
  }

  static void observe_presence(Modelled& session, const std::string& key, bool exists) {
    if (const auto own = session.writes.find(key); own != session.writes.end())
      RC_ASSERT(own->second.has_value() == exists);
    else
      session.observations.emplace_back(
          [key, exists](const Contents& contents) { return contents.contains(key) == exists; });
  }
  static void observe(Modelled& session, const std::string& key,
                      const std::optional<std::string>& value) {
    if (const auto own = session.writes.find(key); own != session.writes.end())
      RC_ASSERT(own->second == value);
    else
      session.observations.emplace_back(
          [key, value](const Contents& contents) { return value_in(contents, key) == value; });
  }
  Type observe(Modelled& session, const Page& page, const std::string& from) {
    if (page.type != Type::kGot) return page.type;
    Contents listed;
    for (const Entry& entry : page.items) listed[entry.key] = entry.value.value_or("");
    for (const std::string& key : keys_)
      if (key.starts_with("b/") && key >= from) observe(session, key, value_in(listed, key));
    return page.type;
  }
  // Of an answer that says `present` or `absent` unless the call was refused.
  static bool observe_answer(Modelled& session, const Entry& entry, Type present, Type absent) {
    if (entry.type == present || entry.type == absent)
      observe_presence(session, entry.key, entry.type == present);
    return entry.type == present;
  }

  Type set(Modelled& session, const std::string& key, uint32_t flags) {
    const Set set{.key = key,
                  .value = std::to_string(++values_),
                  .flags = flags,
                  .ephemeral = ephemeral_,
                  .within = session.within};
    const Entry entry = call([&](Suspend s) { return sessions_.set(s, set); });
    if (flags == kIfAbsent) observe_answer(session, entry, Type::kNotSet, Type::kSet);
    if (entry.type == Type::kSet) session.writes[key] = set.value;
    return entry.type;
  }

  Type remove(Modelled& session, const std::vector<Key>& keys) {
    Type type = Type::kDeleted;
    for (const Entry& entry : call([&](Suspend s) { return sessions_.remove_many(s, keys); })) {
      if (observe_answer(session, entry, Type::kDeleted, Type::kDoesNotExist))
        session.writes[entry.key] = std::nullopt;
      else if (entry.type != Type::kDoesNotExist && type != Type::kAborted)
        type = entry.type;
    }
    return type;
  }

  Type lock(const Modelled& session, Call what, const std::string& key) {
    LockKeys lock{.bounds = {.prefix = key},
                  .expires_ms = 60'000,
                  .ephemeral = ephemeral_,
                  .within = session.within};
    if (what == Call::kUnlock) return call([&](Suspend s) { return sessions_.unlock(s, lock); });
    if (what == Call::kLockPrefix) lock.what = LockKeys::What::kPrefix;
    if (what == Call::kLockRange) lock.what = LockKeys::What::kRange;
    if (what != Call::kLockKey)
      lock.bounds = {.prefix = "b", .start = "b/1", .start_inclusive = true};
    lock.shared = what == Call::kLockRange && key < "b/2";
    return call([&](Suspend s) { return sessions_.lock(s, lock); }).type;
  }

  Type perform(Modelled& session, Call what, const std::string& key) {
    ++session.within.operation_low;
    const Key named{.key = key, .ephemeral = ephemeral_, .within = session.within};
    const Read read = read_of(what == Call::kBucket ? "b" : key, session.within);
    switch (what) {
      case Call::kGet: {
        const Entry entry = call([&](Suspend s) { return sessions_.read(s, read, false); });
        if (entry.type == Type::kGot || entry.type == Type::kDoesNotExist)
          observe(session, key, entry.value);
        return entry.type;
      }
      case Call::kExists: {
        const Entry entry = call([&](Suspend s) { return sessions_.read(s, read, true); });
        observe_answer(session, entry, Type::kExists, Type::kDoesNotExist);
        return entry.type;
      }
      case Call::kExtend: {
        const Entry entry = call([&](Suspend s) { return sessions_.extend(s, named, 1L << 30); });
        observe_answer(session, entry, Type::kExtended, Type::kDoesNotExist);
        return entry.type;
      }
      case Call::kSet: return set(session, key, 0);
      case Call::kSetIfAbsent: return set(session, key, kIfAbsent);
      case Call::kDelete: return remove(session, {named});
      case Call::kDeleteMany:
        return remove(session, {named, {keys_[3], ephemeral_, session.within}});
      case Call::kBucket:
        return observe(session, call([&](Suspend s) { return sessions_.bucket(s, read); }), "");
      case Call::kRange: {
        const Range range{.bounds = {.prefix = "b", .start = "b/1", .start_inclusive = true},
                          .limit = 10,
                          .ephemeral = ephemeral_,
                          .within = session.within};
        return observe(session, call([&](Suspend s) { return sessions_.range(s, range); }), "b/1");
      }
      default: return lock(session, what, key);
    }
  }

  void commit(size_t slot) {
    const Modelled session = *std::exchange(open_[slot], std::nullopt);
    const Type type = call([&](Suspend s) { return sessions_.commit(s, session.within, ""); }).type;
    RC_ASSERT(type == Type::kCommitted || (type == Type::kAborted && !session.is_alone));
    if (type == Type::kAborted) return;
    const size_t first = session.writes.empty() ? session.began : history_.size() - 1;
    RC_ASSERT(std::any_of(history_.begin() + static_cast<ptrdiff_t>(first), history_.end(),
                          [&](const Contents& contents) { return session.holds_in(contents); }));
    Contents next = history_.back();
    for (const auto& [key, value] : session.writes) {
      next.erase(key);
      if (value) next[key] = *value;
    }
    record(std::move(next));
  }

  void roll_back(size_t slot) {
    const SessionRef within = std::exchange(open_[slot], std::nullopt)->within;
    RC_ASSERT(call([&](Suspend s) { return sessions_.roll_back(s, within, ""); }).type ==
              Type::kRolledBack);
  }

  // The clients are gone until their sessions have expired.
  void abandon() {
    node_.advance(Duration::seconds(61) + Sessions::kGoesOn);
    for (auto& session : open_) {
      if (!session) continue;
      const SessionRef within = std::exchange(session, std::nullopt)->within;
      RC_ASSERT(call([&](Suspend s) { return sessions_.commit(s, within, ""); }).type ==
                Type::kAborted);
    }
  }

  const bool ephemeral_;
  node_test::TxnNode node_;
  Cluster cluster_{node_.host(), node_.fibers(), node_.service()};
  Sessions sessions_{cluster_};
  std::array<std::string, 4> keys_{"b/0", "b/1", "b/2", "b/3"};
  std::array<std::optional<Modelled>, 2> open_;
  std::vector<Contents> history_{Contents()};
  uint64_t values_ = 0;
};

RC_GTEST_PROP(SessionsModel, AnyCallsEndAndAreSerializable, (bool ephemeral, bool uncertain)) {
  const auto below = [](auto bound) {
    return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange<size_t>(0, size_t(bound)));
  };
  SessionsModel model(ephemeral, uncertain);
  const size_t slots = 1 + below(2);
  for (size_t left = below(120); left > 0; --left) {
    const size_t slot = below(slots), optimistic = below(2), call = below(Call::kCount);
    model.play(slot, optimistic == 1, Call(call), below(4));
  }
  model.finish();
}

TEST(SessionsModel, WritesAfterTwoReadsAndAfterALock) {
  for (const auto& calls : {std::vector{Call::kGet, Call::kGet, Call::kSet, Call::kSet},
                            std::vector{Call::kLockKey, Call::kGet, Call::kSet, Call::kSet}}) {
    SessionsModel model(/*ephemeral=*/false, /*uncertain=*/false);
    for (size_t i = 0; i < calls.size(); ++i) model.play(0, /*is_optimistic=*/false, calls[i], i);
    model.finish();
  }
}

// One client's sessions, on a node whose reads are all uncertain.
struct OneClient : ::testing::Test {
  void run(const std::function<void(Suspend)>& calls) {
    node.reads_are_uncertain = true;
    bool has_ended = false;
    node.fibers().spawn("client", [&](Suspend s) {
      calls(s);
      has_ended = true;
    });
    node.advance(Duration::seconds(1));
    EXPECT_TRUE(has_ended);
  }
  SessionRef begin() {
    SessionRef within{.coordinator_key = "c", .operation_low = 1};
    EXPECT_EQ(sessions.begin({.coordinator_key = "c"}, within.session).type, Type::kSet);
    return within;
  }

  node_test::TxnNode node;
  Cluster cluster{node.host(), node.fibers(), node.service()};
  Sessions sessions{cluster};
};

TEST_F(OneClient, AReaderOfAKeyThatChangesInEachSessionIsAbortedOnce) {
  run([&](Suspend s) {
    for (const Type expected : {Type::kAborted, Type::kCommitted, Type::kCommitted}) {
      const SessionRef within = begin();
      for (const char* key : {"hot", "cold"})
        (void)sessions.read(s, {.key = key, .within = within}, false);
      node.write_now("hot", "value", /*ephemeral=*/false);
      EXPECT_EQ(sessions.commit(s, within, "").type, expected);
    }
  });
}

TEST_F(OneClient, AnotherWriteUnderTheSameOperationIdIsRefused) {
  run([&](Suspend s) {
    const SessionRef within = begin();
    EXPECT_EQ(sessions.set(s, {.key = "a", .value = "1", .within = within}).type, Type::kSet);
    EXPECT_EQ(sessions.set(s, {.key = "a", .value = "1", .within = within}).type, Type::kSet);
    EXPECT_EQ(sessions.set(s, {.key = "b", .value = "1", .within = within}).type, Type::kErrored);
  });
}

TEST(Buckets, AnUncertainListingThatHasChangedIsReadAgain) {
  node_test::TxnNode node;
  Cluster cluster(node.host(), node.fibers(), node.service());
  node.reads_are_uncertain = true;
  node.on_read = [&](const node::ReadRequest& read) {
    if (read.query.kind != partition::kRange) return;
    node.on_read = {};
    node.write_now("b/late", "value", /*ephemeral=*/false);
  };
  Page page;
  node.fibers().spawn("list", [&](Suspend s) { page = list_bucket(cluster, s, {.key = "b"}); });
  node.advance(Duration::seconds(1));
  ASSERT_EQ(page.items.size(), 1u);
  EXPECT_EQ(page.items[0].key, "b/late");
}

}  // namespace
}  // namespace kahuna::gateway::compat
