// Clients run scripts over keys that hold lists of numbers, as the families of transactions.cc do, and the same
// checker derives their order from the lists.
//
//   scripts   over persistent keys, in one partition or in several;
//   turns     over ephemeral keys of one bucket, each in one turn of its leader, and also over
//             keys of both kinds in several buckets: for runs in which no node goes (--faults off --spec heal-all=on).
//
// If a script were run a second time after a lost answer, its number would be in a list twice.

#include "kahuna/client/scripts.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "runtime/probe.h"
#include "sim/checkers/isolation.h"
#include "sim/workloads/lists.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

using client::ScriptOutcome;

constexpr uint64_t kScriptsPerEra =
    120;  // then other keys take their turn, so that lists stay short
constexpr uint64_t kScriptKeys = 4;

// Reads two keys, and appends to both.
constexpr std::string_view kBoth = R"(
let a = GET @a
let b = GET @b
SET @a concat(to_string(a), @value)
SET @b concat(to_string(b), @value)
return [to_string(a), to_string(b)])";
// Its first write depends on its first read, so the key may differ between attempts.
constexpr std::string_view kAside = R"(
let a = GET @a
if length(to_string(a)) % 2 = 0 then SET @aside 1 end
let b = GET @b
SET @b to_string(b) + @value
return 'done')";
// Appends if the list is short, and otherwise changes nothing.
constexpr std::string_view kPerhaps = R"(
let a = GET @a
if length(to_string(a)) > 40 then return 'no' end
SET @a to_string(a) + @value
return 'yes')";
constexpr std::string_view kReads = R"(
let a = GET @a
let b = GET @b
return [to_string(a), to_string(b)])";
// Reads the first key only through its bucket, and appends to the second.
constexpr std::string_view kThroughBucket = R"(
let names = GET keys by bucket @bucket
let lists = GET by bucket @bucket
let a = ''
let i = 0
for name in names do
  if name = @a then let a = lists[i] end
  let i = i + 1
end
let b = GET @b
SET @b to_string(b) + @value
return [a, to_string(b)])";
// A node runs a single command as a plain write.
constexpr std::string_view kSingle = "SET @a @value nx";

// All parameters but @b lie in the bucket of @a.
std::string text_for(std::string_view script, bool is_a_ephemeral, bool is_b_ephemeral) {
  std::string text(script);
  for (const std::string_view word : {"GET", "SET"})
    for (size_t at = 0; (at = text.find(word, at)) != std::string::npos; at += 4)
      if (text.compare(at + word.size(), 3, " @b") == 0 ? is_b_ephemeral : is_a_ephemeral)
        text.insert(at, "e");
  return text;
}

// "GET @a" becomes "GET (@a)".
std::string with_computed_keys(std::string_view script) {
  std::string text(script);
  for (size_t at = 0; (at = text.find("ET @", at)) != std::string::npos;) {
    text.insert(text.find_first_of(" \n", at + 3), ")");
    text.insert(at + 3, "(");
  }
  return text;
}

class ScriptsGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream random = issuer_.draws();
    const uint64_t era = arrival / kScriptsPerEra;
    const uint64_t first = random.below(kScriptKeys),
                   second = (first + 1 + random.below(kScriptKeys - 1)) % kScriptKeys;
    // With only a few records of operations, contended two-phase commits are too old in turn.
    const bool is_mixed = ephemeral_ && random.chance(1, 3) &&
                          !issuer_.state().workload.limits.drops_operation_records;
    const std::string b = key_of(era, second, is_mixed);
    uint64_t which = random.below(10) % 6;
    if (which == 4 && !b.contains('/')) which = 0;
    // A single command can only begin a list, so it takes a new key.
    const std::string a = key_of(era, which == 5 ? kScriptKeys + (arrival / 8) : first, is_mixed);
    run(arrival, which, a, b);
  }

  void read(std::string_view key, Issuer::Done done) override {
    const OperationNumber number = issuer_.begin_transaction({.family = family_});
    read_list(issuer_, is_ephemeral(key) ? issuer_.ephemeral_client() : issuer_.client(), number,
              key, std::move(done));
  }

 private:
  bool is_ephemeral(std::string_view key) const { return ephemeral_ && !key.contains("-kept"); }

  std::string key_of(uint64_t era, uint64_t number, bool is_mixed) const {
    constexpr std::array kMixedBuckets{"kept", "left", "left", "right"};
    if (is_mixed)
      return fmt::format("{}{}-{}/{}", family_->name(), era,
                         kMixedBuckets.at(number % kMixedBuckets.size()), number);
    // Keys without a common bucket lie in any partitions.
    return fmt::format("{}{}{}{}", family_->name(), era, ephemeral_ || era % 2 == 1 ? "/" : "-",
                       number);
  }

  void run(uint64_t arrival, uint64_t which, const std::string& a, const std::string& b) {
    constexpr std::array kScripts{kBoth, kAside, kPerhaps, kReads, kThroughBucket, kSingle};
    const OperationNumber number =
        issuer_.begin_transaction({.family = family_, .arrival = arrival});
    const ValueId value = which == 3 ? kNothing : issuer_.fresh_value(arrival);
    History& history = issuer_.state().history;
    const NameId first = history.name(a), second = history.name(b);
    const Step to_first{.appends = true, .key = first, .value = value},
        to_second{.appends = true, .key = second, .value = value};
    // Until it is known better, it may have done any of these.
    if (which == 0) history.set_steps(number, {to_first, to_second});
    if (which == 1 || which == 4) history.set_steps(number, {to_second});
    if (which == 2 || which == 5) history.set_steps(number, {to_first});
    // A computed ephemeral key takes a two-phase commit.
    const bool computes = arrival % 3 == 0 &&
                          !(ephemeral_ && issuer_.state().workload.limits.drops_operation_records);
    const std::string text = text_for(kScripts[which], is_ephemeral(a), is_ephemeral(b));
    client::Script script{
        .text = computes ? with_computed_keys(text) : text,
        .parameters = {
            {"@a", a}, {"@b", b}, {"@aside", a + "aside"}, {"@value", fmt::format("{} ", value)}}};
    script.parameters.emplace_back("@bucket", History::bucket_of(a));
    // A script that sleeps runs in a fiber, even over one partition.
    if (arrival % 7 == 0) script.text.insert(0, "sleep 0 ");
    client::run_script(
        issuer_.host(), issuer_.client(), std::move(script),
        [=, this](Result<ScriptOutcome> outcome) {
          if (!outcome) return issuer_.fail(number, outcome.error());
          if (!outcome->ok()) return issuer_.fail(number, {ErrorCode::kTimeout, outcome->reason});
          if (outcome->replayed) SOMETIMES(script_answer_was_lost);
          std::vector<Step> steps;
          const auto item = [&](size_t place) {
            return place < outcome->items.size() ? outcome->items[place].value.value_or("")
                                                 : std::string();
          };
          if (which == 0 || which == 3 || which == 4) {
            steps.push_back({.key = first, .seen = list_of(item(0)), .answered = true});
            steps.push_back({.key = second, .seen = list_of(item(1)), .answered = true});
          }
          if (which == 0) steps.insert(steps.end(), {to_first, to_second});
          if (which == 1 || which == 4) steps.push_back(to_second);
          if (which == 5 && outcome->kind == ScriptOutcome::Kind::kSet) steps.push_back(to_first);
          if (which == 2 && item(0) == "yes") steps.push_back(to_first);
          issuer_.state().history.set_steps(number, std::move(steps));
          issuer_.end_transaction(number);
        });
  }

  const bool ephemeral_ = family_->name() == "turns";
};

Judgement check_scripts(const History& history, const Family* family) {
  return check_isolation(history, {.family = family});
}

}  // namespace

std::span<const Family* const> script_families() {
  static const FamilyOf<ScriptsGenerator> scripts(
      {.name = "scripts"}, {{0, 80}, {10, 10}, {60, 8}, {400, 2}}, check_scripts);
  static const FamilyOf<ScriptsGenerator> turns({.name = "turns"}, {}, check_scripts);
  static const std::array<const Family*, 2> all{&scripts, &turns};
  return all;
}

}  // namespace kahuna::sim
