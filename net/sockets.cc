#include "net/sockets.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "net/errors.h"
#include "runtime/check.h"

namespace kahuna::net {
namespace {

constexpr int kBacklog = 1024;
// An address that was found too late for those who asked serves the next one, if it asks that soon.
constexpr Duration kNameKept = Duration::seconds(10);
// A silent peer is given up after kKeepIdleSeconds + kKeepProbes * kKeepIntervalSeconds, and so are
// bytes that stay unacknowledged.
constexpr int kKeepIdleSeconds = 15;
constexpr int kKeepIntervalSeconds = 5;
constexpr int kKeepProbes = 3;
// An address that is silent for so long, or for its share of the deadline, does not hold up the
// next one of its name (RFC 8305, connection attempt delay).
constexpr Duration kAttemptDelay = Duration::millis(250);
constexpr int kUserTimeoutMs = (kKeepIdleSeconds + kKeepIntervalSeconds * kKeepProbes) * 1000;
// Linux also applies that timeout to a peer that is alive and does not read. A client may pause for
// 60 s, which its frontend enforces.
constexpr int kAcceptedUserTimeoutMs = 75'000;

void set_option(int fd, int level, int name, int value) {
  setsockopt(fd, level, name, &value, sizeof value);  // all of them are improvements, none a need
}

void tune(int fd, int user_timeout_ms) {
  set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, kKeepIdleSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, kKeepIntervalSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, kKeepProbes);
  set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, user_timeout_ms);
}

int open_socket(int family) {
  return socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);
}

const sockaddr* raw(const SocketAddress& address) {
  return reinterpret_cast<const sockaddr*>(&address.storage);
}

// 0, or why it failed, as an errno value.
int open_listener(const SocketAddress& address, int& result) {
  const int fd = open_socket(address.storage.ss_family);
  if (fd < 0) return errno;
  set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  tune(fd, kAcceptedUserTimeoutMs);  // accepted sockets inherit these
  if (address.storage.ss_family == AF_INET6) set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (bind(fd, raw(address), address.length) != 0 || ::listen(fd, kBacklog) != 0) {
    const int number = errno;
    close(fd);
    return number;
  }
  result = fd;
  return 0;
}

class SocketListener final : public Listener {
 public:
  SocketListener(Poller& poller, CountedPtr<Acceptor> acceptor)
      : poller_(poller), acceptor_(std::move(acceptor)), address_(local_address(acceptor_->fd)) {}
  ~SocketListener() override { poller_.unwatch(*acceptor_); }
  Address address() const override { return address_; }

 private:
  Poller& poller_;
  CountedPtr<Acceptor> acceptor_;
  Address address_;
};

// One connect(). Its timer owns it until `done` ran; callbacks of name resolution count it too.
class Connector final : public Counted {
 public:
  using DoneCallback = Callback<void(Result<std::unique_ptr<Stream>>)>;

  Connector(Poller& poller, Turn& turn, Address address, DoneCallback done)
      : poller_(poller), turn_(turn), address_(std::move(address)), done_(std::move(done)) {}
  ~Connector() override { abandon(); }

  void arm(Duration timeout) {
    timeout_ = timeout;
    timer_ = turn_.call_at(turn_.now() + timeout, [self = CountedPtr<Connector>(this)] {
      self->timer_ = 0;
      self->finish(fail(ErrorCode::kTimeout, self->what() + ": no answer in time"));
    });
  }

  bool waits() const { return bool(done_); }

  void try_all(Result<std::vector<SocketAddress>> candidates) {
    if (!done_) return;
    if (!candidates) return finish(fail(std::move(candidates.error())));
    candidates_ = std::move(*candidates);
    delay_ = timeout_ / static_cast<int64_t>(std::max<size_t>(candidates_.size(), 1));
    delay_ = std::min(delay_, kAttemptDelay);
    try_next(EADDRNOTAVAIL);
  }

 private:
  std::string what() const { return "connect to " + to_string(address_); }

  // Starts with the next candidate, beside those that were not answered yet. When there is none and
  // all have failed, `number` says why the last one did.
  void try_next(int number) {
    turn_.cancel(std::exchange(next_timer_, 0));
    while (next_ < candidates_.size()) {
      const SocketAddress& candidate = candidates_[next_++];
      const int fd = open_socket(candidate.storage.ss_family);
      if (fd < 0) {
        number = errno;
        continue;
      }
      tune(fd, kUserTimeoutMs);
      auto attempt = make_counted<Connection>(poller_, turn_, fd, Connection::State::kConnecting);
      if (::connect(fd, raw(candidate), candidate.length) == 0 || errno == EINPROGRESS) {
        attempt->on_connected = [this, which = attempt.get()](int result) {
          attempted(which, result);
        };
        poller_.watch(*attempt);
        attempts_.push_back(std::move(attempt));
        if (next_ == candidates_.size()) return;
        next_timer_ = turn_.call_at(turn_.now() + delay_, [self = CountedPtr<Connector>(this)] {
          self->next_timer_ = 0;
          self->try_next(ETIMEDOUT);
        });
        return;
      }
      number = errno;
    }
    if (!attempts_.empty()) return;
    Error error = error_from_errno(number, what());
    if (error.code != ErrorCode::kTimeout && error.code != ErrorCode::kIo) {
      error.code = ErrorCode::kUnavailable;
    }
    finish(fail(std::move(error)));
  }

  void attempted(const Connection* which, int number) {
    const CountedPtr<Connector> self(this);
    if (!done_) return;
    const auto at = std::find_if(attempts_.begin(), attempts_.end(),
                                 [&](const auto& attempt) { return attempt.get() == which; });
    CHECK(at != attempts_.end());
    const CountedPtr<Connection> connection = std::move(*at);
    attempts_.erase(at);
    connection->on_connected.reset();
    if (number != 0) {
      poller_.close(*connection);
      return try_next(number);
    }
    connection->state = Connection::State::kOpen;
    poller_.update(*connection);
    finish(connection->make_stream());
  }

