// TLS over any host's streams. OpenSSL sees buffers only, so the same code runs in the simulator.
//
//   TLS1 a secured stream keeps Stream's contract. No bytes pass before its handshake has ended;
//   TLS2 an unverified certificate ends the connection. A server also accepts clients without one;
//   TLS3 a connection keeps the certificates with which it began.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "runtime/host.h"

struct ssl_ctx_st;  // NOLINT(readability-identifier-naming)

namespace kahuna::tls {

// The organisational unit (OU) in the certificates of nodes. Their common name (CN) is the node's name.
inline constexpr std::string_view kNodeUnit = "kahuna-node";
inline constexpr Duration kHandshakeTimeout = Duration::seconds(10);

// Texts in PEM format.
struct Pem {
  std::string certificate;  // intermediate certificates may follow; a client may have none
  std::string key;          // not encrypted
  std::string
      authorities;  // empty: a server requests no certificates, and a client trusts no server
  friend bool operator==(const Pem&, const Pem&) = default;
};

// A node and `kahuna doctor` warn of a certificate that expires within this time. Automatic renewal
// usually comes 30 days before the end.
inline constexpr Duration kExpiryWarning = Duration::seconds(int64_t{21} * 24 * 3600);

struct Expiry {
  bool is_of_issuer = false;  // of the first to expire among the intermediates and the CA
  int64_t unix_seconds = 0;
};

// The certificates of one side. replace() changes them, on the loop that has made it.
class Context {
 public:
  // kInvalid says which text is wrong.
  static Result<Context> create(const Pem& pem);
  // A server offers HTTP/2 and HTTP/1.1 (ALPN).
  void offer_http();
  const Certified& subject() const { return subject_; }
  bool is_valid_at(WallTime time) const;
  // Of its own certificate, and of its issuers as far as the PEM texts hold them.
  const std::vector<Expiry>& expiries() const { return expiries_; }
  ssl_ctx_st* native() const { return native_.get(); }
  void replace(Context other);
  // The only call that other loops may make.
  std::shared_ptr<ssl_ctx_st> share_native() const;

 private:
  std::shared_ptr<std::mutex> mutex_ = std::make_shared<std::mutex>();  // guards changes of native_
  std::shared_ptr<ssl_ctx_st> native_;
  Certified subject_;
  std::vector<Expiry> expiries_;
};

struct Serving {
  std::string plain_refusal;  // sent without TLS to a client that speaks none
  std::function<void(const Address& from, const std::string& why)> on_refused;  // may be empty
};

class PlainPolicy;  // tls_optional.h

// `serving` outlives the stream. `first` are bytes that the caller has read from it already.
std::unique_ptr<Stream> as_server(const Host& host, std::unique_ptr<Stream> stream,
                                  const Context& context, const Serving& serving,
                                  std::string_view first = {});
// The server's certificate must list `server`, a host name or IP address. None: it must be a node's certificate.
std::unique_ptr<Stream> as_client(const Host& host, std::unique_ptr<Stream> stream,
                                  const Context& context, const std::optional<std::string>& server);

// A host whose listeners speak TLS, and whose connections lead to nodes only. It outlives its streams.
class SecuredHost final : private Network {
 public:
  // With a policy, connections may also be plain while it allows that.
  SecuredHost(const Host& plain, std::shared_ptr<const Context> context, Serving serving,
              std::shared_ptr<PlainPolicy> policy = nullptr);
  SecuredHost(const SecuredHost&) = delete;
  Host& host() { return secured_; }
  const Context& context() const { return *context_; }
  // As its listeners do with an accepted stream.
  std::unique_ptr<Stream> secure(std::unique_ptr<Stream> stream) const;

 private:
  Result<std::unique_ptr<Listener>> listen(
      const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) override;
  void connect(const Address& address, Duration timeout,
               Callback<void(Result<std::unique_ptr<Stream>>)> done) override;

  Host plain_, secured_;
  const std::shared_ptr<const Context> context_;
  const Serving serving_;
  const std::shared_ptr<PlainPolicy> policy_;
};

}  // namespace kahuna::tls
