// Reads a snapshot of the running cluster, and holds it meanwhile.
#pragma once

#include "kahuna/client/snapshot_hold.h"
#include "kahuna/undo/source.h"

namespace kahuna::undo {

inline Result<client::Reply> call(Suspend s, client::Client& client, client::Request request) {
  return await<Result<client::Reply>>(
      s, [&](auto done) { client.ask(std::move(request), std::move(done)); });
}

class SnapshotSource final : public Source {
 public:
  // `host` and `client` outlive it. `at` is even.
  SnapshotSource(Host& host, client::Client& client, Timestamp at)
      : clock_(*host.clock), client_(client), at_(at), hold_(host, client, at) {}

  Result<Chunk> read(Suspend s, const Selection& selection) override;
  Timestamp moment() const override { return at_; }
  // Of all reads, whether selected or not.
  uint64_t read_bytes() const { return read_bytes_; }
  // Without this the hold lasts for up to SnapshotHold::kLifetime after the destructor.
  void release(Suspend s);

 private:
  Clock& clock_;
  client::Client& client_;
  const Timestamp at_;
  client::SnapshotHold hold_;
  uint64_t read_bytes_ = 0;
};

}  // namespace kahuna::undo
