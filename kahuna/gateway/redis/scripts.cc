// EVAL and SCRIPT. A script runs in the transaction of its scope (lua/interpreter.h).
//
// The cluster stores the text of a script under its hash, so EVALSHA works on every node. That of
// SCRIPT LOAD stays until SCRIPT FLUSH. That of EVAL stays for an hour, because some programs send
// a new text each time. The script of a user that may only read stays in its node's cache.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/listing.h"
#include "kahuna/gateway/redis/execution/receiver_counts.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/lua/limits.h"
#include "kahuna/gateway/redis/lua/shebang.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/text/encoding.h"
#include "runtime/digest.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr uint64_t kEvaluatedKeptMs = 3'600'000;
constexpr size_t kShaDigits = 40, kIdleInterpretersMax = 8;
// A script that has paused so often is slow. A command counts as a part of a pause.
constexpr size_t kPausesInBatchMax = 20, kCallsInOnePause = 64;
// A command that works on many bytes counts as several.
constexpr size_t kBytesInOneCall = size_t{16} << 10;
constexpr Duration kPauseWork = Duration::nanos(5 * lua::kStepsPerPause);

using ScriptText = TextCache<std::string>::Text;

std::string script_key(std::string_view sha) {
  return std::string(partition::kFrontendStatePrefix).append("script:").append(sha);
}

// The name in the node's cache of a script that the cluster does not store.
std::string unstored_name(std::string_view sha) {
  return std::string("unstored:").append(sha);
}

// Null: the cluster has no such script.
Result<ScriptText> find_script(Scope& scope, const std::string& sha) {
  ServerContext& context = scope.context;
  if (ScriptText text = context.port->scripts.find(sha)) return text;
  if (ScriptText text = context.port->scripts.find(unstored_name(sha))) return text;
  if (sha.size() != kShaDigits) return nullptr;
  node::Response response = call_beside(
      scope, {.command = {.kind = partition::CommandKind::kGet, .key = script_key(sha)}});
  if (!response.ok()) return fail(std::move(response.error));
  if (response.answer != node::Answer::kFound) return nullptr;
  SOMETIMES(redis_script_is_read_from_the_cluster);
  context.port->scripts.add(sha, response.value);
  return std::make_shared<const std::string>(std::move(response.value));
}

bool has_right_somewhere(const Scope& scope, access::Right right) {
  const auto grants_it = [right](const auto& grant) { return grant.second >= right; };
  return !scope.grants || std::ranges::any_of(*scope.grants, grants_it);
}

Result<> store_script(Scope& scope, const lua::Script& script, bool is_loaded) {
  ServerContext& context = scope.context;
  const std::string sha(script.sha);
  if (!is_loaded && context.port->scripts.find(sha)) return {};
  if (!has_right_somewhere(scope, access::Right::kWrite)) {
    if (has_right_somewhere(scope, access::Right::kRead))
      context.port->scripts.add(unstored_name(sha), std::string(script.text));
    return {};
  }
  partition::Command put{.key = script_key(sha), .value = std::string(script.text)};
  if (!is_loaded) {
    put.kind = partition::kPut;
    put.body = make_body([](auto& builder) { return keys::CreatePut(builder, kEvaluatedKeptMs); });
    put.conditions.if_absent = true;
  }
  const node::Response response = call_beside(scope, {.command = std::move(put)});
  // EVAL itself does not need it. To write it again does no harm.
  if (!response.ok() && !is_loaded) return {};
  if (!response.ok())
    return fail(
        response.error.code == ErrorCode::kUnknown ? ErrorCode::kUnavailable : response.error.code,
        response.error.text);
  // LoadedScripts knows an entry by its address, so a present one stays.
  if (!context.port->scripts.find(sha)) context.port->scripts.add(sha, std::string(script.text));
  return {};
}

// An interpreter, which returns to its loop afterwards.
class Borrowed {
 public:
  explicit Borrowed(ServerContext& context) : idle_(context.interpreters) {
    if (idle_.empty()) idle_.push_back(std::make_unique<lua::Interpreter>());
    interpreter_ = std::move(idle_.back());
    idle_.pop_back();
  }
  ~Borrowed() {
    if (idle_.size() < kIdleInterpretersMax) idle_.push_back(std::move(interpreter_));
  }
  Borrowed(const Borrowed&) = delete;
  Borrowed& operator=(const Borrowed&) = delete;
  lua::Interpreter* operator->() const { return interpreter_.get(); }

 private:
  std::vector<std::unique_ptr<lua::Interpreter>>& idle_;
  std::unique_ptr<lua::Interpreter> interpreter_;
};

class ScriptHost final : public lua::Host {
 public:
  // The script has a copy of the scope, so that its SELECT ends with it.
  ScriptHost(Scope& scope, bool may_write)
      : outer_(scope),
        scope_(scope),
        may_write_(may_write),
        memory_(scope.txn->charge().account()) {}

