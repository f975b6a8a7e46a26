#include "kahuna/node/scripting/turn/script_turn.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/scripting/turn/script_answer.h"
#include "kahuna/partition/format/notes.h"
#include "kahuna/partition/format/paged_strings.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/due_keys.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/script/workspace.h"
#include "kahuna/txn/receipts.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using script::Outcome;
using Write = script::Workspace::Write;

constexpr size_t kMemoryMax = size_t{8} << 20;  // of a script that holds the loop
constexpr size_t kTurnPageMax = 1000;
constexpr Duration kScannedKeyWork = Duration::nanos(500);

constexpr size_t kRangesMax = 16;  // that one entry can validate

class TurnStore final : public script::Store {
 public:
  // A read that the commit validates.
  struct Reading {
    std::string from, to;  // positions; `to` empty: `from` alone
    int64_t revision = 0;
    uint64_t sum = 0;       // of a range
    uint64_t identity = 0;  // as in txn::Read
  };

  // `records_reads`: the commit validates the reads. A turn cannot wait for an intent.
  TurnStore(partition::StateMachine& state, const ScriptTurn& turn, LogTime now, bool records_reads)
      : state_(state),
        budget_(turn.budget),
        now_(state.key_time(now)),
        wall_ms_(turn.wall.nanos() / 1'000'000),
        observed_(std::max(turn.observed, state.last_version())),
        records_reads_(records_reads) {}

  Result<Seen> read(bool, const std::string& key, const Past& past) override {
    if (records_reads_ && (past.as_of_ms != 0 || past.revision)) return too_long();
    if (past.as_of_ms != 0)
      return fail(ErrorCode::kInvalid, "Ephemeral keys have no snapshots: read them at a revision");
    std::string position = partition::position_of(key);
    if (state_.transactions().find(position)) return too_long();
    if (past.revision) {
      ASSIGN_OR_RETURN(const auto versions, state_.history(key, Revision(*past.revision), 2));
      for (const partition::Version& version : versions)
        if (version.alive && version.record.revision.value() == *past.revision)
          return seen(version.record);
      return Seen();
    }
    ASSIGN_OR_RETURN(const auto record, state_.get(key));
    if (record && lies_in_pages(*record)) return too_long();
    partition::StateMachine::Seen gone;
    if (!record) {
      ASSIGN_OR_RETURN(gone, state_.seen(position, kLatest));
    }
    if (record && partition::is_due(record->fields, now_))
      overdue_.push_back({record->fields.deadline, position});
    if (records_reads_)
      readings_.push_back({.from = std::move(position),
                           .revision = record ? record->revision.value() : -1,
                           .identity = record ? state_.identity(key, *record) : gone.identity});
    if (record) return seen(*record);
    return Seen{.revision = gone.revision.value(), .is_expired = gone.is_expired};
  }
  Result<> check_value(std::string_view key, std::string_view value) override {
    return partition::check_value(key, value);
  }
  Result<std::vector<Listed>> bucket(bool, const std::string& bucket, const Past& past,
                                     size_t bytes) override {
    if (past.limit != 0) return too_long();  // only an attempt validates a part of a bucket
    if (records_reads_ && (past.as_of_ms != 0 || ++ranges_ > kRangesMax)) return too_long();
    if (past.as_of_ms != 0) return fail(ErrorCode::kInvalid, "Ephemeral keys have no snapshots");
    const partition::PositionRange range{partition::position_in(bucket, bucket + "/"),
                                         partition::position_in(bucket, bucket + "0")};
    if (state_.transactions().blocker_of(range, kLatest)) return too_long();
    uint64_t sum = 0;
    std::vector<Listed> found;
    size_t taken = 0;
    for (std::string cursor;;) {
      ASSIGN_OR_RETURN(partition::ScanPage page, state_.scan(bucket, cursor, kTurnPageMax));
      budget_.count(kScannedKeyWork * std::ssize(page.items));
      for (partition::ScanItem& item : page.items) {
        if (lies_in_pages(item.record)) return too_long();
        taken += item.key.size() + item.record.value.size();
        sum = partition::add_to_sum(sum, item.key, item.record.revision.value(),
                                    state_.identity(item.key, item.record));
        if (partition::is_due(item.record.fields, now_))
          overdue_.push_back({item.record.fields.deadline, partition::position_of(item.key)});
        found.push_back({std::move(item.key), seen(item.record)});
      }
      // A script in a fiber may read more.
      if (taken > std::min(bytes, kMemoryMax) || found.size() > 10 * kTurnPageMax)
        return too_long();
      cursor = std::move(page.cursor);
      if (!cursor.empty()) continue;
      if (records_reads_)
        readings_.push_back({.from = range.start, .to = range.end, .sum = sum, .identity = 1});
      return found;
    }
  }
  Result<std::vector<Listed>> prefix(bool, const std::string&, const Past&, size_t) override {
    return too_long();
  }
  Result<int64_t> next(const std::string&) override { return too_long(); }
  Result<> require(const std::string&, int64_t) override { return too_long(); }
  Result<> sleep(int64_t) override { return too_long(); }
  Result<> pause(Duration work) override {
    budget_.count(work);
    if (++pauses_ > ScriptTurn::kPausesMax || budget_.is_overdrawn()) return too_long();
    return {};
  }
  void set_time(script::RunContext& around) override {
    const auto observed_ms = static_cast<int64_t>(txn::millis_of(observed_));
    around.now_ms = wall_ms_;
    around.cluster_ms = std::max(observed_ms, wall_ms_);
    around.cluster_counter =
        observed_ms >= wall_ms_ ? static_cast<int64_t>(observed_.value() & 0xffff) : 0;
  }
  bool was_too_long() const { return too_long_; }
  const std::vector<Reading>& readings() const { return readings_; }
  const std::vector<partition::Mortal>& overdue() const { return overdue_; }
  bool has_ranges() const { return ranges_ > 0; }

