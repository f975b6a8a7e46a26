// Commands that concern the connection's own state: transactions of the client (MULTI, EXEC,
// DISCARD, WATCH and UNWATCH), QUIT and RESET.
#include <utility>

#include "kahuna/gateway/redis/connection.h"
#include "runtime/check.h"

namespace kahuna::gateway::redis {

void Connection::control(const CountedPtr<Entry>& entry) {
  switch (entry->command->control) {
    case Control::kNone: UNREACHABLE("not a control command");
    case Control::kMulti:
      if (queued_) return entry->reply(Reply::error("ERR MULTI calls can not be nested"));
      queued_ = std::make_unique<Queued>();
      return entry->reply(Reply::ok());
    case Control::kExec: return exec(entry);
    case Control::kDiscard:
      if (!queued_) return entry->reply(Reply::error("ERR DISCARD without MULTI"));
      queued_.reset();
      unwatch();
      return entry->reply(Reply::ok());
    case Control::kWatch:
      if (queued_) return entry->reply(Reply::error("ERR WATCH inside MULTI is not allowed"));
      if (!watched_) {
        watched_ = std::make_shared<std::vector<Watched>>();
        watched_memory_ = 0;
      }
      if (watched_->size() + entry->args().size() - 1 > kKeysMax)
        return entry->reply(
            Reply::error("ERR too many keys are watched; at most " + std::to_string(kKeysMax)));
      watched_memory_ += entry->memory();
      if (!watcher_) watcher_ = std::make_shared<Watcher>();
      return run_watch(context_, entry, watched_, watcher_);
    case Control::kUnwatch:
      if (queued_) return queue(*entry);
      unwatch();
      return entry->reply(Reply::ok());
    case Control::kSubscribe: return queued_ ? queue(*entry) : subscribe(entry);
    case Control::kUnsubscribe: return queued_ ? queue(*entry) : unsubscribe(*entry);
    case Control::kQuit: leave(); return entry->reply(Reply::ok());
    case Control::kReset: reset(); return entry->reply(Reply::simple("RESET"));
  }
}

void Connection::queue(Entry& entry) {
  const bool has_room =
      queued_->entries.size() < kQueuedMax && queued_->bytes + entry.size() <= kRequestBytesMax;
  const Control control = entry.command->control;
  if (control == Control::kSubscribe || control == Control::kUnsubscribe || !has_room) {
    queued_->is_void = true;
    return entry.reply(
        Reply::error(has_room ? "ERR this command is not allowed inside MULTI"
                              : "ERR there are too many commands since MULTI: at most " +
                                    std::to_string(kQueuedMax) + ", of " +
                                    std::to_string(kRequestBytesMax >> 20) + " MiB together"));
  }
  if (entry.command->sets_state && entry.command->run_locally && !before_exec_)
    before_exec_ = std::make_unique<Settings>(client_.name, client_.version, client_.database);
  auto kept = make_counted<Entry>();
  kept->begin(nullptr, entry.args(), entry.blocks());
  kept->command = entry.command;
  queued_->bytes += kept->size();
  const bool is_large =
      queued_->bytes > txn::kEntryBytesMax || queued_->entries.size() > txn::kEntryKeysMax;
  queued_->memory +=
      is_large ? Entry::held_memory_for(kept->size(), kept->args().size()) : kept->memory();
  queued_->entries.push_back(std::move(kept));
  entry.reply(Reply::simple("QUEUED"));
}

void Connection::exec(const CountedPtr<Entry>& entry) {
  if (!queued_) return entry->reply(Reply::error("ERR EXEC without MULTI"));
  const bool is_batched = may_batch_block();
  std::unique_ptr<Queued> queued = std::move(queued_);
  WatchList watched = std::exchange(watched_, {});
  const bool has_failed_watch = std::exchange(has_failed_watch_, false);
  for (const CountedPtr<Entry>& each : queued->entries) {
    authorize(*each);  // rights may have changed since it was queued
    if (!each->command) return entry->reply(Reply::error(each->refusal));
  }
  if (queued->is_void)
    return entry->reply(
        Reply::error("EXECABORT Transaction discarded because of previous errors."));
  // Only a client with a successful WATCH expects nil, and then begins again.
  if (has_failed_watch)
    return entry->reply(
        watched && !watched->empty()
            ? Reply{.kind = Reply::Kind::kNilList}
            : Reply::error("EXECABORT Transaction discarded because its WATCH has failed."));
  // The transaction needs room for a copy of its values.
  if (queued->bytes > txn::kEntryBytesMax)
    if (const Result<> fits = MemoryCharge(account()).admit(queued->memory + queued->bytes);
        !fits && is_beyond_memory_budget(fits.error()))
      return entry->reply(reply_of(fits.error()));
  queued->replies.reserve(queued->entries.size());
  if (!watched) watched = std::make_shared<std::vector<Watched>>();
  for (const CountedPtr<Entry>& each : queued->entries) {
    std::optional<Reply>& reply = queued->replies.emplace_back();
    each->database = client_.database;  // a SELECT may be among them
    each->inspects = client_.inspects(*each->command);
    if (each->command->run_locally) reply = each->command->run_locally(each->args(), client_);
    if (each->command->control == Control::kUnwatch) reply = Reply::ok();
  }
  if (!is_batched)
    return run_exec(context_, entry, std::move(*queued), std::move(watched), watcher_);
  // Its reply must not end a later transaction.
  entry->state_command = nullptr;
  add_to_batch({entry, std::move(queued)});
}

void Connection::on_state_reply(const Entry& entry, const Reply& reply) {
  const Control control = entry.state_command->control;
  if (control == Control::kExec || control == Control::kDiscard) return end_transaction(reply);
  if (reply.kind != Reply::Kind::kError) return;
  if (control == Control::kWatch) {
    has_failed_watch_ = has_failed_watch_ || !queued_;
    return;
  }
  const bool is_fault_of_node = entry.is_dropped || ending_of(reply) == node::Ending::kUnavailable;
  if (!is_fault_of_node) return;
  leave();
  drops_input_ = true;
}

void Connection::end_transaction(const Reply& reply) {
  // A refused EXEC or DISCARD ends its transaction, too.
  if (std::exchange(queued_, nullptr)) unwatch();
  if (watcher_ && !watched_) end_turn(context_, *watcher_);
  const std::unique_ptr<Settings> before = std::move(before_exec_);
  if (!before || reply.kind == Reply::Kind::kList) return;
  client_.set_name(before->name);
  client_.version = before->version;
  client_.database = before->database;
  if (reply.kind != Reply::Kind::kError || reply.text.starts_with("EXECABORT")) return;
  leave();
  drops_input_ = true;
}

void Connection::unwatch() {
  watched_.reset();
  if (watcher_) end_turn(context_, *watcher_);
  has_failed_watch_ = false;
}

void Connection::reset() {
  queued_.reset();
  before_exec_.reset();
  unwatch();
  presented_.reset();
  monitor_.reset();
  caller_.reset();
  client_.set_name("");
  client_.version = Version::kResp2;
  client_.is_no_touch = false;
  client_.database = 0;
  context_.subscriptions.remove_all(client_.id, *this);
}

// Commands that the client has sent behind it are not executed.
void Connection::leave() {
  is_leaving_ = true;
  for (size_t i = next_; i < entries_.size(); ++i) {
    waiting_bytes_ -= entries_[i]->size();
    waiting_memory_ -= entries_[i]->memory();
    entries_[i]->end();
  }
  entries_.resize(next_);
}

}  // namespace kahuna::gateway::redis
