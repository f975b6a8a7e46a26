#include "kahuna/backup/take.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "kahuna/access/users.h"
#include "kahuna/backup/prune.h"
#include "kahuna/node/api/hold_owner.h"
#include "kahuna/node/api/request.h"
#include "kahuna/txn/timeline.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::backup {
namespace {

// The hold of a killed backup ends by itself.
constexpr Duration kHoldTime = Duration::seconds(600), kHoldRenewal = Duration::seconds(60);
// A limited backup requests small pages, since a node serves no other request while it reads one.
constexpr uint64_t kPagesPerSecond = 256, kPageBytesMin = 16 << 10;

// An empty summary: the backup is a full one.
Result<Summary> choose_parent(const TakeOptions& options, ClusterId cluster, bool aborts_uploads) {
  const std::string& directory = options.directory;
  if (!is_in_s3(directory)) {
    RETURN_IF_ERROR(sweep(directory, /*removes=*/true));
  } else if (aborts_uploads) {
    // An id ends with the cluster's. The credentials may lack the right to list uploads.
    const std::string id = Summary{cluster}.id();
    (void)storage_of(directory, options.access)
        ->sweep(directory, id.substr(id.rfind('-')) + ".backup", /*removes=*/true);
  }
  if (options.full) return Summary();
  ASSIGN_OR_RETURN(Catalog catalog, list_catalog(directory, options.access));
  std::string id = options.parent;
  for (const Stored& each : catalog)
    if (options.parent.empty() && each.summary.cluster == cluster) id = each.id;
  RETURN_IF_ERROR(load_chain(catalog, id, options.access));
  const Result<Catalog> chain = chain_of(catalog, id);
  if (!chain && !options.parent.empty()) return fail(chain.error());
  if (!chain || chain->size() >= options.chain_max || chain->back().summary.cluster != cluster)
    return Summary();
  ASSIGN_OR_RETURN(const bool is_same, has_same_key(chain->back().path, options.access));
  return is_same ? chain->back().summary : Summary();
}

class Taking {
 public:
  Taking(Host& host, const Call& ask, const TakeOptions& options)
      : host_(host), call_(ask), options_(options) {
    options_.access.is_cancelled = is_cancelled_;
  }
  // A worker may still wait for S3 when the fiber is cancelled.
  ~Taking() { *is_cancelled_ = true; }

  Result<Summary> run(Suspend s, bool aborts_uploads) {
    RETURN_IF_ERROR(prepare(s, aborts_uploads));
    began_ = host_.clock->now();
    ASSIGN_OR_RETURN(const txn::Reply now, call_(s, {.kind = uint8_t(node::kTimestampRequest),
                                                     .body = std::string(txn::kStrictTimestamp),
                                                     .limit = txn::kClosedTimestamp}));
    summary_.at = now.version;
    RETURN_IF_ERROR(hold(s, summary_, kHoldTime));
    Result<Summary> written = write(s);
    if (!written) off_loop(s, host_, [out = out_] { return out->abandon(), true; });
    // A hold that cannot be released now expires.
    if (!written || written->keeps_history == 0) (void)hold(s, summary_, {});
    if (written && parent_.keeps_history != 0) (void)hold(s, parent_, {});
    return written;
  }

  // After run(). The directory stays locked while this object lives.
  PruneOptions prune_options(Retention retention) const {
    return {options_.directory, options_.access, summary_.cluster, summary_.at, retention};
  }

 private:
  Result<> prepare(Suspend s, bool aborts_uploads) {
    ASSIGN_OR_RETURN(const txn::Reply first, read(s, {}, kLatest));
    ASSIGN_OR_RETURN(const partition::DumpPage meta, partition::decode_dump_page(first.body));
    summary_.cluster = meta.cluster;
    if (options_.directory == "-") return {};
    ASSIGN_OR_RETURN(
        lock_, off_loop(s, host_, [path = options_.directory] { return lock_directory(path); }));
    const auto choose = [options = options_, cluster = meta.cluster, aborts_uploads] {
      return choose_parent(options, cluster, aborts_uploads);
    };
    ASSIGN_OR_RETURN(parent_, off_loop(s, host_, choose));
    summary_.since = parent_.at;
    return {};
  }

  Result<txn::Reply> read(Suspend s, const partition::DumpRequest& page, Timestamp at) {
    return call_(s, {.kind = uint8_t(partition::kDump),
                     .key = partition::dump_key(page),
                     .body = partition::encode_dump_request(page),
                     .at = at});
  }

