// Commands over many keys: all those of the persistent space, in the order of their names.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/context.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/gateway/redis/values.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::redis {
namespace {

constexpr uint32_t kCountUsual = 10;
constexpr size_t kTypedAtOnceMax = 32;  // values that are read for SCAN … TYPE

struct Page {
  std::vector<std::string> keys;
  std::string next;  // the start of the next page; empty: complete
  Timestamp at;      // the snapshot
};

// The text with which all keys begin that fit the pattern.
std::string prefix_of(std::string_view pattern) {
  return std::string(pattern.substr(0, pattern.find_first_of("*?[\\")));
}

Result<Page> list(Suspend s, ServerContext& context, const std::string& prefix,
                  const std::string& from, uint32_t limit, Timestamp at = kLatest) {
  node::Request request;
  request.command.kind = node::kListRequest;
  request.command.body = make_body([&](auto& builder) {
    const auto begin = bytes_in(builder, prefix), first = bytes_in(builder, from);
    return keys::CreateList(builder, begin, first, /*folders=*/false, /*counts=*/false,
                            /*names_only=*/true);
  });
  request.limit = limit;
  request.at = at;
  const node::Response response = context.cluster.call(s, std::move(request));
  if (!response.ok()) return fail(response.error);
  const auto listing = Body<keys::Listing>::read(response.body);
  if (!listing) return fail(ErrorCode::kVersion, "a node's listing is not understood");
  Page page{.keys = {}, .next = std::string(view_of((*listing)->next())), .at = response.version};
  for (const keys::Listed* item : all((*listing)->items()))
    page.keys.emplace_back(view_of(item->key()));
  return page;
}

// Goes through all keys with that prefix, as they were at one moment, until `take` has had enough.
Result<> visit(Suspend s, ServerContext& context, const std::string& prefix,
               const std::function<bool(const std::string& key)>& take) {
  std::string from;
  Timestamp at = kLatest;
  do {
    const size_t charged = s.charge()->bytes();
    ASSIGN_OR_RETURN(const Page page, list(s, context, prefix, from, kPageMax, at));
    s.charge()->set(charged);  // `take` charges for the keys that it keeps
    for (const std::string& key : page.keys)
      if (!take(key)) return {};
    from = page.next;
    at = page.at;
  } while (!from.empty());
  return {};
}

// Those whose values are hashes, or are not.
Result<> keep_type(Suspend s, ServerContext& context, std::vector<std::string>& keys,
                   bool wants_hash) {
  std::vector<std::string> kept;
  for (size_t at = 0; at < keys.size(); at += kTypedAtOnceMax) {
    const size_t end = std::min(keys.size(), at + kTypedAtOnceMax);
    std::vector<node::Request> requests(end - at);
    for (size_t i = at; i < end; ++i) {
      requests[i - at].command.kind = partition::CommandKind::kGet;
      requests[i - at].command.key = keys[i];
    }
    s.charge()->set(0);  // the last responses are gone
    const auto responses = context.cluster.call_all(s, std::move(requests));
    for (size_t i = at; i < end; ++i) {
      const node::Response& response = responses[i - at];
      if (!response.ok()) return fail(response.error);
      if (response.answer == node::Answer::kFound && is_hash(response.value) == wants_hash)
        kept.push_back(std::move(keys[i]));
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

Reply scanned(uint64_t cursor, std::vector<std::string> keys) {
  std::vector<Reply> items;
  for (std::string& key : keys) items.push_back(Reply::bulk(std::move(key)));
  return Reply::list({Reply::bulk(std::to_string(cursor)), Reply::list(std::move(items))});
}

}  // namespace

uint64_t Cursors::add(std::string key) {
  const std::scoped_lock lock(mutex_);
  if (order_.size() == kCursorsMax) {
    keys_.erase(order_.front());
    order_.pop_front();
  }
  keys_.emplace(++next_, std::move(key));
  order_.push_back(next_);
  return next_;
}

std::optional<std::string> Cursors::find(uint64_t cursor) const {
  const std::scoped_lock lock(mutex_);
  const auto found = keys_.find(cursor);
  if (found == keys_.end()) return std::nullopt;
  return found->second;
}

std::string searched_prefix(Args args) {
  ScanOptions options;
  if (is_keyword(args[0], "keys")) options.pattern = args[1];
  if (is_keyword(args[0], "scan")) (void)read_options(args, options);
  return prefix_of(options.pattern);
}

Result<Reply> scan(Suspend s, Args args, ServerContext& context) {
  const std::optional<int64_t> cursor = read_integer(args[1]);
  const std::optional<std::string> from =
      !cursor        ? std::nullopt
      : *cursor == 0 ? std::string()
                     : context.port->cursors.find(static_cast<uint64_t>(*cursor));
  if (!from) return Reply::error("ERR invalid cursor");
  ScanOptions options;
  if (auto refusal = read_options(args, options)) return *std::move(refusal);
  const bool wants_hash = options.type == "hash";
  if (options.type && !wants_hash && options.type != "string") return scanned(0, {});
  ASSIGN_OR_RETURN(Page page, list(s, context, prefix_of(options.pattern), *from, options.count));
  std::erase_if(page.keys, [&](const std::string& key) { return !fits(options.pattern, key); });
  if (options.type) RETURN_IF_ERROR(keep_type(s, context, page.keys, wants_hash));
  if (MUTANT(redis_scan_ends_early)) page.next.clear();
  return scanned(page.next.empty() ? 0 : context.port->cursors.add(std::move(page.next)),
                 std::move(page.keys));
}

Result<Reply> keys(Suspend s, Args args, ServerContext& context) {
  const std::string_view pattern = args[1];
  std::vector<Reply> found;
  size_t bytes = 0;
  RETURN_IF_ERROR(visit(s, context, prefix_of(pattern), [&](const std::string& key) {
    if (!fits(pattern, key)) return true;
    bytes += key.size() + sizeof(Reply);
    s.charge()->add(2 * (key.size() + sizeof(Reply)));
    found.push_back(Reply::bulk(key));
    return bytes <= kListedBytesMax;
  }));
  if (bytes > kListedBytesMax)
    return Reply::error("ERR more keys fit the pattern than KEYS shows; use SCAN");
  return Reply::list(std::move(found));
}

Result<Reply> dbsize(Suspend s, Args, ServerContext& context) {
  // A partition cannot count at a time that too many changes have followed.
  constexpr int kAttempts = 3;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    node::Request request;
    request.command.kind = node::kListRequest;
    request.command.body = make_body(
        [](auto& builder) { return keys::CreateList(builder, 0, 0, false, /*counts=*/true); });
    const node::Response response = context.cluster.call(s, std::move(request));
    if (!response.ok()) return fail(response.error);
    const auto listing = Body<keys::Listing>::read(response.body);
    if (listing && (*listing)->count() >= 0) return Reply::integer((*listing)->count());
  }
  SOMETIMES(redis_counts_by_listing);  // a node runs an older program
  int64_t count = 0;
  RETURN_IF_ERROR(visit(s, context, "", [&](const std::string&) {
    ++count;
    return true;
  }));
  return Reply::integer(count);
}

}  // namespace kahuna::gateway::redis
