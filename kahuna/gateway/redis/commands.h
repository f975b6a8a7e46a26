// The table of Redis commands, and the functions that execute them, grouped by source file.
// Commands with an absolute time use the node's wall clock.
#pragma once

#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/gateway/redis/command.h"
#include "kahuna/gateway/redis/lock_scripts.h"
#include "runtime/host.h"

namespace kahuna::gateway::redis {

class Commands {
 public:
  Commands(const Clock& clock, LockScripts& scripts);  // both outlive it
  Commands(const Commands&) = delete;
  Commands& operator=(const Commands&) = delete;
  // Case does not matter. Null: there is none.
  const Command* find(std::string_view name) const;
  const std::vector<Command>& all() const { return rows_; }

 private:
  Command runs_script(std::string_view name, int arity, Keys keys, bool writes);

  LockScripts& scripts_;
  std::vector<Command> rows_;
  std::unordered_map<std::string_view, const Command*> by_name_;
};

Reply wrong_arity(std::string_view command);
Reply syntax_error();
Reply not_an_integer();

// --- strings.cc ---
using Now = int64_t;  // ms since 1970
Result<Reply> get(Args args, Database& db);
Result<Reply> strlen(Args args, Database& db);
Result<Reply> type(Args args, Database& db);
Result<Reply> exists(Args args, Database& db);
Result<Reply> mget(Args args, Database& db);
Result<Reply> set(Args args, Database& db, Now now);
Result<Reply> setnx(Args args, Database& db);
Result<Reply> setex(Args args, Database& db);  // PSETEX, too
Result<Reply> getset(Args args, Database& db);
Result<Reply> getdel(Args args, Database& db);
Result<Reply> getex(Args args, Database& db, Now now);
Result<Reply> mset(Args args, Database& db);
Result<Reply> msetnx(Args args, Database& db);
Result<Reply> del(Args args, Database& db);
Result<Reply> delex(Args args, Database& db);
Result<Reply> append(Args args, Database& db);
extern const FastPath kFastGet, kFastSet, kFastSetnx, kFastSetex, kFastDel, kFastDelex;

// --- expiry.cc ---
Result<Reply> expire(Args args, Database& db, Now now);  // PEXPIRE, EXPIREAT and PEXPIREAT, too
Result<Reply> ttl(Args args, Database& db);              // PTTL, too
Result<Reply> persist(Args args, Database& db);
extern const FastPath kFastExpire;

// --- counting.cc ---
Result<Reply> incr(Args args, Database& db);  // DECR, INCRBY and DECRBY, too
Result<Reply> incrbyfloat(Args args, Database& db);
extern const FastPath kFastIncr;
// The number that a command with kFastIncr adds; none: the command is wrong.
std::optional<int64_t> amount_added(Args args);
void encode_addition(std::string_view key, int64_t amount, partition::Command& command);

// --- hashes.cc ---
Result<Reply> hset(Args args, Database& db);
Result<Reply> hsetnx(Args args, Database& db);
Result<Reply> hget(Args args, Database& db);
Result<Reply> hmget(Args args, Database& db);
Result<Reply> hgetall(Args args, Database& db);  // HKEYS and HVALS, too
Result<Reply> hdel(Args args, Database& db);
Result<Reply> hexists(Args args, Database& db);
Result<Reply> hlen(Args args, Database& db);
Result<Reply> hincrby(Args args, Database& db);

// --- scan.cc ---
// All keys that a command of this kind looks at begin so.
std::string searched_prefix(Args args);
Result<Reply> scan(Suspend s, Args args, ServerContext& context);
Result<Reply> keys(Suspend s, Args args, ServerContext& context);
Result<Reply> dbsize(Suspend s, Args args, ServerContext& context);

// --- handshake.cc ---
Reply wrong_password();
Reply hello(Args args, Client& client);
Reply auth(Args args, Client& client);
Reply ping(Args args, Client& client);
Reply echo(Args args, Client& client);
Reply select(Args args, Client& client);
Reply client(Args args, Client& client);
Result<Reply> info(Suspend s, Args args, ServerContext& context);
Reply command(Args args, Client& client);
Reply config(Args args, Client& client);
Reply time(Args args, Client& client);
Reply cluster(Args args, Client& client);

}  // namespace kahuna::gateway::redis
