#include "sim/application/protocols/redis_calls.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <set>

#include "kahuna/gateway/redis/protocol/reader.h"
#include "sim/application/protocols/redis_text.h"

namespace kahuna::sim {
namespace {

// The bytes of the command for the user `default`. None: it has no credentials.
std::optional<std::string> as_default_user(const RedisCommand& command) {
  if (!command.is("AUTH HELLO")) return std::nullopt;
  std::vector<std::string> args = command.args;
  size_t user = 0;
  if (command.is("HELLO"))
    user = command.find("AUTH", command.find("SETNAME", 1) == 1 ? 3 : 1) + 1;
  else if (args.size() == 1)
    args.insert(args.begin(), "");
  if (user + 1 >= args.size()) return std::nullopt;
  args[user] = "default";
  args.insert(args.begin(), command.name);
  std::string bytes = fmt::format("*{}\r\n", args.size());
  for (const std::string& arg : args) bytes += fmt::format("${}\r\n{}\r\n", arg.size(), arg);
  return bytes;
}

class RedisCalls final : public WireProtocol {
 public:
  RedisCalls(Timeline& timeline, RedisKnowledge& knowledge, const Machine& owner)
      : timeline_(timeline), knowledge_(knowledge), subscriber_(&owner) {}

  WireOutput on_send(const Machine& caller, std::string_view bytes) override {
    WireOutput output;
    // Each command ends with a line. The reader gets single lines, so that the ends are known here.
    while (!bytes.empty() && !is_damaged_) {
      const std::string_view line = bytes.substr(0, std::min(bytes.find('\n'), bytes.size()) + 1);
      bytes.remove_prefix(line.size());
      unsent_ += line;
      requests_.add(as_bytes(line));
      while (std::optional<RedisCommand> command = next_command()) {
        output.bytes += as_default_user(*command).value_or(std::exchange(unsent_, {}));
        output.is_step |= !command->is_handshake();
        begin(caller, *std::move(command));
      }
      requests_.keep();
    }
    output.bytes += bytes;
    return output;
  }

  void on_data(std::string_view bytes) override {
    while (const std::optional<RedisReply> reply = replies_.next(bytes)) {
      if (is_message(*reply))
        show_message(*reply);
      else if (confirmations_left_ > 0)
        --confirmations_left_;
      else if (!sent_.empty())
        on_reply(*reply);
      else
        record_arrival(timeline_, *subscriber_, "received " + reply->shown());
    }
  }

  std::vector<Waiting> on_end(bool is_lost) override {
    if (is_lost && is_subscribed())
      record_arrival(timeline_, *subscriber_, "subscription -> connection lost",
                     CallOutcome::kFailed);
    channels_.clear();
    if (std::ranges::none_of(sent_, [](const Sent& each) { return each.command.is("EXEC"); }))
      discard_queued();
    std::vector<Waiting> waiting;
    for (const std::deque<Sent>& list : {std::exchange(queued_, {}), std::exchange(sent_, {})})
      for (const Sent& each : list) {
        if (each.command.is("QUIT"))
          timeline_.drop(each.call);
        else
          waiting.push_back({each.call, each.at, each.command.is_handshake()});
      }
    return waiting;
  }

 private:
  using RequestReader = gateway::redis::Reader;
  struct Sent {
    RedisCommand command;
    const RedisScript* script;
    const Machine* caller;
    uint64_t call;
    TrueTime at;
  };

  std::optional<RedisCommand> next_command() {
    using Words = std::vector<std::string_view>;
    if (is_damaged_) return std::nullopt;
    const Result<RequestReader::Found> found = requests_.next();
    is_damaged_ = !found;
    if (is_damaged_) return RedisCommand(Words{"(malformed)"});
    if (*found == RequestReader::Found::kNothing) return std::nullopt;
    if (*found == RequestReader::Found::kRequest) return RedisCommand(requests_.args());
    return RedisCommand(Words{requests_.refused_name(), "..."});
  }

  void begin(const Machine& caller, RedisCommand command) {
    const RedisScript* script = knowledge_.script_of(command);
    CallRequest request = redis_request(command, script, database_);
    if (command.is("EXEC DISCARD RESET")) has_sent_multi_ = false;
    if (has_sent_multi_)
      request.text.insert(0, "  ");
    else if (knowledge_.is_renewal(command, {database_, timeline_.now()}, nullptr))
      request.effect = CallEffect::kRenewal;
    has_sent_multi_ |= command.is("MULTI");
    const uint64_t call = timeline_.begin(caller, std::move(request));
    sent_.push_back({std::move(command), script, &caller, call, timeline_.now()});
  }

  void on_reply(const RedisReply& reply) {
    Sent sent = std::move(sent_.front());
    sent_.pop_front();
    const RedisCommand& command = sent.command;
    if (reply.type == '+' && (queued_.empty() ? command.is("MULTI") : reply.text == "QUEUED"))
      return queued_.push_back(std::move(sent));
    if (command.is("EXEC") && !queued_.empty()) return end_transaction(sent, reply);
    if (command.is("DISCARD RESET") && !reply.is_error()) discard_queued();
    CallResult result = redis_result(command, reply);
    if (command.is_blocking() && reply.is_nil()) result.text = "timeout (nil)";
    if (command.name.ends_with("SUBSCRIBE") && !reply.is_error()) {
      change_subscriptions(sent, reply);
      result.text = "OK";
    }
    end(sent, apply(sent, reply), std::move(result));
  }

