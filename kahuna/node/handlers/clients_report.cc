#include "kahuna/node/handlers/clients_report.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "kahuna/node/admission/connections.h"
#include "kahuna/node/admission/sparse_poll.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"

namespace kahuna::node {
namespace {

// The rates of a listing are those of this time, which follows the request.
constexpr Duration kSampleTime = Duration::seconds(1), kPartTimeout = Duration::seconds(3);
constexpr uint32_t kUsualRows = 20, kReportRowsMax = 10'000;
// The value of a request that a node sends on. Without one, the request concerns the cluster.
constexpr std::string_view kThisNode = "node", kThisLoop = "loop";

// The first rows of a report, and the number of all.
class ReportRows {
 public:
  explicit ReportRows(size_t limit) : limit_(limit) {}

  void add(uint64_t rank, std::string json) {
    rows_.emplace_back(rank, std::move(json));
    ++total_;
  }
  void add(const Response& part) {
    const auto in = text::Reader::parse(part.body);
    if (!part.ok() || !in) {
      ++silent_;
      return;
    }
    total_ += in->natural("total");
    silent_ += in->natural("silent");
    for (const text::Reader& row : in->objects("rows").value_or(std::vector<text::Reader>()))
      rows_.emplace_back(row.natural("rank"), row.text("json"));
  }

  // For add() on another node or loop.
  std::string encode_part() {
    std::vector<std::string> rows;
    for (const auto& [rank, json] : first_rows())
      rows.push_back(text::Object().number("rank", rank).text("json", json).take());
    text::Object out;
    out.number("total", total_).number("silent", silent_);
    return out.list("rows", std::move(rows)).take();
  }
  std::string encode_report(std::string_view field) {
    std::vector<std::string> rows;
    for (const auto& [rank, json] : first_rows()) rows.push_back(json);
    text::Object out;
    out.list(field, std::move(rows));
    return out.number("total", total_).number("silent_nodes", silent_).take();
  }

 private:
  using Row = std::pair<uint64_t, std::string>;
  const std::vector<Row>& first_rows() {
    std::ranges::sort(rows_, std::greater());
    rows_.resize(std::min(rows_.size(), limit_));
    return rows_;
  }

  const size_t limit_;
  std::vector<Row> rows_;
  uint64_t total_ = 0, silent_ = 0;
};

text::Object identity_of(const Service& service, const Flow& flow) {
  text::Object out;
  out.text("address", flow.address).text("node", service.options().name);
  return out.text("protocol", flow.protocol).text("user", flow.user).text("name", flow.name);
}

using TotalsById = std::map<uint64_t, ClientConnection::Totals>;

void add_connections(ReportRows& rows, Service& service, const TotalsById& before, Time since,
                     Time now) {
  const double seconds = static_cast<double>((now - since).nanos()) / 1e9;
  for (const auto& [id, open] : service.connections().all()) {
    const Flow& flow = open.flow();
    const auto earlier = before.contains(id) ? before.at(id) : ClientConnection::Totals();
    const auto rate = [&](uint64_t ClientConnection::Totals::* total) {
      return static_cast<double>(flow.totals.*total - earlier.*total) / seconds;
    };
    const double work_us = rate(&ClientConnection::Totals::work_us);
    // Memory orders the idle connections.
    const uint64_t rank = (static_cast<uint64_t>(work_us) << 24U) +
                          std::min<uint64_t>(open.account->bytes() >> 10U, (1U << 24U) - 1);
    rows.add(rank, identity_of(service, flow)
                       .fixed("work_ms_per_second", work_us / 1000, 1)
                       .fixed("requests_per_second", rate(&ClientConnection::Totals::requests), 1)
                       .fixed("bytes_per_second", rate(&ClientConnection::Totals::bytes), 0)
                       .number("requests", flow.totals.requests)
                       .number("open_requests", flow.open)
                       .number("memory_bytes", open.account->bytes())
                       .number("age_ms", (now - open.since).millis())
                       .take());
  }
}

void add_slow_requests(ReportRows& rows, Service& service) {
  for (const SlowRequest& slow : service.meter().slow_log().latest()) {
    const auto ended_us = static_cast<uint64_t>(slow.ended.nanos() / 1000);
    text::Object out;
    out.number("at_ms", ended_us / 1000).number("took_ms", slow.took.millis());
    out.text("waited_for", slow.waited_for).text("operation", slow.operation);
    out.text_or_bytes("key", slow.key).text("outcome", slow.outcome);
    out.text("address", slow.address).text("node", service.options().name);
    out.text("protocol", slow.protocol).text("user", slow.user).text("name", slow.client_name);
    rows.add(ended_us, out.take());
  }
}

// With an id it lists only that transaction, and ends it.
void add_transactions(ReportRows& rows, Service& service, std::string_view id) {
  const OpenTransactions& transactions = service.connections().transactions();
  for (const OpenTransaction& open : transactions.list()) {
    const uint64_t bytes = std::byteswap(open.id);
    const std::string its_id = text::to_hex({reinterpret_cast<const char*>(&bytes), sizeof bytes});
    if (!id.empty() && its_id != id) continue;
    const auto [database, key] = partition::split_database(open.key);
    text::Object out;
    out.text("id", its_id).text("kind", open.kind).number("age_ms", open.age.millis());
    out.number("locks", open.locks).number("waiters", open.waiters).text_or_bytes("name", key);
    if (database != 0) out.number("database", database);
    out.text("node", service.options().name).text("user", open.user);
    rows.add(static_cast<uint64_t>(std::max<int64_t>(open.age.micros(), 0)), out.take());
    if (!id.empty()) transactions.end(open.id);
  }
}

bool has_address(const Flow& flow, std::string_view wanted) {
  const Result<Address> address = parse_address(flow.address);
  return flow.address == wanted || (address && address->host == wanted);
}

// Spares the connection of the request itself.
void close_connections(ReportRows& rows, Service& service, bool by_user, std::string_view wanted,
                       const MemoryAccount* own) {
  for (auto& [id, open] : service.connections().all()) {
    if (open.account.get() == own) continue;
    if (by_user ? open.flow().user != wanted : !has_address(open.flow(), wanted)) continue;
    rows.add(0, identity_of(service, open.flow()).take());
    open.close();
  }
}

// One request, while it collects the rows of this loop and the parts of others.
class ClientsCollection : public std::enable_shared_from_this<ClientsCollection> {
 public:
  ClientsCollection(Host& host, Service& service, Call call)
      : host_(host),
        service_(service),
        call_(std::move(call)),
        rows_(call_.request.limit == 0 ? kUsualRows
                                       : std::min(call_.request.limit, kReportRowsMax)) {}

