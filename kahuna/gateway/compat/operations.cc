// The table of operations. Each row gives the name in metrics, the permission and the function.
#include "kahuna/gateway/compat/operations.h"

#include <algorithm>
#include <unordered_map>

#include "kahuna/gateway/compat/history.h"
#include "kahuna/gateway/compat/parts.h"
#include "kahuna/gateway/compat/relay.h"
#include "kahuna/gateway/compat/routing.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/node/admission/fiber_permit.h"
#include "kahuna/node/loops/status.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::gateway::compat {

struct Backend {
  Backend(Host& host, Fibers& fibers, node::FrontendApi& service)
      : cluster(host, fibers, service) {}
  Cluster cluster;
  Relay sessions{cluster};
};

namespace {

using node::Ending;

Ending ending_of(Type type) {
  switch (type) {
    case Type::kRetry: return Ending::kUnavailable;
    case Type::kErrored: return Ending::kUnknown;
    case Type::kAborted:
    case Type::kAlreadyLocked: return Ending::kConflict;
    case Type::kInvalidInput:
    case Type::kWatchOnEphemeral:
    case Type::kHistoryHoldLimit:
    case Type::kWatchLimit: return Ending::kRefused;
    default: return Ending::kOk;
  }
}
Ending ending_of(LockType type) {
  switch (type) {
    case LockType::kRetry: return Ending::kUnavailable;
    case LockType::kErrored: return Ending::kUnknown;
    case LockType::kBusy:
    case LockType::kAborted: return Ending::kConflict;
    case LockType::kInvalidInput: return Ending::kRefused;
    default: return Ending::kOk;
  }
}
Ending ending_of(SequenceType type) {
  switch (type) {
    case SequenceType::kRetry: return Ending::kUnavailable;
    case SequenceType::kError: return Ending::kUnknown;
    case SequenceType::kAborted: return Ending::kConflict;
    case SequenceType::kInvalidInput: return Ending::kRefused;
    default: return Ending::kOk;
  }
}
template <class Reply>
Ending ending_of(const Reply& reply) {
  return ending_of(reply.type);
}
// The worst outcome among the entries.
Ending ending_of(const std::vector<Entry>& entries) {
  Ending worst = Ending::kOk;
  for (const Entry& entry : entries) worst = std::max(worst, ending_of(entry.type));
  return worst;
}

// The counters of one protocol.
struct Metrics {
  std::string protocol;
  std::unordered_map<std::string_view, node::Meter::Operation*> operations;  // keys are literals
};

class OperationTable final : public Operations,
                             public std::enable_shared_from_this<OperationTable> {
  using Right = access::Right;
  static constexpr Right kRead = Right::kRead, kWrite = Right::kWrite, kAdmin = Right::kAdmin;

  // --- permissions: each passes on a node without users ---

  node::Caller& caller(Suspend s) {
    caller_->prepare(s);
    return *caller_;
  }
  Result<> on_key(Suspend s, Right right, const std::string& key) {
    return caller_ ? caller(s).may(right, key) : Result<>();
  }
  Result<> on_prefix(Suspend s, Right right, const std::string& prefix) {
    return caller_ ? caller(s).may_all(right, prefix) : Result<>();
  }
  Result<> on_bucket(Suspend s, Right right, const std::string& name) {
    return on_prefix(s, right, bucket_of(name) + "/");
  }
  Result<> on_keys(Suspend s, const LockKeys& lock) {
    const Right right = lock.shared ? kRead : kWrite;
    return lock.what == LockKeys::What::kKey ? on_key(s, right, lock.bounds.prefix)
                                             : on_bucket(s, right, lock.bounds.prefix);
  }
  Result<> on_lock(Suspend s, Right right, const Lock& lock) {
    return on_key(s, right, std::string(partition::kLockPrefix) + lock.resource);
  }
  Result<> on_holder(Suspend s, const Lock& lock) {
    return on_lock(s, lock.owner.empty() ? kAdmin : kWrite, lock);
  }
  Result<> on_sequence(Suspend s, Right right, const std::string& name) {
    return on_key(s, right, std::string(partition::kSequencePrefix) + sequence_name(name));
  }
  Result<> on_session(Suspend s, const std::string& anchor = {}) {
    if (!anchor.empty()) return on_key(s, kRead, anchor);
    return caller_ ? caller(s).may_somewhere(kRead) : Result<>();
  }
  node::HoldSender hold_sender() const {
    return caller_ ? node::HoldSender{caller_->user(), caller_->has(kAdmin, "")}
                   : node::HoldSender();
  }
  // False: the call has ended with a refusal.
  bool admits(Suspend s) { return !caller_ || admission_->passes(caller(s).may_enter()); }

  template <class Code>
  Code refuse(const Error& error) {
    if (refusal_ == Refusal::kEndsTheCall || error.code == ErrorCode::kUnauthenticated)
      admission_->passes(fail(error));
    return may_retry(error.code) == Retry::kNever ? Code::kInvalidInput : Code::kRetry;
  }
  // A session serves only the user that began it, so its requests name their user.
  template <class Request>
  Request with_user(Request request) const {
    if constexpr (requires { request.within; })
      request.within.user = caller_->user();
    else
      request.user = caller_->user();
    return request;
  }

  // --- the steps that all rows share ---

  static size_t value_bytes_of(const Set& set) { return set.value ? set.value->size() : 0; }
  static size_t value_bytes_of(const auto& /*request*/) { return 0; }

  template <class Work>
  auto measure(Suspend s, std::string_view name, Work work) {
    node::Meter& meter = cluster_.service.meter();
    node::Meter::Operation*& operation = metrics_->operations[name];
    if (!operation) operation = &meter.operation(metrics_->protocol, name);
    const node::Meter::Begun begun = meter.begin(*operation);
    auto reply = work();
    begun.end(ending_of(reply), [s] {
      return node::Meter::Subject{.account = s.charge() ? s.charge()->account().get() : nullptr};
    });
    return reply;
  }
  template <class Work>
  auto perform(Suspend s, std::string_view name, const Result<>& permission, Work work)
      -> decltype(work()) {
    using Reply = decltype(work());
    if (permission) return measure(s, name, work);
    if constexpr (std::is_enum_v<Reply>)
      return refuse<Reply>(permission.error());
    else
      return Reply{.type = refuse<decltype(Reply::type)>(permission.error())};
  }
  // For a request that may belong to a session. `work` gets it with its user.
  template <class Request, class Work>
  auto perform(Suspend s, std::string_view name, const Result<>& permission, const Request& request,
               Work work) {
    // The steps of a session may run on another loop or node, without the client's connection.
    node::FiberPermit permit(cluster_.service.admission());
    if constexpr (requires { request.within.session; })
      if (permission && request.within.session)
        permit.acquire(s, node::demand_of_batch(1, 1, value_bytes_of(request)));
    return perform(s, name, permission,
                   [&] { return caller_ ? work(with_user(request)) : work(request); });
  }
  // An operation on many keys is refused as a whole.
  template <class Item, class Work>
  std::vector<Entry> perform_all(Suspend s, std::string_view name, Right right,
                                 const std::vector<Item>& all, Work work) {
    if (!caller_) return measure(s, name, [&] { return work(all); });
    Result<> permission = caller(s).may_enter();
    std::vector<Item> own;
    for (const Item& item : all) {
      if (permission) permission = caller_->may(right, item.key);
      own.push_back(with_user(item));
    }
    if (permission) return measure(s, name, [&] { return work(own); });
    const Type type = refuse<Type>(permission.error());
    std::vector<Entry> entries;
    for (const Item& item : all)
      entries.push_back({.key = item.key, .type = type, .ephemeral = item.ephemeral});
    return entries;
  }

  // A session's own lookups need the stored form of a Redis key, for example to delete the key.
  static void refuse_stored_form(Entry& entry) {
    if (!entry.value || !partition::is_stored_form(*entry.value)) return;
    entry = {.key = entry.key,
             .type = Type::kInvalidInput,
             .ephemeral = entry.ephemeral,
             .reason = wrong_type_error(entry.key).text,
             .cause = Reason::kWrongType};
  }
  static Page only_values(Page page) {
    for (Entry& entry : page.items) {
      refuse_stored_form(entry);
      if (entry.cause == Reason::kWrongType)
        return {.type = entry.type, .cause = entry.cause, .reason = std::move(entry.reason)};
    }
    return page;
  }

  Entry read_one(Suspend s, const Read& read, bool exists_only) {
    return read.within.session ? sessions_.read(s, read, exists_only)
                               : read_key(cluster_, s, read, exists_only);
  }
  std::vector<Entry> set_all(Suspend s, const std::vector<Set>& all) {
    for (const Set& set : all)  // Kahuna for .NET writes none of them then
      if (set.key.empty() || set.within.session)
        return {{.key = set.key, .type = Type::kInvalidInput, .ephemeral = set.ephemeral}};
    return set_keys(cluster_, s, all);
  }
  std::vector<Entry> remove_all(Suspend s, const std::vector<Key>& all) {
    return !all.empty() && all[0].within.session ? sessions_.remove(s, all)
                                                 : remove_keys(cluster_, s, all);
  }

 public:
  OperationTable(std::shared_ptr<Backend> backend, std::shared_ptr<Metrics> metrics,
                 std::shared_ptr<http::Admission> admission = nullptr,
                 Refusal refusal = Refusal::kEndsTheCall)
      : backend_(std::move(backend)),
        metrics_(std::move(metrics)),
        admission_(std::move(admission)),
        refusal_(refusal) {}

  std::shared_ptr<Operations> for_caller(std::shared_ptr<http::Admission> admission,
                                         Refusal refusal) override {
    if (!admission) return shared_from_this();
    return std::make_shared<OperationTable>(backend_, metrics_, std::move(admission), refusal);
  }

  Entry set(Suspend s, const Set& set) override {
    return perform(s, "set", on_key(s, kWrite, set.key), set, [&](const Set& own) {
      return own.within.session ? sessions_.set(s, own) : set_key(cluster_, s, own);
    });
  }
  Entry extend(Suspend s, const Key& key, int64_t expires_ms) override {
    return perform(s, "extend", on_key(s, kWrite, key.key), key, [&](const Key& own) {
      return own.within.session ? sessions_.extend(s, own, expires_ms)
                                : extend_key(cluster_, s, own, expires_ms);
    });
  }
  Entry remove(Suspend s, const Key& key) override {
    return perform(s, "delete", on_key(s, kWrite, key.key), key,
                   [&](const Key& own) { return remove_all(s, {own})[0]; });
  }
  Entry get(Suspend s, const Read& read) override {
    return perform(s, "get", on_key(s, kRead, read.key), read, [&](const Read& own) {
      Entry entry = read_one(s, own, /*exists_only=*/false);
      if (!own.takes_stored_form) refuse_stored_form(entry);
      return entry;
    });
  }
  Entry exists(Suspend s, const Read& read) override {
    return perform(s, "exists", on_key(s, kRead, read.key), read,
                   [&](const Read& own) { return read_one(s, own, /*exists_only=*/true); });
  }
  std::vector<Entry> set_many(Suspend s, const std::vector<Set>& all) override {
    return perform_all(s, "set-many", kWrite, all,
                       [&](const auto& own) { return set_all(s, own); });
  }
  std::vector<Entry> remove_many(Suspend s, const std::vector<Key>& all) override {
    return perform_all(s, "delete-many", kWrite, all,
                       [&](const auto& own) { return remove_all(s, own); });
  }
  std::vector<Entry> get_many(Suspend s, const std::vector<Read>& all) override {
    return perform_all(s, "get-many", kRead, all, [&](const auto& own) {
      std::vector<Entry> entries = read_keys(cluster_, s, own, /*exists_only=*/false);
      for (Entry& entry : entries) refuse_stored_form(entry);
      return entries;
    });
  }
  std::vector<Entry> exists_many(Suspend s, const std::vector<Read>& all) override {
    return perform_all(s, "exists-many", kRead, all, [&](const auto& own) {
      return read_keys(cluster_, s, own, /*exists_only=*/true);
    });
  }

  Page bucket(Suspend s, const Read& bucket) override {
    return perform(s, "bucket", on_bucket(s, kRead, bucket.key), bucket, [&](const Read& own) {
      return only_values(own.within.session ? sessions_.bucket(s, own)
                                            : list_bucket(cluster_, s, own));
    });
  }
  Page range(Suspend s, const Range& range) override {
    return perform(s, "range", on_bucket(s, kRead, range.bounds.prefix), range, [&](Range own) {
      // Without its slash the prefix also names a key, which lies outside of the bucket.
      if (caller_ && !caller_->has(kRead, own.bounds.prefix)) own.bounds.prefix += '/';
      return only_values(own.within.session ? sessions_.range(s, own)
                                            : list_range(cluster_, s, own));
    });
  }
  Page prefix(Suspend s, const Read& prefix) override {
    return perform(s, "prefix", on_prefix(s, kRead, prefix.key), [&] {
      Page page = list_prefix(cluster_, s, prefix);
      return prefix.takes_stored_form ? page : only_values(std::move(page));
    });
  }
  ScriptReply run(Suspend s, const Script& script) override {
    ScriptReply reply = perform(s, "script", on_session(s), [&] {
      return caller_ ? run_script(cluster_, s, {script.text, script.parameters, caller_})
                     : run_script(cluster_, s, script);
    });
    if (caller_ && reply.refusal) reply.type = refuse<Type>(*reply.refusal);
    return reply;
  }

  End begin(Suspend s, const Begin& begin, Moment& session) override {
    return perform(s, "begin", on_session(s), begin,
                   [&](const Begin& own) { return sessions_.begin(s, own, session); });
  }
  End commit(Suspend s, const SessionRef& session, const std::string& anchor) override {
    return perform(s, "commit", on_session(s, anchor), session,
                   [&](const SessionRef& own) { return sessions_.commit(s, own, anchor); });
  }
  End roll_back(Suspend s, const SessionRef& session, const std::string& anchor) override {
    return perform(s, "roll-back", on_session(s, anchor), session,
                   [&](const SessionRef& own) { return sessions_.roll_back(s, own, anchor); });
  }
  Held lock_keys(Suspend s, const LockKeys& lock) override {
    return perform(s, "lock-keys", on_keys(s, lock), lock,
                   [&](const LockKeys& own) { return sessions_.lock(s, own); });
  }
  Type unlock_keys(Suspend s, const LockKeys& lock) override {
    return perform(s, "unlock-keys", on_session(s), lock,
                   [&](const LockKeys& own) { return sessions_.unlock(s, own); });
  }

  LockReply lock(Suspend s, const Lock& lock) override {
    return perform(s, "lock", on_lock(s, kWrite, lock),
                   [&] { return acquire_lock(cluster_, s, lock); });
  }
  LockReply extend_lock(Suspend s, const Lock& lock) override {
    return perform(s, "extend-lock", on_holder(s, lock),
                   [&] { return renew_lock(cluster_, s, lock); });
  }
  LockReply unlock(Suspend s, const Lock& lock) override {
    return perform(s, "unlock", on_holder(s, lock),
                   [&] { return release_lock(cluster_, s, lock); });
  }
  LockReply get_lock(Suspend s, const Lock& lock) override {
    return perform(s, "get-lock", on_lock(s, kRead, lock),
                   [&] { return show_lock(cluster_, s, lock); });
  }

  SequenceReply create_sequence(Suspend s, const Sequence& sequence) override {
    return perform(s, "sequence-create", on_sequence(s, kWrite, sequence.name),
                   [&] { return make_sequence(cluster_, s, sequence); });
  }
  SequenceReply change_sequence(Suspend s, const SequenceChange& change) override {
    return perform(s, "sequence-change", on_sequence(s, kAdmin, change.name),
                   [&] { return alter_sequence(cluster_, s, change); });
  }
  SequenceReply get_sequence(Suspend s, const std::string& name) override {
    return perform(s, "sequence-get", on_sequence(s, kRead, name),
                   [&] { return show_sequence(cluster_, s, name); });
  }
  SequenceReply delete_sequence(Suspend s, const std::string& name) override {
    return perform(s, "sequence-delete", on_sequence(s, kAdmin, name),
                   [&] { return drop_sequence(cluster_, s, name); });
  }
  SequenceReply take(Suspend s, const std::string& name, int32_t count,
                     const std::string& idempotency) override {
    return perform(s, "sequence-next", on_sequence(s, kWrite, name),
                   [&] { return take_values(cluster_, s, name, count, idempotency); });
  }

  Hold hold(Suspend s, const std::string& holder, Moment at, int64_t lease_ms) override {
    return perform(s, "hold", on_prefix(s, kRead, ""),
                   [&] { return begin_hold(cluster_, s, hold_sender(), holder, at, lease_ms); });
  }
  Hold renew_hold(Suspend s, const std::string& id, int64_t lease_ms) override {
    return perform(s, "hold-renew", on_prefix(s, kRead, ""),
                   [&] { return compat::renew_hold(cluster_, s, hold_sender(), id, lease_ms); });
  }
  Hold release_hold(Suspend s, const std::string& id) override {
    return perform(s, "hold-release", on_prefix(s, kRead, ""),
                   [&] { return end_hold(cluster_, s, hold_sender(), id); });
  }
  HistoryReply hold_history(Suspend s, const HistoryCommand& command) override {
    return perform(s, "hold-history", on_prefix(s, kRead, ""), [&] {
      HistoryCommand own = command;
      own.sender = hold_sender();
      return compat::hold_history(cluster_, s, own);
    });
  }

  Floor floor(Suspend s) override {
    return admits(s) ? measure(s, "floor", [&] { return find_floor(cluster_, s); }) : Floor();
  }

  // --- operations on the cluster, which are not counted ---

  // Both sites prepare the caller before they call this.
  Routing find_routing(const std::string& space) override {
    if (caller_ && !admission_->passes(caller_->may_enter())) return {};
    Routing routing = route_space(cluster_, space);
    // Boundaries are names of keys, and each end is the next range's start. A client without ranges
    // uses any node.
    const auto is_hidden = [this](const Routing::Range& range) {
      return caller_ && range.start && !caller_->may_see(*range.start);
    };
    if (std::ranges::any_of(routing.ranges, is_hidden)) routing.ranges.clear();
    return routing;
  }
  // Boundaries of partitions show names of keys.
  Result<placement::Survey> survey(Suspend s) override {
    const Result<> permission = on_prefix(s, kRead, "");
    if (caller_ && !admission_->passes(permission)) return fail(permission.error());
    placement::Survey all;
    std::string cursor;
    do {
      const node::Response page =
          cluster_.call(s, {.command = {.kind = node::kSurveyRequest}, .cursor = cursor});
      if (!page.ok()) return fail(page.error);
      ASSIGN_OR_RETURN(cursor, placement::add_page(page.body, all));
    } while (!cursor.empty());
    return all;
  }
  Result<> administer(Suspend s, const std::string& command) override {
    const Result<> permission =
        caller_ ? caller(s).may_administer(access::shown(command)) : Result<>();
    if (caller_ && !admission_->passes(permission)) return fail(permission.error());
    const node::Response response =
        cluster_.call(s, {.command = {.kind = node::kPlaceRequest, .key = command}});
    if (!response.ok()) return fail(response.error);
    return {};
  }
  node::NodeStatus status(Suspend s) override {
    return admits(s) ? cluster_.status(s) : node::NodeStatus();
  }

 private:
  const std::shared_ptr<Backend> backend_;
  Cluster& cluster_ = backend_->cluster;
  Relay& sessions_ = backend_->sessions;
  const std::shared_ptr<Metrics> metrics_;
  const std::shared_ptr<http::Admission> admission_;  // null: the node has no users
  const std::shared_ptr<node::Caller> caller_ = admission_ ? admission_->caller : nullptr;
  const Refusal refusal_;
};

}  // namespace

std::shared_ptr<Backend> make_backend(Host& host, Fibers& fibers, node::FrontendApi& service) {
  return std::make_shared<Backend>(host, fibers, service);
}

std::shared_ptr<Operations> make_operations(std::shared_ptr<Backend> backend,
                                            std::string protocol) {
  return std::make_shared<OperationTable>(std::move(backend),
                                          std::make_shared<Metrics>(Metrics{std::move(protocol)}));
}

}  // namespace kahuna::gateway::compat
