#include "kahuna/node/scripting/script_direct.h"

#include "kahuna/txn/timeline.h"
#include "schemas/body.h"
#include "schemas/counters_generated.h"
#include "schemas/keys_generated.h"

namespace kahuna::node {
namespace {

using script::Kind;
using script::Outcome;
using What = script::Command::What;

constexpr uint8_t kDelete = 2, kAdd = 16, kPut = 17,
                  kExtend = 18;  // kahuna/partition/state/kinds.cc

Outcome outcome_of(Kind kind, const std::string& key, const txn::Reply& reply) {
  script::Item item{.key = key, .revision = reply.revision.value()};
  item.modified_ms = static_cast<int64_t>(txn::millis_of(reply.version));
  return {.kind = kind, .items = {std::move(item)}};
}

Result<int64_t> integer(const script::Value& value, std::string_view of) {
  script::Value number = value;
  if (value.type() == script::Value::Type::kText) (void)script::read_number(value.text(), number);
  if (number.type() == script::Value::Type::kInteger) return number.integer();
  return fail(ErrorCode::kInvalid, std::string(of) + " takes an integer, found " +
                                       std::string(script::name_of(value.type())));
}

class ScriptDirect final : public script::Commands {
 public:
  // `store`: for reads of the past, values of sequences and the time.
  ScriptDirect(Suspend s, RouterSender& durable, RouterSender& ephemeral, script::Store& store)
      : s_(s), durable_(durable), ephemeral_(ephemeral), store_(store) {}

  Result<script::Outcome> carry_out(const script::Command& command, const std::string& key,
                                    std::span<const script::Value> values) override;
  Result<> sleep(int64_t ms) override { return store_.sleep(ms); }
  Result<> pause(Duration work) override { return store_.pause(work); }
  void set_time(script::RunContext& around) override { store_.set_time(around); }

  // Of the write.
  Timestamp version() const { return version_; }
  bool replayed() const { return replayed_; }
  // Nothing was written, because a transaction has locked the key.
  bool is_locked() const { return locked_; }

 private:
  Result<txn::Reply> write(bool ephemeral, txn::Request request);

