#include "kahuna/client/dispatcher.h"

#include <algorithm>

#include "kahuna/client/limits.h"
#include "kahuna/client/request.h"
#include "kahuna/partition/format/position.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/reason_texts.h"
#include "runtime/retry_pause.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"

namespace kahuna::client {
namespace {

// Request id = (generation << kSlotBits | slot) << kAttemptBits | attempt.
constexpr uint32_t kSlotBits = 20;
constexpr uint32_t kAttemptBits = 8;
constexpr size_t kSlotsMax = size_t{1} << kSlotBits;
constexpr uint64_t kGenerationsMax = uint64_t{1} << (64 - kSlotBits - kAttemptBits);
constexpr uint32_t kHopsMax = 4;
constexpr size_t kRequestOverheadBytes = 1024;
constexpr size_t kErrorTextBytesMax = 512;
constexpr size_t kKeptStringBytes = 4096;
// The margin of a deadline is a fifth of the timeout, up to this (C11).
constexpr Duration kMarginMax = Duration::seconds(1);
// Partitions store replies for 15 seconds. So an id with such a watermark outlasts the default timeout.
constexpr Duration kWatermarkAgeMax = Duration::seconds(5);
// The timer visits every slot, so it runs less often in a large table.
constexpr Duration kTimerGrain = Duration::millis(1), kTimerGrainPerSlot = Duration::nanos(250);

size_t slot_of(uint64_t number) {
  return number & (kSlotsMax - 1);
}

uint64_t request_id(const Operation& operation) {
  return operation.number << kAttemptBits | operation.attempt;
}

void empty(std::string& text) {
  if (text.capacity() > kKeptStringBytes) {
    text = std::string();
  } else {
    text.clear();
  }
}

Error no_credit() {
  return {ErrorCode::kOverloaded, Reason::kQueueTimeout,
          "the request has waited in the client, behind earlier ones that the node or the network "
          "cannot take so fast. Send fewer requests at a time"};
}

// No two clients share a stream. A host never repeats a timer's id, whatever copy of it a client
// has, and the instant separates the clients of a host that has restarted with the same seed.
RandomStream stream_of_new_client(const Host& host, uint64_t entity) {
  const Time now = host.clock->now();
  const TimerId serial = host.clock->call_at(now, [] {});
  host.clock->cancel(serial);
  return host.random("client", entity)
      .split("serial", serial)
      .split("instant", static_cast<uint64_t>(now.nanos()));
}

}  // namespace

Error value_too_large() {
  return {ErrorCode::kTooLarge,
          "the value exceeds the limit of " + std::to_string(kValueBytesMax) + " bytes (1 MiB)"};
}

std::unique_ptr<Client> Client::create(Host& host, Options options) {
  return std::make_unique<Dispatcher>(host, std::move(options));
}

Dispatcher::Dispatcher(const Host& host, Options options)
    : host_(host),
      options_(std::move(options)),
      random_(stream_of_new_client(host, options_.entity)),
      alive_(std::make_shared<bool>(true)) {
  CHECK_LE(options_.in_flight_max, kSlotsMax);
  client_id_ = random_.next();
  for (const Address& endpoint : options_.endpoints) find_or_add_node(endpoint);
  if (!sessions_.empty()) home_ = random_.below(sessions_.size());
}

Dispatcher::~Dispatcher() {
  *alive_ = false;
  host_.clock->cancel(timer_);
}

// --- taking operations in ---------------------------------------------------------------------

void Dispatcher::reject(Completion done, Error error) {
  host_.scheduler->post(
      [alive = alive_, done = std::move(done), error = std::move(error)]() mutable {
        if (*alive) complete_with_error(std::move(done), error);
      });
}

Operation* Dispatcher::admit(wire::RequestKind kind, std::string_view key,
                             std::optional<Duration> timeout, Completion done, size_t extra_bytes,
                             Duration waits) {
  if (closed_) {
    reject(std::move(done),
           Error(ErrorCode::kClosed, Reason::kClientClosed, "the client was closed"));
    return nullptr;
  }
  if (options_.endpoints.empty()) {
    reject(std::move(done), Error(ErrorCode::kInvalid, "Options::endpoints names no node"));
    return nullptr;
  }
  const size_t bytes = key.size() + extra_bytes;
  if (bytes > codec::kFrameBytesMax - kRequestOverheadBytes) {
    reject(
        std::move(done),
        Error(ErrorCode::kTooLarge,
              "a request of " + std::to_string(bytes) + " bytes; at most " +
                  std::to_string(codec::kFrameBytesMax - kRequestOverheadBytes) + " fit a frame"));
    return nullptr;
  }
  if (active_ >= (is_urgent(kind) ? kSlotsMax : options_.in_flight_max)) {
    SOMETIMES(client_in_flight_max);
    reject(std::move(done), Error(ErrorCode::kOverloaded, Reason::kQueueFull,
                                  "too many operations in flight: " + std::to_string(active_)));
    return nullptr;
  }
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<uint32_t>(operations_.size()));
    operations_.push_back(std::make_unique<Operation>());
    dues_.push_back(Time::max());
  }
  const uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  ++active_;
  Operation& operation = *operations_[slot];
  CHECK_EQ(operation.state, Operation::State::kFree);
  renumber(operation, slot);
  operation.state = Operation::State::kPaused;
  operation.kind = kind;
  operation.key.assign(key);
  operation.position = kind == wire::RequestKind::Scan ? partition::positions_of_space(key).start
                                                       : partition::position_of(key);
  if (options_.ephemeral)
    operation.position.resize(partition::space_start(operation.position).size());
  operation.at = kLatest;
  operation.age = {};
  operation.may_wait = waits > Duration();
  operation.copy_after = options_.attempt_timeout + waits;
  const Duration total = std::max(timeout.value_or(options_.timeout), Duration::nanos(1)) + waits;
  operation.deadline = {host_.clock->now(), total, std::min(total / 5, kMarginMax)};
  operation.done = std::move(done);
  return &operation;
}

