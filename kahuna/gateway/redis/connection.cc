#include "kahuna/gateway/redis/connection.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/clients.h"
#include "kahuna/gateway/redis/cluster/request.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/node/auth/caller.h"
#include "kahuna/node/auth/gate.h"
#include "runtime/check.h"
#include "runtime/memory_refusals.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kSpareMax = 256, kSpareBytesMax = 4096;
constexpr size_t kKeptPlaces = 16;  // of an idle connection
constexpr size_t kSubscriptionBytes = 256, kSubscriptionCopies = 2;
constexpr size_t kRoomBytes = size_t{256} << 10;

}  // namespace

Connection::Connection(http::Transport& transport, ServerContext& context, bool is_refused,
                       bool is_sentinel)
    : transport_(transport),
      context_(context),
      client_{.context = context,
              .id = ++context.port->last_client,
              .address = to_string(transport.stream().peer()),
              .since = transport.now(),
              .subscriber = this,
              .record = node::ClientConnection::of(transport.account().get())},
      input_(transport.account()),
      commands_(transport.account()) {
  is_of_sentinel = is_sentinel;
  ++context_.port->clients;
  context_.clients[client_.id] = &client_;
  if (!is_refused) return;
  ++context_.port->refused_clients;
  is_leaving_ = has_ended_ = true;
  transport_.write("-ERR max number of clients reached\r\n");
  transport_.finish(/*drops_input=*/true);
}

Connection::~Connection() {
  --context_.port->clients;
  context_.clients.erase(client_.id);
  context_.subscriptions.remove_all(client_.id, *this);
  for (const CountedPtr<Entry>& entry : entries_)
    if (entry) entry->end();
  // The node may be ending, so no request leaves from here.
  if (watcher_ && watcher_->turn)
    context_.cluster.host.scheduler->post(
        [context = context_.weak_from_this(), watcher = std::move(watcher_)] {
          if (const auto alive = context.lock()) end_turn(*alive, *watcher);
        });
}

// --- input ---

void Connection::take(ByteView bytes) {
  if (has_ended_) return;
  // A certificate or the anonymous role signs a client in, also before its first command is whole.
  if (account() && !account()->is_signed_in() && account()->pending_sign_ins == 0) {
    if (!caller_) caller_ = presented_ ? presented_ : make_caller({});
    caller_->sign_in(account());
  }
  context_.cluster.counters.received_bytes.add(bytes.size());
  reader_.add(bytes);
  advance();
  reader_.keep();
  Result<> held = input_.hold(reader_.memory_bytes());
  if (reader_.is_midway() && FAULT_POINT(redis_input_finds_no_memory)) held = fail(no_memory());
  if (!held) {
    SOMETIMES(redis_half_a_command_refused_for_memory);
    if (wants_input()) reader_.refuse(refusal_for(held.error(), reader_.memory_bytes()));
    advance();
    reader_.keep();
  }
  count_bytes();
  grown_bytes_ += bytes.size();
  await_rest();
}

void Connection::on_input_end() {
  input_ended_ = true;
  half_closed_since_ = transport_.now();
  notify_blocked();
}

void Connection::notify_blocked() {
  if (first_ < next_ && entries_[first_]->on_leaving) entries_[first_]->on_leaving();
}

void Connection::end_at(Entry& entry) {
  leave();
  on_replies(entry, {});
}

bool Connection::is_overdue() const {
  return input_ended_ &&
         transport_.now() - half_closed_since_ >= context_.limits.half_closed_timeout;
}

void Connection::flush() {
  if (has_ended_) return;
  advance();
  reader_.keep();
  count_bytes();
  await_rest();
}

void Connection::await_rest() {
  // The time does not run while this node is not reading.
  if (!reader_.is_midway() || !wants_input() || transport_.unsent_bytes() >= kUnreadBytesMax) {
    rest_due_ = Time::max();
  } else if (rest_due_ == Time::max() || grown_bytes_ >= context_.limits.body_progress_bytes) {
    rest_due_ = transport_.now() + context_.limits.body_timeout;
    grown_bytes_ = 0;
  }
}

