#include "kahuna/client/users.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <ranges>
#include <span>

#include "kahuna/access/secrets.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/keys.h"
#include "kahuna/console/output.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

// A verb whose first argument selects an admin command.
class AdminVerb : public Verb {
 public:
  void declare(Syntax& syntax) override {
    verb_ = syntax.name;
    std::vector<std::string_view> all;
    for (const Form& form : forms()) all.push_back(form.usage);
    syntax.argument("action", what_, fmt::format("{}", fmt::join(all, " | ")));
    syntax.rest("arguments", words_, "as above");
  }

  Result<> check() override {
    std::vector<std::string> known;
    for (const Form& form : forms()) known.emplace_back(form.usage.substr(0, form.usage.find(' ')));
    RETURN_IF_ERROR(one_of(fmt::format("the argument after '{}'", verb_), what_, known));
    const Form& form = forms()[std::ranges::find(known, what_) - known.begin()];
    if (std::ranges::count(form.usage, ' ') != std::ssize(words_))
      return fail(ErrorCode::kInvalid, fmt::format("usage: kahuna {} {}", verb_, form.usage));
    command_.what = form.what;
    if (!words_.empty()) command_.name = words_.front();
    if (words_.size() > 1) command_.item = words_.back();
    return complete(command_, words_);
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (command_.what == What::kList) {
      const auto all = ask<access::Users>(world, connect, client::list_users);
      if (!all) return failed(all.error(), connect);
      print_list(*all, connect.json);
      warn_if_draft(*all);
      return kSuccess;
    }
    const auto changed = ask<void>(world, connect, client::change_users, command_);
    if (!changed) return failed(changed.error(), connect);
    print_done(connect.json);
    // A client that signs in knows that users are on.
    if (connect.security.credentials.empty() && connect.security.settings.files.certificate.empty())
      warn_if_draft(
          ask<access::Users>(world, connect, client::list_users).value_or(access::Users()));
    return kSuccess;
  }

 protected:
  using What = access::AdminCommand::What;
  struct Form {
    std::string_view usage;
    What what;
  };
  virtual std::span<const Form> forms() const = 0;
  virtual Result<> complete(access::AdminCommand& command,
                            const std::vector<std::string>& given) = 0;
  virtual void print_list(const access::Users& all, bool json) const = 0;
  virtual void print_done(bool json) const {
    if (json) print_json(Object().truth("done", true));
  }

 private:
  static void warn_if_draft(const access::Users& all) {
    if (all.is_draft && !all.is_empty())
      console::print_error(
          "kahuna: warning: every client has all rights until a node starts with "
          "--root-password-file (docs/guides/security.md)\n");
  }

  std::string verb_, what_;
  std::vector<std::string> words_;
  access::AdminCommand command_;
};

class UserVerb final : public AdminVerb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("user", "show or change users, their passwords, tokens and roles", Scope::kCluster);
    AdminVerb::declare(syntax);
    syntax.option("--no-password", no_password_,
                  "add, password: the user presents a token or certificate only");
    syntax.option("--keep-old", keeps_old_,
                  "password: the present one stays valid too, until drop-old-password");
    syntax.option("--ttl", ttl_, "add-token: the token expires after this time, such as 90d");
    syntax.option("--new-password-file", password_file_,
                  "add, password: the file with the password; '-' is stdin", Takes::kPathOrStream);
  }

 private:
  std::span<const Form> forms() const override {
    static constexpr Form kForms[] = {{"list", What::kList},
                                      {"add NAME", What::kAddUser},
                                      {"delete NAME", What::kDeleteUser},
                                      {"password NAME", What::kSetPassword},
                                      {"drop-old-password NAME", What::kDropOldPassword},
                                      {"grant NAME ROLE", What::kGrantRole},
                                      {"revoke NAME ROLE", What::kRevokeRole},
                                      {"add-token NAME LABEL", What::kAddToken},
                                      {"delete-token NAME LABEL", What::kDeleteToken}};
    return kForms;
  }

  Result<> complete(access::AdminCommand& command, const std::vector<std::string>&) override {
    const bool sets_password = command.what == What::kAddUser || command.what == What::kSetPassword;
    const bool names_file = password_file_ != "-";
    if (sets_password ? no_password_ && names_file : no_password_ || names_file)
      return fail(ErrorCode::kInvalid,
                  "only add and password take --no-password or --new-password-file, and not both");
    if (keeps_old_ && (command.what != What::kSetPassword || no_password_))
      return fail(ErrorCode::kInvalid, "--keep-old goes with 'user password' and a new password");
    if (keeps_old_) command.what = What::kAddPassword;
    if (command.what == What::kAddToken) {
      token_ = access::make_token();
      command.secret = access::digest_of_token(token_);
    }
    if (!ttl_.empty()) {
      if (token_.empty()) return fail(ErrorCode::kInvalid, "--ttl goes with 'user add-token'");
      ASSIGN_OR_RETURN(const Duration ttl, read_duration("--ttl", ttl_));
      command.what = What::kAddExpiringToken;
      command.ttl_ms = ttl.millis();
    }
    if (!sets_password || no_password_) return {};
    ASSIGN_OR_RETURN(const std::string password, read_secret(password_file_, "New password"));
    if (!names_file && isatty(STDIN_FILENO) != 0 &&
        read_secret("-", "Once more").value_or("") != password)
      return fail(ErrorCode::kInvalid, "the two passwords differ; nothing was changed");
    if (const std::string flaw = text::password_flaw(password); !flaw.empty())
      console::print_error("kahuna: warning: {}\n", flaw);
    command.secret = access::hash_password(password);
    return {};
  }

  void print_list(const access::Users& all, bool json) const override {
    std::vector<std::vector<std::string>> rows{{"USER", "PASSWORD", "ROLES", "TOKENS"}};
    std::vector<std::string> objects;
    for (const auto& [user_name, user] : all.users) {
      const auto tokens = std::views::keys(user.tokens);
      const bool has_two = user.password_hash == "two";
      std::vector<std::string> shown;
      Object expiries;
      for (const std::string& label : tokens) {
        const int64_t expires_ms = user.expiry_of(label);
        shown.push_back(label);
        if (expires_ms == 0) continue;
        const std::string time = time_text(client::timestamp_of(static_cast<uint64_t>(expires_ms)));
        shown.back() += " (until " + time + ")";
        expiries.text(label, time);
      }
      const char* password = user.password_hash.empty() ? "no" : "yes";
      rows.push_back({user_name, has_two ? "two" : password,
                      fmt::format("{}", fmt::join(user.roles, ",")),
                      fmt::format("{}", fmt::join(shown, ","))});
      Object out;
      out.text("name", user_name).truth("password", !user.password_hash.empty());
      if (has_two) out.truth("old_password", true);
      if (!user.token_expiries.empty()) out.raw("token_expiries", expiries.take());
      objects.push_back(out.values("roles", user.roles).values("tokens", tokens).take());
    }
    json ? print_json(Object().list("users", std::move(objects))) : console::write(table(rows));
  }

  void print_done(bool json) const override {
    if (token_.empty()) return AdminVerb::print_done(json);
    json ? print_json(Object().truth("done", true).text("token", token_))
         : console::write(token_ + "\n");
  }

  std::string password_file_ = "-", token_, ttl_;
  bool no_password_ = false, keeps_old_ = false;
};