  Result<Reply> call(Args args) override {
    if (++calls_ >= kCallsInOnePause) {
      calls_ = 0;
      RETURN_IF_ERROR(pause(memory_.bytes()));
    }
    const Command* command = scope_.context.commands.find(args[0]);
    if (std::string refusal = refuse(command, args); !refusal.empty())
      return Reply::error(std::move(refusal));
    if (command->run_locally) {
      Client client{.context = scope_.context, .id = 0, .database = scope_.database};
      Reply reply = command->run_locally(args, client);
      scope_.database = client.database;
      RETURN_IF_ERROR(scope_.txn->spend(collections::work_of_bytes(reply.text.size())));
      return reply;
    }
    // Each key of a command such as DEL would otherwise take a round trip.
    if (command->keys.last < 0 && command->keys.step == 1 && args.size() > 2) {
      TxnDatabase::Names keys;
      add_keys_read({command, args, scope_.database}, keys);
      RETURN_IF_ERROR(scope_.txn->fetch(keys, !command->ignores_values));
    }
    Result<Reply> reply = run_inside(*command, args, scope_);
    outer_.is_slow |= scope_.is_slow;
    calls_ += scope_.txn->release_reserved() / kBytesInOneCall;
    if (reply && command->run_in_scope == publish && reply->kind == Reply::Kind::kInteger) {
      ASSIGN_OR_RETURN(reply->number,
                       scope_.receivers->count(scope_, scope_.messages->back().channel));
    }
    return reply;
  }

  Result<> pause(size_t bytes) override {
    if (scope_.delays_others && ++pauses_ > kPausesInBatchMax) {
      outer_.is_slow = true;
      return fail(ErrorCode::kOverloaded, "the script is too slow for a batch");
    }
    if (bytes > memory_.bytes()) RETURN_IF_ERROR(memory_.take(bytes - memory_.bytes()));
    return scope_.txn->spend(kPauseWork);
  }

  uint32_t random_seed() override { return static_cast<uint32_t>(scope_.txn->random()); }

  std::optional<bool> may_call(Args args) override {
    const Command* command = scope_.context.commands.find(args[0]);
    if (!command) return std::nullopt;
    return command->takes(args.size()) && lacking_right(*command, args).empty();
  }

 private:
  std::string refuse(const Command* command, Args args) const {
    if (!command) return "ERR Unknown Redis command called from script";
    if (!command->takes(args.size()))
      return "ERR Wrong number of args calling Redis command from script";
    if (!command->is_for_scripts) return "ERR This Redis command is not allowed from script";
    if ((command->writes || command->run_in_scope == publish) && !may_write_)
      return "ERR Write commands are not allowed from read-only scripts.";
    if (args.size() > kArgsMax ||
        std::ranges::any_of(args, [](std::string_view arg) { return arg.size() > kArgBytesMax; }))
      return "ERR a command has at most " + std::to_string(kArgsMax) + " arguments of " +
             std::to_string(kArgBytesMax) + " bytes";
    const std::string refusal = refuse_keys(*command, args);
    return refusal.empty() ? lacking_right(*command, args) : refusal;
  }

  std::string lacking_right(const Command& command, Args args) const {
    std::string refusal;
    if (!scope_.grants) return refusal;
    each_right(command, args, [&](access::Right right, std::string_view name, bool is_prefix) {
      if (access::right_on(*scope_.grants, name) >= right) return;
      refusal = "NOPERM the user lacks the right '" + access::name_of(right) + "' on " +
                (is_prefix ? "all keys that begin with '" : "the key '") + printable(name) + "'";
    });
    return refusal;
  }

  Scope& outer_;
  Scope scope_;
  const bool may_write_;
  MemoryCharge memory_;
  size_t calls_ = 0, pauses_ = 0;
};

// Lets the compiler pause. Its work does not make a script slow, since it depends on the cache.
class CompilerHost final : public lua::Host {
 public:
  explicit CompilerHost(Scope& scope)
      : pacer_(scope.s), memory_((scope.txn ? scope.txn->charge() : *scope.s.charge()).account()) {}

  Result<Reply> call(Args) override { return fail(ErrorCode::kInvalid, "no script runs"); }
  std::optional<bool> may_call(Args) override { return std::nullopt; }
  Result<> pause(size_t bytes) override {
    if (bytes > memory_.bytes()) admitted = memory_.take(bytes - memory_.bytes());
    pacer_.spend(kPauseWork);
    return admitted;
  }

  Result<> admitted;

 private:
  Pacer pacer_;
  MemoryCharge memory_;
};

// The error reply if the script does not compile.
Result<std::optional<Reply>> compile_script(Scope& scope, const Borrowed& interpreter,
                                            const lua::Script& script) {
  CompilerHost host(scope);
  std::optional<Reply> error = interpreter->compile(script, &host);
  RETURN_IF_ERROR(host.admitted);
  return error;
}

