// Locks and sequences.
#include <array>
#include <utility>

#include "kahuna/gateway/rest/call.h"

namespace kahuna::gateway::rest {
namespace {

using compat::LockReply;
using compat::LockType;
using compat::Operations;
using compat::SequenceReply;

compat::Lock lock_in(const text::Reader& in) {
  Named resource = named(in, "resource");
  return {.resource = std::move(resource.name),
          .owner = in.bytes("owner").value_or(""),
          .expires_ms = in.integer("expiresMs"),
          .ephemeral = resource.ephemeral};
}
template <LockReply (Operations::*kOperation)(Suspend, const compat::Lock&)>
Reply change(Call& call) {
  const compat::Lock lock = lock_in(call.in);
  if (call.is_wrong()) return {};
  const LockReply reply = (call.operations.*kOperation)(call.s, lock);
  return {.body = text::Object()
                      .text("servedFrom", "")
                      .number("type", reply.type)
                      .number("fencingToken", reply.token)
                      .json()};
}
Reply get_info(Call& call) {
  const compat::Lock lock = lock_in(call.in);
  if (call.is_wrong()) return {};
  const LockReply reply = call.operations.get_lock(call.s, lock);
  const bool is_held = reply.type == LockType::kGot;
  return {.body = text::Object()
                      .text("servedFrom", "")
                      .number("type", reply.type)
                      .bytes("owner", is_held ? std::optional(reply.owner) : std::nullopt)
                      .moment("expires", reply.expires)
                      .number("fencingToken", reply.token)
                      .json()};
}

// --- sequences ---

Reply encode_reply(const SequenceReply& reply, const std::string& name) {
  text::Object out;
  out.text("servedFrom", "").number("type", reply.type);
  if (reply.sequence) {
    const compat::Sequence& its = *reply.sequence;
    text::Object sequence;
    sequence.text("name", its.name)
        .number("currentValue", its.current)
        .number("initialValue", its.initial)
        .number("increment", its.increment);
    its.max ? sequence.number("maxValue", *its.max) : sequence.null("maxValue");
    sequence.number("revision", its.revision)
        .number("durability", 1)
        .moment("createdAt", its.created)
        .moment("updatedAt", its.updated);
    out.raw("sequence", sequence.json());
  } else {
    out.null("sequence");
  }
  text::Object allocation;
  reply.count > 0 ? allocation.text("name", name) : allocation.null("name");
  allocation.number("start", reply.start)
      .number("end", reply.end)
      .number("count", reply.count)
      .number("revision", reply.count > 0 ? reply.revision : 0);
  return {.body =
              out.raw("allocation", allocation.json()).number("revision", reply.revision).json()};
}

// All sequences are persistent: one of another durability has no name.
std::string sequence_in(const text::Reader& in) {
  const Named sequence = named(in, "name");
  return sequence.ephemeral ? std::string() : sequence.name;
}
std::string without_blanks(const std::string& name) {
  const size_t begin = name.find_first_not_of(' ');
  return begin == std::string::npos ? std::string()
                                    : name.substr(begin, name.find_last_not_of(' ') - begin + 1);
}

Reply create(Call& call) {
  compat::Sequence sequence{.name = sequence_in(call.in),
                            .initial = call.in.long_integer("initialValue"),
                            .increment = call.in.long_integer("increment", 1)};
  if (call.in.has("maxValue")) sequence.max = call.in.long_integer("maxValue");
  if (call.is_wrong()) return {};
  return encode_reply(call.operations.create_sequence(call.s, sequence), sequence.name);
}
Reply update(Call& call) {
  const text::Reader& in = call.in;
  const auto number = [&](std::string_view field) {
    return in.has(field) ? std::optional(in.long_integer(field)) : std::nullopt;
  };
  const compat::SequenceChange change{.name = sequence_in(in),
                                      .current = number("currentValue"),
                                      .initial = number("initialValue"),
                                      .increment = number("increment"),
                                      .max = number("maxValue"),
                                      .block_size = number("blockSize"),
                                      .removes_max = in.truth("removeMaxValue"),
                                      .removes_block_size = in.truth("removeBlockSize")};
  if (call.is_wrong()) return {};
  return encode_reply(call.operations.change_sequence(call.s, change), change.name);
}
template <SequenceReply (Operations::*kOperation)(Suspend, const std::string&)>
Reply about(Call& call) {
  const std::string name = sequence_in(call.in);
  if (call.is_wrong()) return {};
  return encode_reply((call.operations.*kOperation)(call.s, name), name);
}
Reply take(Call& call, int32_t count) {
  const std::string name = sequence_in(call.in), idempotency = call.in.text("idempotencyKey");
  if (call.is_wrong()) return {};
  return encode_reply(call.operations.take(call.s, name, count, idempotency), without_blanks(name));
}
Reply next(Call& call) {
  return take(call, 1);
}
Reply reserve(Call& call) {
  return take(call, call.in.integer("count"));
}

constexpr std::array<Route, 10> kLockRoutes{
    {{"POST", "/v1/locks/try-lock", change<&Operations::lock>},
     {"POST", "/v1/locks/try-extend", change<&Operations::extend_lock>, /*is_urgent=*/true},
     {"POST", "/v1/locks/try-unlock", change<&Operations::unlock>, /*is_urgent=*/true},
     {"POST", "/v1/locks/get-info", get_info},
     {"POST", "/v1/sequences/create", create},
     {"POST", "/v1/sequences/update", update},
     {"POST", "/v1/sequences/get", about<&Operations::get_sequence>},
     {"POST", "/v1/sequences/delete", about<&Operations::delete_sequence>},
     {"POST", "/v1/sequences/next", next},
     {"POST", "/v1/sequences/reserve", reserve}}};

}  // namespace

std::span<const Route> lock_routes() {
  return kLockRoutes;
}

}  // namespace kahuna::gateway::rest
