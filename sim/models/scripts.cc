// Scripts: random commands, in each way that a node runs a script and with each way that one ends.
#include <array>

#include "kahuna/client/locks.h"
#include "kahuna/client/sequences.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/partition/format/position.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/scripts_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"
#include "sim/models/script_draft.h"

namespace kahuna::sim {
namespace {

using client::ScriptOutcome;

class ScriptModel {
 public:
  ScriptModel(ModelTest& test, KeyModel& keys) : test_(test), keys_(keys) {}

  // `as of` includes a whole millisecond, so no write may follow within it.
  void take_snapshot() {
    if (test_.is_ephemeral()) return;
    const uint64_t ms = client::millis_of(test_.timestamp());
    test_.sleep(Duration::millis(5));
    if (client::millis_of(test_.timestamp()) > ms) past_ = Past{ms, keys_.keys()};
  }

  void run() {
    RandomStream& random = test_.random();
    const bool is_past = past_ && random.chance(1, 8), writes = !is_past && random.chance(3, 4);
    const auto naming = ScriptDraft::Naming(random.below(test_.is_ephemeral() ? 2 : 5) % 3);
    ScriptDraft draft(test_, is_past ? past_->keys : keys_.keys(), naming, is_past);
    const auto draw_command = [&] {
      if (writes && random.chance(2, 3)) return draft.draw_write();
      if (!past_ || random.chance(4, 5)) return draft.draw_read(!writes);
      Command read = ScriptDraft(test_, past_->keys, naming, true).draw_read(!writes);
      read.text += fmt::format(" as of {}", past_->ms);
      return read;
    };
    if (!is_past && random.chance(1, 4)) return check(draw_command(), draft);
    Command script{"let out = [current_time()]", Kind::kGet, {ScriptDraft::Item()}};
    for (uint64_t left = random.between(1, 5); left > 0; --left) {
      collect(script, draw_command());
      if (random.chance(1, 6)) append(script, draw_statement());
    }
    std::string options = is_past ? fmt::format("snapshot={}", past_->ms) : "";
    if (!is_past && random.chance(1, 6)) options = "locking=pessimistic";
    if (script.kind == Kind::kGet && random.chance(1, 4)) {
      Command last = draw_command();
      script = {script.text + " " + last.text, last.kind, std::move(last.items)};
    } else {
      script.text += " let out = out";
    }
    draw_end(script, options);
    check(script, draft);
  }

 private:
  using Command = ScriptDraft::Command;
  using Kind = ScriptDraft::Kind;
  struct Past {
    uint64_t ms = 0;
    KeyModel::Keys keys;
  };

  static bool fails(const Command& command) { return !ScriptOutcome{.kind = command.kind}.ok(); }
  // The first failure ends a script.
  static void append(Command& script, const Command& next) {
    script.text += " " + next.text;
    if (!fails(script) && fails(next)) script.kind = next.kind;
    script.items.insert(script.items.end(), next.items.begin(), next.items.end());
  }

  // Appends the command, and statements that add its result to `out`.
  void collect(Command& script, Command command) {
    const std::string text = command.text, verb = text.substr(test_.is_ephemeral() ? 1 : 0, 3);
    const bool has_missed = command.kind == Kind::kNotSet || command.kind == Kind::kDoesNotExist;
    command.text = fmt::format("let r = {} let out = append(out, r)", text);
    if (text.contains(" by "))
      command.text = fmt::format("let all = {} for r in all do let out = append(out, r) end", text);
    if (verb == "exi") command.items[0].value = has_missed ? "false" : "true";
    for (const std::string_view flag : {"set", "deleted", "extended"}) {
      if (!flag.starts_with(verb)) continue;
      command.text = fmt::format("{} let out = append(out, not {})", text, flag);
      command.items = {{has_missed ? "true" : "false"}};
    }
    if (verb == "get" && !text.contains(" by ") && test_.random().chance(1, 2)) inspect(command);
    if (test_.random().chance(1, 3)) command.text = nest(command.text);
    append(script, command);
  }

  // Adds the revision and the expiry of the value that the command has read.
  static void inspect(Command& get) {
    const auto [value, revision, ttl] = get.items[0];
    if (!revision || !ttl) return;
    get.text += " let out = append(append(out, revision(r)), expires(r) > 0)";
    get.items.push_back({std::to_string(*revision)});
    get.items.push_back({*ttl > Duration() ? "true" : "false"});
  }

