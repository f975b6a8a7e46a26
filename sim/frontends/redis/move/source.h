// A Redis master for an import to follow. Its only writes are transfers: transactions that increment
// "sent", decrement "owed", and push the number to "log". Each is followed by a pop from "own", which
// it lacks.
#pragma once

#include <list>
#include <memory>

#include "kahuna/follow/command_reader.h"
#include "runtime/host.h"
#include "sim/frontends/redis/protocol.h"

namespace kahuna::sim::redis {

class Source {
 public:
  Source(Host& host, const std::string& host_name, int database, std::string replication_id);
  ~Source();
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;
  Source(Source&&) = delete;
  Source& operator=(Source&&) = delete;

  Address address() const { return listener_->address(); }
  uint64_t transfers() const { return transfers_; }

  // At least one precedes the first replica.
  void transfer();
  // Sends the new transfers to its replicas.
  void send();
  // Its replicas get a part of one more transfer, and lose their connections. Without a backlog they
  // need a snapshot.
  void break_connections(RandomStream& random, bool loses_backlog);

 private:
  class Peer;

  void add(const Command& command) { stream_ += encode(command); }
  std::string answer(const Command& command, Peer& peer);
  std::string snapshot() const;

  const int database_;
  const std::string id_;
  std::string stream_;
  uint64_t backlog_from_ = 0, transfers_ = 0;
  std::list<Peer> peers_;
  std::unique_ptr<Listener> listener_;
};

}  // namespace kahuna::sim::redis
