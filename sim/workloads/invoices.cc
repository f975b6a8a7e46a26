// Scripts and transactions number invoices from a gapless sequence, and some of them fail. The stored invoices of
// a series must be exactly 1 to N in every snapshot, and each must belong to one script.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <sstream>

#include "kahuna/client/scripts.h"
#include "kahuna/client/sequences.h"
#include "kahuna/client/transactions.h"
#include "kahuna/partition/format/position.h"
#include "runtime/fiber.h"
#include "runtime/levels.h"
#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kInvoicesPerSeries = 40;  // of each client host, so that an audit stays short

// Each takes @count numbers, and returns the last one. The first two may share a commit.
constexpr std::array<std::string_view, 3> kInvoiceScripts{
    R"(let n = 0
for i in 1..to_int(@count) do let n = next @series set (@series + '/' + to_string(n)) @id end
if @declines = '1' then throw 'declined' end
return n)",
    R"(let n = 0
for i in 1..to_int(@count) do
  let n = next @series
  set (@series + '/' + to_string(n)) @id nx
  if not set then throw 'repeated' end
end
add @total to_int(@count)
if @declines = '1' then throw 'declined' end
return n)",
    R"(begin
let n = 0
for i in 1..to_int(@count) do let n = next (@series) set (@series + '/' + to_string(n)) @id end
if @declines = '1' then throw 'declined' end
let last = n
commit end)"};
// It throws the next number, the number of invoices, and the highest one.
constexpr std::string_view kInvoiceAudit = R"(let n = next @series
let names = get keys by bucket @series
let highest = 0
for name in names do let highest = max(highest, to_int(split(name, '/')[1])) end
throw 'audit ' + join([n, count(names), highest], ' '))";

// kWrite takes `argument` numbers, and Reply::value is the last one; it is not done if it throws.
// kRead is an audit, and Reply::value is N; it is not done if the invoices are not 1 to N.
class InvoicesGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string series = fmt::format("invoices{}", arrival / kInvoicesPerSeries);
    if (draws.chance(1, 8)) return audit(series, arrival, {});
    // Bursts make scripts share commits.
    for (uint64_t left = draws.chance(1, 4) ? draws.between(2, 5) : 1; left > 0; --left) {
      Operation op = operation(series, arrival, Function::kWrite);
      op.argument = draws.chance(1, 4) ? 2 : 1;
      const bool declines = draws.chance(1, 5) && commits_numbers();
      const OperationNumber number = issuer_.begin(op);
      if (created_.contains(series) && draws.chance(1, 4)) {
        transact(series, number, op.argument, declines);
        continue;
      }
      client::Script script{.text = std::string(kInvoiceScripts.at(draws.below(5) / 2)),
                            .parameters = {{"@series", series},
                                           {"@total", series + "-total"},
                                           {"@id", std::to_string(number)},
                                           {"@count", std::to_string(op.argument)},
                                           {"@declines", declines ? "1" : "0"}}};
      run(series, number, std::move(script), {});
    }
  }

  void read(std::string_view series, Issuer::Done done) override {
    audit(std::string(series), kNoArrival, std::move(done));
  }

  void release_client() override { fibers_.cancel_all(); }

 private:
  void transact(const std::string& series, OperationNumber number, int64_t count, bool declines) {
    const bool locks = issuer_.draws().chance(1, 4);
    fibers_.spawn("invoice", [=, this](Suspend s) {
      int64_t last = 0;
      const auto body = [&](Suspend its, client::Transaction& txn) -> Result<> {
        for (int64_t i = 0; i < count; ++i) {
          ASSIGN_OR_RETURN(last, txn.next(its, series));
          txn.put(fmt::format("{}/{}", series, last), std::to_string(number));
        }
        RETURN_IF_ERROR(txn.add(its, series + "-total", count));
        return declines ? fail(ErrorCode::kInvalid, "declined") : Result<>();
      };
      const auto ended = client::run(s, issuer_.host(), issuer_.client(), {.locks = locks}, body);
      if (ended) return issuer_.end(number, {.done = true, .value = last});
      if (ended.error().text == "declined") return issuer_.end(number, Reply());
      issuer_.fail(number, ended.error());
    });
  }

  bool commits_numbers() const { return !issuer_.state().workload.may_lack(kTakenNumbersLevel); }

  void audit(const std::string& series, uint64_t arrival, Issuer::Done done) {
    Operation op = operation(series, arrival, Function::kRead);
    op.argument = commits_numbers() ? 1 : 0;  // 0: the series may have gaps
    run(series, issuer_.begin(op),
        {.text = std::string(kInvoiceAudit), .parameters = {{"@series", series}}}, std::move(done));
  }

  void run(const std::string& series, OperationNumber number, client::Script script,
           Issuer::Done done) {
    if (!created_.contains(series))
      return client::create_sequence(
          issuer_.client(), series, {.gapless = true},
          [=, this, done = std::move(done)](const Result<bool>& created) mutable {
            if (!created) return issuer_.fail(number, created.error(), done);
            created_.insert(series);
            run(series, number, std::move(script), std::move(done));
          });
    client::run_script(issuer_.host(), issuer_.client(), std::move(script),
                       [this, number, done = std::move(done)](
                           const Result<client::ScriptOutcome>& outcome) mutable {
                         if (!outcome) return issuer_.fail(number, outcome.error(), done);
                         if (const auto reply = reply_to(*outcome))
                           return issuer_.end(number, *reply, done);
                         issuer_.fail(number, {ErrorCode::kTimeout, outcome->reason}, done);
                       });
  }

  // None: the cluster has ended the script.
  static std::optional<Reply> reply_to(const client::ScriptOutcome& outcome) {
    std::istringstream words(outcome.ok() ? outcome.items.at(0).value.value_or("")
                                          : outcome.reason);
    std::string word;
    int64_t next = 0, count = 0, highest = 0;
    if (outcome.ok() && words >> next) return Reply{.done = true, .value = next};
    words >> word >> next >> count >> highest;
    if (word == "declined") return Reply();
    if (word == "repeated") return Reply{.done = true};  // the number 0 is an anomaly
    if (word != "audit") return std::nullopt;
    return Reply{.done = next == count + 1 && highest == count, .value = count};
  }

  std::set<std::string> created_;
  Fibers fibers_{*issuer_.host().clock,
                 *issuer_.host().scheduler};  // the last member, since its fibers use the others
};

