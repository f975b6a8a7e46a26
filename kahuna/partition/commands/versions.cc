// Reads that the first release did not know: of earlier versions, of parts of a bucket, and of names.
#include <algorithm>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/list.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

constexpr size_t kHistoryLimitMax = 1000;

std::unexpected<Error> unreadable_body() {
  return fail(ErrorCode::kInvalid, "the request's body is malformed");
}

}  // namespace

Result<Answer> read_version(StateMachine& state, const Query& query) {
  const auto body = Body<keys::Read>::read(query.body);
  if (!body) return unreadable_body();
  const Revision revision((*body)->revision());
  if (revision.value() < 0) {
    ASSIGN_OR_RETURN(Answer newest, read_key(state, query));
    if (newest.record) {
      newest.version = newest.record->version;
    } else {
      ASSIGN_OR_RETURN(const auto seen, state.seen(position_of(query.key), query.at));
      if (!seen.version && seen.is_expired) return newest;  // an unknown ephemeral key
      newest.revision = seen.revision;
      newest.version = seen.version;
      newest.is_expired = seen.is_expired;
    }
    return newest;
  }
  // An extension leaves the revision as it is: the newest row with it is the most complete.
  ASSIGN_OR_RETURN(std::vector<Version> versions, state.history(query.key, revision, 2));
  Answer answer;
  for (Version& version : versions) {
    if (version.record.revision != revision || !version.alive) continue;
    answer.record = std::move(version.record);
    answer.body = details_of(*answer.record, state, query);
    break;
  }
  return answer;
}

Result<Answer> read_history(StateMachine& state, const Query& query) {
  const auto body = Body<keys::History>::read(query.body);
  if (!body) return unreadable_body();
  const int64_t from = (*body)->from();
  const size_t limit = std::min<size_t>(limit_of(query), kHistoryLimitMax);
  ASSIGN_OR_RETURN(std::vector<Version> versions,
                   state.history(query.key, Revision(from < 0 ? INT64_MAX : from), limit));
  Answer answer;
  answer.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<keys::Version>> all;
    for (const Version& version : versions) {
      const std::string_view value = version.record.value;
      const bool is_omitted = is_stored_form(value);
      all.push_back(keys::CreateVersion(
          builder, version.record.revision.value(), query.shown(version.record.version).value(),
          version.alive, present_bytes_in(builder, is_omitted ? "" : value), is_omitted));
    }
    return keys::CreateVersions(builder, builder.CreateVector(all));
  });
  return answer;
}

Result<Answer> read_range(StateMachine& state, const Query& query) {
  const auto body = Body<keys::Range>::read(query.body);
  if (!body || (*body)->only() > static_cast<uint8_t>(ScanRequest::Only::kCount))
    return unreadable_body();
  Answer answer;
  ASSIGN_OR_RETURN(answer.page, state.scan({.bucket = query.key,
                                            .cursor = query.cursor,
                                            .limit = limit_of(query),
                                            .from = view_of((*body)->from()),
                                            .to = view_of((*body)->to()),
                                            .descending = (*body)->descending(),
                                            .only = static_cast<ScanRequest::Only>((*body)->only()),
                                            .at = query.at,
                                            .start = view_of((*body)->start()),
                                            .end = view_of((*body)->end())}));
  const bool has_identities = (*body)->in_transaction();
  for (ScanItem& item : answer.page.items) {
    item.ttl_ms = time_left(item.record.fields.deadline, state.key_time(query.now));
    if (has_identities) item.identity = state.identity(item.key, item.record);
  }
  answer.body =
      make_body([&](auto& builder) { return keys::CreateCounted(builder, answer.page.count); });
  return answer;
}

namespace {

constexpr std::string_view kHolds = "__kahuna:hold/";  // kahuna/node/clock/horizon.h

// The names of the snapshot holds in meta. There are few.
Result<Answer> list_holds(StateMachine& state) {
  ASSIGN_OR_RETURN(const std::vector<ScanItem> holds, state.reserved(kHolds));
  Answer answer;
  answer.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<keys::Listed>> items;
    for (const ScanItem& hold : holds)
      items.push_back(keys::CreateListed(builder, present_bytes_in(builder, hold.key), false,
                                         hold.record.revision.value(),
                                         hold.record.version.value()));
    return keys::CreateListing(builder, builder.CreateVector(items));
  });
  return answer;
}

Result<Answer> count_keys(StateMachine& state, Timestamp at, LogTime now) {
  ASSIGN_OR_RETURN(const std::optional<uint64_t> count, state.count(at));
  const std::vector<int64_t> databases = count ? state.count_databases(at) : std::vector<int64_t>();
  std::vector<int64_t> expiring;
  std::vector<double> ttl_sums_ms;
  for (const auto& [keys, ttl_sum_ms] : state.count_expiring(now)) {
    expiring.push_back(keys);
    ttl_sums_ms.push_back(ttl_sum_ms);
  }
  return Answer{.body = make_body([&](auto& builder) {
                  const auto mortal = builder.CreateVector(expiring);
                  const auto sums = builder.CreateVector(ttl_sums_ms);
                  const auto end = bytes_in(builder, state.descriptor().end);
                  const auto others = databases.empty() ? 0 : builder.CreateVector(databases);
                  return keys::CreateListing(builder, 0, 0, end,
                                             count ? static_cast<int64_t>(*count) : -1, others,
                                             mortal, sums);
                })};
}

}  // namespace

std::string listed_prefix(const Query& query) {
  const auto body = Body<keys::List>::read(query.body);
  return body ? std::string(view_of((*body)->prefix())) : std::string();
}

Result<Answer> read_listing(StateMachine& state, const Query& query) {
  const auto body = Body<keys::List>::read(query.body);
  if (!body) return unreadable_body();
  if (view_of((*body)->prefix()) == kHolds) return list_holds(state);
  if ((*body)->counts()) {
    if (view_of((*body)->prefix()).empty())
      return count_keys(state, query.at, state.key_time(query.now));
    return fail(ErrorCode::kInvalid,
                "only all keys are counted; list the prefix, or scan its bucket");
  }
  ASSIGN_OR_RETURN(ListPage page, state.list({.prefix = view_of((*body)->prefix()),
                                              .from = view_of((*body)->from()),
                                              .limit = limit_of(query),
                                              .folders = (*body)->folders(),
                                              .at = query.at,
                                              .names_only = (*body)->names_only(),
                                              .of_redis = (*body)->of_redis()}));
  Answer answer;
  answer.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<keys::Listed>> items;
    for (const ListItem& item : page.items)
      items.push_back(keys::CreateListed(builder, present_bytes_in(builder, item.key), item.folder,
                                         item.revision.value(), query.shown(item.version).value()));
    auto all = builder.CreateVector(items);
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> next;
    if (!page.next.empty()) next = present_bytes_in(builder, page.next);
    return keys::CreateListing(builder, all, next, bytes_in(builder, state.descriptor().end));
  });
  return answer;
}

}  // namespace kahuna::partition
