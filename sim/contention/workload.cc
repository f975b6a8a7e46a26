#include "sim/contention/workload.h"

#include "kahuna/client/watch.h"
#include "runtime/timer.h"
#include "sim/contention/actor.h"
#include "sim/contention/checker.h"
#include "sim/workloads/arrivals.h"

namespace kahuna::sim::contention {
namespace {

// Runs one round at a time.
class ContentionGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    // A new cluster still elects and moves its leaders.
    constexpr Duration kFounding = Duration::seconds(3);
    Transcript& all = transcript();
    const Duration elapsed = issuer_.state().now() - Time();
    if (round_ || (all.is_healthy && elapsed < kFounding) ||
        all.requests > all.requests_per_second * elapsed.millis() / 1000)
      return;
    RandomStream& random = issuer_.draws();
    draw_round(random);
    std::vector<const RequestKind*> mix;
    for (const uint64_t count = random.between(1, 5); mix.size() < count;) {
      const RequestKind& kind = request_kinds()[random.below(request_kinds().size())];
      if (kind.takes_ephemeral_keys || !round_->is_ephemeral) mix.push_back(&kind);
    }
    const std::vector<const RequestKind*> slow = draw_slow_kinds(random.split("slow"));
    is_paced_ = round_->must_progress && !slow.empty();
    draw_length(random);
    const size_t others = round_->clients - slow.size();
    for (running_ = 0; running_ < round_->clients; ++running_)
      spawn(running_ < others ? *mix[running_ % mix.size()] : *slow[running_ - others], arrival,
            random.split("actor", running_));
    if (!round_->is_ephemeral && random.chance(1, 2)) watch(random.below(round_->accounts));
  }

  void read(std::string_view key, Issuer::Done done) override {
    for (Round& round : transcript().rounds)
      for (size_t account = 0; account < round.accounts; ++account)
        if (!round.is_ephemeral && round.key(account) == key)
          return read_account(round, account, std::move(done));
    Generator::read(key, std::move(done));
  }

  void release_client() override { end_round(); }
  // Without faults the open requests must still succeed.
  void stop() override {
    requests_max_ = 0;
    if (round_ && !round_->must_progress) end_round();
  }

 private:
  Transcript& transcript() const { return *issuer_.state().history.contention_transcript(); }

  void draw_round(RandomStream& random) {
    Transcript& all = transcript();
    round_ = &all.rounds.emplace_back("contended" + std::to_string(all.rounds.size()));
    round_->must_progress = all.is_healthy;
    round_->accounts = random.between(2, random.chance(2, 3) ? 3 : 10);
    round_->clients = random.between(3, random.chance(1, all.is_healthy ? 2 : 8) ? 32 : 8);
    round_->is_one_bucket = random.chance(1, 3);
    // A fault may lose ephemeral keys.
    round_->is_ephemeral = round_->is_one_bucket && all.is_healthy && random.chance(1, 3);
  }

  // Some rounds have up to four slow readers, and some have one slow writer.
  std::vector<const RequestKind*> draw_slow_kinds(RandomStream random) const {
    const uint64_t dice = random.below(round_->must_progress ? 4 : 12);
    if (round_->is_ephemeral || dice > 1) return {};
    if (dice == 0) return {&kSlowWriter};
    std::vector<const RequestKind*> readers(std::min(random.between(1, 4), round_->clients - 2));
    for (const RequestKind*& kind : readers)
      kind = random.chance(2, 3) ? &kSlowReader : &kSlowReadOnlyReader;
    return readers;
  }

  // Only a long round shows starvation.
  void draw_length(RandomStream& random) {
    constexpr size_t kRequestsMin = 300, kRequestsPerClient = 25;
    requests_max_ = round_->must_progress ? kRequestsMin : 4 * round_->clients;
    if (round_->must_progress && !is_paced_)
      requests_max_ = std::max(requests_max_, kRequestsPerClient * round_->clients);
    transcript().requests += requests_max_;
    next_stall_ = is_paced_ ? SIZE_MAX : random.below(3 * requests_max_);
  }

  // A slow writer must commit while the others go on.
  bool is_over() const {
    return round_->requests.size() >= requests_max_ && !(is_paced_ && is_writing_slowly_);
  }

  void spawn(const RequestKind& kind, uint64_t arrival, RandomStream random) {
    client::Options options = issuer_.client_options();
    options.endpoints = issuer_.client().known_nodes();
    options.ephemeral = round_->is_ephemeral;
    client::Client& native =
        *clients_.emplace_back(client::Client::create(issuer_.host(), options));
    fibers_.spawn("contention", [=, this, &kind, &native, number = running_](Suspend s) {
      Actor actor{s,    issuer_, *round_, native, http_,
                  kind, number,  arrival, random, [this] { return is_over(); }};
      if (kind.api == Api::kRedis) actor.redis = redis_.open(actor.random);
      &kind == &kSlowWriter ? write_slowly(actor) : repeat(actor);
      if (--running_ > 0) return;
      // The run does not wait for a client that pauses between its requests.
      if (!is_paced_ || requests_max_ > 0) {
        client::Client& open = round_->is_ephemeral ? issuer_.ephemeral_client() : issuer_.client();
        Actor auditor{s, issuer_, *round_, open, http_, kLastAudit, SIZE_MAX, arrival, random};
        (void)kLastAudit.send(auditor);
      }
      end_timer_.start_after({}, [this] { end_round(); });
    });
  }

