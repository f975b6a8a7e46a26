#include "kahuna/gateway/redis/cluster/read_round.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/hash.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

// Unlike a get, it returns the revision of a deleted key (partition/state/kinds.cc). So a key that was
// set and deleted between two reads does not look unchanged.
constexpr partition::CommandKind kReadWithRevision =
    partition::kind_of(partition::RequestKind::Read);

// A partition forgets a deleted key after a day, and the key's revisions then begin again. So the
// revision of a deleted key names its state for one period only.
constexpr Duration kDeletedPeriod = Duration::seconds(3600);
// The charge of its command covers a value of this size.
constexpr size_t kSmallValueBytes = 512;

uint64_t fingerprint_of(const Command& command, uint64_t key_hash, const node::Response& response,
                        Time now) {
  const bool is_deleted = response.answer != node::Answer::kFound && response.revision.value() >= 0;
  // A new expiry keeps the key's revision, and may share its version. Only the stamp shows it,
  // which rises with every write to the partition.
  const bool shows_expiry = command.name.ends_with("ttl") || command.name.ends_with("expiretime");
  const std::array<uint64_t, 4> state{
      static_cast<uint64_t>(response.revision.value()), response.version.value(),
      shows_expiry ? response.stamp.value() : 0,
      is_deleted ? static_cast<uint64_t>(now.nanos() / kDeletedPeriod.nanos()) + 1 : 0};
  return hash64(std::as_bytes(std::span(state)), key_hash);
}

class ReadRound final : public node::Responder {
 public:
  ReadRound(Cluster& cluster, SeenStates& seen, std::span<const CountedPtr<Entry>> entries,
            Callback<void(Outcomes)> done)
      : cluster_(cluster),
        seen_(seen),
        deadline_(cluster.deadline()),
        outcomes_(entries.size()),
        left_(entries.size()),
        done_(std::move(done)),
        charge_(entries[0]->make_charge()) {
    reads_.reserve(entries.size());
    for (const CountedPtr<Entry>& entry : entries) {
      const uint64_t hash = seen.hash_of(entry->key());
      reads_.push_back({.entry = entry, .key_hash = hash, .before = seen.bucket_of(hash)});
    }
  }

  void start() {
    for (size_t i = 0; i < reads_.size(); ++i)
      cluster_.service.ask(request_of(i), CountedPtr<ReadRound>(this), i);
  }

  const MemoryAccount* account() const override { return charge_->account().get(); }
  Result<> admit_answer(size_t bytes) const override {
    if (bytes_ >= kRoundBytesMax) return fail(ErrorCode::kOverloaded, "the round is full");
    if (bytes <= kSmallValueBytes || !charge_->account()) return {};
    // The round ends only with its first read, so it leaves room for a retry of that one.
    if (charge_->account()->admit(bytes + 2 * partition::kValueBytesMax)) return {};
    return fail(ErrorCode::kOverloaded, "the memory budget has no room for the round");
  }

  void answer(uint64_t i, node::Response&& response) override {
    const bool can_wait =
        i > 0 && (bytes_ >= kRoundBytesMax || response.error.code == ErrorCode::kOverloaded);
    if (response.ok() || may_retry(response.error.code) == Retry::kNever)
      return finish(i, std::move(response));
    if (can_wait) return count_down();
    cluster_.router.send(
        request_of(i), node::is_queue_timeout(response.error) ? cluster_.deadline() : deadline_,
        [self = CountedPtr<ReadRound>(this), i](node::Response&& last) {
          self->finish(i, std::move(last));
        },
        reads_[i].entry->until_leaving(reads_[i].entry->make_charge()));
  }

 private:
  struct Read {
    CountedPtr<Entry> entry;
    uint64_t key_hash = 0;
    SeenStates::Bucket before{};  // when the round began
    uint64_t found = 0;           // the fingerprint of its response
  };

  node::Request request_of(size_t i) const {
    static const std::string kNewest =
        make_body([](auto& builder) { return keys::CreateRead(builder); });
    node::Request request{.hides_versions = true, .inspects = reads_[i].entry->inspects};
    request.command.kind = kReadWithRevision;
    request.command.key = reads_[i].entry->key();
    request.command.body = kNewest;
    request.timeout = cluster_.timeout();
    return request;
  }

  void finish(size_t i, node::Response&& response) {
    Read& read = reads_[i];
    if (response.ok()) {
      read.found =
          fingerprint_of(*read.entry->command, read.key_hash, response, cluster_.host.clock->now());
      seen_.add(read.key_hash, read.found);
    }
    if (i == 0 || bytes_ < kRoundBytesMax) {
      charge_->add(node::memory_of(response));
      bytes_ += response.value.size();
      outcomes_[i] = std::move(response);
    }
    count_down();
  }

  void count_down() {
    if (--left_ > 0) return;
    drop_unordered();
    charge_->set(0);  // the replies have a charge of their own
    std::exchange(done_, {})(std::move(outcomes_));
  }

  void drop_unordered() {
    const Read* changed = nullptr;  // RR2
    bool is_ordered = true;
    for (size_t i = 0; i < reads_.size(); ++i) {
      std::optional<node::Response>& outcome = outcomes_[i];
      if (outcome && !outcome->ok()) continue;
      // Further reads of the changed key that find the same state take effect with it.
      is_ordered = is_ordered && outcome && (!changed || reads_[i].found == changed->found);
      // A read of a tree may need a transaction, which must come after the reads ahead of it.
      const bool is_of_tree = is_ordered && outcome->value.starts_with(partition::kTreeBegin);
      is_ordered = is_ordered && (!is_of_tree || i == 0);
      if (!is_ordered)
        outcome.reset();
      else if (std::ranges::count(reads_[i].before, reads_[i].found) == 0)
        changed = &reads_[i];
      is_ordered = is_ordered && !is_of_tree;
    }
    if (!is_ordered) SOMETIMES(redis_reads_take_another_round);
  }

  Cluster& cluster_;
  SeenStates& seen_;
  const Time deadline_;
  std::vector<Read> reads_;
  Outcomes outcomes_;
  size_t left_;       // reads without a response
  size_t bytes_ = 0;  // of the values in outcomes_
  Callback<void(Outcomes)> done_;
  const std::shared_ptr<MemoryCharge> charge_;  // for outcomes_
};

}  // namespace

uint64_t SeenStates::hash_of(std::string_view key) const {
  return hash64(as_bytes(key), seed_);
}

SeenStates::Bucket& SeenStates::bucket_of(uint64_t key_hash) {
  constexpr size_t kBuckets = kSeenStates / Bucket().size();
  if (buckets_.empty()) buckets_.resize(kBuckets);
  return buckets_[key_hash % kBuckets];
}

void SeenStates::add(uint64_t key_hash, uint64_t fingerprint) {
  Bucket& bucket = bucket_of(key_hash);
  if (std::ranges::count(bucket, fingerprint) > 0) return;
  std::copy_backward(bucket.begin(), bucket.end() - 1, bucket.end());
  bucket[0] = fingerprint;
}

void read_round(Cluster& cluster, SeenStates& seen, std::span<const CountedPtr<Entry>> reads,
                Callback<void(Outcomes)> done) {
  make_counted<ReadRound>(cluster, seen, reads, std::move(done))->start();
}

}  // namespace kahuna::gateway::redis
