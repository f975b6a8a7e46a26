#include "kahuna/node/transactions/coordinator.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/node/transactions/blocking_intents.h"
#include "kahuna/node/transactions/ephemeral_commit.h"
#include "kahuna/node/transactions/large_commit.h"
#include "kahuna/node/transactions/read_confirmation.h"
#include "kahuna/node/transactions/unread_keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/txn/receipts.h"
#include "runtime/check.h"
#include "runtime/deadline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using partition::Verdict;

constexpr partition::CommandKind kRead = partition::kind_of(partition::RequestKind::Read);
constexpr size_t kEarlierReadsMax = 4096;

Request read_at(const std::string& key, Timestamp at, Timestamp age) {
  Request request = txn_request(kRead, {}, key,
                                make_body([](auto& builder) { return keys::CreateRead(builder); }));
  request.at = at;
  request.age = age;
  return request;
}

}  // namespace

struct Coordinator::Work {
  struct Write {
    std::string_view key, value;  // in `transaction`
    bool deletes = false;
    uint64_t ttl_ms = 0;
    uint8_t keeps = 0;
    Timestamp at;
    int64_t revision = CheckedRead::kAnyRevision;
    bool flushable = false;
    uint64_t identity = 0;
    bool follows = false;
    std::string_view events;
    uint64_t lease = 0, place = 0, attached = 0;
  };
  std::optional<Body<txn::Transaction>> transaction;
  OperationId id;  // of this run
  OperationId of;  // the client's
  std::string anchor;
  Timestamp age, observed;
  Timestamp began;        // issued for this run; 0: it has needed none
  size_t unprepared = 0;  // persistent writes, and the record
  Time deadline;
  uint64_t session = 0;
  bool records_outcome = false;  // its outcome is stored although it writes nothing
  bool no_wait = false;          // it waits for no locks (request.h)
  bool restarts = false;
  std::vector<CheckedRead> reads;
  std::vector<Write> writes;
  std::optional<EphemeralCommit> ephemeral;
  std::vector<txn::Receipt> receipts;
  std::string note;
  std::string refusal;  // the body of the reply after a conflict

  // As its record names them.
  std::vector<std::string_view> keys() const {
    std::vector<std::string_view> keys;
    keys.reserve(writes.size());
    for (const Write& write : writes)
      if (keys.empty() || keys.back() != write.key) keys.push_back(write.key);
    keys.insert(keys.end(), ephemeral->names().begin(), ephemeral->names().end());
    return keys;
  }

  // The Prepare of one partition. A null write stands for the transaction's record, and comes first.
  Request prepare(const std::vector<const Write*>& part) const {
    const bool has_anchor = part.front() == nullptr;
    std::string body = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<txn::Write>> list;
      for (const Write* write : part) {
        if (!write) continue;
        const auto key = bytes_in(builder, write->key), value = bytes_in(builder, write->value);
        list.push_back(txn::CreateWrite(
            builder, key, value, write->deletes, write->ttl_ms, write->at.value(), write->revision,
            write->keeps, write->flushable, write->identity, write->follows,
            bytes_in(builder, write->events), write->lease, write->place, write->attached));
      }
      flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<txn::Key>>> names;
      if (has_anchor) {
        std::vector<flatbuffers::Offset<txn::Key>> each;
        for (const std::string_view key : keys())
          each.push_back(txn::CreateKey(builder, bytes_in(builder, key)));
        names = builder.CreateVector(each);
      }
      const auto its_anchor = bytes_in(builder, anchor);
      return txn::CreatePrepare(builder, age.value(), its_anchor, builder.CreateVector(list), names,
                                session, of.client, restarts);
    });
    Request request =
        txn_request(partition::kPrepare, id, has_anchor ? anchor : std::string(part.front()->key),
                    std::move(body));
    request.command.heard = MUTANT(prepare_observes_only_age) ? age : observed;
    if (no_wait) request.age = kNoWait;
    request.regroups = true;
    return request;
  }
};

void Coordinator::serve(Call&& call, auto respond) {
  call.responder = {};  // the transaction may outlast its client
  fibers_.spawn("transaction", [respond, its = std::make_shared<Call>(std::move(call))](Suspend s) {
    its->done(respond(s, its->request));
  });
}

void Coordinator::commit(Call&& call) {
  serve(std::move(call), std::bind_front(&Coordinator::run, this));
}

void Coordinator::commit(Call&& call, std::shared_ptr<const Uploaded> uploaded) {
  serve(std::move(call), [this, uploaded = std::move(uploaded)](Suspend s, Request& request) {
    const OperationId id = ids_.next(service_.view().watermark());
    Time& progress = progress_[id.sequence] = host_.clock->now();
    Response response =
        LargeCommit(s, service_, messages_, timestamps_, request, id, bytes_max_, progress)
            .run(uploaded.get(), locks_.new_age());
    progress_.erase(id.sequence);
    return response;
  });
}