// The invoices that a reply proves to exist.
int64_t invoices_by(const Operation& op) {
  return op.is_ok() && op.reply.done ? op.reply.value : 0;
}

std::optional<Anomaly> check_audit(const Operation& audit, const Operations& operations) {
  if (!audit.reply.done) return Anomaly{"the invoices are not 1 to N", &audit};
  int64_t most = 0;
  for (const Operation* op : operations) {
    if (op->is_ok() && op->completed < audit.invoked && invoices_by(*op) > audit.reply.value)
      return Anomaly{"an invoice is missing", &audit, op};
    if (op->writes && op->invoked < audit.completed && (op->is_doubtful() || invoices_by(*op) > 0))
      most += op->argument;
  }
  if (audit.reply.value > most) return Anomaly{"no script has made some invoices", &audit};
  return std::nullopt;
}

std::optional<Anomaly> check_series(const Operations& operations) {
  std::map<int64_t, const Operation*> by_number;
  for (const Operation* op : operations) {
    if (!op->is_ok()) continue;
    if (!op->writes && op->argument == 1)
      if (auto anomaly = check_audit(*op, operations)) return anomaly;
    if (!op->writes || !op->reply.done) continue;
    if (op->reply.value < op->argument) return Anomaly{"its number has an invoice already", op};
    if (const auto [other, is_new] = by_number.emplace(op->reply.value, op); !is_new)
      return Anomaly{"two invoices have one number", op, other->second};
  }
  const Operation* latest = nullptr;  // the last to begin, among those with lower numbers
  for (const auto& [number, op] : by_number) {
    if (latest && op->completed < latest->invoked)
      return Anomaly{"a later invoice has a lower number", op, latest};
    if (!latest || op->invoked > latest->invoked) latest = op;
  }
  return std::nullopt;
}

Judgement check_invoices(const History& history, const Family* family) {
  return check_each_key(history, family, "invoice", "series", check_series);
}

}  // namespace

const Family* invoices_family() {
  static const FamilyOf<InvoicesGenerator> family(
      {.name = "invoices",
       .functions = {{"invoice", Function::kWrite, true}, {"audit-invoices", Function::kRead}},
       .key_prefix = partition::kSequencePrefix},
      {{0, 80}, {10, 15}, {60, 5}}, check_invoices);
  return &family;
}

}  // namespace kahuna::sim