  // Control flow that runs the statements once. A command may suspend the script inside it.
  std::string nest(const std::string& statements) {
    constexpr std::array kForms{"if count(out) > 0 then {0} else throw 'else' end",
                                "if count(out) = 0 then throw 'then' else if true then {0} end",
                                "while true do {0} break end",
                                "for k in 1..3 do if k <> 2 then continue end {0} end",
                                "function f{1}(out) {0} return out end let out = f{1}(out)"};
    const char* form = kForms.at(test_.random().below(kForms.size()));
    return fmt::format(fmt::runtime(form), statements, ++nestings_);
  }

  // Statements without a result. All but the short loop make a node use a fiber.
  Command draw_statement() {
    RandomStream& random = test_.random();
    const std::string& name = test_.name();
    const uint64_t dice = random.below(test_.is_ephemeral() ? 2 : 4);
    if (dice == 0) return {fmt::format("sleep {}", random.below(30))};
    if (dice == 1)
      return {fmt::format("for i in 1..{} do let r = i end", random.chance(1, 2) ? 500 : 4500)};
    if (dice == 2) {
      const auto grant = test_.call<client::Grant>("lock", [&](auto done) {
        client::acquire_lock(test_.client(), name, {.owner = name, .ttl = test_.draw_long_ttl()},
                             std::move(done));
      });
      const bool holds = random.chance(2, 3);
      return {fmt::format("require lock {} token {}", name, grant.token.value() + (holds ? 0 : 1)),
              holds ? Kind::kGet : Kind::kErrored};
    }
    if (random.chance(1, 5)) return {"let r = next 'no sequence'", Kind::kErrored};
    test_.call<bool>("create a sequence", [&](auto done) {
      client::create_sequence(test_.client(), name, {.gapless = random.chance(1, 2)},
                              std::move(done));
    });
    return {fmt::format(
        "let n = next {0} let r = next {0} if n < 1 || r <= n then throw 'repeated' end", name)};
  }

  void draw_end(Command& script, std::string options) {
    const uint64_t dice = test_.random().below(24);
    const bool returns = dice >= 18 && script.text.ends_with("let out = out");
    if (returns) script.text += " return out throw 'after return'";
    if (dice >= 7 && options.empty()) return;
    if (options.empty()) options = "locking=optimistic";
    const std::string set =
        fmt::format("{}set '{}/a' 1", test_.is_ephemeral() ? "e" : "", test_.name());
    const bool is_past = options.starts_with("snapshot");
    if (dice == 0) {
      append(script, {"throw 'no'", Kind::kErrored});
    } else if (dice == 1) {
      append(script, {"rollback", Kind::kAborted});
    } else if (dice == 2) {
      append(script, {"sleep 400", Kind::kAborted});
      options += ", timeout=200";
    } else if (dice == 3 && !script.text.contains("by prefix")) {
      constexpr std::array kBadOptions{" ex -1", " ex 'soon'", " ex 4000000000000",
                                       " cmprev 'new'"};
      const uint64_t bad = test_.random().below(kBadOptions.size());
      const Kind refusal = bad == 0 ? Kind::kInvalidInput : Kind::kErrored;
      append(script, {set + kBadOptions.at(bad), is_past ? Kind::kAborted : refusal});
    }
    if (dice == 4)
      append(script, {"", Kind::kAborted});  // it lacks a commit
    else if (!returns && test_.random().chance(1, 2))
      script.text += " commit";
    else
      options += ", autoCommit=true";
    script.text = fmt::format("begin ({}) {} end", options, script.text);
  }

  ScriptOutcome send(const std::string& text) {
    client::Script script{.text = text};
    for (const auto& [name, key] : keys_.keys())
      script.parameters.emplace_back(fmt::format("@k{}", script.parameters.size()), name);
    if (test_.random().chance(1, 4)) {
      script.hash = test_.call<std::string>("prepare, and send only the hash", [&](auto done) {
        client::prepare_script(test_.client(), text, {}, std::move(done));
      });
      script.text.clear();
    }
    return test_.call<ScriptOutcome>(text, [&](auto done) {
      client::run_script(
          test_.host(), test_.client(), script,
          [done = std::move(done)](Result<ScriptOutcome> outcome) mutable {
            // A crash empties a node's cache.
            if (!outcome && outcome.error().code == ErrorCode::kNotFound)
              return done(ScriptOutcome{Kind::kAborted, {}, outcome.error().text, true});
            done(std::move(outcome));
          });
    });
  }