void Dispatcher::renumber(Operation& operation, size_t slot) {
  last_generation_ = last_generation_ % (kGenerationsMax - 1) + 1;
  operation.number = last_generation_ << kSlotBits | slot;
}

Completion Dispatcher::release(Operation& operation) {
  CHECK_GT(active_, size_t{0});
  --active_;
  free_slots_.push_back(static_cast<uint32_t>(slot_of(operation.number)));
  dues_[slot_of(operation.number)] = Time::max();
  Completion done = std::move(operation.done);
  operation.done = std::monostate();
  operation.state = Operation::State::kFree;
  operation.number = 0;
  empty(operation.key);
  empty(operation.value);
  empty(operation.body);
  operation.is_write = false;
  empty(operation.cursor);
  operation.limit = 0;
  operation.options = SetOptions();
  operation.sequence = 0;
  operation.birth.reset();
  operation.attempt = 0;
  operation.node = operation.avoid = operation.target = kNoNode;
  operation.hops = operation.pauses = operation.moves = operation.open_copies = 0;
  operation.has_relay_failed = false;
  operation.maybe_executed = false;
  operation.last_error.reset();
  return done;
}

Operation* Dispatcher::find(uint64_t id) {
  return find_number(id >> kAttemptBits);
}

Operation* Dispatcher::find_number(uint64_t number) {
  const size_t slot = slot_of(number);
  if (slot >= operations_.size()) return nullptr;
  Operation& operation = *operations_[slot];
  if (operation.state == Operation::State::kFree || operation.number != number) return nullptr;
  return &operation;
}

void Dispatcher::set(std::string_view key, std::string_view value, SetOptions options,
                     Callback<void(Result<WriteReply>)> done) {
  if (value.size() > kValueBytesMax) return reject(std::move(done), value_too_large());
  const size_t extra = value.size() + (options.if_value ? options.if_value->size() : 0);
  Operation* operation =
      admit(wire::RequestKind::Set, key, options.timeout, std::move(done), extra);
  if (!operation) return;
  operation->value.assign(value);
  operation->options = std::move(options);
  dispatch(*operation);
}

