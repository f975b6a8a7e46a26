#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <utility>

#include "net/codec/tls.h"
#include "net/codec/tls_checks.h"
#include "net/codec/tls_openssl.h"
#include "net/codec/tls_optional.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::tls {
namespace {

constexpr size_t kRecordBytes = 16 * 1024;
// A peer can request new keys again and again, and never read the replies.
constexpr size_t kUnsentRecordsBytesMax = 1024 * 1024;
constexpr std::byte kHandshakeRecord{22};
// A refused connection stays open for so long, so that its peer receives the reason.
constexpr Duration kRefusalLinger = Duration::millis(20);
constexpr Duration kHandshakeWork = Duration::millis(1);  // of one step
constexpr Duration kLongWork = Duration::millis(10);      // such tasks delay no shorter ones

class SecuredStream final : public Stream, private StreamHandler {
 public:
  SecuredStream(const Host& host, std::unique_ptr<Stream> plain, const Context& context)
      : clock_(*host.clock),
        scheduler_(*host.scheduler),
        plain_(std::move(plain)),
        ssl_(SSL_new(context.share_native().get()), SSL_free) {
    BIO* buffers = BIO_new(buffer_method());
    CHECK(ssl_ && buffers);
    BIO_set_data(buffers, this);
    BIO_set_init(buffers, 1);
    SSL_set_bio(ssl_.get(), buffers, buffers);
    X509_VERIFY_PARAM_set_time(SSL_get0_param(ssl_.get()), seconds_of(clock_.wall()));
    plain_->set_handler(this);
    end_after(kHandshakeTimeout,
              {ErrorCode::kClosed, Reason::kTlsMismatch, "the TLS handshake took too long"});
  }
  // An open connection without its plain stream.
  struct Moved {
    std::unique_ptr<SSL, decltype(&SSL_free)> ssl;
    Certified certified;
    std::string held, unsent;
  };
  SecuredStream(const Host& host, std::unique_ptr<Stream> plain, Moved moved)
      : clock_(*host.clock),
        scheduler_(*host.scheduler),
        plain_(std::move(plain)),
        ssl_(std::move(moved.ssl)),
        state_(State::kOpen),
        certified_(std::move(moved.certified)),
        held_(std::move(moved.held)) {
    BIO_set_data(SSL_get_rbio(ssl_.get()), this);
    plain_->set_handler(this);
    if (!moved.unsent.empty()) send(moved.unsent);
    pause_reading();
    resume_reading();  // delivers the held bytes first
  }
  ~SecuredStream() override {
    *alive_ = false;
    clock_.cancel(timer_);
    if (!output_ended_) send_close_notify();
  }

  void accept(const Serving& serving, std::string_view first) {
    serving_ = &serving;
    SSL_set_accept_state(ssl_.get());
    // No handshake ends with its first flight, so this calls no handler.
    if (!first.empty()) on_data(as_bytes(first));
  }
  void connect(const std::optional<std::string>& server) {
    SSL* ssl = ssl_.get();
    SSL_set_connect_state(ssl);
    SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
    expects_node_ = !server;
    if (server && X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), server->c_str()) != 1) {
      // A user who is named like a host must not pass for it.
      SSL_set_hostflags(ssl, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
      if (SSL_set1_host(ssl, server->c_str()) != 1 ||
          SSL_set_tlsext_host_name(ssl, server->c_str()) != 1)
        return refuse("the host name is not valid: " + take_error());
    }
    shake_hands();
  }

