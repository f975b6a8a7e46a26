// Commands that read all keys of a database.
#include <algorithm>
#include <utility>

#include "kahuna/collections/collection.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/listing.h"
#include "kahuna/gateway/redis/execution/name_filter.h"
#include "kahuna/gateway/redis/execution/scan_pages.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr uint32_t kCountUsual = 10;
constexpr size_t kTypedAtOnceMax = 32;  // values that are read for SCAN … TYPE

std::string without_database(const std::string& name) {
  return std::string(partition::split_database(name).key);
}

// The prefix of all names that fit the pattern. None: only reserved ones do.
std::optional<std::string> names_for(const Scope& scope, std::string_view pattern) {
  const std::string_view prefix = literal_prefix(pattern);
  if (scope.database == 0 && prefix.starts_with(partition::kReservedPrefix)) return std::nullopt;
  return partition::database_key(scope.database, prefix);
}

Result<> keep_type(Scope& scope, std::vector<std::string>& keys, std::string_view type) {
  std::vector<std::string> kept;
  const auto has_type = [type](std::string_view value) {
    return collections::name_of(collections::type_of(value)) == type;
  };
  for (size_t at = 0; at < keys.size(); at += kTypedAtOnceMax) {
    const auto some = std::span(keys).subspan(at, std::min(keys.size() - at, kTypedAtOnceMax));
    std::vector<node::Request> requests;
    for (const std::string& key : some) {
      if (!scope.txn) {
        requests.push_back(
            {.command = {.kind = partition::CommandKind::kGet, .key = key}, .inspects = true});
        continue;
      }
      ASSIGN_OR_RETURN(const Database::Seen seen, scope.txn->lookup(key));
      if (seen.exists && has_type(seen.value)) kept.push_back(key);
    }
    if (scope.txn) continue;
    scope.s.charge()->set(0);  // the last responses are gone
    const auto responses = scope.context.cluster.call_all(scope.s, std::move(requests));
    for (size_t i = 0; i < responses.size(); ++i) {
      if (!responses[i].ok()) return fail(responses[i].error);
      if (responses[i].answer == node::Answer::kFound && has_type(responses[i].value))
        kept.push_back(some[i]);
    }
  }
  keys = std::move(kept);
  return {};
}

struct ScanOptions {
  std::string_view pattern = "*";
  uint32_t count = kCountUsual;
  std::optional<std::string> type;
};

std::optional<Reply> read_options(Args args, ScanOptions& options) {
  for (size_t i = 2; i < args.size(); i += 2) {
    if (i + 1 == args.size()) return syntax_error();
    if (is_keyword(args[i], "match")) {
      options.pattern = args[i + 1];
    } else if (is_keyword(args[i], "type")) {
      options.type = lower_case(args[i + 1]);
    } else if (is_keyword(args[i], "count")) {
      const std::optional<int64_t> count = read_integer(args[i + 1]);
      if (!count) return not_an_integer();
      if (*count < 1) return syntax_error();
      options.count = static_cast<uint32_t>(std::min<int64_t>(*count, kPageMax));
    } else {
      return syntax_error();
    }
  }
  return std::nullopt;
}

// A cursor is a number and cannot hold the place of a scan. So it is its hash, and every node
// remembers the place. It has 52 bits, since some clients read it as a double.
uint64_t make_cursor(ServerContext& context, const std::string& key) {
  constexpr int kDroppedBits = 12;
  const uint64_t cursor = (hash64(as_bytes(key)) >> kDroppedBits) | 1;
  context.port->cursors.add(cursor, key);
  const std::string notice = make_notice(Notice::kCursor).number(cursor).text(key).bytes;
  for (const NodeId node : context.cluster.service.view().members())
    if (node != context.cluster.service.view().self() && !FAULT_POINT(redis_cursor_notice_is_lost))
      context.notices.send(node, notice, kRequestTimeout, [](auto&&) {});
  return cursor;
}

// None: no node knows it.
std::optional<std::string> find_cursor(Scope& scope, int64_t cursor) {
  if (cursor == 0) return "";
  if (const auto key = scope.context.port->cursors.find(cursor)) return *key;
  SOMETIMES(redis_cursor_is_asked_for);
  const std::string answers =
      scope.context.notices.ask_all(scope.s, make_notice(Notice::kFindCursor).number(cursor).bytes);
  if (answers.empty()) return std::nullopt;
  return std::string(Unpacker(answers).text());
}

