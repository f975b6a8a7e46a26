#include "net/codec/tls_checks.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "net/codec/tls_openssl.h"
#include "runtime/check.h"

namespace kahuna::tls {
namespace {

int purpose_of(Side side) {
  return side == Side::kServer ? X509_PURPOSE_SSL_SERVER : X509_PURPOSE_SSL_CLIENT;
}

}  // namespace

void require_peer_certificate(Context& context) {
  SSL_CTX_set_verify(context.native(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

bool is_usable_as(const Context& context, Side side) {
  return X509_check_purpose(SSL_CTX_get0_certificate(context.native()), purpose_of(side), 0) == 1;
}

Result<> verify_as(const Context& own, Side side, const Context& peer, WallTime time) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free);
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(own.native(), static_cast<void*>(&intermediates));
  CHECK(check != nullptr);
  CHECK_EQ(X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(peer.native()),
                               SSL_CTX_get0_certificate(own.native()), intermediates),
           1);
  X509_STORE_CTX_set_purpose(check.get(), purpose_of(side));
  X509_VERIFY_PARAM* settings = X509_STORE_CTX_get0_param(check.get());
  X509_VERIFY_PARAM_set_time(settings, seconds_of(time));
  X509_VERIFY_PARAM_set_auth_level(settings, SSL_CTX_get_security_level(peer.native()));
  if (X509_verify_cert(check.get()) == 1) return {};
  ERR_clear_error();
  return fail(ErrorCode::kInvalid,
              X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
}

}  // namespace kahuna::tls