void Dispatcher::remove(std::string_view key, std::optional<Duration> timeout,
                        Callback<void(Result<WriteReply>)> done) {
  Operation* operation = admit(wire::RequestKind::Delete, key, timeout, std::move(done));
  if (operation) dispatch(*operation);
}

void Dispatcher::get(std::string_view key, std::optional<Duration> timeout,
                     Callback<void(Result<std::optional<Value>>)> done) {
  Operation* operation = admit(wire::RequestKind::Get, key, timeout, std::move(done));
  if (operation) dispatch(*operation);
}

void Dispatcher::exists(std::string_view key, std::optional<Duration> timeout,
                        Callback<void(Result<ExistsReply>)> done) {
  Operation* operation = admit(wire::RequestKind::Exists, key, timeout, std::move(done));
  if (operation) dispatch(*operation);
}

void Dispatcher::scan(std::string_view bucket, std::string_view cursor, uint32_t limit,
                      std::optional<Duration> timeout, Callback<void(Result<Page>)> done) {
  bucket = bucket_meant(bucket, cursor);
  if (cursor.empty() && bucket.ends_with('/'))
    done = [=, this, shorter = std::string(bucket.substr(0, bucket.size() - 1)),
            done = std::move(done)](Result<Page> page) mutable {
      if (!page || !page->items.empty() || !page->cursor.empty()) return done(std::move(page));
      scan(shorter, "", limit, timeout, std::move(done));
    };
  Operation* operation =
      admit(wire::RequestKind::Scan, bucket, timeout, std::move(done), cursor.size());
  if (!operation) return;
  operation->cursor.assign(cursor);
  operation->limit = limit;
  dispatch(*operation);
}

void Dispatcher::ask(Request request, Callback<void(Result<Reply>)> done) {
  if (request.kind == kInvalidCall && !request.value.empty())
    return reject(std::move(done), Error(ErrorCode::kInvalid, std::move(request.value)));
  Operation* operation = admit(wire::RequestKind(request.kind), request.key, request.timeout,
                               std::move(done), request.value.size() + request.body.size(),
                               request.waits);
  if (!operation) return;
  if (request.of_a_bucket) operation->position = partition::positions_of_space(request.key).start;
  operation->is_write = request.writes;
  operation->value = std::move(request.value);
  operation->body = std::move(request.body);
  operation->options = std::move(request.conditions);
  operation->cursor = std::move(request.cursor);
  operation->limit = request.limit;
  operation->at = request.at;
  operation->age = request.age;
  dispatch(*operation);
}

void Dispatcher::members(std::string_view wish, std::optional<Duration> timeout,
                         Callback<void(Result<WriteReply>)> done) {
  Operation* operation = admit(wire::RequestKind::Members, wish, timeout, std::move(done));
  if (operation) dispatch(*operation);
}

void Dispatcher::status(const Address& endpoint, Callback<void(Result<std::string>)> done) {
  ask_node(endpoint, wire::RequestKind::Status, {}, std::move(done));
}

void Dispatcher::scrub(const Address& endpoint, std::string_view node,
                       Callback<void(Result<std::string>)> done) {
  ask_node(endpoint, wire::RequestKind::Scrub, node, std::move(done));
}

void Dispatcher::ask_node(const Address& endpoint, wire::RequestKind kind, std::string_view key,
                          Callback<void(Result<std::string>)> done) {
  const size_t node = find_or_add_node(endpoint);
  if (node == kNoNode) {
    return reject(std::move(done),
                  Error(ErrorCode::kOverloaded, "this client already knows too many nodes"));
  }
  Operation* operation = admit(kind, key, std::nullopt, std::move(done));
  if (!operation) return;
  operation->target = node;
  dispatch(*operation);
}

