// Reads from a deposed leader. The workload's clients seldom do, since a refused write or a late
// reply sends them to the new one.
#pragma once

#include <string>

#include "sim/scenarios/own_clients.h"

namespace kahuna::sim {

class StaleReader {
 public:
  // The reader learns that `leader` leads, and then stays idle.
  StaleReader(Stage& s, size_t leader) : stage_(s), clients_(s, {leader, s.others(leader)[0]}) {
    s.prove("a client reads from the leader", clients_.succeeds(clients_.start(kReader, read)));
  }

  // Another client changes the key. False: it has not succeeded soon.
  bool write() {
    value_ = std::to_string(stage_.now().nanos());
    const auto set = [value = value_](Suspend s, Host&,
                                      client::Client& client) -> Result<std::string> {
      RETURN_IF_ERROR(await<Result<client::WriteReply>>(
          s, [&](auto done) { client.set(kKey, value, {}, std::move(done)); }));
      return value;
    };
    return clients_.succeeds(clients_.start(kWriter, set), Duration::seconds(3));
  }

  // After a successful write(). The read may fail, but it must not miss that write.
  void check() {
    const auto found = clients_.start(kReader, read);
    stage_.must("a deposed leader serves no old value",
                !clients_.succeeds(found, Duration::seconds(1)) || ***found == value_);
  }

 private:
  static constexpr size_t kReader = 0, kWriter = 1;
  static constexpr std::string_view kKey = "stale/key";

  static Result<std::string> read(Suspend s, Host& /*host*/, client::Client& client) {
    ASSIGN_OR_RETURN(const auto found,
                     await<Result<std::optional<client::Value>>>(
                         s, [&](auto done) { client.get(kKey, std::nullopt, std::move(done)); }));
    return found ? std::string(found->value) : "";
  }

  Stage& stage_;
  OwnClients clients_;
  std::string value_;
};

}  // namespace kahuna::sim
