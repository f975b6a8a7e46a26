#include "kahuna/gateway/redis/execution/pipeline.h"

#include <algorithm>
#include <span>
#include <utility>

#include "kahuna/gateway/redis/cluster/request.h"
#include "kahuna/gateway/redis/execution/pipeline_steps.h"
#include "kahuna/node/admission/fiber_permit.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// A transaction over several partitions takes as long as so many steps.
constexpr size_t kStepsMax = 4;
// PIP4. It names the queue and places its receipts. The key itself is neither read nor written.
constexpr std::string_view kCommonAnchor = "redis-pipelines";

using Batch = std::span<const Pipelined>;

void add_jobs(const Pipelined& command, Unit& unit) {
  for (const CountedPtr<Entry>& entry : command.commands()) {
    if (!is_job(*entry->command)) continue;
    unit.jobs.push_back(entry->job());
    unit.jobs.back().continues = true;
    if (entry->grants) unit.grants = entry->grants;
  }
  unit.jobs.back().continues = false;
}

Unit divisible_unit_of(Batch commands) {
  Unit unit{.is_divisible = true};
  unit.jobs.reserve(commands.size());
  for (const Pipelined& command : commands) add_jobs(command, unit);
  return unit;
}

class Run {
 public:
  Run(Suspend s, ServerContext& context, Batch batch) : s_(s), context_(context), batch_(batch) {}

  // Returns the number of commands that it has answered, at least one.
  size_t run() {
    std::vector<Step> steps = steps_of(context_, batch_, kStepsMax);
    const bool is_spread = std::any_of(steps.begin(), steps.end(), [](const Step& step) {
      return step.kind == Step::Kind::kTransaction && !step.partition;
    });
    const bool is_forced = steps.size() > 1 && FAULT_POINT(redis_pipelines_seem_to_conflict);
    if (is_spread || steps.size() > kStepsMax || is_forced) {
      const size_t answered =
          run_as_one((is_forced || prefers_common_queue(steps)) && may_leave_the_loop());
      if (answered > 0) return answered;
    }
    if (steps.back().end < batch_.size()) steps = steps_of(context_, batch_, SIZE_MAX);
    for (const Step& step : steps) {
      const Batch commands = batch_.subspan(step.begin, step.end - step.begin);
      if (!writes_) failure_.reset();
      if (failure_) {
        refuse(commands);
        continue;
      }
      switch (step.kind) {
        case Step::Kind::kReads: read(commands); break;
        case Step::Kind::kFastPath: send_request(commands); break;
        case Step::Kind::kSum: add(commands, step.sum); break;
        default: execute_step(commands);
      }
    }
    return batch_.size();
  }

 private:
  std::optional<Reply> reply_to(const Entry& entry, node::Response& response) {
    return read_response(*entry.command, entry.args(), response, context_.cluster);
  }

  // For keys of one partition, the common anchor would add a second one to the commit.
  bool prefers_common_queue(const std::vector<Step>& steps) const {
    return context_.pipeline_conflicts.are_frequent(context_.cluster.host.clock->now()) &&
           std::ranges::any_of(steps, [&](const Step& step) {
             return step.kind != Step::Kind::kMessages &&
                    (!step.partition || step.partition != steps.front().partition);
           });
  }

  // Only the loop's own queue gives each script its own time. A reader needs no queue.
  bool may_leave_the_loop() const {
    const auto has_script = [](const Pipelined& command) {
      return std::ranges::any_of(command.commands(), [](const auto& entry) {
        return entry->command->runs_at_leader && !entry->command->run;
      });
    };
    return writes_ && std::ranges::none_of(batch_, has_script);
  }

  // RC2. A client may send all its writes before it reads a reply, so only reads wait.
  void await_client(Batch commands) {
    constexpr Duration kPause = Duration::millis(10);
    while (commands.front().entry->is_client_behind() &&
           std::ranges::none_of(commands, &Pipelined::writes))
      s_.sleep_until(context_.cluster.host.clock->now() + kPause);
  }

  // Returns the number of commands that it has answered. 0: nothing was done.
  size_t run_as_one(bool in_common_queue) {
    if (in_common_queue) SOMETIMES(redis_pipeline_joins_the_common_queue);
    await_client(batch_);
    Unit unit = divisible_unit_of(batch_);
    unit.is_pipeline = true;
    Result<Replies> replies = submit(s_, context_, unit, in_common_queue ? kCommonAnchor : "");
    if (!replies && (is_own_fault(replies.error()) || is_too_much(replies.error()))) return 0;
    // The steps show which of the readers needs the partition that has failed.
    if (!replies && !writes_ && did_it_happen(replies.error().code) == Happened::kNo) return 0;
    return answer(batch_, unit, std::move(replies));
  }

  // The commands may succeed one by one.
  static bool is_too_much(const Error& error) {
    return error.code == ErrorCode::kOverloaded && !node::is_queue_timeout(error);
  }

  // Returns the number of commands that it has answered.
  size_t answer(Batch commands, const Unit& unit, Result<Replies> replies) {
    if (!replies) {
      for (const Pipelined& command : commands) command.entry->reply(reply_of(replies.error()));
      return commands.size();
    }
    const std::span<Reply> all(**replies);
    size_t answered = 0;
    for (size_t first = 0, last = 0; last < all.size(); ++last) {
      if (unit.jobs[last].continues) continue;
      const Pipelined& command = commands[answered++];
      const std::span<Reply> its = all.subspan(first, last + 1 - first);
      first = last + 1;
      if (command.block) its[0] = command.block->take_reply(its);
      command.entry->reply(s_, its[0]);
    }
    CHECK_GT(answered, 0U);
    return answered;
  }

