// The service Sequences.
#include "kahuna/client/sequences.h"

#include <array>

#include "kahuna/gateway/v1/call.h"

namespace kahuna::gateway::v1 {
namespace {

Outcome no_sequence() {
  return refuse(Code::kNotFound, "there is no such sequence; Sequences/Create makes one");
}

Outcome create_sequence(Call& call) {
  const Input& in = call.in;
  const client::SequenceOptions options{.start = in.number_if("start").value_or(1),
                                        .increment = in.number_if("increment").value_or(1),
                                        .min = in.number_if("min"),
                                        .max = in.number_if("max"),
                                        .cycle = in.flag("cycle"),
                                        .gapless = in.flag("gapless")};
  ASSIGN_OR_RETURN(const bool is_new,
                   call.ask<bool>(client::create_sequence, in.bytes("name"), options));
  return is_new ? Outcome() : refuse(Code::kAlreadyExists, "the sequence exists already");
}

Outcome next_numbers(Call& call) {
  const Input& in = call.in;
  ASSIGN_OR_RETURN(const auto count, in.bounded("count", 1));
  auto taken = call.ask<std::optional<client::Numbers>>(client::next_numbers, in.bytes("name"),
                                                        uint64_t(count.value_or(1)),
                                                        in.bytes("idempotency_key"));
  if (!taken && taken.error().reason == Reason::kSequenceExhausted)
    return refuse(Code::kFailedPrecondition, "the sequence has too few numbers left",
                  Reason::kSequenceExhausted);
  ASSIGN_OR_RETURN(const auto numbers, std::move(taken));
  if (!numbers) return no_sequence();
  call.out.number("first", numbers->first).number("last", numbers->last);
  return {};
}

Outcome get_sequence(Call& call) {
  ASSIGN_OR_RETURN(const auto info, call.ask<std::optional<client::SequenceInfo>>(
                                        client::show_sequence, call.in.bytes("name")));
  if (!info) return no_sequence();
  call.out.number("next", info->next)
      .number("increment", info->increment)
      .number("min", info->min)
      .number("max", info->max)
      .flag("cycle", info->cycle)
      .flag("gapless", info->gapless)
      .flag("exhausted", info->exhausted);
  return {};
}

Outcome alter_sequence(Call& call) {
  const Input& in = call.in;
  const auto flag_if = [&](std::string_view name) {
    return in.has(name) ? std::optional(in.flag(name)) : std::nullopt;
  };
  const client::SequenceChange change{.increment = in.number_if("increment"),
                                      .min = in.number_if("min"),
                                      .max = in.number_if("max"),
                                      .next = in.number_if("next"),
                                      .cycle = flag_if("cycle"),
                                      .gapless = flag_if("gapless")};
  ASSIGN_OR_RETURN(const bool exists,
                   call.ask<bool>(client::alter_sequence, in.bytes("name"), change));
  return exists ? Outcome() : no_sequence();
}

Outcome delete_sequence(Call& call) {
  ASSIGN_OR_RETURN(const bool existed,
                   call.ask<bool>(client::delete_sequence, call.in.bytes("name")));
  call.out.flag("deleted", existed);
  return {};
}

Outcome list_sequences(Call& call) {
  ASSIGN_OR_RETURN(const auto page,
                   call.ask<client::SequenceNames>(client::list_sequences, call.in.bytes("prefix"),
                                                   call.in.bytes("page_token")));
  for (const std::string& name : page.names) call.out.text("names", name);
  call.out.text("next_page_token", page.next);
  return {};
}

}  // namespace

std::span<const Method> sequence_methods() {
  static constexpr std::array kMethods{
      Method{"Sequences/Create", create_sequence}, Method{"Sequences/Next", next_numbers},
      Method{"Sequences/Get", get_sequence},       Method{"Sequences/Alter", alter_sequence},
      Method{"Sequences/Delete", delete_sequence}, Method{"Sequences/List", list_sequences}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