void Dispatcher::move_leader(PartitionId partition, std::string_view node,
                             Callback<void(Result<>)> done) {
  Operation* operation = admit(wire::RequestKind::MoveLeader, node, std::nullopt, std::move(done));
  if (!operation) return;
  operation->partition = partition;
  dispatch(*operation);
}

void Dispatcher::close() {
  closed_ = true;
  std::vector<std::pair<Completion, Error>> finished;
  for (const auto& operation : operations_) {
    if (operation->state == Operation::State::kFree) continue;
    Error error =
        give_up(*operation, ErrorCode::kClosed, "the client was closed", Reason::kClientClosed);
    finished.emplace_back(release(*operation), std::move(error));
  }
  for (const auto& session : sessions_) session->drop();
  for (auto& [done, error] : finished) {
    const std::shared_ptr<bool> alive = alive_;
    complete_with_error(std::move(done), error);
    if (!*alive) return;
  }
}

std::vector<Address> Dispatcher::known_nodes() const {
  return roster_.empty() ? options_.endpoints : roster_;
}

// --- where to --------------------------------------------------------------------------------

size_t Dispatcher::find_or_add_node(const Address& address) {
  for (const auto& session : sessions_) {
    if (session->address() == address) return session->index();
  }
  size_t index = sessions_.size();
  if (index < kNodesMax) {
    sessions_.emplace_back();
  } else {
    // Full: take the place of a node that nobody speaks of any more.
    const auto stale =
        std::find_if(sessions_.begin(), sessions_.end(), [this](const auto& session) {
          const auto names = [&](const std::vector<Address>& list) {
            return std::find(list.begin(), list.end(), session->address()) != list.end();
          };
          return session->state() == Session::State::kIdle && !names(options_.endpoints) &&
                 !names(roster_);
        });
    if (stale == sessions_.end()) return kNoNode;
    index = static_cast<size_t>(stale - sessions_.begin());
    for (const auto& operation : operations_) {
      if (operation->node == index || operation->target == index) return kNoNode;
    }
    routes_.forget_node(index);
  }
  sessions_[index] = std::make_unique<Session>(host_, *this, index, address, options_);
  return index;
}

Time Dispatcher::earliest_retry() const {
  Time earliest = Time::max();
  for (const auto& session : sessions_) earliest = std::min(earliest, session->retry_at());
  return earliest;
}

bool Dispatcher::learn_route(const wire::Route* route) {
  if (!route || route->leader() == 0 || !route->address() || !route->start()) return false;
  const Result<Address> address = parse_address(route->address()->string_view());
  if (!address) return false;
  const size_t node = find_or_add_node(*address);
  if (node == kNoNode) return false;
  return routes_.learn({.start = text_of(route->start()),
                        .end = text_of(route->end()),
                        .generation = route->generation(),
                        .node = node});
}

void Dispatcher::learn_members(const wire::Hello& hello) {
  const Revision revision(hello.roster_revision());
  if (!hello.members() || hello.members()->size() == 0 || revision < roster_revision_) return;
  roster_revision_ = revision;
  roster_.clear();
  for (const wire::Member* member : *hello.members()) {
    if (!member->address() || roster_.size() >= kNodesMax) continue;
    if (auto address = parse_address(member->address()->string_view()))
      roster_.push_back(std::move(*address));
  }
  for (const Address& address : roster_) find_or_add_node(address);
}

void Dispatcher::stay_in_touch() {
  if (closed_) return;
  std::vector<Session*> members;
  for (const auto& session : sessions_)
    if (std::find(roster_.begin(), roster_.end(), session->address()) != roster_.end())
      members.push_back(session.get());
  const auto in_touch = [](const Session* session) {
    return session->state() != Session::State::kIdle;
  };
  if (members.empty() || std::any_of(members.begin(), members.end(), in_touch)) return;
  const Time now = host_.clock->now();
  const size_t first = random_.below(members.size());
  for (size_t k = 0; k < members.size(); ++k) {
    Session& session = *members[(first + k) % members.size()];
    if (session.resting(now)) continue;
    SOMETIMES(client_stays_in_touch);
    return session.open();
  }
}

