#include "sim/etcd/model.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/text/encoding.h"

namespace kahuna::sim::etcd {
namespace {

std::vector<Pair> pairs_in(const State& state, const Keys& keys) {
  std::vector<Pair> pairs;
  for (const auto& [key, pair] : state)
    if (keys.contains(key)) pairs.push_back(pair);
  return pairs;
}

using Rank = std::pair<int64_t, std::string_view>;
Rank rank_of(const Pair& pair, Field field) {
  const Rank ranks[] = {{0, pair.key},       {pair.version, ""}, {pair.created, ""},
                        {pair.modified, ""}, {0, pair.value},    {pair.lease, ""}};
  return ranks[size_t(field)];
}

bool holds(const Compare& compare, const State& state) {
  const bool by_value = compare.field == Field::kValue;
  std::vector<Pair> pairs = pairs_in(state, compare.keys);
  if (pairs.empty() && by_value) return false;
  if (pairs.empty()) pairs.emplace_back();
  const Rank requested = by_value ? Rank(0, compare.value) : Rank(compare.number, "");
  return std::ranges::all_of(pairs, [&](const Pair& pair) {
    const Rank found = rank_of(pair, compare.field);
    const bool by_relation[] = {found == requested, found > requested, found < requested,
                                found != requested};
    return by_relation[size_t(compare.relation)];
  });
}

StepReply selected(std::vector<Pair> pairs, const Selection& s) {
  StepReply reply{.count = std::ssize(pairs)};
  if (s.count_only) return reply;
  std::erase_if(pairs, [&](const Pair& pair) {
    return pair.modified < s.modified_min || pair.created < s.created_min ||
           (s.modified_max && pair.modified > s.modified_max) ||
           (s.created_max && pair.created > s.created_max);
  });
  std::ranges::stable_sort(pairs, [&](const Pair& a, const Pair& b) {
    return rank_of(s.descending ? b : a, s.order) < rank_of(s.descending ? a : b, s.order);
  });
  reply.more = s.limit > 0 && std::ssize(pairs) > s.limit;
  if (reply.more) pairs.resize(s.limit);
  if (s.keys_only)
    for (Pair& pair : pairs) pair.value.clear();
  reply.pairs = std::move(pairs);
  return reply;
}

struct Execution {
  const States& states;
  int64_t revision;
  State state = states.at(revision);
  Effect effect;

  StepReply run(const Step& step) {
    if (step.what == Step::What::kTxn) return branch(step);
    StepReply reply = step.what == Step::What::kRange ? read(step) : write(step);
    reply.revision = effect.changes.empty() ? revision : revision + 1;
    return reply;
  }

  StepReply branch(const Step& step) {
    StepReply reply{.succeeded = true};
    for (const Compare& each : step.compares) reply.succeeded &= holds(each, states.at(revision));
    for (const Step& inner : reply.succeeded ? step.then : step.otherwise)
      reply.replies.push_back(run(inner));
    return reply;
  }

  StepReply read(const Step& step) {
    const int64_t requested = step.selection.revision;
    if (requested == 0) return selected(pairs_in(state, step.keys), step.selection);
    effect.revisions.push_back(requested);
    if (states.contains(requested))
      return selected(pairs_in(states.at(requested), step.keys), step.selection);
    effect.lacks_state = true;
    return {};
  }

  StepReply write(const Step& step) {
    const std::vector<Pair> found = pairs_in(state, step.keys);
    StepReply reply;
    if (step.wants_previous) reply.pairs = found;
    if (step.what == Step::What::kDelete) {
      reply.count = std::ssize(found);
      for (const Pair& pair : found) note({pair.key});
      return reply;
    }
    effect.lacks_key |= found.empty() && (step.keeps_value || step.keeps_lease);
    if (step.lease != 0) effect.leases.push_back(step.lease);
    Pair pair = found.empty() ? Pair{.key = step.keys.key, .created = revision + 1} : found[0];
    ++pair.version;
    if (!step.keeps_value) pair.value = step.value;
    if (!step.keeps_lease) pair.lease = step.lease;
    note(pair);
    return reply;
  }

  void note(Pair pair) {
    pair.modified = revision + 1;
    change(state, pair);
    effect.changes.push_back(std::move(pair));
  }
};

}  // namespace

Effect effect_of(const Step& step, const States& states, int64_t revision) {
  Execution execution{states, revision};
  execution.effect.reply = execution.run(step);
  return std::move(execution.effect);
}

void change(State& state, const Pair& pair) {
  if (pair.version > 0)
    state[pair.key] = pair;
  else
    state.erase(pair.key);
}

bool has_written(const Step& step, const StepReply& reply) {
  const std::vector<Step>& taken = reply.succeeded ? step.then : step.otherwise;
  for (size_t i = 0; i < std::min(taken.size(), reply.replies.size()); ++i)
    if (has_written(taken[i], reply.replies[i])) return true;
  return step.what == Step::What::kPut || (step.what == Step::What::kDelete && reply.count > 0);
}

std::string text_of(const std::vector<Pair>& pairs) {
  std::string text;
  for (const Pair& pair : pairs)
    text += fmt::format("{}{}='{}' created {} modified {} version {} lease {}",
                        text.empty() ? "" : ", ", pair.key, pair.value, pair.created, pair.modified,
                        pair.version, pair.lease);
  return "[" + text::printable(text) + "]";
}

std::string text_of(const StepReply& reply) {
  std::string text = reply.succeeded ? "{succeeded" : "{failed";
  if (reply.revision != 0 || !reply.pairs.empty())
    text = fmt::format("{{r{} count {}{} {}", reply.revision, reply.count,
                       reply.more ? " more" : "", text_of(reply.pairs));
  for (const StepReply& inner : reply.replies) text += " " + text_of(inner);
  return text + "}";
}

}  // namespace kahuna::sim::etcd
