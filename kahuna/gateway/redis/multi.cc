// Commands that concern the connection's own state: transactions of the client (MULTI, EXEC,
// DISCARD, WATCH and UNWATCH), QUIT and RESET.
#include <utility>

#include "kahuna/gateway/redis/connection.h"
#include "runtime/check.h"
#include "runtime/probe.h"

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
      if (!MUTANT(redis_discard_keeps_watches)) watched_.reset();
      return entry->reply(Reply::ok());
    case Control::kWatch:
      if (queued_) return entry->reply(Reply::error("ERR WATCH inside MULTI is not allowed"));
      if (!watched_) {
        watched_ = std::make_shared<std::vector<Watched>>();
        watched_memory_ = 0;
      }
      if (watched_->size() + entry->args().size() > kKeysMax)
        return entry->reply(
            Reply::error("ERR too many keys are watched; at most " + std::to_string(kKeysMax)));
      watched_memory_ += entry->memory();
      return run_watch(context_, entry, watched_);
    case Control::kUnwatch:
      if (queued_) return queue(*entry);
      watched_.reset();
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
    return entry.reply(Reply::error(
        has_room ? "ERR this command is not allowed inside MULTI"
                 : "ERR there are too many commands since MULTI: at most 4096, of 4 MiB together"));
  }
  auto kept = make_counted<Entry>();
  kept->begin(nullptr, entry.args());
  kept->command = entry.command;
  queued_->bytes += kept->size();
  queued_->memory += kept->memory();
  queued_->entries.push_back(std::move(kept));
  entry.reply(Reply::simple("QUEUED"));
}

void Connection::exec(const CountedPtr<Entry>& entry) {
  if (!queued_) return entry->reply(Reply::error("ERR EXEC without MULTI"));
  const std::unique_ptr<Queued> queued = std::move(queued_);
  WatchList watched = std::exchange(watched_, {});
  for (const CountedPtr<Entry>& each : queued->entries) {
    authorize(*each);  // rights may have changed since it was queued
    if (!each->command) return entry->reply(Reply::error(each->refusal));
  }
  if (queued->is_void && !MUTANT(redis_exec_ignores_errors))
    return entry->reply(
        Reply::error("EXECABORT Transaction discarded because of previous errors."));
  if (!watched) watched = std::make_shared<std::vector<Watched>>();
  for (const CountedPtr<Entry>& each : queued->entries) {
    std::optional<Reply>& reply = queued->replies.emplace_back();
    each->database = client_.database;  // a SELECT may be among them
    if (each->command->run_locally) reply = each->command->run_locally(each->args(), client_);
    if (each->command->control == Control::kUnwatch) reply = Reply::ok();
  }
  run_exec(context_, entry, std::move(*queued), std::move(watched));
}

void Connection::reset() {
  queued_.reset();
  watched_.reset();
  caller_.reset();
  client_.name.clear();
  client_.version = Version::kResp2;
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