bool declares_no_writes(std::string_view text) {
  const Result<lua::Shebang> shebang = lua::parse_shebang(text);
  return shebang && shebang->no_writes;
}

Result<Reply> load_script(Scope& scope, std::string_view text) {
  const std::string sha = text::to_hex(sha1(text));
  if (!has_right_somewhere(scope, access::Right::kRead))
    return Reply::error("NOPERM SCRIPT LOAD needs a right on some key, and the user has none");
  ASSIGN_OR_RETURN(const auto error, compile_script(scope, Borrowed(scope.context), {sha, text}));
  if (error) return *error;
  RETURN_IF_ERROR(store_script(scope, {sha, text}, /*is_loaded=*/true));
  return Reply::bulk(sha);
}

Result<Reply> flush_scripts(Scope& scope) {
  ServerContext& context = scope.context;
  RETURN_IF_ERROR(delete_prefix(scope, {script_key("")}, partition::CommandKind::kDelete));
  context.notices.ask_all(scope.s, make_notice(Notice::kForgetScripts).bytes);
  context.port->scripts.clear();
  return Reply::ok();
}

}  // namespace

// The script's own commands also need their rights.
void needs_to_evaluate(Args args, const NeedRight& need) {
  const auto count = static_cast<size_t>(read_integer(args[2]).value_or(0));
  if (count > args.size() - 3) return;
  const bool only_reads = lower_case(args[0]).ends_with("_ro");
  for (const std::string_view key : args.subspan(3, count))
    if (!key.empty()) need(only_reads ? access::Right::kRead : access::Right::kWrite, key, false);
}

void needs_to_manage_scripts(Args args, const NeedRight& need) {
  if (is_keyword(args[1], "flush")) need(access::Right::kAdmin, "", true);
}

// EVAL text N key… arg…, or EVALSHA with the text's hash. Each has a form with _RO.
Result<Reply> eval(Args args, Scope& scope) {
  const std::optional<int64_t> count = read_integer(args[2]);
  const Args rest = args.subspan(3);
  if (!count) return not_an_integer();
  if (*count < 0) return Reply::error("ERR Number of keys can't be negative");
  const auto keys = static_cast<size_t>(*count);
  if (keys > rest.size())
    return Reply::error("ERR Number of keys can't be greater than number of args");

  const std::string name = lower_case(args[0]);
  const bool by_hash = name.starts_with("evalsha");
  const std::string sha = by_hash ? lower_case(args[1]) : text::to_hex(sha1(args[1]));
  ScriptText text;
  if (by_hash) {
    ASSIGN_OR_RETURN(text, find_script(scope, sha));
    if (!text) return Reply::error("NOSCRIPT No matching script. Please use EVAL.");
  }
  const lua::Script script{sha, by_hash ? std::string_view(*text) : args[1]};
  const Borrowed interpreter(scope.context);
  ASSIGN_OR_RETURN(const auto error, compile_script(scope, interpreter, script));
  if (error) return *error;
  if (!by_hash) RETURN_IF_ERROR(store_script(scope, script, /*is_loaded=*/false));
  // A run begins with a copy of the script's image, which grows with the text.
  constexpr size_t kImageBytesMin = size_t{16} << 10;
  RETURN_IF_ERROR(
      scope.txn->spend(collections::work_of_bytes(kImageBytesMin + script.text.size())));
  ScriptHost host(scope, !name.ends_with("_ro") && !declares_no_writes(script.text));
  return interpreter->run(script, rest.first(keys), rest.subspan(keys), host);
}

Result<Reply> script(Args args, Scope& scope) {
  const std::string verb = lower_case(args[1]);
  if (verb == "load" && args.size() == 3) return load_script(scope, args[2]);
  if (verb == "exists" && args.size() >= 3) {
    std::vector<Reply> known;
    for (const std::string_view sha : args.subspan(2)) {
      ASSIGN_OR_RETURN(const ScriptText text, find_script(scope, lower_case(sha)));
      known.push_back(Reply::integer(text ? 1 : 0));
    }
    return Reply::list(std::move(known));
  }
  if (verb == "flush") {
    if (args.size() > 3 ||
        (args.size() == 3 && !is_keyword(args[2], "sync") && !is_keyword(args[2], "async")))
      return Reply::error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    return flush_scripts(scope);
  }
  // No script blocks the server, and each ends by its budget.
  if (verb == "kill" && args.size() == 2)
    return Reply::error("NOTBUSY No scripts in execution right now.");
  return other_subcommand(args,
                          {"EXISTS sha [sha ...]", "FLUSH [ASYNC|SYNC]", "KILL", "LOAD script"});
}

}  // namespace kahuna::gateway::redis
