#include "sim/checkers/availability.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "runtime/deadline.h"

namespace kahuna::sim {
namespace {

// An error of a healthy period.
struct Failure {
  const FailedRequest& request;
  const History& history;
  const HealthyPeriod& period;
  const LoweredLimits& lowered = period.lowered;

  bool is(ErrorCode code) const { return request.error.code == code; }
  bool is(Api api) const { return request.api == api; }
  bool says(std::string_view text) const { return request.error.text.contains(text); }
  Duration lasted() const { return request.ended - request.began; }
  bool says_any(std::initializer_list<std::string_view> texts) const {
    return std::ranges::any_of(texts, [this](std::string_view text) { return says(text); });
  }
  // The replies of Kahuna for .NET and of etcd do not say which queue is full.
  bool is_busy() const {
    return (is(Api::kHttp) && says_any({"MustRetry", "status 503"})) ||
           says("etcdserver: too many requests");
  }
  // Nor does the response to a HEAD, which has no body.
  bool is_refused_without_text() const {
    return is(Api::kHttp) && request.error.text.ends_with("answers with 503: ");
  }
  // Nor why Kahuna for .NET refuses a write.
  bool is_unexplained_write_refusal() const {
    return says("InvalidInput") && (request.request.starts_with("/KeyValuer/TrySet") ||
                                    request.request.starts_with("/KeyValuer/Commit"));
  }
  // Nor why an outcome is unknown.
  bool hides_its_cause() const {
    return is(ErrorCode::kUnknown) && !has_lost_its_connection() &&
           (is(Api::kEtcd) || (is(Api::kHttp) && !request.request.starts_with("/kahuna.v1")));
  }
  bool has_lost_its_connection() const {
    return !is(Api::kNative) && !is(ErrorCode::kTimeout) &&
           says_any({"not sent", "NOTSENT", "no reply", "REFUSED_STREAM"});
  }
  // An abandoned session keeps its locks until its timeout.
  bool is_beside_a_session() const {
    static constexpr Duration kSessionTimeoutMax = Duration::seconds(5);
    return std::ranges::any_of(period.session_calls, [this](Time call) {
      return call <= request.ended && request.began <= call + kSessionTimeoutMax;
    });
  }

