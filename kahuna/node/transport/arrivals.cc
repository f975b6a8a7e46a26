#include "kahuna/node/transport/arrivals.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Only the dialing side sends pings, so a connection that was silent for kSilentMax may be dead unnoticed.
constexpr Duration kSilentMax = Duration::seconds(30);
constexpr Duration kHandshakeTimeout = Duration::seconds(2);
// Unsent bytes of a connection, above what reads may have left there: one page, and answers that
// hold no values.
constexpr size_t kSmallAnswers = 16 * 1024 * 1024;

}  // namespace

Arrivals::Arrivals(Host& host, Hooks& hooks, Handshakes* handshakes,
                   const ConnectionOptions& options)
    : host_(host), hooks_(hooks), handshakes_(handshakes), options_(options) {}

Arrivals::~Arrivals() {
  lifetime_.end();
  sessions_.clear();
}

void Arrivals::accept(std::unique_ptr<Stream> plain) {
  while (count_.value() >= options_.sessions_max && make_room()) {
  }
  if (count_.value() >= options_.sessions_max && other_loops_.make_room) other_loops_.make_room();
  if (count_.value() >= options_.sessions_max + options_.sessions_spare)
    return report_crowded();  // closes it
  HandshakeResult fresh{.counted = count_.add(), .stage = HandshakeResult::Stage::kPlain};
  const size_t loop = tls_ && shares_tls_handshakes_ ? next_tls_loop_++ % host_.loops->count() : 0;
  if (loop == 0) return adopt(std::move(plain), std::move(fresh));
  SOMETIMES(tls_handshake_runs_on_another_loop);
  other_loops_.move(loop, std::move(plain), std::move(fresh));
}

void Arrivals::adopt(std::unique_ptr<Stream> stream, HandshakeResult completed) {
  if (completed.stage == HandshakeResult::Stage::kPlain && tls_)
    stream = tls_->secure(std::move(stream));
  Session& session = add(std::move(stream), std::move(completed.counted));
  if (completed.stage == HandshakeResult::Stage::kPlain) return;
  if (completed.stage == HandshakeResult::Stage::kSecured)
    return session.connection->on_data(as_bytes(completed.unread));
  const uint64_t id = session.connection->tag;
  (void)session.connection->send(codec::FrameKind::kHello,
                                 as_bytes(encode_hello(completed.answer)));
  establish(session, completed.hello, completed.answer, /*is_known=*/true);
  // The members may have changed during the move. Until the founding, this loop knows none.
  if (session.hears_members && session.notified < hooks_.roster_revision() &&
      hooks_.own_hello().founded)
    notify_of_members();
  if (session.node) close_earlier(session, id);
  if (!completed.unread.empty()) session.connection->on_data(as_bytes(completed.unread));
}

Arrivals::Session& Arrivals::add(std::unique_ptr<Stream> stream, SharedCount::Unit counted) {
  const uint64_t id = next_session_++;
  Session session;
  session.counted = std::move(counted);
  session.last_frame = host_.clock->now();
  session.connection = std::make_unique<codec::FrameConnection>(
      *host_.scheduler, std::move(stream), *this,
      codec::FrameConnection::Options{options_.answer_bytes_max + kSmallAnswers});
  session.connection->tag = id;
  session.connection->limit(
      *host_.clock,
      make_counted<MemoryAccount>(hooks_.budget(), MemoryAccount::Kind::kBeforeSignIn),
      options_.client_limits);
  return sessions_.emplace(id, std::move(session)).first->second;
}

void Arrivals::report_crowded() {
  if (!std::exchange(crowded_, true) && options_.on_crowded) options_.on_crowded();
}

bool Arrivals::make_room() {
  auto victim = sessions_.end();
  for (auto it = sessions_.begin(); it != sessions_.end(); ++it) {
    const Session& s = it->second;
    const Duration silent = host_.clock->now() - s.last_frame;
    if (s.role != wire::Role::Client ||
        silent < (s.is_established ? kSilentMax : kHandshakeTimeout))
      continue;
    if (victim == sessions_.end() || s.last_frame < victim->second.last_frame) victim = it;
  }
  if (victim == sessions_.end()) return false;
  SOMETIMES(silent_session_makes_room);
  sessions_.erase(victim);
  return true;
}