Reply scanned(uint64_t cursor, const std::vector<std::string>& keys) {
  std::vector<Reply> items;
  for (const std::string& key : keys) items.push_back(Reply::bulk(without_database(key)));
  return Reply::list({Reply::bulk(std::to_string(cursor)), Reply::list(std::move(items))});
}

}  // namespace

void needs_to_list(Args args, const NeedRight& need) {
  ScanOptions options;
  if (is_keyword(args[0], "keys")) options.pattern = args[1];
  if (is_keyword(args[0], "scan")) (void)read_options(args, options);
  need(access::Right::kRead, literal_prefix(options.pattern), true);
}

Result<Reply> scan(Args args, Scope& scope) {
  const std::optional<int64_t> cursor = read_integer(args[1]);
  const std::optional<std::string> from = cursor ? find_cursor(scope, *cursor) : std::nullopt;
  if (!from) return Reply::error("ERR invalid cursor");
  ScanOptions options;
  if (auto refusal = read_options(args, options)) return *std::move(refusal);
  const std::optional<std::string> prefix = names_for(scope, options.pattern);
  if (!prefix) return scanned(0, {});
  ASSIGN_OR_RETURN(NamePage page, scan_page(scope, *prefix, *from, options.count));
  NameFilter filter(scope, options.pattern);
  std::erase_if(page.keys, [&](const std::string& key) {
    return !filter.passes(partition::split_database(key).key);
  });
  RETURN_IF_ERROR(filter.status());
  if (options.type) RETURN_IF_ERROR(keep_type(scope, page.keys, *options.type));
  return scanned(page.next.empty() ? 0 : make_cursor(scope.context, page.next), page.keys);
}

Result<Reply> keys(Args args, Scope& scope) {
  const std::string_view pattern = args[1];
  const std::optional<std::string> prefix = names_for(scope, pattern);
  if (!prefix) return Reply::list({});
  MemoryCharge& charge = scope.txn ? scope.txn->charge() : *scope.s.charge();
  std::vector<Reply> found;
  size_t bytes = 0;
  NameFilter filter(scope, pattern);
  const auto take = [&](const std::string& name) {
    if (!filter.passes(partition::split_database(name).key)) return filter.status().has_value();
    bytes += name.size() + sizeof(Reply);
    charge.add(2 * (name.size() + sizeof(Reply)));
    found.push_back(Reply::bulk(without_database(name)));
    return bytes <= kListedBytesMax;
  };
  RETURN_IF_ERROR(visit_names(scope, {*prefix}, take, [&] {
    charge.set(charge.bytes() - std::min(charge.bytes(), 2 * std::exchange(bytes, 0)));
    found.clear();
  }));
  RETURN_IF_ERROR(filter.status());
  if (bytes > kListedBytesMax)
    return Reply::error("ERR more keys fit the pattern than KEYS shows; use SCAN");
  return Reply::list(std::move(found));
}

Result<Reply> dbsize(Args, Scope& scope) {
  ASSIGN_OR_RETURN(const auto counts,
                   count_databases(scope, {partition::database_key(scope.database, "")}));
  return Reply::integer(counts[scope.database].keys);
}

// It chooses among the first keys, or among those from a random name on that begins like one of them.
Result<Reply> randomkey(Args, Scope& scope) {
  constexpr uint32_t kChoices = 100;
  RandomStream& random = scope.context.cluster.random;
  const std::string prefix = partition::database_key(scope.database, "");
  NamePage page;
  do {
    ASSIGN_OR_RETURN(page, list_page(scope, {prefix}, page.next, kChoices));
  } while (page.keys.empty() && !page.next.empty());
  if (page.keys.empty()) return Reply::nil();
  if (!page.next.empty()) {
    std::string from = page.next.substr(0, random.between(prefix.size(), page.next.size()));
    for (int i = 0; i < 3; ++i) from += static_cast<char>(random.between('0', i == 0 ? 'z' : '9'));
    ASSIGN_OR_RETURN(const NamePage later, list_page(scope, {prefix}, from, kChoices));
    page.keys.insert(page.keys.end(), later.keys.begin(), later.keys.end());
  }
  return Reply::bulk(without_database(page.keys[random.below(page.keys.size())]));
}

}  // namespace kahuna::gateway::redis