bool Coordinator::is_progressing(const OperationId& run) const {
  const auto found = progress_.find(run.sequence);
  return run.client == client_ && found != progress_.end() &&
         host_.clock->now() - found->second < BlockingIntents::kAbortAfter &&
         !MUTANT(progress_is_ignored);
}

void Coordinator::read(Call&& call) {
  serve(std::move(call), std::bind_front(&Coordinator::serve_txn_read, this));
}

void Coordinator::confirm(Call&& call) {
  serve(std::move(call), [this](Suspend s, Request& request) {
    const Time deadline = host_.clock->now() + request.timeout;
    return serve_confirm(s, new_check(request.age, deadline), timestamps_, request);
  });
}

Result<> Coordinator::read(const Request& request, Work& work) {
  const partition::Command& command = request.command;
  const auto& body = work.transaction = Body<txn::Transaction>::read(command.body);
  if (!body) return fail(ErrorCode::kInvalid, "the transaction is malformed");
  work.of = command.operation;
  work.id = ids_.next(service_.view().watermark());
  work.anchor = command.key;
  work.age = Timestamp((*body)->age());
  work.observed = command.heard;
  work.no_wait = request.age == kNoWait;
  work.session = (*body)->session();
  work.records_outcome = (*body)->records_outcome();
  work.deadline = Deadline(host_.clock->now(), request.timeout).end_of_wait();
  for (const txn::Read* read : all((*body)->reads())) work.reads.push_back(checked_read(*read));
  for (const txn::Write* write : all((*body)->writes()))
    work.writes.push_back({.key = view_of(write->key()),
                           .value = view_of(write->value()),
                           .deletes = write->deletes(),
                           .ttl_ms = write->ttl_ms(),
                           .keeps = write->keeps(),
                           .at = Timestamp(write->at()),
                           .revision = write->revision(),
                           .flushable = write->flushable(),
                           .identity = write->identity(),
                           .follows = write->follows(),
                           .events = view_of(write->events()),
                           .lease = write->lease(),
                           .place = write->place(),
                           .attached = write->attached()});
  work.receipts = txn::receipts_of(**body);
  work.note = text_of((*body)->note());
  work.restarts = (*body)->restarts();
  return work.ephemeral.emplace(messages_, map_, request, **body).validate(service_.view().level());
}

Response Coordinator::run(Suspend s, Request& request) {
  SOMETIMES(transaction_of_several_partitions);
  Work work;
  const auto refuse = [](Error error) { return Response{.error = std::move(error)}; };
  if (auto understood = read(request, work); !understood) return refuse(understood.error());
  if (work.writes.empty() && !work.ephemeral->writes() && !work.records_outcome)
    return check_read_only(s, work);
  CHECK_EQ(work.id.client, client_);  // TXC3
  const Result<Timestamp> early =
      MUTANT(commit_time_taken_early) ? timestamps_.next(s, work.deadline) : Timestamp();
  Timestamp commit;  // 0: it is to be aborted
  if (auto begun = begin(s, work); !begun) return refuse(begun.error());
  // False: another transaction has written a key that this one reads or writes.
  Result<bool> valid = prepare(s, work);
  if (valid && *valid) {
    SOMETIMES(transaction_is_prepared);
    CHECK_EQ(work.unprepared, 0U);         // TXC1
    CHECK(work.ephemeral->is_prepared());  // TXC1
    const auto now = early && *early ? early : timestamps_.next(s, work.deadline);
    valid = now ? check(s, work, *now) : fail(now.error());
    if (valid && *valid) {
      SOMETIMES(reads_hold_at_the_commit_time);
      commit = *now;
    }
  }
  const Time until = std::max(work.deadline, host_.clock->now() + Duration::seconds(1));
  const auto outcome = messages_.decide(s, work.id, work.anchor, commit, until,
                                        commit ? work.note : std::string(), work.of, work.receipts);
  if (outcome && outcome->is_this_run) CHECK_EQ(outcome->commit, commit);  // TXC2
  // Another run of the same operation may have committed instead.
  if (outcome)
    resolver_.resolve(work.id, work.anchor, outcome->is_this_run ? commit : Timestamp(),
                      work.keys());
  Response response = commit_response(outcome, std::move(valid), work.note, work.refusal);
  response.stamp = service_.view().watermark();
  return response;
}

// A transaction that has read at several times, and writes nothing.
Response Coordinator::check_read_only(Suspend s, Work& work) {
  const auto now = timestamps_.next(s, work.deadline);
  if (!now) return {.error = now.error()};
  const Result<bool> holds = check(s, work, *now);
  if (!holds) return {.error = holds.error()};
  return {
      .answer = *holds ? Answer::kDone : Answer::kNotSet, .version = *now, .body = work.refusal};
}

