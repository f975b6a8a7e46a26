// `kahuna keyspace`.
#include <fmt/ranges.h>

#include <map>

#include "kahuna/access/admin_command.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/client/users.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class KeyspaceVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("keyspace", "show or change keyspaces: each is a separate etcd for etcd's clients",
                Scope::kCluster);
    syntax.argument("action", what_, "list | create NAME | alter NAME | delete NAME");
    syntax.optional("name", name_, "of the keyspace");
    syntax.option("--no-user", no_user_, "alter: no user owns it");
    syntax.option("--port", port_text_,
                  "create, alter: every node with --etcd serves it on this port; 0: on none");
    syntax.option("--for-user", user_,
                  "create, alter: this user owns it, and gets it on the port of --etcd");
    syntax.option("--history", history_text_,
                  "create, alter: seconds of history to keep; 3600 at first; 0: all",
                  Takes::kSeconds);
    syntax.option("--revision", revision_text_,
                  "create: its first revision, for data that comes from an etcd");
  }

  Result<> check() override {
    RETURN_IF_ERROR(
        one_of("the argument after 'keyspace'", what_, {"list", "create", "alter", "delete"}));
    const bool has_settings = !(port_text_ + user_ + history_text_).empty() || no_user_;
    if (name_.empty() != (what_ == "list") ||
        (what_ != "create" && (has_settings != (what_ == "alter") || !revision_text_.empty())))
      return fail(
          ErrorCode::kInvalid,
          "usage: kahuna keyspace list | create NAME [OPTIONS] | alter NAME OPTIONS | delete NAME");
    if (!name_.empty()) RETURN_IF_ERROR(check_keyspace_name("the keyspace's name", name_));
    if (!user_.empty()) RETURN_IF_ERROR(access::check_user_name(user_));
    if (!user_.empty() && no_user_)
      return fail(ErrorCode::kInvalid, "give either --for-user or --no-user");
    if (name_ == keyspace::kDefaultName && !history_text_.empty())
      return fail(ErrorCode::kInvalid, "the servers' --etcd-history sets the history of 'default'");
    ASSIGN_OR_RETURN(port_, read_bounded("--port", port_text_, UINT16_MAX));
    ASSIGN_OR_RETURN(revision_,
                     read_bounded("--revision", revision_text_, keyspace::kFirstRevisionMax));
    if (history_text_.empty()) return {};
    ASSIGN_OR_RETURN(history_, read_bounded("--history", history_text_, keyspace::kSecondsMax));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    KeyspaceClient client(world, connect);
    Result<> done = read_directory(client);
    if (done && what_ == "delete") done = revoke_grants(world, connect);
    if (done) done = what_ == "list" ? list(client, connect.json) : change(client);
    if (!done) return failed_with_files(done.error(), connect);
    if (connect.json && what_ != "list") print_json(Object().truth("done", true));
    return kSuccess;
  }

 private:
  using What = keyspace::Request::What;
  using Step = keyspace::Step;

  Result<> read_directory(KeyspaceClient& client) {
    for (const std::string_view kind : {keyspace::kPortEntry, keyspace::kUserEntry}) {
      const Result<> read = client.read(keyspace::kDirectoryName, std::string(kind), 0,
                                        [this](keyspace::Reply& page) {
                                          for (const keyspace::Pair& pair : page.step.pairs)
                                            directory_[pair.key] = pair.value;
                                          return Result<>();
                                        });
      if (!read && read.error().code != ErrorCode::kNotFound) return read;
    }
    return {};
  }

  // They go first, so that a new keyspace of this name never has them.
  Result<> revoke_grants(World& world, const ConnectOptions& connect) const {
    const auto client = make_client(world, connect);
    ASSIGN_OR_RETURN(const auto all, ask<access::Users>(world, *client, client::list_users));
    for (const auto& [role, grants] : all.roles)
      for (const auto& [prefix, right] : grants)
        if (keyspace::split_grant(prefix).first == name_)
          RETURN_IF_ERROR(ask<void>(
              world, *client, client::change_users,
              access::AdminCommand{access::AdminCommand::What::kRevokeRight, role, prefix}));
    return {};
  }

  // The port or the user of a keyspace, or an empty text.
  std::string entry_of(const std::string& name, std::string_view kind) const {
    for (const auto& [key, owner] : directory_)
      if (owner == name && key.starts_with(kind)) return key.substr(kind.size());
    return {};
  }

  // Adds the steps to `edit` that make `item` this keyspace's only entry of that kind. An empty item leaves none.
  Result<> plan(Step& edit, std::string_view kind, const std::string& item) const {
    const std::string wanted = std::string(kind) + item;
    for (const auto& [key, owner] : directory_) {
      if (key == wanted && owner != name_)
        return fail(ErrorCode::kInUse,
                    fmt::format("the {} {} belongs to the keyspace '{}'; choose another",
                                kind.substr(0, kind.size() - 1), item, owner));
      if (key == wanted || owner != name_ || !key.starts_with(kind)) continue;
      edit.compares.push_back({.keys = {key}, .field = keyspace::Field::kValue, .value = name_});
      edit.then.push_back({Step::What::kDelete, {key}});
    }
    if (item.empty() || directory_.contains(wanted)) return {};
    edit.compares.push_back({.keys = {wanted}});
    edit.then.push_back({Step::What::kPut, {wanted}, name_});
    return {};
  }

  static Result<> edit_directory(KeyspaceClient& client, const Step& edit) {
    if (edit.then.empty()) return {};
    RETURN_IF_ERROR(client.create(keyspace::kDirectoryName, 0, keyspace::kDirectoryHistorySeconds));
    ASSIGN_OR_RETURN(const auto reply, client.ask(keyspace::kDirectoryName, {.step = edit}));
    if (reply.step.succeeded) return {};
    return fail(ErrorCode::kInUse, "another command has just changed that port or user");
  }

  // A keyspace exists for as long as an entry names it, also when this is interrupted.
  Result<> change(KeyspaceClient& client) const {
    const bool deletes = what_ == "delete";
    Step edit{.what = Step::What::kTxn};
    if (deletes || !port_text_.empty())
      RETURN_IF_ERROR(plan(edit, keyspace::kPortEntry, port_ != 0 ? std::to_string(port_) : ""));
    if (deletes || no_user_ || !user_.empty())
      RETURN_IF_ERROR(plan(edit, keyspace::kUserEntry, user_));
    if (what_ == "create") return create(client, edit);
    if (!deletes)
      RETURN_IF_ERROR(
          client.ask(name_, {.what = history_text_.empty() ? What::kStatus : What::kSetHistory,
                             .seconds = history_}));
    RETURN_IF_ERROR(edit_directory(client, edit));
    if (!deletes) return {};
    // The accounts go last, so that the keys are never open to all.
    const Result<keyspace::Reply> destroyed = client.ask(name_, {.what = What::kDestroy});
    if (!destroyed && destroyed.error().code != ErrorCode::kNotFound)
      return fail(destroyed.error());
    const keyspace::Keys accounts{std::string(keyspace::kAccountsEntry) + name_};
    RETURN_IF_ERROR(client.ask(keyspace::kDirectoryName, {.step = {Step::What::kDelete, accounts}},
                               keyspace::Refusal::kNoKeyspace));
    if (!destroyed) return fail(destroyed.error());
    return {};
  }

  Result<> create(KeyspaceClient& client, const Step& edit) const {
    ASSIGN_OR_RETURN(const bool is_new, client.create(name_, revision_, history_));
    if (!is_new)
      return fail(ErrorCode::kInUse, "the keyspace '" + name_ +
                                         "' exists already; 'kahuna keyspace alter' changes it");
    Result<> edited = edit_directory(client, edit);
    if (!edited)
      edited.error().text +=
          "; the keyspace exists, so set its port and user with 'kahuna keyspace alter'";
    return edited;
  }

  Result<> list(KeyspaceClient& client, bool json) const {
    ASSIGN_OR_RETURN(const auto names, client.names());
    std::vector<std::vector<std::string>> rows{
        {"KEYSPACE", "PORT", "USER", "REVISION", "KEYS", "BYTES", "HISTORY"}};
    std::vector<std::string> objects;
    for (const std::string& each : names) {
      ASSIGN_OR_RETURN(const auto reply,
                       client.ask(each, {.what = What::kStatus}, keyspace::Refusal::kNoKeyspace));
      if (reply.refusal != keyspace::Refusal::kNone) continue;
      const keyspace::Status& its = reply.status;
      const std::string port = entry_of(each, keyspace::kPortEntry),
                        user = entry_of(each, keyspace::kUserEntry);
      rows.push_back({each, port.empty() ? "-" : port, user.empty() ? "-" : user,
                      std::to_string(its.revision), std::to_string(its.keys),
                      std::to_string(its.bytes),
                      its.history_seconds == 0 ? "all" : fmt::format("{}s", its.history_seconds)});
      Object out;
      out.text("name", each).raw("port", port.empty() ? "null" : port);
      user.empty() ? out.null("user") : out.text("user", user);
      out.number("revision", its.revision).number("keys", its.keys).number("bytes", its.bytes);
      objects.push_back(out.number("history_s", its.history_seconds).take());
    }
    json ? print_json(Object().list("keyspaces", std::move(objects))) : console::write(table(rows));
    return {};
  }

  std::string what_, name_, port_text_, user_, history_text_, revision_text_;
  bool no_user_ = false;
  int64_t port_ = 0, revision_ = 0, history_ = KeyspaceClient::kUsualHistorySeconds;
  std::map<std::string, std::string> directory_;  // its ports and owners
};

}  // namespace

std::shared_ptr<Verb> keyspace_verb() {
  return std::make_shared<KeyspaceVerb>();
}

}  // namespace kahuna::cli
