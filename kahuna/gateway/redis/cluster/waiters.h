// The clients that wait for an element of a key, at the key's leader. They get their turns in the
// order of their tickets, and each then pops by a transaction of its own. So this class decides the
// order alone: it can neither lose nor repeat an element.
//
//   WTR1 a key has no more waiters with a turn than it has elements;
//   WTR2 the pops of waiters run in the order of their tickets. A turn that is not used ends soon;
//   WTR3 a waiter renews its request every second, so it finds a new leader, and a gone one leaves;
//   WTR4 the reader of a stream names the version in which it found nothing, and gets a turn when
//        that changes. A consumer group gets one turn for each change that none of its waiters has
//        seen. Reads need no admit().
//
// Each loop has one.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kahuna/collections/stream.h"
#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/unit.h"
#include "runtime/timer.h"

namespace kahuna::gateway::redis {

class Waiters {
 public:
  explicit Waiters(Cluster& cluster) : cluster_(cluster) {}

  // The value of a node::kRedisWaitRequest. Its answer is kDone when the client has its turn.
  static std::string wait_request(Ticket ticket, collections::Type type, Duration wait);
  // Likewise for a stream. The value of the answer is the `seen` of a client that then finds nothing.
  static std::string read_request(Ticket ticket, Duration wait, std::string_view seen,
                                  std::optional<std::string_view> group);
  static std::string leave_request(Ticket ticket);
  void serve(node::Call&& call);

  void on_written(const std::string& key);
  // Calls `then` when the client may try its pop, or with false when it must wait.
  void admit(const std::string& key, Ticket ticket, Callback<void(bool)> then);
  void on_popped(const std::string& key, Ticket ticket, bool has_element);

 private:
  enum class State : uint8_t { kWaits, kHasTurn, kPops };
  struct Waiter {
    explicit Waiter(Clock& clock) : timer(clock) {}
    State state = State::kWaits;
    collections::Type type = collections::Type::kList;
    node::Respond respond;     // of its open request
    Callback<void(bool)> pop;  // waits for the pops of earlier tickets
    Timer timer;
    collections::StreamVersion seen;
    std::optional<std::string> group;
  };
  struct Queue {
    std::map<Ticket, Waiter> waiters;
    bool is_reading = false, has_changed = false;
    bool is_for_stream = false;  // a reader of a stream has joined it
  };

  Waiter* find(const std::string& key, Ticket ticket);
  // Ends the waiter's request. It leaves unless it comes back soon.
  void answer(const std::string& key, Ticket ticket, Waiter& waiter, node::Answer how,
              std::string value = {});
  void leave(const std::string& key, Ticket ticket);
  void read_size(const std::string& key);
  void give_turns(const std::string& key, std::string_view value);
  void give_stream_turns(const std::string& key, collections::StreamVersion version);
  static void release_pops(Queue& queue);

  Cluster& cluster_;
  std::map<std::string, Queue> queues_;
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::redis
