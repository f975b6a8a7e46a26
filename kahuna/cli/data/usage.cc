// `kahuna top` and `kahuna du`.
#include "kahuna/partition/state/usage.h"

#include <algorithm>

#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/names.h"
#include "kahuna/console/output.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/placement/survey.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

using Table = std::vector<std::vector<std::string>>;

std::string rate_text(const Json& rate) {
  const double value = std::strtod(rate.text.c_str(), nullptr);
  return fmt::format("{:.{}f}", value, value > 0 && value < 10 ? 1 : 0);
}

class Top final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("top",
                "show the busiest keys, prefixes and users, contended keys, and waits for locks",
                Scope::kCluster);
    syntax.optional("prefix", prefix_, "only keys and locks with this prefix", Takes::kBytes);
    syntax.option("--limit", limit_text_, "rows of each table, up to 100");
    syntax.option("--every", every_text_, "print it again after this time (2s), until you stop it");
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(limit_, read_bounded("--limit", limit_text_, 100));
    if (every_text_.empty()) return {};
    ASSIGN_OR_RETURN(every_, read_duration("--every", every_text_));
    return every_ >= Duration::millis(100)
               ? Result<>()
               : fail(ErrorCode::kInvalid, "--every must be 100ms or more");
  }

  int run(World& world, const ConnectOptions& connect) override {
    OperatorClient client(world, connect);
    for (;; client.sleep(every_)) {
      const auto report =
          client.report("top", Object().bytes("prefix", prefix_).number("limit", limit_));
      if (!report) return failed(report.error(), connect);
      console::write(connect.json ? report->text + "\n" : text_of(report->json));
      if (every_ == Duration()) return kSuccess;
      console::write(connect.json ? "" : "\n");
      console::flush();
    }
  }

 private:
  static std::string text_of(const Json& report) {
    std::string text =
        fmt::format("{} reads and {} writes a second, in a sample of the last 3 seconds\n",
                    rate_text(report["reads_per_second"]), rate_text(report["writes_per_second"]));
    if (const uint64_t silent = whole_number(report["silent_nodes"]); silent > 0)
      text += fmt::format("members that did not answer: {}\n", silent);
    for (const auto& [field, title] :
         {std::pair("keys", "KEY"), {"prefixes", "PREFIX"}, {"users", "USER"}}) {
      Table rows{{"READS/S", "WRITES/S", title}};
      for (const Json& row : report[field].items)
        rows.push_back({rate_text(row["reads_per_second"]), rate_text(row["writes_per_second"]),
                        name_in_report(row)});
      if (rows.size() > 1) text += "\n" + table(rows);
    }
    Table contended{{"CONFLICTS/S", "WAITS/S", "CONTENDED KEY"}};
    for (const Json& row : report["contended_keys"].items)
      contended.push_back({rate_text(row["conflicts_per_second"]),
                           rate_text(row["waits_per_second"]), name_in_report(row)});
    if (contended.size() > 1) text += "\n" + table(contended);
    Table waits{{"WAIT", "STATE", "WAITER", "LOCK"}};
    for (const Json& row : report["lock_waits"].items) {
      const std::string name = name_in_report(row);
      waits.push_back(
          {short_duration(Duration::millis(static_cast<int64_t>(whole_number(row["waited_ms"])))),
           row["state"].text, console::listed(row["owner"].text),
           name.substr(0, name.rfind(" (lock)"))});
    }
    return waits.size() > 1 ? text + "\n" + table(waits) : text;
  }

  std::string prefix_, limit_text_ = "10", every_text_;
  int64_t limit_ = 0;
  Duration every_;
};

