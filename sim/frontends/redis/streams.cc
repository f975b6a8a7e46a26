#include "sim/frontends/redis/streams.h"

#include <fmt/core.h>

#include <array>

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {
namespace {

constexpr size_t kCallsPerStream = 120;
constexpr const char* kStreamStateScript = R"(
if redis.call('EXISTS', KEYS[1]) == 0 then return {{}, {}} end
local function pending(...) return redis.call('XPENDING', KEYS[1], 'g', '-', '+', 100000, ...) end
return {redis.call('XRANGE', KEYS[1], '-', '+'), pending(), pending('a'), pending('b')})";

// After `skipped` texts, each entry has three: its id, its field and its value.
StreamEntries stream_entries_in(const Value& reply, size_t skipped) {
  StreamEntries entries;
  const std::vector<Value> texts = flatten(reply);
  for (size_t i = skipped; i + 2 < texts.size(); i += 3)
    entries.emplace_back(entry_id_of(texts[i].text), texts[i + 2].text);
  return entries;
}

struct StreamClient {
  using What = StreamCall::What;

  Suspend s;
  Caller& caller;
  const std::string& key;
  uint64_t arrival;
  RandomStream& random;

  StreamLog& log() const { return caller.transcript().streams[key]; }
  StreamCall& begin(What what) const {
    return log().calls.emplace_back(caller.begin(key, arrival, what != What::kRead), what);
  }

  // Alone, in a script or in MULTI. None: it is not done.
  std::optional<Value> send(Call& call, const Command& command) const {
    const uint64_t form = random.below(6);
    std::vector<Command> commands{command};
    if (form == 0) commands = {{"MULTI"}, command, {"EXEC"}};
    if (form == 1)
      commands[0].insert(commands[0].begin(),
                         {"EVAL", "return redis.call(unpack(ARGV))", "1", key});
    Value reply = caller.send(s, commands, random);
    if (form == 0 && reply.items.size() == 1) reply = Value(reply.items[0]);
    if (reply.text.starts_with("BUSYGROUP")) reply = Value::status("OK");
    if (reply.text.starts_with("NOGROUP") || (form != 0 && is_command_error(reply)))
      caller.reject(call, command, reply);
    return caller.end(call, reply) ? std::optional(reply) : std::nullopt;
  }

  bool create_group() const {
    Call call = caller.begin(key, arrival);
    return send(call, {"XGROUP", "CREATE", key, "g", "0", "MKSTREAM"}).has_value();
  }

  void add() const {
    const std::string text =
        long_word(fmt::format("e{}", ++caller.transcript().elements), random.between(20, 600));
    StreamCall& add = begin(What::kAdd);
    add.entries = {{EntryId(), text}};
    if (const auto reply = send(add.call, {"XADD", key, "*", "f", text}))
      add.entries[0].first = entry_id_of(reply->text);
  }

  const StreamEntries& read(StreamCall& read, const std::string& head,
                            const std::string& id) const {
    read.count = random.between(1, 6);
    const char* block = std::array{"", " BLOCK 1", " BLOCK 50", " BLOCK 300"}[random.below(4)];
    const std::string line =
        fmt::format("{} COUNT {}{} STREAMS {} {}", head, read.count, block, key, id);
    if (const auto reply = send(read.call, command_of(line)))
      read.entries = stream_entries_in(*reply, 1);
    return read.entries;
  }

  void follow() const {
    StreamCall& call = begin(What::kRead);
    call.after = log().cursor;
    const StreamEntries& entries = read(call, "XREAD", entry_id_text(call.after));
    if (!entries.empty()) log().cursor = entries.back().first;
  }

  StreamEntries claim(const std::string& consumer) const {
    Call call = caller.begin(key, arrival);
    const auto reply = send(call, {"XAUTOCLAIM", key, "g", consumer, "0", "-", "COUNT", "3"});
    return reply ? stream_entries_in(*reply, 1) : StreamEntries();
  }

  void consume() const {
    const std::string consumer = random.chance(1, 2) ? "a" : "b";
    const StreamEntries entries =
        random.chance(1, 4) ? claim(consumer)
                            : read(begin(What::kDeliver), "XREADGROUP GROUP g " + consumer, ">");
    if (entries.empty() || caller.pool.is_stopped() || random.chance(1, 2)) return;
    StreamCall& ack = begin(What::kAck);
    ack.entries = entries;
    Command command{"XACK", key, "g"};
    for (const auto& [id, text] : entries) command.push_back(entry_id_text(id));
    send(ack.call, command);
  }
};

}  // namespace

void Streams::round(Suspend s, uint64_t arrival, RandomStream& random) {
  auto& streams = caller_.transcript().streams;
  std::string key;
  for (int number = 0; key.empty() || streams[key].calls.size() >= kCallsPerStream; ++number)
    key = fmt::format("{}{}", kPrefix, number);
  if (!StreamClient{s, caller_, key, arrival, random}.create_group()) return;
  using Client = StreamClient;
  for (uint64_t i = 0; const auto role : {&Client::add, &Client::add, &Client::consume,
                                          &Client::consume, &Client::follow})
    s.fibers().spawn(
        "redis stream", [=, this, its = random.split("stream", i++)](Suspend w) mutable {
          for (uint64_t calls = its.between(1, 3); calls > 0; --calls) {
            w.sleep_until(w.fibers().clock().now() + Duration::millis(int64_t(its.below(40))));
            if (!caller_.pool.is_stopped()) (Client{w, caller_, key, arrival, its}.*role)();
          }
        });
}

void Streams::read(Suspend s, const std::string& key, Issuer::Done done) {
  Call call = caller_.begin(key, kNoArrival, false);
  const Command command{"EVAL_RO", kStreamStateScript, "1", key};
  const std::optional<Value> state = caller_.read_healed(s, command);
  caller_.end(call, Value::nil(), std::move(done));
  if (!state) return;
  if (state->items.empty()) return caller_.reject(call, command, *state);
  StreamLog& log = caller_.transcript().streams[key];
  log.final_read = call;
  log.entries = stream_entries_in(state->items[0], 0);
  log.pending = log.owned = {};
  for (size_t i = 1; i < state->items.size(); ++i)
    for (const Value& row : state->items[i].items)
      (i == 1 ? log.pending : log.owned).insert(entry_id_of(row.items.at(0).text));
}

}  // namespace kahuna::sim::redis
