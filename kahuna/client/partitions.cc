#include "kahuna/client/partitions.h"

#include <charconv>

#include "schemas/kinds_generated.h"

namespace kahuna::client {
namespace {

constexpr uint8_t kPlaceKind = uint8_t(wire::RequestKind::Place),
                  kSurvey = uint8_t(wire::RequestKind::Survey);

void send_partition_command(Client& client, std::string command, Callback<void(Result<>)> done) {
  client.ask({.kind = kPlaceKind, .writes = true, .key = std::move(command)},
             [done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply) return done(fail(std::move(reply.error())));
               done({});
             });
}

void send_split(Client& client, std::string command, Callback<void(Result<PartitionId>)> done) {
  client.ask(
      {.kind = kPlaceKind, .writes = true, .key = std::move(command)},
      [done = std::move(done)](Result<Reply> reply) mutable {
        if (!reply) return done(fail(std::move(reply.error())));
        const std::string& text = reply->value;
        uint64_t child = 0;
        if (std::from_chars(text.data(), text.data() + text.size(), child).ec != std::errc())
          return done(fail(ErrorCode::kVersion, "the server's answer to a split is malformed"));
        done(PartitionId(child));
      });
}

void survey_from(Client& client, std::string cursor, Survey survey,
                 Callback<void(Result<Survey>)> done) {
  client.ask(
      {.kind = kSurvey, .cursor = std::move(cursor)},
      [&client, survey = std::move(survey), done = std::move(done)](Result<Reply> reply) mutable {
        if (!reply) return done(fail(std::move(reply.error())));
        auto next = placement::add_page(reply->body, survey);
        if (!next) return done(fail(std::move(next.error())));
        if (next->empty()) return done(std::move(survey));
        survey_from(client, *std::move(next), std::move(survey), std::move(done));
      });
}

}  // namespace

void list_partitions(Client& client, Callback<void(Result<Survey>)> done) {
  survey_from(client, {}, {}, std::move(done));
}

void split_at(Client& client, std::string_view key, Callback<void(Result<PartitionId>)> done) {
  send_split(client, "split " + std::string(key), std::move(done));
}

void halve_partition(Client& client, const Survey::Partition& partition,
                     Callback<void(Result<PartitionId>)> done) {
  send_split(
      client,
      "halve " + std::to_string(partition.id.value()) + " " + std::to_string(partition.generation),
      std::move(done));
}

void merge_partition(Client& client, PartitionId partition, Callback<void(Result<>)> done) {
  send_partition_command(client, "merge " + std::to_string(partition.value()), std::move(done));
}

void move_partition(Client& client, PartitionId partition, const std::vector<std::string>& nodes,
                    Callback<void(Result<>)> done) {
  std::string command = "move " + std::to_string(partition.value());
  for (size_t i = 0; i < nodes.size(); ++i) command += (i == 0 ? " " : ",") + nodes[i];
  send_partition_command(client, std::move(command), std::move(done));
}

void set_replicas(Client& client, uint32_t factor, Callback<void(Result<>)> done) {
  send_partition_command(client, "replicas " + std::to_string(factor), std::move(done));
}

void set_replicas(Client& client, PartitionId partition, std::optional<uint32_t> factor,
                  Callback<void(Result<>)> done) {
  const std::string goal = factor ? "replicas " + std::to_string(*factor) : "inherit";
  send_partition_command(client, goal + " " + std::to_string(partition.value()), std::move(done));
}

void keep_leaders_together(Client& client, std::string_view zone, Callback<void(Result<>)> done) {
  send_partition_command(client, zone.empty() ? "together" : "together " + std::string(zone),
                         std::move(done));
}

void spread_leaders(Client& client, Callback<void(Result<>)> done) {
  send_partition_command(client, "spread", std::move(done));
}

void set_drained(Client& client, std::string_view node, bool drained,
                 Callback<void(Result<>)> done) {
  send_partition_command(client, (drained ? "drain " : "undrain ") + std::string(node),
                         std::move(done));
}

}  // namespace kahuna::client
