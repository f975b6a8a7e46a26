#include "kahuna/gateway/redis/cluster/unit.h"

#include <algorithm>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/packing.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/txn/limits.h"

namespace kahuna::gateway::redis {
namespace {

// Added to the database of a packed job.
constexpr uint64_t kNoTouch = 256;

}  // namespace

std::string first_key(const Unit& unit) {
  std::string first;
  for (const Job& job : unit.jobs) {
    each_key(*job.command, job.args, [&](std::string_view key) {
      if (first.empty()) first = partition::database_key(job.database, key);
    });
    if (!first.empty()) break;
  }
  return first;
}

bool writes(const Unit& unit) {
  return std::ranges::any_of(unit.jobs, [](const Job& job) { return job.command->writes; });
}

bool inspects(const Unit& unit) {
  return std::ranges::all_of(unit.jobs, &Job::inspects);
}

std::vector<std::string> written_keys(const Unit& unit) {
  std::vector<std::string> keys;
  for (const Job& job : unit.jobs)
    if (job.command->writes)
      each_key(*job.command, job.args, [&](std::string_view key) {
        if (keys.size() < txn::kEntryKeysMax)
          keys.push_back(partition::database_key(job.database, key));
      });
  return keys;
}

UnitSize unit_size(const Unit& unit) {
  UnitSize size{.args = unit.watched.size()};
  for (const Watched& each : unit.watched) size.bytes += each.key.size();
  for (const Job& job : unit.jobs) {
    size.args += job.args.size();
    for (const std::string_view arg : job.args) size.bytes += arg.size();
  }
  return size;
}

std::string pack(const Unit& unit) {
  Packer out;
  size_t args = 0;
  for (const Job& job : unit.jobs) args += job.args.size();
  out.number(args);
  for (const Job& job : unit.jobs)
    for (const std::string_view arg : job.args) out.text(arg);
  for (const Job& job : unit.jobs)
    out.number(job.args.size())
        .number(job.database + (job.inspects && !job.command->inspects ? kNoTouch : 0));
  out.number(unit.watched.size());
  for (const auto& [key, state] : unit.watched) {
    out.text(key).number(state.exists ? 1 : 0);
    out.number(state.revision.value()).number(state.version.value());
  }
  out.number(unit.ticket.since_ns).number(unit.ticket.id).number(unit.grants ? 1 : 0);
  if (unit.grants)
    for (const auto& [prefix, right] : *unit.grants)
      out.text(prefix).number(static_cast<uint64_t>(right));
  return std::move(out.bytes);
}

bool unpack(std::string_view bytes, const Commands& commands, Unit& unit,
            std::vector<std::string_view>& args) {
  Unpacker in(bytes);
  args.resize(in.count());
  for (std::string_view& arg : args) arg = in.text();
  for (Args rest = args; !rest.empty();) {
    const uint64_t size = in.number();
    const uint64_t flagged = in.number();
    const uint64_t database = flagged & ~kNoTouch;
    if (size == 0 || size > rest.size() || database >= partition::kDatabases) return false;
    const Command* command = commands.find(rest.first(size));
    if (!command || !command->takes(size) || (!command->run && !command->run_in_scope))
      return false;
    unit.jobs.push_back({.command = command,
                         .args = rest.first(size),
                         .database = static_cast<int>(database),
                         .inspects = command->inspects || flagged != database});
    rest = rest.subspan(size);
  }
  unit.watched.resize(in.count());
  for (Watched& each : unit.watched)
    each = {
        std::string(in.text()),
        {in.number() != 0, Revision(static_cast<int64_t>(in.number())), Timestamp(in.number())}};
  unit.ticket = {in.number(), in.number()};
  if (in.number() == 0) return in.is_sound();
  const auto grants = std::make_shared<access::Grants>();
  while (!in.is_at_end()) {
    access::Right& right = (*grants)[std::string(in.text())];
    right = static_cast<access::Right>(in.number());
  }
  unit.grants = grants;
  return in.is_sound();
}

std::string pack(const Outcome& outcome) {
  Packer out;
  out.number(outcome.replies ? 1 : 0);
  if (!outcome.replies) return std::move(out.bytes);
  out.number(outcome.replies->size());
  for (const Reply& reply : *outcome.replies) out.reply(reply);
  for (const auto& [channel, text] : outcome.messages) out.text(channel).text(text);
  return std::move(out.bytes);
}

std::optional<Outcome> unpack_outcome(std::string_view bytes) {
  Unpacker in(bytes);
  Outcome outcome;
  if (in.number() != 0)
    for (Reply& reply : outcome.replies.emplace(in.count())) reply = in.reply();
  while (!in.is_at_end())
    outcome.messages.push_back({std::string(in.text()), std::string(in.text())});
  return in.is_sound() ? std::optional(std::move(outcome)) : std::nullopt;
}

}  // namespace kahuna::gateway::redis
