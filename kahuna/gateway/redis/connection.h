// The connection of one Redis client. It runs the commands in order, and replies in the same order.
//
//   RC1 a command takes effect after all earlier ones. Consecutive reads share rounds (read_round.h).
//       Other commands that do not block form batches (batching.cc, pipeline.h), whose messages may
//       follow their later writes;
//   RC2 while a client reads no replies, its input is not read and none of its reads begins;
//   RC3 an unknown outcome never closes the connection, because clients would resend the command;
//   RC4 a half-sent command must keep growing like an HTTP body (http::Limits), or the connection
//       ends;
//   RC5 after the end of the input, each command that lists keys has Limits::half_closed_timeout.
//       A command that blocks ends the connection instead;
//   RC6 no command runs in a state that the node has failed to set. A failed WATCH aborts the next
//       EXEC. Other such failures end the connection behind their reply. A wrong argument or
//       password leaves the state, as in Redis.
#pragma once

#include <memory>
#include <vector>

#include "kahuna/access/credentials.h"
#include "kahuna/gateway/redis/cluster/entry.h"
#include "kahuna/gateway/redis/execution/batch_delay.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/pipeline.h"
#include "kahuna/gateway/redis/execution/tasks.h"
#include "kahuna/gateway/redis/loaded_scripts.h"
#include "kahuna/gateway/redis/protocol/reader.h"
#include "kahuna/node/auth/caller.h"
#include "net/codec/http/protocol.h"
#include "runtime/timer.h"

namespace kahuna::gateway::redis {

class Connection final : public http::Protocol, private Sender, private Subscriber {
 public:
  // `is_refused`: the client gets the error for too many connections.
  Connection(http::Transport& transport, ServerContext& context, bool is_refused,
             bool is_sentinel = false);
  ~Connection() override;

  void take(ByteView bytes) override;
  void on_input_end() override;
  void flush() override;
  bool wants_input() const override;
  size_t unsent_bytes_max() const override { return kUnreadBytesMax; }
  bool is_idle() const override { return entries_.empty() && subscriptions() == 0; }
  void close() override;
  Time deadline() const override { return rest_due_; }
  void on_time() override;

 private:
  void on_response(Entry& entry, node::Response&& response) override;
  void on_reply(Entry& entry, const Reply& reply) override { on_replies(entry, {&reply, 1}); }
  void on_replies(Entry& entry, std::span<const Reply> replies);
  std::optional<Version> version_for_parts(const Entry& entry) const override;
  void send_part(std::string_view bytes) override { output(bytes); }
  void output(std::string_view bytes) {
    context_.cluster.counters.sent_bytes.add(bytes.size());
    transport_.write(bytes);
  }
  // Returns the bytes.
  size_t send(std::span<const Reply> replies);
  bool is_leaving() const override { return is_leaving_ || input_ended_; }
  bool is_behind() const override;
  void end_at(Entry& entry) override;
  void notify_blocked();

  const CountedPtr<MemoryAccount>& account() const override { return transport_.account(); }
  bool is_overdue() const override;
  // Whether the budget has room for a command or reply of the usual size.
  bool has_room() const;

  const Commands& known_commands() const {
    return is_of_sentinel ? context_.sentinel_commands : context_.commands;
  }

  void advance();
  // These return whether they made progress.
  bool read();
  bool begin();
  // True: the pipeline has had its share of this turn, and continues in a later one.
  bool yields();

