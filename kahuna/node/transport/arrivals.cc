#include "kahuna/node/transport/arrivals.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// A connection that was silent for so long may be dead without our knowing: nothing is asked of
// those who dialed, for they ask. Not greeted for so long, it has no business here.
constexpr Duration kSilentMax = Duration::seconds(30);
constexpr Duration kUngreetedMax = Duration::seconds(2);
// Unsent bytes of a connection, above what reads may have left there: one page, and answers that
// hold no values.
constexpr size_t kSmallAnswers = 16 * 1024 * 1024;

}  // namespace

Arrivals::Arrivals(Host& host, Hooks& hooks, const Options& options)
    : host_(host), hooks_(hooks), options_(options) {}

Arrivals::~Arrivals() {
  lifetime_.end();
  sessions_.clear();
}

void Arrivals::accept(std::unique_ptr<Stream> stream) {
  while (sessions_.size() >= options_.sessions_max && make_room()) {
  }
  if (sessions_.size() >= options_.sessions_max + options_.sessions_spare)
    return tell_crowded();  // closes it
  const uint64_t id = next_session_++;
  Session session;
  session.heard = host_.clock->now();
  session.connection = std::make_unique<codec::FrameConnection>(
      *host_.scheduler, std::move(stream), *this,
      codec::FrameConnection::Options{options_.answer_bytes_max + kSmallAnswers});
  session.connection->tag = id;
  session.connection->limit(
      *host_.clock,
      make_counted<MemoryAccount>(hooks_.budget(), MemoryAccount::Kind::kBeforeSignIn),
      options_.client_limits);
  sessions_.emplace(id, std::move(session));
}

void Arrivals::tell_crowded() {
  if (!std::exchange(crowded_, true) && options_.on_crowded) options_.on_crowded();
}

bool Arrivals::make_room() {
  auto victim = sessions_.end();
  for (auto it = sessions_.begin(); it != sessions_.end(); ++it) {
    const Session& s = it->second;
    const Duration silent = host_.clock->now() - s.heard;
    if (s.role != wire::Role::Client || silent < (s.greeted ? kSilentMax : kUngreetedMax)) continue;
    if (victim == sessions_.end() || s.heard < victim->second.heard) victim = it;
  }
  if (victim == sessions_.end() || MUTANT(silent_sessions_kept)) return false;
  SOMETIMES(silent_session_makes_room);
  sessions_.erase(victim);
  return true;
}

