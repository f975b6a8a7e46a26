// A store of lists in memory, and clients that follow a list of moves. It keeps to a
// level of isolation, or has a bug. Any part of the moves is a run, too, so that RapidCheck can
// shrink them.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "runtime/random.h"
#include "sim/checkers/isolation.h"
#include "sim/history/history.h"

namespace kahuna::sim {

enum class Action : uint8_t {
  kAppend,
  kRead,
  kCommit,  // and the client learns of it at its next move
  kAbort,
  kLose,    // commits, but the client never learns of it
  kVanish,  // the same, and it commits when another transaction does, or never
};

// Of one client: an idle one begins a transaction, and one that has committed gets its reply first.
struct Move {
  uint64_t client = 0;
  Action action = Action::kAppend;
  uint64_t key = 0;
};

enum class Bug : uint8_t {
  kNone,
  kOverwrites,   // a commit puts back the lists as they were read, with its values added
  kNoConflicts,  // transactions that append to one key may overlap
  kDirtyReads,   // reads show what other clients have not committed yet
  kTornCommits,  // a commit's first key changes before the others
  kLostCommits,  // some commits change nothing
  kStale,        // snapshots may be older than what had been acknowledged before
};

class TransactionStore {
 public:
  explicit TransactionStore(Isolation level, Bug bug = Bug::kNone) : level_(level), bug_(bug) {}

  History run(const std::vector<Move>& moves) {
    for (const Move& move : moves) act(move);
    for (auto& [client, open] : clients_) {
      if (open.is_committed)
        answer(open);
      else if (open.is_running)
        history_.set_steps(open.number, open.steps);  // and it never ends
    }
    return std::move(history_);
  }

  // `doubtful`: percent of the commits for which the client gets no reply.
  static std::vector<Move> random_moves(RandomStream random, size_t count, uint64_t clients,
                                        uint64_t keys, uint64_t doubtful) {
    std::vector<Move> moves;
    for (size_t i = 0; i < count; ++i) {
      Move move{random.below(clients), Action::kAppend, random.below(keys)};
      const uint64_t dice = random.below(100);
      if (dice < 35) move.action = Action::kRead;
      if (dice >= 65) move.action = Action::kCommit;
      if (dice >= 95) move.action = Action::kAbort;
      if (move.action == Action::kCommit && random.chance(doubtful, 100))
        move.action = random.chance(1, 2) ? Action::kLose : Action::kVanish;
      moves.push_back(move);
    }
    return moves;
  }

 private:
  using Lists = std::map<NameId, std::vector<ValueId>>;
  struct Open {
    OperationNumber number = 0;
    bool is_running = false, is_committed = false;
    std::vector<Step> steps;
    Lists snapshot;
    Lists own;    // what it appends
    Lists later;  // of that, what a torn commit has not changed yet
  };

  bool is_serial() const {
    return level_ == Isolation::kStrictSerializable || level_ == Isolation::kSerializable;
  }
  bool has_snapshots() const { return !is_serial() && level_ != Isolation::kReadCommitted; }
  Time tick() { return Time::from_nanos(++now_); }

  static std::vector<ValueId> in(const Lists& lists, NameId key) {
    const auto found = lists.find(key);
    return found == lists.end() ? std::vector<ValueId>() : found->second;
  }
  static void add(Lists& lists, NameId key, const std::vector<ValueId>& values) {
    lists[key].insert(lists[key].end(), values.begin(), values.end());
  }
  // Up to three commits ago.
  const Lists& some_past() const {
    return past_[past_.size() - 1 - std::min<size_t>(past_.size() - 1, now_ % 4)];
  }

