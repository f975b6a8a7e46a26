// Sends the messages of one loop's clients to the subscribers of all nodes.
//
//   PUB1 one batch is under way at a time, and each has a number. A node drops a batch that comes
//        after a later one, so a publisher's messages keep their order;
//   PUB2 publish() succeeds only when each member has acknowledged the batch, or has a gap key that
//        exists. A node disconnects its subscribers when it finds that key (subscriptions.h);
//   PUB3 a batch names the members that have not acknowledged the batch before it;
//   PUB4 a long message takes consecutive batches, with one part each;
//   PUB5 empty batches follow while a member fails. So that member learns of its gap as soon as it is
//        back, and the next message disconnects no subscriber that has come since.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/gateway/redis/cluster/notices.h"
#include "kahuna/gateway/redis/cluster/unit.h"
#include "runtime/sync.h"
#include "runtime/timer.h"

namespace kahuna::gateway::redis {

// The key that says that this node may miss messages.
std::string gap_key(NodeId node);

class Publisher {
 public:
  Publisher(Cluster& cluster, Notices& notices) : cluster_(cluster), notices_(notices) {}

  // The number of receivers of each message. kUnknown: a subscriber may miss one without notice.
  Result<std::vector<int64_t>> publish(Suspend s, std::vector<Message> messages);

 private:
  struct Waiting {
    std::vector<Message> messages;
    std::vector<int64_t> receivers;
    Result<> outcome;
    Event done;
  };
  struct Member {
    bool is_failing = false;      // nobody waits for its answers
    Time gap_until;               // its gap key exists at least so long
    uint64_t unacknowledged = 0;  // the last batch that it was sent; 0: it has acknowledged that
  };

  void start_sending();
  void drain(Suspend s);
  bool has_failing_member() const;
  void send_batch(Suspend s);
  void send_in_parts(Suspend s, const Message& message, size_t part_bytes);
  // Ends the first message that waits.
  void finish_message(int64_t receivers, const Result<>& outcome);
  // `kind` is kMessages or kMessagePart.
  Packer begin_batch(Notice kind);
  // Adds the receivers of each message.
  Result<> send(Suspend s, const std::string& notice, std::vector<int64_t>& receivers,
                Duration extra_time = {});
  Result<> write_gap(Suspend s, NodeId node);

  Cluster& cluster_;
  Notices& notices_;
  std::deque<std::shared_ptr<Waiting>> waiting_;
  bool is_sending_ = false;
  OperationId last_;  // names this loop and its last batch
  std::map<NodeId, Member> members_;
  Timer next_empty_batch_{*cluster_.host.clock};  // PUB5
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::redis
