#include "sim/models/workload.h"

#include <array>
#include <utility>

#include "runtime/probe.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

struct ModelSubject {
  std::string_view name;
  void (*test)(ModelTest&);
};
// The last one runs only after healing.
constexpr std::array kModelSubjects{
    ModelSubject{"keys", test_keys},           ModelSubject{"leases", test_leases},
    ModelSubject{"locks", test_locks},         ModelSubject{"order", test_order},
    ModelSubject{"sequences", test_sequences}, ModelSubject{"transactions", test_transactions},
    ModelSubject{"watches", test_watches},     ModelSubject{"old events", test_old_events}};

constexpr Duration kModelPause = Duration::seconds(2);       // between tests, for each client host
constexpr Duration kHealedTestsMax = Duration::seconds(45);  // below the timeout of the last reads
constexpr int kRepeatsOfADelay = 3;
constexpr uint64_t kSplittingTestsMax = 2;  // of a client host

// kRead is a test; it ends when its first replies have matched. kExists records a mismatch in its note.
class ModelsPlayer final : public Player {
 public:
  explicit ModelsPlayer(Issuer& issuer)
      : issuer_(issuer), fibers_(*issuer.host().clock, *issuer.host().scheduler) {}
  ~ModelsPlayer() override { issuer_.host().clock->cancel(timer_); }

  void issue(uint64_t arrival) override {
    if (fibers_.live() > 0 || issuer_.state().now() < next_test_) return;
    const ModelSubject& subject =
        kModelSubjects.at(issuer_.draws().below(kModelSubjects.size() - 1));
    open_ = issuer_.begin(operation(Function::kRead, arrival));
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
      next_test_ = issuer_.state().now() + kModelPause * hosts;
    });
  }

  void stop() override {
    fibers_.cancel_all();
    end_open(false);
  }

  // Other checks decide whether the cluster serves, so this read always succeeds.
  void read(std::string_view, Issuer::Done done) override {
    open_ = issuer_.begin(operation(Function::kRead, kNoArrival));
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
  Operation operation(Function function, uint64_t arrival) {
    Operation op;
    op.family = models_family();
    op.arrival = arrival;
    op.function = function;
    op.key = issuer_.state().history.name("models");
    return op;
  }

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
    issuer_.host().clock->cancel(timer_);
    timer_ = issuer_.host().clock->call_at(time, [this] {
      timer_ = 0;
      fibers_.cancel_all();
      end_open(true);
    });
  }

  void end_open(bool has_matched) {
    const auto number = std::exchange(open_, std::nullopt);
    if (!number) return;
    Issuer::Done done = std::exchange(done_, {});
    if (has_matched) return issuer_.end(*number, Reply{.done = true}, done);
    issuer_.fail(*number, {ErrorCode::kUnavailable, "the test was abandoned"}, done);
  }

  void record_mismatch(const ModelSubject& subject, const ModelTest& test) {
    const OperationNumber number = issuer_.begin(operation(Function::kExists, kNoArrival));
    issuer_.state().history.set_note(number, fmt::format("{}: {}", subject.name, test.report()));
    Issuer::Done none;
    issuer_.end(number, Reply(), none);
  }

  Issuer& issuer_;
  std::optional<OperationNumber> open_;
  Issuer::Done done_;
  Time next_test_;
  TimerId timer_ = 0;
  uint64_t tests_ = 0;
  size_t running_ = 0;
  Fibers fibers_;  // the last member, since its fibers use the others
};

class Models final : public Family {
 public:
  std::string_view name() const override { return "models"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 70}, {20, 30}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<ModelsPlayer>(issuer);
  }
  bool is_work(const Operation& operation) const override {
    return operation.function == Function::kRead;
  }
  std::string_view function_of(const Operation& operation) const override {
    return operation.function == Function::kRead ? "model-test" : "model-mismatch";
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    if (name != "model-test" && name != "model-mismatch") return false;
    operation = Operation();
    operation.function = name == "model-test" ? Function::kRead : Function::kExists;
    return true;
  }

  Judgement judge(const History& history) const override {
    Judgement judgement;
    for (OperationNumber number = 0; number < history.operations().size(); ++number) {
      const Operation& op = history.operations()[number];
      if (op.family != this) continue;
      ++judgement.checked;
      if (op.function == Function::kExists)
        return {.finding = Finding::kViolation,
                .kind = "model",
                .text = std::string(history.note(number))};
    }
    return judgement;
  }
};

}  // namespace

const Family* models_family() {
  static const Models family;
  return &family;
}

}  // namespace kahuna::sim
