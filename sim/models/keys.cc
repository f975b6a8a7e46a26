// Writes with conditions and times to live, reads of the present and the past, ranges and listings.
#include <algorithm>

#include "kahuna/client/counters.h"
#include "runtime/probe.h"
#include "sim/models/key_model.h"

namespace kahuna::sim {

using client::WriteReply;
using WatchEventKind = client::Event::What;

KeyModel::KeyModel(ModelTest& test, bool is_ephemeral) : test_(test) {
  for (const char* name : {"/a", "/b", "/c", "/d"}) keys_[bucket() + name];
  if (!is_ephemeral) {
    for (const char* name : {"/b/e", "-far"}) keys_[bucket() + name];  // in other buckets
    return;
  }
  // The revision of this key jumps when the bucket is lost. It lies outside of all ranges read.
  const auto write_marker = [this] {
    return test_
        .call<WriteReply>(
            "put the marker",
            [&](auto done) { test_.client().set(bucket() + "/z", "", {}, std::move(done)); })
        .revision.value();
  };
  const auto first = std::make_shared<int64_t>();
  test.use_ephemeral_store([=] { return write_marker() != *first + 1; });
  *first = write_marker();
}

const std::string& KeyModel::draw_key() {
  return std::next(keys_.begin(), static_cast<ptrdiff_t>(test_.random().below(keys_.size())))
      ->first;
}

bool KeyModel::is_in_bucket(const std::string& name) const {
  return History::bucket_of(name) == bucket();
}

std::string KeyModel::draw_value() {
  const uint64_t dice = test_.random().below(10);
  return dice == 0 ? "" : fmt::format("{}{}", dice < 6 ? "" : "v", ++values_);
}

bool KeyModel::may_be_forgotten(const Key& key) const {
  return !key.alive && key.revision >= 0 &&
         (test_.is_ephemeral() || test_.fastest_clock() - key.ended >= test_.limits().forget_after);
}

bool KeyModel::draw_conditions(const Key& key, client::SetOptions& conditions, std::string& call) {
  RandomStream& random = test_.random();
  bool holds = true;
  if (random.chance(1, 4)) {
    conditions.if_exists = random.chance(1, 2);
    conditions.if_absent = !conditions.if_exists;
    holds = conditions.if_exists == key.alive;
    call += conditions.if_exists ? " if-exists" : " if-absent";
    return holds;
  }
  if (random.chance(1, 5)) {
    conditions.if_value = random.chance(2, 3) ? key.value : draw_value();
    holds = key.alive && *conditions.if_value == key.value;
    call += " if-value=" + *conditions.if_value;
  }
  // A tombstone may be forgotten while the request is under way.
  if (random.chance(1, 5) && key.alive) {
    conditions.if_revision = Revision(
        std::max<int64_t>(key.revision + static_cast<int64_t>(random.below(4) % 3) - 1, 0));
    holds = holds && conditions.if_revision->value() == key.revision;
    call += fmt::format(" if-revision={}", conditions.if_revision->value());
  }
  return holds;
}

void KeyModel::expect_unchanged(const Key& key, const WriteReply& reply) {
  if (may_be_forgotten(key) && reply.revision.value() == -1) return;
  test_.expect_equal(reply.revision.value(), key.revision, "the revision of an unchanged key");
}

void KeyModel::note_put(const std::string& name, Put put) {
  Key& key = keys_.at(name);
  const bool of_transaction = !put.revision;
  const bool is_open = may_be_forgotten(key) || (test_.is_ephemeral() && !key.alive);
  if (!put.revision && is_open)
    put.revision = get(name).value_or(client::Found()).value.revision.value();
  const int64_t revision = put.revision.value_or(key.revision + 1);
  if (is_open && test_.is_ephemeral())
    test_.expect(revision > key.revision, "the revision of an ephemeral key never goes back");
  else if (is_open && revision == 0)
    SOMETIMES(sim_model_meets_a_forgotten_key);
  else
    test_.expect_equal(revision, key.revision + 1, "the revision of a write");
  test_.expect(put.version >= key.version || version_of(put.version) == version_of(key.version),
               "the version of a key never goes back");
  if (!key.alive) {
    key.created = put.version;
    key.created_revision = revision;
  }
  key.alive = true;
  key.value = put.value;
  key.revision = revision;
  key.version = put.version;
  key.deadline = put.deadline;
  key.lease = put.lease;
  key.rows.push_back({WatchEventKind::kPut, revision, put.value, put.version, of_transaction});
}

void KeyModel::note_extension(Key& key, std::optional<Duration> ttl, Timestamp version) {
  key.deadline = ttl ? std::optional(test_.deadline(*ttl)) : std::nullopt;
  key.version = version;
  key.rows.push_back({std::nullopt, key.revision, key.value, version});
}

void KeyModel::note_end(Key& key, WatchEventKind event, Duration ended, bool of_transaction) {
  if (event == WatchEventKind::kDelete) ++key.revision;
  key.alive = false;
  key.value.clear();
  key.deadline.reset();
  key.lease = 0;
  key.ended = ended;
  key.rows.push_back({event, key.revision, "", {}, of_transaction});
}

// --- writes ---

void KeyModel::put(const std::string& name) {
  const Key& key = keys_.at(name);
  Put put{.value = draw_value()};
  client::PutOptions options;
  std::string call = fmt::format("put {} '{}'", name, put.value);
  const bool holds = draw_conditions(key, options.conditions, call);
  if (test_.random().chance(2, 5)) options.ttl = test_.draw_long_ttl();
  options.keep_ttl = !options.ttl && test_.random().chance(1, 2) &&
                     (key.lease == 0 || !test_.state().workload.may_lack(kKeptLeaseLevel));
  if (options.ttl) call += " ttl=" + to_string(*options.ttl);
  if (options.keep_ttl) call += " keep-ttl";
  const auto reply = test_.call<WriteReply>(call, [&](auto done) {
    client::put(test_.client(), name, put.value, options, std::move(done));
  });
  test_.expect_equal(reply.done, holds, "whether a put takes effect");
  if (!holds) return expect_unchanged(key, reply);
  if (options.ttl) put.deadline = test_.deadline(*options.ttl);
  if (options.keep_ttl) put.deadline = key.deadline;
  if (options.keep_ttl) put.lease = key.lease;
  put.version = reply.version;
  put.revision = reply.revision.value();
  note_put(name, put);
  if (test_.random().chance(1, 2)) read(name);
}

void KeyModel::add() {
  const std::string& name = draw_key();
  const Key& key = keys_.at(name);
  const int64_t amount = static_cast<int64_t>(test_.random().below(20)) - 5;
  const auto reply = test_.attempt<client::AddReply>(
      fmt::format("add {} {}", name, amount),
      [&](auto done) { client::add(test_.client(), name, amount, {}, std::move(done)); });
  const std::string before = key.alive ? key.value : "0";
  test_.expect_equal(reply.has_value(), !before.empty() && !before.starts_with('v'),
                     "whether a key takes an addition");
  if (!reply || !test_.going()) return;
  test_.expect_equal(reply->value, std::stoll(before) + amount, "the sum of an addition");
  note_put(name, {std::to_string(reply->value), key.deadline, key.lease, reply->version,
                  reply->revision.value()});
  read(name);
}

void KeyModel::extend(const std::string& name) {
  Key& key = keys_.at(name);
  const auto ttl =
      test_.random().chance(2, 3) ? std::optional(test_.draw_long_ttl()) : std::nullopt;
  const auto reply = test_.call<WriteReply>(
      fmt::format("extend {} {}", name, ttl ? to_string(*ttl) : "for ever"),
      [&](auto done) { client::extend(test_.client(), name, ttl, {}, std::move(done)); });
  test_.expect_equal(reply.done, key.alive, "whether an extension takes effect");
  expect_unchanged(key, reply);
  if (key.alive) note_extension(key, ttl, reply.version);
  read(name);
}

void KeyModel::remove(const std::string& name) {
  Key& key = keys_.at(name);
  client::SetOptions conditions;
  std::string call = "delete " + name;
  const bool holds = draw_conditions(key, conditions, call) && key.alive;
  if (conditions.if_absent) return;
  const Duration sent_at = test_.fastest_clock();
  const auto reply = test_.call<WriteReply>(call, [&](auto done) {
    client::remove_if(test_.client(), name, conditions, std::move(done));
  });
  test_.expect_equal(reply.done, holds, "whether a delete takes effect");
  if (!holds) return expect_unchanged(key, reply);
  note_end(key, WatchEventKind::kDelete, sent_at);
  test_.expect_equal(reply.revision.value(), key.revision, "the revision of a delete");
}

void KeyModel::expire() {
  const std::string& name = draw_key();
  Key& key = keys_.at(name);
  const Duration ttl = Duration::millis(static_cast<int64_t>(test_.random().between(1, 1200)));
  const bool extends = key.alive && test_.random().chance(1, 2);
  const std::string value = draw_value();
  const auto reply = test_.call<WriteReply>(
      fmt::format("{} {} ttl={}", extends ? "extend" : "put", name, to_string(ttl)),
      [&](auto done) {
        if (extends) return client::extend(test_.client(), name, ttl, {}, std::move(done));
        client::put(test_.client(), name, value, {.ttl = ttl}, std::move(done));
      });
  const ModelTest::Deadline deadline = test_.deadline(ttl);
  if (extends)
    note_extension(key, ttl, reply.version);
  else
    note_put(name, {value, deadline, 0, reply.version, reply.revision.value()});
  if (test_.random().chance(1, 3)) test_.split_or_merge(name);
  test_.await_end(deadline, [&] { return get(name).has_value(); });
  note_end(key, WatchEventKind::kExpire, deadline.sent_at);
}

void KeyModel::split_or_merge() {
  test_.split_or_merge(bucket() + (test_.random().chance(1, 2) ? "/b" : "/c"));
}

// --- reads ---

std::optional<client::Found> KeyModel::get(const std::string& name, client::ReadOptions options) {
  std::string call = "get " + name;
  if (options.at != kLatest) call += " at the snapshot";
  if (options.revision) call += fmt::format(" revision={}", options.revision->value());
  return test_.call<std::optional<client::Found>>(
      call, [&](auto done) { client::read(test_.client(), name, options, std::move(done)); });
}

void KeyModel::expect_found(const std::optional<client::Found>& found, const Key& key) {
  test_.expect_equal(found.has_value(), key.alive, "whether a key exists");
  if (!found) return;
  test_.expect_equal(found->value.value, key.value, "the value of a key");
  test_.expect_equal(found->value.revision.value(), key.revision, "the revision of a key");
  test_.expect_equal(version_of(found->value.version), version_of(key.version),
                     "the version of a key");
  test_.expect_equal(version_of(found->created), version_of(key.created),
                     "the version of a creation");
  test_.expect_equal(found->created_revision.value(), key.created_revision,
                     "the revision of a creation");
  test_.expect_equal(found->lease, key.lease, "the lease of a key");
  test_.expect_equal(found->ttl.has_value(), key.deadline.has_value(), "whether a key expires");
}

void KeyModel::read(const std::string& name) {
  const Key& key = keys_.at(name);
  const auto found = get(name);
  expect_found(found, key);
  if (found && found->ttl && key.deadline) test_.expect_left(*found->ttl, *key.deadline);
  if (partition::is_unusable_version(key.version)) expect_unusable(name, key.version);
}

void KeyModel::read_all() {
  for (const auto& [name, key] : keys_) read(name);
}

void KeyModel::take_snapshot() {
  if (test_.is_ephemeral()) return;
  const Time taken = test_.now();
  snapshot_ = Snapshot{test_.timestamp(), taken, keys_};
}

void KeyModel::read_snapshot() {
  if (!snapshot_ || test_.now() - snapshot_->taken > test_.limits().retention)
    return take_snapshot();
  const std::string& name = draw_key();
  expect_found(get(name, {.at = snapshot_->at}), snapshot_->keys.at(name));
}

void KeyModel::read_history() {
  const std::string& name = draw_key();
  const Key& key = keys_.at(name);
  if (!key.alive || test_.is_ephemeral()) return;
  const auto limit = static_cast<uint32_t>(test_.random().between(1, 6));
  const int64_t from =
      std::max<int64_t>(key.revision - static_cast<int64_t>(test_.random().below(3)), 0);
  const auto versions = test_.call<std::vector<client::Version>>(
      fmt::format("history {} from={} limit={}", name, from, limit), [&](auto done) {
        client::history(test_.client(), name, Revision(from), limit, {}, std::move(done));
      });
  test_.expect(versions.size() <= limit, "a history keeps to its limit");
  // The newest rows since the key's creation must be there. Older ones may be gone.
  size_t shown = 0, newer = 0;
  bool is_kept = true;
  const Row* wanted = nullptr;
  for (auto row = key.rows.rbegin(); row != key.rows.rend(); ++row, ++newer) {
    is_kept = is_kept && newer < test_.limits().revisions && row->is_alive();
    if (row->revision > from) continue;
    if (is_kept && !wanted) wanted = &*row;
    const bool matches = shown < versions.size() && versions[shown].alive == row->is_alive() &&
                         versions[shown].value.revision.value() == row->revision &&
                         versions[shown].value.value == row->value;
    if (matches) ++shown;
    test_.expect(matches || !is_kept || shown == limit, "a history has the last revisions",
                 fmt::format("it lacks revision {}", row->revision));
  }
  test_.expect_equal(versions.size(), shown, "the rows of a history that were written");
  if (!wanted) return;
  const auto found = get(name, {.revision = Revision(wanted->revision)});
  test_.expect_equal(found ? found->value.value : "nothing", wanted->value,
                     "the value of an earlier revision");
}

void KeyModel::read_range() {
  using Only = client::RangeOptions::Only;
  RandomStream& random = test_.random();
  client::RangeOptions options{.descending = random.chance(1, 2),
                               .only = static_cast<Only>(random.below(4) % 3),
                               .limit = static_cast<uint32_t>(random.between(1, 5))};
  if (random.chance(1, 2)) options.from = bucket() + (random.chance(1, 2) ? "/b" : "/bb");
  if (random.chance(1, 2) || test_.is_ephemeral())
    options.to = bucket() + (random.chance(1, 2) ? "/d" : "/e");
  const bool is_past =
      snapshot_ && test_.now() - snapshot_->taken < test_.limits().retention && random.chance(1, 3);
  if (is_past) options.at = snapshot_->at;
  const Keys& keys = is_past ? snapshot_->keys : keys_;
  std::string expected, actual;
  uint64_t expected_count = 0, count = 0;
  for (const auto& [name, key] : keys) {
    if (!key.alive || !is_in_bucket(name) || name < options.from) continue;
    if (!options.to.empty() && name >= options.to) continue;
    ++expected_count;
    if (options.only == Only::kCount) continue;
    const std::string value = options.only == Only::kAll ? key.value : "";
    expected.insert(options.descending ? 0 : expected.size(),
                    fmt::format("{}={} r{} ", name, value, key.revision));
  }
  for (size_t pages = 0; test_.going() && (pages == 0 || !options.cursor.empty()); ++pages) {
    test_.expect(pages < 10, "a range ends");
    const auto range = test_.call<client::Range>(
        fmt::format("range [{}, {}) descending={} only={} limit={} past={} after '{}'",
                    options.from, options.to, options.descending, static_cast<int>(options.only),
                    options.limit, is_past, options.cursor),
        [&](auto done) { client::range(test_.client(), bucket(), options, std::move(done)); });
    test_.expect(range.page.items.size() <= options.limit, "a page keeps to its limit");
    for (const client::Item& item : range.page.items) {
      actual += fmt::format("{}={} r{} ", item.key, item.value.value, item.value.revision.value());
      const auto key = keys.find(item.key);
      if (key == keys.end()) continue;
      test_.expect(version_of(item.value.version) == version_of(key->second.version) &&
                       (item.ttl > Duration()) == key->second.deadline.has_value(),
                   "the versions and times to live of a range", item.key);
      if (key->second.deadline && !is_past) test_.expect_left(item.ttl, *key->second.deadline);
    }
    count += range.count;
    options.cursor = range.page.cursor;
  }
  test_.expect_equal(actual, expected, "the keys of a range");
  test_.expect_equal(count, expected_count, "the count of a range");
}

Timestamp KeyModel::list() {
  if (test_.is_ephemeral()) return {};
  const std::string prefix = bucket() + "/";
  client::ListOptions options{.folders = test_.random().chance(1, 2),
                              .limit = static_cast<uint32_t>(test_.random().between(2, 6))};
  std::string expected, actual;
  for (const auto& [name, key] : keys_) {
    if (!key.alive || !name.starts_with(prefix)) continue;
    expected += options.folders && !is_in_bucket(name)
                    ? fmt::format("{}/ ", History::bucket_of(name))
                    : fmt::format("{} r{} @{} ", name, key.revision, version_of(key.version));
  }
  for (size_t pages = 0; test_.going() && (pages == 0 || !options.from.empty()); ++pages) {
    test_.expect(pages < 10, "a listing ends");
    const auto listing = test_.call<client::Listing>(
        fmt::format("list {} folders={} limit={} from '{}'", prefix, options.folders, options.limit,
                    options.from),
        [&](auto done) { client::list(test_.client(), prefix, options, std::move(done)); });
    test_.expect(listing.items.size() <= options.limit, "a page keeps to its limit");
    for (const client::Listed& item : listing.items)
      actual += item.folder ? item.key + " "
                            : fmt::format("{} r{} @{} ", item.key, item.revision.value(),
                                          version_of(item.version));
    options.from = listing.next;
    options.at = listing.at;
  }
  test_.expect_equal(actual, expected, "the names of a listing");
  return options.at;
}

void test_keys(ModelTest& test) {
  KeyModel model(test, !test.limits().evicts_ephemeral_keys && test.random().chance(1, 5));
  for (int step = 0; step < 26 && test.going(); ++step) {
    const uint64_t dice = step < 3 ? 0 : test.random().below(23);
    if (dice < 7)
      model.put();
    else if (dice < 9)
      model.extend();
    else if (dice < 11)
      model.remove();
    else if (dice < 12)
      model.expire();
    else if (dice < 14)
      model.read_snapshot();
    else if (dice < 16)
      model.read_history();
    else if (dice < 18)
      model.read_range();
    else if (dice < 19)
      model.list();
    else if (dice < 22)
      test.random().chance(1, 2) ? model.add() : model.read_at_a_write();
    else
      model.split_or_merge();
  }
  // The deleted keys are forgotten meanwhile.
  if (test.limits().forget_after < Duration::seconds(5)) {
    test.sleep(Duration::seconds(3));
    for (int step = 0; step < 6; ++step) model.put();
  }
  model.read_at_a_write();
  model.read_all();
}

}  // namespace kahuna::sim
