#include "sim/etcd/draws.h"

#include <algorithm>

namespace kahuna::sim::etcd {
namespace {

// Ascending. The last one only ends ranges.
constexpr std::string_view kDrawnKeys[] = {"k/a", {"k/a\0", 4}, "k/a/b",  "k/b",
                                           "k/c", "k/d",        "k/\xff", "k0"};
constexpr size_t kKeyCount = std::size(kDrawnKeys) - 1, kNestingMax = 3;

}  // namespace

int64_t Draws::revision() {
  return std::max<int64_t>(1,
                           revision_ + 2 - int64_t(random_.below(random_.chance(1, 4) ? 150 : 15)));
}

int64_t Draws::lease() {
  return leases_.empty() ? 0 : leases_[random_.below(leases_.size())];
}

Keys Draws::keys(size_t from, size_t to) {
  const size_t first = random_.between(from, to - 1);
  return {std::string(kDrawnKeys[first]),
          std::string(random_.chance(1, 2) ? "" : kDrawnKeys[random_.between(first + 1, to)])};
}

Step Draws::step() {
  return step(0, kKeyCount, 0);
}

Step Draws::step(size_t from, size_t to, size_t depth) {
  const uint64_t percent = random_.below(100);
  if (percent < 25 || from == to) return range();
  if (percent < 35)
    return {.what = Step::What::kDelete,
            .keys = keys(from, to),
            .wants_previous = random_.chance(1, 2)};
  if (percent < 72 || depth == kNestingMax) return put(random_.between(from, to - 1));
  Step txn{.what = Step::What::kTxn};
  for (uint64_t left = random_.below(3); left > 0; --left) txn.compares.push_back(compare());
  txn.then = branch(from, to, depth + 1);
  txn.otherwise = branch(from, to, depth + 1);
  return txn;
}

std::vector<Step> Draws::branch(size_t from, size_t to, size_t depth) {
  std::vector<Step> steps;
  for (uint64_t left = random_.below(5 - depth) + (depth == 1 ? 1 : 0); left > 0; --left) {
    const size_t end = from + (to - from) / left;
    steps.push_back(step(from, end, depth));
    from = end;
  }
  if (random_.chance(1, 2)) std::ranges::reverse(steps);
  return steps;
}

Step Draws::put(size_t key) {
  Step step{.what = Step::What::kPut,
            .keys = {std::string(kDrawnKeys[key])},
            .wants_previous = random_.chance(1, 2),
            .keeps_value = random_.chance(1, 20),
            .keeps_lease = random_.chance(1, 20)};
  if (!step.keeps_value && !random_.chance(1, 20)) step.value = value_;
  if (!step.keeps_lease && random_.chance(1, 3)) step.lease = lease();
  return step;
}

Step Draws::range() {
  Step step{.keys = random_.chance(1, 3) ? all_keys() : keys(0, kKeyCount)};
  Selection& s = step.selection;
  if (random_.chance(1, 3)) s.revision = revision();
  if (random_.chance(1, 2)) return step;
  s.limit = int64_t(random_.below(4));
  if (random_.chance(1, 2)) s.order = Field(random_.below(size_t(Field::kLease)));
  s.descending = random_.chance(1, 3);
  s.keys_only = random_.chance(1, 5);
  s.count_only = random_.chance(1, 10);
  for (int64_t* bound : {&s.modified_min, &s.modified_max, &s.created_min, &s.created_max})
    if (random_.chance(1, 8)) *bound = revision();
  return step;
}

Compare Draws::compare() {
  Compare compare{keys(0, kKeyCount), Field(random_.between(1, size_t(Field::kLease))),
                  Compare::Relation(random_.below(4))};
  if (random_.chance(1, 3)) return compare;
  switch (compare.field) {
    case Field::kValue: compare.value = value_; break;
    case Field::kLease: compare.number = lease(); break;
    case Field::kVersion: compare.number = int64_t(random_.between(1, 3)); break;
    default: compare.number = revision();
  }
  return compare;
}

Watch Draws::watch() {
  const uint64_t filter = random_.below(6);
  return {.keys = random_.chance(1, 3) ? all_keys() : keys(0, kKeyCount),
          .start = random_.chance(1, 4) ? 0 : revision(),
          .wants_previous = random_.chance(2, 3),
          .omits_puts = filter == 0,
          .omits_deletions = filter == 1};
}

}  // namespace kahuna::sim::etcd
