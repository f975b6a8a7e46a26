// The scans of an Attempt.
#include "kahuna/txn/attempt_state.h"
#include "kahuna/txn/timeline.h"
#include "runtime/reason.h"

namespace kahuna::txn {

namespace {

struct Scan {
  std::string bucket;
  Attempt::ScanOptions options;
  std::string cursor;
  std::map<std::string, Item> found;
  Timestamp at;  // of its first page; the others are read at the same time
  size_t bytes = 0;
  bool uncertain = false;
  Callback<void(Result<std::vector<Item>>)> done;
  // A pass that has shown a due key is repeated (due_keys.h).
  Timestamp first_snapshot;
  bool has_due_keys = false;
  int passes = 1;
  uint64_t pages = 0;
  // Set while the scan is read later than the attempt's snapshot: its items at that snapshot.
  std::optional<std::map<std::string, Item>> at_snapshot;

  // Whether the later pass shows the snapshot, but for keys that have expired.
  bool differs_by_expiry_alone() const {
    const auto is_old = [&](const auto& each) {
      return each.second.value.version <= first_snapshot;
    };
    // The cluster's clock may be slower than the leader's.
    const auto passed_ms = static_cast<int64_t>(millis_of(at) - millis_of(first_snapshot));
    const Duration ended = Duration::millis(2 * (passed_ms + 1));
    const auto is_kept = [&](const auto& each) {
      const Duration ttl = each.second.ttl;
      return found.contains(each.first) || (ttl > Duration() && ttl <= ended) ||
             (!cursor.empty() && each.first > cursor);
    };
    return std::ranges::all_of(found, is_old) && std::ranges::all_of(*at_snapshot, is_kept);
  }

