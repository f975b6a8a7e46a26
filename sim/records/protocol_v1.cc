// Calls through kahuna.v1, by gRPC or Connect. Most writes have a request id, and some are repeated.
#include "kahuna/client/leases.h"
#include "runtime/reason.h"
#include "runtime/reason_texts.h"
#include "sim/frontends/http/v1_client.h"
#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

using http::Fields;
using http::Message;

constexpr http::Method kV1Get = http::v1_method("/kahuna.v1.Keys/Get"),
                       kV1Put = http::v1_method("/kahuna.v1.Keys/Put"),
                       kV1Delete = http::v1_method("/kahuna.v1.Keys/Delete"),
                       kV1Extend = http::v1_method("/kahuna.v1.Keys/Extend"),
                       kV1Add = http::v1_method("/kahuna.v1.Keys/Add"),
                       kV1List = http::v1_method("/kahuna.v1.Keys/List"),
                       kV1Run = http::v1_method("/kahuna.v1.Transactions/Run"),
                       kV1Read = http::v1_method("/kahuna.v1.Transactions/Read"),
                       kV1Commit = http::v1_method("/kahuna.v1.Transactions/Commit");

Result<Message> send_v1(Actor& actor, const Call& call, const http::Method& method,
                        Fields request) {
  http::Arrival arrival = actor.over_http(call);
  if (call.is_ephemeral) request.emplace_back("ephemeral", 1);
  return call.writes() && &method != &kV1Read ? write_v1(arrival, method, request)
                                              : call_v1(arrival, method, request);
}

Seen v1_entry(const Actor& actor, const Message& entry) {
  if (entry.name.empty()) return kAbsent;
  Seen seen = seen_of(entry["value"].text, entry["revision"].number, entry["version"].number,
                      entry["ttl_ms"].number);
  seen.lease = actor.lease_number(client::lease_id(entry["lease"].text).value_or(0));
  return seen;
}

Fields v1_fields(const Actor& actor, const Step& step) {
  Fields fields{{"key", actor.name(step)}};
  const Condition& condition = step.condition;
  if (step.verb == Verb::kPut) fields.emplace_back("value", step.value);
  if (step.verb == Verb::kAdd) fields.emplace_back("amount", step.number);
  if (step.verb == Verb::kExtend && step.ttl_ms == 0) fields.emplace_back("forever", 1);
  if (step.ttl_ms > 0) fields.emplace_back("ttl_ms", step.ttl_ms);
  if (step.keeps_ttl) fields.emplace_back("keep_ttl", 1);
  if (step.lease != 0)
    fields.emplace_back("lease", client::lease_name(actor.round.leases[step.lease].id));
  if (condition.kind == If::kAbsent) fields.emplace_back("if_absent", 1);
  if (condition.kind == If::kExists) fields.emplace_back("if_exists", 1);
  if (condition.kind == If::kValue) fields.emplace_back("if_value", condition.value);
  if (condition.kind == If::kRevision) fields.emplace_back("if_revision", condition.number);
  return fields;
}

Result<> v1_request(Actor& actor, Call& call) {
  constexpr std::array kByVerb{&kV1Get, &kV1Put, &kV1Delete, &kV1Extend, &kV1Add};
  Step& step = call.steps[0];
  Fields request = v1_fields(actor, step);
  if (actor.random.chance(1, 8)) request[0].name = "raw_key";
  const bool is_stored = step.verb == Verb::kGet && actor.random.chance(1, 2);
  if (is_stored) request.emplace_back("stored_form", 1);
  const auto sent = send_v1(actor, call, *kByVerb.at(size_t(step.verb)), request);
  if (!sent) {
    if (step.lease != 0 && sent.error().text == "not_found")
      return fail(ErrorCode::kInvalid, Reason::kLeaseEnded, "the lease has ended");
    if (sent.error().text != (step.verb == Verb::kExtend ? "not_found" : "failed_precondition"))
      return fail(sent.error());
    if (step.verb == Verb::kGet && !is_stored) return fail(wrong_type_error({}));
    step.is_done = false;
    return {};
  }
  const Message& reply = *sent;
  if (step.verb == Verb::kGet) {
    step.before = v1_entry(actor, reply["entry"]);
    if (is_stored) step.before = of_stored_form(step.before);
  } else if (step.verb == Verb::kDelete) {
    step.is_done = reply["deleted"].number != 0;
  } else {
    step.is_done = true;
    step.revision = reply["revision"].number;
    step.version = reply["version"].number;
    if (step.verb == Verb::kAdd) step.result = std::to_string(reply["value"].number);
  }
  return {};
}

Fields v1_step(const Actor& actor, const Step& step) {
  if (step.verb == Verb::kPut) return {Message("put", v1_fields(actor, step))};
  return {Message(step.writes() ? "delete" : "get", actor.name(step))};
}

Fields v1_guard(const Round& round, const Condition& guard) {
  constexpr int64_t kGreater = 3;
  const Message key("key", round.name(guard.key));
  switch (guard.kind) {
    case If::kAbsent:
    case If::kExists: return {key, {"exists", guard.kind == If::kExists ? 1 : 0}};
    case If::kValue: return {key, {"value", guard.value}};
    case If::kRevision: return {key, {"revision", guard.number}};
    case If::kVersion: return {key, {"version", guard.number}};
    case If::kNewerVersion: return {key, {"version", guard.number}, {"relation", kGreater}};
    default: UNREACHABLE("no condition of kahuna.v1");
  }
}