 private:
  std::unexpected<Error> too_long() {
    too_long_ = true;
    return fail(ErrorCode::kOverloaded, "too long for one turn");
  }
  // The reads of a fiber join them. Ephemeral keys have none.
  bool lies_in_pages(const partition::Record& record) const {
    return records_reads_ && partition::joinable_string(record.value);
  }
  Seen seen(const partition::Record& record) const {
    const LogTime deadline = record.fields.deadline;
    const uint64_t left = deadline > now_ ? deadline.value() - now_.value() : 0;
    return {.exists = true,
            .value = record.value,
            .revision = record.revision.value(),
            .expires_ms = deadline ? wall_ms_ + static_cast<int64_t>(left) : 0,
            .modified_ms = static_cast<int64_t>(txn::millis_of(record.version))};
  }

  partition::StateMachine& state_;
  WorkBudget& budget_;
  const LogTime now_;  // key time
  const int64_t wall_ms_;
  const Timestamp observed_;
  const bool records_reads_;
  std::vector<partition::Mortal> overdue_;
  std::vector<Reading> readings_;
  size_t ranges_ = 0;
  int pauses_ = 0;
  bool too_long_ = false;
};

std::string commit_of(const std::vector<TurnStore::Reading>& readings,
                      const std::vector<Write>& writes, const std::string& note,
                      bool records_outcome, const OperationId* receipt = nullptr) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Read>> reads;
    for (const TurnStore::Reading& each : readings) {
      const auto from = bytes_in(builder, each.from), to = bytes_in(builder, each.to);
      reads.push_back(txn::CreateRead(builder, from, to, kLatest.value(), each.revision,
                                      /*has_sum=*/!each.to.empty(), each.sum, each.identity));
    }
    std::vector<flatbuffers::Offset<txn::Write>> list;
    for (const Write& write : writes) {
      const auto keeps = write.what == Write::What::kReplace  ? partition::Keeps::kExpiry
                         : write.what == Write::What::kExtend ? partition::Keeps::kValue
                         : write.keeps_lease                  ? partition::Keeps::kLease
                                                              : partition::Keeps::kNothing;
      const auto key = bytes_in(builder, write.key), value = bytes_in(builder, write.value);
      list.push_back(txn::CreateWrite(builder, key, value, write.what == Write::What::kDelete,
                                      static_cast<uint64_t>(write.ttl_ms), /*at=*/0,
                                      /*revision=*/-2, static_cast<uint8_t>(keeps)));
    }
    const auto all_reads = reads.empty() ? 0 : builder.CreateVector(reads);
    const auto all_writes = builder.CreateVector(list);
    const auto its_note = receipt ? 0 : bytes_in(builder, note);
    const auto receipts =
        receipt ? txn::put_receipts(builder, std::array{txn::Receipt{*receipt, note}}) : 0;
    return txn::CreateTransaction(builder, 0, all_reads, all_writes, 0, 0, 0, 0, its_note,
                                  records_outcome, receipts, /*restarts=*/receipt != nullptr);
  });
}

std::string commit_with_note(const ScriptTurn& turn, const std::string& note, const auto& make) {
  std::string body = make(note);
  if (!partition::is_long_note(note) || body.size() <= turn.noted_commit_bytes_max) return body;
  return make(std::string(partition::summary_in(note)));
}