  Suspend s_;
  RouterSender &durable_, &ephemeral_;
  script::Store& store_;
  Timestamp version_;
  bool replayed_ = false, locked_ = false;
};

Result<txn::Reply> ScriptDirect::write(bool ephemeral, txn::Request request) {
  request.writes = true;
  RouterSender& sender = ephemeral ? ephemeral_ : durable_;
  auto reply = await<Result<txn::Reply>>(
      s_, [&](auto done) { sender.ask(std::move(request), std::move(done)); });
  if (reply && !reply->done && reply->body == txn::kLockedBody) {
    locked_ = true;
    return fail(ErrorCode::kTimeout, "another transaction has locked the key");
  }
  if (reply) {
    version_ = reply->version;
    replayed_ = reply->replayed;
  }
  return reply;
}

Result<Outcome> ScriptDirect::carry_out(const script::Command& command, const std::string& key,
                                        std::span<const script::Value> values) {
  txn::Request request{.key = key};
  switch (command.what) {
    case What::kSet: {
      ASSIGN_OR_RETURN(request.value, script::stored_text(values[command.value - 1]));
      int64_t ttl_ms = 0;
      if (command.ttl != 0) {
        ASSIGN_OR_RETURN(ttl_ms, script::ttl_of(values[command.ttl - 1], "SET EX"));
        if (ttl_ms < 0) return outcome_of(Kind::kInvalidInput, key, {.revision = Revision(0)});
      }
      request.kind = kPut;
      request.conditions.if_absent = command.if_absent;
      request.conditions.if_exists = command.if_exists;
      if (command.compare != 0) {
        ASSIGN_OR_RETURN(request.conditions.if_value,
                         script::stored_text(values[command.compare - 1]));
      }
      if (command.revision != 0) {
        ASSIGN_OR_RETURN(const int64_t revision, integer(values[command.revision - 1], "CMPREV"));
        request.conditions.if_revision = Revision(revision);
      }
      request.body = make_body(
          [&](auto& builder) { return keys::CreatePut(builder, static_cast<uint64_t>(ttl_ms)); });
      ASSIGN_OR_RETURN(const txn::Reply reply, write(command.ephemeral, std::move(request)));
      return outcome_of(reply.done ? Kind::kSet : Kind::kNotSet, key, reply);
    }
    case What::kDelete: {
      request.kind = kDelete;
      ASSIGN_OR_RETURN(const txn::Reply reply, write(command.ephemeral, std::move(request)));
      return outcome_of(reply.done ? Kind::kDeleted : Kind::kDoesNotExist, key, reply);
    }
    case What::kExtend: {
      ASSIGN_OR_RETURN(const int64_t ttl_ms, script::ttl_of(values[command.ttl - 1], "EXTEND"));
      if (ttl_ms < 0) return outcome_of(Kind::kInvalidInput, key, {.revision = Revision(0)});
      request.kind = kExtend;
      request.body = make_body([&](auto& builder) {
        return keys::CreateExtend(builder, static_cast<uint64_t>(ttl_ms));
      });
      ASSIGN_OR_RETURN(const txn::Reply reply, write(command.ephemeral, std::move(request)));
      if (reply.done) return outcome_of(Kind::kExtended, key, reply);
      return outcome_of(Kind::kDoesNotExist, key, {.revision = Revision(0)});
    }
    case What::kAdd: {
      ASSIGN_OR_RETURN(const int64_t amount, integer(values[command.value - 1], "ADD"));
      request.kind = kAdd;
      request.body = make_body([&](auto& builder) { return counters::CreateAdd(builder, amount); });
      ASSIGN_OR_RETURN(const txn::Reply reply, write(command.ephemeral, std::move(request)));
      const auto added = Body<counters::Added>::read(reply.body);
      if (!added) return fail(ErrorCode::kVersion, "a node's answer is malformed");
      Outcome outcome = outcome_of(Kind::kSet, key, reply);
      outcome.items[0].value = std::to_string((*added)->value());
      return outcome;
    }
    default: {
      // A read runs as in a transaction that has nothing to commit.
      script::Memory memory(4 * script::kAnswerBytesMax);
      script::Workspace workspace(store_, memory);
      return workspace.carry_out(command, key, values);
    }
  }
}

}  // namespace

bool is_plain(const script::Program& program) {
  return program.is_single && program.commands[0].what != What::kBucket &&
         program.commands[0].what != What::kPrefix;
}

Response run_plain(Suspend s, const ScriptRunner& runner, const ScriptCall& call) {
  ScriptStore store(s, store_of(runner, call, {}));
  ScriptDirect direct(s, runner.durable, runner.ephemeral, store);
  script::Memory memory(runner.memory.bytes_max(), &runner.memory);
  auto outcome = script::Machine(call.program, call.parameters, direct, memory).run();
  // The lock has kept the write from finding an earlier run.
  if (direct.is_locked() && call.again)
    return {.error = {ErrorCode::kUnavailable, "a transaction has locked the key"}};
  if (direct.is_locked()) {
    Response response = script_answer(
        ran_of({.outcome = aborted("Transaction aborted: another one has locked the key"),
                .conflict = true}));
    response.provisional = true;
    return response;
  }
  // The write is on its way, so a timeout aborts nothing.
  if (!outcome && call.may_write() && did_it_happen(outcome.error().code) == Happened::kUnknown)
    return {.error = std::move(outcome.error())};
  if (!outcome) return failed_script(runner, call, std::move(outcome.error()));
  return script_answer(ran_of({.outcome = *std::move(outcome)}), direct.version(),
                       direct.replayed());
}

}  // namespace kahuna::node
