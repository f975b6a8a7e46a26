#include "kahuna/node/auth/keyspace_guard.h"

#include <utility>

#include "kahuna/keyspace/directory.h"
#include "kahuna/keyspace/prefixes.h"
#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/auth/caller.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

using KeyspaceNames = accounts::Protection::Names;

bool names_a_keyspace(const Request& request) {
  return request.kind() != partition::kDump && request.kind() != kSettingRequest;
}

// etcd's port shows the status of a keyspace to everybody too, in its metrics.
bool is_open_to_all(const Request& request) {
  const partition::Command& command = request.command;
  if (request.kind() == kSettingRequest)
    return command.key != kBackupScheduleSetting || command.body.empty();
  if (request.kind() != partition::kKeyspaceRead) return false;
  const std::optional<keyspace::Request> read = keyspace::decode_request(command.body);
  return read && read->what == keyspace::Request::What::kStatus;
}

// None: it is no such request, or is malformed.
std::optional<keyspace::Request> request_to_directory(const Request& request) {
  if (!names_a_keyspace(request) ||
      request.command.key != std::string(keyspace::kNamePrefix).append(keyspace::kDirectoryName))
    return std::nullopt;
  return keyspace::decode_request(request.command.body);
}

KeyspaceNames protected_from(const Request& request, const accounts::Protection& protection) {
  const std::string& key = request.command.key;
  if (!names_a_keyspace(request) || !key.starts_with(keyspace::kNamePrefix))
    return protection.all();
  const std::string name = key.substr(keyspace::kNamePrefix.size());
  if (name != keyspace::kDirectoryName) return protection.of_keyspace(name);
  const std::optional<keyspace::Request> sent = request_to_directory(request);
  return sent ? protection.of_directory(*sent) : protection.all();
}

// Checks one keyspace after the other, since each may have another hash of the password.
struct RootCheck : std::enable_shared_from_this<RootCheck> {
  std::shared_ptr<Caller> caller;
  KeyspaceGuard::Protection protection;
  std::vector<std::pair<std::string, const accounts::Accounts*>> left;
  std::map<std::string, accounts::Accounts> enabled;  // KSG4
  std::string need;
  Callback<void(Result<>)> done;
  bool is_looping = false, has_passed = true;

  // A remembered password is checked at once. The loop keeps the stack flat then.
  void go_on() {
    is_looping = true;
    while (std::exchange(has_passed, false)) {
      if (left.empty()) return done({});
      const auto [name, accounts] = std::move(left.back());
      left.pop_back();
      caller->may_manage(name, *accounts, need, [self = shared_from_this()](Result<> allowed) {
        self->on_checked(std::move(allowed));
      });
    }
    is_looping = false;
  }

  void on_checked(Result<> allowed) {
    if (!allowed) {
      SOMETIMES(protected_keyspace_refuses_a_client);
      return done(std::move(allowed));
    }
    has_passed = true;
    if (!is_looping) go_on();
  }
};

}  // namespace

void KeyspaceGuard::check(std::shared_ptr<Caller> caller, const Request& request,
                          Callback<void(Result<>)> done) {
  if (is_open_to_all(request)) return done({});
  read([caller = std::move(caller), &request,
        done = std::move(done)](Result<Protection> protection) mutable {
    if (!protection) return done(fail(std::move(protection.error())));
    const auto roots = std::make_shared<RootCheck>();
    roots->caller = std::move(caller);
    roots->protection = *std::move(protection);
    for (const std::string& name : protected_from(request, *roots->protection))
      roots->left.emplace_back(name, &roots->protection->accounts_of(name));
    if (const std::optional<keyspace::Request> sent = request_to_directory(request))
      roots->enabled = roots->protection->enabled_by(sent->step);
    for (const auto& [name, accounts] : roots->enabled) roots->left.emplace_back(name, &accounts);
    roots->need = names_a_keyspace(request) ? "this command needs"
                                            : "backups and undo cover its keys too, and need";
    roots->done = std::move(done);
    roots->go_on();
  });
}

void KeyspaceGuard::read(Callback<void(Result<Protection>)> done) {
  waiting_.push_back(std::move(done));
  if (!is_reading_) read_for_waiting();
}

void KeyspaceGuard::read_for_waiting() {
  constexpr Duration kReadTimeout = Duration::seconds(1);
  is_reading_ = !waiting_.empty();
  if (!is_reading_) return;
  auto on_read = [this,
                  served = std::exchange(waiting_, {})](Result<keyspace::Reply> reply) mutable {
    using enum keyspace::Refusal;
    if (FAULT_POINT(accounts_cannot_be_read))
      reply = fail(ErrorCode::kTimeout, "no leader answers");
    Result<Protection> protection =
        fail(ErrorCode::kUnavailable, "the node cannot read the accounts of the keyspaces: " +
                                          (reply ? "try again" : reply.error().text));
    if (reply && (reply->refusal == kNone || reply->refusal == kNoKeyspace))
      protection = std::make_shared<const accounts::Protection>(std::move(reply->step.pairs));
    for (auto& done : served) done(protection);
    read_for_waiting();
  };
  if (!keyspaces_) keyspaces_.emplace(host_, service_);
  keyspaces_->send(keyspace::kDirectoryName, {.step = {.keys = keyspace::keys_under("")}},
                   std::move(on_read), kReadTimeout);
}

}  // namespace kahuna::node
