// `kahuna limit`.
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/client/users.h"
#include "kahuna/console/names.h"
#include "kahuna/console/output.h"
#include "kahuna/node/api/clients/user_limits.h"
#include "kahuna/placement/survey.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

std::string limits_text(const node::UserLimits& limits) {
  const auto count = [](uint64_t limit) { return limit == 0 ? "none" : std::to_string(limit); };
  std::vector<std::vector<std::string>> rows{{"REQUESTS/S", "BYTES/S", "CONNECTIONS", "USER"}};
  for (const auto& [user, limit] : limits)
    rows.push_back(
        {count(limit.requests_per_second),
         limit.bytes_per_second == 0 ? "none" : placement::bytes_text(limit.bytes_per_second),
         count(limit.connections), console::listed(user)});
  return table(rows);
}

class LimitVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("limit", "limit the requests, bytes and connections of a user on each node",
                Scope::kCluster);
    syntax.optional("action", action_, "list | set USER | remove USER; default: list");
    syntax.optional("name", user_, "set, remove: the user", Takes::kText);
    syntax.option("--requests", requests_, "set: requests a second; 0: no limit");
    syntax.option("--bytes", bytes_text_,
                  "set: bytes a second, written and read, such as 10MiB; 0: no limit");
    syntax.option("--connections", connections_, "set: open connections; 0: no limit");
  }
  Result<> check() override {
    RETURN_IF_ERROR(one_of("the argument after 'limit'", action_, {"list", "set", "remove"}));
    const bool has_limit = requests_ || connections_ || !bytes_text_.empty();
    if (user_.empty() != (action_ == "list") || has_limit != (action_ == "set"))
      return fail(ErrorCode::kInvalid,
                  "usage: kahuna limit list | remove USER | set USER, with --requests N, "
                  "--bytes SIZE or --connections N");
    if (user_ == access::kRoot)
      return fail(ErrorCode::kInvalid, "root has no limits, so that it can always change them");
    if (bytes_text_.size() > 2 && bytes_text_.ends_with("/s"))
      bytes_text_.resize(bytes_text_.size() - 2);
    if (bytes_text_ == "0") bytes_ = 0;
    if (bytes_text_.empty() || bytes_) return {};
    ASSIGN_OR_RETURN(bytes_, text::read_size(bytes_text_));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const std::shared_ptr<client::Client> client = make_client(world, connect);
    Result<> done = action_ == "set" ? check_user(world, *client) : Result<>();
    if (done)
      done = OperatorClient(world, client).edit(node::kUserLimitsSetting, [this](const auto& its) {
        return change(its);
      });
    if (!done && done.error().code == ErrorCode::kNotFound)
      return report_error(done.error(), connect.json), kNegative;
    if (!done) return failed(done.error(), connect);
    console::write(connect.json ? encode(limits_) + "\n" : limits_text(limits_));
    return kSuccess;
  }

 private:
  Result<> check_user(World& world, client::Client& client) const {
    ASSIGN_OR_RETURN(const access::Users users,
                     ask<access::Users>(world, client, [](client::Client& target, auto done) {
                       client::list_users(target, done);
                     }));
    if (users.users.contains(user_)) return {};
    return fail(ErrorCode::kNotFound,
                "there is no user " + access::shown(user_) + "; see 'kahuna user list'");
  }

  Result<std::string> change(const std::string& stored) {
    ASSIGN_OR_RETURN(limits_, node::decode_user_limits(stored));
    if (action_ == "list") return stored;
    if (action_ == "remove" && !limits_.contains(user_))
      return fail(ErrorCode::kNotFound,
                  "user " + access::shown(user_) + " has no limit; see 'kahuna limit list'");
    node::UserLimit& limit = limits_[user_];
    limit = {.requests_per_second = requests_.value_or(limit.requests_per_second),
             .bytes_per_second = bytes_.value_or(limit.bytes_per_second),
             .connections = connections_.value_or(limit.connections)};
    if (action_ == "remove" || limit == node::UserLimit()) limits_.erase(user_);
    return encode(limits_);
  }

  std::string action_ = "list", user_, bytes_text_;
  std::optional<uint64_t> requests_, bytes_, connections_;
  node::UserLimits limits_;
};

}  // namespace

std::shared_ptr<Verb> limit_verb() {
  return std::make_shared<LimitVerb>();
}

}  // namespace kahuna::cli