Result<> v1_plan(Actor& actor, Call& call) {
  std::erase_if(call.guards, [](const Condition& guard) { return guard.kind == If::kLease; });
  Fields request;
  for (const Condition& guard : call.guards)
    request.emplace_back("conditions", v1_guard(actor.round, guard));
  for (const Step& step : call.steps) request.emplace_back("then", v1_step(actor, step));
  for (const Step& step : call.otherwise) request.emplace_back("otherwise", v1_step(actor, step));
  ASSIGN_OR_RETURN(const Message reply, send_v1(actor, call, kV1Run, request));
  call.guards_held = reply["succeeded"].number != 0;
  std::vector<Step>& steps = *call.guards_held ? call.steps : call.otherwise;
  const Fields results = reply.all("results");
  if (results.size() != steps.size()) return actor.reject("results are missing: " + describe(call));
  for (size_t i = 0; i < steps.size(); ++i) {
    if (steps[i].verb == Verb::kDelete) steps[i].is_done = results[i]["found"].number != 0;
    if (steps[i].writes()) continue;
    steps[i].before = v1_entry(actor, results[i]["entry"]);
    if (actor.issuer.state().workload.may_lack(kWrongTypeLevel))
      steps[i].before = of_stored_form(steps[i].before);
  }
  return {};
}

// A put may also keep its time to live, or have a lease.
bool is_commit_step(const Step& step) {
  return is_plan_step(step) || (step.verb == Verb::kPut && step.condition.kind == If::kAlways);
}

Result<> v1_transaction(Actor& actor, Call& call) {
  const size_t scanned = call.steps[0].writes() || actor.random.chance(1, 4) ? kBucketKeys : 0;
  prepend_scan(call, scanned);
  Fields commit;
  const auto read = [&](const Message& target) -> Result<Message> {
    Fields request{target};
    if (!commit.empty()) request.emplace_back("state", commit[0].text);
    Result<Message> reply = send_v1(actor, call, kV1Read, request);
    if (!reply) return not_committed();
    commit.emplace_back("states", (*reply)["state"].text);
    return reply;
  };
  if (call.writes() && actor.random.chance(1, 5)) {
    const Message target = scanned > 0 ? Message("range", Fields{{"bucket", actor.round.bucket(0)}})
                                       : Message("key", actor.name(call.steps[0]));
    RETURN_IF_ERROR(
        read({"take_locks", Fields{target, {"shared", int64_t(actor.random.below(2))}}}));
    commit.emplace_back("locks", 1);
  }
  if (scanned > 0) {
    ASSIGN_OR_RETURN(const Message page,
                     read({"range", Fields{{"bucket", actor.round.bucket(0)}}}));
    for (const Message& entry : page.all("entries"))
      actor.note_item(call, entry["key"].text, v1_entry(actor, entry));
  }
  for (Step& step : std::span(call.steps).subspan(scanned)) {
    if (step.writes()) {
      commit.emplace_back("writes", v1_step(actor, step));
      continue;
    }
    ASSIGN_OR_RETURN(const Message found, read({"keys", actor.name(step)}));
    step.before = v1_entry(actor, found["entries"]);
  }
  if (puts_all_reads(call) && actor.random.chance(1, 2)) commit.emplace_back("isolation", 1);
  if (!call.writes() && call.guards.empty() && actor.random.chance(1, 2))
    commit.emplace_back("read_only", 1);
  for (const Condition& fence : call.guards)
    commit.emplace_back("fences",
                        Fields{{"lock", actor.round.service_name()}, {"token", fence.number}});
  const auto committed = send_v1(actor, call, kV1Commit, commit);
  if (!call.guards.empty() && (committed || committed.error().text == "failed_precondition"))
    call.guards_held = committed.has_value();
  return committed || call.guards_held ? Result<>() : fail(committed.error());
}

Result<> v1_listing(Actor& actor, Call& call) {
  std::string token;
  do {
    const Fields request{
        {"prefix", actor.round.prefix()}, {"page_token", token}, {"stored_form", 1}};
    ASSIGN_OR_RETURN(const Message page, send_v1(actor, call, kV1List, request));
    for (const Message& entry : page.all("entries"))
      actor.note_item(call, entry["key"].text, of_stored_form(v1_entry(actor, entry)));
    token = page["next_page_token"].text;
  } while (!token.empty());
  return {};
}

}  // namespace

std::span<const Protocol> v1_protocols() {
  static constexpr std::array kAll{Protocol{"v1", 6, Shape::kOneStep, v1_request, is_key_request},
                                   Protocol{"v1 plan", 4, Shape::kPlan, v1_plan, is_plan_step},
                                   Protocol{"v1 transaction", 4, Shape::kReadsThenWrites,
                                            v1_transaction, is_commit_step, Reach::kDurable, true},
                                   Protocol{"v1 listing", 1, Shape::kListing, v1_listing}};
  return kAll;
}

}  // namespace kahuna::sim::records
