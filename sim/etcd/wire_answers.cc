#include "kahuna/text/encoding.h"
#include "sim/etcd/reply_fields.h"
#include "sim/etcd/wire.h"

namespace kahuna::sim::etcd {
namespace {

std::string bytes_in(const Json& text) {
  return text::from_base64(text.text).value_or("(not base64)");
}

Pair pair_in(const Json& kv) {
  return {bytes_in(field(kv, "key")),       bytes_in(field(kv, "value")),
          number_in(kv, "create_revision"), number_in(kv, "mod_revision"),
          number_in(kv, "version"),         number_in(kv, "lease")};
}

// A transaction's reply has no revision here, since a nested one has none on the wire.
StepReply step_in(const Json& json, bool is_txn) {
  StepReply reply{.revision = is_txn ? 0 : revision_in(json),
                  .count = number_in(json, "count") + number_in(json, "deleted"),
                  .more = field(json, "more").flag,
                  .succeeded = field(json, "succeeded").flag};
  for (const char* name : {"kvs", "prev_kvs"})
    for (const Json& kv : field(json, name).list) reply.pairs.push_back(pair_in(kv));
  for (const char* name : {"kv", "prev_kv"})
    if (const Json* kv = json.find(name)) reply.pairs.push_back(pair_in(*kv));
  for (const Json& response : field(json, "responses").list)
    for (const auto& [name, inner] : response.fields)
      reply.replies.push_back(step_in(inner, name == "response_txn"));
  return reply;
}

Answer error_in(const Json& json, std::string_view body) {
  constexpr int64_t kUnavailable = 14;
  constexpr std::pair<std::string_view, Refusal> kCertain[] = {
      {"etcdserver: key not found", Refusal::kKeyNotFound},
      {"etcdserver: requested lease not found", Refusal::kLeaseNotFound},
      {"etcdserver: mvcc: required revision has been compacted", Refusal::kCompacted},
      {"etcdserver: mvcc: required revision is a future revision", Refusal::kFutureRevision},
      {"etcdserver: mvcc: database space exceeded", Refusal::kNone},
      {"etcdserver: leader changed", Refusal::kNone},
      {"etcdserver: no leader", Refusal::kNone},
      {"etcdserver: too many requests", Refusal::kNone},
      {"election: no leader", Refusal::kNone},
      {"election: not leader", Refusal::kKeyNotFound},
      {"mutex: session is expired", Refusal::kNone}};
  const std::string& message = field(json, "message").text;
  for (const auto& [text, refusal] : kCertain)
    if (message == text)
      return {refusal == Refusal::kNone ? Outcome::kFailed : Outcome::kRefused, refusal, message};
  return {.outcome =
              field(json, "code").number == kUnavailable ? Outcome::kUnknown : Outcome::kMalformed,
          .error = std::string(body)};
}

}  // namespace

Answer answer_in(std::string_view body, const Request& request) {
  const Json whole = json_in(body);
  const Json& json = request.rpc == Rpc::kKeepAlive ? field(whole, "result") : whole;
  if (!json.find("header"))
    return error_in(whole.find("code") ? whole : field(whole, "error"), body);
  Answer answer{.outcome = Outcome::kOk,
                .revision = revision_in(json),
                .step = step_in(json, request.step.what == Step::What::kTxn),
                .lease = number_in(json, "ID"),
                .seconds = number_in(json, request.rpc == Rpc::kTimeToLive ? "grantedTTL" : "TTL")};
  for (const Json& key : field(json, "keys").list) answer.step.pairs.push_back({bytes_in(key)});
  for (const Json& lease : field(json, "leases").list)
    answer.leases.push_back(number_in(lease, "ID"));
  answer.hash = field(json, "hash").number + number_in(json, "hash");
  if (request.rpc != Rpc::kLock && request.rpc != Rpc::kCampaign) return answer;
  const Json& own = request.rpc == Rpc::kLock ? json : field(json, "leader");
  answer.step.pairs = {{.key = bytes_in(field(own, "key")), .created = number_in(own, "rev")}};
  const bool is_own = answer.step.pairs[0].key == contender(request.name, request.lease);
  return is_own ? answer : error_in(json, body);
}

std::optional<Notice> notice_in(std::string_view line) {
  const Json whole = json_in(line);
  const Json& json = field(whole, "result");
  if (const int64_t compacted = number_in(json, "compact_revision"))
    return Notice{Notice::What::kCompacted, compacted};
  if (!json.find("header") || field(json, "canceled").flag) return std::nullopt;
  Notice notice{field(json, "created").flag ? Notice::What::kCreated : Notice::What::kProgress,
                revision_in(json)};
  if (const Json* leader = json.find("kv")) notice.events.emplace_back(pair_in(*leader));
  for (const Json& each : field(json, "events").list) {
    notice.what = Notice::What::kEvents;
    Event& event = notice.events.emplace_back(pair_in(field(each, "kv")));
    if (const Json* previous = each.find("prev_kv")) event.previous = pair_in(*previous);
    if ((field(each, "type").text == "DELETE") != (event.pair.version == 0))
      event.pair.value = "(an event of the wrong type)";
  }
  return notice;
}

}  // namespace kahuna::sim::etcd
