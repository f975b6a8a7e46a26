// Keeps the pieces of large transactions until their `commit` arrives (kahuna/txn/upload.h). They lie
// in the memory of the anchor's leader, and block no other request. Each loop has one.
//
//   UPL1 a commit gets exactly the pieces that its sender has sent, or none;
//   UPL2 the first piece charges the memory of the whole transaction, with its intents;
//   UPL3 a commit that is sent again shares the response of the one that runs.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/routing/service.h"
#include "runtime/memory_budget.h"

namespace kahuna::node {

struct Uploaded {
  std::vector<Request> pieces;  // each is a valid `commit`
  bool is_plan = false;
  MemoryCharge charge;
};

class Uploads {
 public:
  static constexpr Duration kIdleMax = Duration::seconds(5);
  // Null: the pieces are lost.
  using Run = std::function<void(Call&&, std::shared_ptr<const Uploaded>)>;

  // `host` and `service` outlive it.
  Uploads(Host& host, Service& service, size_t value_bytes_max, Run run);

  // Of a valid `commit`.
  static bool has_pieces(const Request& commit);
  void commit(Call&& call);

 private:
  using Name = std::pair<std::string, uint64_t>;  // anchor and id
  struct Open {
    explicit Open(Clock& clock) : idle(clock) {}
    Uploaded uploaded;
    uint64_t hash = 0;
    size_t writes = 0, bytes = 0;
    Timer idle;
  };

  // The hash for the next piece. Nothing: earlier pieces are lost.
  Result<std::optional<uint64_t>> stage(Request piece);
  Result<> charge(Open& open, size_t writes, size_t bytes, size_t anchor_bytes);

  Host& host_;
  Service& service_;
  const size_t value_bytes_max_;
  const Run run_;
  std::map<Name, Open> open_;
  std::map<std::array<uint64_t, 4>, std::vector<Respond>> running_;  // by operation and upload
  Lifetime lifetime_;
};

}  // namespace kahuna::node
