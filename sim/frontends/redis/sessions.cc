#include "sim/frontends/redis/sessions.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "runtime/reason.h"
#include "sim/frontends/redis/checker.h"
#include "sim/frontends/redis/databases.h"
#include "sim/frontends/redis/draws.h"
#include "sim/frontends/redis/model/model.h"
#include "sim/frontends/redis/pages.h"
#include "sim/frontends/redis/workload.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

// Follows the cursor to its end, and returns the keys of all pages.
Value scan_all(Suspend s, Connection& connection, Command command, int database) {
  constexpr int kPagesMax = 1000;
  std::vector<Value> keys;
  for (int page = 0; page < kPagesMax; ++page) {
    Value reply = connection.call(s, std::array{command}, database)[0];
    if (reply.is_error() || reply.is_unknown()) return reply;
    if (reply.items.size() != 2) break;
    keys.insert(keys.end(), reply.items[1].items.begin(), reply.items[1].items.end());
    command[1] = reply.items[0].text;
    if (command[1] != "0") continue;
    std::ranges::sort(keys, {}, &Value::text);  // SCAN has no order
    return Value::list(std::move(keys));
  }
  return {Value::Type::kMalformed, "a page is malformed, or the scan does not end"};
}

bool has_failed(const Value& reply) {
  return reply.is_unknown() || (reply.is_error() && !is_command_error(reply));
}

// New keys take over before a report grows long or the checker has to leave the session.
bool is_used_up(const Session& session) {
  constexpr size_t kPipelinesMax = 40;
  size_t unknown = 0;
  for (const Pipeline& pipeline : session.pipelines) {
    const size_t count = std::ranges::count_if(pipeline.replies, &Value::is_unknown);
    if (count > 0 && std::ranges::any_of(pipeline.commands, has_chosen_effect)) return true;
    unknown += count;
  }
  return session.pipelines.size() >= kPipelinesMax || unknown >= kUnknownWritesMax;
}

std::string stored_name(int database, const std::string& key) {
  return database == 0 ? key : fmt::format("__kahuna:~db{}:{}", database, key);
}

}  // namespace

Transcript& Sessions::transcript() const {
  return *issuer_.state().history.redis_transcript();
}
Duration Sessions::now() const {
  return issuer_.state().fastest_clock(issuer_.state().true_time_context);
}
int64_t Sessions::wall_ms() const {
  return issuer_.host().clock->wall().nanos() / 1'000'000;
}

DrawOptions Sessions::take_session(RandomStream& random) {
  if (idle_.empty()) {
    idle_.push_back(transcript().sessions.size());
    Session& fresh = transcript().sessions.emplace_back();
    fresh.kind = Kind(random.between(uint64_t(Kind::kHash), uint64_t(Kind::kSortedSet)));
    if (random.chance(1, 4)) fresh.kind = Kind::kStream;
    if (awaits_first_flush(caller_) || random.chance(1, 3))
      fresh.database = int(random.between(kSpareDatabase + 1, 15));
  }
  const size_t session = idle_.back();
  idle_.pop_back();
  return {session, transcript().sessions[session].kind,
          transcript().has_right_clocks ? std::optional(wall_ms()) : std::nullopt,
          transcript().sessions[session].database, transcript().sessions[session].pipelines.size()};
}

void Sessions::send_pipelines(Suspend s, uint64_t arrival, RandomStream& random) {
  for (uint64_t left = random.between(1, 4); left > 0 && !pool_.is_stopped(); --left) {
    const DrawOptions options = take_session(random);
    const Session& session = transcript().sessions[options.session];
    if (session.pipelines.size() < 2 && random.chance(1, 2)) {
      fill(s, options, arrival, random);
    } else {
      std::vector<Command> commands = draw_pipeline(random, options);
      run(s, options.session, arrival, std::move(commands), pool_.take(random));
    }
    release(options.session);
    if (!session.pipelines.empty() && has_failed(session.pipelines.back().replies.back())) return;
  }
}