struct Ended {
  Outcome outcome;
  std::vector<Write> writes;
};

// nullopt: the script takes too long for one turn.
Result<std::optional<Ended>> run(const ScriptTurn& turn, TurnStore& store) {
  if (turn.budget.is_overdrawn()) return std::nullopt;
  script::Memory memory(kMemoryMax);
  script::Workspace workspace(store, memory);
  script::Machine machine(*turn.program, turn.parameters, workspace, memory);
  auto outcome = machine.run();
  if (store.was_too_long() || memory.is_over()) return std::nullopt;
  if (!outcome) return fail(std::move(outcome.error()));
  Ended ended{.outcome = *std::move(outcome)};
  if (script::is_failure(ended.outcome.kind)) return ended;
  const bool commits = machine.end() == script::End::kCommitted ||
                       (turn.settings.auto_commit && machine.end() != script::End::kRolledBack);
  if (!commits) {
    ended.outcome = {.kind = script::Kind::kAborted,
                     .reason = "Transaction aborted: it was not committed"};
    return ended;
  }
  const auto complete = workspace.complete(ended.outcome);
  if (store.was_too_long()) return std::nullopt;
  if (!complete) return fail(complete.error());
  ended.writes = workspace.writes();
  return ended;
}

}  // namespace

Result<partition::Reply> run_in_turn(
    const ScriptTurn& turn, partition::StateMachine& state, LogTime now,
    const std::function<Result<partition::Reply>(const partition::Command&)>& apply) {
  const script::Program& program = *turn.program;
  const bool may_write = program.may_write_ephemeral;
  if (may_write)
    if (const auto first = state.executed(turn.operation, turn.anchor)) {
      SOMETIMES(script_finds_its_first_run);
      partition::Reply reply = *first;
      reply.replayed = true;
      if (reply.outcome != partition::Outcome::kDone) {
        // It ended with a conflict, and a conflict is remembered without an answer.
        reply.outcome = partition::Outcome::kDone;
        reply.body = ran_of(conflict_end());
      }
      return reply;
    }
  TurnStore store(state, turn, now, /*records_reads=*/false);
  ASSIGN_OR_RETURN(auto ended, run(turn, store));
  if (!ended) return partition::Reply{.outcome = partition::Outcome::kWaits};
  std::string ran = ran_of({.outcome = ended->outcome});
  const bool is_remembered = !ended->writes.empty() || (turn.again && may_write);
  if (!is_remembered)
    return partition::Reply{
        .outcome = may_write ? partition::Outcome::kNotSet : partition::Outcome::kDone,
        .body = std::move(ran)};
  partition::Command commit{
      .kind = partition::kCommit,
      .operation = turn.operation,
      .heard = turn.observed,
      .key = turn.anchor,
      .body = commit_with_note(turn, note_of({.outcome = ended->outcome}), [&](const auto& note) {
        return commit_of({}, ended->writes, note, true);
      })};
  ASSIGN_OR_RETURN(partition::Reply reply, apply(commit));
  if (reply.outcome == partition::Outcome::kBlocked)
    return partition::Reply{.outcome = partition::Outcome::kWaits};
  if (reply.outcome == partition::Outcome::kDone && !reply.replayed) reply.body = std::move(ran);
  return reply;
}

Result<partition::Answer> plan_in_turn(const ScriptTurn& turn, partition::StateMachine& state,
                                       LogTime now, std::vector<partition::Mortal>& overdue) {
  TurnStore store(state, turn, now, /*records_reads=*/true);
  ASSIGN_OR_RETURN(auto ended, run(turn, store));
  overdue = store.overdue();
  partition::Answer answer;
  answer.reply.emplace();
  if (!ended) {
    answer.reply->outcome = partition::Outcome::kWaits;
    return answer;
  }
  answer.reply->body = ran_of({.outcome = ended->outcome});
  const bool writes = !ended->writes.empty();
  if (!writes) answer.reply->outcome = partition::Outcome::kNotSet;
  if (!writes && !turn.again && store.readings().empty()) return answer;
  // A range is compared by its sum, for which its partition needs an entry.
  const bool records_outcome = writes || turn.again || store.has_ranges();
  if (records_outcome) answer.reply->outcome = partition::Outcome::kDone;
  const std::string note = records_outcome ? note_of({.outcome = ended->outcome}) : std::string();
  answer.body = commit_with_note(turn, note, [&](const auto& its_note) {
    return commit_of(store.readings(), ended->writes, its_note, records_outcome,
                     records_outcome && turn.has_receipt ? &turn.operation : nullptr);
  });
  return answer;
}

}  // namespace kahuna::node