void Dispatcher::advance(uint64_t watermark) {
  watermark_at_ = host_.clock->now();
  watermark_ = std::max(watermark_, Watermark(watermark));
}

// --- attempts --------------------------------------------------------------------------------

void Dispatcher::dispatch(Operation& operation) {
  const size_t node = operation.asks_a_node() ? pick_for_target(operation) : pick(operation);
  if (node == kNoNode) return pause_until(operation, earliest_retry());
  Session& session = *sessions_[node];
  operation.node = node;
  // The node announces its cluster once it has one, but that message may be lost.
  constexpr Duration kHandshakeAgain = Duration::millis(250);
  if (session.ready() && !session.has_cluster() &&
      host_.clock->now() - session.since() >= kHandshakeAgain && !is_awaited(session))
    session.drop();
  if (session.ready()) return transmit(operation, session);
  if (session.state() == Session::State::kIdle) session.open();
  operation.state = Operation::State::kQueued;
  arm(operation, host_.clock->now() + kRecheck);
}

void Dispatcher::transmit(Operation& operation, Session& session) {
  if (!session.has_cluster() && !operation.asks_a_node()) {
    operation.last_error = unreachable(
        session, {ErrorCode::kUnavailable, "this node is still starting, and has no cluster yet"});
    operation.avoid = session.index();
    return pause(operation);
  }
  const Time now = host_.clock->now();
  if (now >= operation.last_send()) {  // C11
    if (operation.state == Operation::State::kHeld) operation.last_error = no_credit();
    return operation.open_copies > 0 ? pause_until(operation, Time::max()) : end_now(operation);
  }
  if (operation.needs_credit() && !session.credit.has_room()) return hold(operation, session);
  if (operation.writes() && !operation.birth) {
    if (now - watermark_at_ > kWatermarkAgeMax) {
      SOMETIMES(idle_client_asks_for_a_watermark);
      session.ask_for_watermark();
      operation.state = Operation::State::kQueued;
      return arm(operation, now + kRecheck);
    }
    operation.birth = watermark_;
    operation.sequence = ++last_sequence_;
  }
  ++operation.attempt;
  // Another process may write what this one only reads, so such reads may take anybody's turn.
  const uint64_t client = last_sequence_ > 0 ? client_id_ : 0;
  const ByteView request = encode_request(builder_, operation, request_id(operation), client,
                                          watermark_, heard_, now, options_.ephemeral,
                                          options_.inspects);
  if (Result<> sent = session.send(request); !sent) {
    SOMETIMES(client_send_refused);
    operation.last_error = sent.error();
    return pause(operation);
  }
  operation.state = Operation::State::kSent;
  operation.sent_at = now;
  const size_t bytes = FAULT_POINT(request_spends_all_credit) ? Credit::kWindowMin : request.size();
  operation.credit = operation.needs_credit() ? session.credit.spend(bytes) : Credit::Spent();
  arm(operation, now + (session.is_responsive() ? options_.attempt_timeout : kRecheck));
}

void Dispatcher::elsewhere(Operation& operation) {
  if (operation.asks_a_node()) return on_target_failed(operation);
  operation.avoid = operation.node;
  if (++operation.hops > kHopsMax) return pause(operation);
  dispatch(operation);
}

void Dispatcher::pause(Operation& operation) {
  const ErrorCode cause = operation.last_error ? operation.last_error->code : ErrorCode::kOk;
  pause_until(operation, host_.clock->now() + retry_pause(operation.pauses++, cause, random_));
}

void Dispatcher::pause_until(Operation& operation, Time due) {
  operation.state = Operation::State::kPaused;
  operation.node = kNoNode;
  operation.hops = 0;
  arm(operation, std::max(due, host_.clock->now() + kTimerGrain));
}

void Dispatcher::end_now(Operation& operation) {
  operation.state = Operation::State::kPaused;
  operation.deadline = {host_.clock->now(), Duration()};
  arm(operation, operation.deadline.end());
}

