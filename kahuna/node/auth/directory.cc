#include "kahuna/node/auth/directory.h"

#include <algorithm>
#include <utility>

#include "kahuna/access/secrets.h"
#include "kahuna/node/auth/limit_removal.h"
#include "runtime/level_refusal.h"

namespace kahuna::node {
namespace {

static_assert(kUsersRequest == partition::CommandKind(access::kAdminCommandKind));
constexpr std::string_view kUsersKey = "__kahuna:users";
constexpr Duration kReplicaPause = Duration::millis(10), kConfirmPause = Duration::millis(50);
constexpr Duration kObserverInterval = Duration::seconds(1);

Request comparison(partition::CommandKind kind, Revision revision, Duration timeout) {
  Request request;
  request.command.kind = kind;
  request.command.body = access::encode(
      access::AdminCommand{.what = access::AdminCommand::What::kCompare, .revision = revision});
  request.timeout = timeout;
  request.own = true;
  return request;
}

// After an unknown outcome the client repeats the deletion, which gets its first result again.
Directory::Answered then_remove_limits(FrontendApi& service, const std::string& user,
                                       const OperationId& id, Directory::Answered done) {
  return [&service, user, id, done = std::move(done)](Response&& deleted) mutable {
    if (deleted.answer != Answer::kDone) return done(std::move(deleted));
    remove_limits(
        service, user, id,
        [deleted = std::move(deleted), done = std::move(done)](const Result<>& removed) mutable {
          if (removed) return done(std::move(deleted));
          done({.error = {ErrorCode::kUnknown,
                          "the user was deleted, but 'kahuna limit list' may still show "
                          "its limits: " +
                              removed.error().text}});
        });
  };
}

}  // namespace

void Directory::after(Duration wait, Callback<void()> task) {
  clock_.call_at(clock_.now() + wait, lifetime_.guard(std::move(task)));
}

// --- the replica ---

void Directory::update() {
  if (meta_) (void)read();  // the leader confirms no older revision
}

Result<> Directory::read() {
  ASSIGN_OR_RETURN(const std::optional<partition::Record> record, meta_->read(kUsersKey));
  if (!record || record->revision <= revision_) return {};
  std::optional<access::Users> found = access::decode_users(record->value);
  if (!found) return fail(ErrorCode::kVersion, "the record of the users is of a newer version");
  adopt(*std::move(found), record->revision);
  send_changed();
  if (users_.is_draft && has_root_password_ && !std::exchange(is_ending_draft_, true))
    after({}, [this] { end_draft(); });
  return {};
}

// Users must also count on a node whose operator forgets root's password file later.
void Directory::end_draft() {
  is_ending_draft_ = users_.is_draft;
  if (!is_ending_draft_) return;
  const auto again = [this](Response&& /*response*/) { after(kTimeout, [this] { end_draft(); }); };
  if (!service_.view().is_open()) return again({});
  if (!ids_) ids_.emplace(host_, "enforce-users");
  service_.ask({.command = {.kind = kUsersRecordRequest,
                            .operation = ids_->next(service_.view().watermark()),
                            .body = access::encode(access::AdminCommand{
                                .what = access::AdminCommand::What::kEnforce})},
                .timeout = kRefresh,
                .own = true},
               again);
}

void Directory::send_changed(Callback<void()> done) {
  send_copy ? send_copy({users_, revision_, is_complete()}, std::move(done)) : done();
}

void Directory::take(const Copy& copy) {
  if (copy.revision != revision_) adopt(copy.users, copy.revision);
  is_complete_ = copy.is_complete;
}

void Directory::adopt(access::Users users, Revision revision) {
  for (const auto& [name, user] : users_.users)
    if (!users.users.contains(name)) service_.meter().slow_log().note_deleted_user(name);
  users_ = std::move(users);
  revision_ = revision;
  token_owners_.clear();
  for (const auto& [name, user] : users_.users)
    for (const auto& [label, digest] : user.tokens)
      token_owners_[digest] = {name, user.expiry_of(label)};
  if (!observers_.empty()) after({}, [this] { notify_observers(); });
}

int64_t Directory::wall_ms() const {
  return (service_.view().agreed_clock().wall() - WallTime()).millis();
}

Directory::TokenOwner Directory::owner_of_token(std::string_view token) const {
  const auto found = token_owners_.find(access::digest_of_token(token));
  return found == token_owners_.end() ? TokenOwner() : found->second;
}

void Directory::trust_own_log() {
  is_complete_ = true;
  meta_->visit_unapplied([this](const raft::Entry& entry) {
    if (entry.payload.text().contains(kUsersKey)) is_complete_ = false;
  });
  send_changed();
}

// --- DIR1 ---

Error Directory::not_current() {
  return {ErrorCode::kUnavailable,
          "this node does not know the current users: it is starting, or reaches no majority; try "
          "again"};
}

bool Directory::is_current() const {
  if (!confirmed_) return false;
  return clock_.now() - *confirmed_ < kTrust;
}

bool Directory::refresh() {
  const Time now = wanted_ = clock_.now();
  if (!confirming_since_ && (!confirmed_ || now - *confirmed_ >= kRefresh)) {
    confirming_since_ = now;
    after({}, [this] { confirm(); });
    after(kTimeout, [this] { release(); });
  }
  return !is_current() && now - *confirming_since_ < kTimeout;
}

void Directory::confirm() {
  auto on_answer = [this, sent_at = clock_.now()](Response&& response) {
    if (!response.ok() && clock_.now() - wanted_ < kTrust)
      return after(kConfirmPause, [this] { confirm(); });
    if (response.ok() && !std::exchange(confirmed_, sent_at)) send_changed();
    confirming_since_.reset();
    release();
  };
  if (!service_.view().is_open()) return on_answer({.error = not_current()});
  update();
  service_.ask(comparison(kUsersRecordRequest, revision_, kRefresh), on_answer);
}

void Directory::release() {
  for (Callback<void()>& done : std::exchange(waiting_, {})) done();
}

void Directory::observe(std::weak_ptr<std::function<void()>> observer) {
  if (observers_.empty()) after(kObserverInterval, [this] { tick(); });
  observers_.push_back(std::move(observer));
}

void Directory::notify_observers() {
  // An observer may add others.
  for (size_t i = 0, count = observers_.size(); i < count; ++i)
    if (const auto observer = observers_[i].lock()) (*observer)();
}

void Directory::tick() {
  std::erase_if(observers_, [](const auto& each) { return each.expired(); });
  if (observers_.empty()) return;
  after(kObserverInterval, [this] { tick(); });
  refresh();
  const ptrdiff_t expiries = std::ranges::count_if(
      token_owners_, [this](const auto& each) { return has_passed(each.second.expires_ms); });
  const bool has_expiry = std::exchange(ticked_expiries_, expiries) != expiries;
  if (std::exchange(ticked_revision_, revision_) != revision_ || !is_current() || has_expiry)
    notify_observers();
}

// --- requests ---

void Directory::serve(Request&& request, Answered done) {
  if (!meta_) return service_.send_to_loop(0, std::move(request), std::move(done));
  const Result<access::AdminCommand> action = access::decode_admin_command(request.command.body);
  if (!action) return done({.error = action.error()});
  if (action->what == access::AdminCommand::What::kList) return list(std::move(done));
  if (action->what == access::AdminCommand::What::kCompare)
    return await_revision(action->revision, clock_.now() + kTimeout, std::move(done));
  if (action->what == access::AdminCommand::What::kAddExpiringToken &&
      service_.view().level() < kTokenExpiryLevel)
    return done({.error = level_refusal("a token that expires needs this version on all members")});
  if (action->what == access::AdminCommand::What::kDeleteUser)
    done = then_remove_limits(service_, action->name, request.command.operation, std::move(done));
  request.command.kind = kUsersRecordRequest;
  request.own = true;
  service_.ask(std::move(request), [this, done = std::move(done)](Response&& written) mutable {
    if (written.answer != Answer::kDone) return done(std::move(written));
    propagate(std::move(written), std::move(done));
  });
}

void Directory::list(Answered done) {
  service_.ask(comparison(kUsersRecordRequest, revision_, kRefresh),
               [this, done = std::move(done)](Response&& compared) mutable {
                 if (!compared.ok()) return done({.error = not_current()});
                 done({.answer = Answer::kFound, .body = access::encode(users_.without_secrets())});
               });
}

void Directory::propagate(Response written, Answered done) {
  struct Propagation {
    Response written;
    Answered done;
    size_t left;
  };
  const Revision revision = written.revision;
  const std::vector<NodeId> others = connected_();
  const auto its = std::make_shared<Propagation>(
      Propagation{std::move(written), std::move(done), others.size() + 1});
  const auto on_answer = [its](Response&&) {
    if (--its->left == 0) its->done(std::move(its->written));
  };
  for (const NodeId node : others)
    service_.send_via(node, comparison(kUsersRequest, revision, kTimeout), on_answer);
  await_revision(revision, clock_.now() + kTimeout, on_answer);
}

void Directory::await_revision(Revision revision, Time until, Answered done) {
  if (revision_ >= revision)
    return send_changed([done = std::move(done)]() mutable { done({.answer = Answer::kDone}); });
  if (clock_.now() >= until) return done({.error = not_current()});
  after(kReplicaPause, [this, revision, until, done = std::move(done)]() mutable {
    await_revision(revision, until, std::move(done));
  });
}

Result<std::optional<partition::Command>> Directory::command(const Request& request) {
  ASSIGN_OR_RETURN(const access::AdminCommand action,
                   access::decode_admin_command(request.command.body));
  if (!meta_->state() || !read()) return fail(not_current());
  if (action.what == access::AdminCommand::What::kCompare) {
    if (action.revision < revision_) return fail(not_current());
    return std::nullopt;
  }
  const Result<access::Users> changed = access::apply_command(users_, action);
  if (!changed && !request.again) return fail(changed.error());
  partition::Command write;
  write.key = kUsersKey;
  if (changed) write.value = access::encode(*changed);
  // An earlier attempt may have made the change. A write whose condition never holds fetches that attempt's answer.
  write.conditions.if_revision = changed ? revision_ : Revision(INT64_MAX);
  return write;
}

}  // namespace kahuna::node
