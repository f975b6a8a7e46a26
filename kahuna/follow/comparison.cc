#include "kahuna/follow/comparison.h"

#include <algorithm>

#include "kahuna/client/snapshot_hold.h"
#include "kahuna/follow/differences.h"
#include "kahuna/importer/rdb_keys.h"
#include "kahuna/importer/snapshot_reader.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::follow {
namespace {

constexpr size_t kComparedAtOnce = 512, kComparedBytesAtOnce = size_t{8} << 20;
constexpr int64_t kLimitMs = 60'000;

int64_t time_of_day_ms(const Clock& clock) {
  return (clock.wall() - WallTime()).millis();
}

// One comparison. It keeps its snapshot of the cluster readable.
class Comparer {
 public:
  Comparer(Host& host, Target& target, Timestamp at, const State& state, Comparison& comparison)
      : target_(target),
        hold_(host, target.client(), at),
        at_(at),
        is_exact_(state.phase == Phase::kStreaming),
        counts_other_keys_(!is_exact_ || state.checks_other_keys),
        reader_(target.suspend(), target.client(), at, 0),
        comparison_(comparison) {}

  Result<> run(rdb::Source snapshot) {
    RETURN_IF_ERROR(compare_source_keys(std::move(snapshot)));
    std::ranges::sort(known_);
    for (int database = 0; database < partition::kDatabases; ++database)
      RETURN_IF_ERROR(find_further_keys(partition::database_key(database, "")));
    return {};
  }
  void release() {
    (void)await<Result<client::WriteReply>>(target_.suspend(),
                                            [&](auto done) { hold_.release(std::move(done)); });
  }

 private:
  void report(const std::string& key, const std::string& difference) {
    ++comparison_.differences;
    comparison_.on_difference(key + ": " + difference);
  }

  Result<> compare_source_keys(rdb::Source snapshot) {
    rdb::FileReader file(std::move(snapshot), /*begins_a_log=*/true);
    for (size_t bytes = 0;;) {
      ASSIGN_OR_RETURN(const std::optional<rdb::Record> record, file.next());
      if (!record) return compare_gathered();
      if (record->kind != rdb::Record::Kind::kKey) continue;
      ++comparison_.keys;
      rdb::WholeSink sink;
      RETURN_IF_ERROR(file.read_value(sink));
      Result<std::string> name = importer::stored_name(*record);
      if (!name || !sink.unsupported.empty()) {
        report(importer::describe(*record), name ? sink.unsupported : name.error().text);
        continue;
      }
      known_.push_back(hash64(as_bytes(*name)));
      names_.push_back(*std::move(name));
      gathered_.push_back({std::move(sink.value), {}});
      if (record->expires_ms != rdb::kNever) gathered_.back().expires_ms = record->expires_ms;
      bytes += sink.bytes;
      if (names_.size() < kComparedAtOnce && bytes < kComparedBytesAtOnce) continue;
      RETURN_IF_ERROR(compare_gathered());
      bytes = 0;
    }
  }

  Result<> find_further_keys(const std::string& prefix) {
    client::ListOptions how{.at = at_, .limit = 1000};
    do {
      ASSIGN_OR_RETURN(client::Listing page,
                       await<Result<client::Listing>>(target_.suspend(), [&](auto done) {
                         client::list(target_.client(), prefix, how, std::move(done));
                       }));
      for (client::Listed& item : page.items)
        if (!std::ranges::binary_search(known_, hash64(as_bytes(item.key))))
          names_.push_back(std::move(item.key));
      RETURN_IF_ERROR(compare_gathered());
      how.from = std::move(page.next);
    } while (!how.from.empty());
    return {};
  }