void Connection::on_time() {
  std::exchange(reader_, {});  // an assignment would keep the memory
  add(Reader::Found::kNothing);
  entries_.back()->refusal = "ERR Protocol error: the rest of the command did not come in time";
  is_leaving_ = drops_input_ = true;
}

bool Connection::wants_input() const {
  return !is_leaving_ && entries_.size() - first_ < kWaitingMax &&
         waiting_bytes_ < kWaitingBytesMax && (entries_.empty() || has_room());
}

bool Connection::has_room() const {
  return !account() || account()->admit(kRoomBytes);
}

void Connection::advance() {
  for (bool has_progress = true; has_progress;) {
    has_progress = read();
    has_progress |= begin();
  }
  if (entries_.empty()) {
    work_ = {};
    loaded_scripts_.clear();
  }
  if (!is_leaving_ || has_ended_ || !entries_.empty()) return;
  has_ended_ = true;
  transport_.finish(drops_input_);
}

bool Connection::read() {
  bool any = false;
  while (wants_input()) {
    const Result<Reader::Found> found = reader_.next();
    if (found && *found == Reader::Found::kNothing) {
      is_leaving_ = input_ended_;
      break;
    }
    any = true;
    add(found ? *found : Reader::Found::kNothing);
    if (found) continue;
    is_leaving_ = drops_input_ = true;
    entries_.back()->refusal = "ERR " + found.error().text;
  }
  return any;
}

std::string Connection::refusal_for(Error refusal, size_t bytes) const {
  return reply_of(refusal_for_request(std::move(refusal), account(),
                                      bytes + (queued_ ? queued_->memory : 0)))
      .text;
}

void Connection::add(Reader::Found found) {
  rest_due_ = Time::max();
  CountedPtr<Entry> entry;
  if (context_.spare.empty()) {
    entry = make_counted<Entry>();
  } else {
    entry = std::move(context_.spare.back());
    context_.spare.pop_back();
  }
  // The entry takes over the blocks, and their charge.
  if (reader_.blocks()) input_.set(reader_.kept_bytes());
  size_t bytes = 0;
  for (const std::string_view arg : reader_.args()) bytes += arg.size();
  Result<> admitted =
      account() ? account()->admit(Entry::memory_for(bytes, reader_.args().size())) : Result<>();
  if (FAULT_POINT(redis_command_finds_no_memory)) admitted = fail(no_memory());
  entry->begin(this, admitted ? Args(reader_.args()) : Args(),
               admitted && found == Reader::Found::kRequest ? reader_.blocks() : nullptr);
  if (found == Reader::Found::kTooLarge) entry->refusal = reader_.refusal();
  if (found == Reader::Found::kRequest && admitted) validate(*entry);
  if (found == Reader::Found::kRequest && !admitted) {
    SOMETIMES(redis_command_refused_for_memory);
    entry->refusal = refusal_for(admitted.error(),
                                 input_.bytes() + Entry::memory_for(bytes, reader_.args().size()));
  }
  entry->is_dropped =
      found == Reader::Found::kTooLarge || (found == Reader::Found::kRequest && !admitted);
  if (entry->is_dropped) {
    const Command* named = found == Reader::Found::kTooLarge
                               ? known_commands().find(reader_.refused_name())
                               : known_commands().find(Args(reader_.args()));
    if (named && named->sets_state) entry->state_command = named;
  }
  waiting_memory_ += entry->memory();
  commands_.add(entry->memory());
  entry->begun = context_.begin(entry->command);
  client_.last_command = entry->command;
  waiting_bytes_ += entry->size();
  entries_.push_back(std::move(entry));
}

