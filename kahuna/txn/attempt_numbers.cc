// The counters and sequences of an Attempt.
#include <charconv>

#include "kahuna/partition/format/sequence.h"
#include "kahuna/txn/attempt_state.h"
#include "schemas/kinds_generated.h"

namespace kahuna::txn {
namespace {

std::string key_of_sequence(std::string_view name) {
  return std::string(partition::kSequencePrefix).append(name);
}

std::unexpected<Error> no_sequence(std::string_view key) {
  return fail(ErrorCode::kNotFound, "there is no sequence '" +
                                        std::string(key.substr(partition::kSequencePrefix.size())) +
                                        "'; create it first");
}

Result<int64_t> sum_with(std::string_view text, int64_t amount) {
  int64_t number = 0;
  (void)std::from_chars(text.data(), text.data() + text.size(), number);
  if (std::to_string(number) != text)
    return fail(ErrorCode::kInvalid, "the value is not an integer of 64 bits in decimal");
  if (__builtin_add_overflow(number, amount, &number))
    return fail(ErrorCode::kInvalid, "the sum would not fit into 64 bits");
  return number;
}

}  // namespace

void Attempt::add(std::string_view key, int64_t amount, Callback<void(Result<int64_t>)> done) {
  get(key, [state = state_, name = std::string(key), amount,
            done = std::move(done)](Result<std::optional<Value>> found) mutable {
    if (!found) return done(fail(std::move(found.error())));
    // Another add of the key may have ended during the read.
    std::optional<std::string> text = found->transform([](const Value& its) { return its.value; });
    if (const auto own = state->writes.last().find(name); own != state->writes.last().end())
      text = own->second.value;
    Result<int64_t> sum = sum_with(text.value_or("0"), amount);
    if (sum) state->writes.add_keeping_expiry(name, std::to_string(*sum));
    done(std::move(sum));
  });
}

void Attempt::peek_number(std::string_view sequence, uint64_t earlier,
                          Callback<void(Result<Number>)> done) {
  state_->peek_number(key_of_sequence(sequence), [earlier] { return earlier; }, std::move(done));
}

void Attempt::next(std::string_view sequence, Callback<void(Result<int64_t>)> done) {
  const std::string key = key_of_sequence(sequence);
  state_->peek_number(
      key, [state = state_.get(), key] { return state->writes.taken(key); },
      [state = state_, key, done = std::move(done)](Result<Number> number) mutable {
        if (!number) return done(fail(std::move(number.error())));
        if (number->needs_commit) state->writes.add_taken(key, 1);
        done(number->value);
      });
}

void Attempt::State::peek_number(const std::string& key, std::function<uint64_t()> earlier,
                                 Callback<void(Result<Number>)> done) {
  if (options.read_only) return done(read_only_error("take a number"));
  // A claim shows that an earlier attempt has found the sequence gapless.
  if (earlier() > 0 || claims.holds({partition::position_of(key), {}}))
    return read_number(key, std::move(earlier), std::move(done));
  sender.ask({.kind = uint8_t(wire::RequestKind::SequenceNext),
              .writes = true,
              .key = key,
              .body = partition::write_next({.count = 1, .unless_gapless = true}),
              .timeout = options.timeout},
             [self = shared_from_this(), key, earlier = std::move(earlier),
              done = std::move(done)](Result<Reply> reply) mutable {
               // Whatever became of the number, the transaction has changed nothing.
               if (!reply && did_it_happen(reply.error().code) == Happened::kUnknown)
                 reply.error().code = ErrorCode::kUnavailable;
               if (!reply) return done(fail(std::move(reply.error())));
               if (!reply->done && reply->body == partition::kGaplessBody)
                 return self->read_number(key, std::move(earlier), std::move(done));
               if (!reply->done) return done(no_sequence(key));
               const auto values = partition::read_values(reply->body);
               values ? done(Number{values->first}) : done(strange());
             });
}

void Attempt::State::read_number(const std::string& key, std::function<uint64_t()> earlier,
                                 Callback<void(Result<Number>)> done) {
  look(key, [key, earlier = std::move(earlier),
             done = std::move(done)](Result<Seen> record) mutable {
    if (!record) return done(fail(std::move(record.error())));
    if (!record->exists) return done(no_sequence(key));
    Result<int64_t> number =
        partition::next_number(key, partition::after_taking(record->value.value, earlier()));
    number ? done(Number{*number, /*needs_commit=*/true}) : done(fail(std::move(number.error())));
  });
}

Result<int64_t> Attempt::add(Suspend s, std::string_view key, int64_t amount) {
  return await<Result<int64_t>>(s, [&](auto done) { add(key, amount, std::move(done)); });
}

Result<int64_t> Attempt::next(Suspend s, std::string_view sequence) {
  return await<Result<int64_t>>(s, [&](auto done) { next(sequence, std::move(done)); });
}

}  // namespace kahuna::txn