class DiskUsage final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("du", "show keys, bytes and history by prefix, Redis database and keyspace",
                Scope::kCluster);
    syntax.optional("prefix", prefix_,
                    "group the keys below this prefix, up to their next / or :", Takes::kBytes);
    syntax.option("--db", database_text_, "the keys of this Redis database");
    syntax.option("--keyspace", keyspace_,
                  "the keys of this keyspace of etcd's clients, without their history");
    syntax.option("--limit", limit_text_, "rows at most, the largest first; 0: all");
  }
  Result<> check() override {
    if (!keyspace_.empty() && !database_text_.empty())
      return fail(ErrorCode::kInvalid, "name --db or --keyspace, and not both");
    if (keyspace_.empty() && prefix_.starts_with(partition::kReservedPrefix))
      return fail(ErrorCode::kInvalid, "keys that begin with __kahuna: are reserved");
    if (!keyspace_.empty()) RETURN_IF_ERROR(check_keyspace_name("--keyspace", keyspace_));
    ASSIGN_OR_RETURN(database_, read_database(database_text_));
    ASSIGN_OR_RETURN(limit_, read_bounded("--limit", limit_text_, INT32_MAX));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    auto rows = keyspace_.empty() ? read_rows(world, connect) : read_keyspace(world, connect);
    if (!rows && rows.error().code == ErrorCode::kNotFound)
      return report_error(rows.error(), connect.json), kNegative;
    if (!rows) return failed(rows.error(), connect);
    std::ranges::stable_sort(*rows, std::greater(),
                             [](const Row& row) { return row.bytes + row.history_bytes; });
    Row total{"total", "total"};
    Row rest{"other_prefixes", "(the rest)"};
    Table lines{{"BYTES", "KEYS", "HISTORY", "NAME"}};
    std::vector<std::string> json;
    const auto print = [&](const Row& row) {
      lines.push_back({placement::bytes_text(row.bytes), std::to_string(row.keys),
                       row.kind == "keyspace" || !keyspace_.empty()
                           ? "-"
                           : placement::bytes_text(row.history_bytes),
                       row.shown});
      if (row.kind != "total")
        json.push_back(Object(row.name)
                           .text("kind", row.kind)
                           .number("keys", row.keys)
                           .number("bytes", row.bytes)
                           .number("history_bytes", row.history_bytes)
                           .take());
    };
    for (const Row& row : *rows) {
      total.add(row);
      row.kind != rest.kind && (limit_ == 0 || std::ssize(json) < limit_) ? print(row)
                                                                          : rest.add(row);
    }
    if (rest.keys + rest.bytes + rest.history_bytes > 0) print(rest);
    print(total);
    if (connect.json)
      print_json(Object()
                     .number("keys", total.keys)
                     .number("bytes", total.bytes)
                     .number("history_bytes", total.history_bytes)
                     .list("rows", std::move(json)));
    else
      console::write(table(lines));
    return kSuccess;
  }

 private:
  struct Row {
    std::string kind, shown;
    Object name = {};
    uint64_t keys = 0, bytes = 0, history_bytes = 0;

    void add(const Row& other) {
      const bool are_keys =
          other.kind != "locks" && other.kind != "sequences" && other.kind != "leases";
      keys += are_keys ? other.keys : 0;
      bytes += other.bytes;
      history_bytes += other.history_bytes;
    }
  };

  static Row row_of(const std::string& kind, const std::string& name) {
    if (kind == "prefix")
      return {kind, console::listed(name), Object().text_or_bytes("name", name)};
    if (kind == "keys") return {kind, "(keys without a further / or :)"};
    if (name.empty()) return {kind, "(" + kind + ")"};
    return {kind, "(" + kind + " " + console::listed(name) + ")", Object().text("name", name)};
  }

  Result<std::vector<Row>> read_rows(World& world, const ConnectOptions& connect) const {
    ASSIGN_OR_RETURN(
        const auto report,
        OperatorClient(world, connect)
            .report("du", Object().bytes("prefix", prefix_).number("database", database_)));
    std::vector<Row> rows;
    for (const Json& each : report.json["rows"].items) {
      const std::string& kind = each["kind"].text;
      const bool is_of_database = kind == "prefix" || kind == "keys" || kind == "other_prefixes";
      if (kind == "key" || (!database_text_.empty() && !is_of_database)) continue;
      Row& row = rows.emplace_back(row_of(
          kind, text::from_base64(each["name_base64"].text).value_or("") + each["name"].text));
      row.keys = whole_number(each["keys"]);
      row.bytes = whole_number(each["bytes"]);
      row.history_bytes = whole_number(each["history_bytes"]);
    }
    return rows;
  }

  Result<std::vector<Row>> read_keyspace(World& world, const ConnectOptions& connect) const {
    std::map<std::string, Row> groups;
    RETURN_IF_ERROR(KeyspaceClient(world, connect)
                        .read(keyspace_, prefix_, 0, [&](const keyspace::Reply& page) {
                          for (const keyspace::Pair& pair : page.step.pairs) {
                            const std::string group = pair.key.substr(
                                0, partition::group_bytes(pair.key, prefix_.size()));
                            Row& row = groups[group];
                            if (row.keys == 0)
                              row = row_of(group.empty() ? "keys" : "prefix", group);
                            ++row.keys;
                            row.bytes += pair.key.size() + pair.value.size();
                          }
                          return Result<>();
                        }));
    std::vector<Row> rows;
    rows.reserve(groups.size());
    for (auto& [name, row] : groups) rows.push_back(std::move(row));
    return rows;
  }

  std::string prefix_, database_text_, keyspace_, limit_text_ = "30";
  int database_ = 0;
  int64_t limit_ = 0;
};

}  // namespace

std::shared_ptr<Verb> top_verb() {
  return std::make_shared<Top>();
}
std::shared_ptr<Verb> du_verb() {
  return std::make_shared<DiskUsage>();
}

int list_leases(World& world, const ConnectOptions& connect) {
  OperatorClient client(world, connect);
  Table rows{{"LEASE", "LEFT", "GRANTED", "KEYS"}};
  std::vector<std::string> json;
  for (bool has_more = true; has_more;) {
    const auto page =
        client.report("leases", Object().text("after", json.empty() ? "" : rows.back()[0]));
    if (!page) return failed(page.error(), connect);
    for (const Json& each : page->json["leases"].items) {
      const auto time = [&each](const char* field) {
        return long_duration(Duration::millis(static_cast<int64_t>(whole_number(each[field]))));
      };
      rows.push_back({each["lease"].text, time("left_ms"), time("ttl_ms"), each["keys"].text});
      Object out;
      out.text("lease", each["lease"].text);
      for (const char* field : {"ttl_ms", "left_ms", "keys"})
        out.number(field, whole_number(each[field]));
      json.push_back(out.take());
    }
    has_more = page->json["more"].is_true();
  }
  connect.json ? print_json(Object().list("leases", std::move(json))) : console::write(table(rows));
  return kSuccess;
}

}  // namespace kahuna::cli
