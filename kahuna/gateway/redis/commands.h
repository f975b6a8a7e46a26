// The table of commands, and the functions behind it, by kind.
//
// `Clock`: commands that name a moment go by the node's wall clock.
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
  explicit Commands(const Clock& clock);
  Commands(const Commands&) = delete;
  Commands& operator=(const Commands&) = delete;
  // Case does not matter. Null: there is none.
  const Command* find(std::string_view name) const;
  const std::vector<Command>& all() const { return rows_; }

 private:
  Command runs_script(std::string_view name, int arity, Keys keys, bool writes);

  LockScripts scripts_;
  std::vector<Command> rows_;
  std::unordered_map<std::string_view, const Command*> by_name_;
};

Reply wrong_arity(std::string_view command);
Reply syntax_error();
Reply not_an_integer();

// --- strings.cc ---
using Now = int64_t;  // ms since 1970
Result<Reply> get(Words words, Work& work);
Result<Reply> strlen(Words words, Work& work);
Result<Reply> type(Words words, Work& work);
Result<Reply> exists(Words words, Work& work);
Result<Reply> mget(Words words, Work& work);
Result<Reply> set(Words words, Work& work, Now now);
Result<Reply> setnx(Words words, Work& work);
Result<Reply> setex(Words words, Work& work);  // PSETEX, too
Result<Reply> getset(Words words, Work& work);
Result<Reply> getdel(Words words, Work& work);
Result<Reply> getex(Words words, Work& work, Now now);
Result<Reply> mset(Words words, Work& work);
Result<Reply> msetnx(Words words, Work& work);
Result<Reply> del(Words words, Work& work);
Result<Reply> delex(Words words, Work& work);
Result<Reply> append(Words words, Work& work);
extern const Plain kPlainGet, kPlainSet, kPlainSetnx, kPlainSetex, kPlainDel, kPlainDelex;

// --- expiry.cc ---
Result<Reply> expire(Words words, Work& work, Now now);  // PEXPIRE, EXPIREAT and PEXPIREAT, too
Result<Reply> ttl(Words words, Work& work);              // PTTL, too
Result<Reply> persist(Words words, Work& work);
extern const Plain kPlainExpire;

// --- counting.cc ---
Result<Reply> incr(Words words, Work& work);  // DECR, INCRBY and DECRBY, too
Result<Reply> incrbyfloat(Words words, Work& work);
extern const Plain kPlainIncr;
// The number that a command with kPlainIncr adds; none: the command is wrong.
std::optional<int64_t> amount_added(Words words);
void ask_addition(std::string_view key, int64_t amount, partition::Command& command);

// --- hashes.cc ---
Result<Reply> hset(Words words, Work& work);
Result<Reply> hsetnx(Words words, Work& work);
Result<Reply> hget(Words words, Work& work);
Result<Reply> hmget(Words words, Work& work);
Result<Reply> hgetall(Words words, Work& work);  // HKEYS and HVALS, too
Result<Reply> hdel(Words words, Work& work);
Result<Reply> hexists(Words words, Work& work);
Result<Reply> hlen(Words words, Work& work);
Result<Reply> hincrby(Words words, Work& work);

// --- scan.cc ---
// All keys that a command of this kind looks at begin so.
std::string searched_prefix(Words words);
Result<Reply> scan(Suspend s, Words words, House& house);
Result<Reply> keys(Suspend s, Words words, House& house);
Result<Reply> dbsize(Suspend s, Words words, House& house);

// --- handshake.cc ---
Reply wrong_password();
Reply hello(Words words, Client& client);
Reply auth(Words words, Client& client);
Reply ping(Words words, Client& client);
Reply echo(Words words, Client& client);
Reply select(Words words, Client& client);
Reply client(Words words, Client& client);
Result<Reply> info(Suspend s, Words words, House& house);
Reply command(Words words, Client& client);
Reply config(Words words, Client& client);
Reply time(Words words, Client& client);
Reply cluster(Words words, Client& client);

}  // namespace kahuna::gateway::redis
