#include "kahuna/node/auth/rights.h"

#include <sstream>

#include "kahuna/access/admin_command.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/steps.h"
#include "kahuna/script/machine.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/leases_generated.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"
#include "schemas/watch_generated.h"

namespace kahuna::node {
namespace rights {
namespace {

using access::Right;

template <class Table>
Result<Body<Table>> body_of(const Request& request) {
  auto body = Body<Table>::read(request.command.body);
  if (!body) return fail(ErrorCode::kInvalid, "the request's body is malformed");
  return *std::move(body);
}

Result<> on_listing(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto list, body_of<keys::List>(request));
  return caller.may_all(Right::kRead, view_of(list->prefix()));
}

Result<> on_watch(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto watch, body_of<watch::Watch>(request));
  return watch->prefix() ? caller.may_all(Right::kRead, request.command.key)
                         : caller.may(Right::kRead, request.command.key);
}

// A request that names no owner concerns all holders.
Result<> on_held_lock(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto holder, body_of<locks::Owner>(request));
  return caller.may(view_of(holder->owner()).empty() ? Right::kAdmin : Right::kWrite,
                    request.command.key);
}

Result<> on_attachment(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto attach, body_of<leases::Attach>(request));
  return caller.may(Right::kWrite, view_of(attach->key()));
}

// Transactions name positions: that of one key, or a range inside one bucket.
template <class Table>
Result<> on_positions(Caller& caller, Right right, const Table& range) {
  const std::string_view from = view_of(range.from()), to = view_of(range.to());
  std::string key = partition::key_of(from);
  if (!range.to() && !key.empty()) return caller.may(right, key);
  if (key.empty()) key = partition::key_of(std::string(from) + std::string("\0\1", 2));
  if (key.size() > partition::kKeyBytesMax + 1 || to.empty()) key.clear();
  // The first bound may have further slashes behind the bucket's name.
  constexpr int kBucketsTriedMax = 8;
  for (int tried = 0; tried < kBucketsTriedMax && key.contains('/'); ++tried) {
    key.resize(key.rfind('/'));
    if (from >= partition::position_in(key, key + "/") &&
        to <= partition::position_in(key, key + "0"))
      return caller.may_all(right, key + "/");
  }
  return caller.may_administer("a range of keys beyond one bucket");
}

// The request's own key only chooses the partition that decides.
Result<> on_commit(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto transaction, body_of<txn::Transaction>(request));
  for (const txn::Read* read : all(transaction->reads()))
    RETURN_IF_ERROR(on_positions(caller, Right::kRead, *read));
  for (const txn::Write* write : all(transaction->writes())) {
    RETURN_IF_ERROR(caller.may(Right::kWrite, view_of(write->key())));
  }
  if (transaction->receipts()) RETURN_IF_ERROR(caller.may_administer("a commit with receipts"));
  if (transaction->ephemeral_reads() || transaction->ephemeral_writes())
    RETURN_IF_ERROR(caller.may_administer("a commit with both kinds of keys"));
  for (const txn::Condition* condition : all(transaction->conditions()))
    RETURN_IF_ERROR(caller.may(Right::kRead, view_of(condition->key())));
  for (const auto* steps : {transaction->then(), transaction->otherwise()})
    for (const txn::Step* step : all(steps)) {
      const bool reads = partition::Step::What(step->what()) == partition::Step::What::kGet;
      RETURN_IF_ERROR(caller.may(reads ? Right::kRead : Right::kWrite, view_of(step->key())));
    }
  return caller.may_somewhere(Right::kRead);
}

Result<> on_read(Caller& caller, const Request& request) {
  if (!request.command.value.empty())
    if (const auto queue = Body<txn::Queue>::read(request.command.value))
      for (const txn::Read* read : all((*queue)->earlier()))
        RETURN_IF_ERROR(on_positions(caller, Right::kRead, *read));
  return caller.may(Right::kRead, request.command.key);
}

Result<> on_local_read(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto local_read, body_of<txn::LocalRead>(request));
  for (const txn::Read* read : all(local_read->earlier()))
    RETURN_IF_ERROR(on_positions(caller, Right::kRead, *read));
  return on_read(caller, request);
}

// Like a read, a claim may lock a key that it will not write.
Result<> on_claim(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto claims, body_of<txn::Claims>(request));
  for (const txn::Claim* claim : all(claims->claims()))
    RETURN_IF_ERROR(on_positions(caller, Right::kRead, *claim));
  return caller.may_somewhere(Right::kRead);
}

Result<> on_confirm(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto confirm, body_of<txn::Confirm>(request));
  for (const txn::Read* read : all(confirm->reads()))
    RETURN_IF_ERROR(on_positions(caller, Right::kRead, *read));
  for (const txn::Key* key : all(confirm->keys()))
    RETURN_IF_ERROR(caller.may(Right::kRead, view_of(key->bytes())));
  return caller.may_somewhere(Right::kRead);
}

