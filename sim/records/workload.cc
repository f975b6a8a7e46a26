#include "sim/records/workload.h"

#include "runtime/timer.h"
#include "sim/records/burst.h"
#include "sim/records/checker.h"
#include "sim/workloads/arrivals.h"

namespace kahuna::sim::records {
namespace {

class RecordsGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    if (!burst_) begin_burst(arrival, issuer_.draws()).start_calls(transcript());
  }

  // The first read after healing audits all rounds. Each read then gets its key.
  void read(std::string_view key, Issuer::Done done) override {
    constexpr Duration kAuditTimeout = Duration::seconds(45);  // below that of the last reads
    Callback<void()> get = [this, key = std::string(key), done = std::move(done)]() mutable {
      Operation op = operation(key, kNoArrival, Function::kWrite);
      op.writes = false;
      const auto to_reply = [](const auto& found) { return Reply{.done = found.exists}; };
      issuer_.client().exists(key, {}, record(issuer_.begin(op), to_reply, std::move(done)));
    };
    if (has_audited_ && !burst_) return get();
    after_burst_.push_back(std::move(get));
    if (std::exchange(has_audited_, true)) return;
    end_burst_after(kAuditTimeout);
    begin_burst(kNoArrival, issuer_.host().random("records", 0)).start_last_audits(transcript());
  }

  void release_client() override { end_burst(); }
  void stop() override { end_burst(); }

 private:
  Transcript& transcript() const { return *issuer_.state().history.records_transcript(); }

  Burst& begin_burst(uint64_t arrival, RandomStream random) {
    return burst_.emplace(issuer_, arrival, random, [this] { end_burst_after({}); });
  }

  void end_burst_after(Duration delay) {
    timer_.start_at(issuer_.host().clock->now() + delay, [this] {
      end_burst();
      for (Callback<void()>& each : std::exchange(after_burst_, {})) each();
    });
  }

  void end_burst() {
    if (burst_) burst_->stop();
    burst_.reset();
  }

  std::optional<Burst> burst_;
  std::vector<Callback<void()>> after_burst_;
  bool has_audited_ = false;
  Timer timer_{*issuer_.host().clock};
};

Judgement check_records(const History& history, const Family* family) {
  Judgement all;
  if (!history.records_transcript()) return all;
  for (const Round& round : history.records_transcript()->rounds) {
    Judgement result = check_round(round);
    if (result.finding == Finding::kViolation) return result;
    if (result.finding == Finding::kUndecided) all.finding = Finding::kUndecided;
    all.checked += result.checked;
    all.undecided += result.undecided;
  }
  for (const Operation& op : history.operations())
    if (op.family == family && op.function == http::kViolation)
      return {Finding::kViolation, "record", history.text(op.key)};
  return all;
}

}  // namespace

const Family* family() {
  static const FamilyOf<RecordsGenerator> family(
      {.name = "records",
       .functions = {{"record-write", Function::kWrite, true},
                     {"record-read", Function::kWrite},
                     {"record-overdue", http::kOverdue},
                     {"record-violation", http::kViolation}}},
      {{0, 55}, {60, 45}}, check_records);
  return &family;
}

void prepare(const Spec& spec, WorkloadState& state) {
  constexpr uint64_t kBurstsMax = 2;        // a second; each has about 25 calls
  constexpr uint64_t kValueBytes = 16'000;  // a transaction may copy several lists
  Workload& workload = state.workload;
  // A run that has drawn no arrivals stays idle, unless this is its only workload.
  if (workload.rate == 0 && workload.total() > workload.share_of(family()))
    workload.share_of(family()) = 0;
  if (!limit_arrivals(workload, family(), kBurstsMax, spec)) return;
  workload.request_bytes_min = std::max(workload.request_bytes_min, kValueBytes);
  workload.opens_all_ports = true;
  state.history.attach(std::make_shared<Transcript>());
}

}  // namespace kahuna::sim::records
