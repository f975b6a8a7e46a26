// A Caller authenticates and authorizes one client: it holds the credentials, the user that they name, and that
// user's rights. A frontend calls prepare() before any check, unless is_ready(). Lives on one loop.
//
//   CLR1 every check uses the current users, so a change reaches open connections;
//   CLR2 wrong credentials are refused. They never fall back to the certificate or to the anonymous role;
//   CLR3 every refusal for credentials or rights goes to the audit log;
//   CLR4 a request that waits checks its rights again, by a monitor or before each delivery.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "kahuna/access/credentials.h"
#include "kahuna/access/users.h"
#include "runtime/fiber.h"
#include "runtime/ids.h"
#include "runtime/memory_budget.h"

namespace kahuna::accounts {
struct Accounts;
}

namespace kahuna::node {

class Gate;

class Caller : public std::enable_shared_from_this<Caller> {
 public:
  using Right = access::Right;

  // `frontend` is a string literal. A shared_ptr must own this.
  Caller(Gate& gate, std::string_view frontend, const Address& from, Certified certified,
         access::Credentials credentials);

  // For a user that a frontend has authenticated, perhaps on another node. Empty: anonymous.
  static std::shared_ptr<Caller> of_user(Gate& gate, std::string_view frontend, std::string user);

  // Calls `review` with this caller prepared whenever its rights may have changed, until the result is
  // destroyed. Null without users.
  using Monitor = std::shared_ptr<void>;
  [[nodiscard]] Monitor monitor(std::function<void()> review);

  // From now on each check counts that connection for the user, and may fail for the user's limit.
  void bind(CountedPtr<MemoryAccount> account) { account_ = std::move(account); }

  // False: a password is to be checked, or the users are to be confirmed.
  bool is_ready();
  // `done` may run at once.
  void prepare(Callback<void()> done);
  void prepare(Suspend s);
  // prepare(), and signs the account in if may_enter() would pass. Writes nothing to the audit log.
  void sign_in(const CountedPtr<MemoryAccount>& account, Callback<void()> done = [] {});

  // Checks. Errors: kUnauthenticated, kDenied; kUnavailable and kOverloaded when the node cannot decide now.

  // The caller is a user, or the anonymous role has some right. That is enough to see a node's status. The last known
  // users count, because operators need the status most when there is no majority.
  Result<> may_enter();
  // `key` as partitions name it: locks and sequences have their prefixes (kahuna/partition/format/position.h).
  Result<> may(Right right, std::string_view key);
  Result<> may_all(Right right, std::string_view prefix);
  // On one prefix at least.
  Result<> may_somewhere(Right right);
  // Needs admin on all keys. The audit log names `action` also when it is allowed.
  Result<> may_administer(const std::string& action);
  // The rights in a keyspace, by the prefixes of its keys. Of the other grants only admin on all keys counts there.
  Result<access::Grants> grants_in(std::string_view name);
  // Without users: the credentials are those of an account with the role `root` in that keyspace.
  // `need` continues the refusal. `done` may run at once.
  void may_manage(const std::string& keyspace, const accounts::Accounts& accounts,
                  const std::string& need, Callback<void(Result<>)> done);

  // For checks in other files, after may_somewhere(): the right alone, and the refusal for lacking it.
  bool has(Right right, std::string_view name) const {
    return access::right_on(grants_, name) >= right;
  }
  std::unexpected<Error> lacks(Right right, const std::string& object);

  // Whether a reply may name that key, lock or sequence. Valid after a check; writes nothing to the audit log.
  bool may_see(std::string_view key) const;
  // Valid after a check. Excludes grants in keyspaces.
  const access::Grants& grants() const { return grants_; }

  // Valid after a check. Empty: anonymous.
  const std::string& user() const { return user_; }
  const Certified& certified() const { return certified_; }
  bool speaks_for(const std::string& node) const;
  void note(std::string_view action, std::string text) const;

  // The request renews or releases a lock or lease. So it passes its user's limit of connections.
  bool is_urgent = false;

 private:
  bool claims_root() const;
  // The node knows enough of the users to decide about this caller.
  bool is_decidable() const;
  bool must_wait();
  // Empty: the user does not exist, or has no password.
  std::string_view stored_hash() const;
  bool is_password_due();
  void check_password(Callback<void()> done);
  Result<std::string> find_user() const;
  Result<> identify();
  Result<> identify_user();
  Result<> identify_now();
  Result<> may_use(Right right, std::string_view name, bool is_prefix);
  std::unexpected<Error> refuse(Error error);

  Gate& gate_;
  const std::string_view frontend_;
  const Address from_;
  const Certified certified_;
  const access::Credentials credentials_;
  CountedPtr<MemoryAccount> account_;  // of bind(); may be null
  bool is_of_user_ = false;            // certified_ holds the name from of_user()

  std::optional<std::string> checked_hash_;  // the password was compared with it
  Result<bool> matches_ = false;
  Time checked_at_;

  std::optional<Revision> identified_;  // the users from which user_ and grants_ come
  std::string user_;
  int64_t expires_ms_ = 0;  // of its token; 0: never
  access::Grants grants_, keyspace_grants_;
};

}  // namespace kahuna::node
