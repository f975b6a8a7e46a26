#include <fmt/core.h>

#include "kahuna/text/encoding.h"
#include "sim/etcd/wire.h"

namespace kahuna::sim::etcd {
namespace {

using Spelling = std::string (*)(std::string_view bytes);

constexpr std::string_view kTargets[] = {"KEY", "VERSION", "CREATE", "MOD", "VALUE", "LEASE"};

// A JSON object. It leaves out zeros and empty texts.
class Message {
 public:
  explicit Message(Spelling spelling) : spelling_(spelling) {}
  Message inner() const { return Message(spelling_); }
  std::string text() const { return "{" + fields_ + "}"; }

  Message& raw(std::string_view name, std::string_view json) {
    fields_.append(fields_.empty() ? "\"" : ",\"").append(name).append("\":").append(json);
    return *this;
  }
  Message& quoted(std::string_view name, std::string_view text) {
    return text.empty() ? *this : raw(name, fmt::format("\"{}\"", text));
  }
  Message& bytes(std::string_view name, std::string_view bytes) {
    return quoted(name, spelling_(bytes));
  }
  Message& number(std::string_view name, int64_t number) {
    return number == 0 ? *this : quoted(name, std::to_string(number));
  }
  Message& flag(std::string_view name, bool on) { return on ? raw(name, "true") : *this; }
  Message& keys(const Keys& keys) { return bytes("key", keys.key).bytes("range_end", keys.end); }

  Message& step(const Step& step) {
    if (step.what == Step::What::kTxn)
      return list("compare", step.compares)
          .list("success", step.then)
          .list("failure", step.otherwise);
    keys(step.keys);
    if (step.what == Step::What::kRange) return selection(step.selection);
    bytes("value", step.value).number("lease", step.lease).flag("prev_kv", step.wants_previous);
    return flag("ignore_value", step.keeps_value).flag("ignore_lease", step.keeps_lease);
  }

 private:
  Message& selection(const Selection& s) {
    number("revision", s.revision).number("limit", s.limit);
    if (s.order != Field::kKey || s.descending)
      quoted("sort_target", kTargets[size_t(s.order)])
          .quoted("sort_order", s.descending ? "DESCEND" : "ASCEND");
    number("min_mod_revision", s.modified_min).number("max_mod_revision", s.modified_max);
    number("min_create_revision", s.created_min).number("max_create_revision", s.created_max);
    return flag("keys_only", s.keys_only).flag("count_only", s.count_only);
  }
  Message& item(const Compare& compare) {
    constexpr std::string_view kRelations[] = {"EQUAL", "GREATER", "LESS", "NOT_EQUAL"};
    constexpr std::string_view kNames[] = {"",      "version", "create_revision", "mod_revision",
                                           "value", "lease"};
    keys(compare.keys).quoted("target", kTargets[size_t(compare.field)]);
    quoted("result", kRelations[size_t(compare.relation)]);
    const std::string_view name = kNames[size_t(compare.field)];
    return compare.field == Field::kValue ? bytes(name, compare.value)
                                          : number(name, compare.number);
  }
  Message& item(const Step& each) {
    constexpr std::string_view kNames[] = {"request_range", "request_put", "request_delete_range",
                                           "request_txn"};
    return raw(kNames[size_t(each.what)], inner().step(each).text());
  }
  template <class T>
  Message& list(std::string_view name, const std::vector<T>& items) {
    std::string json;
    for (const T& each : items) json += (json.empty() ? "" : ",") + inner().item(each).text();
    return raw(name, "[" + json + "]");
  }

  Spelling spelling_;
  std::string fields_;
};

std::string spell(const Request& request, Spelling spelling) {
  Message message(spelling);
  const auto key = [&] { return contender(request.name, request.lease); };
  switch (request.rpc) {
    case Rpc::kStep: return message.step(request.step).text();
    case Rpc::kSerializableRange:
      return message.step(request.step).flag("serializable", true).text();
    case Rpc::kHash:
    case Rpc::kCompact: return message.number("revision", request.revision).text();
    case Rpc::kLock:
    case Rpc::kCampaign:
    case Rpc::kLeader:
      return message.bytes("name", request.name).number("lease", request.lease).text();
    case Rpc::kUnlock: return message.bytes("key", key()).text();
    case Rpc::kProclaim:
    case Rpc::kResign:
      message.bytes("name", request.name).bytes("key", key());
      message.number("rev", request.revision).number("lease", request.lease);
      return message.inner()
          .raw("leader", message.text())
          .bytes("value", request.step.value)
          .text();
    default:
      message.number("ID", request.lease).number("TTL", request.seconds);
      return message.flag("keys", request.rpc == Rpc::kTimeToLive).text();
  }
}

std::string spell(const Watch& watch, Spelling spelling) {
  Message create(spelling);
  create.keys(watch.keys).number("start_revision", watch.start);
  create.flag("prev_kv", watch.wants_previous).flag("progress_notify", true);
  if (watch.omits_puts || watch.omits_deletions)
    create.raw("filters", watch.omits_puts ? R"(["NOPUT"])" : R"(["NODELETE"])");
  return create.inner().raw("create_request", create.text()).text() +
         (watch.requests_progress ? R"( {"progress_request":{}})" : "");
}

}  // namespace

std::string_view path_of(const Request& request) {
  constexpr std::string_view kOfSteps[] = {"kv/range", "kv/put", "kv/deleterange", "kv/txn"};
  constexpr std::string_view kOfRpcs[] = {"",
                                          "kv/compaction",
                                          "lease/grant",
                                          "lease/keepalive",
                                          "lease/revoke",
                                          "lease/timetolive",
                                          "lock/lock",
                                          "lock/unlock",
                                          "election/campaign",
                                          "election/resign",
                                          "election/leader",
                                          "election/proclaim",
                                          "kv/range",
                                          "maintenance/hashkv",
                                          "lease/leases"};
  if (request.is_streamed) return "kv/rangestream";
  return request.rpc == Rpc::kStep ? kOfSteps[size_t(request.step.what)]
                                   : kOfRpcs[size_t(request.rpc)];
}

std::string body_of(const Request& request) {
  return spell(request, text::to_base64);
}
std::string body_of(const Watch& watch) {
  return spell(watch, text::to_base64);
}
std::string readable_body_of(const Request& request) {
  return spell(request, text::printable);
}
std::string readable_body_of(const Watch& watch) {
  return spell(watch, text::printable);
}

}  // namespace kahuna::sim::etcd
