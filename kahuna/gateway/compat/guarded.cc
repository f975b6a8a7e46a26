#include "kahuna/gateway/compat/guarded.h"

#include <algorithm>

#include "kahuna/gateway/compat/history.h"
#include "kahuna/gateway/compat/parts.h"
#include "kahuna/gateway/compat/routing.h"
#include "kahuna/partition/position.h"
#include "runtime/probe.h"

namespace kahuna::gateway::compat {
namespace {

class Guarded final : public Operations {
  using Right = access::Right;

  node::Caller& caller(Suspend s) {
    admission_->caller->prepare(s);
    return *admission_->caller;
  }

  template <class Code>
  Code refuse(const Error& error) {
    if (refusal_ == Refusal::kEndsTheCall || error.code == ErrorCode::kUnauthenticated)
      admission_->passes(fail(error));
    return may_retry(error.code) == Retry::kNever ? Code::kInvalidInput : Code::kRetry;
  }

  // The reply of `ask` if the judgement allows it.
  template <class Ask>
  auto when(const Result<>& judgement, Ask ask) {
    using Reply = decltype(ask());
    return judgement ? ask() : Reply{.type = refuse<decltype(Reply::type)>(judgement.error())};
  }

  template <class Item>
  std::vector<Entry> for_all(Suspend s, Right right, std::vector<Item> items,
                             std::vector<Entry> (Operations::*ask)(Suspend,
                                                                   const std::vector<Item>&)) {
    Result<> judgement = caller(s).may_enter();
    for (Item& item : items) {
      if (judgement) judgement = admission_->caller->may(right, item.key);
      item = own(std::move(item));
    }
    if (judgement) return (*its_.*ask)(s, items);
    const Type type = refuse<Type>(judgement.error());
    std::vector<Entry> refused;
    for (const Item& item : items)
      refused.push_back({.key = item.key, .type = type, .ephemeral = item.ephemeral});
    return refused;
  }

  // Names the user in a request, because a session serves only the user that has begun it.
  template <class Request>
  Request own(Request request) const {
    if constexpr (requires { request.within; })
      request.within.user = admission_->caller->user();
    else
      request.user = admission_->caller->user();
    return request;
  }

  Result<> on_bucket(Suspend s, Right right, const std::string& name) {
    return caller(s).may_all(right, bucket_of(name) + "/");
  }
  Result<> on_lock(Suspend s, Right right, const Lock& lock) {
    return caller(s).may(right, std::string(partition::kLockPrefix) + lock.resource);
  }
  Result<> on_holder(Suspend s, const Lock& lock) {
    return on_lock(s, lock.owner.empty() ? Right::kAdmin : Right::kWrite, lock);
  }
  Result<> on_sequence(Suspend s, Right right, const std::string& name) {
    return caller(s).may(right, std::string(partition::kSequencePrefix) + sequence_name(name));
  }
  Result<> on_session(Suspend s, const std::string& anchor = {}) {
    return anchor.empty() ? caller(s).may_somewhere(Right::kRead)
                          : caller(s).may(Right::kRead, anchor);
  }
  Result<> on_holds(Suspend s) { return caller(s).may_all(Right::kRead, ""); }

 public:
  Guarded(std::shared_ptr<Operations> its, std::shared_ptr<http::Admission> admission,
          Refusal refusal)
      : its_(std::move(its)), admission_(std::move(admission)), refusal_(refusal) {}

  Entry set(Suspend s, const Set& set) override {
    const Right right = MUTANT(door_writes_judged_as_reads) ? Right::kRead : Right::kWrite;
    return when(caller(s).may(right, set.key), [&] { return its_->set(s, own(set)); });
  }
  Entry extend(Suspend s, const Key& key, int64_t expires_ms) override {
    return when(caller(s).may(Right::kWrite, key.key),
                [&] { return its_->extend(s, own(key), expires_ms); });
  }
  Entry remove(Suspend s, const Key& key) override {
    return when(caller(s).may(Right::kWrite, key.key), [&] { return its_->remove(s, own(key)); });
  }
  Entry get(Suspend s, const Read& read) override {
    return when(caller(s).may(Right::kRead, read.key), [&] { return its_->get(s, own(read)); });
  }
  Entry exists(Suspend s, const Read& read) override {
    return when(caller(s).may(Right::kRead, read.key), [&] { return its_->exists(s, own(read)); });
  }
  std::vector<Entry> set_many(Suspend s, const std::vector<Set>& all) override {
    return for_all(s, Right::kWrite, all, &Operations::set_many);
  }
  std::vector<Entry> remove_many(Suspend s, const std::vector<Key>& all) override {
    return for_all(s, Right::kWrite, all, &Operations::remove_many);
  }
  std::vector<Entry> get_many(Suspend s, const std::vector<Read>& all) override {
    return for_all(s, Right::kRead, all, &Operations::get_many);
  }
  std::vector<Entry> exists_many(Suspend s, const std::vector<Read>& all) override {
    return for_all(s, Right::kRead, all, &Operations::exists_many);
  }

  Page bucket(Suspend s, const Read& bucket) override {
    return when(on_bucket(s, Right::kRead, bucket.key),
                [&] { return its_->bucket(s, own(bucket)); });
  }
  Page range(Suspend s, const Range& range) override {
    return when(on_bucket(s, Right::kRead, range.bounds.prefix), [&] {
      Range allowed = own(range);
      // Without its slash the prefix also names a key, which lies outside of the bucket.
      if (!admission_->caller->has(Right::kRead, range.bounds.prefix)) allowed.bounds.prefix += '/';
      return its_->range(s, allowed);
    });
  }
  Page prefix(Suspend s, const Read& prefix) override {
    return when(caller(s).may_all(Right::kRead, prefix.key),
                [&] { return its_->prefix(s, own(prefix)); });
  }
  ScriptReply run(Suspend s, const Script& script) override {
    ScriptReply reply = when(caller(s).may_somewhere(Right::kRead), [&] {
      return its_->run(s, {script.text, script.parameters, admission_->caller});
    });
    if (reply.refusal) reply.type = refuse<Type>(*reply.refusal);
    return reply;
  }

