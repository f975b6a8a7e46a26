// The listings of an Attempt. Its commit validates them as prefix ranges.
#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/txn/attempt_state.h"
#include "runtime/check.h"
#include "runtime/sync.h"

namespace kahuna::txn {

Result<std::string> Attempt::State::list(Suspend s, const ListOptions& how, bool counts,
                                         const std::vector<Range>& ranges) {
  CHECK(!is_single_partition());
  // The key only routes the requests about a read-only attempt.
  Request request{
      .kind = static_cast<uint8_t>(wire::RequestKind::List), .key = "/", .limit = how.limit};
  request.body = make_body([&](auto& builder) {
    const auto prefix = bytes_in(builder, how.prefix);
    const auto from = bytes_in(builder, how.from);
    return keys::CreateList(builder, prefix, from, /*folders=*/false, counts, how.names_only,
                            /*reports_due=*/earlier_.due_rounds < kDueRoundsMax,
                            earlier_.listed_at.value(), how.of_redis);
  });
  reads.note_key(request.key);
  const auto send = [&](auto done) { ask(std::move(request), std::move(done)); };
  ASSIGN_OR_RETURN(Reply reply, await<Result<Reply>>(s, send));
  if (!next_.listed_at) next_.listed_at = reply.at;
  // The listing has had these keys expired, so the next snapshot lacks them.
  if (due_mark(reply)) {
    SOMETIMES(listing_of_a_transaction_shows_a_due_key);
    ++next_.due_rounds;
    return conflict_at({});
  }
  for (const Range& range : ranges)
    RETURN_IF_ERROR(note(range, {.at = reply.at}, /*uncertain=*/true));
  return std::move(reply.body);
}

Result<std::string> Attempt::list(Suspend s, const ListOptions& options) {
  return state_->list(s, options, /*counts=*/false,
                      {partition::prefix_range(options.prefix, options.of_redis)});
}

Result<std::string> Attempt::count(Suspend s, const std::vector<std::string>& prefixes) {
  std::vector<Range> ranges;
  ranges.reserve(prefixes.size());
  for (const std::string& prefix : prefixes) ranges.push_back(partition::prefix_range(prefix));
  return state_->list(s, {}, /*counts=*/true, ranges);
}

}  // namespace kahuna::txn
