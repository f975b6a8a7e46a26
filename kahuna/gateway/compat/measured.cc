#include "kahuna/gateway/compat/measured.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "kahuna/gateway/compat/history.h"
#include "kahuna/gateway/compat/routing.h"

namespace kahuna::gateway::compat {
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
// The worst of them.
Ending ending_of(const std::vector<Entry>& entries) {
  Ending worst = Ending::kOk;
  for (const Entry& entry : entries) worst = std::max(worst, ending_of(entry.type));
  return worst;
}
Ending ending_of(const Floor&) {
  return Ending::kOk;
}

class Measured final : public Operations {
  template <class Ask>
  auto count(std::string_view name, Ask ask) {
    node::Meter::Operation*& operation = operations_[name];
    if (!operation) operation = &meter_.operation(protocol_, name);
    const node::Meter::Begun begun = meter_.begin(*operation);
    auto reply = ask();
    begun.end(ending_of(reply));
    return reply;
  }

 public:
  Measured(std::shared_ptr<Operations> its, node::Meter& meter, std::string protocol)
      : its_(std::move(its)), meter_(meter), protocol_(std::move(protocol)) {}

  Entry set(Suspend s, const Set& set) override {
    return count("set", [&] { return its_->set(s, set); });
  }
  Entry extend(Suspend s, const Key& key, int64_t expires_ms) override {
    return count("extend", [&] { return its_->extend(s, key, expires_ms); });
  }
  Entry remove(Suspend s, const Key& key) override {
    return count("delete", [&] { return its_->remove(s, key); });
  }
  Entry get(Suspend s, const Read& read) override {
    return count("get", [&] { return its_->get(s, read); });
  }
  Entry exists(Suspend s, const Read& read) override {
    return count("exists", [&] { return its_->exists(s, read); });
  }
  std::vector<Entry> set_many(Suspend s, const std::vector<Set>& all) override {
    return count("set-many", [&] { return its_->set_many(s, all); });
  }
  std::vector<Entry> remove_many(Suspend s, const std::vector<Key>& all) override {
    return count("delete-many", [&] { return its_->remove_many(s, all); });
  }
  std::vector<Entry> get_many(Suspend s, const std::vector<Read>& all) override {
    return count("get-many", [&] { return its_->get_many(s, all); });
  }
  std::vector<Entry> exists_many(Suspend s, const std::vector<Read>& all) override {
    return count("exists-many", [&] { return its_->exists_many(s, all); });
  }
  Page bucket(Suspend s, const Read& bucket) override {
    return count("bucket", [&] { return its_->bucket(s, bucket); });
  }
  Page range(Suspend s, const Range& range) override {
    return count("range", [&] { return its_->range(s, range); });
  }
  Page prefix(Suspend s, const Read& prefix) override {
    return count("prefix", [&] { return its_->prefix(s, prefix); });
  }
  ScriptReply run(Suspend s, const Script& script) override {
    return count("script", [&] { return its_->run(s, script); });
  }

  End begin(Suspend s, const Begin& begin, Moment& session) override {
    return count("begin", [&] { return its_->begin(s, begin, session); });
  }
  End commit(Suspend s, const Within& session, const std::string& anchor) override {
    return count("commit", [&] { return its_->commit(s, session, anchor); });
  }
  End roll_back(Suspend s, const Within& session, const std::string& anchor) override {
    return count("roll-back", [&] { return its_->roll_back(s, session, anchor); });
  }
  Held lock_keys(Suspend s, const LockKeys& lock) override {
    return count("lock-keys", [&] { return its_->lock_keys(s, lock); });
  }
  Type unlock_keys(Suspend s, const LockKeys& lock) override {
    return count("unlock-keys", [&] { return its_->unlock_keys(s, lock); });
  }

  LockReply lock(Suspend s, const Lock& lock) override {
    return count("lock", [&] { return its_->lock(s, lock); });
  }
  LockReply extend_lock(Suspend s, const Lock& lock) override {
    return count("extend-lock", [&] { return its_->extend_lock(s, lock); });
  }
  LockReply unlock(Suspend s, const Lock& lock) override {
    return count("unlock", [&] { return its_->unlock(s, lock); });
  }
  LockReply get_lock(Suspend s, const Lock& lock) override {
    return count("get-lock", [&] { return its_->get_lock(s, lock); });
  }

  SequenceReply create_sequence(Suspend s, const Sequence& sequence) override {
    return count("sequence-create", [&] { return its_->create_sequence(s, sequence); });
  }
  SequenceReply change_sequence(Suspend s, const SequenceChange& change) override {
    return count("sequence-change", [&] { return its_->change_sequence(s, change); });
  }
  SequenceReply get_sequence(Suspend s, const std::string& name) override {
    return count("sequence-get", [&] { return its_->get_sequence(s, name); });
  }
  SequenceReply delete_sequence(Suspend s, const std::string& name) override {
    return count("sequence-delete", [&] { return its_->delete_sequence(s, name); });
  }
  SequenceReply take(Suspend s, const std::string& name, int32_t values,
                     const std::string& idempotency) override {
    return count("sequence-next", [&] { return its_->take(s, name, values, idempotency); });
  }

  Hold hold(Suspend s, const std::string& holder, Moment at, int64_t lease_ms) override {
    return count("hold", [&] { return its_->hold(s, holder, at, lease_ms); });
  }
  Hold renew_hold(Suspend s, const std::string& id, int64_t lease_ms) override {
    return count("hold-renew", [&] { return its_->renew_hold(s, id, lease_ms); });
  }
  Hold release_hold(Suspend s, const std::string& id) override {
    return count("hold-release", [&] { return its_->release_hold(s, id); });
  }
  Floor floor(Suspend s) override {
    return count("floor", [&] { return its_->floor(s); });
  }
  HistoryReply hold_history(Suspend s, const HistoryWish& wish) override {
    return count("hold-history", [&] { return its_->hold_history(s, wish); });
  }

  // The node answers these by itself.
  Routing find_routing(const std::string& space) override { return its_->find_routing(space); }
  Result<placement::Survey> survey(Suspend s) override { return its_->survey(s); }
  Result<> wish(Suspend s, const std::string& wish) override { return its_->wish(s, wish); }
  std::string status(Suspend s) override { return its_->status(s); }

 private:
  const std::shared_ptr<Operations> its_;
  node::Meter& meter_;
  const std::string protocol_;
  std::unordered_map<std::string_view, node::Meter::Operation*> operations_;  // by literals
};

}  // namespace

std::unique_ptr<Operations> measured(std::shared_ptr<Operations> operations, node::Meter& meter,
                                     std::string protocol) {
  return std::make_unique<Measured>(std::move(operations), meter, std::move(protocol));
}

}  // namespace kahuna::gateway::compat
