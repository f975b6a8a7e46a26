#include "sim/workloads/family.h"

#include "sim/workloads/lists.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

Operation Generator::operation(std::string_view key, uint64_t arrival, Function function) {
  Operation op = family_->operation(function);
  op.arrival = arrival;
  op.key = issuer_.state().history.name(key);
  return op;
}

void Generator::read(std::string_view key, Issuer::Done done) {
  const OperationNumber number = issuer_.begin(operation(key, kNoArrival, Function::kRead));
  const auto to_reply = [](const client::ExistsReply& found) {
    return Reply{.done = found.exists};
  };
  issuer_.client().exists(key, std::nullopt, record(number, to_reply, std::move(done)));
}

Reply reply_of(const client::WriteReply& from) {
  Reply reply = unstamped_reply_of(from);
  if (from.stamp.value() != 0) reply.stamp = from.stamp.value();
  return reply;
}

Reply unstamped_reply_of(const client::WriteReply& from) {
  return {.done = from.done,
          .revision = from.revision.value(),
          .replayed = from.replayed,
          .version = version_of(from.version)};
}

Reply read_reply_of(const std::optional<client::Found>& found) {
  if (!found) return {};
  return {.done = true,
          .revision = found->value.revision.value(),
          .value = value_of(found->value.value),
          .version = version_of(found->value.version)};
}

void read_list(Issuer& issuer, client::Client& client, OperationNumber number, std::string_view key,
               Issuer::Done done) {
  client.get(key, std::nullopt,
             [&issuer, number, name = issuer.state().history.name(key),
              done = std::move(done)](Result<std::optional<client::Value>> found) mutable {
               if (!found) return issuer.fail(number, found.error(), done);
               const std::vector<ValueId> list = list_of(*found ? (*found)->value : "");
               issuer.state().history.set_steps(number,
                                                {{.key = name, .seen = list, .answered = true}});
               issuer.end_transaction(number, done);
             });
}

}  // namespace kahuna::sim