Result<> on_transaction_lock(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const auto lock, body_of<txn::Lock>(request));
  // Only frontends take such locks. The answer names the holder's client id, with which others could act for it.
  if (lock->firm() || request.age == kNoWait)
    return caller.may_administer("a lock that does not wait");
  return on_positions(caller, lock->exclusive() ? Right::kWrite : Right::kRead, *lock);
}

// A node's certificate lets it ask to join under its own name.
Result<> on_members(Caller& caller, const Request& request) {
  const std::string action = "members " + access::shown(request.argument());
  std::string verb, id, name;
  std::istringstream(request.argument()) >> verb >> id >> name;
  if (verb != "join" || !caller.speaks_for(name)) return caller.may_administer(action);
  caller.note("admin", action);
  return {};
}

// Any reader may keep its own listing alive (kahuna/client/snapshot_hold.h). Such a hold has a random
// name and a short life.
Result<> on_hold(Caller& caller, const Request& request) {
  constexpr uint64_t kReaderHoldMsMax = 600'000;
  ASSIGN_OR_RETURN(const auto hold, body_of<keys::Hold>(request));
  if (request.argument().starts_with("reader-") && hold->ttl_ms() <= kReaderHoldMsMax)
    return caller.may_somewhere(Right::kRead);
  return caller.may_all(Right::kRead, "");
}

Result<> on_users(Caller& caller, const Request& request) {
  ASSIGN_OR_RETURN(const access::AdminCommand admin,
                   access::decode_admin_command(request.command.body));
  return caller.may_administer(access::describe(admin));
}

}  // namespace
}  // namespace rights

Result<> authorize(Caller& caller, const Handlers& handlers, const Request& request) {
  using access::Right;
  using enum partition::Permission;
  const std::string& key = request.command.key;
  switch (handlers.permission_of(request.kind())) {
    case kSignedIn:
      // That report moves the times of day of all clients.
      if (request.command.body == kUndatedWrites) return caller.may_all(Right::kAdmin, "");
      return caller.may_enter();
    case kReadKey: return rights::on_read(caller, request);
    case kWriteKey: return caller.may(Right::kWrite, key);
    case kAdminKey: return caller.may(Right::kAdmin, key);
    case kReadBucket: return caller.may_all(Right::kRead, key + "/");
    case kReadAll: return caller.may_all(Right::kRead, "");
    case kReadSomewhere: return caller.may_somewhere(Right::kRead);
    case kWriteSomewhere: return caller.may_somewhere(Right::kWrite);
    case kLeaseKeys:  // send_as() checks the keys
      return caller.may_somewhere(handlers.writes(request.kind()) ? Right::kWrite : Right::kRead);
    case kAttach: return rights::on_attachment(caller, request);
    case kHeldLock: return rights::on_held_lock(caller, request);
    case kCommit: return rights::on_commit(caller, request);
    case kTxnRead: return rights::on_local_read(caller, request);
    case kTxnConfirm: return rights::on_confirm(caller, request);
    case kTxnLock: return rights::on_transaction_lock(caller, request);
    case kTxnClaim: return rights::on_claim(caller, request);
    case kList: return rights::on_listing(caller, request);
    case kWatch: return rights::on_watch(caller, request);
    case kHold: return rights::on_hold(caller, request);
    case kMembers: return rights::on_members(caller, request);
    case kUsers: return rights::on_users(caller, request);
    case kPlace: return caller.may_administer(access::shown(key));
    case kScrub:  // without a node's name, it only reports the progress
      if (key.empty()) return caller.may_enter();
      break;
    case kUnset:
    case kAdmin: break;
  }
  std::string name(handlers.name_of(request.kind()));
  if (name == "other") name = "request of kind " + std::to_string(static_cast<int>(request.kind()));
  return caller.may_administer(name + " " + access::shown(key));
}

Result<> authorize(Caller& caller, const script::Command& command, std::string name) {
  using enum script::Command::What;
  if (command.what == kNext) name.insert(0, partition::kSequencePrefix);
  if (command.what == kRequire) name.insert(0, partition::kLockPrefix);
  if (command.what == kBucket) name += '/';
  const bool writes = command.writes() || command.what == kNext;
  const auto right = writes ? access::Right::kWrite : access::Right::kRead;
  return command.what == kBucket || command.what == kPrefix ? caller.may_all(right, name)
                                                            : caller.may(right, name);
}

Result<> authorize(Caller& caller, const script::Program& program,
                   const std::vector<script::Parameter>& parameters) {
  for (const script::Command& command : program.commands) {
    if (command.computed_key != 0) continue;
    ASSIGN_OR_RETURN(std::string name, script::key_of(command, parameters));
    RETURN_IF_ERROR(authorize(caller, command, std::move(name)));
  }
  return {};
}

}  // namespace kahuna::node