  void check(const Command& script, const ScriptDraft& draft) {
    const ScriptOutcome outcome = send(script.text);
    const ModelTest::Deadline call = test_.deadline({});
    if (!outcome.ok()) test_.log("-> " + outcome.reason);
    // A node waits 500 ms for a peer's copy of a text.
    const bool is_slow = test_.now() - test_.call_began() >= Duration::millis(400);
    if (names_a_lowered_limit(outcome.reason))
      past_.reset();
    else if (outcome.can_succeed)
      test_.expect_when_calm(outcome.reason.contains("timeout") || is_slow,
                             "a script alone runs to its end");
    else
      test_.expect_equal(int(outcome.kind), int(script.kind), "the kind of a script's result");
    if (outcome.ok()) expect_items(outcome, script);
    for (const auto& [name, view] : draft.views()) {
      if (!view.writes_value && !view.writes_ttl) continue;
      if (!outcome.ok())
        keys_.read(name);
      else
        keys_.read_after_script(name,
                                {view.value, view.writes_value, view.keeps_lease,
                                 view.writes_ttl ? std::optional(view.ttl) : std::nullopt},
                                call);
    }
  }

  void expect_items(const ScriptOutcome& outcome, const Command& script) {
    test_.expect_equal(outcome.items.size(), script.items.size(),
                       "the count of a script's results");
    for (size_t i = 0; i < script.items.size() && test_.going(); ++i) {
      const auto& [value, revision, ttl] = script.items[i];
      const ScriptOutcome::Item& item = outcome.items[i];
      if (value) test_.expect_equal(item.value.value_or(""), *value, "a value in a script");
      if (revision) test_.expect_equal(item.revision, *revision, "a revision in a script");
      if (!ttl) continue;
      test_.expect_equal(item.expires_ms != 0, *ttl > Duration(), "whether a script's key expires");
      if (item.expires_ms == 0 || item.key) continue;
      // The first item of `out` is the node's time.
      const auto left =
          Duration::millis(item.expires_ms - std::stoll(outcome.items[0].value.value_or("0")));
      test_.expect_when_calm(std::abs((left - *ttl).millis()) < 100'000, "an expiry in a script");
    }
  }

  ModelTest& test_;
  KeyModel& keys_;
  std::optional<Past> past_;
  uint64_t nestings_ = 0;
};

void write_both_stores(ModelTest& test) {
  constexpr int kBitsBelowLosses = 32;
  const auto add = [&](const std::string& command, int amount) {
    const auto items = run_model_script(test, fmt::format("{} {}", command, amount)).items;
    return items.empty() ? ScriptOutcome::Item() : items[0];
  };
  std::map<std::string, int64_t> losses;  // by command
  std::string text;
  for (const std::string_view key : {"-e/a", "-e/b", "-f/a", "-g/a", "-h/a"}) {
    const std::string command =
        fmt::format("{} '{}{}'", test.random().chance(1, 6) ? "add" : "eadd", test.name(), key);
    losses[command] = add(command, 10).revision >> kBitsBelowLosses;
    text += command + " 1 ";
  }
  const bool is_refused = text.contains("eadd") && test.random().chance(1, 4);
  if (is_refused) text = "begin (decisionDurability=durable) " + text + "commit end";
  const ScriptOutcome outcome = run_model_script(test, text);
  test.expect_equal(outcome.ok(), !is_refused, "whether a script writes ephemeral keys");
  for (const auto& [command, before] : losses) {
    const ScriptOutcome::Item item = add(command, 0);
    if (item.revision >> kBitsBelowLosses == before)
      test.expect_equal(item.value.value_or(""), is_refused ? "10" : "11", "a key of either store");
  }
}

// The compat frontend sends scripts that do not wait for the locks of its sessions.
void write_without_waiting(ModelTest& test) {
  using wire::RequestKind;
  const std::string key = test.name() + "-locked";
  const auto request = [&](const std::string& call, RequestKind kind, auto body) {
    return test.call<client::Reply>(call, [&](auto done) {
      test.client().ask(
          {.kind = uint8_t(kind), .writes = true, .key = key, .body = make_body(body)},
          std::move(done));
    });
  };
  const bool locks_ephemeral = test.random().chance(1, 2);
  std::string position = partition::position_of(key);
  if (locks_ephemeral) position = node::lock_position(position, /*ephemeral=*/true);
  const auto lock = [&, age = test.timestamp()](auto& builder) {
    return txn::CreateLock(builder, 1, age.value(), bytes_in(builder, position), 0, true);
  };
  request(locks_ephemeral ? "lock the ephemeral key" : "lock the key", RequestKind::TxnLock, lock);
  for (const bool is_ephemeral : {locks_ephemeral, !locks_ephemeral}) {
    constexpr std::array kForms{"{}", "let r = 1 {}", "sleep 1 {}",
                                "begin (locking=pessimistic) {} commit end"};
    const std::string text =
        fmt::format(fmt::runtime(kForms.at(test.random().below(kForms.size()))),
                    fmt::format("{}add '{}' 1", is_ephemeral ? "e" : "", key));
    const auto reply = request("no-wait: " + text, RequestKind::Script, [&](auto& builder) {
      const auto bytes = bytes_in(builder, text);
      scripts::RunBuilder run(builder);
      run.add_text(bytes);
      run.add_no_wait(true);
      return run.Finish();
    });
    const auto ran = kahuna::Body<scripts::Ran>::read(reply.body);
    test.expect_equal(ran && (*ran)->conflict(), is_ephemeral == locks_ephemeral,
                      "whether a script meets a lock");
  }
  request("unlock", RequestKind::TxnUnlock, lock);
  const auto found =
      run_model_script(test, fmt::format("{}get '{}'", locks_ephemeral ? "e" : "", key));
  test.expect(found.kind == ScriptOutcome::Kind::kDoesNotExist, "a locked key stays unwritten");
}

}  // namespace

ScriptOutcome run_model_script(ModelTest& test, const std::string& text) {
  auto outcome = test.call<ScriptOutcome>(text, [&](auto done) {
    client::run_script(test.host(), test.client(), {.text = text}, std::move(done));
  });
  if (!outcome.ok()) test.log("-> " + outcome.reason);
  if (outcome.can_succeed || names_a_lowered_limit(outcome.reason))
    test.fail_call({ErrorCode::kTimeout, outcome.reason});
  return outcome;
}

void KeyModel::read_after_script(const std::string& name, const ScriptWrite& write,
                                 ModelTest::Deadline call) {
  const auto& [value, writes_value, keeps_lease, ttl] = write;
  Key& key = keys_.at(name);
  const auto found = get(name);
  const client::Value shown = found.value_or(client::Found()).value;
  auto deadline = key.deadline;
  call.ttl = ttl.value_or(Duration());
  if (ttl) deadline = *ttl > Duration() ? std::optional(call) : std::nullopt;
  if (value && writes_value)
    note_put(name, {*value, deadline, keeps_lease ? key.lease : 0, shown.version,
                    shown.revision.value()});
  else if (value)
    note_extension(key, {}, shown.version);
  else if (key.alive)
    note_end(key, client::Event::What::kDelete, call.sent_at);
  key.deadline = deadline;
  expect_found(found, key);
  if (found && found->ttl && deadline) test_.expect_left(*found->ttl, *deadline);
}

void test_scripts(ModelTest& test) {
  const bool keeps_ephemeral_keys = !test.limits().evicts_ephemeral_keys;
  KeyModel keys(test, keeps_ephemeral_keys && test.random().chance(1, 3));
  ScriptModel model(test, keys);
  const bool has_leases = !test.is_ephemeral() && test.random().chance(1, 2);
  for (int step = 0; step < 16 && test.going(); ++step) {
    if (step == 5) model.take_snapshot();
    if (test.random().chance(1, 10)) keys.put();
    if (has_leases && test.random().chance(1, 3)) keys.put_under_lease();
    if (test.random().chance(1, 20)) keys.split_or_merge();
    model.run();
  }
  keys.read_all();
  if (!test.is_healed() || test.is_ephemeral() || !keeps_ephemeral_keys) return;
  test.assume_calm();
  test.random().chance(1, 2) ? write_both_stores(test) : write_without_waiting(test);
}

}  // namespace kahuna::sim