  void finish(Result<std::unique_ptr<Stream>> result) {
    const CountedPtr<Connector> self(this);
    if (!done_) return;
    turn_.cancel(std::exchange(timer_, 0));
    turn_.cancel(std::exchange(next_timer_, 0));
    abandon();
    DoneCallback done = std::move(done_);
    done(std::move(result));
  }

  void abandon() {
    for (const CountedPtr<Connection>& attempt : attempts_) {
      attempt->on_connected.reset();
      poller_.close(*attempt);
    }
    attempts_.clear();
  }

  Poller& poller_;
  Turn& turn_;
  const Address address_;
  DoneCallback done_;  // empty once it was called
  TimerId timer_ = 0, next_timer_ = 0;
  Duration timeout_, delay_;
  std::vector<SocketAddress> candidates_;
  size_t next_ = 0;
  std::vector<CountedPtr<Connection>> attempts_;  // not answered yet
};

}  // namespace

struct Sockets::Lookup {
  std::vector<CountedPtr<Connector>> waiting;
  std::optional<Result<std::vector<SocketAddress>>> found;  // by nobody who waits
  Time at;                                                  // ... when
};

Sockets::Sockets(Poller& poller, Turn& turn, Offload& names, Resolve resolve)
    : poller_(poller),
      turn_(turn),
      names_(names),
      resolve_(resolve ? std::move(resolve)
                       : [](const Address& address) { return resolve_blocking(address, false); }) {}
Sockets::~Sockets() = default;

Result<std::unique_ptr<Listener>> Sockets::listen(
    const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) {
  const std::string what = "listen on " + to_string(address);
  ASSIGN_OR_RETURN(const std::vector<SocketAddress> candidates, resolve_blocking(address, true));
  if (candidates.empty()) return fail(ErrorCode::kNotFound, what + ": the name has no address");
  auto acceptor = make_counted<Acceptor>();
  for (const SocketAddress& candidate : candidates) {
    const int number = open_listener(candidate, acceptor->fd);
    if (number == 0) break;
    // "::" means all addresses, also on a kernel without IPv6.
    if (number == EAFNOSUPPORT && address.host == "::")
      return listen({"0.0.0.0", address.port}, std::move(on_accept));
    // Of a name, an address that this machine does not have, or not now, leaves the others.
    const bool is_elsewhere = number == EADDRNOTAVAIL || number == EAFNOSUPPORT;
    if (!is_elsewhere || &candidate == &candidates.back())
      return fail(error_from_errno(number, what));
  }
  acceptor->on_accept = [this, on_accept = std::move(on_accept)](int fd) mutable {
    auto connection = make_counted<Connection>(poller_, turn_, fd, Connection::State::kOpen);
    poller_.watch(*connection);
    on_accept(connection->make_stream());
  };
  poller_.watch(*acceptor);
  return std::make_unique<SocketListener>(poller_, std::move(acceptor));
}

void Sockets::connect(const Address& address, Duration timeout,
                      Callback<void(Result<std::unique_ptr<Stream>>)> done) {
  auto connector = make_counted<Connector>(poller_, turn_, address, std::move(done));
  connector->arm(timeout);
  if (auto literal = resolve_literal(address)) {
    turn_.post([connector, literal = std::move(*literal)]() mutable {
      connector->try_all(std::move(literal));
    });
    return;
  }
  const std::pair name(address.host, address.port);
  auto [at, begins] = lookups_.try_emplace(name);
  Lookup& lookup = at->second;
  if (lookup.found && turn_.now() - lookup.at > kNameKept) lookup.found.reset(), begins = true;
  if (lookup.found) {
    turn_.post([connector, found = in_turn(name, std::move(*lookup.found))]() mutable {
      connector->try_all(std::move(found));
    });
    lookups_.erase(at);
    return;
  }
  lookup.waiting.push_back(std::move(connector));
  if (!begins) return;
  // The result is written by the worker and read by the loop afterwards, through the mailbox.
  auto found = std::make_shared<Result<std::vector<SocketAddress>>>();
  names_.run([found, address, resolve = resolve_] { *found = resolve(address); },
             [this, found, name] { resolved(name, std::move(*found)); });
}

void Sockets::resolved(const std::pair<std::string, uint16_t>& name,
                       Result<std::vector<SocketAddress>> found) {
  Lookup& lookup = lookups_.at(name);
  std::erase_if(lookup.waiting, [](const auto& connector) { return !connector->waits(); });
  if (lookup.waiting.empty() && found) {
    lookup.found = std::move(found);
    lookup.at = turn_.now();
    return;
  }
  const auto waiting = std::move(lookup.waiting);
  lookups_.erase(name);
  for (const auto& connector : waiting) connector->try_all(in_turn(name, found));
}

// A frozen node still accepts connections. So each connection to a name begins with another of its
// addresses. The first one keeps the resolver's order.
Result<std::vector<SocketAddress>> Sockets::in_turn(const Name& name,
                                                    Result<std::vector<SocketAddress>> found) {
  if (!found || found->size() < 2) return found;
  const size_t turn = turns_[name]++;
  if (turn == 0) return found;
  // A name server may rotate its answer too.
  std::ranges::sort(*found, {}, [](const SocketAddress& each) { return to_string(to_address(each)); });
  std::ranges::rotate(*found, found->begin() + static_cast<ptrdiff_t>(turn % found->size()));
  return found;
}

}  // namespace kahuna::net