  void set_handler(StreamHandler* handler) override { handler_ = handler; }
  size_t write(ByteView bytes) override {
    if (output_ended_) return bytes.size();
    size_t taken = 0;
    while (state_ == State::kOpen && unsent_.empty() && taken < bytes.size()) {
      const size_t size = std::min(bytes.size() - taken, kRecordBytes);
      if (SSL_write(ssl_.get(), bytes.data() + taken, static_cast<int>(size)) <= 0)
        refuse(take_error());
      taken += size;
    }
    if (state_ == State::kEnded) return bytes.size();
    owes_room_ |= taken < bytes.size();
    return taken;
  }
  void pause_reading() override {
    paused_ = true;
    if (state_ == State::kOpen) plain_->pause_reading();
  }
  void resume_reading() override {
    if (!std::exchange(paused_, false)) return;
    // The plain stream resumes after the held bytes, or its end could overtake them.
    scheduler_.post([this, alive = alive_] {
      if (*alive && !paused_) on_data({});
      if (*alive && !paused_) plain_->resume_reading();
    });
  }
  size_t unsent_bytes() const override { return unsent_.size() + plain_->unsent_bytes(); }
  Address peer() const override { return plain_->peer(); }
  Certified certified() const override { return certified_; }
  bool is_encrypted() const override { return true; }
  bool has_peer_certificate() const { return SSL_get0_peer_certificate(ssl_.get()) != nullptr; }
  // The peer's data ends with its close_notify, or with the end of the plain stream.
  void allow_half_close(Callback<void()> on_end) override {
    on_input_end_ = std::move(on_end);
    plain_->allow_half_close([this] {
      if (state_ == State::kOpen) return end_input();
      on_closed({ErrorCode::kClosed, "the peer closed the connection"});
    });
  }
  void end_writing() override {
    if (std::exchange(output_ended_, true)) return;
    send_close_notify();
    if (unsent_.empty()) plain_->end_writing();
  }
  void move_to(std::unique_ptr<Stream>, size_t loop, Arrived arrived) override {
    if (state_ != State::kOpen) return;
    state_ = State::kEnded;
    Moved moved{std::move(ssl_), certified_, std::move(held_), std::move(unsent_)};
    move_stream(std::move(plain_), loop,
                [moved = std::move(moved), arrived = std::move(arrived)](
                    Host& there, std::unique_ptr<Stream> plain) mutable {
                  arrived(there, std::make_unique<SecuredStream>(there, std::move(plain),
                                                                 std::move(moved)));
                });
  }

 private:
  enum class State : uint8_t { kHandshake, kOpen, kEnded };

  // OpenSSL reads from input_ and writes through send().
  static const BIO_METHOD* buffer_method() {
    static const BIO_METHOD* const kMethod = [] {
      BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "stream");
      BIO_meth_set_write(method, [](BIO* bio, const char* bytes, int size) {
        static_cast<SecuredStream*>(BIO_get_data(bio))->send({bytes, static_cast<size_t>(size)});
        return size;
      });
      BIO_meth_set_read(method, [](BIO* bio, char* bytes, int size) {
        std::string_view& input = static_cast<SecuredStream*>(BIO_get_data(bio))->input_;
        const size_t copied = input.copy(bytes, static_cast<size_t>(size));
        input.remove_prefix(copied);
        BIO_clear_retry_flags(bio);
        if (copied == 0) BIO_set_retry_read(bio);
        return copied > 0 ? static_cast<int>(copied) : -1;
      });
      BIO_meth_set_ctrl(
          method, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
      return method;
    }();
    return kMethod;
  }

  void send(std::string_view bytes) {
    if (unsent_.empty()) bytes.remove_prefix(plain_->write(as_bytes(bytes)));
    unsent_ += bytes;
  }

  void send_close_notify() {
    if (state_ == State::kOpen && SSL_shutdown(ssl_.get()) < 0) ERR_clear_error();
  }
  void end_input() {
    input_ended_ = true;
    if (auto on_end = std::exchange(on_input_end_, {})) on_end();
  }

