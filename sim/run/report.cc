// The data of the page, as JSON.
#include "sim/run/report.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "kahuna/text/writer.h"
#include "sim/run/witnesses.h"

namespace kahuna::sim {
namespace {

constexpr size_t kOperationsMax = 12'000, kMessagesMax = 25'000, kFaultsMax = 6'000,
                 kRolesMax = 20'000, kCallsMax = 4'000, kTextMax = 300;
constexpr Duration kNear = Duration::seconds(2);

const char* name_of_message(raft::MessageKind kind) {
  switch (kind) {
    case raft::MessageKind::kAppend: return "append";
    case raft::MessageKind::kAppendReply: return "append reply";
    case raft::MessageKind::kHeartbeat: return "heartbeat";
    case raft::MessageKind::kHeartbeatReply: return "heartbeat reply";
    case raft::MessageKind::kPreVote: return "pre-vote";
    case raft::MessageKind::kPreVoteReply: return "pre-vote reply";
    case raft::MessageKind::kVote: return "vote";
    case raft::MessageKind::kVoteReply: return "vote reply";
    default: return "message";
  }
}
bool is_heartbeat(raft::MessageKind kind) {
  return kind == raft::MessageKind::kHeartbeat || kind == raft::MessageKind::kHeartbeatReply;
}

// "in group 7", "partition 2", in the text of a violation; 1 when it names none.
uint64_t group_of(const RunReport& report) {
  for (std::string_view word : {"in group ", "partition "}) {
    size_t at = report.reason.find(word);
    if (at != std::string::npos)
      return std::strtoull(report.reason.c_str() + at + word.size(), nullptr, 10);
  }
  return 1;
}

// "… for 250ms …", in what was done.
Duration length_of(std::string_view text) {
  size_t at = text.rfind(" for ");
  if (at == text.npos) return {};
  std::string_view rest = text.substr(at + 5);
  // "14.2 s" and "3.1 ms" in the faults of an application.
  if (const size_t blank = rest.find_first_not_of("0123456789."); blank < rest.size() && rest[blank] == ' ')
    return Duration::nanos(int64_t(std::strtod(rest.data(), nullptr) * (rest[blank + 1] == 's' ? 1e9 : 1e6)));
  auto length = parse_duration(rest.substr(0, rest.find_first_of(", ")));
  return length ? *length : Duration();
}

class ReportPage {
 public:
  ReportPage(const RunOptions& run, const RunReport& report, const std::optional<Selection>& needed)
      : run_(run), report_(report), needed_(needed) {
    if (report.verdict == Verdict::kFail)
      witnesses_ = witnesses_in(report.reason + "\n" + report.details, report.history);
    end_ = report.simulated.nanos();
    // Where to look first: at the end of a run that a violation stopped, or at the witness.
    from_ = to_ = end_;
    if (report.verdict != Verdict::kFail) from_ = 0;
    if (!witnesses_.empty()) to_ = 0;
    for (OperationNumber number : witnesses_) {
      const Operation& operation = report.history.operations()[number];
      from_ = std::min(from_, operation.invoked_at.nanos());
      to_ = std::max(to_, operation.completed ? operation.completed_at.nanos() : end_);
    }
    if (report.verdict == Verdict::kFail) from_ = std::max<int64_t>(from_ - kNear.nanos(), 0);
    to_ = std::min(to_ + kNear.nanos(), end_);
    if (!report.recording.calls.empty()) from_ = report.faults_from.nanos();
  }

