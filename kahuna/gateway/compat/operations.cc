#include "kahuna/gateway/compat/operations.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/compat/history.h"
#include "kahuna/gateway/compat/parts.h"
#include "kahuna/gateway/compat/relay.h"
#include "kahuna/gateway/compat/routing.h"

namespace kahuna::gateway::compat {
namespace {

class Original final : public Operations {
 public:
  Original(Host& host, Fibers& fibers, node::Service& service)
      : asking_(host, fibers, service), sessions_(asking_) {}

  Entry set(Suspend s, const Set& set) override {
    if (is_within(set.within)) return sessions_.set(s, set);
    return set_key(asking_, s, set);
  }
  Entry extend(Suspend s, const Key& key, int64_t expires_ms) override {
    if (is_within(key.within)) return sessions_.extend(s, key, expires_ms);
    return extend_key(asking_, s, key, expires_ms);
  }
  Entry remove(Suspend s, const Key& key) override {
    if (is_within(key.within)) return sessions_.remove(s, {key})[0];
    return std::move(remove_keys(asking_, s, {key})[0]);
  }
  Entry get(Suspend s, const Read& read) override { return look(s, read, /*only_asks=*/false); }
  Entry exists(Suspend s, const Read& read) override { return look(s, read, /*only_asks=*/true); }

  std::vector<Entry> set_many(Suspend s, const std::vector<Set>& all) override {
    for (const Set& set : all)  // the first Kahuna writes none of them then
      if (set.key.empty() || set.within.session)
        return {{.key = set.key, .type = Type::kInvalidInput, .ephemeral = set.ephemeral}};
    return set_keys(asking_, s, all);
  }
  std::vector<Entry> remove_many(Suspend s, const std::vector<Key>& all) override {
    if (!all.empty() && is_within(all[0].within)) return sessions_.remove(s, all);
    return remove_keys(asking_, s, all);
  }
  std::vector<Entry> get_many(Suspend s, const std::vector<Read>& all) override {
    return read_keys(asking_, s, all, /*only_asks=*/false);
  }
  std::vector<Entry> exists_many(Suspend s, const std::vector<Read>& all) override {
    return read_keys(asking_, s, all, /*only_asks=*/true);
  }
  Page bucket(Suspend s, const Read& bucket) override {
    if (is_within(bucket.within)) return sessions_.bucket(s, bucket);
    return list_bucket(asking_, s, bucket);
  }
  Page range(Suspend s, const Range& range) override {
    if (is_within(range.within)) return sessions_.range(s, range);
    return list_range(asking_, s, range);
  }
  Page prefix(Suspend s, const Read& prefix) override { return list_prefix(asking_, s, prefix); }
  ScriptReply run(Suspend s, const Script& script) override {
    return run_script(asking_, s, script);
  }

  End begin(Suspend s, const Begin& begin, Moment& session) override {
    return sessions_.begin(s, begin, session);
  }
  End commit(Suspend s, const Within& session, const std::string& anchor) override {
    return sessions_.commit(s, session, anchor);
  }
  End roll_back(Suspend s, const Within& session, const std::string& anchor) override {
    return sessions_.roll_back(s, session, anchor);
  }
  Held lock_keys(Suspend s, const LockKeys& lock) override { return sessions_.lock(s, lock); }
  Type unlock_keys(Suspend s, const LockKeys& lock) override { return sessions_.unlock(s, lock); }

  LockReply lock(Suspend s, const Lock& lock) override { return acquire_lock(asking_, s, lock); }
  LockReply extend_lock(Suspend s, const Lock& lock) override {
    return renew_lock(asking_, s, lock);
  }
  LockReply unlock(Suspend s, const Lock& lock) override { return release_lock(asking_, s, lock); }
  LockReply get_lock(Suspend s, const Lock& lock) override { return show_lock(asking_, s, lock); }

  SequenceReply create_sequence(Suspend s, const Sequence& sequence) override {
    return make_sequence(asking_, s, sequence);
  }
  SequenceReply change_sequence(Suspend s, const SequenceChange& change) override {
    return alter_sequence(asking_, s, change);
  }
  SequenceReply get_sequence(Suspend s, const std::string& name) override {
    return show_sequence(asking_, s, name);
  }
  SequenceReply delete_sequence(Suspend s, const std::string& name) override {
    return drop_sequence(asking_, s, name);
  }
  SequenceReply take(Suspend s, const std::string& name, int32_t count,
                     const std::string& idempotency) override {
    return take_values(asking_, s, name, count, idempotency);
  }

  Hold hold(Suspend s, const std::string& holder, Moment at, int64_t lease_ms) override {
    return begin_hold(asking_, s, holder, at, lease_ms);
  }
  Hold renew_hold(Suspend s, const std::string& id, int64_t lease_ms) override {
    return compat::renew_hold(asking_, s, id, lease_ms);
  }
  Hold release_hold(Suspend s, const std::string& id) override { return end_hold(asking_, s, id); }
  Floor floor(Suspend s) override { return find_floor(asking_, s); }
  HistoryReply hold_history(Suspend s, const HistoryWish& wish) override {
    return compat::hold_history(asking_, s, wish);
  }

  Routing find_routing(const std::string& space) override { return route_space(asking_, space); }

  Result<placement::Survey> survey(Suspend s) override {
    placement::Survey all;
    std::string cursor;
    do {
      const node::Response page =
          asking_.ask(s, {.command = {.kind = node::kSurveyRequest}, .cursor = cursor});
      if (!page.ok()) return fail(page.error);
      ASSIGN_OR_RETURN(cursor, placement::add_page(page.body, all));
    } while (!cursor.empty());
    return all;
  }
  Result<> wish(Suspend s, const std::string& wish) override {
    const node::Response response =
        asking_.ask(s, {.command = {.kind = node::kWishRequest, .key = wish}});
    if (!response.ok()) return fail(response.error);
    return {};
  }

  std::string status(Suspend s) override {
    node::Request request;
    request.command.kind = node::kStatusRequest;
    return std::move(asking_.ask(s, std::move(request)).status);
  }

 private:
  // Clients send empty fields with requests that stand alone.
  static bool is_within(const Within& within) { return bool(within.session); }

  Entry look(Suspend s, const Read& read, bool only_asks) {
    if (is_within(read.within)) return sessions_.read(s, read, only_asks);
    return read_key(asking_, s, read, only_asks);
  }

  Asking asking_;
  Relay sessions_;
};

}  // namespace

std::unique_ptr<Operations> make_operations(Host& host, Fibers& fibers, node::Service& service) {
  return std::make_unique<Original>(host, fibers, service);
}

}  // namespace kahuna::gateway::compat