  // The reply for a command of that size, which has found no room.
  std::string refusal_for(Error refusal, size_t bytes) const;
  void add(Reader::Found found);
  void validate(Entry& entry) const;
  void start(const CountedPtr<Entry>& entry);
  // True if the node does not serve yet, and the command has its refusal.
  bool refuses_while_starting(Entry& entry);
  void start_reads(const CountedPtr<Entry>& first);
  void end_round(Outcomes outcomes);
  void send_request(const CountedPtr<Entry>& entry);
  void retry(Entry& entry, Timestamp age);
  static bool is_read(const Entry& entry);  // of one key
  // Its WATCH holds a claim.
  bool has_turn() const { return watcher_ && watcher_->turn; }
  // batching.cc
  struct OpenBatch;
  // Opens a batch if none is open, collects the next commands, and runs it. The command has begun.
  void add_to_batch(Pipelined command);
  // True: the next command would open a batch, and waits for further ones; flush() follows.
  bool awaits_more_commands();
  bool next_joins(const OpenBatch& batch) const;
  bool may_batch_block() const;  // the commands since MULTI
  size_t end_of_reads(size_t from) const;
  // A command such as SELECT would soon end a round of reads.
  bool are_reads_interrupted() const;
  void run_alone(Pipelined command);
  // rights.cc
  std::shared_ptr<node::Caller> make_caller(access::Credentials credentials) const;
  // True: the next command must wait; flush() follows.
  bool awaits_caller(const CountedPtr<Entry>& next);
  // True: the command has credentials, and gets its reply from there.
  bool signs_in(const CountedPtr<Entry>& entry);
  // Turns a command that lacks a right into a refused entry.
  void authorize(Entry& entry) const;
  // messages.cc
  void subscribe(const CountedPtr<Entry>& entry);
  void unsubscribe(Entry& entry);
  // From now on the client is disconnected when it loses the right to a subscription.
  void monitor_subscriptions();
  Reply confirmation(const Command& command, Reply name) const;
  // True: a subscriber may not send this command, or gets another reply for it.
  bool answers_as_subscriber(Entry& entry);
  void push(const Reply& message) override;
  void disconnect() override;
  // multi.cc
  void control(const CountedPtr<Entry>& entry);
  void queue(Entry& entry);
  void exec(const CountedPtr<Entry>& entry);
  // RC6. Runs before the reply of a command that sets state is sent.
  void on_state_reply(const Entry& entry, const Reply& reply);
  void end_transaction(const Reply& reply);
  void unwatch();
  void reset();
  void leave();

  // Sends the replies of those that are done, up to the first that is not.
  void retire();
  void release(CountedPtr<Entry> entry);
  void count_bytes();
  // Sets the deadline of RC4.
  void await_rest();

  http::Transport& transport_;
  ServerContext& context_;
  Client client_;
  std::shared_ptr<node::Caller> caller_;     // from the first command on, if the node has users
  std::shared_ptr<node::Caller> presented_;  // of the last AUTH, also while no users are known
  node::Caller::Monitor monitor_;
  bool is_preparing_ = false;
  Reader reader_;
  MemoryCharge input_;     // for reader_
  MemoryCharge commands_;  // for commands, their state, and replies that wait for earlier ones
  Time rest_due_ = Time::max();  // of a command that is half sent
  size_t grown_bytes_ = 0;       // since that was set

  Entries entries_;   // in order; those that have ended are null
  size_t first_ = 0;  // that has not ended
  size_t next_ = 0;   // that has not begun
  size_t waiting_bytes_ = 0, waiting_memory_ = 0, held_bytes_ = 0;
  size_t running_ = 0;
  OpenBatch* batch_ = nullptr;  // during add_to_batch()
  BatchDelay batch_delay_;
  Timer batch_timer_{*context_.cluster.host.clock};
  Duration work_;                 // since the connection was last idle
  LoadedScripts loaded_scripts_;  // likewise
  bool is_yielding_ = false;
  size_t round_reads_max_ = kWaitingMax;
  bool was_round_partial_ = false;  // the last round left reads for the next

  struct Settings {
    std::string name;
    Version version;
    int database;
  };
  std::unique_ptr<Settings> before_exec_;  // null: no queued command changes them
  bool has_failed_watch_ = false;
  std::unique_ptr<Queued> queued_;    // since MULTI; null outside
  WatchList watched_;                 // null: nothing
  std::shared_ptr<Watcher> watcher_;  // null: it has never watched a key
  size_t watched_memory_ = 0;         // counts while watched_ is set
  bool is_leaving_ = false;   // nothing more is read, and the connection ends after the replies
  bool drops_input_ = false;  // then: the client's input is malformed
  bool has_ended_ = false;
  bool input_ended_ = false;  // the reader has all that the client will send
  Time half_closed_since_;    // then: the end of the input, or the start of a later command
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::redis
