#include "sim/frontends/http/operations.h"

#include <fmt/core.h>

namespace kahuna::sim::http {

std::vector<Result<Message>> Arrival::call_many(const Method& many, const Method& single,
                                                const std::vector<Fields>& items) {
  Fields request;
  for (const Fields& item : items) request.emplace_back("Items", item);
  const Time began = caller.issuer().state().now();
  const Result<Message> reply = call(many, request);
  const Fields found = reply ? reply->all("Items") : Fields();
  std::vector<Result<Message>> replies;
  for (const Message& item : found) replies.push_back(caller.check_type(single, item, began));
  // One item may refuse the whole request.
  if (replies.size() == 1 && !replies[0]) replies.resize(items.size(), Result<Message>(replies[0]));
  if (replies.size() == items.size()) return replies;
  if (reply)
    caller.report_violation(
        fmt::format("{} answers {} of {} items", many.route, found.size(), items.size()));
  replies.assign(items.size(), fail(reply ? Error(ErrorCode::kUnknown, "") : reply.error()));
  return replies;
}

OperationNumber Arrival::begin(const Family* family, Function function, const std::string& key,
                               Operation operation) {
  operation.family = family;
  operation.function = function;
  operation.writes |= function == Function::kWrite || function == Function::kDelete;
  operation.arrival = number;
  operation.key = caller.history().name(key);
  return caller.issuer().begin(operation);
}

void Arrival::end(OperationNumber operation, const Result<Reply>& reply) {
  Issuer& issuer = caller.issuer();
  reply ? issuer.end(operation, *reply) : issuer.give_up(operation, reply.error());
}

Fields swap_request(const std::string& key, std::string value, const Message& found) {
  Fields request = write_request(key, std::move(value));
  request.emplace_back("Flags", found.type() == kGot ? kIfRevision : kIfAbsent);
  request.emplace_back("CompareRevision", found["Revision"].number);
  return request;
}

Fields script_request(std::string_view text,
                      const std::vector<std::pair<std::string, std::string>>& parameters) {
  Fields request{{"Script", std::string(text)}};
  for (const auto& [name, value] : parameters)
    request.emplace_back("Parameters", Fields{{"Key", name}, {"Value", value}});
  return request;
}

}  // namespace kahuna::sim::http