// Replies as a single partition would (partition/commands), from a snapshot.
Response Coordinator::serve_txn_read(Suspend s, const Request& request) {
  SOMETIMES(local_transaction_is_spread);
  const auto body = Body<txn::LocalRead>::read(request.command.body);  // Service has read it
  std::vector<CheckedRead> earlier;
  for (const txn::Read* read : all((*body)->earlier())) earlier.push_back(checked_read(*read));
  const auto is_of_meta = [](const CheckedRead& read) {
    return read.from < partition::user_positions();
  };
  if (earlier.size() > kEarlierReadsMax || std::ranges::any_of(earlier, is_of_meta))
    return {.error = {ErrorCode::kInvalid, "the transaction is malformed"}};
  const Time deadline = host_.clock->now() + request.timeout;
  Response response{.answer = Answer::kNotFound};
  // The read takes the timestamp, since it may have to follow the expiry of its key.
  if (!(*body)->checks_only())
    response =
        messages_.cluster().call(s, read_at(request.command.key, kFresh, request.age), deadline);
  if (!response.ok()) return response;
  const auto now = response.at ? Result<Timestamp>(response.at) : timestamps_.next(s, deadline);
  if (!now) return {.error = now.error()};
  const auto holds =
      check_reads(s, {messages_, map_, {}, request.age, *now, deadline}, std::move(earlier));
  if (!holds) return {.error = holds.error()};
  if (!*holds) response = {.answer = Answer::kNotFound};
  const auto details = Body<keys::Details>::read(response.body);
  const uint64_t ttl_ms = details ? (*details)->ttl_ms() : 0;
  const bool flushable = details && (*details)->type() == partition::kFlushableType;
  response.body = make_body([&](auto& builder) {
    return txn::CreateChecked(builder, *holds, ttl_ms, 0, flushable,
                              details ? (*details)->identity() : 0, 0, 0,
                              details ? (*details)->lease() : 0);
  });
  return response;
}

// Dates a transaction that has read nothing. A partition uses this time to refuse a Prepare that arrives after its
// transaction was committed and resolved.
Result<> Coordinator::begin(Suspend s, Work& work) {
  const txn::Transaction* whole = &**work.transaction;
  RETURN_IF_ERROR(expire_unread_keys(s, messages_, {&whole, 1}, work.deadline));
  // A transaction in one bucket knows revisions, and no times.
  const auto is_blind = [](const Work::Write& write) { return !write.at || write.at == kLatest; };
  if (work.age && std::ranges::none_of(work.writes, is_blind) && !work.ephemeral->writes())
    return {};
  const auto now = timestamps_.next(s, work.deadline);
  if (!now) return fail(now.error());
  if (!work.age) work.age = locks_.new_age();
  for (Work::Write& write : work.writes)
    if (is_blind(write)) write.at = *now;
  work.began = *now;
  work.observed = std::max(work.observed, *now);
  return {};
}

ReadCheck Coordinator::new_check(Timestamp age, Time deadline) {
  return {messages_, map_, ids_.next({}), age, {}, deadline};
}

// --- the phases ---

// Both kinds go at once, because the first Prepare in a partition ends all locks of its session.
Result<bool> Coordinator::prepare(Suspend s, Work& work) {
  work.ephemeral->send_prepares({work.id, work.age, work.began, work.deadline});
  Result<bool> persistent = prepare_persistent(s, work);
  // Also after a conflict, so that no intent arrives after its resolution.
  Result<bool> ephemeral = work.ephemeral->await_prepares(s, work.refusal);
  return persistent && *persistent ? ephemeral : persistent;
}

