#include "kahuna/node/auth/caller.h"

#include <algorithm>

#include "kahuna/accounts/accounts.h"
#include "kahuna/keyspace/prefixes.h"
#include "kahuna/node/admission/connections.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/text/typed.h"

namespace kahuna::node {
namespace {

// A password whose check found no room is checked again after this time.
constexpr Duration kPasswordPause = Duration::millis(200);

// Longer texts are wrong anyway, and the connection would keep them in memory.
access::Credentials bounded(const access::Credentials& credentials) {
  std::string secret = credentials.secret.substr(0, access::kSecretBytesMax + 1);
  if (credentials.user.empty() && !secret.empty())
    secret = std::string(text::read_token(secret).value_or(secret));
  return {credentials.user.substr(0, access::kSecretBytesMax), std::move(secret)};
}

// An unknown user takes as long as a known one.
Passwords::Claim claim_of(const Gate& gate, const access::Credentials& credentials,
                          std::string_view hash) {
  return {credentials.user, hash.empty() ? gate.root_password_hash() : hash, credentials.secret};
}

}  // namespace

Caller::Caller(Gate& gate, std::string_view frontend, const Address& from, Certified certified,
               access::Credentials credentials)
    : gate_(gate),
      frontend_(frontend),
      from_(from),
      certified_(std::move(certified)),
      credentials_(bounded(credentials)) {}

std::shared_ptr<Caller> Caller::of_user(Gate& gate, std::string_view frontend, std::string user) {
  auto caller = std::make_shared<Caller>(gate, frontend, Address(), Certified{std::move(user)},
                                         access::Credentials());
  caller->is_of_user_ = true;
  return caller;
}

// --- waiting ---

Caller::Monitor Caller::monitor(std::function<void()> review) {
  if (!gate_.has_users()) return nullptr;
  using Function = std::function<void()>;
  auto observer = std::make_shared<Function>(
      [self = shared_from_this(), review = std::make_shared<Function>(std::move(review))] {
        // A deleted user must not keep its place for the time that a password check takes.
        if (self->is_decidable() && self->stored_hash().empty()) return (*review)();
        self->prepare([weak = std::weak_ptr(review)] {
          if (const auto alive = weak.lock()) (*alive)();
        });
      });
  gate_.directory.observe(observer);
  return observer;
}

bool Caller::speaks_for(const std::string& node) const {
  return gate_.speaks_for(certified_, node);
}

bool Caller::claims_root() const {
  if (!credentials_.empty()) return credentials_.user == access::kRoot;
  return !certified_.is_node && certified_.name == access::kRoot;
}

std::string_view Caller::stored_hash() const {
  if (claims_root()) return gate_.root_password_hash();
  const auto& users = gate_.directory.users().users;
  const auto found = users.find(credentials_.user);
  return found == users.end() ? std::string_view() : found->second.password_hash;
}

bool Caller::is_decidable() const {
  if (!gate_.has_users()) return gate_.directory.is_complete();
  return claims_root() || gate_.directory.is_current();
}

bool Caller::must_wait() {
  const bool needs_users = gate_.has_users() ? !claims_root() : !gate_.directory.is_complete();
  return needs_users && gate_.directory.refresh();
}

bool Caller::is_password_due() {
  if (credentials_.user.empty() || !gate_.has_users()) return false;
  const std::string_view hash = stored_hash();
  if (checked_hash_ == hash && (matches_ || gate_.now() < checked_at_ + kPasswordPause))
    return false;
  const std::optional<bool> matches =
      gate_.passwords.remembered(claim_of(gate_, credentials_, hash));
  if (!matches) return true;
  checked_hash_ = hash;
  matches_ = *matches;
  return false;
}

bool Caller::is_ready() {
  return !must_wait() && !is_password_due();
}

void Caller::prepare(Callback<void()> done) {
  if (!must_wait()) return check_password(std::move(done));
  gate_.directory.wait([self = shared_from_this(), done = std::move(done)]() mutable {
    self->check_password(std::move(done));
  });
}

void Caller::prepare(Suspend s) {
  if (is_ready()) return;
  await<bool>(s,
              [this](auto done) { prepare([done = std::move(done)]() mutable { done(true); }); });
}

void Caller::sign_in(const CountedPtr<MemoryAccount>& account, Callback<void()> done) {
  if (!account || account->is_signed_in()) return prepare(std::move(done));
  ++account->pending_sign_ins;
  prepare([self = shared_from_this(), account, done = std::move(done)]() mutable {
    --account->pending_sign_ins;
    const Result<std::string> user = self->find_user();
    if (user && (!user->empty() || !self->gate_.directory.users().grants_of("").empty()))
      account->sign_in();
    done();
  });
}

void Caller::check_password(Callback<void()> done) {
  if (!is_password_due()) return done();
  const std::string hash(stored_hash());
  gate_.passwords.check(
      from_, claim_of(gate_, credentials_, hash),
      [self = shared_from_this(), hash, done = std::move(done)](Result<bool> matches) mutable {
        self->checked_hash_ = hash;
        self->checked_at_ = self->gate_.now();
        self->matches_ = std::move(matches);
        self->check_password(std::move(done));  // the user may have another password by now
      });
}

// --- the user ---

Result<std::string> Caller::find_user() const {
  if (!credentials_.user.empty()) {
    if (!matches_) return fail(matches_.error());
    if (*matches_ && !stored_hash().empty() && checked_hash_ == stored_hash())
      return credentials_.user;
    if (claims_root() && stored_hash().empty())
      return fail(ErrorCode::kUnauthenticated,
                  "this node has no password for 'root'; start it with --root-password-file");
    const std::string flaw = text::password_flaw(credentials_.secret);
    return fail(ErrorCode::kUnauthenticated,
                "the password of user " + access::shown(credentials_.user) +
                    " is wrong, or there is no such user" + (flaw.empty() ? "" : "; " + flaw));
  }
  if (!credentials_.secret.empty()) {
    Directory::TokenOwner owner = gate_.directory.owner_of_token(credentials_.secret);
    if (gate_.directory.has_passed(owner.expires_ms))
      return fail(ErrorCode::kUnauthenticated,
                  "the token has expired; 'kahuna user add-token' makes a new one");
    if (!owner.user.empty()) return std::move(owner.user);
    const Result<std::string_view> token = text::read_token(credentials_.secret);
    return fail(ErrorCode::kUnauthenticated,
                token ? "the token is wrong, or was deleted" : token.error().text);
  }
  if (certified_.name.empty() || certified_.is_node) return "";
  if (claims_root() || gate_.directory.users().users.contains(certified_.name))
    return certified_.name;
  if (is_of_user_)
    return fail(ErrorCode::kUnauthenticated,
                "user " + access::shown(certified_.name) + " was deleted");
  return fail(ErrorCode::kUnauthenticated,
              "the certificate names " + access::shown(certified_.name) +
                  ", and there is no such user; 'kahuna user add' makes one");
}

Result<> Caller::identify() {
  RETURN_IF_ERROR(identify_user());
  Result<> counted = gate_.connections.set_user(account_.get(), user_);
  return is_urgent ? Result<>() : counted;
}

Result<> Caller::identify_user() {
  const Directory& directory = gate_.directory;
  if (!gate_.has_users()) {
    identified_.reset();
    user_.clear();
    grants_ = {{"", Right::kAdmin}};
    return {};
  }
  if (identified_ == directory.revision() && !directory.has_passed(expires_ms_)) return {};
  user_.clear();
  grants_.clear();
  Result<std::string> found = find_user();
  if (!found) return refuse(std::move(found.error()));
  user_ = *std::move(found);
  if (credentials_.user.empty() && !credentials_.secret.empty())
    expires_ms_ = directory.owner_of_token(credentials_.secret).expires_ms;
  grants_ =
      claims_root() ? access::Grants{{"", Right::kAdmin}} : directory.users().grants_of(user_);
  keyspace_grants_.clear();
  for (auto at = grants_.lower_bound(std::string(keyspace::kNamePrefix));
       at != grants_.end() && at->first.starts_with(keyspace::kNamePrefix);)
    keyspace_grants_.insert(grants_.extract(at++));
  if (!identified_ && !user_.empty() && !is_of_user_) {
    const char* means = credentials_.empty()        ? "certificate"
                        : credentials_.user.empty() ? "token"
                                                    : "password";
    gate_.audit.write_sign_in({"signed-in", user_, frontend_, from_.host, means});
  }
  identified_ = directory.revision();
  return {};
}

Result<> Caller::identify_now() {
  if (!is_decidable()) return fail(Directory::not_current());
  return may_enter();
}

// --- checks ---

Result<> Caller::may_enter() {
  RETURN_IF_ERROR(identify());
  if (!user_.empty() || !grants_.empty()) return {};
  return refuse({ErrorCode::kUnauthenticated,
                 "this cluster has users: present a password, a token or a certificate"});
}

// A key has the same rights in every database, and so have its pages.
static std::string_view named_by_client(std::string_view name) {
  const std::string_view owner = partition::owner_of_page(name);
  return partition::split_database(owner.empty() ? name : owner).key;
}

Result<> Caller::may(Right right, std::string_view key) {
  return may_use(right, key, /*is_prefix=*/false);
}

Result<> Caller::may_all(Right right, std::string_view prefix) {
  // A prefix such as "__" spans the names of all locks and sequences.
  return may_use(right,
                 partition::kReservedPrefix.substr(0, partition::kReservedPrefix.size() - 1)
                         .starts_with(prefix)
                     ? ""
                     : prefix,
                 /*is_prefix=*/true);
}

Result<> Caller::may_use(Right right, std::string_view name, bool is_prefix) {
  RETURN_IF_ERROR(identify_now());
  gate_.count_access(user_, right > Right::kRead);
  std::string_view noun = "key";
  name = named_by_client(name);
  if (name.starts_with(partition::kLockPrefix)) {
    name.remove_prefix(partition::kLockPrefix.size());
    noun = "lock";
  } else if (name.starts_with(partition::kSequencePrefix)) {
    name.remove_prefix(partition::kSequencePrefix.size());
    noun = "sequence";
  } else if (name.starts_with(partition::kReservedPrefix)) {
    return may_administer("use of the reserved name " + access::shown(name));
  }
  if (has(right, name)) {
    if (gate_.is_audited(name, is_prefix))
      note(right == Right::kRead ? "read" : "write",
           std::string(noun) + (is_prefix ? "s that begin with " : " ") + access::shown(name));
    return {};
  }
  if (!is_prefix) return lacks(right, "the " + std::string(noun) + " " + access::shown(name));
  return lacks(right, "all " + std::string(noun) +
                          (name.empty() ? "s" : "s that begin with " + access::shown(name)));
}

bool Caller::may_see(std::string_view key) const {
  key = named_by_client(key);
  if (key.starts_with(partition::kLockPrefix))
    key.remove_prefix(partition::kLockPrefix.size());
  else if (key.starts_with(partition::kSequencePrefix))
    key.remove_prefix(partition::kSequencePrefix.size());
  else if (key.starts_with(partition::kReservedPrefix))
    key = {};
  return is_decidable() && has(Right::kRead, key);
}

Result<> Caller::may_somewhere(Right right) {
  RETURN_IF_ERROR(identify_now());
  if (std::ranges::any_of(grants_, [right](const auto& grant) { return grant.second >= right; }))
    return {};
  return lacks(right, "any key");
}

Result<> Caller::may_administer(const std::string& action) {
  RETURN_IF_ERROR(identify_now());
  if (!has(Right::kAdmin, "")) return lacks(Right::kAdmin, "all keys, for: " + action);
  if (gate_.has_users()) note("admin", action);
  return {};
}

Result<access::Grants> Caller::grants_in(std::string_view name) {
  if (!is_decidable()) return fail(Directory::not_current());
  RETURN_IF_ERROR(identify());
  if (has(Right::kAdmin, "")) return access::Grants{{"", Right::kAdmin}};
  const std::string scope = keyspace::grant_scope(name);
  access::Grants inside;
  for (auto at = keyspace_grants_.lower_bound(scope);
       at != keyspace_grants_.end() && at->first.starts_with(scope); ++at)
    inside.emplace(at->first.substr(scope.size()), at->second);
  return inside;
}

void Caller::may_manage(const std::string& keyspace, const accounts::Accounts& accounts,
                        const std::string& need, Callback<void(Result<>)> done) {
  const bool by_certificate = credentials_.empty() && !certified_.is_node;  // CLR2
  const std::string& name = by_certificate ? certified_.name : credentials_.user;
  auto decide = [self = shared_from_this(), name, is_root = accounts.is_root(name),
                 refusal = "the keyspace " + access::shown(keyspace) + " has etcd's users on; " +
                           need + " --user with its role 'root'",
                 done = std::move(done)](const Result<bool>& is_known) mutable {
    if (!is_known) return done(fail(is_known.error()));
    if (*is_known && is_root) {
      self->gate_.audit.write_sign_in(
          {"signed-in", name, self->frontend_, self->from_.host, "account of a keyspace"});
      return done({});
    }
    if (!name.empty())
      refusal +=
          ", but " + access::shown(name) +
          (*is_known ? " lacks that role" : " is none of its users, or has another password");
    done(self->refuse({*is_known ? ErrorCode::kDenied : ErrorCode::kUnauthenticated, refusal}));
  };
  const auto user = accounts.users.find(name);
  if (user == accounts.users.end() || name.empty()) return decide(false);
  if (by_certificate) return decide(true);
  gate_.passwords.check(from_, {name, user->second.password_hash, credentials_.secret},
                        std::move(decide));
}

std::unexpected<Error> Caller::lacks(Right right, const std::string& object) {
  const std::string text = " lacks the right '" + access::name_of(right) + "' on " + object;
  if (user_.empty())
    return refuse({ErrorCode::kUnauthenticated, "a client without credentials" + text});
  return refuse({ErrorCode::kDenied, "user " + access::shown(user_) + text});
}

std::unexpected<Error> Caller::refuse(Error error) {
  if (error.code != ErrorCode::kOverloaded)
    gate_.audit.write_refusal({name_of(error.code), user_, frontend_, from_.host, error.text});
  // Later users may allow it.
  if (!is_decidable()) return fail(Directory::not_current());
  return fail(std::move(error));
}

void Caller::note(std::string_view action, std::string text) const {
  gate_.audit.write({action, user_, frontend_, from_.host, std::move(text)});
}

}  // namespace kahuna::node
