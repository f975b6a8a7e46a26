// Maintenance.Snapshot: the keys and leases of one revision, as a database of etcd that is compacted there.
// It also has the keyspace's accounts.
//
// The file orders keys by their revisions, and begins with the places of its last pages. So a first
// pass reads all keys for their sizes, and each further pass reads the keys of some revisions.
#include <algorithm>
#include <set>

#include "kahuna/accounts/hashes.h"
#include "kahuna/gateway/etcd/codec/bolt_writer.h"
#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/gateway/etcd/tokens.h"
#include "kahuna/node/auth/gate.h"
#include "runtime/digest.h"
#include "runtime/probe.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

constexpr size_t kPassBytes = size_t{16} << 20, kPassPairBytes = 128,
                 kBlobBytes = size_t{512} << 10;
constexpr Duration kBlobPause = Duration::millis(2);

std::string stored_pair(const keyspace::Pair& pair) {
  Writer out;
  out.text(etcdpb::Pair::kKey, pair.key)
      .number(etcdpb::Pair::kCreateRevision, pair.created)
      .number(etcdpb::Pair::kModRevision, pair.modified)
      .number(etcdpb::Pair::kVersion, pair.version);
  return out.text(etcdpb::Pair::kValue, pair.value).number(etcdpb::Pair::kLease, pair.lease).take();
}

class Snapshot : public std::enable_shared_from_this<Snapshot> {
 public:
  Snapshot(CallPtr call, Accounts accounts)
      : call_(std::move(call)),
        accounts_(std::move(accounts)),
        memory_(call_->charge()->account()) {}

  void begin(const keyspace::Status& status) {
    status_ = status;
    read_keys(0, 0, &Snapshot::measure, &Snapshot::read_leases);
  }

 private:
  struct Sized {
    int64_t revision = 0;
    size_t bytes = 0;
  };
  using OnPair = void (Snapshot::*)(keyspace::Pair&);
  using Then = void (Snapshot::*)();

  // Of the revisions `first` to `last`, in the order of the keys.
  void read_keys(int64_t first, int64_t last, OnPair on_pair, Then then, std::string cursor = {}) {
    Request range{.step = {.keys = keys_under(""),
                           .selection = {.revision = status_.revision,
                                         .modified_min = first,
                                         .modified_max = last}},
                  .cursor = std::move(cursor)};
    auto on_page = [=, self = shared_from_this()](Result<Reply> page) {
      if (!self->accepts(page)) return;
      for (keyspace::Pair& pair : page->step.pairs) (*self.*on_pair)(pair);
      if (!self->has_memory()) return;
      self->call_->context.later({}, [=, next = std::move(page->cursor)] {
        next.empty() ? (*self.*then)() : self->read_keys(first, last, on_pair, then, next);
      });
    };
    call_->space->read_page(std::move(range), /*is_local=*/false, std::move(on_page));
  }

  bool accepts(const Result<Reply>& reply) {
    if (!is_served(reply)) call_->fail(failure_of(reply));
    if (is_served(reply) && reply->status.id != status_.id)
      call_->fail(failure_of(Refusal::kNoKeyspace));
    return call_->is_open();
  }
  bool has_memory() {
    const size_t bytes = (sizes_.size() * 2 * sizeof(Sized)) + pass_bytes_;
    const Result<> taken =
        bytes > memory_.bytes() ? memory_.take(bytes - memory_.bytes()) : Result<>();
    if (!taken) call_->fail(failure_of(taken.error()));
    return taken.has_value();
  }

  void measure(keyspace::Pair& pair) {
    sizes_.push_back({pair.modified, stored_pair(pair).size()});
    // A lease that ends before it is read leaves these keys a moment to live.
    if (pair.lease != 0) leases_.emplace(pair.lease, keyspace::kLeaseSecondsMin);
  }

  void read_leases() {
    call_->space->submit({.what = Request::What::kListLeases},
                         [self = shared_from_this()](const Result<Reply>& reply) {
                           if (!self->accepts(reply)) return;
                           for (const keyspace::Lease& lease : reply->leases)
                             self->leases_[lease.id] = lease.granted_seconds;
                           self->plan();
                         });
  }

  std::string next_key(int64_t revision) {
    order_ = std::exchange(last_revision_, revision) == revision ? order_ + 1 : 0;
    return keyspace::bolt::revision_key(revision, order_);
  }

  void plan() {
    std::ranges::stable_sort(sizes_, {}, &Sized::revision);
    for (const Sized& each : sizes_) file_.plan(next_key(each.revision), each.bytes);
    last_revision_ = 0;
    std::map<std::string, BoltWriter::Entries> buckets;
    for (const char* name : {"alarm", "auth", "authRoles", "authUsers", "cluster", "lease",
                             "members", "members_removed"})
      buckets[name];
    for (const auto& [id, seconds] : leases_)
      buckets["lease"].emplace_back(keyspace::bolt::big_endian(id),
                                    Writer()
                                        .number(etcdpb::StoredLease::kId, static_cast<int64_t>(id))
                                        .number(etcdpb::StoredLease::kTtl, seconds)
                                        .take());
    for (const auto& [name, user] : accounts_.users)
      buckets["authUsers"].emplace_back(name, accounts::encode_user(name, user));
    for (const auto& [name, permissions] : accounts_.roles)
      buckets["authRoles"].emplace_back(name, accounts::encode_role(name, permissions));
    buckets["auth"] = {{"authEnabled", std::string(1, accounts_.is_enabled ? '\1' : '\0')},
                       {"authRevision", keyspace::bolt::big_endian(accounts_.revision)}};
    // etcd continues at the compact revision if no key has a later one.
    const std::string compacted = keyspace::bolt::revision_key(status_.revision, 0);
    buckets["meta"] = {{"consistent_index", keyspace::bolt::big_endian(1)},
                       {"finishedCompactRev", compacted},
                       {"scheduledCompactRev", compacted}};
    unsent_ = file_.begin("key", std::move(buckets));
    left_bytes_ = file_.file_bytes();
    send();
  }

