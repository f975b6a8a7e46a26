#include "kahuna/cli/verbs/lock_holder.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/job.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "runtime/timer.h"

namespace kahuna::cli {
namespace {

// A program gets SIGTERM when two tenths of the ttl are left, and SIGKILL when one tenth is. That
// last tenth allows for clocks that run at different rates.
constexpr int kTerminateAtPercent = 20, kKillAtPercent = 10;
// The next holder may run already when the cluster refuses a renewal.
constexpr Duration kGraceAfterRefusal = Duration::seconds(1);
// Processes that end this soon after the program delay the exit, and cause no message.
constexpr Duration kStragglersWait = Duration::millis(200);
constexpr Duration kReleaseAfterSignal = Duration::seconds(1);
constexpr Duration kCheckAfter = Duration::seconds(1);

class Holder {
 public:
  // `job`: null without a program.
  Holder(World& world, const ConnectOptions& connect, const LockPlan& plan, Job* job)
      : world_(world),
        clock_(*world.host().clock),
        connect_(connect),
        plan_(plan),
        job_(job),
        client_(make_client(world, connect)),
        lock_(world.host(), *client_, plan.name, plan.options,
              [this](const std::string& why) { on_lost(why); }) {}
  ~Holder() { clock_.cancel(timer_); }
  Holder(const Holder&) = delete;

  int run() {
    if (job_) {
      job_->on_interrupted = [this](int number) { on_interrupted(number); };
      job_->on_exited = [this](int status) { on_exited(status); };
      job_->on_ended = [this](int status) { on_ended(status); };
    } else {
      world_.on_signal([this](int number) { on_interrupted(number); });
    }
    lock_.take([this](Result<bool> taken) { on_taken(std::move(taken)); });
    if (!plan_.options.wait) check_.start_after(kCheckAfter, [this] { report_outage(); });
    while (!status_) world_.run();
    return *status_;
  }

 private:
  void end(int status) {
    if (!status_) status_ = status;
    world_.stop();
  }

  // A wait without limit outlasts every outage, also one that only the user can end.
  void report_outage() {
    client::show_lock(*client_, plan_.name, [this](const Result<client::LockInfo>& found) {
      if (found || has_waited_ || releasing_) return;
      console::print_error("kahuna: still waiting for the lock: {}\n", found.error().text);
    });
  }

  void on_taken(Result<bool> taken) {
    has_waited_ = true;
    check_.cancel();
    if (releasing_) return;
    if (!taken) return end(failed(taken.error(), connect_));
    if (!*taken) {
      if (connect_.json) print_json(Object().truth("taken", false));
      console::print_error(
          "kahuna: the lock is {}\n",
          lock_.holders().empty() ? "held; 'kahuna locks' shows its holders" : lock_.holders());
      return end(kNegative);
    }
    if (!job_) return print_grant();
    const Result<> started = job_->start(
        plan_.command, {fmt::format("KAHUNA_FENCING_TOKEN={}", lock_.token().value()),
                        "KAHUNA_LOCK=" + plan_.name, "KAHUNA_LOCK_OWNER=" + lock_.owner()});
    if (started) return;
    constexpr int kNotRunStatus = 126;  // the status that shells use
    console::print_error("kahuna: {}\n", started.error().text);
    release(kNotRunStatus, /*was_used=*/false);
  }

  // The lock stays until it expires.
  void print_grant() {
    if (connect_.json)
      print_json(Object()
                     .truth("taken", true)
                     .text_or_bytes("owner", lock_.owner())
                     .number("token", lock_.token().value()));
    else
      console::print("{} {}\n", console::listed(lock_.owner()), lock_.token().value());
    end(kSuccess);
  }

  void on_interrupted(int number) {
    if (!releasing_) release(128 + number, /*was_used=*/false);
    if (timer_ == 0)
      timer_ = clock_.call_at(clock_.now() + kReleaseAfterSignal, [this] { end(*releasing_); });
  }

  void on_exited(int status) {
    if (is_lost_) return;
    if (plan_.releases_on_exit) return on_ended(status);
    timer_ = clock_.call_at(clock_.now() + kStragglersWait, [this, status] {
      timer_ = 0;
      console::print_error(
          "kahuna: the program has left processes running; the lock is held until they end\n");
      job_->detach(status);
    });
  }

  void on_ended(int status) {
    if (releasing_) return;
    clock_.cancel(std::exchange(timer_, 0));
    // After a pause of this process, this event may come before the lock's own timer.
    if (!is_lost_ && clock_.now() >= lock_.safe_until())
      report_loss("the cluster has not confirmed it in time");
    is_lost_ ? end(status_after_loss(status)) : release(status, /*was_used=*/true);
  }

  void release(int status, bool was_used) {
    releasing_ = status;
    lock_.release([this, status, was_used](const Result<bool>& released) {
      if (!released)
        console::print_error("kahuna: the lock stays until it expires: {}\n",
                             released.error().text);
      // An unlock that arrives after the expiry says nothing about the time of the hold.
      if (!was_used || !released || *released || clock_.now() >= lock_.ends()) return end(status);
      report_loss("the lock expired or was released");
      end(status_after_loss(status));
    });
  }

  void on_lost(const std::string& why) {
    if (!job_) return;
    is_lost_ = true;
    clock_.cancel(std::exchange(timer_, 0));
    const Time now = clock_.now();
    Duration grace = lock_.ends() - plan_.options.ttl * kKillAtPercent / 100 - now;
    if (now < lock_.safe_until()) grace = std::min(grace, kGraceAfterRefusal);
    job_->terminate(grace);  // first, because the message may block
    console::print_error("kahuna: the lock is lost, and its program is stopped: {}\n", why);
  }

  void report_loss(std::string_view why) {
    is_lost_ = true;
    console::print_error("kahuna: the lock was lost while its program ran: {}\n", why);
  }
  static int status_after_loss(int status) { return status == 0 ? kUnavailable : status; }

  World& world_;
  Clock& clock_;
  const ConnectOptions& connect_;
  const LockPlan& plan_;
  Job* const job_;
  std::shared_ptr<client::Client> client_;
  client::Lock lock_;
  std::optional<int> releasing_, status_;  // exit statuses: planned, and final
  TimerId timer_ = 0;
  Timer check_{clock_};
  bool has_waited_ = false, is_lost_ = false;
};

}  // namespace

int hold_lock(World& world, const ConnectOptions& connect, LockPlan plan) {
  if (plan.command.empty()) return Holder(world, connect, plan, nullptr).run();
  plan.options.clock_error_percent = kTerminateAtPercent;
  const Result<int> status =
      world.run_job([&](World& own, Job& job) { return Holder(own, connect, plan, &job).run(); });
  if (status) return *status;
  if (status.error().code == ErrorCode::kClosed)
    console::print_error("kahuna: the lock is lost, and its program is stopped: {}\n",
                         status.error().text);
  else
    console::print_error("kahuna: {}\n", status.error().text);
  return kUnavailable;
}

}  // namespace kahuna::cli
