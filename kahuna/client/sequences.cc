#include "kahuna/client/sequences.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "kahuna/client/keys.h"
#include "kahuna/client/request.h"
#include "kahuna/partition/format/position.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/sequences_generated.h"

namespace kahuna::client {
namespace {

// kahuna/partition/state/kinds.cc
constexpr uint8_t kCreate = uint8_t(wire::RequestKind::SequenceCreate),
                  kAlter = uint8_t(wire::RequestKind::SequenceAlter),
                  kNext = uint8_t(wire::RequestKind::SequenceNext),
                  kSequenceDelete = uint8_t(wire::RequestKind::SequenceDelete),
                  kSequenceGet = uint8_t(wire::RequestKind::SequenceGet);
constexpr uint32_t kNamesAtOnce = 1'000;

std::string sequence_key(std::string_view name) {
  return std::string(partition::kSequencePrefix) + std::string(name);
}

void write(Client& client, uint8_t kind, std::string_view name, std::string body,
           Callback<void(Result<bool>)> done) {
  client.ask({.kind = kind, .writes = true, .key = sequence_key(name), .body = std::move(body)},
             [done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply) return done(fail(std::move(reply.error())));
               done(reply->done);
             });
}

}  // namespace

void create_sequence(Client& client, std::string_view name, SequenceOptions options,
                     Callback<void(Result<bool>)> done) {
  constexpr int64_t kLeast = std::numeric_limits<int64_t>::min();
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  const bool rises = options.increment > 0;
  const int64_t min = options.min.value_or(rises ? options.start : kLeast);
  const int64_t max = options.max.value_or(rises ? kMost : options.start);
  write(client, kCreate, name, make_body([&](auto& builder) {
          return sequences::CreateSequence(builder, options.increment, min, max, options.cycle,
                                           options.gapless, options.start);
        }),
        std::move(done));
}

void next_numbers(Client& client, std::string_view name, uint64_t count,
                  std::string_view idempotency,
                  Callback<void(Result<std::optional<Numbers>>)> done) {
  Request request{.kind = kNext, .writes = true, .key = sequence_key(name)};
  request.body = make_body([&](auto& builder) {
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> idempotency_bytes;
    if (!idempotency.empty())
      idempotency_bytes = builder.CreateVector(reinterpret_cast<const uint8_t*>(idempotency.data()),
                                               idempotency.size());
    return sequences::CreateNext(builder, count, idempotency_bytes);
  });
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    if (!reply->done) return done(std::nullopt);
    const auto values = Body<sequences::Values>::read(reply->body);
    if (!values) return done(strange());
    done(Numbers{(*values)->first(), (*values)->last(), (*values)->count()});
  });
}

void show_sequence(Client& client, std::string_view name,
                   Callback<void(Result<std::optional<SequenceInfo>>)> done) {
  client.ask({.kind = kSequenceGet, .key = sequence_key(name)},
             [name = std::string(name), done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply) return done(fail(std::move(reply.error())));
               if (!reply->done) return done(std::nullopt);
               const auto body = Body<sequences::Sequence>::read(reply->value);
               if (!body) return done(strange());
               const sequences::Sequence& of = **body;
               done(SequenceInfo{.name = std::move(name),
                                 .increment = of.increment(),
                                 .min = of.min(),
                                 .max = of.max(),
                                 .cycle = of.cycle(),
                                 .gapless = of.gapless(),
                                 .next = of.has_block() ? of.block_next() : of.next(),
                                 .exhausted = of.exhausted() && !of.has_block()});
             });
}

void alter_sequence(Client& client, std::string_view name, SequenceChange change,
                    Callback<void(Result<bool>)> done) {
  write(client, kAlter, name, make_body([&](auto& builder) {
          return sequences::CreateAlter(builder, change.increment, change.min, change.max,
                                        change.cycle, change.gapless, change.next);
        }),
        std::move(done));
}

void delete_sequence(Client& client, std::string_view name, Callback<void(Result<bool>)> done) {
  write(client, kSequenceDelete, name, {}, std::move(done));
}

void list_sequences(Client& client, std::string_view prefix, std::string_view from,
                    Callback<void(Result<SequenceNames>)> done) {
  ListOptions how{.from = from.empty() ? std::string() : sequence_key(from), .limit = kNamesAtOnce};
  list(client, sequence_key(prefix), std::move(how),
       [done = std::move(done)](Result<Listing> found) mutable {
         if (!found) return done(fail(std::move(found.error())));
         SequenceNames names;
         for (const Listed& item : found->items)
           names.names.push_back(item.key.substr(partition::kSequencePrefix.size()));
         if (!found->next.empty())
           names.next = found->next.substr(partition::kSequencePrefix.size());
         done(std::move(names));
       });
}

}  // namespace kahuna::client
