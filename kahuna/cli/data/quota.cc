// `kahuna quota`.
#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/placement/survey.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

class QuotaVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("quota",
                "limit the bytes and the history of a prefix, a Redis database or a keyspace",
                Scope::kCluster);
    syntax.optional("action", what_, "list | set SIZE | remove; default: list");
    syntax.optional("size", size_text_, "set: such as 512MiB or 10GB", Takes::kText);
    syntax.option("--prefix", prefix_, "the keys with this prefix; in database 0 without --db",
                  Takes::kKey);
    syntax.option("--db", database_, "this Redis database");
    syntax.option("--keyspace", keyspace_, "this keyspace of etcd's clients, with its history");
    syntax.option(
        "--evict", policy_,
        "set: make room by allkeys-lru, volatile-lru or volatile-ttl; noeviction: refuse writes");
    syntax.option("--retention", retention_,
                  "set: keep replaced and deleted values so long, such as 30s; default: as the "
                  "servers do");
    syntax.option("--revisions", revisions_,
                  "set: keep so many values of each key beyond that; default: as the servers do");
  }
  Result<> check() override {
    RETURN_IF_ERROR(one_of("the argument after 'quota'", what_, {"list", "set", "remove"}));
    const int scopes = (prefix_.empty() && database_.empty() ? 0 : 1) + (keyspace_.empty() ? 0 : 1);
    if (what_ == "set" && !policy_.empty() && size_text_.empty() && !sets_history())
      return fail(ErrorCode::kInvalid,
                  "a cache needs a size: kahuna quota set SIZE SCOPE --evict POLICY");
    if (scopes != (what_ == "list" ? 0 : 1) ||
        (size_text_.empty() && !sets_history()) == (what_ == "set"))
      return fail(
          ErrorCode::kInvalid,
          "usage: kahuna quota list | set SIZE SCOPE | remove SCOPE, where SCOPE is "
          "--prefix P, --db N, "
          "both, or --keyspace NAME. With --retention or --revisions, SIZE may be left out");
    if (prefix_.starts_with(partition::kReservedPrefix) || prefix_.size() > kQuotaPrefixBytesMax)
      return fail(ErrorCode::kInvalid,
                  "--prefix has at most 1024 bytes, and does not begin with __kahuna:");
    if (!keyspace_.empty()) RETURN_IF_ERROR(check_keyspace_name("--keyspace", keyspace_));
    ASSIGN_OR_RETURN(const int database, read_database(database_));
    quota_ = {!keyspace_.empty(),
              keyspace_.empty() ? partition::database_key(database, prefix_) : keyspace_};
    if (!size_text_.empty()) {
      ASSIGN_OR_RETURN(quota_.bytes_max, text::read_size(size_text_));
    }
    RETURN_IF_ERROR(check_history());
    if (policy_.empty()) return {};
    if (what_ != "set" || !keyspace_.empty())
      return fail(ErrorCode::kInvalid, "--evict is for 'quota set' with --prefix or --db");
    const auto policy = node::policy_named(policy_);
    if (!policy) return fail(ErrorCode::kInvalid, "--evict takes one of " + node::policy_names());
    quota_.policy = *policy;
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    OperatorClient client(world, connect);
    const Result<> changed =
        what_ == "list"
            ? Result<>()
            : client.edit(policy_.empty() && !sets_history() ? node::kQuotasSetting
                                                             : node::kQuotasWithPoliciesSetting,
                          [this](const std::string& its) { return change(its); });
    if (!changed && changed.error().code == ErrorCode::kNotFound)
      return report_error(changed.error(), connect.json), kNegative;
    if (!changed) return failed(changed.error(), connect);
    const auto report = settled_report(client);
    if (!report) return failed(report.error(), connect);
    if (what_ == "set" && quota_.is_of_keyspace) warn_without_keyspace(world, connect);
    if (what_ == "set" && prefix_.ends_with('*'))
      console::write_error(
          "kahuna: a prefix is no pattern, so this quota concerns keys with a *\n");
    console::write(connect.json ? report->text + "\n" : table_of(report->json["quotas"]));
    return kSuccess;
  }

 private:
  static constexpr size_t kQuotaPrefixBytesMax = 1024;

  static bool evicts(const Json& quota) { return !quota["policy"].text.empty(); }

  static bool has_history(const Json& quota) { return !quota["history_bytes"].text.empty(); }
  static bool keeps_less(const Json& quota) {
    return whole_number(quota["retention_ms"]) + whole_number(quota["revisions"]) > 0;
  }

  static std::string table_of(const Json& quotas) {
    std::vector<std::vector<std::string>> rows{{"QUOTA", "USED", "KEYS", "POLICY", "EVICTED",
                                                "HISTORY", "RETENTION", "REVISIONS", "STATE",
                                                "NAME"}};
    for (const Json& each : quotas.items) {
      const auto bytes_max = whole_number(each["quota_bytes"]);
      const auto retention_ms = static_cast<int64_t>(whole_number(each["retention_ms"]));
      const char* unless_full = each["behind"].is_true() ? "behind" : "ok";
      rows.push_back(
          {bytes_max == 0 ? "none" : placement::bytes_text(bytes_max),
           placement::bytes_text(whole_number(each["bytes"])), each["keys"].text,
           evicts(each) ? each["policy"].text : "noeviction",
           evicts(each) ? each["evicted_keys"].text : "-",
           has_history(each) ? placement::bytes_text(whole_number(each["history_bytes"])) : "-",
           retention_ms > 0 ? short_duration(Duration::millis(retention_ms)) : "default",
           whole_number(each["revisions"]) > 0 ? each["revisions"].text : "default",
           each["full"].is_true() ? "full" : unless_full, name_in_report(each)});
    }
    if (!std::ranges::any_of(quotas.items, keeps_less))
      for (auto& row : rows) row.erase(row.begin() + 6, row.begin() + 8);
    if (!std::ranges::any_of(quotas.items, evicts))
      for (auto& row : rows) row.erase(row.begin() + 3, row.begin() + 5);
    return table(rows);
  }

  bool sets_history() const { return !retention_.empty() || !revisions_.empty(); }

  // The servers know the upper bounds.
  Result<> check_history() {
    if (!sets_history()) return {};
    if (!keyspace_.empty())
      return fail(
          ErrorCode::kInvalid,
          "--retention and --revisions are for --prefix and --db; a keyspace has the option "
          "--history of 'kahuna keyspace'");
    if (retention_ == "default") quota_.retention_ms = 0;
    if (revisions_ == "default") quota_.revisions = 0;
    if (!retention_.empty() && !quota_.retention_ms) {
      ASSIGN_OR_RETURN(const Duration retention, read_duration("--retention", retention_));
      quota_.retention_ms = retention.millis();
      if (quota_.retention_ms < node::kRetentionMsMin)
        return fail(ErrorCode::kInvalid, "--retention is 1s or more, or 'default'");
    }
    if (!revisions_.empty() && !quota_.revisions) {
      quota_.revisions = read_bounded("--revisions", revisions_, INT32_MAX).value_or(0);
      if (quota_.revisions == 0)
        return fail(ErrorCode::kInvalid,
                    "--revisions counts the present value, so it is 1 or more, up to the servers' "
                    "--revisions, or 'default'");
    }
    return {};
  }

  void warn_without_keyspace(World& world, const ConnectOptions& connect) const {
    const auto status =
        KeyspaceClient(world, connect).ask(keyspace_, {.what = keyspace::Request::What::kStatus});
    if (!status && status.error().code == ErrorCode::kNotFound)
      report_error({ErrorCode::kNotFound,
                    quota_.describe() + " does not exist; the quota applies once it is created"},
                   /*json=*/false);
  }

  Result<std::string> change(const std::string& stored) const {
    ASSIGN_OR_RETURN(node::Quotas quotas, node::decode_quotas(stored));
    const auto found = std::ranges::find_if(quotas.all, [this](const node::Quota& each) {
      return each.is_of_keyspace == quota_.is_of_keyspace && each.name == quota_.name;
    });
    if (found == quotas.all.end() && what_ == "remove")
      return fail(ErrorCode::kNotFound,
                  quota_.describe() + " has no quota; see 'kahuna quota list'");
    if (found == quotas.all.end()) {
      quotas.all.push_back(quota_);
    } else if (what_ == "remove") {
      quotas.all.erase(found);
    } else {
      if (!size_text_.empty()) found->bytes_max = quota_.bytes_max;
      if (quota_.retention_ms) found->retention_ms = quota_.retention_ms;
      if (quota_.revisions) found->revisions = quota_.revisions;
      if (!policy_.empty()) found->policy = quota_.policy;
      if (found->evicts()) found->is_full = false;
    }
    return encode(quotas);
  }

  // After a change, the command ends once the marks follow from the sizes.
  Result<OperatorClient::Report> settled_report(OperatorClient& client) const {
    constexpr Duration kSpread = Duration::millis(100);
    constexpr int kAttemptsMax = 30;
    if (what_ == "list") return client.report("quotas");
    for (int attempt = 1;; ++attempt) {
      client.sleep(kSpread);
      ASSIGN_OR_RETURN(OperatorClient::Report report, client.report("quotas"));
      const bool is_settled =
          std::ranges::all_of(report.json["quotas"].items, [](const Json& each) {
            return evicts(each) || whole_number(each["quota_bytes"]) == 0 ||
                   each["full"].is_true() ==
                       (whole_number(each["bytes"]) >= whole_number(each["quota_bytes"]));
          });
      if (is_settled || attempt == kAttemptsMax) return report;
    }
  }

  std::string what_ = "list", size_text_, prefix_, database_, keyspace_, policy_;
  std::string retention_, revisions_;
  node::Quota quota_;
};

}  // namespace

std::shared_ptr<Verb> quota_verb() {
  return std::make_shared<QuotaVerb>();
}

}  // namespace kahuna::cli