  Result<txn::Reply> hold(Suspend s, const Summary& backup, Duration time) {
    held_ = host_.clock->now();
    const std::string body = make_body([&](auto& builder) {
      return keys::CreateHold(builder, backup.at.value(), static_cast<uint64_t>(time.millis()),
                              /*renews=*/false, /*needs_all=*/true);
    });
    return call_(s, {.kind = uint8_t(node::kHoldRequest),
                     .writes = true,
                     .key = "backup-" + backup.id(),
                     // For a backup that a node takes. A client's request gets its own user.
                     .value = node::HoldSender{std::string(access::kRoot)}.encode(),
                     .body = body});
  }

  Result<Summary> write(Suspend s) {
    const std::string path =
        options_.directory == "-" ? "-" : path_of(options_.directory, summary_.id());
    RETURN_IF_ERROR(
        off_loop(s, host_, [out = out_, path, first = summary_, access = options_.access] {
          return out->begin(path, first, access);
        }));
    summary_.has_history = parent_.keeps_history;
    partition::DumpRequest next{.since = parent_.at, .history = parent_.keeps_history != 0};
    if (options_.bytes_per_second > 0)
      next.bytes = static_cast<uint32_t>(std::clamp<uint64_t>(
          options_.bytes_per_second / kPagesPerSecond, kPageBytesMin, next.bytes));
    do {
      RETURN_IF_ERROR(copy_page(s, next));
      if (host_.clock->now() - held_ > kHoldRenewal) RETURN_IF_ERROR(hold(s, summary_, kHoldTime));
    } while (!next.from.empty());
    summary_.partitions = partitions_.size() - 1;  // without meta
    if (options_.keep_history > Duration()) {
      RETURN_IF_ERROR(hold(s, summary_, options_.keep_history));
      summary_.keeps_history = 1;
    }
    return off_loop(s, host_, [out = out_, last = summary_] { return out->finish(last); });
  }

  Result<> copy_page(Suspend s, partition::DumpRequest& next) {
    ASSIGN_OR_RETURN(txn::Reply reply, read(s, next, summary_.at));
    ASSIGN_OR_RETURN(const partition::DumpPage page, partition::decode_dump_page(reply.body));
    ASSIGN_OR_RETURN(const auto records, page.records());
    summary_.records += records.size();
    if (!page.has_history) summary_.has_history = 0;
    partitions_.insert(page.partition);
    next.from = page.next;
    next.below = page.below;
    const uint64_t read_ms = txn::millis_of(summary_.at) +
                             static_cast<uint64_t>((host_.clock->now() - began_).millis()) + 1;
    RETURN_IF_ERROR(off_loop(s, host_, [out = out_, body = std::move(reply.body), read_ms] {
      return out->add(body, read_ms);
    }));
    if (options_.bytes_per_second == 0) return {};
    // After a stall the backup catches up only a little.
    due_ = std::max(due_, host_.clock->now() - Duration::millis(50)) +
           engine::time_to_read(std::max(page.read_bytes, page.rows.size()),
                                options_.bytes_per_second);
    s.sleep_until(due_);
    return {};
  }

  Host& host_;
  const Call& call_;
  TakeOptions options_;
  const std::shared_ptr<std::atomic<bool>> is_cancelled_ =
      std::make_shared<std::atomic<bool>>(false);
  OpenFile lock_;
  const std::shared_ptr<ArchiveWriter> out_ = std::make_shared<ArchiveWriter>();
  Summary summary_, parent_;
  std::set<PartitionId> partitions_;
  Time began_, held_, due_;
};

}  // namespace

Result<Summary> take(Suspend s, Host& host, const Call& ask, const TakeOptions& options) {
  return Taking(host, ask, options).run(s, /*aborts_uploads=*/false);
}

Result<Rotated> rotate(Suspend s, Host& host, const Call& ask, TakeOptions options,
                       Retention retention, Catalog& known) {
  for (bool is_first = true;; is_first = false) {
    Taking taking(host, ask, options);
    const Result<Summary> taken = taking.run(s, /*aborts_uploads=*/true);
    const PruneOptions its = taking.prune_options(retention);
    if (taken) {
      Pruned pruned = off_loop(s, host, [its, known] { return prune(its, known); });
      known = std::move(pruned.known);
      return Rotated{*taken, std::move(pruned.warning)};
    }
    if (taken.error().code != ErrorCode::kNoSpace) return fail(taken.error());
    const Pruned room = is_first ? off_loop(s, host, [its] { return make_room(its); }) : Pruned();
    if (room.removed == 0)
      return fail(
          ErrorCode::kNoSpace,
          taken.error().text + "; " +
              (room.warning.empty() ? "give the target more room, or lower --keep" : room.warning));
    options.full = room.found_flaw;
  }
}

}  // namespace kahuna::backup