void Connection::validate(Entry& entry) const {
  const Args args = entry.args();
  const Command* command = known_commands().find(args);
  if (!command) {
    entry.refusal = "ERR unknown command '" + printable(args[0]) + "', with args beginning with: ";
    constexpr size_t kShownMax = 128;
    for (size_t i = 1; i < args.size() && entry.refusal.size() < kShownMax; ++i)
      entry.refusal += "'" + printable(args[i]) + "' ";
    return;
  }
  if (!command->takes(args.size())) {
    entry.refusal = wrong_arity(command->name).text;
    return;
  }
  if (command->sets_state) entry.state_command = command;
  entry.refusal = refuse_keys(*command, args);
  if (entry.refusal.empty()) entry.command = command;
}

// --- turns ---

bool Connection::is_read(const Entry& entry) {
  return entry.command && is_single_read(*entry.command, entry.args());
}

bool Connection::is_behind() const {
  const size_t unsent = transport_.unsent_bytes();
  return unsent >= kUnreadBytesMax || (unsent > kRoomBytes && !has_room());
}

bool Connection::begin() {
  bool any = false;
  if (running_ == 0 && batch_delay_.has_batch())
    batch_delay_.on_batch_end(entries_.size() - next_, transport_.now());
  while (running_ == 0 && next_ < entries_.size()) {
    const CountedPtr<Entry> entry = entries_[next_];
    if (is_read(*entry) && is_behind()) {
      SOMETIMES(redis_read_waits_for_its_client);
      break;  // flush() follows
    }
    if (yields() || awaits_caller(entry) || awaits_more_commands()) break;
    any = true;
    start(entry);
  }
  return any;
}

bool Connection::yields() {
  if (is_yielding_ || work_ < WorkBudget::kQuantum) return is_yielding_;
  WorkBudget& budget = context_.cluster.host.scheduler->budget;
  if (!budget.is_spent()) return false;
  is_yielding_ = true;
  budget.wait(work_, lifetime_.guard([this] {
    is_yielding_ = false;
    if (!has_ended_) begin();
    transport_.request_flush();
  }));
  return true;
}

void Connection::start(const CountedPtr<Entry>& entry) {
  ++next_;
  ++running_;
  if (input_ended_) half_closed_since_ = transport_.now();
  if (signs_in(entry)) return;
  authorize(*entry);
  entry->has_turn = has_turn();
  const Command* command = entry->command;
  if (!command) {
    if (queued_) queued_->is_void = true;
    return entry->reply(Reply::error(entry->refusal));
  }
  if (refuses_while_starting(*entry)) return;
  if (answers_as_subscriber(*entry)) return;
  if (command->control != Control::kNone) return control(entry);
  if (queued_) return queue(*entry);
  if (command->run_locally) return entry->reply(command->run_locally(entry->args(), client_));
  if (!is_job(*command)) {
    // next_joins() lets no other such command into a batch.
    if (batch_ != nullptr || loaded_scripts_.skips(*entry, context_.port->scripts))
      return entry->reply(LoadedScripts::reply_to(*entry));
    loaded_scripts_.on_start(*entry, context_.port->scripts);
    return run_in_scope(context_, entry);
  }
  if (command->timeout_at != 0) return run_blocking(context_, entry, caller_);
  if (batch_ == nullptr && is_read(*entry) && !entry->has_turn && !are_reads_interrupted())
    return start_reads(entry);
  add_to_batch({entry});
}

// The service would refuse these commands, too. But clients of Redis know LOADING, and wait it out.
bool Connection::refuses_while_starting(Entry& entry) {
  if (context_.cluster.service.view().is_open()) return false;
  const Command& command = *entry.command;
  const bool uses_keys = queued_ ? command.control == Control::kExec
                                 : command.run || command.control == Control::kWatch ||
                                       command.control == Control::kSubscribe ||
                                       (command.run_in_scope && !command.serves_at_start);
  if (!uses_keys) return false;
  entry.reply(still_starting());
  return true;
}

// Only the first read has begun. The others begin when a round has answered them.
void Connection::start_reads(const CountedPtr<Entry>& first) {
  const size_t begin = next_ - 1;
  size_t end = next_;
  for (; end < entries_.size() && end - begin < round_reads_max_; ++end) {
    if (is_read(*entries_[end])) authorize(*entries_[end]);
    if (!is_read(*entries_[end])) break;
  }
  if (end == next_) return send_request(first);
  read_round(context_.cluster, context_.seen, std::span(entries_).subspan(begin, end - begin),
             [this, first](Outcomes outcomes) {
               if (first->is_there()) end_round(std::move(outcomes));
             });
}

