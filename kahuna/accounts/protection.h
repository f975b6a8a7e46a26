// Finds the protected keyspaces that a request concerns. A keyspace is protected while its accounts
// are enabled. The directory's entries belong to the keyspaces that they name.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/accounts/accounts.h"

namespace kahuna::accounts {

class Protection {
 public:
  using Names = std::set<std::string>;

  // `directory` has all pairs of the directory of keyspaces.
  explicit Protection(std::vector<keyspace::Pair> directory);

  Names all() const;
  // The keyspace itself, if it is protected.
  Names of_keyspace(const std::string& name) const;
  // For a request to the directory. Everybody may read the ports and owners.
  Names of_directory(const keyspace::Request& request) const;
  // The accounts with which a step in the directory would protect further keyspaces.
  std::map<std::string, Accounts> enabled_by(const keyspace::Step& step) const;
  // The keyspace is protected.
  const Accounts& accounts_of(const std::string& name) const { return accounts_.at(name); }

 private:
  void add_step(const keyspace::Step& step, Names& names) const;
  void add_keys(const keyspace::Keys& keys, bool writes, Names& names) const;

  std::vector<keyspace::Pair> directory_;
  std::map<std::string, Accounts> accounts_;  // of the protected keyspaces
};

}  // namespace kahuna::accounts
