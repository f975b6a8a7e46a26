#include "kahuna/main/loop_world.h"

#include <signal.h>

#include <utility>

#include "kahuna/cli/calls/job.h"
#include "kahuna/cli/output/exit_status.h"
#include "kahuna/console/output.h"
#include "net/supervisor.h"

namespace kahuna {
namespace {

class SupervisedJob final : public cli::Job {
 public:
  SupervisedJob(net::Loop& loop, const net::JobLink& link)
      : supervisor_(loop, link,
                    {.interrupted = [this](int number) { on_interrupted(number); },
                     .exited = [this](int status) { on_exited(status); },
                     .ended = [this](int status) { on_ended(status); }}) {}

  Result<> start(std::vector<std::string> command, std::vector<std::string> environment) override {
    return supervisor_.start(std::move(command), std::move(environment));
  }
  void terminate(Duration grace) override { supervisor_.terminate(grace); }
  void detach(int status) override { supervisor_.detach(status); }

 private:
  net::Supervisor supervisor_;
};

int supervise(const net::JobLink& link, Callback<int(cli::World&, cli::Job&)>& task) {
  auto loop = net::Loop::create({.io = net::IoBackend::kEpoll});
  if (!loop) {
    console::print_error("kahuna: {}\n", loop.error().text);
    return cli::kUnavailable;
  }
  LoopWorld world(std::move(*loop));
  SupervisedJob job(world.loop(), link);
  return console::finish(task(world, job));
}

}  // namespace

void LoopWorld::on_signal(Callback<void(int)> task) {
  signals_.reset();
  on_signal_ = std::move(task);
  if (!on_signal_) return;
  Result<std::unique_ptr<net::TerminationSignals>> signals = net::TerminationSignals::create(
      *loop_, [this](int number) { on_signal_(number); }, /*hangup=*/true);
  if (signals) signals_ = std::move(*signals);
}

Result<int> LoopWorld::run_job(Callback<int(World&, cli::Job&)> task) {
  console::flush();
  signals_.reset();
  const Result<net::JobOutcome> outcome =
      net::run_job([&task](const net::JobLink& link) { return supervise(link, task); });
  on_signal(std::move(on_signal_));
  if (!outcome) return fail(outcome.error());
  const int number = outcome->signal;
  if (on_signal_ && (number == SIGINT || number == SIGTERM || number == SIGHUP)) on_signal_(number);
  // A script stops at Ctrl-C only if its command dies from the signal.
  if (!on_signal_ && number == SIGINT && outcome->status == 128 + SIGINT) raise(SIGINT);
  return outcome->status;
}

}  // namespace kahuna
