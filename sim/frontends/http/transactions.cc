// Sessions, scripts, conditional writes and listings over keys that hold lists of numbers. The
// isolation checker takes each of them for a strictly serializable transaction.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "runtime/probe.h"
#include "sim/frontends/http/recorded.h"
#include "sim/workloads/lists.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {
namespace {

// A random sequence of the calls of a session.
class SessionClient {
 public:
  explicit SessionClient(Arrival& arrival)
      : arrival_(arrival),
        random_(arrival.random),
        txn_(arrival, random_.chance(1, 2) ? 's' : 'p', kIsSession),
        is_optimistic_(random_.chance(1, 2)),
        roams_(random_.chance(1, 3)),
        yields_(random_.chance(1, 4)),
        begun_(arrival.caller.issuer().state().now()) {}

  void run() { txn_.end(transact()); }

 private:
  Result<> transact() {
    RETURN_IF_ERROR(begin());
    Result<> done;
    for (uint64_t left = random_.between(1, 6); left > 0 && done; --left) done = take_step();
    if (!done && done.error().code == Caller::kWasAborted) check_early_abort();
    if (done && random_.chance(5, 6)) return commit();
    // Half of the other sessions are abandoned, and their node must end them.
    if (random_.chance(1, 2) && end_with(kRollBack, /*names_anchor=*/false) == false &&
        end_with(kCommit, /*names_anchor=*/false) == true)
      arrival_.caller.report_violation("a session is committed after its rollback");
    return fail(ErrorCode::kTimeout, "the session was not committed");
  }