void Sessions::fill(Suspend s, const DrawOptions& options, uint64_t arrival, RandomStream& random) {
  // So many batches make more than the 256 pages that one entry removes, and a tree of height 2.
  constexpr uint64_t kManyBatches = 18;
  Session& session = transcript().sessions[options.session];
  const auto send = [&](std::vector<Command> commands) {
    if (pool_.is_stopped() || is_used_up(session)) return false;
    run(s, options.session, arrival, std::move(commands), pool_.take(random));
    return !has_failed(session.pipelines.back().replies.back());
  };
  if (!send(draw_filling(random, options))) return;
  const bool is_huge = options.kind != Kind::kStream && random.chance(1, 5) &&
                       std::exchange(transcript().affords_many_pages, false);
  for (uint64_t batch = 0; is_huge && batch < kManyBatches; ++batch)
    send({batch_of_pages(options, batch)});
  if (pool_.is_stopped()) return;
  const std::string key =
      stored_name(session.database, private_key(options.session, kFirstLargeKey));
  const PageTree tree = read_tree(s, issuer_, key).value_or(PageTree());
  if (tree.pages > session.first_tree.pages) session.first_tree = tree;
  if (is_huge) send(draw_removal(random, options));
}

void Sessions::release(size_t session) {
  if (!is_used_up(transcript().sessions[session])) idle_.push_back(session);
}

void Sessions::send_transaction(Suspend s, const std::string& host, RandomStream& random) {
  const DrawOptions options = take_session(random);
  std::vector<Command> commands = draw_transaction(random, options);
  run(s, options.session, kNoArrival, std::move(commands), pool_.open(host, random));
  release(options.session);
}

void Sessions::run(Suspend s, size_t session, uint64_t arrival, std::vector<Command> commands,
                   std::unique_ptr<Connection> connection) {
  std::deque<Pipeline>& pipelines = transcript().sessions[session].pipelines;
  const bool writes = std::ranges::any_of(commands, is_write);
  // The keys of the operations are read after healing, and splits aim at them.
  const int database = transcript().sessions[session].database;
  const std::string key = stored_name(
      database, private_key(session, (kFirstLargeKey + pipelines.size()) % kPrivateKeys));
  const OperationNumber number =
      issuer_.begin({.family = family(),
                     .writes = writes,
                     .function = writes ? Function::kWrite : Function::kRead,
                     .arrival = arrival,
                     .key = issuer_.state().history.name(key)});
  Pipeline& pipeline = pipelines.emplace_back(number, commands, std::vector<Value>(commands.size()),
                                              now(), now(), wall_ms());
  pipeline.replies = commands[0][0] == "SCAN"
                         ? std::vector{scan_all(s, *connection, commands[0], database)}
                         : connection->call(s, commands, database);
  pipeline.answered = now();
  end(pipeline);
  pool_.give_back(std::move(connection));
}

void Sessions::end(const Pipeline& pipeline) {
  if (std::ranges::none_of(pipeline.replies, has_failed))
    return issuer_.end(pipeline.operation, Reply{.done = true});
  const bool did_nothing = std::ranges::all_of(
      pipeline.replies, [](const Value& reply) { return reply.is_error() && !reply.is_unknown(); });
  issuer_.give_up(pipeline.operation, {did_nothing ? ErrorCode::kUnavailable : ErrorCode::kUnknown,
                                       "a command failed"});
}

void Sessions::read(Suspend s, const std::string& stored_key, Issuer::Done done) {
  const OperationNumber number = caller_.begin(stored_key, kNoArrival, false).operation;
  const std::string key = stored_key.substr(stored_key.rfind(':') + 1);
  Session& session = transcript().sessions[*session_of(key)];
  if (key >= private_key(*session_of(key), kFirstLargeKey)) {
    const Command command = read_of_all(session.kind, key);
    const Duration sent = now();
    if (const std::optional<Value> all = caller_.read_healed(s, command, session.database))
      session.final_reads.push_back({number, {command}, {*all}, sent, now()});
  }
  if (key == private_key(*session_of(key), kFirstLargeKey) && session.first_tree.id != 0)
    check_dropped_pages(s, caller_, stored_key, std::exchange(session.first_tree, {}));
  auto on_found = [this, number, key, &session, sent = now(),
                   done = std::move(done)](Result<std::optional<client::Value>> found) mutable {
    const bool is_collection = !found && found.error().reason == Reason::kWrongType;
    if (!found && !is_collection) return issuer_.fail(number, found.error(), done);
    const bool is_string = found && *found;
    const Command command{is_string ? "GET" : "EXISTS", key};
    const Value reply = is_string ? Value::bulk((*found)->value) : Value::integer(is_collection);
    session.final_reads.push_back({number, {command}, {reply}, sent, now()});
    issuer_.end(number, Reply{.done = true}, done);
  };
  issuer_.client().get(stored_key, std::nullopt, std::move(on_found));
}

}  // namespace kahuna::sim::redis
