// The options of kahuna.v1's writes, transactions and scripts, over the keys of one bucket.
#include <set>

#include "runtime/probe.h"
#include "sim/frontends/http/comparison.h"

namespace kahuna::sim::http {
namespace {

class V1Bucket {
 public:
  explicit V1Bucket(Comparison& test) : test_(test) {}

  void run() {
    for (int step = 0; step < 12 && test_.going(); ++step) {
      switch (step < 2 ? 0 : test_.arrival.draw(0, 9)) {
        case 0:
        case 1: put(draw_key()); break;
        case 2: remove(); break;
        case 3: extend(); break;
        case 4: add(); break;
        case 5:
        case 6: run_steps(); break;
        default: transact();
      }
    }
    std::vector<std::string> names;
    for (const auto& [name, key] : keys_) names.push_back(name);
    const Message page = test_.v1("Keys/List", {{"prefix", test_.name + "/"}});
    if (page["next_page_token"].text.empty()) expect_entries(page, names);
  }

 private:
  static constexpr int64_t kKeys = 4;
  struct Key {
    std::string value;
    int64_t ttl_ms = 0;
    std::optional<int64_t> revision;  // none: no reply has named it since the key was created
  };

  std::string key(int64_t number) const { return fmt::format("{}/{}", test_.name, number); }
  std::string draw_key() { return key(test_.arrival.draw(0, kKeys - 1)); }
  std::string draw_value() { return std::to_string(test_.arrival.draw(1, 99'999)); }

  void note_put(const std::string& name, std::string value, int64_t ttl_ms) {
    Key& its = keys_[name];
    its.value = std::move(value);
    its.ttl_ms = ttl_ms;
    if (its.revision) ++*its.revision;
  }
  void expect_revision(const std::string& name, const Message& reply) {
    const int64_t shown = reply["revision"].number;
    test_.expect_equal(shown, std::exchange(keys_.at(name).revision, shown).value_or(shown),
                       "the revision");
  }
  void expect_entry(const Message& entry, const std::string& name) {
    const Key& its = keys_.at(name);
    test_.expect_equal(entry["key"].text + "=" + entry["value"].text, name + "=" + its.value,
                       "the entry");
    test_.expect_left(entry["ttl_ms"].number, its.ttl_ms);
  }
  void expect_entries(const Message& reply, std::vector<std::string> names) {
    std::erase_if(names, [&](const std::string& name) { return !keys_.contains(name); });
    const Fields entries = reply.all("entries");
    test_.expect_equal(entries.size(), names.size(), "the number of entries");
    for (size_t i = 0; i < names.size() && test_.going(); ++i) {
      expect_entry(entries[i], names[i]);
      expect_revision(names[i], entries[i]);
    }
  }

  // --- single keys ---

  // May add a condition on an existing key. Returns whether the request's conditions hold.
  bool add_comparison(const std::string& name, Fields& request) {
    if (!keys_.contains(name) || test_.chance(3)) return true;
    const Key& its = keys_.at(name);
    const bool holds = test_.chance(2);
    if (its.revision && test_.chance(2))
      request.emplace_back("if_revision", *its.revision + (holds ? 0 : 1));
    else
      request.emplace_back("if_value", holds ? its.value : "other");
    return holds;
  }

  // Returns whether it has written the key.
  bool put(const std::string& name) {
    const std::string value = draw_value();
    Fields request{{"key", name}, {"value", value}};
    const bool tests_existence = test_.chance(4), wants_key = test_.chance(2);
    if (tests_existence) request.emplace_back(wants_key ? "if_exists" : "if_absent", 1);
    const bool holds =
        tests_existence ? wants_key == keys_.contains(name) : add_comparison(name, request);
    int64_t ttl_ms = 0;
    if (test_.chance(2)) {
      ttl_ms = request.emplace_back("ttl_ms", test_.draw_ttl_ms()).number;
    } else if (test_.chance(2)) {
      request.emplace_back("keep_ttl", 1);
      if (keys_.contains(name)) ttl_ms = keys_.at(name).ttl_ms;
    }
    const Message reply = test_.v1("Keys/Put", request);
    if (!test_.expect_error(reply, holds ? "" : "failed_precondition")) return false;
    note_put(name, value, ttl_ms);
    expect_revision(name, reply);
    return true;
  }

  void remove() {
    const std::string name = draw_key();
    Fields request{{"key", name}};
    const bool holds = add_comparison(name, request);
    const Message reply = test_.v1("Keys/Delete", request);
    if (test_.expect_error(reply, holds ? "" : "failed_precondition"))
      test_.expect_equal(reply["deleted"].number != 0, keys_.erase(name) > 0, "the deletion");
  }

  void extend() {
    const std::string name = draw_key();
    const int64_t ttl_ms = test_.chance(3) ? 0 : test_.draw_ttl_ms();
    const Message time = ttl_ms > 0 ? Message("ttl_ms", ttl_ms) : Message("forever", 1);
    const Message reply = test_.v1("Keys/Extend", {{"key", name}, time});
    if (!test_.expect_error(reply, keys_.contains(name) ? "" : "not_found")) return;
    keys_.at(name).ttl_ms = ttl_ms;
    expect_revision(name, reply);
    expect_entry(test_.v1("Keys/Get", {{"key", name}})["entry"], name);
  }

  void add() {
    const std::string name = draw_key();
    const Key before = keys_.contains(name) ? keys_.at(name) : Key{"0"};
    const std::string sum = std::to_string(std::stoll(before.value) + 1);
    note_put(name, sum, before.ttl_ms);
    if (test_.chance(3)) {
      const Message reply = test_.v1("Keys/Add", {{"key", name}});
      test_.expect_equal(std::to_string(reply["value"].number), sum, "the sum");
      return expect_revision(name, reply);
    }
    const bool misses = test_.chance(3);
    const Fields parameter{{"name", test_.chance(2) ? "k" : "@k"}, {"value", name}};
    const Message reply =
        test_.v1("Scripts/Run", {{"script", misses ? "add @k 1 set @k 0 nx" : "add @k 1 get @k"},
                                 {"parameters", parameter}});
    if (!reply["error"].text.empty()) return test_.abandon();  // runs lower the limits of scripts
    test_.expect_equal(reply["succeeded"].number == 0, misses, "the failure of the last command");
    if (misses) return;
    const Message& shown = reply["values"];
    test_.expect_equal(shown["key"].text + "=" + shown["value"].text, name + "=" + sum,
                       "the value");
  }

  // --- transactions ---

  Fields draw_write(const std::string& name) {
    if (test_.chance(3)) return {{"delete", name}};
    Fields put{{"key", name}, {"value", draw_value()}};
    if (test_.chance(2)) put.emplace_back("ttl_ms", test_.draw_ttl_ms());
    return {{"put", put}};
  }
  void apply(const Message& step) {
    keys_.erase(step["delete"].text);
    if (const Message& put = step["put"]; !put.name.empty())
      note_put(put["key"].text, put["value"].text, put["ttl_ms"].number);
  }

  // Returns whether it holds.
  bool add_condition(Fields& request) {
    const std::string name = draw_key();
    const bool exists = keys_.contains(name);
    const Key its = exists ? keys_.at(name) : Key{.revision = -1};
    const int64_t dice = test_.arrival.draw(0, 3);
    const int64_t relation = test_.arrival.draw(0, dice == 0 ? 0 : 3);  // `exists` takes none
    const auto add = [&](const char* field, const auto& stored, const auto& target) {
      request.emplace_back("conditions",
                           Fields{{"key", name}, {"relation", relation}, {field, target}});
      return std::array{stored == target, stored != target, (stored < target), (stored > target)}
          .at(relation);
    };
    if (dice == 0) return add("exists", exists ? 1 : 0, test_.arrival.draw(0, 1));
    if (dice == 1) return add("version", exists ? 1 : 0, int64_t{0});
    if (dice == 2 && its.revision)
      return add("revision", *its.revision, *its.revision + test_.arrival.draw(0, 1));
    return add("value", its.value, test_.chance(2) ? its.value : draw_value()) && exists;
  }

  void run_steps() {
    Fields request;
    bool holds = true;
    for (int64_t left = test_.arrival.draw(1, 2); left > 0; --left) holds &= add_condition(request);
    for (const char* branch : {"then", "otherwise"}) {
      const std::string name = draw_key();
      request.emplace_back(branch, Fields{{"get", draw_key()}});
      request.emplace_back(branch, draw_write(name));
      request.emplace_back(branch, Fields{{"get", name}});
    }
    const Message reply = test_.v1("Transactions/Run", request);
    const Fields steps = Message("", request).all(holds ? "then" : "otherwise");
    const Fields results = reply.all("results");
    test_.expect_equal(reply["succeeded"].number != 0, holds, "the result of the conditions");
    test_.expect_equal(results.size(), steps.size(), "the number of results");
    for (size_t i = 0; i < steps.size() && test_.going(); ++i) {
      const Message& step = steps[i].fields[0];
      const bool exists = keys_.contains(step.text);
      if (step.name != "put")
        test_.expect_equal(results[i]["found"].number != 0, exists, "the existence of a key");
      if (step.name == "get" && exists) expect_entry(results[i]["entry"], step.text);
      apply(steps[i]);
    }
  }

  // Adds the keys on which the reply depends to `reads`.
  Message read(const std::string& state, std::set<std::string>& reads) {
    Fields request{{"state", state}};
    std::vector<std::string> names;
    for (int64_t left = test_.arrival.draw(0, 2); left > 0; --left)
      request.emplace_back("keys", names.emplace_back(draw_key()));
    if (names.empty() || test_.chance(3)) {
      const int64_t from = test_.arrival.draw(0, 2), to = test_.arrival.draw(from + 1, kKeys);
      const int64_t limit = test_.arrival.draw(0, 2);
      request.emplace_back("range", Fields{{"bucket", test_.name},
                                           {"from", from > 0 ? key(from) : ""},
                                           {"to", to < kKeys ? key(to) : ""},
                                           {"limit", limit}});
      for (int64_t i = from, found = 0; i < to && (limit == 0 || found < limit); ++i)
        found += keys_.contains(names.emplace_back(key(i))) ? 1 : 0;
    }
    Message reply = test_.v1("Transactions/Read", request);
    expect_entries(reply, names);
    reads.insert(names.begin(), names.end());
    return reply;
  }

  void transact() {
    std::set<std::string> reads;
    const bool chains = test_.chance(2), is_snapshot = test_.chance(3);
    const Message first = read("", reads);
    const Message second = read(first[chains ? "state" : "base_state"].text, reads);
    Fields request{{"states", second["state"].text}};
    if (!chains) request.emplace_back("states", first["state"].text);
    if (test_.chance(6))
      return (void)test_.expect_error(test_.v1("Transactions/Rollback", request), "");
    const std::string other = draw_key(), name = test_.chance(3) ? other : draw_key();
    const bool has_changed = !test_.chance(3) && put(other);
    request.emplace_back("isolation", is_snapshot ? 1 : 0);
    // The last write of a key counts.
    for (int64_t left = test_.arrival.draw(1, 2); left > 0; --left)
      request.emplace_back("writes", draw_write(name));
    const Message reply = test_.v1("Transactions/Commit", request, /*may_abort=*/true);
    if (reply["error"].text == "aborted") return;  // a fault can abort any transaction
    const bool conflicts = has_changed && reads.contains(other) && (!is_snapshot || name == other);
    if (test_.expect_error(reply, conflicts ? "aborted" : "")) apply(request.back());
  }

  Comparison& test_;
  std::map<std::string, Key> keys_;  // those that exist
};

}  // namespace

void compare_transactions(Comparison& test) {
  V1Bucket(test).run();
  if (test.going()) SOMETIMES(sim_http_transactions_match);
}

}  // namespace kahuna::sim::http
