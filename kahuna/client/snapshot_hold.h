// Keeps one snapshot readable while a program pages through it, however long that takes.
//
//   SH1 the hold lasts kLifetime after its last renewal, so a killed program leaves it for no longer;
//   SH2 a failed renewal fails nothing. It is repeated, and a read reports a snapshot that is gone.
//
// Lives on the loop of `host`, which must run for the renewals.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "kahuna/client/client.h"

namespace kahuna::client {

class SnapshotHold {
 public:
  static constexpr Duration kLifetime = Duration::seconds(600), kRenewal = Duration::seconds(60);

  // Begins to hold `at`, such as Listing::at of the first page. `host` and `client` outlive it.
  SnapshotHold(Host& host, Client& client, Timestamp at);
  // Stops the renewals. Without release(), the hold expires.
  ~SnapshotHold();
  SnapshotHold(const SnapshotHold&) = delete;
  SnapshotHold& operator=(const SnapshotHold&) = delete;

  // Ends the hold. `done` runs within a second; after an error the hold expires.
  void release(Callback<void(Result<WriteReply>)> done);

 private:
  void renew();

  Clock& clock_;
  Client& client_;
  const Timestamp at_;
  const std::string name_;
  TimerId timer_ = 0;
  std::shared_ptr<char> renewing_ = std::make_shared<char>();  // null after release()
};

}  // namespace kahuna::client