void Connection::end_round(Outcomes outcomes) {
  const size_t answered = static_cast<size_t>(
      std::ranges::find_if(outcomes, [](const auto& each) { return !each; }) - outcomes.begin());
  // A read that has failed is not tried again, so that no read waits for several timeouts.
  for (size_t i = answered; i < outcomes.size(); ++i) {
    if (!outcomes[i]) continue;
    Entry& failed = *entries_[next_ - 1 + i];
    failed.refusal = reply_of(outcomes[i]->error).text;
    failed.command = nullptr;
  }
  // One partial round is usual. More mean busy keys or large values, where long rounds waste reads.
  const bool is_partial = answered < outcomes.size();
  if (!is_partial) round_reads_max_ = std::min(2 * round_reads_max_, kWaitingMax);
  if (std::exchange(was_round_partial_, is_partial) && is_partial)
    round_reads_max_ = std::max(2 * answered, kRoundReadsMin);
  // In an outage each round takes a timeout, so the next one takes all reads.
  if (!outcomes[answered - 1]->ok()) round_reads_max_ = kWaitingMax;
  // A read that needs a transaction ends the round. When it is the first, it opens a batch.
  std::vector<Reply> replies;
  while (replies.size() < answered) {
    const Entry& entry = *entries_[first_ + replies.size()];
    std::optional<Reply> reply =
        read_response(*entry.command, entry.args(), *outcomes[replies.size()], context_.cluster);
    if (!reply) break;
    replies.push_back(*std::move(reply));
  }
  if (replies.empty()) return add_to_batch({entries_[first_]});
  next_ += replies.size() - 1;
  running_ += replies.size() - 1;
  for (size_t i = 0; i < replies.size(); ++i) {
    on_reply(*entries_[first_], replies[i]);
  }
}

void Connection::send_request(const CountedPtr<Entry>& entry) {
  node::Request request{.hides_versions = true, .inspects = entry->inspects};
  if (!make_request(entry->job(), request.command)) return run_transaction(context_, entry);
  request.takes_headers = !entry->command->fast_path;
  if (entry->command->writes) {
    entry->operation = context_.cluster.next_operation();
    request.command.operation = entry->operation;
    if (context_.event_setting.needs_events()) add_events(request.command);
  }
  request.timeout = context_.cluster.timeout();
  entry->until = context_.cluster.deadline();
  context_.cluster.service.ask(std::move(request), entry, 0);
}

// A request that was refused for the moment waits there for another leader, with the same id.
void Connection::retry(Entry& entry, Timestamp age) {
  entry.is_retried = true;
  node::Request request{.age = age, .hides_versions = true, .inspects = entry.inspects};
  CHECK(make_request(entry.job(), request.command));
  request.command.operation = entry.operation;
  if (entry.command->writes && context_.event_setting.needs_events()) add_events(request.command);
  request.again = entry.is_doubtful;
  context_.cluster.router.send(
      std::move(request), entry.until,
      [entry = CountedPtr<Entry>(&entry)](node::Response&& response) {
        entry->answer(0, std::move(response));
      },
      entry.until_leaving(entry.make_charge()));
}

// --- replies ---

void Connection::on_response(Entry& entry, node::Response&& response) {
  const ErrorCode code = response.error.code;
  if (!response.ok()) {
    if (!entry.is_retried) {
      const bool is_too_old = code == ErrorCode::kTooOld;
      if (is_too_old) entry.operation = context_.cluster.next_operation();
      entry.is_doubtful = node::may_have_run(code);
      const Cluster& cluster = context_.cluster;
      const bool has_queued = node::is_queue_timeout(response.error);
      if (has_queued && !is_leaving()) entry.until = cluster.deadline();  // RE2
      const bool is_late =
          !entry.is_doubtful &&
          cluster.host.clock->now() >= entry.until - Deadline::margin(cluster.timeout());
      if (is_too_old || (may_retry(code) != Retry::kNever && !is_late))
        return retry(entry, has_queued && entry.command->writes ? response.age : Timestamp());
    } else if (entry.is_doubtful && !response.replayed) {
      response.error.code = ErrorCode::kUnknown;
    }
  }
  std::optional<Reply> reply =
      read_response(*entry.command, entry.args(), response, context_.cluster);
  if (!reply) return run_transaction(context_, CountedPtr<Entry>(&entry));
  on_reply(entry, *reply);
}

