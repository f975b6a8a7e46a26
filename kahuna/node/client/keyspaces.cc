#include "kahuna/node/client/keyspaces.h"

namespace kahuna::node {
namespace {

bool may_fill_a_page(const keyspace::Request& operation) {
  constexpr int64_t kFewPairs = 16;
  const keyspace::Step& step = operation.step;
  return operation.what == keyspace::Request::What::kStep && !step.keys.end.empty() &&
         (step.selection.limit <= 0 || step.selection.limit > kFewPairs);
}

}  // namespace

Keyspaces::Keyspaces(Host& host, FrontendApi& service)
    : clock_(*host.clock),
      service_(service),
      router_(host, service),
      random_(host.random("keyspaces")),
      ids_(random_.next()) {}

void Keyspaces::send(std::string_view name, keyspace::Request operation, Done done,
                     Duration timeout, std::shared_ptr<MemoryCharge> charge, Options options) {
  if (operation.what == keyspace::Request::What::kGrant && operation.leases.size() == 1 &&
      operation.leases[0] == 0)
    operation.leases[0] = draw_id();
  if (const auto refusal = keyspace::check(operation); refusal != keyspace::Refusal::kNone)
    return done(keyspace::Reply{refusal});
  read_page(
      std::make_unique<Pending>(std::string(keyspace::kNamePrefix).append(name),
                                keyspace::Pages(std::move(operation), options.pairs_bytes_max),
                                std::move(done), timeout, std::move(charge), options));
}

void Keyspaces::read_page(std::unique_ptr<Pending> pending) {
  const keyspace::Request& operation = pending->pages.request();
  const uint8_t kind = keyspace::kind_of(operation);
  Request request{.command = {.kind = partition::CommandKind(kind),
                              .key = pending->key,
                              .body = keyspace::encode(operation)}};
  if (partition::properties_of(request.kind()).writes())
    request.command.operation = ids_.next(service_.view().watermark());
  request.reads_range = may_fill_a_page(operation);
  request.is_local = pending->options.is_local;
  request.is_release = pending->options.is_release;
  const Time deadline = clock_.now() + pending->timeout;
  std::shared_ptr<MemoryCharge> charge = pending->charge;
  auto on_response = [this, pending = std::move(pending)](Response&& response) mutable {
    on_page(std::move(pending), response);
  };
  router_.send(std::move(request), deadline, std::move(on_response), std::move(charge));
}

void Keyspaces::on_page(std::unique_ptr<Pending> pending, Response& response) {
  // The network may have duplicated the request, so its first copy may have been executed.
  if (response.error.code == ErrorCode::kTooOld) response.error.code = ErrorCode::kUnknown;
  if (!response.ok() && pending->pages.has_written()) response.error.code = ErrorCode::kUnknown;
  if (!response.ok()) return pending->done(fail(std::move(response.error)));
  auto page = keyspace::decode_reply(response.body);
  if (page && pending->options.is_one_page) return pending->done(*std::move(page));
  auto whole = page ? pending->pages.add(std::move(*page)) : std::nullopt;
  if (!page || (whole && whole->refusal == keyspace::Refusal::kReplyLost))
    return pending->done(fail(ErrorCode::kUnknown, "the keyspace's reply was lost"));
  if (whole) return pending->done(*std::move(whole));
  // In a later turn, since a node without peers would otherwise read all pages in this one.
  clock_.call_at(clock_.now(), lifetime_.guard([this, pending = std::move(pending)]() mutable {
    read_page(std::move(pending));
  }));
}

}  // namespace kahuna::node
