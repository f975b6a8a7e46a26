// Requests of clients: validated, given to whoever leads what they concern, answered exactly once.
//
//   S1 an answer says "not done" only when that is provable; otherwise kUnknown (DESIGN §8);
//   S2 a request that was forwarded to this node is never forwarded again;
//   S3 every accepted request ends by its deadline;
//   S4 a node that is about to stop takes no new requests, and ends those it has first;
//   S5 no client can use up the stamps: a request whose birth or watermark is further ahead of what
//      this node has heard than all writes of many years is refused, and not heard. However many
//      clients push, they come to half of what stamps may reach, and there all go on;
//   S6 a client that does not take what it reads gets no more: a read ends with kOverloaded when
//      its asker has no room for the result;
//   S7 a request for the child of a split waits a moment for its first leader, so that its client does not back off;
//   S8 frontends may call any method at any time. Until open() every request but a status request
//      ends with kUnavailable, every key lies in meta, and no partition has a leader or a route.
//
// Lives on the home loop. Knows no protocol: front doors turn theirs into requests (request.h).
#pragma once

#include <array>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kahuna/node/api/heard.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/meter.h"
#include "kahuna/node/api/request.h"
#include "kahuna/node/api/waiting.h"
#include "kahuna/node/node.h"
#include "kahuna/node/routing/leader_hints.h"
#include "kahuna/partition/map.h"
#include "runtime/counted.h"

namespace kahuna::node {

struct NodeStatus;  // status.h
class Gate;         // gate/gate.h

class Service {
 public:
  // A client's connection, or a part of this node that asks. It tells its requests apart by `id`.
  class Asker : public Counted {
   public:
    // Once for each request, perhaps before ask() returns, unless the node ends.
    virtual void answer(uint64_t id, Response&& response) = 0;
    // Whether it has room for the result of a read, whose memory_of() is `bytes`. Called with 0
    // before the read. The error becomes the answer.
    virtual Result<> admit_answer(size_t /*bytes*/) const { return {}; }
    // False: its client is gone, and nobody hears the answer.
    virtual bool is_there() const { return true; }
    // Its requests are counted as a client's of the native protocol. Other doors count theirs themselves.
    virtual bool is_counted() const { return false; }
  };
  // The node around it.
  class Hooks {
   public:
    virtual ~Hooks() = default;
    // Ends in on_response(token) or on_node_down(). kUnavailable: there is no connection;
    // kOverloaded: it would wait there.
    virtual Result<> forward(NodeId to, Token token, const Request& request) = 0;
    virtual std::string address_of(NodeId node) const = 0;
    // LeaderHints::Candidates.
    virtual std::vector<NodeId> possible_leaders(PartitionId, bool /*widely*/) const { return {}; }
    virtual NodeId node_named(std::string_view name) const = 0;  // none: there is no such member
    virtual void collect_status(Callback<void(const NodeStatus&)> done) = 0;
    // Begins to scrub this node if that is its name; what is to be said of its last scrub, as JSON.
    virtual std::string scrub(std::string_view node) = 0;
    // On the leader of meta: what a request about members or holds writes there (membership.h,
    // horizon.h); nothing: it is so already.
    virtual Result<std::optional<partition::Command>> meta_command(const Request& request) = 0;
    // Placing::ask().
    virtual void ask_placer(const Request&, Callback<void(Response&&)> done) {
      done({.error = {ErrorCode::kInvalid, "this node places no partitions"}});
    }
    // A client asks to move that partition's leader.
    virtual void on_leader_chosen(PartitionId) {}
    // On the leader of meta: a new timestamp above `above`, or why there is none.
    virtual void issue_timestamp(Timestamp above, Callback<void(Result<Timestamp>)> done) = 0;
    // Answers with what has happened to keys since, or after a while.
    virtual void watch(Request&& request, Callback<void(Response&&)> done) = 0;
    virtual void run_script(Request&& request, Callback<void(Response&&)> done) = 0;
    // A page of keys by prefix, over all partitions.
    virtual void list(Request&& request, Callback<void(Response&&)> done) = 0;
    // Of a partition that is led here: a request that waits for a lock, or for values of a sequence.
    virtual void ask_part(Request&& request, CountedPtr<Asker> asker,
                          Callback<void(Response&&)> done) = 0;
    // Whether no transaction holds a lock that the command must wait for; else await_lock() says when to ask
    // again.
    virtual bool passes_locks(PartitionId partition, const partition::Command& command) = 0;
    virtual bool await_lock(PartitionId partition, const partition::Command& command,
                            Callback<void()> go_on) = 0;
    // `go_on` runs when an intent may be out of the way. False: too many wait for that already.
    virtual bool clear(std::string_view intent, Timestamp age, size_t bytes,
                       Callback<void()> go_on) = 0;
    // An unlock was proposed just now.
    virtual void on_unlock(const std::string& lock, bool ephemeral, const std::string& body) = 0;
    virtual uint32_t waiting_for(const Request& lock) const = 0;
    // False: the node has not heard for long what time it is, and a write had better wait until
    // freshen_time() has run `go_on`.
    virtual bool is_time_fresh() const = 0;
    virtual void freshen_time(Callback<void()> go_on) = 0;
    // A timestamp that is issued after this call.
    // `done` is dropped when nobody has answered until then.
    virtual void ask_timestamp(Callback<void(Timestamp)> done, Time until) = 0;
  };