  // A client leaves after an error, so a round ends soon under faults.
  void repeat(Actor& actor) {
    // At full speed, a round would end within the first slow body.
    constexpr int64_t kPacedRequestsPerSecond = 150;
    const Duration pace =
        Duration::seconds(static_cast<int64_t>(round_->clients)) / kPacedRequestsPerSecond;
    while (!is_over()) {
      const Time began = issuer_.host().clock->now();
      actor.stalls = round_->requests.size() == next_stall_;
      if (!actor.kind.send(actor)) return;
      if (is_paced_) actor.s.sleep_until(began + pace);
    }
  }

  // The others wait for each of its commits, so it makes only two.
  void write_slowly(Actor& actor) {
    is_writing_slowly_ = true;
    if (kSlowWriter.send(actor) && round_->requests.size() < requests_max_)
      (void)kSlowWriter.send(actor);
    is_writing_slowly_ = false;
  }

  void watch(size_t account) {
    const auto note = [&rows = round_->revisions.emplace_back("a watch", account).rows](
                          const std::vector<client::Event>& events, const std::string&) {
      for (const client::Event& event : events)
        rows.emplace_back(event.revision.value(), std::atoll(event.value.c_str()));
    };
    watch_.emplace(*clients_[0], round_->key(account), client::WatchOptions(), note,
                   [](const Error&) {});
  }

  void read_account(Round& round, size_t account, Issuer::Done done) {
    Request& request = begin_request(issuer_, round, kNoArrival, {"last get", {account}});
    auto note = [this, &request, account, done = std::move(done)](const auto& found) mutable {
      if (found) request.found[account] = number_in(*found);
      end_request(issuer_, request, found ? Result<>() : fail(found.error()), std::move(done));
    };
    issuer_.client().get(round.key(account), {}, std::move(note));
  }

  void end_round() {
    if (!round_) return;
    end_timer_.cancel();
    fibers_.cancel_all();
    http_.disconnect();
    is_writing_slowly_ = false;
    watch_.reset();
    clients_.clear();
    for (Request& request : std::exchange(round_, nullptr)->requests) {
      // The last gets belong to another host, and may begin while the audit reads the histories.
      const Operation& op = issuer_.state().history.operations()[request.operation];
      if (op.completion != Completion::kOpen || op.arrival == kNoArrival) continue;
      request.stalls = true;
      end_request(issuer_, request, fail(ErrorCode::kUnknown, "the client has gone"));
    }
  }

  Round* round_ = nullptr;
  size_t running_ = 0, requests_max_ = 0, next_stall_ = 0;
  bool is_paced_ = false, is_writing_slowly_ = false;
  std::vector<std::unique_ptr<client::Client>> clients_;
  std::optional<client::Watch> watch_;
  redis::Pool redis_{issuer_};
  http::Caller http_{issuer_, family_, /*is_grpc=*/true};
  Timer end_timer_{*issuer_.host().clock};
  // Last, since its fibers use the other members.
  Fibers fibers_{*issuer_.host().clock, *issuer_.host().scheduler};
};

Judgement check_rounds(const History& history, const Family* family) {
  Judgement all;
  if (!history.contention_transcript()) return all;
  for (const Round& round : history.contention_transcript()->rounds) {
    Judgement result = check_round(round);
    if (result.finding != Finding::kOk) return result;
    all.checked += result.checked;
  }
  for (const Operation& op : history.operations())
    if (op.family == family && op.function == http::kViolation)
      return {Finding::kViolation, "contention", history.text(op.key)};
  return all;
}

}  // namespace

const Family* family() {
  static const FamilyOf<ContentionGenerator> family(
      {.name = "contention",
       .functions = {{"contended-write", Function::kWrite, true},
                     {"contended-read", Function::kWrite},
                     {"contended-exists", Function::kRead},
                     {"contended-violation", http::kViolation}}},
      {{0, 65}, {60, 35}}, check_rounds);
  return &family;
}

void prepare(const Spec& spec, WorkloadState& state, bool is_healthy) {
  constexpr uint64_t kArrivalsMax = 2, kValueBytes = 16'000;
  Workload& workload = state.workload;
  const bool is_alone = workload.total() == workload.share_of(family());
  if (workload.rate == 0 && !is_alone) workload.share_of(family()) = 0;
  if (!limit_arrivals(workload, family(), kArrivalsMax, spec)) return;
  workload.request_bytes_min = std::max(workload.request_bytes_min, kValueBytes);
  workload.opens_all_ports = true;
  state.history.attach(std::make_shared<Transcript>(
      is_healthy, is_alone || is_healthy || workload.is_directed ? 30 : 4));
}

}  // namespace kahuna::sim::contention