bool Arrivals::has_node(NodeId node) const {
  return std::any_of(sessions_.begin(), sessions_.end(), [&](const auto& each) {
    return each.second.is_peer() && each.second.node == node && each.second.loop == 0;
  });
}

void Arrivals::close_nodes(const std::function<bool(NodeId)>& stranger) {
  std::erase_if(sessions_,
                [&](const auto& each) { return each.second.node && stranger(each.second.node); });
}

void Arrivals::on_frame(codec::FrameConnection& connection, codec::FrameKind kind,
                        ByteView payload) {
  const uint64_t id = connection.tag;
  Session& session = sessions_.find(id)->second;
  session.last_frame = host_.clock->now();
  const Time began = session.slow_frame.on_frame(session.last_frame);
  if (!session.is_established && !session.leaving && !handshakes_)
    move_later(session, 0, {.stage = HandshakeResult::Stage::kSecured});
  if (session.leaving) {
    SOMETIMES(frame_follows_a_connection_to_its_loop);
    return codec::append_frame(session.leaving->unread, kind, payload);
  }
  if (session.is_peer()) hooks_.on_node_active(session.node);
  if (!session.is_established && kind == codec::FrameKind::kHello)
    return handshake(session, id, payload);
  if (!session.is_established && kind == codec::FrameKind::kRelay)
    handshakes_->on_relay_request(connection, payload);
  if (!session.is_established || !take(session, kind, payload, began)) sessions_.erase(id);
}

void Arrivals::on_partial_frame(codec::FrameConnection& connection) {
  Session& session = sessions_.find(connection.tag)->second;
  if (!session.slow_frame.on_part(host_.clock->now()) || !session.is_established) return;
  SOMETIMES(node_receives_a_slow_frame);
  (void)connection.send(codec::FrameKind::kPong, codec::kReceiving);  // the next one may find room
}

bool Arrivals::take(Session& session, codec::FrameKind kind, ByteView payload, Time began) {
  if (kind == codec::FrameKind::kPing) {
    if (session.role == wire::Role::Client && session.client)
      return session.client->on_frame(kind, payload, began).has_value();
    if (!session.connection->send(codec::FrameKind::kPong, {})) close_soon(session.connection->tag);
    return true;
  }
  if (kind == codec::FrameKind::kRequest)
    return session.client && session.client->on_frame(kind, payload, began).has_value();
  if (kind != codec::FrameKind::kPeer || session.role != wire::Role::Node) return false;
  const wire::PeerBatch* batch = decode_peer_batch(payload);
  if (!batch) return false;
  return session.node ? hooks_.on_batch(session.node, *batch, payload)
                      : handshakes_->on_stranger_batch(*batch);
}

Result<> Arrivals::validate(const Hello& hello, const Hello& own, bool has_newer_members) {
  if (hello.role != wire::Role::Client && !has_newer_members)
    RETURN_IF_ERROR(handshakes_->admit(hello));
  if (hello.role != wire::Role::Client && hello.loop != 0 &&
      links_.value() >= options_.loop_links_max)
    return fail(ErrorCode::kOverloaded,
                "this node has reached its limit of connections from peers' event loops");
  if (hello.role != wire::Role::Client) return {};
  if (hello.cluster && own.cluster && hello.cluster != own.cluster)
    return fail(ErrorCode::kWrongCluster,
                "this node belongs to another cluster than the one this client talked to before; "
                "check --endpoints");
  if (count_.value() <= options_.sessions_max) return {};
  SOMETIMES(client_refused_for_room);
  report_crowded();
  return fail(ErrorCode::kOverloaded,
              "this node has reached its connection limit; try another, or later");
}

void Arrivals::handshake(Session& session, uint64_t id, ByteView payload) {
  auto hello = decode_hello(payload);
  if (hello && hello->role != wire::Role::Client)
    if (auto proven = handshakes_->validate_certificate(*hello, *session.connection); !proven)
      hello = fail(std::move(proven.error()));
  Hello answer = hooks_.own_hello();
  const bool has_newer_members =
      hello && hello->loop == 0 && handshakes_->has_newer_members(*hello);
  const Result<> accepted =
      hello ? validate(*hello, answer, has_newer_members) : fail(hello.error());
  if (!accepted) {
    answer.refused = accepted.error().text;
    answer.refused_code = accepted.error().code;
  }
  if (accepted && hello->role != wire::Role::Client && hello->loop != 0)
    session.counted = links_.add();
  else if (accepted)
    handshakes_->observe(*hello);
  if (const size_t loop = accepted ? choose_loop(*hello) : 0; loop != 0)
    return move_later(session, loop, {*std::move(hello), std::move(answer)});
  (void)session.connection->send(codec::FrameKind::kHello, as_bytes(encode_hello(answer)));
  if (!accepted) return close_soon(id);
  establish(session, *hello, answer, /*is_known=*/!has_newer_members);
  if (!session.node) return;
  if (session.loop == 0) handshakes_->on_node_connected(*hello);
  close_earlier(session, id);
}

