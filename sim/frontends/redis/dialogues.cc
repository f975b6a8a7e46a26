#include "sim/frontends/redis/dialogues.h"

#include <fmt/core.h>
#include <fnmatch.h>

#include <algorithm>
#include <array>

#include "sim/faults/spec.h"
#include "sim/frontends/redis/databases.h"
#include "sim/frontends/redis/model/scripts.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

constexpr const char* kEchoScript = "return(ARGV[1])";
constexpr std::string_view kHelloReply =
    "server redis version * proto {1} id {2} mode standalone role master modules";

bool fits_patterns(const Value& reply, const std::string& patterns) {
  std::string text;
  for (const Value& item : flatten(reply))
    text += " " + (item.type == Value::Type::kBulk ? item.text : describe(item));
  text = text.empty() ? "empty" : text.substr(1);
  return std::ranges::any_of(split_list(patterns, '|'), [&](const std::string& pattern) {
    return fnmatch(pattern.c_str(), text.c_str(), 0) == 0;
  });
}

const Dialogue kDialogues[] = {
    {{"CLIENT GETNAME", "nil"},
     {"CLIENT SETNAME {0}", "OK"},
     {"CLIENT GETNAME", "{0}"},
     {"CLIENT ID", "{2}"},
     {"CLIENT SETINFO LIB-NAME sim", "OK"},
     {"CLIENT SETINFO LIB-VER 7", "OK"},
     {"CLIENT INFO", "id={2} * name={0} * db=0 * resp={1} lib-name=sim lib-ver=7?"},
     {"CLIENT LIST", "*id={2} * name={0} *"}},
    {{"HELLO {1} SETNAME {0}", kHelloReply},
     {"HELLO 4", "-NOPROTO*"},
     {"SELECT 3", "OK"},
     {"SELECT 16", "-ERR DB index is out of range"},
     {"CLIENT INFO", "* name={0} * db=3 * resp={1} *"},
     {"RESET", "RESET"},
     {"CLIENT INFO", "id={2} * db=0 * resp=2 *"}},
    {{"CLIENT NO-EVICT ON", "OK"},
     {"CLIENT NO-TOUCH OFF", "OK"},
     {"PING {0}", "{0}"},
     {"TIME", "[0-9]* [0-9]*"},
     {"ROLE", "master 0|slave * connect* 0"},
     {"WAIT 0 0", "0"},
     {"QUIT", "OK"},
     {"PING", "no reply"}},
    {{"COMMAND COUNT", "[1-9][0-9][0-9]"},
     {"COMMAND INFO get nosuch", "get 2 readonly 1 1 1 nil"},
     {"COMMAND GETKEYS MSET a 1 b 2", "a b"},
     {"COMMAND GETKEYS XREAD COUNT 1 STREAMS a b 0 0", "a b"},
     {"COMMAND LIST", "* xadd *"},
     {"COMMAND DOCS", "empty"}},
    {{"INFO", "# Server*redis_version:*connected_clients:[1-9]*role:[ms]*"},
     {"INFO cluster", "# Cluster??cluster_enabled:0??"},
     {"INFO commandstats keyspace", "# Commandstats*# Keyspace*"},
     {"CONFIG GET datab*", "databases 16"},
     {"CONFIG GET maxmemory", "maxmemory [0-9]*"},
     {"CONFIG SET notify-keyspace-events Kn", "-ERR CONFIG SET failed*"}},
    {{"SLOWLOG LEN", "[0-9]*"},
     {"LATENCY LATEST", "empty"},
     {"MODULE LIST", "empty"},
     {"CLUSTER INFO", "-ERR This instance has cluster support disabled"},
     {"SCRIPT KILL", "-NOTBUSY*"},
     {"SCRIPT LOAD {3}", "{4}"},
     {"SCRIPT EXISTS {4} 0000000000000000000000000000000000000000", "1 0"},
     {"EVALSHA_RO {4} 0 {0}", "{0}"}},
    {{"SUBSCRIBE {0}", "subscribe {0} 1"},
     {"PSUBSCRIBE {0}", "psubscribe {0} 2"},
     {"PING", "PONG|pong*"},
     {"UNSUBSCRIBE", "unsubscribe {0} 1"},
     {"PUNSUBSCRIBE {0}", "punsubscribe {0} 0"},
     {"PUBLISH {0} a", "0"},
     {"PUBSUB CHANNELS {0}", "empty"},
     {"PUBSUB NUMPAT", "[0-9]*"}},
    {{"SSUBSCRIBE {0}", "ssubscribe {0} 1"},
     {"SUNSUBSCRIBE {0}", "sunsubscribe {0} 0"},
     {"SPUBLISH {0} a", "0"},
     {"PUBSUB SHARDNUMSUB {0}", "{0} 0"},
     {"PUBSUB SHARDCHANNELS {0}", "empty"}},
    {{"SENTINEL MYID", "????????????????????????????????????????"},
     {"SENTINEL MASTERS", "name mymaster * flags master *|empty"},
     {"SENTINEL REPLICAS mymaster", "name * flags slave *|empty"},
     {"SENTINEL SLAVES mymaster", "name * flags slave *|empty"},
     {"SENTINEL SENTINELS mymaster", "name * flags sentinel *|empty"},
     {"SENTINEL MASTER mymaster", "name mymaster * flags master *"},
     {"SENTINEL CKQUORUM mymaster", "OK [1-9]*"}}};

}  // namespace

std::span<const Dialogue> dialogues() {
  return kDialogues;
}

void run_dialogue(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random) {
  Call call = caller.begin(kDatabaseRoundKey, arrival, false);
  const std::string name = fmt::format("redis-private{}", call.operation),
                    sha = sha_of(kEchoScript);
  const std::unique_ptr<Connection> connection = caller.pool.open(random);
  const Value hello = connection->call(s, std::array{Command{"HELLO"}})[0];
  const auto filled = [&](std::string_view text) {
    return fmt::format(fmt::runtime(text), name, item_of(hello, 5).number, item_of(hello, 7).number,
                       kEchoScript, sha);
  };
  Value outcome = hello;
  for (const DialogueStep& step : kDialogues[random.below(std::size(kDialogues))]) {
    if (outcome.is_error() || outcome.is_unknown() || connection->is_closed()) break;
    const Command command = command_of(filled(step.command));
    const Time began = caller.issuer.state().now();
    const Value reply = connection->send(s, std::array{command})[0];
    if (fits_patterns(reply, filled(step.reply))) continue;
    connection->note_failure(command, reply, began);
    if (is_command_error(reply) || (!reply.is_error() && !reply.is_unknown()))
      caller.reject(call, command, reply);
    outcome = reply;
  }
  caller.end(call, outcome);
}

}  // namespace kahuna::sim::redis