  void begin_pass() {
    const int64_t first = sizes_[planned_].revision;
    const size_t most = FAULT_POINT(etcd_snapshot_pass_is_short) ? 1 : kPassBytes;
    for (size_t bytes = 0;
         planned_ < sizes_.size() &&
         (bytes < most || sizes_[planned_].revision == sizes_[planned_ - 1].revision);)
      bytes += kPassPairBytes + sizes_[planned_++].bytes;
    pass_bytes_ = 0;
    read_keys(first, sizes_[planned_ - 1].revision, &Snapshot::keep, &Snapshot::end_pass);
  }
  // The pass and its pages are in memory together.
  void keep(keyspace::Pair& pair) {
    pass_.emplace_back(pair.modified, stored_pair(pair));
    pass_bytes_ += kPassPairBytes + (2 * pass_.back().second.size());
  }
  void end_pass() {
    std::ranges::stable_sort(pass_, {}, [](const auto& each) { return each.first; });
    for (auto& [revision, value] : std::exchange(pass_, {}))
      if (!file_.add(next_key(revision), std::move(value), unsent_)) return fail_on_change();
    send();
  }
  void fail_on_change() {
    call_->fail(
        {Code::kAborted, "kahuna: an import has changed the keyspace meanwhile; try again"});
  }

  void send() {
    using Out = etcdpb::Blob;
    for (; call_->is_open() && sent_ < unsent_.size() && !call_->is_full(); sent_ += kBlobBytes) {
      const std::string_view blob = std::string_view(unsent_).substr(sent_, kBlobBytes);
      digest_.add(blob);
      left_bytes_ -= blob.size();
      call_->send(Writer()
                      .number(Out::kRemainingBytes, static_cast<int64_t>(left_bytes_))
                      .text(Out::kBlob, blob)
                      .text(Out::kVersion, kEtcdSeries)
                      .take());
    }
    if (!call_->is_open()) return;
    if (sent_ < unsent_.size())
      return call_->context.later(kBlobPause, [self = shared_from_this()] { self->send(); });
    unsent_.clear();
    sent_ = 0;
    if (planned_ < sizes_.size()) return begin_pass();
    if (left_bytes_ > 0) {
      unsent_ = file_.finish();
      return unsent_.size() == left_bytes_ ? send() : fail_on_change();
    }
    call_->send(
        Writer().text(Out::kBlob, digest_.finish()).text(Out::kVersion, kEtcdSeries).take());
    call_->finish();
  }

  const CallPtr call_;
  const Accounts accounts_;
  MemoryCharge memory_;
  keyspace::Status status_;
  std::vector<Sized> sizes_;
  std::map<uint64_t, int64_t> leases_;  // their seconds, in the order of the file
  BoltWriter file_;
  int64_t last_revision_ = 0;
  uint64_t order_ = 0;
  size_t planned_ = 0;  // of sizes_, which earlier passes have read
  std::vector<std::pair<int64_t, std::string>> pass_;
  size_t pass_bytes_ = 0;
  std::string unsent_;
  size_t sent_ = 0;
  uint64_t left_bytes_ = 0;
  Sha256 digest_;
};

void warn_of_passwords(const Call& call, const Accounts& all) {
  std::string names;
  for (const auto& [name, user] : all.users)
    if (!user.password_hash.empty() && !accounts::is_bcrypt_hash(user.password_hash))
      names += (names.empty() ? "" : ", ") + access::shown(name);
  if (names.empty() || !call.context.options.on_warning) return;
  call.context.options.on_warning("snapshot-passwords",
                                  "etcd cannot check these users' passwords in a snapshot of " +
                                      access::shown(call.space->name) +
                                      "; set them again with 'etcdctl user passwd': " + names);
}

void begin_snapshot(Call& call, Accounts accounts) {
  warn_of_passwords(call, accounts);
  call.submit({.what = Request::What::kStatus},
              [accounts = std::move(accounts)](Call& self, const Reply& reply) {
                std::make_shared<Snapshot>(self.shared_from_this(), accounts)->begin(reply.status);
              });
}

}  // namespace

void send_snapshot(Call& call) {
  if (!call.may_keep(keys_under(""))) return;
  const Accounts* stored = call.context.directory.accounts_of(call.space->name);
  if (!stored) return begin_snapshot(call, {});
  // The file has the hashes of the passwords.
  if (!call.passes(call.authorize_management())) return;
  std::optional<access::Credentials> own = account_credentials(call);
  if (!own || call.account.empty() || accounts::is_bcrypt_hash(call.account_hash))
    return begin_snapshot(call, *stored);
  // etcd cannot read this hash. With a new one, the caller can sign in there and set the others.
  call.context.service.gate().passwords.hash(
      call.from, std::move(own->secret), /*is_for_etcd=*/true,
      [weak = call.weak_from_this(), all = *stored](const Result<std::string>& hash) mutable {
        const CallPtr self = weak.lock();
        if (!self) return;
        if (!hash) return self->fail(failure_of(hash.error()));
        all.users[self->account].password_hash = *hash;
        begin_snapshot(*self, std::move(all));
      });
}

}  // namespace kahuna::gateway::etcd
