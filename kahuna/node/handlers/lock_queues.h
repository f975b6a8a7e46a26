// FIFO queues of the requests that wait for locks of the partitions led here. Only the partition grants a lock
// (partition/format/lock.h, X4): whenever a lock may be free, the next request is proposed again.
//
//   LKQ1 an unlock and the next request enter the log together, so a lock changes hands in the time of one write;
//   LKQ2 the partition remembers every response, so a later copy of the request gets no lock;
//   LKQ3 a client that retries soon keeps its place. A leader logs the places before it hands over
//        (lock_queues_handover.cc), so only a leader's failure, a split or a merge resets them;
//   LKQ4 a request whose connection has closed is not proposed again. Its withdrawal releases no hold, because
//        the client may have retried over another connection;
//   LKQ5 a retry through another node may queue an owner twice. The owner counts once, and gives up both;
//   LKQ6 a holder that leaves has one more waiter proposed, and a shared grant as many as it has left room for. So the log
//        grows with the grants and departures, and not with the length of the queue.
//
// Each loop has one, for its partitions.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/api/withdrawal.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/timer.h"

namespace kahuna::node {

class LockQueues {
 public:
  static constexpr char kEphemeralMark = '\x01';  // precedes the id of an ephemeral lock
  static constexpr Duration kPlaceKept = Duration::seconds(10);
  static constexpr Duration kReturn = Duration::seconds(2);
  using Done = Callback<void(Response&&)>;

  // Both outlive it.
  LockQueues(Host& host, Service& service);
  ~LockQueues();

  // Identifies a lock here, durable or ephemeral.
  static std::string id_of(const std::string& lock, bool ephemeral) {
    return ephemeral ? kEphemeralMark + lock : lock;
  }

  // A request that waits, or a withdrawal.
  void add(Request&& request, CountedPtr<Responder> responder, Done done);
  // The request's owner, if it names one, stops waiting.
  void on_unlock(const std::string& lock, const std::string& body);
  // The lock has, or will have, lost a holder.
  void freed(const std::string& lock);
  // Some partition has another leader.
  void leader_changed();
  // LKQ3. One note for each lock of the partition that has places.
  std::vector<HandOverNote> places_in(PartitionId partition);
  void adopt_places(const HandOverNote& note);
  // From now on no request waits here.
  void close();
  // The number of owners that wait.
  uint32_t waiting(std::string_view lock) const;
  // The lock's queue as a locks::Held without holders.
  std::string show(std::string_view lock, bool names_waiters) const;
  // For each lock, the waiter that is next.
  std::vector<LockWait> first_waiters() const;
  size_t waiters() const {
    size_t count = 0;
    for (const auto& [lock, queue] : queues_) count += queue.waiters.size();
    return count;
  }

 private:
  struct Waiter {
    uint64_t number = 0;  // identifies it
    uint64_t place = 0;
    Request request;
    CountedPtr<Responder> responder;
    Done done;
    partition::LockWanted wanted;
    bool under_way = false;  // proposed, and not answered
    bool given_up = false;   // its owner has unlocked meanwhile
    bool withdrawn = false;
    bool has_waited = false;  // it has found the lock taken, or others ahead
    bool last = false;        // it has timed out: the next response is final
    uint64_t seen = 0;        // Queue::freed when it was proposed
    TimerId timer = 0;
    Time since;

    bool is_gone() const { return withdrawn || !responder->is_there(); }
    bool shares_with(const Waiter& other) const {
      return wanted.shared && other.wanted.shared && wanted.limit == other.wanted.limit;
    }
  };
  struct Left {
    std::string owner;
    uint64_t place;
    Time until;
    Time returns_by = {};  // until then no later waiter gets the lock
  };
  struct Queue {
    std::deque<std::unique_ptr<Waiter>> waiters;  // ascending by place
    std::deque<Left> left;                        // places that are kept
    std::map<std::string, uint32_t> owners;       // how many of `waiters` each has
    uint64_t freed = 0;
    // The hand-over that has logged its places, until the log takes a later request; 0: none.
    uint64_t hand_over = 0;
  };
  using Queues = std::map<std::string, Queue, std::less<>>;

  // The first waiter that `waiter` must not pass; null stands for a new request. Empty: there is none.
  std::string owner_ahead(const std::string& lock, const Waiter* waiter) const;
  void try_once(Request&& request, Done done);
  void withdraw(const std::string& lock, const partition::Command& command);
  uint64_t place_for(Queue& queue, const std::string& owner);
  void keep_place(const std::string& lock, Queue& queue, const Waiter& waiter, Time returns_by);
  Time schedule_erasure(const std::string& lock);
  void erase_if_unused(const std::string& lock);
  void attempt(const std::string& lock, Queue& queue, Waiter& waiter);
  // Checks whether a waiter that is not next has its answer already, so that queued requests cause no writes.
  // The waiter may be proposed meanwhile.
  void look(const std::string& lock, const Waiter& waiter);
  void propose(const std::string& lock, Queue& queue, Waiter& waiter, partition::LockAttempt as,
               std::string_view behind = {});
  void on_answer(const std::string& lock, uint64_t number, Response&& response);
  void on_time_over(const std::string& lock, uint64_t number);
  // Offers the lock to the first `count` waiters, as far as they can share it.
  void offer(const std::string& lock, size_t count);
  void answer(const std::string& lock, Queue& queue, size_t at, Response&& response);
  void serve_handovers();
  PartitionId partition_of(std::string_view lock) const;
  void refuse_idle(const std::string& lock, Queue& queue, const Error& error);
  static Waiter* find(Queue& queue, uint64_t number);
  std::unique_ptr<Waiter> remove(Queue& queue, size_t at);

  Host& host_;
  Service& service_;
  Queues queues_;
  // Places of arrivals rise from the middle. Those from a former leader lie below it.
  uint64_t next_ = uint64_t{1} << 63, first_ = next_;
  uint64_t hand_overs_ = 0;
  bool closed_ = false;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
