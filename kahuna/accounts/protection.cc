#include "kahuna/accounts/protection.h"

#include <algorithm>
#include <utility>

#include "kahuna/keyspace/directory.h"

namespace kahuna::accounts {

Protection::Protection(std::vector<keyspace::Pair> directory) : directory_(std::move(directory)) {
  for (const keyspace::Pair& pair : directory_) {
    if (!pair.key.starts_with(keyspace::kAccountsEntry)) continue;
    if (Accounts its = decode_accounts(pair.value); its.is_enabled)
      accounts_.emplace(pair.key.substr(keyspace::kAccountsEntry.size()), std::move(its));
  }
}

Protection::Names Protection::all() const {
  Names names;
  for (const auto& each : accounts_) names.insert(each.first);
  return names;
}

Protection::Names Protection::of_keyspace(const std::string& name) const {
  return accounts_.contains(name) ? Names{name} : Names();
}

Protection::Names Protection::of_directory(const keyspace::Request& request) const {
  using enum keyspace::Request::What;
  if (request.what == kStatus || request.what == kCreate) return {};
  if (request.what != kStep) return all();
  Names names;
  add_step(request.step, names);
  return names;
}

std::map<std::string, Accounts> Protection::enabled_by(const keyspace::Step& step) const {
  std::map<std::string, Accounts> enabled;
  if (step.what == keyspace::Step::What::kPut &&
      step.keys.key.starts_with(keyspace::kAccountsEntry)) {
    std::string name = step.keys.key.substr(keyspace::kAccountsEntry.size());
    if (Accounts its = decode_accounts(step.value); its.is_enabled && !accounts_.contains(name))
      enabled.emplace(std::move(name), std::move(its));
  }
  for (const auto* branch : {&step.then, &step.otherwise})
    for (const keyspace::Step& inner : *branch) enabled.merge(enabled_by(inner));
  return enabled;
}

void Protection::add_step(const keyspace::Step& step, Names& names) const {
  using enum keyspace::Step::What;
  if (step.what != kTxn) add_keys(step.keys, step.what != kRange, names);
  // A port or an owner is given to the keyspace in the value.
  if (step.what == kPut) names.merge(of_keyspace(step.value));
  for (const keyspace::Compare& compare : step.compares) add_keys(compare.keys, false, names);
  for (const auto* branch : {&step.then, &step.otherwise})
    for (const keyspace::Step& inner : *branch) add_step(inner, names);
}

void Protection::add_keys(const keyspace::Keys& keys, bool writes, Names& names) const {
  if (keys.contains(keyspace::kSecretEntry)) return names.merge(all());
  for (auto pair = std::ranges::lower_bound(directory_, keys.key, {}, &keyspace::Pair::key);
       pair != directory_.end() && keys.contains(pair->key); ++pair) {
    if (pair->key.starts_with(keyspace::kAccountsEntry))
      names.merge(of_keyspace(pair->key.substr(keyspace::kAccountsEntry.size())));
    else if (writes)
      names.merge(of_keyspace(pair->value));
  }
}

}  // namespace kahuna::accounts