  void execute_step(Batch commands) {
    while (!commands.empty()) {
      if (failure_) return refuse(commands);
      await_client(commands);
      const Unit unit = divisible_unit_of(commands);
      Result<Replies> replies = submit(s_, context_, unit);
      if (!replies && !is_own_fault(replies.error())) failure_ = replies.error();
      if (replies || failure_ || commands.size() == 1) {
        commands = commands.subspan(answer(commands, unit, std::move(replies)));
        continue;
      }
      // One of them is at fault, or they are too large together.
      const size_t half = commands.size() / 2;
      execute_step(commands.first(half));
      commands = commands.subspan(half);
    }
  }

  void read(Batch commands) {
    std::vector<Pipelined> left(commands.begin(), commands.end());
    while (!left.empty()) {
      await_client(left);
      Entries entries;
      entries.reserve(left.size());
      for (const Pipelined& each : left) entries.push_back(each.entry);
      Outcomes outcomes = await<Outcomes>(s_, [&](auto done) {
        read_round(context_.cluster, context_.seen, entries, std::move(done));
      });
      bool needs_transaction = false;
      const std::vector<Pipelined> reads = std::exchange(left, {});
      std::optional<Error> failure;
      for (size_t i = 0; i < reads.size(); ++i) {
        std::optional<Reply> reply;
        // A read behind one that needs a transaction would take effect too early.
        if (std::optional<node::Response>& response = outcomes[i];
            response && (!needs_transaction || !response->ok())) {
          if (!response->ok() && response->error.code != ErrorCode::kInvalid)
            failure = response->error;
          reply = reply_to(*reads[i].entry, *response);
          needs_transaction |= !reply;
        }
        reply ? reads[i].entry->reply(*reply) : left.push_back(reads[i]);
      }
      // A read does not fail for an earlier one of its step.
      if (needs_transaction) {
        const std::optional<Error> earlier = std::exchange(failure_, std::nullopt);
        execute_step(std::exchange(left, {}));
        if (!failure_) failure_ = earlier;
      }
      if (failure) failure_ = std::move(failure);
    }
  }

  void send_request(Batch one) {
    Entry& entry = *one.front().entry;
    node::Request request{.hides_versions = true, .inspects = entry.inspects};
    if (!make_request(entry.job(), request.command)) return execute_step(one);
    if (context_.event_setting.needs_events()) add_events(request.command);
    node::Response response = context_.cluster.call(s_, std::move(request));
    const std::optional<Reply> reply = reply_to(entry, response);
    if (!reply) return execute_step(one);
    if (!response.ok()) failure_ = response.error;
    entry.reply(*reply);
  }

  void add(Batch commands, int64_t sum) {
    // One request carries all commands, and each counts for the limit of the user.
    if (commands.size() > 1)
      node::FiberPermit(context_.cluster.service.admission())
          .acquire(s_, {.requests = static_cast<uint32_t>(commands.size() - 1)});
    node::Request request;
    encode_addition(commands.front().entry->key(), sum, request.command);
    if (context_.event_setting.needs_events()) add_events(request.command, commands.size());
    node::Response response = context_.cluster.call(s_, std::move(request));
    const std::optional<Reply> last = kFastIncr.decode({}, response);
    // The value there is no number, or too large a one.
    if (response.error.code == ErrorCode::kInvalid || (response.ok() && !last))
      return execute_step(commands);
    if (!response.ok()) failure_ = response.error;
    int64_t number = last ? last->number - sum : 0;
    for (const Pipelined& each : commands) {
      number += amount_added(each.entry->args()).value_or(0);
      each.entry->reply(last ? Reply::integer(number) : reply_of(response.error));
    }
  }

  void refuse(Batch commands) {
    const Error error(
        ErrorCode::kUnavailable,
        "a command ahead of it has failed, so this one was not begun: " + failure_->text);
    for (const Pipelined& each : commands) each.entry->reply(reply_of(error));
  }

  Suspend s_;
  ServerContext& context_;
  const Batch batch_;
  const bool writes_ = std::ranges::any_of(batch_, &Pipelined::writes);
  std::optional<Error> failure_;
};

}  // namespace

bool Pipelined::writes() const {
  return std::ranges::any_of(commands(), [](const auto& each) { return each->command->writes; });
}

bool is_job(const Command& command) {
  return command.run || command.runs_at_leader || command.run_in_scope == publish;
}

void run_pipeline(ServerContext& context, std::vector<Pipelined> batch) {
  context.cluster.spawn("redis pipeline", [&context, batch = std::move(batch)](Suspend s) {
    serve_client(s, *batch.back().entry);
    // Their connection has charged for the queued commands until now.
    const std::shared_ptr<MemoryCharge> charge = batch.back().entry->make_charge();
    for (const Pipelined& each : batch)
      if (each.block) charge->add(each.block->memory);
    for (Batch left = batch; !left.empty();) left = left.subspan(Run(s, context, left).run());
  });
}

}  // namespace kahuna::gateway::redis