  // Without values in gathered_, the source lacks the keys.
  Result<> compare_gathered() {
    ASSIGN_OR_RETURN(auto found, reader_.read(names_));
    const int64_t now_ms = time_of_day_ms(target_.clock());
    for (size_t i = 0; std::optional<importer::SnapshotKey>& stored : found) {
      ComparedKey* source = gathered_.empty() ? nullptr : &gathered_[i];
      const std::string& name = names_[i++];
      const bool counts = stored && ((is_exact_ && stored->expiry.is_held) ||
                                     (counts_other_keys_ && stored->is_of_redis));
      if (!source && !counts) continue;
      std::optional<ComparedKey> copy;
      if (stored) {
        ASSIGN_OR_RETURN(copy.emplace().value, reader_.whole(name, std::move(stored->value)));
        copy->expires_ms = stored->expiry.ttl_ms.transform([&](int64_t ms) { return now_ms + ms; });
      }
      std::string difference =
          first_difference(source, copy ? &*copy : nullptr, now_ms,
                           is_exact_ ? INT64_MIN : now_ms + kDeadlineToleranceMs);
      if (difference.empty() && is_exact_ && stored && !stored->expiry.is_held)
        difference = "a client of Kahuna has written it, so the import no longer follows it";
      const auto [database, key] = partition::split_database(name);
      if (!difference.empty()) report(importer::describe_key(key, database), difference);
    }
    names_.clear();
    gathered_.clear();
    return {};
  }

  Target& target_;
  client::SnapshotHold hold_;
  const Timestamp at_;
  const bool is_exact_, counts_other_keys_;
  importer::SnapshotReader reader_;
  Comparison& comparison_;
  std::vector<uint64_t> known_;  // the hashes of the source's names
  std::vector<std::string> names_;
  std::vector<ComparedKey> gathered_;
};

Result<Response> set_limit(Target& target, uint64_t offset, int64_t ms = kLimitMs) {
  return target.call({.verb = Verb::kLimit, .next = {.limit = offset, .limit_until_ms = ms}});
}

// VFY1. The importer has a limit.
Result<Timestamp> snapshot_at(Target& target, const Position& wanted, Duration wait) {
  uint64_t reached = 0;
  for (Time until = target.clock().now() + wait;; target.sleep(Duration::millis(50))) {
    ASSIGN_OR_RETURN(const Response limited, set_limit(target, wanted.offset));
    const Position& position = limited.state.position;
    if (!limited.is_done || position.replication_id != wanted.replication_id ||
        position.offset > wanted.offset)
      break;
    if (position.offset == wanted.offset) {
      ASSIGN_OR_RETURN(const Timestamp at, target.now());
      ASSIGN_OR_RETURN(const State after, target.read());
      if (after.phase != Phase::kStreaming || after.position.offset != wanted.offset) break;
      return at;
    }
    if (std::exchange(reached, position.offset) != position.offset)
      until = target.clock().now() + wait;
    if (target.clock().now() >= until)
      return fail(ErrorCode::kTimeout,
                  "the import does not catch up; check that 'kahuna import --follow' is running");
  }
  return fail(ErrorCode::kInvalid,
              "the import follows another source, or has begun again; compare once it is in sync");
}

}  // namespace

Result<> compare_with_source(Host& host, Target& target, const SourceOptions& source,
                             Scratches files, Duration wait, Comparison& comparison) {
  const Suspend s = target.suspend();
  ASSIGN_OR_RETURN(const Response found, target.try_call({}));
  const Phase phase = found.state.phase;
  if (phase == Phase::kClearing || phase == Phase::kLoading)
    return fail(ErrorCode::kInvalid, "the import has not loaded its snapshot");
  const bool is_exact = phase == Phase::kStreaming;
  std::optional<SourceLink> link(std::in_place, host, source, files.stream);
  RETURN_IF_ERROR(link->open(s));
  if (is_exact) RETURN_IF_ERROR(set_limit(target, 0));
  const Result<SourceLink::Sync> sync = link->sync(s, {});
  const Result<Timestamp> at = !sync      ? fail(sync.error())
                               : is_exact ? snapshot_at(target, sync->position, wait)
                                          : target.now();
  if (is_exact) RETURN_IF_ERROR(set_limit(target, 0, 0));
  RETURN_IF_ERROR(at);
  if (is_exact) SOMETIMES(comparison_meets_the_import_at_an_offset);
  Comparer comparer(host, target, *at, found.state, comparison);
  uint64_t bytes = 0;
  const Result<uint64_t> size = link->receive_snapshot(s, files.snapshot, bytes);
  link.reset();
  Result<> done = size ? comparer.run(read_scratch(s, files.snapshot, *size)) : fail(size.error());
  comparer.release();
  return done;
}

Result<> compare_with_file(Host& host, Target& target, rdb::Source file, Comparison& comparison) {
  ASSIGN_OR_RETURN(const Timestamp at, target.now());
  Comparer comparer(host, target, at, State(), comparison);
  Result<> done = comparer.run(std::move(file));
  comparer.release();
  return done;
}

}  // namespace kahuna::follow