  static constexpr Duration kDeadlineGrain = Duration::millis(64);
  static constexpr Duration kTimeoutMax = Duration::seconds(300);
  static constexpr Duration kHoldMax = Duration::millis(100);  // S7

  Service(Host& host, Partitions& partitions, Hooks& hooks, const Options& options);
  ~Service();

  // The cluster is founded and recovered: from now on requests are served. `map` outlives this.
  void open(const partition::Map& map, NodeId self);
  bool is_open() const { return map_ != nullptr; }
  const partition::Map* map() const { return map_; }  // null until then

  void ask(Request&& request, CountedPtr<Asker> asker, uint64_t id) {
    Meter::Begun begun;
    if (asker->is_counted()) begun = meter_.begin(operation_of(request.kind()));
    ask(request, Origin{std::move(asker), id, begun});
  }
  void ask(Request&& request, Callback<void(Response&&)> done);
  // Has another node ask, as if a client had come to it.
  void ask_by_way_of(NodeId node, Request&& request, Callback<void(Response&&)> done);
  // Who answers what other nodes' front doors ask (kDoorRequest). Empty: nobody.
  using AnswerDoor = std::function<void(Request&&, Callback<void(Response&&)> done)>;
  void set_door(AnswerDoor answer) { answer_door_ = std::move(answer); }
  // New requests are sent elsewhere from now on; `idle` runs when none is left.
  void close(Callback<void()> idle);
  // Another node's answer to a forwarded request.
  void on_response(Token token, Watermark watermark, Response&& response);
  // The connection broke on which everything went that was forwarded to that node.
  void on_node_down(NodeId node);
  // Partitions have other leaders: requests that wait for locks at the former ones end. Looks at all that is
  // in flight.
  void on_leaders();
  // The map has changed, or that partition has another leader (S7).
  void on_map() { holds_until_ = host_.clock->now() + kHoldMax; }
  void on_leader(PartitionId partition);
  bool is_closed() const { return closed_; }

  // How far a client's knowledge may be ahead of this node's (S5). Every write is one step.
  static constexpr uint64_t kLeadMax = uint64_t{1} << 40;
  // Above this height only so little that nobody comes to the end, and still more than honest ones
  // differ by.
  static constexpr uint64_t kNamedMax = uint64_t{1} << 60;
  static constexpr uint64_t kLeadMaxThere = uint64_t{1} << 20;
  bool credible(Watermark watermark) const {
    if (watermark <= heard_.stamp) return true;
    const uint64_t lead = watermark.value() - heard_.stamp.value();
    return lead <= (watermark.value() <= kNamedMax ? kLeadMax : kLeadMaxThere);
  }
  // Nothing honest comes near the bound: a value beyond it is damage, and would stop all stamping.
  static constexpr Watermark kWatermarkMax{uint64_t{1} << 61};
  void hear(Watermark watermark) {
    if (watermark < kWatermarkMax) heard_.stamp = std::max(heard_.stamp, watermark);
  }
  // Not what clients say: a version above all that was issued would hide what is written next.
  void hear(Heard heard) {
    hear(heard.stamp);
    heard_.version = std::max(heard_.version, heard.version);
  }
  PartitionId partition_of(std::string_view key, bool ephemeral = false) const;
  // The node to ask: the leader as the replica here knows it, or else a guess. None: there is no leader at the moment.
  NodeId leader_of(PartitionId partition);
  // Hints learn from the answers to requests that others have sent to leader_of().
  void note_answer(PartitionId partition, NodeId asked, const Response& response);
  // Null for meta, which clients do not address.
  std::optional<Route> route_of(PartitionId partition) const;
  Watermark watermark() const { return heard_.stamp; }
  Heard heard() const { return heard_; }
  size_t in_flight() const { return pending_.size(); }
  // What a front door goes by: Options says what they mean.
  size_t requests_max() const { return options_.requests_max; }
  size_t answer_bytes_max() const { return options_.answer_bytes_max; }
  const CountedPtr<MemoryBudget>& budget() const { return budget_; }
  // For a new connection of a client. On a node with users it has yet to sign in.
  CountedPtr<MemoryAccount> open_account() const;
  size_t deadlines() const { return dated_; }
  Meter& meter() { return meter_; }
  Gate& gate() { return *gate_; }
  void set_gate(Gate& gate) { gate_ = &gate; }
  // Answers and counts a request that the gate has refused.
  void turn_away(const Request& request, const CountedPtr<Asker>& asker, uint64_t id, Error error) {
    meter_.begin(operation_of(request.kind())).end(ending_of(error.code));
    asker->answer(id, {.error = std::move(error)});
  }
  void collect_status(Callback<void(const NodeStatus&)> done) {
    hooks_.collect_status(std::move(done));
  }