  std::string data(std::string_view replay) {
    text::Object out;
    out.text("verdict", name_of(report_.verdict)).text("reason", report_.reason);
    out.text("details", cut(report_.details, 20'000)).text("line", report_.last_line(run_.seed));
    out.text("replay", replay).text("spec", report_.spec).text("plan", report_.plan);
    out.text("scenario", run_.scenario).number("end", end_);
    out.number("faultsFrom", report_.faults_from.nanos());
    out.number("healedFrom", report_.healed_from.nanos()).number("from", from_).number("to", to_);
    out.number("group", group_of(report_)).number("judge", judge());
    out.text("work", to_string(report_.work)).values("nodes", report_.recording.nodes);
    out.raw("roles", roles()).raw("processes", processes()).raw("faults", faults());
    out.truth("marked", needed_.has_value());
    out.raw("steps", list(report_.recording.steps, [](const Recording::Step& step) {
              return text::tuple_of(step.at.nanos(), step.text);
            }));
    out.raw("messages", messages()).raw("ops", operations()).raw("checkpoints", checkpoints());
    out.values("machines", report_.recording.machines).raw("calls", calls());
    // Inside a script element: no "</".
    std::string data;
    for (const char& c : out.take()) data += c == '<' ? "\\u003c" : std::string_view(&c, 1);
    return data;
  }

 private:
  static std::string cut(const std::string& text, size_t max) {
    return text.size() <= max ? text : text.substr(0, max) + "…";
  }
  template <class Items, class Write>
  static std::string list(const Items& items, Write write) {
    std::vector<std::string> kept;
    for (const auto& item : items)
      if (std::string text = write(item); !text.empty()) kept.push_back(std::move(text));
    return text::list_of(kept);
  }
  bool near(int64_t at) const { return at >= from_ && at <= to_; }

  // The host whose operations no arrival names.
  int64_t judge() const {
    int64_t last = -1, last_client = -1;
    for (const Operation& operation : report_.history.operations()) {
      last = std::max<int64_t>(last, operation.host);
      if (operation.arrival != kNoArrival) last_client = std::max<int64_t>(last_client, operation.host);
    }
    return last > last_client ? last : -1;
  }

  std::string roles() const {
    const auto& roles = report_.recording.roles;
    size_t step = roles.size() / kRolesMax + 1, i = 0;
    return list(roles, [&](const Recording::Role& role) -> std::string {
      if (i++ % step != 0 && role.role != raft::Role::kLeader) return {};
      int kind = role.role == raft::Role::kLeader ? 2 : role.role == raft::Role::kFollower ? 0 : 1;
      return text::tuple_of(role.at.nanos(), role.node, role.group, kind, role.term);
    });
  }

  std::string processes() const {
    return list(report_.recording.processes, [](const Recording::Process& process) {
      return text::tuple_of(process.at.nanos(), process.node, int(process.up));
    });
  }

  std::string faults() const {
    const std::vector<FaultRecord> all = report_.happened();
    size_t step = all.size() / kFaultsMax + 1, i = 0;
    return list(all, [&](const FaultRecord& fault) -> std::string {
      const bool is_needed = needed_ && needed_->has(fault.name, fault.number);
      if (i++ % step != 0 && !near(fault.at.nanos()) && !is_needed) return {};
      return text::tuple_of(fault.at.nanos(), length_of(fault.text).nanos(),
                            fault.name, fault.number, fault.text, int(is_needed));
    });
  }

  // All but heartbeats near the failure, the latest first; then a sample of the rest.
  std::string messages() const {
    const auto& sent = report_.recording.sent;
    std::vector<bool> kept(sent.size());
    size_t count = 0;
    for (size_t i = sent.size(); i-- > 0 && count < kMessagesMax * 2 / 3;)
      if (near(sent[i].at.nanos()) && !is_heartbeat(sent[i].kind)) kept[i] = true, ++count;
    size_t step = sent.size() / (kMessagesMax / 3) + 1;
    for (size_t i = 0; i < sent.size(); i += step) kept[i] = true;
    size_t i = 0;
    return list(sent, [&](const Recording::Sent& m) -> std::string {
      if (!kept[i++]) return {};
      std::string text =
          fmt::format("{}{} t{}{}{}", name_of_message(m.kind), m.rejected ? ", rejected" : "",
                      m.term, m.entries ? fmt::format(" {} entries", m.entries) : "",
                      m.index ? fmt::format(" to {}", m.index) : "");
      return text::tuple_of(m.at.nanos(), m.from, m.to, m.group, is_heartbeat(m.kind) ? 1 : 0, text);
    });
  }

  // Of the witness's keys and near the failure first; then a sample of the rest.
  std::string operations() const {
    const auto& operations = report_.history.operations();
    std::set<NameId> keys;
    for (OperationNumber number : witnesses_) keys.insert(operations[number].key);
    std::vector<bool> kept(operations.size());
    size_t count = 0;
    auto keep = [&](size_t i) {
      if (kept[i]) return;
      kept[i] = true;
      ++count;
    };
    for (OperationNumber number : witnesses_) keep(number);
    for (size_t i = operations.size(); i-- > 0 && count < kOperationsMax / 2;)
      if (keys.contains(operations[i].key)) keep(i);
    for (size_t i = operations.size(); i-- > 0 && count < kOperationsMax * 3 / 4;)
      if (near(operations[i].invoked_at.nanos())) keep(i);
    size_t step = operations.size() / (kOperationsMax / 4) + 1;
    for (size_t i = 0; i < operations.size(); i += step) keep(i);
    size_t i = 0;
    return list(operations, [&](const Operation& operation) -> std::string {
      size_t number = i++;
      if (!kept[number]) return {};
      int outcome = static_cast<int>(operation.completion);
      int64_t until = operation.completed ? operation.completed_at.nanos() : end_;
      auto text = report_.history.describe(static_cast<OperationNumber>(number));
      return text::tuple_of(operation.invoked_at.nanos(), until, operation.host, outcome,
                            witnesses_.contains(static_cast<OperationNumber>(number)) ? 1 : 0,
                            cut(text, kTextMax));
    });
  }

  // The last ones.
  std::string calls() const {
    size_t left = report_.recording.calls.size();
    return list(report_.recording.calls, [&](const Recording::Call& call) -> std::string {
      if (left-- > kCallsMax) return {};
      return text::tuple_of(call.from.nanos(), call.to.nanos(), call.machine, call.outcome,
                            call.text);
    });
  }

  std::string checkpoints() const {
    const auto& all = report_.checkpoints;
    size_t step = all.size() / 500 + 1, i = 0;
    return list(all, [&](const TraceCheckpoint& checkpoint) -> std::string {
      if (i++ % step != 0) return {};
      return text::tuple_of(checkpoint.number, to_string(checkpoint.hash));
    });
  }

  const RunOptions& run_;
  const RunReport& report_;
  const std::optional<Selection>& needed_;
  std::set<OperationNumber> witnesses_;
  int64_t end_ = 0, from_ = 0, to_ = 0;
};

}  // namespace

std::string report_page(const RunOptions& run, const RunReport& report, std::string_view replay,
                        const std::optional<Selection>& needed) {
  return page_around(fmt::format("kahuna sim, seed {}: {}", run.seed, name_of(report.verdict)),
                     ReportPage(run, report, needed).data(replay));
}

}  // namespace kahuna::sim