Error Dispatcher::unreachable(const Session& session, const Error& reason) {
  return {ErrorCode::kUnavailable, reason.reason,
          to_string(session.address()) + ": " + reason.text.substr(0, kErrorTextBytesMax)};
}

void Dispatcher::scatter(Session& session, const Error& reason) {
  routes_.forget_node(session.index());
  session.held.clear();
  const bool has_only_incompatible_nodes =
      std::ranges::all_of(sessions_, &Session::is_incompatible);
  for (const auto& slot : operations_) {
    Operation& operation = *slot;
    if (operation.node != session.index()) continue;
    if (operation.state == Operation::State::kSent) {
      if (operation.writes()) operation.maybe_executed = true;
    } else if (operation.state != Operation::State::kQueued &&
               operation.state != Operation::State::kHeld) {
      continue;
    }
    // A node that refuses the handshake says more about the cause than an endpoint where none runs.
    const auto is_of_tls = [](const Error& error) {
      return error.reason == Reason::kTls || error.reason == Reason::kTlsMismatch;
    };
    if (is_of_tls(reason) || !operation.last_error || !is_of_tls(*operation.last_error))
      operation.last_error = unreachable(session, reason);
    if (has_only_incompatible_nodes)
      end_now(operation);
    else
      elsewhere(operation);
  }
}

void Dispatcher::on_session_ready(Session& session, const wire::Hello& hello) {
  if (closed_) return session.drop();
  replaced_since_.reset();
  advance(hello.watermark());
  if (!*cluster_) *cluster_ = ClusterId(hello.cluster());
  learn_members(hello);
  // Sending cannot complete an operation, nor lose the session, before this returns.
  for (const auto& operation : operations_) {
    const bool is_queued = operation->state == Operation::State::kQueued;
    if (is_queued && operation->node == session.index())
      transmit(*operation, session);
    else if (is_queued || wants_to_move(*operation))
      arm(*operation, host_.clock->now());
  }
}

void Dispatcher::on_members(Session&, const wire::Hello& hello) {
  SOMETIMES(client_hears_of_members);
  advance(hello.watermark());
  if (!*cluster_) *cluster_ = ClusterId(hello.cluster());
  learn_members(hello);
  stay_in_touch();
}

void Dispatcher::on_pong(Session& session, Watermark watermark) {
  advance(watermark.value());
  session.credit.return_all();
  send_held(session);
  for (const auto& operation : operations_)
    if (operation->state == Operation::State::kQueued && operation->node == session.index())
      transmit(*operation, session);
}

void Dispatcher::on_session_lost(Session& session, Session::State was, const Error& reason) {
  if (was == Session::State::kReady) SOMETIMES(client_connection_lost);
  // The operations that waited for it may have ended before: the next ones begin elsewhere.
  if (was != Session::State::kReady && home_ == session.index())
    home_ = (home_ + 1) % sessions_.size();
  if (reason.code == ErrorCode::kWrongCluster) on_other_cluster(session, reason);
  scatter(session, reason);
  if (was == Session::State::kReady) stay_in_touch();
}

void Dispatcher::on_other_cluster(const Session& session, const Error& reason) {
  // One endpoint may be wrong while our own nodes restart.
  constexpr Duration kReplacedAfter = Duration::seconds(5);
  if (std::ranges::any_of(sessions_, &Session::ready)) return;
  const Time now = host_.clock->now();
  if (!replaced_since_) replaced_since_ = now;
  if (now - *replaced_since_ < kReplacedAfter) return;
  for (const auto& operation : operations_) {
    if (operation->state != Operation::State::kQueued || operation->node != session.index())
      continue;
    operation->last_error = reason;
    end_now(*operation);
  }
}