  void on_data(ByteView bytes) override {
    if (state_ == State::kEnded || input_ended_ || output_ended_) return;
    if (serving_ && !bytes.empty() && !std::exchange(has_received_, true) &&
        bytes[0] != kHandshakeRecord) {
      send(serving_->plain_refusal);
      return refuse("the client does not speak TLS");
    }
    if (state_ == State::kHandshake && (awaits_turn_ || scheduler_.budget.is_spent()))
      return await_turn(bytes);
    process(bytes);
  }
  // Many clients that connect at once must not stop the loop. Handshakes that have begun go first.
  void await_turn(ByteView bytes) {
    held_ += as_text(bytes);
    // Until then no data can precede the end of the stream, which spares the work.
    const bool has_begun = SSL_in_before(ssl_.get()) == 0;
    if (has_begun || held_.size() > kRecordBytes) plain_->pause_reading();
    if (std::exchange(awaits_turn_, true)) return;
    scheduler_.budget.wait(has_begun ? Duration() : kLongWork, [this, alive = alive_] {
      if (!*alive || state_ != State::kHandshake) return;
      awaits_turn_ = false;
      plain_->resume_reading();
      process({});
    });
  }
  void process(ByteView bytes) {
    std::string earlier = std::exchange(held_, {});
    input_ = earlier.empty() ? as_text(bytes) : std::string_view(earlier.append(as_text(bytes)));
    if (state_ == State::kHandshake) shake_hands();
    if (!deliver()) return;
    held_ = std::exchange(input_, {});
    if (unsent_.size() > kUnsentRecordsBytesMax) refuse("the peer does not read");
    offer_room();
  }
  void on_writable() override {
    send(std::exchange(unsent_, {}));
    if (output_ended_ && unsent_.empty()) plain_->end_writing();
    offer_room();
  }
  void on_closed(Error reason) override {
    if (state_ == State::kEnded) return;  // the timer reports the first reason
    if (state_ == State::kHandshake) {
      reason.reason = Reason::kTlsMismatch;
      reason.text += " during the TLS handshake; does that port speak TLS?";
    }
    end(std::move(reason));
  }

  void shake_hands() {
    scheduler_.budget.count(kHandshakeWork);
    ERR_clear_error();
    const int result = SSL_do_handshake(ssl_.get());
    if (result != 1) return consider(result);
    certified_ = subject_of(SSL_get0_peer_certificate(ssl_.get()));
    if (expects_node_ && !certified_.is_node)
      return refuse("the peer's certificate is not a node's: it lacks OU=" +
                    std::string(kNodeUnit));
    SOMETIMES(tls_handshake_ends);
    clock_.cancel(timer_);
    state_ = State::kOpen;
    if (paused_) plain_->pause_reading();
  }

  // False: the handler has destroyed this stream.
  bool deliver() {
    const std::shared_ptr<bool> alive = alive_;
    alignas(8) std::array<std::byte, kRecordBytes> record;
    while (state_ == State::kOpen && !paused_ && !input_.empty()) {
      const int size = SSL_read(ssl_.get(), record.data(), kRecordBytes);
      if (size <= 0 && on_input_end_ && SSL_get_error(ssl_.get(), size) == SSL_ERROR_ZERO_RETURN) {
        input_ = {};
        end_input();
        return *alive;
      }
      if (size <= 0) {
        consider(size);
        continue;
      }
      handler_->on_data(ByteView(record).first(static_cast<size_t>(size)));
      if (!*alive) return false;
    }
    return true;
  }

  // A call of OpenSSL did not succeed.
  void consider(int result) {
    const int error = SSL_get_error(ssl_.get(), result);
    if (error == SSL_ERROR_WANT_READ) return;
    if (error == SSL_ERROR_ZERO_RETURN) {
      state_ = State::kEnded;
      return end_after({}, {ErrorCode::kClosed, "the peer closed the connection"});
    }
    std::string why = take_error();
    if (const long verified = SSL_get_verify_result(ssl_.get()); verified != X509_V_OK)
      why = std::string("the peer's certificate is not accepted: ") +
            X509_verify_cert_error_string(verified);
    if (!serving_ && why.ends_with("certificate required"))
      why += "; the server has --client-cert-auth, so present a client certificate";
    if (why.ends_with("alert unknown ca"))
      why += "; the peer does not trust the CA of the certificate that was presented to it";
    refuse(why);
  }

