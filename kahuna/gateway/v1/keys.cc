// The service Keys, without its watches.
#include "kahuna/client/keys.h"

#include <array>

#include "kahuna/client/counters.h"
#include "kahuna/client/leases.h"
#include "kahuna/gateway/v1/call.h"

namespace kahuna::gateway::v1 {
namespace {

using client::WriteReply;
using Found = std::optional<client::Found>;

constexpr int64_t kPageItemsMax = 1'000;

Result<std::string> key_in(const Input& in) {
  if (!in.has("raw_key")) return in.text("key");
  if (in.bytes("key").empty()) return in.text("raw_key");
  return fail(ErrorCode::kInvalid, "key and raw_key exclude each other");
}

Result<Timestamp> version_in(const Input& in) {
  ASSIGN_OR_RETURN(const auto version, in.bounded("version", 1));
  return version ? Timestamp(*version) : kLatest;
}

Result<std::optional<Revision>> revision_in(const Input& in, std::string_view name) {
  ASSIGN_OR_RETURN(const auto revision, in.bounded(name, 0));
  return revision.transform([](int64_t number) { return Revision(number); });
}

Result<client::SetOptions> conditions_in(const Input& in) {
  client::SetOptions conditions{.if_value = in.text_if("if_value")};
  if (in.number("if_revision") < 0)
    return fail(ErrorCode::kInvalid, "if_revision is 0 or more; for a missing key use if_absent");
  ASSIGN_OR_RETURN(conditions.if_revision, revision_in(in, "if_revision"));
  return conditions;
}

void add_entry(Output& out, std::string_view field, std::string_view key,
               const client::Found& found) {
  Output entry = out.inner(field);
  describe(entry, key, found.value, found.ttl.value_or(Duration()), found.lease);
  out.add(field, entry);
}

Outcome report_write(Call& call, Revision revision, Timestamp version) {
  call.out.number("revision", revision.value()).number("version", int64_t(version.value()));
  return {};
}

Outcome condition_failed() {
  return refuse(Code::kFailedPrecondition, "a condition does not hold; nothing was changed");
}

Outcome get_key(Call& call) {
  ASSIGN_OR_RETURN(const std::string key, key_in(call.in));
  client::ReadOptions options;
  ASSIGN_OR_RETURN(options.at, version_in(call.in));
  ASSIGN_OR_RETURN(options.revision, revision_in(call.in, "revision"));
  if (options.revision && options.at != kLatest)
    return refuse(Code::kInvalidArgument, "version and revision exclude each other");
  call.client.settings.takes_stored_form = call.in.flag("stored_form");
  ASSIGN_OR_RETURN(const Found found, call.ask<Found>(client::read, key, options));
  if (found) add_entry(call.out, "entry", key, *found);
  return {};
}

Outcome put_key(Call& call) {
  const Input& in = call.in;
  ASSIGN_OR_RETURN(const std::string key, key_in(in));
  client::PutOptions options{.keep_ttl = in.flag("keep_ttl")};
  ASSIGN_OR_RETURN(options.ttl, in.ttl());
  ASSIGN_OR_RETURN(options.conditions, conditions_in(in));
  options.conditions.if_absent = in.flag("if_absent");
  options.conditions.if_exists = in.flag("if_exists") || in.has("if_value");
  if (in.flag("if_absent") && (in.flag("if_exists") || in.has("if_value") || in.has("if_revision")))
    return refuse(Code::kInvalidArgument, "if_absent excludes the other conditions");
  std::optional<uint64_t> lease;
  if (in.has("lease")) {
    if (options.ttl || options.keep_ttl || in.flag("ephemeral"))
      return refuse(Code::kInvalidArgument, "lease excludes ttl_ms, keep_ttl and ephemeral");
    ASSIGN_OR_RETURN(lease, lease_in(in));
  }
  const Result<WriteReply> reply =
      lease ? call.ask<WriteReply>(client::put_under_lease, key, in.bytes("value"), *lease,
                                   std::move(options.conditions))
            : call.ask<WriteReply>(client::put, key, in.bytes("value"), std::move(options));
  if (!reply && lease && reply.error().reason == Reason::kLeaseEnded) return lease_ended(*lease);
  if (!reply) return fail(reply.error());
  return reply->done ? report_write(call, reply->revision, reply->version) : condition_failed();
}

Outcome delete_key(Call& call) {
  ASSIGN_OR_RETURN(const std::string key, key_in(call.in));
  ASSIGN_OR_RETURN(const client::SetOptions conditions, conditions_in(call.in));
  ASSIGN_OR_RETURN(const auto reply, call.ask<WriteReply>(client::remove_if, key, conditions));
  if (!reply.done && (conditions.if_value || conditions.if_revision)) return condition_failed();
  call.out.flag("deleted", reply.done);
  return {};
}

Outcome extend_key(Call& call) {
  ASSIGN_OR_RETURN(const std::string key, key_in(call.in));
  ASSIGN_OR_RETURN(const auto ttl, call.in.ttl());
  if (ttl.has_value() == call.in.flag("forever"))
    return refuse(Code::kInvalidArgument, "give either ttl_ms or forever");
  ASSIGN_OR_RETURN(const auto reply, call.ask<WriteReply>(client::extend, key, ttl, std::nullopt));
  if (!reply.done) return refuse(Code::kNotFound, "there is no such key");
  return report_write(call, reply.revision, reply.version);
}

Outcome add_to_key(Call& call) {
  ASSIGN_OR_RETURN(const std::string key, key_in(call.in));
  const int64_t amount = call.in.number_if("amount").value_or(1);
  ASSIGN_OR_RETURN(const auto reply,
                   call.ask<client::AddReply>(client::add, key, amount, std::nullopt));
  call.out.number("value", reply.value);
  return report_write(call, reply.revision, reply.version);
}

// The fields of a page token.
constexpr grpc::Number kTokenVersion = 1, kTokenPrefix = 2, kTokenNextKey = 3;

std::string page_token(const Input& in, Timestamp at, std::string_view next) {
  if (next.empty()) return {};
  return grpc::Writer()
      .number(kTokenVersion, int64_t(at.value()))
      .text(kTokenPrefix, in.bytes("prefix"))
      .text(kTokenNextKey, next)
      .take();
}

Result<client::ListOptions> list_options(const Input& in) {
  client::ListOptions options;
  ASSIGN_OR_RETURN(const auto limit, in.bounded("limit", 0, kPageItemsMax));
  options.limit = uint32_t(limit.value_or(0));
  ASSIGN_OR_RETURN(options.at, version_in(in));
  if (in.bytes("page_token").empty()) return options;
  const grpc::Fields token(in.bytes("page_token"));
  if (!token.has_message(kTokenNextKey) || token.bytes(kTokenPrefix) != in.bytes("prefix"))
    return fail(ErrorCode::kInvalid, "the page_token is not from a list with this prefix");
  options.at = Timestamp(token.number(kTokenVersion));
  options.from = token.text(kTokenNextKey);
  return options;
}

// Reads a few values at a time, until the page is full. Then it moves listing.next back.
Result<> add_values(Call& call, client::Listing& listing) {
  constexpr size_t kReadsAtOnce = 16;
  for (std::span<const client::Listed> left = listing.items; !left.empty();) {
    const auto items = left.first(std::min(left.size(), kReadsAtOnce));
    left = left.subspan(items.size());
    auto values = call.ask_each<Found>(items, [&](const client::Listed& item, auto done) {
      client::read(call.client, item.key, {.at = listing.at}, std::move(done));
    });
    for (size_t i = 0; i < items.size(); ++i) {
      if (call.is_full()) {
        listing.next = items[i].key;
        return {};
      }
      if (!values[i] && values[i].error().reason == Reason::kWrongType)
        return fail(wrong_type_error(items[i].key));
      ASSIGN_OR_RETURN(const Found found, std::move(values[i]));
      if (found) add_entry(call.out, "entries", items[i].key, *found);
    }
  }
  return {};
}

Outcome list_keys(Call& call) {
  ASSIGN_OR_RETURN(const client::ListOptions options, list_options(call.in));
  ASSIGN_OR_RETURN(client::Listing listing,
                   call.ask<client::Listing>(client::list, call.in.bytes("prefix"), options));
  call.client.settings.takes_stored_form = call.in.flag("stored_form");
  if (call.in.flag("keys_only"))
    for (const client::Listed& item : listing.items)
      add_entry(call.out, "entries", item.key,
                {.value = {.revision = item.revision, .version = item.version}});
  else
    RETURN_IF_ERROR(add_values(call, listing));
  call.out.text("next_page_token", page_token(call.in, listing.at, listing.next));
  if (listing.at != kLatest) call.out.number("version", int64_t(listing.at.value()));
  return {};
}

Outcome key_history(Call& call) {
  ASSIGN_OR_RETURN(const std::string key, key_in(call.in));
  ASSIGN_OR_RETURN(const auto from, revision_in(call.in, "revision"));
  ASSIGN_OR_RETURN(const auto limit, call.in.bounded("limit", 0, kPageItemsMax));
  ASSIGN_OR_RETURN(const auto versions,
                   call.ask<std::vector<client::Version>>(
                       client::history, key, from, uint32_t(limit.value_or(0)), std::nullopt));
  for (const client::Version& version : versions) {
    if (call.is_full()) break;
    add_event(call.out, version.alive ? client::Event::What::kPut : client::Event::What::kDelete,
              key, version.value, version.is_value_omitted);
  }
  return {};
}

}  // namespace

std::span<const Method> key_methods() {
  static constexpr std::array kMethods{
      Method{"Keys/Get", get_key},        Method{"Keys/Put", put_key},
      Method{"Keys/Delete", delete_key},  Method{"Keys/Extend", extend_key},
      Method{"Keys/Add", add_to_key},     Method{"Keys/List", list_keys},
      Method{"Keys/History", key_history}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