std::optional<Version> Connection::version_for_parts(const Entry& entry) const {
  if (&entry != entries_[first_].get() || subscriptions() > 0) return std::nullopt;
  return client_.version;
}

size_t Connection::send(std::span<const Reply> replies) {
  context_.scratch.clear();
  for (const Reply& reply : replies) write(context_.scratch, reply, client_.version);
  output(context_.scratch);
  const size_t bytes = context_.scratch.size();
  if (context_.scratch.capacity() > kRoomBytes) std::string().swap(context_.scratch);
  return bytes;
}

void Connection::on_replies(Entry& entry, std::span<const Reply> replies) {
  entry.begun.end(replies.empty() ? node::Ending::kOk : ending_of(replies[0]), [&] {
    return node::Meter::Subject{account().get(), logged_key(entry.command, entry.args())};
  });
  if (entry.grants && !replies.empty() && replies[0].kind == Reply::Kind::kError &&
      replies[0].text.starts_with("NOPERM") && caller_)
    caller_->note("denied", printable(replies[0].text));
  if (!replies.empty()) loaded_scripts_.on_reply(replies[0]);
  if (entry.state_command && !replies.empty()) on_state_reply(entry, replies[0]);
  --running_;
  if (&entry == entries_[first_].get()) {
    // A local command, such as CLIENT LIST, has also formatted its reply.
    const size_t weight = entry.command && entry.command->run_locally ? 16 : 1;
    const Duration work = collections::work_of_bytes(entry.is_sent ? 0 : weight * send(replies));
    work_ += work;
    context_.cluster.host.scheduler->budget.count(work);
    release(std::move(entries_[first_++]));
    retire();
  } else {
    entry.written.clear();
    for (const Reply& reply : replies) write(entry.written, reply, client_.version);
    held_bytes_ += entry.written.size();
    commands_.add(entry.written.size());
    entry.is_done = true;
  }
  transport_.request_flush();
}

void Connection::retire() {
  for (; first_ < next_ && entries_[first_]->is_done; ++first_) {
    output(entries_[first_]->written);
    held_bytes_ -= entries_[first_]->written.size();
    release(std::move(entries_[first_]));
  }
  if (first_ == entries_.size()) {
    entries_.capacity() > kKeptPlaces ? Entries().swap(entries_) : entries_.clear();
    first_ = next_ = 0;
  } else if (first_ >= kWaitingMax) {
    entries_.erase(entries_.begin(), entries_.begin() + static_cast<std::ptrdiff_t>(first_));
    next_ -= first_;
    first_ = 0;
  }
}

void Connection::release(CountedPtr<Entry> entry) {
  waiting_bytes_ -= entry->size();
  waiting_memory_ -= entry->memory();
  entry->end();
  if (context_.spare.size() < kSpareMax &&
      entry->capacity() + entry->written.capacity() <= kSpareBytesMax)
    context_.spare.push_back(std::move(entry));
}

void Connection::count_bytes() {
  input_.set(reader_.memory_bytes());
  commands_.set(waiting_memory_ + held_bytes_ + client_.name.size() +
                kSubscriptionCopies * name_bytes + kSubscriptionBytes * subscriptions() +
                (queued_ ? queued_->memory : 0) + (watched_ ? watched_memory_ : 0));
}

// --- the end ---

void Connection::close() {
  is_leaving_ = true;
  notify_blocked();
  transport_.request_flush();
}

}  // namespace kahuna::gateway::redis
