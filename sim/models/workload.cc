#include "sim/models/workload.h"

#include <array>
#include <utility>

#include "runtime/probe.h"
#include "runtime/timer.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

struct ModelSubject {
  std::string_view name;
  void (*test)(ModelTest&);
};
// The last one runs only after healing.
constexpr std::array kModelSubjects{ModelSubject{"keys", test_keys},
                                    ModelSubject{"leases", test_leases},
                                    ModelSubject{"limits", test_limits},
                                    ModelSubject{"locks", test_locks},
                                    ModelSubject{"order", test_order},
                                    ModelSubject{"queue", test_queue},
                                    ModelSubject{"scripts", test_scripts},
                                    ModelSubject{"skew", test_skew},
                                    ModelSubject{"transactions", test_transactions},
                                    ModelSubject{"undo", test_undo},
                                    ModelSubject{"watches", test_watches},
                                    ModelSubject{"import", test_import},
                                    ModelSubject{"transaction locks", test_transaction_locks},
                                    ModelSubject{"due keys", test_due_keys},
                                    ModelSubject{"sequences", test_sequences},
                                    ModelSubject{"old events", test_old_events}};

constexpr Duration kModelPause = Duration::seconds(2);       // between tests, for each client host
constexpr Duration kHealedTestsMax = Duration::seconds(45);  // below the timeout of the last reads
constexpr int kRepeatsOfADelay = 3;
constexpr uint64_t kSplittingTestsMax = 2;  // of a client host

// kRead is a test; it ends when its first replies have matched. kExists records a mismatch in its note.
class ModelsGenerator final : public Generator {
 public:
  ModelsGenerator(Issuer& issuer, const Family* family)
      : Generator(issuer, family), fibers_(*issuer.host().clock, *issuer.host().scheduler) {}

  void issue(uint64_t arrival) override {
    if (fibers_.live() > 0 || issuer_.state().now() < next_test_) return;
    const ModelSubject& subject =
        kModelSubjects.at(issuer_.draws().below(kModelSubjects.size() - 1));
    open_ = issuer_.begin(operation("models", arrival, Function::kRead));
    ModelTest::Setup setup = setup_of(issuer_.fresh_value(arrival), issuer_.draws());
    setup.may_split = tests_++ < kSplittingTestsMax;
    setup.on_progress = [this] { end_open(true); };
    fibers_.spawn("model test", [this, &subject, setup = std::move(setup)](Suspend s) {
      ModelTest test(s, setup);
      subject.test(test);
      if (test.outcome() == ModelTest::Outcome::kMismatch) record_mismatch(subject, test);
      if (test.going()) SOMETIMES(sim_model_test_ends_under_faults);
      end_open(false);
      const auto hosts = static_cast<int64_t>(issuer_.state().workload.clients);
      next_test_ = issuer_.state().now();
      if (!issuer_.state().workload.is_directed) next_test_ = next_test_ + kModelPause * hosts;
    });
  }

  void stop() override {
    fibers_.cancel_all();
    end_open(false);
  }

  // Other checks decide whether the cluster serves, so this read always succeeds.
  void read(std::string_view, Issuer::Done done) override {
    open_ = issuer_.begin(operation("models", kNoArrival, Function::kRead));
    done_ = std::move(done);
    running_ = kModelSubjects.size();
    for (const ModelSubject& subject : kModelSubjects)
      fibers_.spawn("model test", [this, &subject](Suspend s) {
        test_when_healed(s, subject);
        if (--running_ == 0) finish_at(issuer_.host().clock->now());
      });
    finish_at(issuer_.host().clock->now() + kHealedTestsMax);
  }

 private:
  ModelTest::Setup setup_of(ValueId serial, RandomStream random) {
    const client::Options& shared = issuer_.client_options();
    return {.host = &issuer_.host(),
            .state = &issuer_.state(),
            .options = {.endpoints = issuer_.client().known_nodes(),
                        .timeout = std::max(shared.timeout, Duration::seconds(10)),
                        .attempt_timeout = shared.attempt_timeout,
                        .tls = shared.tls,
                        .credentials = shared.credentials},
            .serial = static_cast<uint64_t>(serial),
            .random = random};
  }

  // Even a healed cluster has slow messages and new leaders. A bug delays the same call each time.
  void test_when_healed(Suspend s, const ModelSubject& subject) {
    const auto place = static_cast<uint64_t>(&subject - kModelSubjects.data());
    std::string suspected;
    for (int repeat = 1; repeat <= kRepeatsOfADelay; ++repeat) {
      ModelTest::Setup setup =
          setup_of(issuer_.fresh_value(tests_++), issuer_.host().random("models", place));
      setup.is_healed = setup.may_split = true;
      ModelTest test(s, std::move(setup));
      subject.test(test);
      if (test.going()) SOMETIMES(sim_model_test_ends_when_healed);
      if (test.outcome() == ModelTest::Outcome::kMismatch) return record_mismatch(subject, test);
      if (test.outcome() != ModelTest::Outcome::kSuspect) return;
      if (repeat > 1 && test.expectation() != suspected) return;
      suspected = test.expectation();
      if (repeat == kRepeatsOfADelay) return record_mismatch(subject, test);
      SOMETIMES(sim_model_test_is_repeated);
      s.sleep_until(issuer_.host().clock->now() + Duration::seconds(1));
    }
  }

  void finish_at(Time time) {
    timer_.start_at(time, [this] {
      fibers_.cancel_all();
      end_open(true);
    });
  }

  void end_open(bool has_matched) {
    const auto number = std::exchange(open_, std::nullopt);
    if (!number) return;
    Issuer::Done done = std::exchange(done_, {});
    if (has_matched) return issuer_.end(*number, Reply{.done = true}, done);
    issuer_.give_up(*number, {ErrorCode::kUnavailable, "the test was abandoned"}, done);
  }

  void record_mismatch(const ModelSubject& subject, const ModelTest& test) {
    const OperationNumber number =
        issuer_.begin(operation("models", kNoArrival, Function::kExists));
    issuer_.state().history.set_note(number, fmt::format("{}: {}", subject.name, test.report()));
    issuer_.end(number, Reply());
  }

  std::optional<OperationNumber> open_;
  Issuer::Done done_;
  Time next_test_;
  Timer timer_{*issuer_.host().clock};
  uint64_t tests_ = 0;
  size_t running_ = 0;
  Fibers fibers_;  // the last member, since its fibers use the others
};

Judgement check_models(const History& history, const Family* family) {
  Judgement result;
  for (OperationNumber number = 0; number < history.operations().size(); ++number) {
    const Operation& op = history.operations()[number];
    if (op.family != family) continue;
    ++result.checked;
    if (op.function == Function::kExists)
      return {Finding::kViolation, "model", std::string(history.note(number))};
  }
  return result;
}

}  // namespace

const Family* models_family() {
  static const FamilyOf<ModelsGenerator> family(
      {.name = "models",
       .functions = {{"model-test", Function::kRead}, {"model-mismatch", Function::kExists}},
       .work = Function::kRead,
       .keeps_versions = true},
      {{0, 70}, {20, 30}}, check_models);
  return &family;
}

}  // namespace kahuna::sim