bool Arrivals::has_node(NodeId node) const {
  return std::any_of(sessions_.begin(), sessions_.end(), [&](const auto& each) {
    return each.second.is_peer() && each.second.node == node;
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
  session.heard = host_.clock->now();
  if (session.is_peer()) hooks_.on_node_heard(session.node);
  if (!session.greeted && kind == codec::FrameKind::kHello) return greet(session, id, payload);
  if (!session.greeted && kind == codec::FrameKind::kRelay)
    hooks_.on_relay_request(connection, payload);
  if (!session.greeted || !take(session, kind, payload)) sessions_.erase(id);
}

bool Arrivals::take(Session& session, codec::FrameKind kind, ByteView payload) {
  if (kind == codec::FrameKind::kPing) {
    if (!session.connection->send(codec::FrameKind::kPong, {})) close_soon(session.connection->tag);
    return true;
  }
  if (kind == codec::FrameKind::kRequest)
    return session.client && session.client->on_frame(kind, payload).has_value();
  if (kind != codec::FrameKind::kPeer || session.role != wire::Role::Node) return false;
  const wire::PeerBatch* batch = decode_peer_batch(payload);
  if (!batch) return false;
  return session.node ? hooks_.on_batch(session.node, *batch, payload) : hooks_.on_news(*batch);
}

Result<> Arrivals::judge(const Hello& hello, const Hello& own, bool news) {
  if (hello.role != wire::Role::Client) return news ? Result<>() : hooks_.judge(hello);
  if (hello.cluster && own.cluster && hello.cluster != own.cluster)
    return fail(ErrorCode::kWrongCluster,
                "this node belongs to another cluster than the one this client talked to before; "
                "check --endpoints");
  if (sessions_.size() <= options_.sessions_max) return {};
  SOMETIMES(client_refused_for_room);
  tell_crowded();
  return fail(ErrorCode::kOverloaded,
              "this node has as many connections as it may have; try another, or later");
}

void Arrivals::greet(Session& session, uint64_t id, ByteView payload) {
  auto hello = decode_hello(payload);
  if (hello && hello->role != wire::Role::Client)
    if (auto proven = hooks_.judge_certificate(*hello, *session.connection); !proven)
      hello = fail(std::move(proven.error()));
  Hello answer = hooks_.greeting();
  const bool news = hello && hooks_.brings_news(*hello);
  const Result<> accepted = hello ? judge(*hello, answer, news) : fail(hello.error());
  if (!accepted) {
    answer.refused = accepted.error().text;
    answer.refused_code = accepted.error().code;
  }
  (void)session.connection->send(codec::FrameKind::kHello, as_bytes(encode_hello(answer)));
  if (!accepted) return close_soon(id);
  session.greeted = true;
  session.role = hello->role;
  // A node has charged the requests that it forwards to its own budget.
  if (hello->role != wire::Role::Client) session.connection->lift_limits();
  session.hears_members = hello->hears_members && hello->role == wire::Role::Client;
  if (!answer.members.empty()) session.told = answer.roster_revision;
  if (door_)
    session.client =
        door_->open(*session.connection, hello->role != wire::Role::Client, hello->credentials,
                    lifetime_.guard([this, id] { close_soon(id); }));
  hooks_.hear(*hello);
  if (hello->role == wire::Role::Client || news) return;
  session.node = hello->node;
  session.boot = hello->boots.back().number;
  hooks_.on_node_greeted(*hello);
  close_earlier(session, id);
}

// A node dials anew only when its earlier connection was lost to it, or it is from an earlier boot:
// that one speaks for nobody any more, whether or not we were told.
void Arrivals::close_earlier(const Session& session, uint64_t id) {
  const NodeId node = session.node;
  const bool is_peer = session.is_peer();
  bool restarted = false;
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    const Session& other = it->second;
    const bool stale = it->first != id && other.node == node && other.role == session.role;
    if (stale) SOMETIMES(stale_peer_connection_closed);
    restarted |= stale && other.boot != session.boot;
    it = stale ? sessions_.erase(it) : std::next(it);
  }
  if (restarted && is_peer) hooks_.on_node_gone(node, std::nullopt);  // what it led
}

void Arrivals::on_disconnect(codec::FrameConnection& connection, Error) {
  const auto it = sessions_.find(connection.tag);
  const NodeId node = it->second.is_peer() ? it->second.node : NodeId();
  const uint64_t boot = it->second.boot;
  sessions_.erase(it);
  if (node) hooks_.on_node_gone(node, boot);
}

// Those that stay connected know then whom to turn to when this node is gone. A client that does not
// read loses its connection, and is greeted when it comes back.
void Arrivals::tell_members() {
  if (MUTANT(clients_not_told_of_members)) return;
  std::string news;
  for (auto& [id, session] : sessions_) {
    if (!session.hears_members || session.told >= hooks_.roster_revision()) continue;
    if (news.empty()) news = encode_hello(hooks_.greeting());
    SOMETIMES(client_told_of_members);
    session.told = hooks_.roster_revision();
    if (!session.connection->send(codec::FrameKind::kHello, as_bytes(news))) close_soon(id);
  }
}

void Arrivals::close_soon(uint64_t session) {
  // Not at once: what was just queued is sent at the end of this turn.
  host_.clock->call_at(host_.clock->now() + Duration::millis(100),
                       lifetime_.guard([this, session] { sessions_.erase(session); }));
}

}  // namespace kahuna::node
