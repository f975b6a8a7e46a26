// The open connections of one loop's clients, in all protocols. Operators list and close them, and
// each counts against the limit of its user.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>

#include "kahuna/node/admission/flow.h"
#include "kahuna/node/api/clients/open_transactions.h"
#include "kahuna/node/api/clients/user_limits.h"
#include "runtime/host.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Connections {
 public:
  struct Open {
    CountedPtr<MemoryAccount> account;
    std::string host;
    Time since;
    Callback<void()> close;   // the connection ends in a later turn
    bool is_refused = false;  // by the limit of its user

    Flow& flow() const { return *Flow::of(account.get()); }
  };

  explicit Connections(Host& host) : host_(host) {}
  // Before the first connection.
  void share(std::shared_ptr<UserStates> users) { users_ = std::move(users); }

  // The connection is listed until the result is destroyed, which may outlive this object.
  // `protocol` is a string literal.
  [[nodiscard]] std::shared_ptr<void> open(const CountedPtr<MemoryAccount>& account,
                                           std::string_view protocol, const Address& peer,
                                           Callback<void()> close);
  // Counts the connection for that user from now on. An anonymous request changes nothing, so
  // it lifts no limit. kOverloaded: the user has all its connections, and this one is closed soon.
  Result<> set_user(const MemoryAccount* account, const std::string& user) {
    Flow* flow = Flow::of(account);
    return !flow || user.empty() || flow->user == user ? Result<>() : change_user(*flow, user);
  }

  std::map<uint64_t, Open>& all() { return open_; }  // by id
  UserStates& users() { return *users_; }
  OpenTransactions& transactions() { return transactions_; }

 private:
  Result<> change_user(Flow& flow, const std::string& user);
  void remove(uint64_t id);
  void join_pool(const Open& open);
  void leave_pool(const Open& open);

  Host& host_;
  std::shared_ptr<UserStates> users_ = std::make_shared<UserStates>();
  std::map<uint64_t, Open> open_;
  // By user, host and protocol.
  std::map<std::tuple<uint64_t, std::string, std::string_view>, CountedPtr<Pool>> pools_;
  OpenTransactions transactions_;
  uint64_t opened_ = 0;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
