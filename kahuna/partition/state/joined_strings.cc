#include "kahuna/partition/state/joined_strings.h"

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/paged_strings.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/versions.h"
#include "kahuna/partition/indexes/head_pool.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// Returns the read that an intent has blocked, or null.
Result<std::unique_ptr<BlockedRead>> join_string(StateMachine& state, const Query& query,
                                                 std::string_view key, Record& record) {
  const std::optional<PagedString> paged = joinable_string(record.value);
  if (!paged) return nullptr;
  SOMETIMES(read_joins_a_string);
  Query page{.at = query.at, .now = query.now, .last_intent = query.last_intent};
  page.takes_headers = true;
  // A read may name an earlier revision.
  ASSIGN_OR_RETURN(const auto newest, state.seen(position_of(key), query.at));
  const bool is_earlier = newest.revision > record.revision;
  // Pages are read by version, so they would be those of another revision.
  if (is_earlier && is_unusable_version(record.version))
    return fail(ErrorCode::kInvalid,
                "this revision of a large string shares its version with a later one, so its bytes "
                "are not kept; read a later revision");
  if (is_earlier) page.at = record.version;
  std::string text;
  text.reserve(paged->bytes);
  Result<>
      status;  // each page that is not cached adds its fetch, so an error does not end the loop
  for (uint64_t number = 1; number <= paged->pages; ++number) {
    page.key = page_key(key, paged->tree, number);
    Result<Answer> found = read(state, page);
    if (!found) status = fail(std::move(found.error()));
    if (found && found->blocked_read) return std::move(found->blocked_read);
    if (found && found->record && text.size() < paged->bytes) text += found->record->value;
  }
  RETURN_IF_ERROR(status);
  if (text.size() == paged->bytes) record.value = std::move(text);
  return nullptr;
}

}  // namespace

Result<> join_strings(StateMachine& state, const Query& query, Answer& answer) {
  std::unique_ptr<BlockedRead> blocked;
  if (answer.record) {
    ASSIGN_OR_RETURN(blocked, join_string(state, query, query.key, *answer.record));
  }
  for (ScanItem& item : answer.page.items) {
    if (blocked) break;
    ASSIGN_OR_RETURN(blocked, join_string(state, query, item.key, item.record));
  }
  if (!blocked) return {};
  blocked->query = query;
  answer = {.blocked_read = std::move(blocked)};
  return {};
}

Result<std::optional<std::string>> joined_text(Change& change, std::string_view key,
                                               std::string_view value) {
  const std::optional<PagedString> paged = joinable_string(value);
  if (!paged || change.level() < kJoinedStringsLevel) return std::nullopt;
  std::string text;
  for (uint64_t number = 1; number <= paged->pages && text.size() < paged->bytes; ++number) {
    ASSIGN_OR_RETURN(const Head* page,
                     change.newest(position_of(page_key(key, paged->tree, number))));
    if (page->alive) text += page->value;
  }
  if (text.size() != paged->bytes) return std::nullopt;
  return text;
}

Result<bool> has_text(Change& change, std::string_view key, std::string_view value,
                      std::string_view text) {
  const bool is_equal = value == text;
  if (joined_bytes(value) != text.size()) return is_equal && change.level() < kJoinedStringsLevel;
  ASSIGN_OR_RETURN(const std::optional<std::string> joined, joined_text(change, key, value));
  return joined ? *joined == text : is_equal;
}

}  // namespace kahuna::partition
