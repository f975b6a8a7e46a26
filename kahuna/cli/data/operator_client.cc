#include "kahuna/cli/data/operator_client.h"

#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/console/names.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/text/encoding.h"
#include "schemas/kinds_generated.h"

namespace kahuna::cli {

Result<client::Reply> OperatorClient::send(client::Request request) {
  return ask<client::Reply>(world_, *client_, [&](client::Client& target, auto done) {
    target.ask(std::move(request), done);
  });
}

Result<OperatorClient::Report> OperatorClient::report(std::string_view name,
                                                      const Object& parameters) {
  constexpr Duration kWalk = Duration::seconds(280);
  const bool walks = name == "du" || name == "leases" || name == "quotas";
  ASSIGN_OR_RETURN(client::Reply reply,
                   send({.kind = static_cast<uint8_t>(wire::RequestKind::Reports),
                         .key = std::string(name),
                         .body = parameters.json(),
                         .waits = walks ? kWalk : Duration()}));
  ASSIGN_OR_RETURN(Json json, parse_json(reply.body));
  return Report{std::move(reply.body), std::move(json)};
}

Result<OperatorClient::Report> OperatorClient::clients(std::string command, uint32_t rows) {
  constexpr Duration kCollection = Duration::seconds(4);
  ASSIGN_OR_RETURN(client::Reply reply,
                   send({.kind = static_cast<uint8_t>(wire::RequestKind::Clients),
                         .key = std::move(command),
                         .limit = rows,
                         .waits = kCollection}));
  ASSIGN_OR_RETURN(Json json, parse_json(reply.body));
  return Report{std::move(reply.body), std::move(json)};
}

Result<std::string> OperatorClient::read(std::string_view setting) {
  std::string value;
  RETURN_IF_ERROR(edit(setting, [&value](const std::string& its) { return value = its; }));
  return value;
}

Result<> OperatorClient::edit(std::string_view setting,
                              const std::function<Result<std::string>(const std::string&)>& edit) {
  constexpr int kAttemptsMax = 100;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    client::Request request{.kind = static_cast<uint8_t>(wire::RequestKind::Setting),
                            .key = std::string(setting)};
    ASSIGN_OR_RETURN(const client::Reply found, send(request));
    ASSIGN_OR_RETURN(request.body, edit(found.body));
    if (request.body == found.body) return {};
    request.writes = true;
    request.conditions.if_revision = found.revision;
    ASSIGN_OR_RETURN(const client::Reply written, send(std::move(request)));
    if (written.done) return {};
  }
  return fail(ErrorCode::kOverloaded, "other commands change the same setting all the time");
}

void OperatorClient::sleep(Duration time) {
  catch_up(world_);
  run_for(world_, time);
}

std::string name_in_report(const Json& row) {
  const std::string name =
      text::from_base64(row["name_base64"].text).value_or("") + row["name"].text;
  std::string place =
      row["kind"].text == "lock" || row["kind"].text == "sequence" ? row["kind"].text : "";
  if (!row["database"].text.empty()) place = "database " + row["database"].text;
  if (!row["keyspace"].text.empty()) place = "keyspace " + console::listed(row["keyspace"].text);
  if (name.empty()) return "(" + (place.empty() ? "database 0" : place) + ")";
  return console::listed(name) + (place.empty() ? "" : " (" + place + ")");
}

Result<int> read_database(const std::string& text) {
  ASSIGN_OR_RETURN(const int64_t number, read_bounded("--db", text, partition::kDatabases - 1));
  return static_cast<int>(number);
}

}  // namespace kahuna::cli