  End begin(Suspend s, const Begin& begin, Moment& session) override {
    return when(on_session(s), [&] { return its_->begin(s, own(begin), session); });
  }
  End commit(Suspend s, const Within& session, const std::string& anchor) override {
    return when(on_session(s, anchor), [&] { return its_->commit(s, own(session), anchor); });
  }
  End roll_back(Suspend s, const Within& session, const std::string& anchor) override {
    return when(on_session(s, anchor), [&] { return its_->roll_back(s, own(session), anchor); });
  }
  Held lock_keys(Suspend s, const LockKeys& lock) override {
    const Right right = lock.shared ? Right::kRead : Right::kWrite;
    const std::string& name = lock.bounds.prefix;
    return when(
        lock.what == LockKeys::What::kKey ? caller(s).may(right, name) : on_bucket(s, right, name),
        [&] { return its_->lock_keys(s, own(lock)); });
  }
  Type unlock_keys(Suspend s, const LockKeys& lock) override {
    const Result<> judgement = on_session(s);
    return judgement ? its_->unlock_keys(s, own(lock)) : refuse<Type>(judgement.error());
  }

  LockReply lock(Suspend s, const Lock& lock) override {
    return when(on_lock(s, Right::kWrite, lock), [&] { return its_->lock(s, lock); });
  }
  LockReply extend_lock(Suspend s, const Lock& lock) override {
    return when(on_holder(s, lock), [&] { return its_->extend_lock(s, lock); });
  }
  LockReply unlock(Suspend s, const Lock& lock) override {
    return when(on_holder(s, lock), [&] { return its_->unlock(s, lock); });
  }
  LockReply get_lock(Suspend s, const Lock& lock) override {
    return when(on_lock(s, Right::kRead, lock), [&] { return its_->get_lock(s, lock); });
  }

  SequenceReply create_sequence(Suspend s, const Sequence& sequence) override {
    return when(on_sequence(s, Right::kWrite, sequence.name),
                [&] { return its_->create_sequence(s, sequence); });
  }
  SequenceReply change_sequence(Suspend s, const SequenceChange& change) override {
    return when(on_sequence(s, Right::kAdmin, change.name),
                [&] { return its_->change_sequence(s, change); });
  }
  SequenceReply get_sequence(Suspend s, const std::string& name) override {
    return when(on_sequence(s, Right::kRead, name), [&] { return its_->get_sequence(s, name); });
  }
  SequenceReply delete_sequence(Suspend s, const std::string& name) override {
    return when(on_sequence(s, Right::kAdmin, name),
                [&] { return its_->delete_sequence(s, name); });
  }
  SequenceReply take(Suspend s, const std::string& name, int32_t count,
                     const std::string& idempotency) override {
    return when(on_sequence(s, Right::kWrite, name),
                [&] { return its_->take(s, name, count, idempotency); });
  }

  Hold hold(Suspend s, const std::string& holder, Moment at, int64_t lease_ms) override {
    return when(on_holds(s), [&] { return its_->hold(s, holder, at, lease_ms); });
  }
  Hold renew_hold(Suspend s, const std::string& id, int64_t lease_ms) override {
    return when(on_holds(s), [&] { return its_->renew_hold(s, id, lease_ms); });
  }
  Hold release_hold(Suspend s, const std::string& id) override {
    return when(on_holds(s), [&] { return its_->release_hold(s, id); });
  }
  HistoryReply hold_history(Suspend s, const HistoryWish& wish) override {
    return when(on_holds(s), [&] { return its_->hold_history(s, wish); });
  }

  Floor floor(Suspend s) override {
    return admission_->passes(caller(s).may_enter()) ? its_->floor(s) : Floor();
  }
  // Both sites have prepared the caller before they ask this.
  Routing find_routing(const std::string& space) override {
    if (!admission_->passes(admission_->caller->may_enter())) return {};
    Routing routing = its_->find_routing(space);
    // Boundaries are names of keys, and each end is the next range's start. A client without ranges asks any node.
    const auto is_hidden = [this](const Routing::Range& range) {
      return range.start && !admission_->caller->may_see(*range.start);
    };
    if (std::ranges::any_of(routing.ranges, is_hidden)) routing.ranges.clear();
    return routing;
  }
  // Boundaries of partitions show names of keys.
  Result<placement::Survey> survey(Suspend s) override {
    const Result<> judgement = caller(s).may_all(Right::kRead, "");
    if (!admission_->passes(judgement)) return fail(judgement.error());
    return its_->survey(s);
  }
  Result<> wish(Suspend s, const std::string& wish) override {
    const Result<> judgement = caller(s).may_administer(access::shown(wish));
    if (!admission_->passes(judgement)) return fail(judgement.error());
    return its_->wish(s, wish);
  }
  std::string status(Suspend s) override {
    return admission_->passes(caller(s).may_enter()) ? its_->status(s) : "{}";
  }

 private:
  const std::shared_ptr<Operations> its_;
  const std::shared_ptr<http::Admission> admission_;
  const Refusal refusal_;
};

}  // namespace

std::shared_ptr<Operations> guarded(std::shared_ptr<Operations> operations,
                                    std::shared_ptr<http::Admission> admission, Refusal refusal) {
  if (!admission) return operations;
  return std::make_shared<Guarded>(std::move(operations), std::move(admission), refusal);
}

}  // namespace kahuna::gateway::compat