 private:
  // Where an answer goes.
  struct Origin {
    CountedPtr<Asker> asker;
    uint64_t id = 0;
    Meter::Begun begun = {};
    void answer(Response&& response) const {
      begun.end(ending_of(response));
      asker->answer(id, std::move(response));
    }
  };
  struct Pending {
    Origin origin;
    partition::CommandKind kind{};
    PartitionId partition;
    NodeId forwarded_to;     // none: local
    bool to_leader = false;  // ... as the partition's leader
    bool writes = false;
    Timestamp at;  // of a read; 0: the latest
    Time received;
    bool is_proposed = false;
  };

  struct Held {
    std::vector<std::pair<Token, Request>> requests;
    TimerId timer = 0;
  };

  void ask(Request& request, Origin origin);
  // Finds the partitions of a sound request by the map of this turn.
  void route(Request& request, Origin origin);
  void hold(Request& request, PartitionId partition, Origin origin);
  void release(PartitionId partition);
  // Whether a `commit` or a `txn-read` needs that partition alone.
  bool is_near(const Request& request, PartitionId partition) const;
  Meter::Operation& operation_of(partition::CommandKind kind);
  // The request names a time that this node has not heard of. It may have been issued since.
  bool is_news(const Request& request) const;
  void check_time(Request& request, Origin origin);
  // Whether the partition's leader is here; otherwise the request was refused, or sent there.
  Error overloaded() const;
  static Error blocked();
  bool is_served_here(Request& request, PartitionId partition, Origin& origin);
  Result<> judge(const Request& request);
  Token add(const Request& request, PartitionId partition, Origin origin);
  void serve(Request& request, PartitionId partition, Origin origin);
  void ask_part(Request& request, PartitionId partition, Origin origin);
  // Of a request that waits for no lock.
  bool passes_locks(PartitionId partition, const Request& request);
  void propose(Token token, PartitionId partition, partition::Command& command);
  void apply_ephemeral(Token token, PartitionId partition, partition::Command& command);
  void forward(Request& request, PartitionId partition, NodeId leader, Origin origin);
  void move_leader(Request& request, Origin origin);
  void issue_timestamp(Request& request, Origin origin);
  void list(Request& request, Origin origin);
  void run_script(Request& request, Origin origin);
  void change_meta(Request& request, Origin origin);
  void fulfil(Token token, const Request& request);
  void read(Token token, ReadRequest request);
  void read_at_new_time(Request& request, PartitionId partition, Origin origin);
  void on_write(Token token, Result<partition::Reply> reply);
  void on_refused(Token token, const partition::Reply& reply);
  void on_read(Token token, Result<ReadAnswer> answer);
  Result<> admit(Token token, size_t bytes = 0);
  // finish(), if the asker has room for the response.
  void finish_read(Token token, Response&& response);
  void finish(Token token, Response&& response);
  void consider_idle();
  void refuse(const Origin& origin, Error error,
              std::optional<PartitionId> partition = std::nullopt);
  void expire();
  void forget_ended();
  Error stopping() const;

  Host& host_;
  Partitions& partitions_;
  Hooks& hooks_;
  const Options& options_;
  const CountedPtr<MemoryBudget> budget_ = make_counted<MemoryBudget>(options_.request_memory_bytes);
  LeaderHints hints_{
      [this](PartitionId id, bool widely) { return hooks_.possible_leaders(id, widely); }};
  NodeId self_;
  const partition::Map* map_ = nullptr;  // none until open()
  Heard heard_;

  Waiting<Pending> pending_;
  std::map<PartitionId, Held> held_;
  Time holds_until_;
  AnswerDoor answer_door_;
  Gate* gate_ = nullptr;
  bool closed_ = false;
  Callback<void()> idle_;  // to be told when closed
  std::map<Time, std::vector<Token>>
      deadlines_;     // rounded up to the grain; of some that have ended, too
  size_t dated_ = 0;  // tokens there
  TimerId timer_ = 0;
  Time timer_at_ = Time::max();
  Meter meter_;
  std::array<Meter::Operation*, 256> native_{};  // by kind
};

}  // namespace kahuna::node
