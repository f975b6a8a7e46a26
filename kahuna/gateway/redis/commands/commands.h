// The table of Redis commands, and the functions that execute them, grouped by source file.
// Commands with an absolute time use the members' time of day (node/api/agreed_clock.h).
#pragma once

#include <initializer_list>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/gateway/redis/commands/command.h"
#include "runtime/host.h"

namespace kahuna::gateway::redis {

class Commands {
 public:
  explicit Commands(const Clock& clock);  // the clock outlives it
  explicit Commands(std::vector<Command> rows);
  Commands(const Commands&) = delete;
  Commands& operator=(const Commands&) = delete;
  // Case does not matter. Null: there is none.
  const Command* find(std::string_view name) const;
  // A subcommand may have a row of its own.
  const Command* find(Args args) const;
  const std::vector<Command>& all() const { return rows_; }

 private:
  std::vector<Command> rows_;
  std::unordered_map<std::string_view, const Command*> by_name_;
};

Reply wrong_arity(std::string_view command);
Reply syntax_error();
Reply not_an_integer();
Reply still_starting();
// The reply to HELP, to an unknown subcommand, and to one of these forms with other arguments.
Reply other_subcommand(Args args, std::initializer_list<std::string_view> forms);

// --- strings.cc ---
using Now = int64_t;  // ms since 1970
Result<Reply> get(Args args, Database& db);
Result<Reply> strlen(Args args, Database& db);
Result<Reply> type(Args args, Database& db);
Result<Reply> digest(Args args, Database& db);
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
Result<Reply> msetex(Args args, Database& db, Now now);
Result<Reply> del(Args args, Database& db);
Result<Reply> delex(Args args, Database& db);
Result<Reply> append(Args args, Database& db);
extern const FastPath kFastGet, kFastSet, kFastSetnx, kFastSetex, kFastDel, kFastDelex;

// --- expiry.cc ---
Result<Reply> expire(Args args, Database& db, Now now);      // PEXPIRE, EXPIREAT and PEXPIREAT, too
Result<Reply> ttl(Args args, Database& db);                  // PTTL, too
Result<Reply> expiretime(Args args, Database& db, Now now);  // PEXPIRETIME, too
Result<Reply> persist(Args args, Database& db);
extern const FastPath kFastExpire;

// --- counting.cc ---
Result<Reply> incr(Args args, Database& db);  // DECR, INCRBY and DECRBY, too
Result<Reply> incrbyfloat(Args args, Database& db);
extern const FastPath kFastIncr;
// The number that a command with kFastIncr adds; none: the command is wrong.
std::optional<int64_t> amount_added(Args args);
void encode_addition(std::string_view key, int64_t amount, partition::Command& command);

// --- substrings.cc ---
Result<Reply> getrange(Args args, Database& db);
Result<Reply> setrange(Args args, Database& db);
Result<Reply> getbit(Args args, Database& db);
Result<Reply> setbit(Args args, Database& db);
Result<Reply> bitcount(Args args, Database& db);
Result<Reply> bitpos(Args args, Database& db);

// --- bitop.cc, bitfield.cc and lcs.cc ---
Result<Reply> bitop(Args args, Database& db);
Result<Reply> bitfield(Args args, Database& db);  // BITFIELD_RO, too
Result<Reply> lcs(Args args, Database& db);

// --- keys.cc ---
Result<Reply> rename(Args args, Database& db);  // RENAMENX, too
Result<Reply> move(Args args, Database& db);
Result<Reply> copy(Args args, Database& db);
Result<Reply> object(Args args, Database& db);
Result<Reply> memory(Args args, Database& db);

// --- scan.cc ---
void needs_to_list(Args args, const NeedRight& need);
void needs_to_flush(Args args, const NeedRight& need);
Result<Reply> scan(Args args, Scope& scope);
Result<Reply> keys(Args args, Scope& scope);
Result<Reply> dbsize(Args args, Scope& scope);
Result<Reply> randomkey(Args args, Scope& scope);
Result<Reply> flush(Args args, Scope& scope);

// --- scripts.cc ---
void needs_to_evaluate(Args args, const NeedRight& need);
void needs_to_manage_scripts(Args args, const NeedRight& need);
Result<Reply> eval(Args args, Scope& scope);
Result<Reply> script(Args args, Scope& scope);

// --- messages.cc ---
void needs_to_publish(Args args, const NeedRight& need);
void needs_to_subscribe(Args args, const NeedRight& need);
void needs_to_list_channels(Args args, const NeedRight& need);
Result<Reply> publish(Args args, Scope& scope);
Result<Reply> pubsub(Args args, Scope& scope);

// --- info.cc ---
void needs_to_inform(Args args, const NeedRight& need);
void needs_to_configure(Args args, const NeedRight& need);
Result<Reply> info(Args args, Scope& scope);
Result<Reply> config(Args args, Scope& scope);
Result<Reply> sentinel(Args args, Scope& scope);
Result<Reply> role(Args args, Scope& scope);
Reply wait(Args args, Client& client);
Reply latency(Args args, Client& client);
Reply module(Args args, Client& client);

// --- handshake.cc ---
Reply wrong_password();
Reply hello(Args args, Client& client);
Reply auth(Args args, Client& client);
Reply ping(Args args, Client& client);
Reply echo(Args args, Client& client);
Reply select(Args args, Client& client);
void needs_to_list_clients(Args args, const NeedRight& need);
Reply client(Args args, Client& client);
Result<Reply> client_list(Args args, Scope& scope);
Reply command(Args args, Client& client);
Reply time(Args args, Client& client);
Reply cluster(Args args, Client& client);

}  // namespace kahuna::gateway::redis
