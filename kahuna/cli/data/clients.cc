// `kahuna clients`.
#include <arpa/inet.h>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/names.h"
#include "kahuna/console/output.h"
#include "kahuna/placement/survey.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

bool is_numeric_host(const std::string& host) {
  in6_addr parsed{};
  return inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

std::string cell(const std::string& text) {
  return text.empty() ? "-" : console::listed(text);
}

std::string duration_cell(const Json& millis) {
  return short_duration(Duration::millis(static_cast<int64_t>(whole_number(millis))));
}

std::string connections_text(const Json& report) {
  std::vector<std::vector<std::string>> rows{{"WORK MS/S", "REQUESTS/S", "BYTES/S", "OPEN",
                                              "MEMORY", "AGE", "NODE", "PROTOCOL", "ADDRESS",
                                              "USER", "NAME"}};
  for (const Json& each : report["clients"].items)
    rows.push_back(
        {each["work_ms_per_second"].text, each["requests_per_second"].text,
         placement::bytes_text(whole_number(each["bytes_per_second"])), each["open_requests"].text,
         placement::bytes_text(whole_number(each["memory_bytes"])), duration_cell(each["age_ms"]),
         cell(each["node"].text), cell(each["protocol"].text), cell(each["address"].text),
         cell(each["user"].text), cell(each["name"].text)});
  const uint64_t hidden = whole_number(report["total"]) - (rows.size() - 1);
  return table(rows) +
         (hidden > 0 ? fmt::format("and {} more with less work; see --limit\n", hidden) : "");
}

std::string slow_requests_text(const Json& report) {
  if (report["slow_requests"].items.empty())
    return "no request took longer than the servers' --slow-request-ms\n";
  std::vector<std::vector<std::string>> rows{{"TIME", "TOOK", "WAITED FOR", "OUTCOME", "NODE",
                                              "PROTOCOL", "ADDRESS", "USER", "NAME", "OPERATION",
                                              "KEY"}};
  for (const Json& each : report["slow_requests"].items)
    rows.push_back(
        {wall_time_text(whole_number(each["at_ms"])), duration_cell(each["took_ms"]),
         cell(each["waited_for"].text), cell(each["outcome"].text), cell(each["node"].text),
         cell(each["protocol"].text), cell(each["address"].text), cell(each["user"].text),
         cell(each["name"].text), cell(each["operation"].text),
         cell(text::from_base64(each["key_base64"].text).value_or("") + each["key"].text)});
  return table(rows);
}

std::string transactions_text(const Json& report) {
  if (report["transactions"].items.empty())
    return "no session is open, and no transaction holds a lock\n";
  std::vector<std::vector<std::string>> rows{
      {"ID", "KIND", "AGE", "LOCKS", "WAITERS", "NODE", "USER", "FIRST KEY"}};
  for (const Json& each : report["transactions"].items) {
    const bool has_locks = whole_number(each["locks"]) > 0;
    rows.push_back({cell(each["id"].text), cell(each["kind"].text), duration_cell(each["age_ms"]),
                    has_locks ? each["locks"].text : "-", has_locks ? each["waiters"].text : "-",
                    cell(each["node"].text), cell(each["user"].text),
                    has_locks ? name_in_report(each) : "-"});
  }
  const uint64_t hidden = whole_number(report["total"]) - (rows.size() - 1);
  return table(rows) +
         (hidden > 0 ? fmt::format("and {} younger ones; see --limit\n", hidden) : "");
}

class ClientsVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("clients", "list and end connections and transactions, and show slow requests",
                Scope::kCluster);
    syntax.optional("action", action_,
                    "list | slow | close ADDRESS | transactions | end ID; default: list");
    syntax.optional("target", address_,
                    "close: IP:PORT, or IP for all its connections; end: the ID of a transaction",
                    Takes::kText);
    syntax.option("--of-user", user_, "close: all connections of this user");
    syntax.option("--limit", limit_, "rows at most").range = {.min = 1, .max = kRowsMax};
  }
  Result<> check() override {
    RETURN_IF_ERROR(one_of("the argument after 'clients'", action_,
                           {"list", "slow", "close", "transactions", "end"}));
    const int targets = (address_.empty() ? 0 : 1) + (user_.empty() ? 0 : 1);
    if (action_ == "end" && user_.empty() && targets == 1) return check_id();
    if (action_ != "end" && targets == (action_ == "close" ? 1 : 0)) return check_address();
    return fail(ErrorCode::kInvalid,
                "usage: kahuna clients list | slow | close ADDRESS | close --of-user NAME | "
                "transactions | end ID");
  }

  int run(World& world, const ConnectOptions& connect) override {
    std::string command = action_;
    if (action_ == "close") command = user_.empty() ? "close " + address_ : "close-user " + user_;
    if (action_ == "end") command = "end " + address_;
    const auto report =
        OperatorClient(world, connect).clients(command, static_cast<uint32_t>(limit_));
    if (!report) return failed(report.error(), connect);
    const Json& json = report->json;
    console::write(connect.json ? report->text + "\n" : text_of(json));
    const uint64_t silent = whole_number(json["silent_nodes"]);
    if (silent > 0)
      console::write_error(fmt::format(
          "kahuna: {} of the members did not answer, so their clients are missing; see 'kahuna "
          "status'\n",
          silent));
    if (action_ != "close" && action_ != "end") return kSuccess;
    if (silent > 0) return kUnknown;
    return whole_number(json["total"]) == 0 ? kNegative : kSuccess;
  }

 private:
  static constexpr uint64_t kRowsMax = 10'000;

  Result<> check_id() const {
    constexpr size_t kIdDigits = 16;
    if (address_.size() == kIdDigits &&
        address_.find_first_not_of("0123456789abcdef") == std::string::npos)
      return {};
    return fail(ErrorCode::kInvalid, "name an ID as 'kahuna clients transactions' prints it");
  }

  // A node knows its clients by numeric addresses alone.
  Result<> check_address() const {
    const Result<Address> whole = parse_address(address_);
    if (address_.empty() || is_numeric_host(address_) || (whole && is_numeric_host(whole->host)))
      return {};
    return fail(ErrorCode::kInvalid,
                "name an IP address, with or without its port, as 'kahuna clients' prints it; "
                "--of-user takes a user");
  }

  std::string text_of(const Json& report) const {
    if (action_ == "list") return connections_text(report);
    if (action_ == "slow") return slow_requests_text(report);
    if (action_ == "transactions") return transactions_text(report);
    const uint64_t closed = whole_number(report["total"]);
    if (action_ == "end")
      return closed > 0 ? "ended " + address_ + "\n"
                        : "no such transaction; see 'kahuna clients transactions'\n";
    if (closed == 0 && whole_number(report["silent_nodes"]) == 0)
      return "no such connection; see 'kahuna clients'\n";
    return fmt::format("closed {} connection{}\n", closed, closed == 1 ? "" : "s");
  }

  std::string action_ = "list", address_, user_;
  uint64_t limit_ = 20;
};

}  // namespace

std::shared_ptr<Verb> clients_verb() {
  return std::make_shared<ClientsVerb>();
}

}  // namespace kahuna::cli