void Dispatcher::on_response(Session& session, const wire::Response& response) {
  advance(response.watermark());
  // A version heard of counts as much as the node's watermark: what we write next must lie above
  // it.
  advance(response.stamp());
  // A listing of ephemeral keys has no snapshot, and names kLatest, which is no time.
  for (const Timestamp each : {Timestamp(response.version()), Timestamp(response.at())})
    if (each != kLatest) heard_ = std::max(heard_, each);
  if (response.items()) {
    for (const wire::Item* item : *response.items()) {
      advance(item->stamp());
      heard_ = std::max(heard_, Timestamp(item->version()));
    }
  }
  const bool learned = learn_route(response.route());
  Operation* operation = find(response.id());
  if (!operation) return;
  const bool current = operation->state == Operation::State::kSent &&
                       operation->node == session.index() &&
                       request_id(*operation) == response.id();
  if (current) return_credit(*operation, session, response);
  const auto code = static_cast<ErrorCode>(response.error());
  if (operation->asks_a_node() && session.index() != operation->target) {
    if (!current) return;
    if (code != ErrorCode::kOk && may_retry(code) != Retry::kNever)
      return on_target_failed(*operation);
  }
  if (code != ErrorCode::kOk)
    return current ? attempt_failed(*operation, response, learned)
                   : earlier_copy_ended(*operation, refuses_copy(code));
  // Another attempt may still change a provisional answer.
  if (!current && response.provisional()) return earlier_copy_ended(*operation, /*is_refused=*/true);
  if (!well_formed(operation->kind, response)) {
    const Error reason(ErrorCode::kDamaged, "the response is malformed");
    session.drop();
    return scatter(session, reason);
  }
  if (!current) SOMETIMES(client_late_answer_used);
  operation->avoid = kNoNode;
  complete_with_response(release(*operation), response);
}

void Dispatcher::leave_copy_open(Operation& operation) {
  if (operation.writes()) ++operation.open_copies;
}

void Dispatcher::earlier_copy_ended(Operation& operation, bool is_refused) {
  if (operation.open_copies == 0) return;
  --operation.open_copies;
  operation.maybe_executed |= !is_refused;
  const Time now = host_.clock->now();
  if (operation.state == Operation::State::kPaused && now >= operation.deadline.end_of_wait())
    arm(operation, now);
}

void Dispatcher::attempt_failed(Operation& operation, const wire::Response& response,
                                bool route_learned) {
  const auto code = static_cast<ErrorCode>(response.error());
  std::string text = response.text() ? response.text()->str() : std::string(name_of(code));
  const Reason reason = reason_or_of_text(Reason{response.reason()}, text);
  if (text.size() > kErrorTextBytesMax) text.resize(kErrorTextBytesMax);
  if (reason == Reason::kStoreLost) {
    operation.maybe_executed = false;
    operation.open_copies = 0;
    renumber(operation, slot_of(operation.number));
  }
  const Next next = judge(operation, code);
  if (next == Next::kFinish || operation.asks_a_node()) {
    const bool known = response.error() <= static_cast<uint8_t>(ErrorCode::kDenied);
    // Only the refusal that is stored under the id speaks for the other attempts too.
    Error error = operation.is_in_doubt() && !response.replayed()
                      ? Error(ErrorCode::kUnknown, reason,
                              text + "; it may have happened: read before writing again")
                      : Error(known ? code : ErrorCode::kInvalid, reason, std::move(text));
    return complete_with_error(release(operation), error);
  }
  operation.last_error = Error(code, reason, std::move(text));
  // The node is healthy, and the age keeps the write's place in the queue.
  const bool has_queued = reason == Reason::kQueueTimeout && refuses_copy(code) && operation.writes();
  if (has_queued && !operation.age) operation.age = Timestamp(response.age());
  if (next == Next::kRefresh) {
    const bool advanced = watermark_ > *operation.birth;
    operation.birth.reset();
    operation.avoid = kNoNode;
    if (!advanced || ++operation.hops > kHopsMax) return pause(operation);
    return dispatch(operation);
  }
  if (next == Next::kPause || has_queued) {
    operation.avoid = kNoNode;
    return pause(operation);
  }
  if (!route_learned) routes_.forget(operation.position);
  if (next == Next::kElsewhere) return elsewhere(operation);
  operation.avoid = operation.node;
  pause(operation);
}

