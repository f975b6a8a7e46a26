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
    // A preset makes about one call for each arrival.
    constexpr uint64_t kArrivalsOfABurst = 20;
    if (burst_ || (family_ != family() && arrivals_++ % kArrivalsOfABurst != 0)) return;
    begin_burst(arrival, issuer_.draws()).start_calls(transcript());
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
    if (transcript().is_audited && !burst_) return get();
    after_burst_.push_back(std::move(get));
    if (std::exchange(transcript().is_audited, true)) return;
    end_burst_after(kAuditTimeout);
    begin_burst(kNoArrival, issuer_.host().random("records", 0)).start_last_audits(transcript());
  }

  void release_client() override { end_burst(); }
  void stop() override { end_burst(); }

 private:
  Transcript& transcript() const { return *issuer_.state().history.records_transcript(); }

  Burst& begin_burst(uint64_t arrival, RandomStream random) {
    return burst_.emplace(issuer_, family_, arrival, random, [this] { end_burst_after({}); });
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
  uint64_t arrivals_ = 0;
  Timer timer_{*issuer_.host().clock};
};

Judgement check_records(const History& history, const Family* family) {
  Judgement all;
  if (!history.records_transcript()) return all;
  for (const Round& round : history.records_transcript()->rounds) {
    Judgement result = check_round(round, history.records_transcript()->losses);
    if (result.finding == Finding::kViolation) return result;
    if (result.finding == Finding::kUndecided) {
      all.finding = Finding::kUndecided;
      all.text = "the keys of " + round.prefix();
    }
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

std::span<const Family* const> presets() {
  using enum Function;
  // No run writes the `stored` lines. History files of 0.5.0 have them, and `kahuna check` reads those.
  const auto preset = [](const std::string& name, Family::Shares shares,
                         std::vector<Family::NamedFunction> stored) {
    stored.insert(stored.end(), {{name + "-write", kWrite, true}, {name + "-read", kWrite}});
    return FamilyOf<RecordsGenerator>({.name = name, .functions = std::move(stored)},
                                      std::move(shares),
                                      [](const History&, const Family*) { return Judgement(); });
  };
  static const auto ephemerals = preset("ephemerals", {{0, 70}, {10, 15}, {60, 15}},
                                        {{"put-ephemeral", kExists, true},
                                         {"delete-ephemeral", kDelete, true},
                                         {"get-ephemeral", kRead}});
  static const auto expiry =
      preset("expiry", {{0, 60}, {10, 20}, {60, 15}, {400, 5}},
             {{"lend", kDelete, true}, {"extend", kExists, true}, {"find", kRead}});
  static const auto leases = preset("leases", {{0, 70}, {10, 20}, {60, 10}},
                                    {{"put-under-lease", kRead, true},
                                     {"revoke", kDelete, true},
                                     {"lease", kExists, true},
                                     {"see", kRead}});
  static const auto sequences = preset("sequences", {{0, 70}, {10, 15}, {60, 15}},
                                       {{"next", kRead, true}, {"create", kDelete, true}});
  static const std::array<const Family*, 4> all{&ephemerals, &expiry, &leases, &sequences};
  return all;
}

static bool is_drawn(const Workload& workload) {
  const auto has_share = [&](const Family* each) {
    return workload.shares[std::ranges::find(families(), each) - families().begin()] > 0;
  };
  return has_share(family()) || std::ranges::any_of(presets(), has_share);
}

void prepare(const Spec& spec, WorkloadState& state) {
  constexpr uint64_t kBurstsMax = 2;        // a second; each has about 25 calls
  constexpr uint64_t kValueBytes = 16'000;  // a transaction may copy several lists
  Workload& workload = state.workload;
  // A run that has drawn no arrivals stays idle, unless this is its only workload.
  if (workload.rate == 0 && workload.total() > workload.share_of(family()))
    workload.share_of(family()) = 0;
  if (limit_arrivals(workload, family(), kBurstsMax, spec))
    workload.request_bytes_min = std::max(workload.request_bytes_min, kValueBytes);
  if (!is_drawn(workload)) return;
  workload.opens_all_ports = true;
  state.history.attach(std::make_shared<Transcript>());
}

}  // namespace kahuna::sim::records
