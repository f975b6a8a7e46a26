#include "kahuna/gateway/redis/types/types.h"

#include "kahuna/gateway/redis/types/arguments.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis {

Result<Reply> with_refusal_as_reply(Result<Reply> reply) {
  if (reply || !types::is_refusal(reply.error())) return reply;
  return Reply::error(std::move(reply.error().text));
}

std::vector<Command> collection_commands() {
  using namespace types;
  std::vector<Command> commands;
  for (const auto rows :
       {common_rows(), hash_rows(), list_rows(), set_rows(), sorted_set_rows(), range_rows(),
        algebra_rows(), sort_rows(), field_expiry_rows(), hyperloglog_rows()}) {
    for (const Row& row : rows) {
      const auto run = [run_row = row.run](Args args, Database& db) {
        return with_refusal_as_reply(run_row(args, db));
      };
      commands.push_back({.name = row.name,
                          .arity = row.arity,
                          .keys = row.keys,
                          .writes = row.effect == Effect::kWrites,
                          .run = run,
                          .runs_at_leader = true,
                          .timeout_at = row.timeout_at,
                          .needs = row.needs});
    }
  }
  return commands;
}

std::optional<int64_t> blocking_timeout_ms(std::string_view text) {
  const Result<int64_t> ms = types::parse_timeout_ms(text);
  return ms ? std::optional(*ms) : std::nullopt;
}

}  // namespace kahuna::gateway::redis
