#include "kahuna/gateway/etcd/directory.h"

#include <charconv>

#include "kahuna/access/secrets.h"
#include "kahuna/gateway/etcd/context.h"
#include "kahuna/node/auth/gate.h"

namespace kahuna::gateway::etcd {

void Directory::follow(std::function<void()> on_refresh) {
  on_refresh_ = std::move(on_refresh);
  read();
}

std::string_view Directory::keyspace_of(const std::string& user) const {
  const auto found = owners_.find(user);
  return found == owners_.end() ? std::string_view() : found->second;
}

const Accounts* Directory::accounts_of(std::string_view name) const {
  const auto found = accounts_.find(name);
  return found == accounts_.end() ? nullptr : &found->second;
}

void Directory::submit(Request operation, void (Directory::*then)(const Reply&)) {
  auto done = [this, then](const Result<Reply>& reply) {
    if (context_.is_closing) return;
    if (is_served(reply) || is_refused(reply, Refusal::kKeyspaceExists))
      return (this->*then)(*reply);
    if (!is_refused(reply, Refusal::kNoKeyspace))
      return context_.later(kRetryPause * 5, [this] { read(); });
    this->submit({.what = Request::What::kCreate, .seconds = keyspace::kDirectoryHistorySeconds},
                 &Directory::read);
  };
  context_.keyspaces.send(keyspace::kDirectoryName, std::move(operation), done, kPollTimeout);
}

void Directory::read(const Reply&) {
  submit({.step = {.keys = keys_under("")}}, &Directory::adopt);
}

void Directory::adopt(const Reply& reply) {
  status_ = reply.status;
  ports_.clear();
  owners_.clear();
  accounts_.clear();
  secret_.clear();
  for (const keyspace::Pair& pair : reply.step.pairs) {
    const std::string_view item = std::string_view(pair.key).substr(pair.key.find('/') + 1);
    uint16_t port = 0;
    std::from_chars(item.begin(), item.end(), port);
    if (pair.key == keyspace::kSecretEntry) secret_ = pair.value;
    if (pair.key.starts_with(keyspace::kAccountsEntry))
      accounts_.emplace(item, accounts::decode_accounts(pair.value));
    if (pair.key.starts_with(keyspace::kUserEntry)) owners_.emplace(item, pair.value);
    if (pair.key.starts_with(keyspace::kPortEntry) && port != 0) ports_[port] = pair.value;
  }
  await_change(reply);
}

void Directory::await_change(const Reply& reply) {
  if (reply.status.id != status_.id || reply.status.revision > status_.revision) return read();
  on_refresh_();
  const node::Gate& gate = context_.service.gate();
  if (!secret_.empty() ||
      (accounts_.empty() && !gate.has_users() && gate.directory.users().users.empty()))
    return submit({.what = Request::What::kAwaitEvents, .revision = status_.revision + 1},
                  &Directory::await_change);
  const keyspace::Keys entry{std::string(keyspace::kSecretEntry)};
  submit({.step = {.what = Step::What::kTxn,
                   .compares = {{.keys = entry}},
                   .then = {{Step::What::kPut, entry, access::make_token()}}}},
         &Directory::read);
}

}  // namespace kahuna::gateway::etcd
