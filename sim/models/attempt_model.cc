#include "sim/models/attempt_model.h"

namespace kahuna::sim {
namespace {

const AttemptModel::Write kNoOwnWrite{.keeps_value = true, .keeps_ttl = true, .keeps_lease = true};

}  // namespace

AttemptModel::AttemptModel(ModelTest& test, KeyModel& model,
                           const client::TransactionOptions& options)
    : test_(test),
      model_(model),
      stored_(model.keys()),
      names_bucket_(!options.bucket.empty()),
      txn_(test.client(), options) {}

bool AttemptModel::may_have_read(const std::string& name) const {
  return reads_.contains(name) || scanned_.contains(name);
}

bool AttemptModel::has_changed(const std::string& name) const {
  return model_.keys().at(name).rows.size() != stored_.at(name).rows.size();
}

const std::string& AttemptModel::draw_key() {
  for (;;)
    if (const std::string& name = model_.draw_key(); !names_bucket_ || model_.is_in_bucket(name))
      return name;
}

void AttemptModel::write() {
  enum class Verb : uint8_t { kDelete, kPut, kReplace, kKeepTtl, kKeepLease, kExtend };
  constexpr std::array kNames{"delete", "put", "replace", "put_keeping_ttl", "put_keeping_lease",
                              "extend"};
  RandomStream& random = test_.random();
  const std::string& name = draw_key();
  Verb verb = random.chance(1, 4) ? Verb::kDelete : Verb::kPut;
  if (stored_.at(name).alive && !has_changed(name) && !writes_.contains(name) &&
      random.chance(1, 2))
    verb = Verb(random.between(uint64_t(Verb::kReplace), uint64_t(Verb::kExtend)));
  Write write{.keeps_value = verb == Verb::kExtend,
              .keeps_ttl = verb == Verb::kReplace || verb == Verb::kKeepTtl,
              .keeps_lease = verb >= Verb::kReplace};
  const std::string value = write.keeps_value ? stored_.at(name).value : model_.draw_value();
  if (verb != Verb::kDelete) write.value = value;
  if (write.value && !write.keeps_ttl && random.chance(1, 2)) write.ttl = test_.draw_long_ttl();
  test_.log(fmt::format("txn: {} {} '{}' {}", kNames.at(size_t(verb)), name,
                        write.value.value_or(""), write.ttl ? to_string(*write.ttl) : ""));
  writes_[name] = write;
  switch (verb) {
    case Verb::kDelete: return txn_.remove(name);
    case Verb::kPut: return txn_.put(name, value, write.ttl);
    case Verb::kReplace: return txn_.replace(name, value);
    case Verb::kKeepTtl: return txn_.put_keeping_ttl(name, value);
    case Verb::kKeepLease: return txn_.put_keeping_lease(name, value, write.ttl);
    case Verb::kExtend: return txn_.extend(name, write.ttl);
  }
}

void AttemptModel::read() {
  const uint64_t dice = test_.random().below(4);
  if (dice == 0) return get(draw_key());
  dice == 1 ? look_all() : scan();
}

void AttemptModel::get(const std::string& name) {
  const auto own = writes_.find(name);
  if (own != writes_.end() && own->second.keeps_value) return scan();  // see Attempt::replace()
  const auto found = test_.call<std::optional<client::Value>>(
      "txn: get " + name, [&](auto done) { txn_.get(name, std::move(done)); });
  const KeyModel::Key& key = stored_.at(name);
  std::string expected = key.alive ? key.value : "nothing";
  if (own != writes_.end()) expected = own->second.value.value_or("nothing");
  test_.expect_equal(found ? found->value : "nothing", expected,
                     "the value that a transaction reads");
  if (own != writes_.end()) return;
  if (found) expect_stored(name, *found);
  reads_.insert(name);
}

// It ignores the transaction's own writes. A key may occur twice.
void AttemptModel::look_all() {
  using Seen = std::vector<client::Transaction::Seen>;
  std::vector<std::string_view> names;
  std::string call = "txn: look at";
  for (uint64_t left = test_.random().between(1, 3); left > 0; --left)
    call += fmt::format(" {}", names.emplace_back(draw_key()));
  const Seen all =
      test_.call_in_fiber<Seen>(call, [&](Suspend s) { return txn_.look_all(s, names); });
  test_.expect_equal(all.size(), names.size(), "a result for each key");
  for (size_t i = 0; i < names.size(); ++i) {
    const std::string& name = *reads_.emplace(names[i]).first;
    if (!test_.going()) continue;
    test_.expect_equal(all[i].exists, stored_.at(name).alive, "whether a transaction finds a key");
    if (!all[i].exists) continue;
    test_.expect_equal(all[i].value.value, stored_.at(name).value,
                       "the value that a transaction reads");
    expect_stored(name, all[i].value);
    expect_lifetime(name, all[i].ttl, all[i].lease, kNoOwnWrite);
  }
}

void AttemptModel::scan() {
  RandomStream& random = test_.random();
  const client::Transaction::ScanOptions range{
      .from = random.chance(1, 3) ? test_.name() + "/b" : "",
      .to = test_.name() + (random.chance(1, 3) ? "/d" : "/e"),
      .limit = random.chance(1, 2) ? random.between(1, 3) : 0,
      .only_keys = random.chance(1, 5)};
  const auto items = test_.call<std::vector<client::Item>>(
      fmt::format("txn: scan [{}, {}) limit={} only_keys={}", range.from, range.to, range.limit,
                  range.only_keys),
      [&](auto done) { txn_.scan(test_.name(), range, std::move(done)); });
  const auto write_of = [&](const std::string& name) {
    return writes_.contains(name) ? writes_.at(name) : kNoOwnWrite;
  };
  std::string actual, expected;
  size_t left = range.limit > 0 ? range.limit : SIZE_MAX;
  for (const auto& [name, key] : stored_) {
    if (!model_.is_in_bucket(name) || name < range.from || name >= range.to) continue;
    (left > 0 ? reads_ : scanned_).insert(name);
    const Write own = write_of(name);
    if (left == 0 || !(own.keeps_value ? key.alive : own.value.has_value())) continue;
    --left;
    const bool has_value = !range.only_keys || !own.keeps_value;
    expected += name + "=" + (has_value ? own.value.value_or(key.value) : "") + " ";
  }
  for (const client::Item& item : items) actual += item.key + "=" + item.value.value + " ";
  test_.expect_equal(actual, expected, "the keys that a transaction scans");
  if (!test_.going()) return;
  for (const client::Item& item : items) {
    if (!writes_.contains(item.key)) expect_stored(item.key, item.value);
    expect_lifetime(item.key, item.ttl, item.lease, write_of(item.key));
  }
}

void AttemptModel::expect_stored(const std::string& name, const client::Value& value) {
  const KeyModel::Key& key = stored_.at(name);
  test_.expect_equal(value.revision.value(), key.revision, "the revision that a transaction reads");
  test_.expect_equal(version_of(value.version), version_of(key.version),
                     "the version that a transaction reads");
}

void AttemptModel::expect_lifetime(const std::string& name, Duration ttl, uint64_t lease,
                                   const Write& own) {
  const KeyModel::Key& key = stored_.at(name);
  test_.expect_equal(lease, own.keeps_lease ? key.lease : 0, "the lease that a transaction reads");
  if (own.keeps_ttl && key.deadline) return test_.expect_left(ttl, *key.deadline);
  test_.expect_equal(ttl.millis(), own.ttl.value_or(Duration()).millis(),
                     "the time to live that a transaction reads");
}

}  // namespace kahuna::sim