  void offer_room() {
    if (state_ == State::kOpen && unsent_.empty() && std::exchange(owes_room_, false))
      handler_->on_writable();
  }
  void refuse(const std::string& why) {
    state_ = State::kEnded;
    if (serving_ && serving_->on_refused) serving_->on_refused(peer(), why);
    end_after(kRefusalLinger, {ErrorCode::kClosed, Reason::kTls, "TLS: " + why});
  }
  void end_after(Duration wait, Error reason) {
    clock_.cancel(timer_);
    timer_ =
        clock_.call_at(clock_.now() + wait, [this, reason = std::move(reason)] { end(reason); });
  }
  void end(Error reason) {
    clock_.cancel(timer_);
    state_ = State::kEnded;
    handler_->on_closed(std::move(reason));
  }

  Clock& clock_;
  Scheduler& scheduler_;
  std::unique_ptr<Stream> plain_;
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
  const Serving* serving_ = nullptr;  // null: this side is the client, or it has moved
  StreamHandler* handler_ = nullptr;
  State state_ = State::kHandshake;
  Certified certified_;
  std::string_view input_;  // encrypted; empty outside of on_data()
  std::string held_;        // encrypted input that arrived before a pause
  std::string unsent_;      // encrypted output that the plain stream has not taken
  bool expects_node_ = false, has_received_ = false, paused_ = false, owes_room_ = false;
  Callback<void()> on_input_end_;  // empty: the end of the peer's data closes the stream
  bool input_ended_ = false, output_ended_ = false, awaits_turn_ = false;
  TimerId timer_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace

std::unique_ptr<Stream> as_server(const Host& host, std::unique_ptr<Stream> stream,
                                  const Context& context, const Serving& serving,
                                  std::string_view first) {
  auto secured = std::make_unique<SecuredStream>(host, std::move(stream), context);
  secured->accept(serving, first);
  return secured;
}

std::unique_ptr<Stream> as_client(const Host& host, std::unique_ptr<Stream> stream,
                                  const Context& context,
                                  const std::optional<std::string>& server) {
  auto secured = std::make_unique<SecuredStream>(host, std::move(stream), context);
  secured->connect(server);
  return secured;
}

bool has_peer_certificate(const Stream& stream) {
  const auto* secured = dynamic_cast<const SecuredStream*>(&stream);
  return secured ? secured->has_peer_certificate() : !stream.certified().name.empty();
}

SecuredHost::SecuredHost(const Host& plain, std::shared_ptr<const Context> context, Serving serving,
                         std::shared_ptr<PlainPolicy> policy)
    : plain_(plain),
      secured_(plain),
      context_(std::move(context)),
      serving_(std::move(serving)),
      policy_(std::move(policy)) {
  secured_.network = this;
}

std::unique_ptr<Stream> SecuredHost::secure(std::unique_ptr<Stream> stream) const {
  if (policy_ && policy_->is_allowed())
    return as_optional_server(plain_, std::move(stream), *context_, serving_, policy_);
  return as_server(plain_, std::move(stream), *context_, serving_);
}

Result<std::unique_ptr<Listener>> SecuredHost::listen(
    const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) {
  return plain_.network->listen(
      address, [this, on_accept = std::move(on_accept)](std::unique_ptr<Stream> stream) mutable {
        on_accept(secure(std::move(stream)));
      });
}

void SecuredHost::connect(const Address& address, Duration timeout,
                          Callback<void(Result<std::unique_ptr<Stream>>)> done) {
  plain_.network->connect(address, timeout,
                          [host = plain_, context = context_, policy = policy_, address, timeout,
                           done = std::move(done)](Result<std::unique_ptr<Stream>> stream) mutable {
                            if (stream)
                              stream = as_client(host, std::move(*stream), *context, std::nullopt);
                            if (stream && policy && policy->is_allowed())
                              stream = with_plain_fallback(host, std::move(*stream), address,
                                                           timeout, policy);
                            done(std::move(stream));
                          });
}

}  // namespace kahuna::tls