  void act(const Move& move) {
    Open& open = clients_[move.client];
    if (open.is_committed) return answer(open);
    const bool ends = move.action != Action::kAppend && move.action != Action::kRead;
    if (!open.is_running && ends) return;
    if (!open.is_running) begin(open);
    const NameId key = history_.name("k" + std::to_string(move.key));
    switch (move.action) {
      case Action::kAppend:
        open.steps.push_back({.appends = true, .key = key, .value = ++values_});
        add(open.own, key, {values_});
        break;
      case Action::kRead:
        open.steps.push_back({.key = key, .answered = !is_serial()});
        if (!is_serial()) open.steps.back().seen = look(open, key);
        break;
      case Action::kCommit:
        if (!apply(open)) return end(open, ErrorCode::kUnavailable);
        open.is_committed = true;
        for (Open& ghost : ghosts_)
          if (values_ % 2 == 0) apply(ghost);
        ghosts_.clear();
        break;
      case Action::kAbort: return end(open, ErrorCode::kUnavailable);
      case Action::kVanish: ghosts_.push_back(open); return end(open, ErrorCode::kUnknown);
      case Action::kLose: {
        Open unanswered = open;  // the client does not learn what it reads
        apply(unanswered);
        return end(open, ErrorCode::kUnknown);
      }
    }
  }

  void begin(Open& open) {
    open = {};
    open.is_running = true;
    Operation op;
    op.process = history_.next_process();
    open.number = history_.invoke_transaction(op, tick());
    const bool is_old = level_ == Isolation::kSnapshot || bug_ == Bug::kStale;
    open.snapshot = is_old ? some_past() : lists_;
  }

  std::vector<ValueId> look(const Open& open, NameId key) const {
    Lists seen;
    add(seen, key, in(has_snapshots() ? open.snapshot : lists_, key));
    if (bug_ == Bug::kDirtyReads)
      for (const auto& [client, other] : clients_)
        if (other.is_running && !other.is_committed && &other != &open)
          add(seen, key, in(other.own, key));
    add(seen, key, in(open.own, key));
    return seen[key];
  }

  // False: it conflicts with another.
  bool apply(Open& open) {
    const bool may_conflict =
        has_snapshots() && bug_ != Bug::kOverwrites && bug_ != Bug::kNoConflicts;
    for (const auto& [key, values] : open.own)
      if (may_conflict && in(lists_, key) != in(open.snapshot, key)) return false;
    if (is_serial()) read_at_once(open);
    if (bug_ == Bug::kLostCommits && ++commits_ % 4 == 0) return true;
    if (bug_ == Bug::kTornCommits && !open.own.empty()) {
      open.later = open.own;
      open.own = {*open.own.begin()};
      open.later.erase(open.own.begin()->first);
    }
    for (const auto& [key, values] : open.own) {
      if (bug_ == Bug::kOverwrites) lists_[key] = in(open.snapshot, key);
      add(lists_, key, values);
    }
    past_.push_back(lists_);
    return true;
  }

  // Only strict ones need the present for reads.
  void read_at_once(Open& open) const {
    const bool is_old = level_ == Isolation::kSerializable && open.own.empty();
    Lists now = is_old ? some_past() : lists_;
    for (Step& step : open.steps) {
      if (step.appends)
        add(now, step.key, {step.value});
      else
        step.seen = in(now, step.key);
    }
  }

  // The client learns that it has committed.
  void answer(Open& open) {
    for (const auto& [key, values] : open.later) add(lists_, key, values);
    history_.set_steps(open.number, open.steps);
    history_.complete_transaction(open.number, tick());
    open = {};
  }
  void end(Open& open, ErrorCode error) {
    history_.set_steps(open.number, open.steps);
    history_.complete_error(open.number, error, tick());
    open = {};
  }

  const Isolation level_;
  const Bug bug_;
  History history_;
  Lists lists_;
  std::vector<Lists> past_{Lists()};  // after each commit
  std::map<uint64_t, Open> clients_;
  std::vector<Open> ghosts_;  // commit later, or never
  ValueId values_ = 0;
  uint64_t commits_ = 0;
  int64_t now_ = 0;
};

}  // namespace kahuna::sim
