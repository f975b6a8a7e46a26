// Short requests between the Redis frontends of a cluster. A node answers them from memory.
// Each loop has one.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/protocol/packing.h"
#include "runtime/timer.h"

namespace kahuna::gateway::redis {

// The numbers travel between versions.
enum class Notice : uint8_t {
  kMessages = 0,
  kChannels = 1,
  kSettings = 2,
  kClients = 3,
  kCursor = 4,
  kFindCursor = 5,
  kForgetScripts = 6,
  kPart = 7,
  kOutcome = 8,
  kMessagesAfterGap = 9,
  kMessagePart = 10,
  kProbe = 11,
  kSwitch = 12,
  kCutOff = 13,
  kKeepOutcome = 15,
  kKill = 16,
  kMajorityIsBack = 17,
  kListed = 18,
  kCount
};
// The notice's own values follow.
Packer make_notice(Notice kind);

class Notices {
 public:
  using Answer = std::function<void(Unpacker& in, Packer& out)>;
  using Loops = std::atomic<uint64_t>;  // a bit for each loop

  explicit Notices(Cluster& cluster) : cluster_(cluster) {}

  // With `loops`, each of these loops answers, and the node joins their answers. They outlive this.
  void on(Notice kind, Answer answer, const Loops* loops = nullptr);
  // Of node::kRedisNoticeRequest.
  void serve(node::Call&& call);

  // `node` may be this one. A node without a Redis port has an empty answer.
  void send(NodeId node, const std::string& notice, Duration timeout, node::Respond done);
  std::vector<node::Response> ask(Suspend s, const std::vector<NodeId>& nodes,
                                  const std::string& notice, Duration extra_time = {});
  // The joined answers of all members that give one in time.
  std::string ask_all(Suspend s, const std::string& notice);
  // Likewise for each notice, all at once. It does not wait for a member that has failed to answer
  // its last call.
  std::vector<std::string> ask_responsive(Suspend s, const std::vector<std::string>& notices);

 private:
  struct Handler {
    Answer answer;
    const Loops* loops = nullptr;
  };

  Cluster& cluster_;
  std::array<Handler, static_cast<size_t>(Notice::kCount)> handlers_;
  std::set<NodeId> silent_;
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::redis
