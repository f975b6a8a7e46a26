#include "kahuna/cli/data/keyspaces.h"

#include <fmt/format.h>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/client/keys.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

Error error_of_refusal(std::string_view name, const keyspace::Reply& reply) {
  const auto refused = [&](ErrorCode code, const std::string& text) {
    return Error(code, fmt::format("the keyspace '{}' {}", name, text));
  };
  using enum keyspace::Refusal;
  switch (reply.refusal) {
    case kNoKeyspace:
      return refused(ErrorCode::kNotFound, "does not exist; see 'kahuna keyspace list'");
    case kBeingDestroyed: return refused(ErrorCode::kInUse, "is still being deleted; try again");
    case kReplyLost: return refused(ErrorCode::kUnknown, "has lost its answer");
    case kLeaseNotFound:
      return refused(ErrorCode::kNotFound, "has ended a lease meanwhile; try again");
    case kCompacted:
    case kFutureRevision:
      return refused(ErrorCode::kInvalid, fmt::format("has only the revisions {} to {}",
                                                      std::max<int64_t>(reply.status.compacted, 1),
                                                      reply.status.revision));
    default:
      return refused(ErrorCode::kInvalid,
                     "refuses the request; docs/reference/etcd.md lists its limits");
  }
}

}  // namespace

Result<> check_keyspace_name(const std::string& where, const std::string& name) {
  if (name.starts_with('.')) return fail(ErrorCode::kInvalid, where + " must not begin with '.'");
  return check_name(where, name);
}

Result<int64_t> read_bounded(const std::string& where, const std::string& text, int64_t most) {
  if (text.empty()) return 0;
  if (const Result<int64_t> number = text::read_integer(text, 0, most)) return *number;
  return fail(ErrorCode::kInvalid,
              fmt::format("{} must be a whole number from 0 to {}, not '{}'", where, most, text));
}

Result<uint64_t> keyspace_quota(World& world, const ConnectOptions& connect,
                                std::string_view name) {
  // The user may lack the right to read the quotas.
  const auto setting = OperatorClient(world, connect).read(node::kQuotasSetting);
  if (!setting && may_retry(setting.error().code) != Retry::kNever) return fail(setting.error());
  ASSIGN_OR_RETURN(const node::Quotas quotas, node::decode_quotas(setting.value_or("")));
  return quotas.of_keyspace(name);
}

Result<keyspace::Reply> KeyspaceClient::ask(std::string_view name, const Request& request,
                                            Refusal expected) {
  const uint8_t kind = keyspace::kind_of(request);
  const auto start = [&](client::Client& target, auto done) {
    target.ask({.kind = kind,
                .writes = kind == keyspace::kWriteKind,
                .key = std::string(keyspace::kNamePrefix).append(name),
                .body = keyspace::encode(request)},
               done);
  };
  ASSIGN_OR_RETURN(const auto answer, cli::ask<client::Reply>(world_, *client_, start));
  std::optional<Reply> reply = keyspace::decode_reply(answer.body);
  if (!reply) return fail(ErrorCode::kVersion, "the server's answer is malformed");
  if (reply->refusal != Refusal::kNone && reply->refusal != expected)
    return fail(error_of_refusal(name, *reply));
  return *std::move(reply);
}

Result<> KeyspaceClient::read(std::string_view name, const std::string& prefix, int64_t revision,
                              Callback<Result<>(Reply&)> on_page) {
  Request request{
      .step = {.keys = keyspace::keys_under(prefix), .selection = {.revision = revision}}};
  uint64_t id = 0;
  do {
    ASSIGN_OR_RETURN(Reply page, ask(name, request));
    if (id != 0 && id != page.status.id)
      return fail(ErrorCode::kNotFound, "the keyspace was deleted meanwhile");
    if (id == 0 && revision == 0) request.step.selection.revision = page.status.revision;
    id = page.status.id;
    request.cursor = page.cursor;
    RETURN_IF_ERROR(on_page(page));
  } while (!request.cursor.empty());
  return {};
}

Result<bool> KeyspaceClient::create(std::string_view name, int64_t revision,
                                    int64_t history_seconds) {
  // The records of an earlier keyspace of this name go in the background.
  constexpr Duration kTimeout = Duration::seconds(10), kPause = Duration::millis(50);
  Clock& clock = *world_.host().clock;
  for (const Time deadline = clock.now() + kTimeout;;) {
    const Result<Reply> reply = ask(
        name, {.what = Request::What::kCreate, .revision = revision, .seconds = history_seconds},
        Refusal::kKeyspaceExists);
    if (reply) return reply->refusal == Refusal::kNone;
    if (reply.error().code != ErrorCode::kInUse || clock.now() >= deadline)
      return fail(reply.error());
    run_for(world_, kPause);
  }
}

Result<std::vector<std::string>> KeyspaceClient::names() {
  std::vector<std::string> all;
  client::ListOptions how;
  const auto start = [&](client::Client& target, auto done) {
    client::list(target, keyspace::kNamePrefix, how, done);
  };
  do {
    ASSIGN_OR_RETURN(const auto page, cli::ask<client::Listing>(world_, *client_, start));
    for (const client::Listed& item : page.items)
      all.push_back(item.key.substr(keyspace::kNamePrefix.size()));
    how.from = page.next;
    how.at = page.at;
  } while (!how.from.empty());
  std::erase(all, keyspace::kDirectoryName);
  return all;
}

}  // namespace kahuna::cli
