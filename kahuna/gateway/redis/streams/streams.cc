#include "kahuna/gateway/redis/streams/streams.h"

#include "kahuna/gateway/redis/streams/reads.h"
#include "kahuna/gateway/redis/types/rows.h"
#include "kahuna/gateway/redis/types/types.h"

namespace kahuna::gateway::redis::streams {
namespace {

Args keys_of_read(Args args) {
  const Result<Read> read = parse_read(args);
  return read ? read->keys : Args();
}

}  // namespace

std::vector<Command> stream_commands(const std::function<Now()>& now) {
  using enum types::Effect;
  const auto row = [&now](std::string_view name, int arity, types::Effect effect,
                          Result<Reply> (*run)(Args, Database&, Now), Keys keys = types::kOneKey) {
    const auto run_now = [run, now](Args args, Database& db) {
      return with_refusal_as_reply(run(args, db, now()));
    };
    return Command{.name = name,
                   .arity = arity,
                   .keys = keys,
                   .writes = effect == kWrites,
                   .run = run_now,
                   .runs_at_leader = true,
                   .timeout_at = run == xread ? kTimeoutInOption : 0};
  };
  constexpr Keys kAfterSubcommand{2, 2}, kAfterOptions{.first = 2, .find = keys_of_read};
  return {
      row("xadd", -5, kWrites, xadd),
      row("xtrim", -4, kWrites, xtrim),
      row("xdel", -3, kWrites, xdel),
      row("xdelex", -5, kWrites, xdelex),
      row("xackdel", -6, kWrites, xackdel),
      row("xsetid", -3, kWrites, xsetid),
      row("xlen", 2, kReads, xlen),
      row("xrange", -4, kReads, xrange),
      row("xrevrange", -4, kReads, xrange),
      row("xread", -4, kReads, xread, kAfterOptions),
      row("xreadgroup", -7, kWrites, xread, kAfterOptions),
      row("xack", -4, kWrites, xack),
      row("xpending", -3, kReads, xpending),
      row("xclaim", -6, kWrites, xclaim),
      row("xautoclaim", -6, kWrites, xautoclaim),
      row("xgroup", -2, kWrites, xgroup, kAfterSubcommand),
      row("xinfo", -2, kReads, xinfo, kAfterSubcommand),
  };
}

}  // namespace kahuna::gateway::redis::streams
