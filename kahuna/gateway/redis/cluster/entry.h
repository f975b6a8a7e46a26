// A pending command of a client: its arguments, its state, and the receiver of its reply.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/cluster/unit.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/reader.h"
#include "kahuna/gateway/redis/protocol/writer.h"
#include "kahuna/node/api/frontend_api.h"
#include "runtime/fiber.h"

namespace kahuna::gateway::redis {

class Entry;

// The sender of an entry.
class Sender {
 public:
  virtual ~Sender() = default;
  // Takes the response to the entry's request.
  virtual void on_response(Entry& entry, node::Response&& response) = 0;
  virtual void on_reply(Entry& entry, const Reply& reply) = 0;
  // None: other output may come before the entry's reply, so it cannot be sent in parts.
  virtual std::optional<Version> version_for_parts(const Entry& entry) const = 0;
  virtual void send_part(std::string_view bytes) = 0;
  // Null: nothing is charged.
  virtual const CountedPtr<MemoryAccount>& account() const = 0;
  // True: the client may have gone, and the running command has had its time (RC5).
  virtual bool is_overdue() const = 0;
  // True: the client sends nothing more, or the node stops.
  virtual bool is_leaving() const = 0;
  // True: the client has so many unread replies that no read may begin (RC2).
  virtual bool is_behind() const = 0;
  // Ends the connection without a reply to this command and the later ones.
  virtual void end_at(Entry& entry) = 0;
};

class Entry final : public node::Responder {
 public:
  // `sender`: null if no client waits for its reply.
  // `blocks` owns the first arguments, which are not copied.
  void begin(Sender* sender, Args args, std::shared_ptr<const ArgBlocks> blocks = nullptr) {
    sender_ = sender;
    bytes_.clear();
    args_.clear();
    blocks_ = std::move(blocks);
    size_ = 0;
    if (blocks_) {
      args_ = blocks_->args;
      args = args.subspan(args_.size());
      for (const std::string_view arg : args_) size_ += arg.size();
    }
    size_t copied = 0;
    for (const std::string_view arg : args) copied += arg.size();
    if (copied > bytes_.capacity()) bytes_.reserve(copied);
    size_ += copied;
    for (const std::string_view arg : args) bytes_ += arg;
    size_t at = 0;
    for (const std::string_view arg : args) {
      args_.push_back(std::string_view(bytes_).substr(at, arg.size()));
      at += arg.size();
    }
    command = state_command = nullptr;
    refusal.clear();
    is_done = is_sent = is_dropped = is_retried = is_doubtful = has_turn = false;
    operation = {};
    grants.reset();
  }
  // Called when the client is gone, or has its reply.
  void end() {
    sender_ = nullptr;
    if (on_leaving) on_leaving();
  }
  bool is_leaving() const { return !sender_ || sender_->is_leaving(); }
  bool is_client_behind() const { return sender_ && sender_->is_behind(); }
  void end_connection() {
    if (sender_) sender_->end_at(*this);
  }
  Job job() const { return {command, args(), database, false, inspects}; }
  // Its first argument, with the prefix of its database.
  std::string key() const { return partition::database_key(database, args_[1]); }

  Args args() const { return args_; }
  size_t size() const { return size_; }
  const std::shared_ptr<const ArgBlocks>& blocks() const { return blocks_; }
  // The charge for the command: the copies that running it makes, and a request for each argument.
  size_t memory() const { return memory_for(size(), args_.size()); }
  static size_t memory_for(size_t bytes, size_t args) {
    // A larger command is not forwarded, and its transaction charges for its own copies.
    constexpr size_t kRunBytes = 192, kCopies = 4, kArgBytes = 112;
    return held_memory_for(bytes, args) + kRunBytes +
           (kCopies * std::min(bytes, txn::kEntryBytesMax)) +
           (kArgBytes * std::min(args, kForwardedArgsMax));
  }
  // The part of it that the entry itself takes.
  static size_t held_memory_for(size_t bytes, size_t args) {
    constexpr size_t kEntryBytes = 320;
    return kEntryBytes + bytes + (sizeof(std::string_view) * args);
  }
  // Null once the client is gone.
  CountedPtr<MemoryAccount> client_account() const {
    return sender_ ? sender_->account() : nullptr;
  }
  // An empty charge on its connection's account, for the data that the command reads.
  std::shared_ptr<MemoryCharge> make_charge() const {
    return std::make_shared<MemoryCharge>(client_account());
  }
  // The charge is abandoned once the client leaves, which ends its waits in queues (RE2).
  std::shared_ptr<MemoryCharge> until_leaving(std::shared_ptr<MemoryCharge> charge) {
    charge->set_abandoned_check([self = CountedPtr<Entry>(this)] { return self->is_leaving(); });
    return charge;
  }
  size_t capacity() const {
    return std::max(size_, bytes_.capacity()) + args_.capacity() * sizeof(std::string_view);
  }

  void answer(uint64_t, node::Response&& response) override {
    if (sender_) sender_->on_response(*this, std::move(response));
  }
  void reply(const Reply& reply) {
    if (sender_) sender_->on_reply(*this, reply);
  }
  // Takes turns with other work if the reply is long.
  void reply(Suspend s, const Reply& reply);
  Result<> admit_answer(size_t bytes) const override {
    const bool is_charged = sender_ && sender_->account() && bytes > memory();
    return is_charged ? sender_->account()->admit(bytes) : Result<>();
  }
  bool is_there() const override { return sender_ != nullptr; }
  const MemoryAccount* account() const override {
    return sender_ ? sender_->account().get() : nullptr;
  }
  bool is_abandoned() const override { return !sender_ || sender_->is_overdue(); }

  node::Meter::Begun begun;          // for the node's operators
  const Command* command = nullptr;  // null: it is refused
  std::string refusal;               // the error text, if it is refused
  bool is_done = false;              // it waits for those ahead of it
  bool is_sent = false;              // its reply has left in parts
  std::string written;               // its reply, if it is done
  // Its command if that sets the connection's state, also when it is refused.
  const Command* state_command = nullptr;
  bool is_dropped = false;  // the node had no room for its arguments
  // From the moment when it is authorized:
  uint64_t client = 0;  // its id
  int database = 0;
  bool inspects = false;                         // as in Job
  bool has_turn = false;                         // its connection's WATCH holds a claim
  std::shared_ptr<const access::Grants> grants;  // of a command with a scope (unit.h)
  std::function<void()> on_leaving;              // of a blocked command
  // For a command that is one request to the service:
  OperationId operation;
  Time until;                // of all its attempts
  bool is_retried = false;   // by the router
  bool is_doubtful = false;  // an attempt may have been executed

 private:
  Sender* sender_ = nullptr;
  std::string bytes_;
  std::vector<std::string_view> args_;  // in blocks_ and bytes_
  std::shared_ptr<const ArgBlocks> blocks_;
  size_t size_ = 0;
};

using Entries = std::vector<CountedPtr<Entry>>;

}  // namespace kahuna::gateway::redis
