// The scans of an Attempt.
#include "kahuna/txn/attempt_state.h"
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
                      .of_a_bucket = true,
                      .cursor = scan->cursor,
                      .limit = static_cast<uint32_t>(std::min(left, most))};
      request.body = make_body([&](auto& builder) {
        const auto from = bytes_in(builder, scan->options.from),
                   to = bytes_in(builder, scan->options.to);
        return keys::CreateRange(builder, from, to, false, scan->options.only_keys ? 1 : 0, 0, 0,
                                 /*in_transaction=*/true);
      });
      auto on_reply = [state, scan, wanted](Result<Reply> reply) {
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
        if (scan->cursor.empty() || (wanted > 0 && scan->found.size() >= wanted))
          return finish(state, scan);
        page(state, scan, wanted);
      };
      if (!state->is_single_partition()) return state->ask(std::move(request), std::move(on_reply));
      request.timeout = state->options.timeout;
      state->sender.ask(std::move(request), std::move(on_reply));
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
        // A partition below kIdentityLevel sends none.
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
