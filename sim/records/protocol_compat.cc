// Calls through the REST and gRPC routes of Kahuna for .NET, and through /v1/keys.
#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

using http::durability;
using http::Fields;
using http::Message;

bool is_compat_request(const Step& step) {
  return is_script_command(step) && step.verb != Verb::kAdd &&
         (step.verb != Verb::kExtend || step.ttl_ms > 0);
}

Fields compat_condition(const Condition& condition) {
  constexpr int64_t kIfExists = 4, kIfValue = 16;
  switch (condition.kind) {
    case If::kAbsent: return {Message("Flags", http::kIfAbsent)};
    case If::kExists: return {Message("Flags", kIfExists)};
    case If::kValue: return {{"Flags", kIfValue}, {"CompareValue", condition.value}};
    case If::kRevision:
      return {{"Flags", http::kIfRevision}, {"CompareRevision", condition.number}};
    default: return {};
  }
}

Seen compat_entry(const Message& entry) {
  return seen_of(entry["Value"].text, entry["Revision"].number);
}

// `session` is empty outside a session.
Result<> compat_step(Actor& actor, http::Arrival& arrival, Step& step, const Fields& session) {
  constexpr std::array kByVerb{&http::kGetKey, &http::kSetKey, &http::kDeleteKey,
                               &http::kExtendKey};
  const http::Method& method = *kByVerb.at(size_t(step.verb));
  Fields request = compat_condition(step.condition);
  request.insert(request.end(), session.begin(), session.end());
  request.insert(request.end(), {{"Key", actor.name(step)}, durability(is_ephemeral(step.key))});
  if (step.verb == Verb::kGet) request.emplace_back("Revision", -1);
  if (step.verb == Verb::kPut) request.emplace_back("Value", step.value);
  if (step.ttl_ms > 0) request.emplace_back("ExpiresMs", step.ttl_ms);
  if (is_any(step.condition.kind, If::kExists, If::kValue) || is_ephemeral(step.key))
    arrival.route.uses_keys = false;
  const bool may_be_an_item = session.empty() && is_any(step.verb, Verb::kGet, Verb::kPut);
  const http::Method& many = step.writes() ? http::kSetMany : http::kGetMany;
  ASSIGN_OR_RETURN(const Message reply,
                   may_be_an_item && !actor.round.has_pushed && actor.random.chance(1, 4)
                       ? arrival.call_many(many, method, {request})[0]
                       : arrival.call(method, request));
  const bool is_done = reply.type() == method.results[0];
  if (step.writes()) {
    step.is_done = is_done;
    if (is_done && step.verb == Verb::kPut) step.revision = reply["Revision"].number;
    return {};
  }
  step.before = is_done ? compat_entry(reply) : kAbsent;
  if (is_done && actor.http.is_grpc()) step.before.expires = reply["ExpiresPhysical"].number != 0;
  return {};
}

Result<> compat_request(Actor& actor, Call& call) {
  http::Arrival arrival = actor.over_http(call);
  return compat_step(actor, arrival, call.steps[0], {});
}

Result<> compat_session(Actor& actor, Call& call) {
  http::Arrival arrival = actor.over_http(call);
  Fields id{{"CoordinatorKey", std::to_string(arrival.fresh_value())}};
  const auto begun = arrival.call(
      http::kBegin,
      {id[0], {"LockingType", arrival.draw(0, 1)}, {"Timeout", arrival.draw(100, 2'000)}});
  if (!begun) return not_committed();
  for (const char* part : {"TransactionIdNode", "TransactionIdPhysical", "TransactionIdCounter"})
    id.emplace_back(part, (*begun)[part].number);
  for (int64_t number = 0; Step& step : call.steps) {
    Fields session = id;
    session.emplace_back("OperationIdLow", ++number);
    if (compat_step(actor, arrival, step, session)) continue;
    (void)arrival.call(http::kRollBack, id);
    return not_committed();
  }
  // The reply to a put names the revision of the commit, unless the session deletes the key again.
  for (const Step& later : call.steps)
    for (Step& step : call.steps)
      if (later.verb == Verb::kDelete && step.key == later.key) step.revision.reset();
  ASSIGN_OR_RETURN(const Message reply, arrival.call(http::kCommit, id));
  return reply.type() == http::kCommitted ? Result<>() : not_committed();
}

Result<> compat_items(Actor& actor, Call& call) {
  const Fields request{
      {"PrefixKey", call.is_snapshot ? actor.round.prefix() : actor.round.bucket(0)},
      durability(call.is_ephemeral)};
  const http::Method& method = call.is_snapshot ? http::kListPrefix : http::kGetBucket;
  http::Arrival arrival = actor.over_http(call);
  arrival.route.uses_keys &= !call.is_ephemeral;
  ASSIGN_OR_RETURN(const Message page, arrival.call(method, request));
  for (const Message& item : page.all("Items"))
    actor.note_item(call, item["Key"].text, compat_entry(item));
  return {};
}

}  // namespace

std::span<const Protocol> compat_protocols() {
  static constexpr std::array kAll{
      Protocol{"compat", 5, Shape::kOneStep, compat_request, is_compat_request},
      Protocol{"compat session", 5, Shape::kSteps, compat_session, is_compat_request, Reach::kAll},
      Protocol{"compat bucket", 1, Shape::kBucket, compat_items},
      Protocol{"compat listing", 1, Shape::kListing, compat_items}};
  return kAll;
}

}  // namespace kahuna::sim::records