size_t Arrivals::choose_loop(const Hello& hello) {
  if (!other_loops_.move) return 0;
  return (hello.role == wire::Role::Client ? next_loop_++ : hello.loop) % host_.loops->count();
}

// The connection is on the stack, and may report more frames of the same piece.
void Arrivals::move_later(Session& session, size_t loop, HandshakeResult completed) {
  session.leaving = std::make_unique<HandshakeResult>(std::move(completed));
  session.connection->pause_reading();
  host_.scheduler->defer(lifetime_.guard([this, loop, id = session.connection->tag] {
    const auto found = sessions_.extract(id);
    if (!found) return;
    SOMETIMES(connection_moves_to_another_loop);
    Session& leaving = found.mapped();
    leaving.leaving->unread += as_text(leaving.connection->unread());
    leaving.leaving->counted = std::move(leaving.counted);
    other_loops_.move(loop, leaving.connection->release(), std::move(*leaving.leaving));
  }));
}

void Arrivals::establish(Session& session, const Hello& hello, const Hello& answer, bool is_known) {
  const bool is_client = hello.role == wire::Role::Client;
  session.is_established = true;
  session.role = hello.role;
  // A node has charged the requests that it forwards to its own budget.
  if (!is_client) session.connection->lift_limits();
  session.hears_members = hello.hears_members && is_client;
  if (!answer.members.empty()) session.notified = answer.roster_revision;
  if (frontend_)
    session.client =
        frontend_->open(*session.connection, !is_client, hello.credentials,
                        lifetime_.guard([this, id = session.connection->tag] { close_soon(id); }));
  if (is_client || !is_known) return;
  session.node = hello.node;
  session.boot = hello.boots.back().number;
  session.loop = hello.loop;
}

// A node dials again only after it has lost its connection or restarted. So the earlier connection is dead, even if
// no error has shown that.
void Arrivals::close_earlier(const Session& session, uint64_t id) {
  const NodeId node = session.node;
  const bool is_peer = session.is_peer();
  bool restarted = false;
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    const Session& other = it->second;
    const bool stale = it->first != id && other.node == node && other.role == session.role &&
                       other.loop == session.loop;
    if (stale) SOMETIMES(stale_peer_connection_closed);
    restarted |= stale && other.boot != session.boot;
    it = stale ? sessions_.erase(it) : std::next(it);
  }
  if (restarted && is_peer) hooks_.on_node_gone(node, std::nullopt);  // its groups need leaders
}

void Arrivals::on_disconnect(codec::FrameConnection& connection, Error) {
  const auto it = sessions_.find(connection.tag);
  const NodeId node = it->second.is_peer() ? it->second.node : NodeId();
  const uint64_t boot = it->second.boot;
  sessions_.erase(it);
  if (node) hooks_.on_node_gone(node, boot);
}

// Connected clients then know other nodes for the time when this one is gone. A client that does not read is
// disconnected, and gets the list in its next handshake.
void Arrivals::notify_of_members() {
  std::string hello;
  for (auto& [id, session] : sessions_) {
    if (!session.hears_members || session.notified >= hooks_.roster_revision()) continue;
    if (hello.empty()) hello = encode_hello(hooks_.own_hello());
    SOMETIMES(client_gets_member_list);
    session.notified = hooks_.roster_revision();
    if (!session.connection->send(codec::FrameKind::kHello, as_bytes(hello))) close_soon(id);
  }
}

void Arrivals::close_soon(uint64_t session) {
  // Not at once: the queued output is sent at the end of this turn.
  host_.clock->call_at(host_.clock->now() + Duration::millis(100),
                       lifetime_.guard([this, session] { sessions_.erase(session); }));
}

}  // namespace kahuna::node
