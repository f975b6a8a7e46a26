// A mistake changes keys, and an undo takes it back while a client writes one of them.
#include "kahuna/undo/undo.h"

#include <algorithm>
#include <utility>

#include "kahuna/client/keys.h"
#include "kahuna/keyspace/layout.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/undo/snapshot_source.h"
#include "runtime/probe.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

struct UndoneKey {
  std::string value;                      // empty: the key is missing
  bool expires = false, is_tree = false;  // a tree has `value` in its only page

  std::string text() const { return fmt::format("{} expires={} tree={}", value, expires, is_tree); }
};

// Reads one bucket only, since the keys of the other workloads would make each test slow.
class BucketSource final : public undo::Source {
 public:
  BucketSource(ModelTest& test, Timestamp at)
      : snapshot_(test.host(), test.client(), at),
        bucket_(partition::positions_of_space(test.name())) {}

  Result<undo::Chunk> read(Suspend s, const undo::Selection& selection) override {
    if (!selection.prefix) return snapshot_.read(s, selection);
    return snapshot_.read(
        s, {{std::max(selection.range.start, bucket_.start), bucket_.end}, selection.prefix});
  }
  Timestamp moment() const override { return snapshot_.moment(); }
  void release(Suspend s) { snapshot_.release(s); }

 private:
  undo::SnapshotSource snapshot_;
  const partition::PositionRange bucket_;
};

class UndoModel {
 public:
  explicit UndoModel(ModelTest& test) : test_(test) {}

  void run() {
    if (is_keyspace_) send({.what = keyspace::Request::What::kCreate});
    for (uint64_t i = 0; i < kKeys; ++i) change(i);
    if (keys_[0].value.empty()) write(0, {"first"});  // an undo refuses to delete all keys
    Keys expected = keys_;
    const Timestamp before = test_.timestamp();
    if (!test_.going()) return;
    BucketSource past(test_, before);
    for (uint64_t i = 0; i < kKeys; ++i) change(random_.below(kKeys));
    if (!is_keyspace_ && random_.chance(1, 4)) test_.split_or_merge(key(random_.below(kKeys)));
    const uint64_t contested = random_.below(kKeys);
    undo(past, [&] { write(contested, {"later"}); });
    expected[contested] = keys_[contested];
    for (uint64_t i = 0; i < kKeys; ++i) {
      if (expected[i].value.empty() && !deletes_added_) expected[i] = keys_[i];
      const UndoneKey found = read(i);
      abandon_after_the_flush();
      test_.expect_equal(found.text(), expected[i].text(), "a key after an undo");
    }
    // A slow write moves a deadline, which the second undo then corrects.
    const auto expiring = std::ranges::count(expected, true, &UndoneKey::expires);
    test_.expect(std::cmp_less_equal(undo(past, [] {}).written, 1 + expiring),
                 "a repeated undo writes only the contested key");
    if (test_.going()) SOMETIMES(sim_model_undoes_a_mistake);
    if (is_keyspace_) send({.what = keyspace::Request::What::kDestroy});
    past.release(test_.suspend());
  }

 private:
  static constexpr uint64_t kKeys = 5;
  using Keys = std::array<UndoneKey, kKeys>;
  using Step = keyspace::Step;

  std::string key(uint64_t number) const { return fmt::format("{}/{}", test_.name(), number); }

  undo::Counts undo(undo::Source& past, const std::function<void()>& meanwhile) {
    const Timestamp now = test_.timestamp();
    if (!test_.going()) return {};
    BucketSource present(test_, now);
    meanwhile();
    undo::Job job{test_.client(), past, present, test_.name() + "/", deletes_added_};
    const Suspend s = test_.suspend();
    test_.call<void>(fmt::format("undo deletes_added={}", deletes_added_), [&](auto done) {
      Result<> undone =
          is_keyspace_ ? undo::undo_keyspace(s, job, test_.name(), 0) : undo::undo_keys(s, job);
      abandon_after_the_flush();
      done(std::move(undone));
    });
    present.release(s);
    return job.counts;
  }

  // The flush deletes every collection, also before the moment to which the undo returns.
  void abandon_after_the_flush() {
    if (has_written_a_tree_ && test_.has_met_the_flush()) test_.abandon();
  }

  void change(uint64_t number) {
    if (random_.chance(1, 3)) return write(number, {});
    write(number, {std::to_string(++writes_), !is_keyspace_ && random_.chance(1, 4),
                   !is_keyspace_ && random_.chance(1, 3)});
  }

  void write(uint64_t number, const UndoneKey& to) {
    const std::string name = key(number);
    keys_[number] = to;
    test_.log(name + " becomes " + to.text());
    if (is_keyspace_) {
      send({.step = {to.value.empty() ? Step::What::kDelete : Step::What::kPut, {name}, to.value}});
    } else if (to.value.empty()) {
      test_.call<client::WriteReply>(
          "delete", [&](auto done) { test_.client().remove(name, {}, std::move(done)); });
    } else if (to.is_tree) {
      has_written_a_tree_ = true;
      put(partition::page_key(name, writes_, 1), to.value, false);
      put(name, std::string(partition::kTreeBegin).append(keyspace::stored_bytes(writes_)),
          to.expires);
    } else {
      put(name, to.value, to.expires);
    }
  }

  UndoneKey read(uint64_t number) {
    if (is_keyspace_) {
      const auto pairs = send({.step = {.keys = {key(number)}}}).step.pairs;
      return {pairs.empty() ? "" : pairs.front().value};
    }
    const client::Found found = get(key(number));
    const auto tree = partition::tree_of(found.value.value);
    return {(tree ? get(partition::page_key(key(number), *tree, 1)) : found).value.value,
            found.ttl.has_value(), tree.has_value()};
  }

  void put(const std::string& name, const std::string& value, bool expires) {
    client::PutOptions options;
    if (expires) options.ttl = test_.draw_long_ttl();
    test_.call<client::WriteReply>("put", [&](auto done) {
      client::put(test_.client(), name, value, options, std::move(done));
    });
  }
  client::Found get(const std::string& name) {
    const auto start = [&](auto done) { client::read(test_.client(), name, {}, std::move(done)); };
    return test_.call<std::optional<client::Found>>("get " + name, start).value_or(client::Found());
  }
  keyspace::Reply send(const keyspace::Request& request) {
    const uint8_t kind = keyspace::kind_of(request);
    const auto reply = test_.call<client::Reply>("keyspace request", [&](auto done) {
      test_.client().ask({.kind = kind,
                          .writes = kind == keyspace::kWriteKind,
                          .key = std::string(keyspace::kNamePrefix) + test_.name(),
                          .body = keyspace::encode(request)},
                         std::move(done));
    });
    return keyspace::decode_reply(reply.body).value_or(keyspace::Reply());
  }

  ModelTest& test_;
  RandomStream& random_ = test_.random();
  const bool is_keyspace_ = random_.chance(1, 3), deletes_added_ = random_.chance(1, 2);
  Keys keys_;
  uint64_t writes_ = 0;
  bool has_written_a_tree_ = false;
};

}  // namespace

void test_undo(ModelTest& test) {
  test.use_collections();
  UndoModel(test).run();
}

}  // namespace kahuna::sim
