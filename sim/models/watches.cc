// Watches of a key or a prefix: from now, from a version and from tokens. Their events come from
// writes, expiries, leases and transactions.
#include <algorithm>

#include "runtime/probe.h"
#include "sim/models/key_model.h"
#include "sim/workloads/native_families.h"

namespace kahuna::sim {
namespace {

constexpr Duration kEventUnderFaultsMax = Duration::seconds(10);
constexpr Duration kEventsKept = Duration::seconds(600);

// A watch, and all that it has reported.
class EventStream {
 public:
  EventStream(ModelTest& test, std::string key) : test_(test), key_(std::move(key)) {}

  void open(const std::string& from) {
    test_.log(fmt::format("watch {} from '{}'", key_, from));
    has_begun_ = false;
    watch_ = std::make_unique<client::Watch>(
        test_.client(), key_, client::WatchOptions{.prefix = key_.ends_with('/'), .from = from},
        [this](const std::vector<client::Event>& batch, const std::string& its_token) {
          events.insert(events.end(), batch.begin(), batch.end());
          token = its_token;
          has_begun_ = true;
        },
        [this](const Error& error) { error_ = error; });
  }
  void close() { watch_.reset(); }
  bool is_open() const { return watch_ != nullptr; }
  bool covers(const std::string& name) const {
    return key_.ends_with('/') ? name.starts_with(key_) : name == key_;
  }

  // Stops the test unless the watch has been answered and `condition` holds.
  void wait_for(const std::function<bool()>& condition, bool is_prompt = true) {
    const auto is_over = [&] { return error_ || (has_begun_ && condition()); };
    test_.expect_when_calm(!is_prompt || test_.wait_for(is_over, test_.tolerance() * 2),
                           "a watch reports a change promptly");
    if (!test_.wait_for(is_over, kEventUnderFaultsMax)) test_.abandon();
    if (!error_) return;
    const bool is_kept = !may_have_lost_events() && test_.fastest_clock() < kEventsKept;
    test_.expect(error_->code != ErrorCode::kInvalid, "a watch is accepted", error_->text);
    test_.expect(error_->code != ErrorCode::kTooOld || !is_kept,
                 "a watch does not end as compacted within the retention");
    test_.abandon();
  }

  std::vector<client::Event> events;
  std::string token;

 private:
  ModelTest& test_;
  const std::string key_;
  std::unique_ptr<client::Watch> watch_;
  std::optional<Error> error_;
  bool has_begun_ = false;
};

std::string event_text(client::Event::What what, int64_t revision, const std::string& value,
                       Timestamp version) {
  if (what == client::Event::What::kPut)
    return fmt::format("put r{} {} @{}; ", revision, value, version_of(version));
  return fmt::format("{} r{}; ", what == client::Event::What::kDelete ? "delete" : "expire",
                     revision);
}

class WatchModel {
 public:
  WatchModel(ModelTest& test, KeyModel& model, const std::string& key)
      : test_(test), model_(model), before_(model.keys()), stream_(test, key) {
    if (test.random().chance(1, 2)) {
      stream_.token = std::to_string(model.list().value());
      return;
    }
    stream_.open("");
    // The watch of a prefix begins with a read in every partition.
    stream_.wait_for([] { return true; }, /*is_prompt=*/false);
  }

  // Closes the watch. It will go on behind its last answer, or behind one of its events.
  void pause() {
    stream_.close();
    if (stream_.events.empty() || test_.random().chance(1, 2)) return;
    stream_.events.resize(test_.random().between(1, stream_.events.size()));
    stream_.token = stream_.events.back().token;
    may_repeat_ = true;
  }

  void compare() {
    if (!stream_.is_open()) stream_.open(stream_.token);
    stream_.wait_for([&] {
      return std::ranges::all_of(model_.keys(), [&](const auto& key) {
        const std::string all = expected(key.first), shown = actual(key.first);
        return shown.size() >= all.size() || !all.starts_with(shown);
      });
    });
    for (const auto& [name, key] : model_.keys())
      test_.expect_equal(actual(name), expected(name), "the events of a key");
    for (const client::Event& event : stream_.events)
      test_.expect(model_.keys().contains(event.key), "a watch reports only its keys", event.key);
  }

 private:
  std::string expected(const std::string& name) const {
    std::string text;
    const std::vector<KeyModel::Row>& rows = model_.keys().at(name).rows;
    for (size_t i = before_.at(name).rows.size(); i < rows.size() && stream_.covers(name); ++i)
      if (const KeyModel::Row& row = rows[i]; row.event)
        text += event_text(*row.event, row.revision, row.value, row.version);
    return text;
  }

  std::string actual(const std::string& name) const {
    std::string text, last;
    for (const client::Event& event : stream_.events) {
      if (event.key != name) continue;
      const int64_t revision = event.revision.value();
      const std::string line = event_text(event.what, revision, event.value, event.version);
      const bool is_repeat =
          may_repeat_ && line == last &&
          std::ranges::any_of(model_.keys().at(name).rows, [&](const KeyModel::Row& row) {
            return row.of_transaction && row.revision == revision;
          });
      if (!is_repeat) text += line;
      last = line;
    }
    return text;
  }

  ModelTest& test_;
  KeyModel& model_;
  const KeyModel::Keys before_;
  EventStream stream_;
  bool may_repeat_ = false;  // events of a transaction
};

}  // namespace

void test_watches(ModelTest& test) {
  KeyModel model(test, /*is_ephemeral=*/false);
  for (int step = 0; step < 3; ++step) model.put();
  // The name of the watched key is a prefix of another key.
  WatchModel of_prefix(test, model, test.name() + "/"), of_key(test, model, test.name() + "/b");
  for (int step = 0; step < 22 && test.going(); ++step) {
    WatchModel& watch = test.random().chance(2, 3) ? of_prefix : of_key;
    const uint64_t dice = test.random().below(22);
    if (dice < 4)
      model.put();
    else if (dice < 6)
      model.remove();
    else if (dice < 7)
      model.extend();
    else if (dice < 9)
      model.expire();
    else if (dice < 12)
      test.random().chance(2, 3) ? model.run_plan() : model.run_transaction();
    else if (dice < 14)
      model.put_under_lease();
    else if (dice < 15)
      model.end_lease();
    else if (dice < 16)
      model.split_or_merge();
    else if (dice < 18)
      watch.pause();
    else
      watch.compare();
  }
  of_prefix.compare();
  of_key.compare();
}

void test_old_events(ModelTest& test) {
  const History& history = test.state().history;
  const auto first = std::ranges::find_if(history.operations(), [](const Operation& op) {
    return op.is_register() && op.function == Function::kWrite && op.is_ok() && op.reply.done &&
           op.reply.version != kNoStamp;
  });
  if (first == history.operations().end()) return;
  const Operation write = *first;  // the history grows meanwhile
  EventStream stream(test, history.text(write.key));
  stream.open(std::to_string(write.reply.version));
  // The search for a node with these events may take long.
  const auto is_there = [&] {
    return !stream.events.empty() && stream.events.back().revision.value() >= write.reply.revision;
  };
  stream.wait_for(is_there, /*is_prompt=*/false);
  test.expect(std::ranges::any_of(stream.events,
                                  [&](const client::Event& event) {
                                    return event.revision.value() == write.reply.revision &&
                                           value_of(event.value) == write.value;
                                  }),
              "a watch from the version of a write reports that write");
  if (test.going()) SOMETIMES(sim_model_replays_the_first_write);
}

}  // namespace kahuna::sim