  Result<> begin() {
    const Message coordinator("CoordinatorKey", std::to_string(arrival_.fresh_value()));
    const int64_t yield = arrival_.caller.is_grpc() ? 2 : 1;
    ASSIGN_OR_RETURN(const Message begun,
                     arrival_.call(kBegin, {coordinator,
                                            {"LockingType", is_optimistic_ ? 1 : 0},
                                            {"ConflictPolicy", yields_ ? yield : 0},
                                            {"Timeout", arrival_.draw(100, 3'000)}}));
    id_ = {coordinator};
    for (const char* part : {"TransactionIdNode", "TransactionIdPhysical", "TransactionIdCounter"})
      id_.emplace_back(part, begun[part].number);
    return {};
  }

  // An error ends the session.
  Result<> take_step() {
    if (roams_ && random_.chance(1, 2)) move();
    if (random_.chance(1, 20))
      arrival_.s.sleep_until(arrival_.caller.now() + Duration::millis(arrival_.draw(1, 1'500)));
    const std::string key = txn_.draw_key(kLists);
    const uint64_t dice = random_.below(20);
    if (dice < 8) return append(key);
    const Result<> done = dice < 12 ? read(key) : dice < 16 ? scan() : lock(key);
    return done || done.error().code == Caller::kWasAborted ? done : Result<>();
  }

  Result<> read(const std::string& key) {
    const bool wants_value = random_.chance(4, 5);
    ASSIGN_OR_RETURN(const Message found,
                     call(wants_value ? kGetKey : kKeyExists, read_request(key)));
    if (found.type() != kExists) txn_.note_read(key, found["Value"].text);
    return {};
  }

  Result<> scan() {
    if (random_.chance(1, 2))
      return txn_.scan_range([&](Fields range) { return call(kGetRange, std::move(range)); });
    const std::string bucket = txn_.draw_bucket();
    ASSIGN_OR_RETURN(const Message page,
                     call(kGetBucket, {{"PrefixKey", bucket}, {"Durability", kPersistent}}));
    txn_.note_scan(page.all("Items"), {bucket, bucket + "~"});
    return {};
  }

  Result<> lock(const std::string& key) {
    const Message durability("Durability", kPersistent), ttl("ExpiresMs", arrival_.draw(50, 2'000));
    if (yields_ || random_.chance(2, 3)) {
      RETURN_IF_ERROR(call(kLockKey, {{"Key", key}, ttl, durability}));
      return {};
    }
    Fields range{{"Prefix", key.substr(0, key.size() - 1)}, {"StartKey", key}, durability};
    Fields request = range;
    request.insert(request.end(), {ttl, {"Mode", arrival_.draw(0, 1)}});
    RETURN_IF_ERROR(call(kLockRange, request));
    range.insert(range.end(), id_.begin() + 1, id_.end());  // a release names no coordinator key
    if (random_.chance(1, 2)) RETURN_IF_ERROR(arrival_.call(kUnlockRange, range));
    return {};
  }

  Result<> append(const std::string& key) {
    if (appended_.contains(key)) return delete_and_restore(key);
    if (!txn_.value_of(key) && random_.chance(3, 4)) RETURN_IF_ERROR(read(key));
    // Without a read, the session can only begin a list.
    const std::string before = txn_.value_of(key).value_or("");
    Fields request = write_request(key, before + txn_.suffix());
    if (before.empty()) request.emplace_back("Flags", kIfAbsent);
    const Result<int64_t> type = write(kSetKey, key, request);
    // The session goes on after a refusal, so a refused write must not be committed with it.
    if (!type)
      return type.error().code == ErrorCode::kUnavailable ? Result<>() : fail(type.error());
    if (*type != kSet) return {};
    if (before.empty()) txn_.note_read(key, "");
    txn_.note_append(key);
    appended_.insert(key);
    if (!has_marker(key)) return {};
    const std::string marker = marker_of(key);
    RETURN_IF_ERROR(
        list_of(before).size() % 2 == 0
            ? write(kSetKey, marker, write_request(marker, ""))
            : write(kDeleteKey, marker, {{"Key", marker}, {"Durability", kPersistent}}));
    return {};
  }

  Result<> delete_and_restore(const std::string& key) {
    ASSIGN_OR_RETURN(const int64_t type,
                     write(kDeleteKey, key, {{"Key", key}, {"Durability", kPersistent}}));
    ASSIGN_OR_RETURN(const Message found, call(kGetKey, read_request(key)));
    if (type != kDeleted || found.type() != kDoesNotExist)
      arrival_.caller.report_violation("a session cannot delete its own write of " + key);
    RETURN_IF_ERROR(write(kSetKey, key, write_request(key, *txn_.value_of(key))));
    return {};
  }

  // Returns the reply's type. It repeats the request after a lost reply, and some others as well.
  Result<int64_t> write(const Method& method, const std::string& key, const Fields& request) {
    Result<Message> reply = call(method, request);
    if (reply ? random_.chance(1, 5) : reply.error().code == ErrorCode::kUnknown) {
      if (!reply) move();
      --operations_;
      const Result<Message> again = call(method, request);
      if (!again) return fail(ErrorCode::kUnknown, "the repeated write has failed");
      if (reply && reply->type() != again->type())
        arrival_.caller.report_violation("a repeated write of " + key + " gets another answer");
      reply = again;
    }
    if (!reply) return fail(reply.error());
    if (anchor_.empty() && reply->type() == method.results[0]) anchor_ = key;
    return reply->type();
  }

  Result<> commit() {
    const Result<Message> reply = arrival_.call(kCommit, end_request(random_.chance(1, 2)));
    if (!reply && reply.error().code != ErrorCode::kUnknown) return fail(reply.error());
    std::optional<bool> is_committed;
    if (reply) is_committed = reply->type() == kCommitted;
    // With the anchor any node reports the outcome, also after the session's node has ended.
    for (int i = 0; i < 2 && !anchor_.empty() && (!is_committed || random_.chance(1, 4)); ++i) {
      move();
      const auto again =
          end_with(random_.chance(1, 2) ? kCommit : kRollBack, /*names_anchor=*/true);
      if (is_committed && again && again != is_committed)
        arrival_.caller.report_violation("a session with the anchor " + anchor_ +
                                         " has two outcomes");
      if (!is_committed && again) SOMETIMES(sim_session_learns_its_outcome);
      if (again) is_committed = again;
    }
    if (!is_committed) return fail(ErrorCode::kUnknown, "the commit has no answer");
    return *is_committed ? Result<>() : fail(ErrorCode::kTimeout, "a conflict");
  }

  // Whether the session is committed. Nothing: the reply leaves it open.
  std::optional<bool> end_with(const Method& method, bool names_anchor) {
    const Result<Message> reply = arrival_.call(method, end_request(names_anchor));
    return reply ? std::optional(reply->type() == kCommitted) : std::nullopt;
  }
  Fields end_request(bool names_anchor) const {
    Fields request = id_;
    if (names_anchor && !anchor_.empty()) request.emplace_back("RecordAnchorKey", anchor_);
    return request;
  }

  // Its node also aborts a session after 15 seconds, and other nodes when they cannot reach that node.
  // A session that outlasts the retention has lost its snapshot.
  void check_early_abort() {
    const WorkloadState& state = arrival_.caller.issuer().state();
    const Duration safe = std::min(Duration::seconds(10), state.workload.limits.retention);
    if (is_optimistic_ && !has_moved_ && state.now() - begun_ < safe &&
        !state.world->clocks_have_leapt())
      arrival_.caller.report_violation("an optimistic session is aborted before its commit");
  }

  Result<Message> call(const Method& method, Fields request) {
    request.insert(request.end(), id_.begin(), id_.end());
    request.emplace_back("OperationIdLow", ++operations_);
    return arrival_.call(method, request);
  }
  void move() {
    arrival_.route = arrival_.caller.draw_route(random_);
    has_moved_ = true;
  }

  Arrival& arrival_;
  RandomStream& random_;
  Recorded txn_;
  const bool is_optimistic_, roams_;  // roams: its calls go to several nodes
  const bool yields_;                 // so it takes no locks of ranges
  const Time begun_;
  bool has_moved_ = false;
  Fields id_;  // the coordinator key, and the three parts of the transaction id
  int64_t operations_ = 0;
  std::set<std::string> appended_;
  std::string anchor_;
};

Result<> send_script(Arrival& arrival, Recorded& txn) {
  constexpr std::string_view kRead = "let a = GET @a\nlet b = GET @b\n",
                             kAppend = "SET @b to_string(b) + @suffix\n",
                             kReturn = "return [to_string(a), to_string(b)]";
  const std::string a = txn.draw_key(kLists), b = txn.draw_key(kMarkedList);
  const bool appends = arrival.random.chance(2, 3);
  if (appends) txn.note_append(b);  // until the reply is known
  const std::string text = fmt::format("{}{}{}", kRead, appends ? kAppend : "", kReturn);
  ASSIGN_OR_RETURN(
      const Message reply,
      arrival.call(kRunScript,
                   script_request(text, {{"@a", a}, {"@b", b}, {"@suffix", txn.suffix()}})));
  const Fields values = reply.all("Values");
  txn.forget_steps();
  txn.note_read(a, values.size() == 2 ? values[0]["Value"].text : "missing");
  txn.note_read(b, reply["Values"]["Value"].text);
  if (appends) txn.note_append(b);
  return {};
}

// On HTTP/1.1 a read follows in the pipeline, and must show the write.
Result<> append_plainly(Arrival& arrival, Recorded& txn) {
  Caller& caller = arrival.caller;
  const std::string key = txn.draw_key(kMarkedList);
  const Result<Message> found = arrival.call(kGetKey, read_request(key));
  if (!found) return fail(ErrorCode::kUnavailable, "the read has failed");
  txn.note_read(key, (*found)["Value"].text);
  txn.note_append(key);
  const std::string value = *txn.value_of(key);
  const Call write = caller.start(arrival.route, kSetKey, swap_request(key, value, *found));
  std::optional<Call> read;
  if (!arrival.route.is_http2) read = caller.start(arrival.route, kGetKey, read_request(key));
  ASSIGN_OR_RETURN(const Message written, caller.finish(arrival.s, write));
  if (written.type() != kSet) return fail(ErrorCode::kTimeout, "a conflict");
  if (!read || caller.is_stopped()) return {};
  const Result<Message> after = caller.finish(arrival.s, *read);
  if (after && !(*after)["Value"].text.starts_with(value))
    caller.report_violation("a pipelined read of " + key + " overtakes the write before it");
  return {};
}

// gRPC streams all pages of a range, and REST names a cursor.
Result<> list_pages(Arrival& arrival, Recorded& txn) {
  const std::string bucket = txn.draw_bucket();
  const Fields first{
      {"Prefix", bucket}, {"Limit", arrival.draw(1, 3)}, {"Durability", kPersistent}};
  Fields items;
  for (Fields request = first;;) {
    ASSIGN_OR_RETURN(const Message page, arrival.call(kGetPages, request));
    for (const Message& item : page.all("Items")) items.push_back(item);
    if (arrival.caller.is_grpc() || page["HasMore"].number == 0 || items.size() > kLists + 1) break;
    request = first;
    request.emplace_back("Cursor", page["NextCursor"].text);
  }
  txn.note_scan(items, {bucket, bucket + "~"});
  return {};
}

Result<> list_all(Arrival& arrival, Recorded& txn, const Method& method,
                  const std::string& prefix) {
  ASSIGN_OR_RETURN(const Message page,
                   arrival.call(method, {{"PrefixKey", prefix}, {"Durability", kPersistent}}));
  txn.note_scan(page.all("Items"), {prefix, prefix + "~"});
  return {};
}

}  // namespace

void run_session(Arrival& arrival) {
  SessionClient(arrival).run();
}

void run_script(Arrival& arrival) {
  Recorded txn(arrival, arrival.random.chance(1, 2) ? 's' : 'p');
  txn.end(send_script(arrival, txn));
}

void run_plain_append(Arrival& arrival) {
  Recorded txn(arrival, 'p');
  txn.end(append_plainly(arrival, txn));
}

void run_listing(Arrival& arrival) {
  const uint64_t dice = arrival.random.below(4);
  Recorded txn(arrival, dice < 2 ? 's' : 'p');
  if (dice == 0) return txn.end(list_all(arrival, txn, kListPrefix, txn.table()));
  if (dice == 1) return txn.end(list_pages(arrival, txn));
  if (dice == 2) return txn.end(list_all(arrival, txn, kGetBucket, txn.draw_bucket()));
  txn.end(txn.scan_range([&](const Fields& range) { return arrival.call(kGetRange, range); }));
}

}  // namespace kahuna::sim::http