  // An operation that a vanished client has left open is no load.
  int64_t open_at(Time time) const {
    return std::ranges::count_if(history.operations(), [&](const Operation& op) {
      return op.invoked_at <= time &&
             (op.completed != 0 ? op.completed_at >= time : op.invoked_at >= period.from);
    });
  }
  int64_t load() const { return std::max(open_at(request.began), open_at(request.ended)); }
};

// Margins and the drift of clocks end a request before its timeout, but not before half of it.
bool has_reached_its_deadline(const Failure& failure) {
  Duration timeout = failure.request.timeout;
  if (failure.is(Api::kHttp)) timeout = std::min(timeout, failure.period.request_timeout);
  return timeout > Duration() && failure.lasted() >= timeout / 2;
}

Duration time_of_a_transaction(const HealthyPeriod& period) {
  constexpr int64_t kCommits = 10;
  constexpr Duration kBody = Duration::millis(100);
  return period.commit * kCommits + kBody;
}

bool is_timeout(const Failure& failure) {
  return (failure.is(ErrorCode::kTimeout) || failure.is(ErrorCode::kOverloaded) ||
          failure.is(ErrorCode::kUnavailable) || failure.is(ErrorCode::kUnknown)) &&
         has_reached_its_deadline(failure);
}

// With fewer stored replies than open operations, two-phase commits expire each other's ids. They
// begin again until their deadlines, and other requests wait behind them. So do the deletions of a
// FLUSHDB, which sends a whole page of them at once.
bool waits_behind_expired_ids(const Failure& failure) {
  const std::string& text = failure.request.request;
  if (failure.is(Api::kRedis) && (text.contains("> FLUSHDB") || text.contains("> FLUSHALL")) &&
      failure.says("was not known in time"))
    return true;
  // A command of Redis has no timeout, but each of its requests to a leader has.
  const bool has_timed_out =
      failure.is(Api::kRedis) ? failure.says_any({" in time", "timed out",
                                                  "has waited for too long", "is still committing"})
                              : is_timeout(failure);
  return has_timed_out && failure.lowered.stored_replies_max < failure.load();
}

// A session repeats a refused step for 15 seconds, which is longer than its client waits. So the refusal
// shows only in the requests beside it.
bool is_session_behind_a_full_loop(const Failure& failure) {
  return failure.is(Api::kHttp) && failure.is(ErrorCode::kTimeout) && failure.says("no reply") &&
         failure.is_beside_a_session() &&
         std::ranges::any_of(failure.history.failed_requests(), [&](const auto& other) {
           return other.error.text.contains(" requests in flight") &&
                  other.ended >= failure.request.began && other.ended <= failure.request.ended;
         });
}

// Each open operation may be a transaction that is ahead in the queue of the same key.
bool is_timeout_under_load(const Failure& failure) {
  // A session that its client has abandoned keeps its locks until its own timeout.
  constexpr Duration kPausedClient = Duration::seconds(1), kLongestSession = Duration::seconds(3);
  if (!is_timeout(failure)) return false;
  const HealthyPeriod& period = failure.period;
  const Duration transaction = time_of_a_transaction(period);
  const Duration held = failure.is_beside_a_session() ? kLongestSession : kPausedClient;
  if (failure.lasted() >= held + period.stall + transaction * failure.load()) return false;
  // Every wait ends a margin before the deadline, so only replication can still be under way.
  constexpr int64_t kStepsOfACommit = 4;
  return !failure.is(ErrorCode::kUnknown) ||
         Deadline::margin(failure.lasted()) <
             period.commit * kStepsOfACommit + period.stall + period.transfer * failure.load();
}

bool is_beyond_retention(const Failure& failure) {
  // The lead of the cluster's clock, and the earlier requests of a listing or transaction.
  constexpr Duration kEarlier = Duration::seconds(10);
  const bool is_short = failure.period.retention < failure.lasted() + kEarlier;
  if (failure.says("compacted: ")) return is_short;
  return (failure.says("not kept any more") || failure.says("InvalidInput")) &&
         (failure.request.names_a_version || is_short);
}

// The frontends of Kahuna for .NET refuse a write of a locked key at once.
bool meets_the_lock_of_a_session(const Failure& failure) {
  const std::string& path = failure.request.request;
  const bool writes = path.starts_with("/KeyValuer/TrySet") ||
                      path.starts_with("/KeyValuer/TryDelete") ||
                      path.starts_with("/KeyValuer/TryExtend");
  return failure.is_beside_a_session() && failure.is(Api::kHttp) &&
         failure.lasted() < Duration::seconds(1) + time_of_a_transaction(failure.period) &&
         ((writes && failure.says("MustRetry")) ||
          failure.says_any({"has locked", "type 102 Transaction aborted: another one"}));
}

// guarantees.md gives the form of such a version.
bool names_an_unusable_version(const Failure& failure) {
  constexpr std::string_view kBefore = "the version ";
  const std::string_view text = failure.request.error.text;
  const size_t at = text.find(kBefore);
  if (at == std::string_view::npos || !failure.says(" is unusable")) return false;
  const std::string_view number = text.substr(at + kBefore.size());
  uint64_t version = 0;
  std::from_chars(number.data(), number.data() + number.size(), version);
  return version % 128 == 124;
}

struct Exemption {
  std::string_view limit;
  bool (*explains)(const Failure&);
};
// The first six are no failures of the cluster: the state of the data makes the request invalid.
constexpr std::array kExemptions{
    Exemption{"ended lease",
              [](const Failure& f) {
                return f.is(ErrorCode::kInvalid) && f.says("lease") && f.says("has ended");
              }},
    Exemption{"no integer", [](const Failure& f) { return f.says("is not an integer"); }},
    Exemption{"no string",
              [](const Failure& f) { return f.is(Api::kHttp) && f.says("' is a collection"); }},
    Exemption{"leased source", [](const Failure& f) { return f.says("belongs to a lease"); }},
    Exemption{"unusable version", names_an_unusable_version},
    Exemption{"quota",
              [](const Failure& f) {
                return f.period.has_quotas && (f.says("quota") || f.is_unexplained_write_refusal());
              }},
    Exemption{"session lock", meets_the_lock_of_a_session},
    Exemption{"retention", is_beyond_retention},
    Exemption{"level",
              [](const Failure& f) {
                return f.lowered.level &&
                       (f.is(ErrorCode::kVersion) || f.says("this cluster does not know"));
              }},
    Exemption{"stored replies",
              [](const Failure& f) {
                return f.lowered.stored_replies &&
                       (f.is(ErrorCode::kTooOld) || f.hides_its_cause() ||
                        waits_behind_expired_ids(f) ||
                        f.says_any({"too old", "timed out before it was executed"}));
              }},
    Exemption{"requests of a loop",
              [](const Failure& f) {
                return f.lowered.requests_of_a_loop &&
                       (f.says(" requests in flight") || f.is_busy() ||
                        is_session_behind_a_full_loop(f));
              }},
    Exemption{"operations of a client",
              [](const Failure& f) {
                return f.lowered.operations_of_a_client && f.says("too many operations in flight");
              }},
    Exemption{"connections",
              [](const Failure& f) {
                return f.lowered.connections &&
                       (f.says_any({"connection limit", "ERR max number of"}) ||
                        f.is_refused_without_text() ||
                        (f.has_lost_its_connection() && !f.is(Api::kEtcd)));
              }},
    Exemption{"idle connection",
              [](const Failure& f) {
                return f.lowered.idle_time && f.is(Api::kHttp) && f.has_lost_its_connection();
              }},
    Exemption{"request memory",
              [](const Failure& f) {
                return f.lowered.request_memory &&
                       (f.says_any({"memory", "reads too much", "grpc-status 8"}) || f.is_busy() ||
                        f.has_lost_its_connection());
              }},
    Exemption{"unread replies",
              [](const Failure& f) {
                return f.lowered.unread_replies && f.says("too many unread responses");
              }},
    Exemption{"transaction size",
              [](const Failure& f) {
                return f.lowered.transaction_bytes &&
                       f.says_any({"names of keys included", "takes values of at most",
                                   "its result was too large"});
              }},
    Exemption{"ephemeral memory",
              [](const Failure& f) {
                return f.lowered.ephemeral_memory &&
                       (f.says("memory for ephemeral data is full") ||
                        (f.says("InvalidInput") && f.request.request == "/Locker/TryLock"));
              }},
    Exemption{"kept events",
              [](const Failure& f) { return f.lowered.kept_events && f.says("compacted: "); }},
    Exemption{"deadline", is_timeout_under_load}};

std::string describe(const Failure& failure) {
  constexpr std::array kApis{"native", "Redis", "etcd", "HTTP"};
  constexpr size_t kRequestBytesMax = 120;
  const FailedRequest& request = failure.request;
  // The description of an operation ends with its outcome, which follows here in full.
  std::string asked = request.request.substr(0, request.request.find(" -> "));
  if (asked.size() > kRequestBytesMax) asked.replace(kRequestBytesMax, std::string::npos, "...");
  return fmt::format("{} request at {:.3f}s, beside {} open operations: {} -> after {} ms {}: {}",
                     kApis.at(static_cast<size_t>(request.api)),
                     static_cast<double>(request.began.nanos()) / 1e9, failure.load(), asked,
                     failure.lasted().millis(), name_of(request.error.code), request.error.text);
}

}  // namespace

std::optional<std::string_view> limit_behind(const FailedRequest& request, const History& history,
                                             const HealthyPeriod& period) {
  const Failure failure{request, history, period};
  for (const Exemption& exemption : kExemptions)
    if (exemption.explains(failure)) return exemption.limit;
  return std::nullopt;
}

Judgement check_availability(const History& history, const HealthyPeriod& period) {
  constexpr size_t kReportedMax = 10;
  Judgement result;
  size_t violations = 0;
  for (const FailedRequest& request : history.failed_requests()) {
    if (!period.covers(request.began, request.ended)) continue;
    if (limit_behind(request, history, period))
      ++result.checked;
    else if (++violations <= kReportedMax)
      result.text += (violations == 1 ? "a healthy cluster fails a " : "\n  and a ") +
                     describe({request, history, period});
  }
  if (violations == 0) return result;
  if (violations > kReportedMax)
    result.text += fmt::format("\n  and {} more", violations - kReportedMax);
  result.finding = Finding::kViolation;
  result.kind = "availability";
  return result;
}

}  // namespace kahuna::sim