class RoleVerb final : public AdminVerb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("role", "show or change roles: rights on keys, locks and sequences, by prefix",
                Scope::kCluster);
    AdminVerb::declare(syntax);
    syntax.option("--keyspace", keyspace_,
                  "grant, revoke: the prefix is in this keyspace of etcd's clients");
  }

 private:
  std::span<const Form> forms() const override {
    static constexpr Form kForms[] = {{"list", What::kList},
                                      {"add NAME", What::kAddRole},
                                      {"delete NAME", What::kDeleteRole},
                                      {"grant NAME read|write|admin PREFIX", What::kGrantRight},
                                      {"revoke NAME PREFIX", What::kRevokeRight}};
    return kForms;
  }

  Result<> complete(access::AdminCommand& command, const std::vector<std::string>& given) override {
    if (!keyspace_.empty()) {
      if (command.what != What::kGrantRight && command.what != What::kRevokeRight)
        return fail(ErrorCode::kInvalid, "only grant and revoke take --keyspace");
      RETURN_IF_ERROR(check_keyspace_name("--keyspace", keyspace_));
      command.item.insert(0, keyspace::grant_scope(keyspace_));
    }
    if (command.what != What::kGrantRight) return {};
    RETURN_IF_ERROR(one_of("the right", given[1],
                           {access::kRightNames.begin() + 1, access::kRightNames.end()}));
    command.right = access::Right(std::ranges::find(access::kRightNames, given[1]) -
                                  access::kRightNames.begin());
    return {};
  }

  void print_list(const access::Users& all, bool json) const override {
    std::vector<std::vector<std::string>> rows{{"ROLE", "RIGHT", "PREFIX"}};
    std::vector<std::string> objects;
    for (const auto& [role, grants] : all.roles) {
      std::vector<std::string> its;
      if (grants.empty()) rows.push_back({role, "", ""});
      for (const auto& [stored, right] : grants) {
        const auto [space, prefix] = keyspace::split_grant(stored);
        rows.push_back({role, access::name_of(right),
                        console::in_quotes(prefix) +
                            (space.empty() ? "" : " in the keyspace " + text::quoted(space))});
        Object out;
        out.text("right", access::name_of(right)).text_or_bytes("prefix", prefix);
        if (!space.empty()) out.text_or_bytes("keyspace", space);
        its.push_back(out.take());
      }
      objects.push_back(Object().text("name", role).list("grants", std::move(its)).take());
    }
    json ? print_json(Object().list("roles", std::move(objects))) : console::write(table(rows));
  }

  std::string keyspace_;
};

}  // namespace

std::shared_ptr<Verb> user_verb() {
  return std::make_shared<UserVerb>();
}

std::shared_ptr<Verb> role_verb() {
  return std::make_shared<RoleVerb>();
}

}  // namespace kahuna::cli