Result<bool> Coordinator::prepare_persistent(Suspend s, Work& work) {
  size_t bytes = 0;
  for (const Work::Write& write : work.writes) bytes += 2 * write.key.size() + write.value.size();
  if (bytes > bytes_max_)
    return fail(ErrorCode::kTooLarge, "a transaction over several partitions writes at most " +
                                          std::to_string(bytes_max_) + " bytes");
  std::vector<const Work::Write*> left{nullptr};
  for (const Work::Write& write : work.writes) left.push_back(&write);
  work.unprepared = left.size();
  for (Regrouping regrouping(work.deadline);;) {
    std::map<PartitionId, std::vector<const Work::Write*>> parts;
    for (const Work::Write* write : std::exchange(left, {})) {
      auto& part = parts[service_.view().partition_of(write ? write->key : work.anchor)];
      part.insert(write ? part.end() : part.begin(), write);
    }
    std::vector<Request> requests;
    for (const auto& [partition, part] : parts) requests.push_back(work.prepare(part));
    auto next = parts.begin();
    for (Response& response : messages_.cluster().call_all(s, std::move(requests), work.deadline)) {
      const auto& part = (next++)->second;
      if (response.error.code == ErrorCode::kWrongPartition) {
        if (MUTANT(refused_writes_are_prepared))
          work.unprepared -= part.size();
        else
          left.insert(left.end(), part.begin(), part.end());
        continue;
      }
      if (!response.ok()) return fail(std::move(response.error));
      // The anchor will repeat a known outcome.
      if (response.body.starts_with(static_cast<char>(Verdict::kPrepared))) {
        work.unprepared -= part.size();
        continue;
      }
      // Only a batch tells a lock from a conflict.
      if (work.restarts || !response.is_locked()) work.refusal = std::move(response.body);
      return false;
    }
    CHECK_EQ(left.size(), work.unprepared);  // TXC4
    if (left.empty()) return true;
    RETURN_IF_ERROR(regrouping.pause(s));
  }
}

void Coordinator::drop_guarded_reads(Work& work) {
  if (work.reads.empty()) return;
  std::map<std::string, std::pair<int64_t, uint64_t>>
      written;  // with the revision and identity that Prepare has required
  for (const Work::Write& write : work.writes)
    written[partition::position_of(write.key)] = {write.revision, write.identity};
  // An intent has guarded its key since Prepare. A script that was planned in one turn names revisions in its reads alone.
  std::erase_if(work.reads, [&](const CheckedRead& read) {
    const auto write = written.find(read.from);
    return read.to.empty() && write != written.end() &&
           (write->second == std::pair(read.revision, read.identity) ||
            MUTANT(written_keys_not_checked));
  });
}

Result<bool> Coordinator::check(Suspend s, Work& work, Timestamp commit) {
  if (MUTANT(reads_not_checked)) return true;
  drop_guarded_reads(work);
  std::string changed;
  const ReadCheck at_commit{messages_, map_, work.id, work.age, commit, work.deadline, &changed};
  // The ephemeral ones first, since every write until their check is a conflict.
  Result<bool> holds = work.ephemeral->check(s, at_commit);
  if (holds && *holds) holds = check_reads(s, at_commit, std::move(work.reads));
  if (changed.empty()) return holds;
  locks_.on_conflict(changed);
  work.refusal = partition::conflict_body(changed);
  return holds;
}

// --- recovery ---

void Coordinator::recover(std::string_view left) {
  TxnRef txn = TxnRef::read(left);
  if (!recovering_.insert(partition::name_of(txn.id)).second) return;
  SOMETIMES(transaction_is_tidied);
  auto shared = std::make_shared<TxnRef>(std::move(txn));
  fibers_.spawn("tidy", [this, shared](Suspend s) {
    resolve_abandoned(s, *shared);
    recovering_.erase(partition::name_of(shared->id));
  });
}

void Coordinator::resolve_abandoned(Suspend s, const TxnRef& txn) {
  const Time until = host_.clock->now() + kRecoveryTimeout;
  const bool lists_intents = service_.view().level() >= kLargeTransactionsLevel;
  if (lists_intents && messages_.coordinator_state(s, txn, until) == kProgressing) return;
  const auto shown = messages_.show(s, txn, until);
  if (!shown) return;
  TxnOutcome outcome = *shown;
  if (!outcome.is_decided()) {
    SOMETIMES(abandoned_transaction_is_undecided);
    const auto decided = messages_.decide(s, txn.id, txn.anchor, Timestamp(), until);
    if (!decided) return;
    outcome = *decided;
    if (outcome.commit) SOMETIMES(transaction_commits_between_query_and_abort);
    // As in BlockingIntents.
    if (!outcome.is_decided()) outcome.verdict = Verdict::kAborted;
  }
  const bool is_record = txn.key.empty();
  partition::PositionRange range = is_record ? shown->extent : partition::PositionRange();
  std::vector<std::string> keys = is_record ? shown->keys : std::vector<std::string>();
  if (!is_record && lists_intents && !intent_key(txn.key).ephemeral)
    range.start = range.end = partition::position_of(txn.key);
  else if (!is_record)
    keys.push_back(txn.key);
  bool is_resolved = messages_.resolve(s, txn.id, outcome, keys, until);
  if (!range.start.empty())
    is_resolved &= PieceSender(s, messages_.cluster(), map_, bytes_max_)
                       .resolve(txn.id, outcome.commit, range, kRecoveryTimeout)
                       .has_value();
  if (is_record && is_resolved)
    (void)messages_.forget(s, txn.id, txn.anchor, host_.clock->now() + kRecoveryTimeout);
}

}  // namespace kahuna::node