  // Records what the command has changed.
  CallEffect apply(const Sent& sent, const RedisReply& reply) {
    const RedisCommand& command = sent.command;
    const RedisKnowledge::Place place{database_, sent.at};
    const CallEffect effect = redis_effect(command, sent.script, &reply);
    const bool is_renewal = knowledge_.is_renewal(command, place, &reply);
    if (!reply.is_error()) {
      if (effect != CallEffect::kNone) knowledge_.record_write(command, place);
      if (command.is("SELECT RESET")) database_ = parse_number(command.arg(0)).value_or(0);
      if (command.is("RESET")) channels_.clear();
    }
    return is_renewal ? CallEffect::kRenewal : effect;
  }

  void end(const Sent& sent, CallEffect effect, CallResult result) {
    // Libraries probe with the other commands of a handshake, and go on after their errors.
    const bool matters = result.outcome != CallOutcome::kOk && sent.command.is("HELLO AUTH SELECT");
    if (sent.command.is_handshake() && !matters) return timeline_.drop(sent.call);
    timeline_.set_effect(sent.call, effect);
    timeline_.end(sent.call, std::move(result));
  }

  void end_transaction(const Sent& exec, const RedisReply& reply) {
    if (reply.type != '*' || reply.items.size() + 1 != queued_.size()) {
      CallResult result = redis_result(exec.command, reply);
      if (reply.is_nil()) result = {CallOutcome::kFailed, "aborted: a watched key has changed"};
      if (reply.text.starts_with("EXECABORT")) result.text.insert(0, "aborted: ");
      if (result.outcome == CallOutcome::kFailed)
        discard_queued();
      else
        end_queued({CallOutcome::kUnknown, "outcome unknown"});
      return end(exec, CallEffect::kWrite, std::move(result));
    }
    // All lines of a transaction have one effect, so that none of a write is folded.
    CallEffect effect = CallEffect::kNone;
    for (size_t i = 1; i < queued_.size(); ++i)
      if (apply(queued_[i], reply.items[i - 1]) != CallEffect::kNone) effect = CallEffect::kWrite;
    end(queued_[0], effect, {CallOutcome::kOk, "", reply.shape()});
    for (size_t i = 1; i < queued_.size(); ++i) {
      CallResult result = redis_result(queued_[i].command, reply.items[i - 1]);
      result.shape = reply.shape();
      end(queued_[i], effect, std::move(result));
    }
    queued_.clear();
    end(exec, effect, {CallOutcome::kOk, "committed", reply.shape()});
  }

  void discard_queued() { end_queued({CallOutcome::kFailed, "not executed"}); }

  void end_queued(const CallResult& result) {
    for (const Sent& each : std::exchange(queued_, {}))
      end(each, CallEffect::kWrite, each.command.is("MULTI") ? CallResult{result.outcome} : result);
  }

  // The node confirms each channel by itself. `reply` is the first confirmation.
  void change_subscriptions(const Sent& sent, const RedisReply& reply) {
    const RedisCommand& command = sent.command;
    const size_t un = command.name.find("UN");
    const bool adds = un == std::string::npos;
    std::set<std::string>& names =
        channels_[adds ? command.name : std::string(command.name).erase(un, 2)];
    const size_t count =
        command.args.empty() ? std::exchange(names, {}).size() : command.args.size();
    confirmations_left_ = std::max<size_t>(count, 1) - 1;
    message_type_ = reply.type;
    if (adds) {
      names.insert(command.args.begin(), command.args.end());
      subscriber_ = sent.caller;
    } else {
      for (const std::string& name : command.args) names.erase(name);
    }
  }

  bool is_subscribed() const {
    return std::ranges::any_of(channels_, [](const auto& kind) { return !kind.second.empty(); });
  }

  bool is_message(const RedisReply& reply) const {
    if (reply.items.empty()) return false;
    if (reply.type == '>') return !reply.items[0].text.ends_with("subscribe");
    return reply.type == message_type_ && (is_subscribed() || confirmations_left_ > 0) &&
           is_among(reply.items[0].text, "message pmessage smessage");
  }

  void show_message(const RedisReply& reply) {
    const std::vector<RedisReply>& items = reply.items;
    record_arrival(timeline_, *subscriber_,
                   items.size() >= 3 && items[0].text.ends_with("message")
                       ? fmt::format("message on {}: {}", items[items.size() - 2].shown(),
                                     items.back().shown())
                       : "push " + reply.shown());
  }

  Timeline& timeline_;
  RedisKnowledge& knowledge_;
  RequestReader requests_;
  RedisReplyReader replies_;
  std::string unsent_;       // the bytes of an incomplete command
  std::deque<Sent> sent_;    // without a reply
  std::deque<Sent> queued_;  // MULTI, and the commands that wait for its EXEC
  uint64_t database_ = 0;
  bool has_sent_multi_ = false;
  bool is_damaged_ = false;  // the node will refuse the bytes, and close

  std::map<std::string, std::set<std::string>> channels_;  // by the command that subscribes
  const Machine* subscriber_;                              // messages show under it
  size_t confirmations_left_ = 0;
  char message_type_ = '>';  // '*' in RESP2
};

}  // namespace

std::unique_ptr<WireProtocol> redis_calls(Timeline& timeline, RedisKnowledge& knowledge,
                                          const Machine& owner) {
  return std::make_unique<RedisCalls>(timeline, knowledge, owner);
}

}  // namespace kahuna::sim
