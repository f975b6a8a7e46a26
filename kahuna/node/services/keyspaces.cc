#include "kahuna/node/services/keyspaces.h"

namespace kahuna::node {

Keyspaces::Keyspaces(Host& host, Service& service)
    : clock_(*host.clock),
      service_(service),
      router_(host, service),
      random_(host.random("keyspaces")),
      ids_(random_.next()) {}

void Keyspaces::ask(std::string_view name, keyspace::Ask ask, Done done, Duration patience,
                    std::shared_ptr<MemoryCharge> charge) {
  if (ask.what == keyspace::Ask::What::kGrant && ask.leases.size() == 1 && ask.leases[0] == 0)
    ask.leases[0] = int64_t(random_.next() >> 1 | uint64_t{1} << 62);
  if (const auto refusal = keyspace::check(ask); refusal != keyspace::Refusal::kNone)
    return done(keyspace::Reply{refusal});
  ask_page(std::make_unique<Asked>(std::string(keyspace::kNamePrefix).append(name),
                                   keyspace::Pages(std::move(ask)), std::move(done), patience,
                                   std::move(charge)));
}

void Keyspaces::ask_page(std::unique_ptr<Asked> asked) {
  const keyspace::Ask& ask = asked->pages.ask();
  const uint8_t kind = keyspace::kind_of(ask);
  Request request{.command = {.kind = partition::CommandKind(kind),
                              .key = asked->key,
                              .body = keyspace::encode(ask)}};
  if (kind == keyspace::kWriteKind) request.command.operation = ids_.next(service_.watermark());
  const Time deadline = clock_.now() + asked->patience;
  std::shared_ptr<MemoryCharge> charge = asked->charge;
  auto on_response = [this, asked = std::move(asked)](Response&& response) mutable {
    on_page(std::move(asked), response);
  };
  router_.send(std::move(request), deadline, std::move(on_response), std::move(charge));
}

void Keyspaces::on_page(std::unique_ptr<Asked> asked, Response& response) {
  // The network may have doubled the request, so its first copy may have been executed.
  if (response.error.code == ErrorCode::kTooOld) response.error.code = ErrorCode::kUnknown;
  if (!response.ok() && asked->pages.has_written()) response.error.code = ErrorCode::kUnknown;
  if (!response.ok()) return asked->done(fail(std::move(response.error)));
  auto page = keyspace::decode_reply(response.body);
  auto whole = page ? asked->pages.add(std::move(*page)) : std::nullopt;
  if (!page || (whole && whole->refusal == keyspace::Refusal::kReplyLost))
    return asked->done(fail(ErrorCode::kUnknown, "the keyspace's reply was lost"));
  if (whole) return asked->done(*std::move(whole));
  // In a later turn, since a node without peers would otherwise read all pages in this one.
  clock_.call_at(clock_.now(), lifetime_.guard([this, asked = std::move(asked)]() mutable {
    ask_page(std::move(asked));
  }));
}

}  // namespace kahuna::node
