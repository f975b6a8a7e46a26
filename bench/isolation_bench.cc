// The cost of checking histories of transactions: correct ones, with many keys and with one, and
// those of a store that serves old values, so that nearly all transactions are in one tangle. And
// that of reading the file.
#include <benchmark/benchmark.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "runtime/random.h"
#include "sim/checkers/isolation.h"

namespace kahuna::sim {
namespace {

struct Load {
  uint64_t keys = 32;        // at a time
  uint64_t length_max = 64;  // of a list; then another key takes its place
  uint64_t reads = 500;      // of 1,000 steps
  uint64_t stale = 0;        // of 1,000 transactions, so many only read, and miss a value
};

// Sixteen clients, transactions of one to six steps.
History history_of(int64_t transactions, Load load) {
  RandomStream random(1, "load");
  History history;
  struct List {
    NameId key;
    std::vector<ValueId> values;
    long before = 0;  // values, when the last transaction that appended began to
    int64_t writer = -1;
  };
  uint64_t names = 0;
  const auto fresh = [&] { return List{history.name("k" + std::to_string(names++)), {}}; };
  std::vector<List> lists, full;  // full: to be read once more
  for (uint64_t i = 0; i < load.keys; ++i) lists.push_back(fresh());
  std::array<int64_t, 16> clients;
  clients.fill(-1);
  int64_t now = 0, begun = 0, ended = 0;
  ValueId value = 0;
  while (ended < transactions) {
    int64_t& open = clients[random.below(clients.size())];
    if (open < 0) {
      if (begun++ >= transactions) continue;
      Operation op;
      op.process = history.next_process();
      open = history.invoke_transaction(op, Time::from_nanos(++now));
      continue;
    }
    std::vector<Step> steps;
    const bool is_stale = random.chance(load.stale, 1000);
    if (const List& list = lists[random.below(lists.size())]; is_stale && !list.values.empty())
      steps.push_back(
          {.key = list.key, .seen = {list.values.begin(), list.values.begin() + list.before}});
    for (uint64_t i = is_stale ? 0 : random.between(1, 6); i > 0; --i) {
      List& list = lists[random.below(lists.size())];
      if (random.chance(load.reads, 1000)) {
        steps.push_back({.key = list.key, .seen = list.values});
        continue;
      }
      if (list.writer != ended) {
        list.writer = ended;
        list.before = static_cast<long>(list.values.size());
      }
      steps.push_back({.appends = true, .key = list.key, .value = ++value});
      list.values.push_back(value);
      if (list.values.size() == load.length_max) full.push_back(std::exchange(list, fresh()));
    }
    if (ended + 1 == transactions) full.insert(full.end(), lists.begin(), lists.end());
    while (!is_stale && !full.empty() && full.back().writer != ended) {
      steps.push_back({.key = full.back().key, .seen = full.back().values});
      full.pop_back();
    }
    history.set_steps(static_cast<OperationNumber>(open), std::move(steps));
    history.complete_transaction(static_cast<OperationNumber>(open), Time::from_nanos(++now));
    open = -1;
    ++ended;
  }
  return history;
}

void check_history(benchmark::State& state, Load load, Finding finding) {
  const History history = history_of(state.range(0), load);
  for (auto _ : state)
    if (check_isolation(history).finding != finding) state.SkipWithError("wrong verdict");
  state.SetItemsProcessed(state.iterations() * state.range(0));
  state.SetLabel(check_isolation(history).kind);
}

void check_correct(benchmark::State& state) {
  check_history(state, {}, Finding::kOk);
}
BENCHMARK(check_correct)->Arg(10'000)->Arg(100'000)->Unit(benchmark::kMillisecond);

// Lists of up to 100,000 values; few read them, for these reads are the size of the history.
void check_one_key(benchmark::State& state) {
  check_history(state, {.keys = 1, .length_max = UINT64_MAX, .reads = 1}, Finding::kOk);
}
BENCHMARK(check_one_key)->Arg(10'000)->Arg(100'000)->Unit(benchmark::kMillisecond);

void check_stale(benchmark::State& state) {
  check_history(state, {.stale = 100}, Finding::kViolation);
}
BENCHMARK(check_stale)->Arg(10'000)->Arg(100'000)->Unit(benchmark::kMillisecond);

void read_file(benchmark::State& state) {
  const std::string text = history_of(state.range(0), {}).to_json_lines();
  for (auto _ : state)
    if (!History::from_json_lines(text)) state.SkipWithError("cannot be read");
  state.SetBytesProcessed(state.iterations() * static_cast<int64_t>(text.size()));
}
BENCHMARK(read_file)->Arg(10'000)->Arg(100'000)->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace kahuna::sim
