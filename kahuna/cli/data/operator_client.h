// A blocking client for the reports and settings of kahuna/node/operations.
#pragma once

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/json.h"

namespace kahuna::cli {

class OperatorClient {
 public:
  OperatorClient(World& world, const ConnectOptions& connect)
      : world_(world), client_(make_client(world, connect)) {}
  OperatorClient(World& world, std::shared_ptr<client::Client> client)
      : world_(world), client_(std::move(client)) {}

  struct Report {
    std::string text;
    Json json;
  };
  Result<Report> report(std::string_view name, const Object& parameters = {});
  // `command` is that of kahuna/node/handlers/clients_report.h.
  Result<Report> clients(std::string command, uint32_t rows);
  // Replaces the setting with `edit(value)`, and tries again if another writer was faster.
  Result<> edit(std::string_view setting,
                const std::function<Result<std::string>(const std::string&)>& edit);
  Result<std::string> read(std::string_view setting);
  void sleep(Duration time);

 private:
  Result<client::Reply> send(client::Request request);

  World& world_;
  const std::shared_ptr<client::Client> client_;
};

// A row's name as a table shows it, with its database, keyspace or kind.
std::string name_in_report(const Json& row);
// "--db" with the number of a Redis database. An empty text means 0.
Result<int> read_database(const std::string& text);

}  // namespace kahuna::cli