  void start(const Lifetime& lifetime) {
    const std::string& command = call_.request.argument();
    const size_t space = std::min(command.find(' '), command.size());
    verb_ = command.substr(0, space);
    const std::string object = command.substr(std::min(space + 1, command.size()));
    const bool closes = (verb_ == "close" || verb_ == "close-user") && !object.empty();
    const bool is_of_transactions =
        command == "transactions" || (verb_ == "end" && !object.empty());
    if (!closes && !is_of_transactions && command != "list" && command != "slow")
      return call_.done({.error = {ErrorCode::kInvalid, "this server has no such command"}});
    if (scope().empty()) ask_members();
    // All loops share the slow log.
    if (scope() != kThisLoop && command != "slow") ask_loops();
    if (command == "list") return sample(lifetime);
    if (closes)
      close_connections(rows_, service_, verb_ == "close-user", object, call_.responder->account());
    if (is_of_transactions) add_transactions(rows_, service_, object);
    if (command == "slow") add_slow_requests(rows_, service_);
    count_down();
  }

 private:
  const std::string& scope() const { return call_.request.command.value; }

  Request part(std::string_view scope) const {
    return {.command = {.kind = kClientsRequest,
                        .key = call_.request.argument(),
                        .value = std::string(scope)},
            .limit = call_.request.limit,
            .timeout = kPartTimeout,
            .own = true};
  }
  Respond collect() {
    ++left_;
    return [self = shared_from_this()](const Response& response) {
      self->rows_.add(response);
      self->count_down();
    };
  }
  void ask_members() {
    for (const NodeId member : service_.view().members()) {
      if (member == service_.view().self()) continue;
      Request request = part(kThisNode);
      request.forwarded = true;
      service_.send_via(member, std::move(request), collect());
    }
  }
  void ask_loops() {
    for (size_t loop = 0; host_.loops && loop < host_.loops->count(); ++loop)
      if (loop != service_.view().loop()) service_.send_to_loop(loop, part(kThisLoop), collect());
  }

  void sample(const Lifetime& lifetime) {
    TotalsById before;
    for (const auto& [id, open] : service_.connections().all()) before[id] = open.flow().totals;
    const Time since = host_.clock->now();
    host_.clock->call_at(since + kSampleTime, lifetime.guard([self = shared_from_this(), since,
                                                              before = std::move(before)] {
      add_connections(self->rows_, self->service_, before, since, self->host_.clock->now());
      self->count_down();
    }));
  }

  void count_down() {
    if (--left_ > 0) return;
    const char* field = verb_ == "list" ? "clients" : "closed";
    if (verb_ == "slow") field = "slow_requests";
    if (verb_ == "transactions") field = "transactions";
    if (verb_ == "end") field = "ended";
    call_.done({.answer = Answer::kDone,
                .body = scope().empty() ? rows_.encode_report(field) : rows_.encode_part()});
  }

  Host& host_;
  Service& service_;
  Call call_;
  ReportRows rows_;
  std::string verb_;
  size_t left_ = 1;
};

}  // namespace

void serve_clients(Host& host, Service& service) {
  const auto serve = [&host, &service, lifetime = std::make_shared<Lifetime>()](Call&& call) {
    if (call.request.argument() == kSparsePollCommand)
      return call.done(answer_sparse_poll(*host.clock, service));
    std::make_shared<ClientsCollection>(host, service, std::move(call))->start(*lifetime);
  };
  service.handlers().add(kClientsRequest, {.name = "clients",
                                           .permission = partition::Permission::kAdmin,
                                           .runs_on = Place::kAnyNode,
                                           .on_every_loop = true,
                                           .is_long_poll = true,
                                           .serve = serve});
}

}  // namespace kahuna::node