  bool covers(const std::string& key) const {
    const std::string prefix = bucket + "/";
    return key.starts_with(prefix) && key.find('/', prefix.size()) == std::string::npos &&
           key >= options.from && (options.to.empty() || key < options.to);
  }
};

}  // namespace

void Attempt::scan(std::string_view bucket, ScanOptions options,
                   Callback<void(Result<std::vector<Item>>)> done) {
  if (bucket.ends_with('/') && !options.is_exact)
    done = [state = state_, options, shorter = std::string(bucket.substr(0, bucket.size() - 1)),
            done = std::move(done)](Result<std::vector<Item>> items) mutable {
      if (!items || !items->empty()) return done(std::move(items));
      Attempt(std::move(state)).scan(shorter, std::move(options), std::move(done));
    };
  auto scan = std::make_shared<Scan>(
      Scan{.bucket = std::string(bucket), .options = std::move(options), .done = std::move(done)});
  // Own deletions take their place in a page.
  size_t wanted = scan->options.limit;
  if (wanted > 0)
    for (const auto& [key, write] : state_->writes.last()) wanted += scan->covers(key) ? 1 : 0;
  struct Next {
    static void page(const std::shared_ptr<State>& state, const std::shared_ptr<Scan>& scan,
                     size_t wanted) {
      const size_t left = wanted > 0 ? wanted - scan->found.size() : kPageMax;
      const size_t most = FAULT_POINT(transaction_page_is_short) ? 2 : kPageMax;
      Request request{.kind = kRange,
                      .key = scan->bucket,
                      .timeout = state->options.timeout,
                      .of_a_bucket = true,
                      .cursor = scan->cursor,
                      .limit = static_cast<uint32_t>(std::min(left, most))};
      request.body = make_body([&](auto& builder) {
        const auto from = bytes_in(builder, scan->options.from),
                   to = bytes_in(builder, scan->options.to);
        return keys::CreateRange(builder, from, to, false, scan->options.only_keys ? 1 : 0, 0, 0,
                                 /*in_transaction=*/true);
      });
      auto on_reply = [state, scan, wanted, request](Result<Reply> reply) mutable {
        if (!reply) return scan->done(fail(std::move(reply.error())));
        for (Item& item : reply->page.items) {
          std::string key = item.key;
          scan->bytes += key.size() + item.value.value.size();
          scan->found.emplace(std::move(key), std::move(item));
        }
        if (scan->options.bytes > 0 && scan->bytes > scan->options.bytes)
          return scan->done(fail(ErrorCode::kTooLarge, Reason::kReplyTooLarge,
                                 "the bucket '" + scan->bucket + "' has more than " +
                                     std::to_string(scan->options.bytes >> 20) + " MiB"));
        scan->cursor = reply->page.cursor;
        if (!scan->at) scan->at = reply->at;
        scan->uncertain |= reply->uncertain;
        state->reads.note_key(scan->bucket + "/");
        if (!scan->first_snapshot) scan->first_snapshot = reply->at;
        if (!state->must_repeat(due_mark(*reply), scan->first_snapshot))
          return go_on(state, scan, wanted);
        // A read of the newest state has the due keys of its page expired first.
        scan->has_due_keys = true;
        state->sender.ask(std::move(request), [state, scan, wanted](Result<Reply> newest) {
          newest ? go_on(state, scan, wanted) : scan->done(fail(std::move(newest.error())));
        });
      };
      if (state->is_single_partition())
        return state->sender.ask(std::move(request), std::move(on_reply));
      if (scan->at_snapshot) {
        request.at = scan->at ? scan->at : kFresh;
        return state->ask_later(std::move(request), std::move(on_reply));
      }
      ++scan->pages;
      state->ask(std::move(request), std::move(on_reply));
    }
    static void go_on(const std::shared_ptr<State>& state, const std::shared_ptr<Scan>& scan,
                      size_t wanted) {
      if (!scan->cursor.empty() && (wanted == 0 || scan->found.size() < wanted))
        return page(state, scan, wanted);
      if (!std::exchange(scan->has_due_keys, false) || ++scan->passes > kDueRoundsMax) {
        if (!scan->at_snapshot || scan->differs_by_expiry_alone()) return finish(state, scan);
        return scan->done(state->conflict_at(scan->bucket + "/"));
      }
      // The attempt's only read can take a new snapshot.
      if (state->reads.all().empty() && state->snapshot.serves_only(scan->pages))
        state->snapshot.set({});
      else if (!scan->at_snapshot)
        scan->at_snapshot = std::move(scan->found);
      scan->found.clear();
      scan->cursor.clear();
      scan->at = {};
      scan->bytes = 0;
      scan->uncertain = false;
      page(state, scan, wanted);
    }
    static void finish(const std::shared_ptr<State>& its_state,
                       const std::shared_ptr<Scan>& its_scan) {
      State& state = *its_state;
      Scan& scan = *its_scan;
      const auto position = [&](const std::string& key) {
        return partition::position_in(scan.bucket, key);
      };
      Range range{position(scan.options.from.empty() ? scan.bucket + "/" : scan.options.from),
                  position(scan.options.to.empty() ? scan.bucket + "0" : scan.options.to)};
      // Keys after the last one that was seen do not matter to it.
      const bool whole = scan.cursor.empty();
      const std::string last = scan.cursor;
      if (!whole) range.second = position(last) + std::string("\0\2", 2);
      State::Read read{scan.at, {}};
      if (state.is_single_partition()) {
        // A node of 0.5.0 sends none for a partition without a write since an upgrade from 0.3.0.
        const bool has_identities = std::ranges::all_of(
            scan.found, [](const auto& each) { return each.second.identity != 0; });
        uint64_t sum = 0;
        for (const auto& [key, item] : scan.found)
          sum = partition::add_to_sum(sum, key, item.value.revision.value(),
                                      has_identities ? item.identity : 0);
        read = {kLatest, {}, AttemptReads::kAnyRevision, sum, has_identities ? 1U : 0U};
      }
      if (range.first < range.second)
        if (auto noted = state.note(std::move(range), read, scan.uncertain); !noted)
          return scan.done(fail(std::move(noted.error())));
      for (const auto& [key, write] : state.writes.last()) {
        if (!scan.covers(key) || (!whole && key > last)) continue;
        if (const auto stored = scan.found.find(key); stored != scan.found.end())
          for (auto [each, end] = state.writes.kept().equal_range(key); each != end; ++each)
            each->second.apply_to(stored->second);
        if (write.value)
          write.apply_to(scan.found.try_emplace(key, Item{.key = key}).first->second);
        else
          scan.found.erase(key);
      }
      std::vector<Item> items;
      for (auto& [key, item] : scan.found) {
        if (scan.options.limit > 0 && items.size() == scan.options.limit) break;
        items.push_back(std::move(item));
      }
      if (!state.is_single_partition() || state.options.is_included)
        return scan.done(std::move(items));
      // Its pages may be of several times, and what was read before of another.
      state.read_single_partition(
          scan.bucket + "/", true, [its_state, its_scan, items](Result<Reply> reply) {
            // With checks_at_commit only the limits of a check count here.
            if (its_state->options.checks_at_commit && its_state->forget_conflict())
              return its_scan->done(items);
            reply ? its_scan->done(items) : its_scan->done(fail(std::move(reply.error())));
          });
    }
  };
  if (auto sound = state_->check_bucket(scan->bucket + "/"); !sound)
    return scan->done(fail(std::move(sound.error())));
  if (state_->reads.all().size() >= state_->options.keys_max)
    return scan->done(too_much("reads", state_->options.keys_max, "keys and ranges"));
  Next::page(state_, scan, wanted);
}

}  // namespace kahuna::txn