// --- time ------------------------------------------------------------------------------------

void Dispatcher::arm(Operation& operation, Time due) {
  wake_at(dues_[slot_of(operation.number)] = std::min(due, operation.deadline.end()));
}

void Dispatcher::wake_at(Time due) {
  if (timer_ != 0 && timer_due_ <= due) return;
  host_.clock->cancel(timer_);
  timer_due_ = due;
  timer_ = host_.clock->call_at(due, [this] { on_timer(); });
}

std::optional<Error> Dispatcher::on_due(Operation& operation) {
  const Time now = host_.clock->now();
  CHECK(operation.state != Operation::State::kHeld || !sessions_[operation.node]->held.empty());
  if (now >= operation.deadline.end()) {
    if (operation.state == Operation::State::kHeld) operation.last_error = no_credit();
    if (operation.state == Operation::State::kSent)
      sessions_[operation.node]->credit.on_timeout(operation.credit);
    if (operation.state == Operation::State::kQueued && operation.node == home_)
      home_ = (home_ + 1) % sessions_.size();
    if (operation.last_error && operation.last_error->code == ErrorCode::kWrongCluster)
      return give_up(operation, ErrorCode::kWrongCluster,
                     "no node of this client's cluster answers");
    if (const Session* node = incompatible_node(operation)) {
      operation.last_error.reset();
      return give_up(operation, ErrorCode::kVersion, node->connect_error()->text);
    }
    ErrorCode code = ErrorCode::kTimeout;
    if (operation.last_error && may_retry(operation.last_error->code) == Retry::kLater) {
      code = operation.last_error->code;
    }
    return give_up(operation, code, "no answer in time");
  }
  switch (operation.state) {
    case Operation::State::kFree: UNREACHABLE("a free operation is never due");
    case Operation::State::kPaused: dispatch(operation); return std::nullopt;
    case Operation::State::kQueued:
    case Operation::State::kHeld:
      operation.avoid = kNoNode;
      dispatch(operation);
      return std::nullopt;
    case Operation::State::kSent: break;
  }
  if (wants_to_move(operation) && move_away(operation)) return std::nullopt;
  Session& session = *sessions_[operation.node];
  // C12. Answers to earlier requests are progress, until one to a later request has come.
  const Time progress_at =
      std::max({operation.sent_at, session.slow_frame_at(),
                session.credit.is_taken(operation.credit) ? Time() : session.credit_returned_at});
  if (now - progress_at < operation.copy_after && session.ready()) {
    session.await();
    const Duration interval = wants_to_move(operation) ? kRecheck : options_.attempt_timeout;
    arm(operation, std::min(now + interval, progress_at + operation.copy_after));
    return std::nullopt;
  }
  SOMETIMES(client_attempt_timed_out);
  leave_copy_open(operation);
  operation.copy_after = operation.copy_after * 2;
  operation.last_error =
      Error(ErrorCode::kUnavailable, to_string(session.address()) + ": no answer so far");
  routes_.forget(operation.position);
  elsewhere(operation);
  return std::nullopt;
}

void Dispatcher::on_timer() {
  timer_ = 0;
  const Time now = host_.clock->now();
  const std::shared_ptr<bool> alive = alive_;
  for (size_t slot = 0; slot < dues_.size(); ++slot) {
    if (dues_[slot] > now) continue;
    Operation& operation = *operations_[slot];
    std::optional<Error> error = on_due(operation);
    if (!error) continue;
    complete_with_error(release(operation), *error);
    if (!*alive) return;
  }
  if (active_ == 0) return;
  host_.clock->cancel(std::exchange(timer_, 0));
  const Duration grain = std::max(kTimerGrain, kTimerGrainPerSlot * static_cast<int64_t>(dues_.size()));
  wake_at(std::max(std::ranges::min(dues_), now + grain));
}

}  // namespace kahuna::client
