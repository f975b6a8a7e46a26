#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <iterator>
#include <vector>

#include "net/codec/tls.h"
#include "net/codec/tls_openssl.h"
#include "runtime/check.h"

namespace kahuna::tls {
namespace {

using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;

std::unique_ptr<BIO, decltype(&BIO_free)> source_of(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

// OpenSSL would prompt at the terminal.
int no_passphrase(char*, int, int, void*) {
  return -1;
}

std::unexpected<Error> unusable(const std::string& text) {
  return fail(ErrorCode::kInvalid, text + " (" + take_error() + ")");
}

Result<std::vector<Certificate>> read_certificates(const std::string& text,
                                                   const std::string& name) {
  std::vector<Certificate> found;
  const auto source = source_of(text);
  while (X509* next = PEM_read_bio_X509(source.get(), nullptr, no_passphrase, nullptr))
    found.emplace_back(next, X509_free);
  if (found.empty() || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
    return unusable(name + " must be whole and in PEM format, from -----BEGIN CERTIFICATE----- on");
  ERR_clear_error();
  return found;
}

Result<> use_certificate(SSL_CTX* context, const Pem& pem) {
  ASSIGN_OR_RETURN(const auto chain, read_certificates(pem.certificate, "the certificate"));
  if (SSL_CTX_use_certificate(context, chain[0].get()) != 1)
    return unusable("the certificate cannot be used");
  for (size_t i = 1; i < chain.size(); ++i)
    if (SSL_CTX_add1_chain_cert(context, chain[i].get()) != 1)
      return unusable("an intermediate certificate cannot be used");
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(source_of(pem.key).get(), nullptr, no_passphrase, nullptr),
      EVP_PKEY_free);
  if (!key) return unusable("the key must be a private key in PEM format, without a passphrase");
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1 || SSL_CTX_check_private_key(context) != 1)
    return unusable("the key belongs to another certificate");
  return {};
}

Result<> trust(SSL_CTX* context, const std::string& authorities) {
  ASSIGN_OR_RETURN(const auto list, read_certificates(authorities, "the CA's certificate"));
  for (const Certificate& each : list)
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), each.get()) != 1 ||
        SSL_CTX_add_client_CA(context, each.get()) != 1)
      return unusable("the CA's certificate cannot be used");
  // Each listed CA is an anchor, also an intermediate without its root, as cert-manager writes it.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  return {};
}

int64_t end_of(const X509* certificate) {
  std::tm end{};
  ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end);
  return timegm(&end);
}

// Follows the chain upwards. Other CAs of a bundle do not count, and of a renewed CA only the
// certificate that lasts longest does.
Result<std::vector<Expiry>> expiries_of(const Pem& pem) {
  ASSIGN_OR_RETURN(auto all, read_certificates(pem.certificate, "the certificate"));
  if (!pem.authorities.empty()) {
    ASSIGN_OR_RETURN(auto authorities, read_certificates(pem.authorities, "the CA's certificate"));
    std::ranges::move(authorities, std::back_inserter(all));
  }
  std::vector<Expiry> found{{.unix_seconds = end_of(all[0].get())}};
  X509* current = all[0].get();
  for (size_t depth = 1; depth < all.size(); ++depth) {
    X509* issuer = nullptr;
    for (const Certificate& each : all)
      if (X509_check_issued(each.get(), current) == X509_V_OK &&
          (!issuer || end_of(each.get()) > end_of(issuer)))
        issuer = each.get();
    if (!issuer || X509_check_issued(current, current) == X509_V_OK) break;
    if (found.size() == 1) found.push_back({.is_of_issuer = true, .unix_seconds = end_of(issuer)});
    found.back().unix_seconds = std::min(found.back().unix_seconds, end_of(issuer));
    current = issuer;
  }
  return found;
}

int choose_http(SSL*, const unsigned char** chosen, unsigned char* size,
                const unsigned char* offered, unsigned offered_size, void*) {
  static constexpr unsigned char kOurs[] = "\x02h2\x08http/1.1";
  unsigned char* both = nullptr;
  if (SSL_select_next_proto(&both, size, kOurs, sizeof kOurs - 1, offered, offered_size) !=
      OPENSSL_NPN_NEGOTIATED)
    return SSL_TLSEXT_ERR_NOACK;
  *chosen = both;
  return SSL_TLSEXT_ERR_OK;
}

std::vector<std::string> entries_of(const X509_NAME* name, int kind) {
  std::vector<std::string> found;
  for (int at = X509_NAME_get_index_by_NID(name, kind, -1); at >= 0;
       at = X509_NAME_get_index_by_NID(name, kind, at)) {
    unsigned char* text = nullptr;
    const int size =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
    found.emplace_back(text, text + std::max(size, 0));
    OPENSSL_free(text);
  }
  return found;
}

}  // namespace

Certified subject_of(const X509* certificate) {
  if (!certificate) return {};
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const std::vector<std::string> names = entries_of(subject, NID_commonName);
  if (names.size() != 1) return {};
  return {.name = names[0],
          .is_node =
              std::ranges::count(entries_of(subject, NID_organizationalUnitName), kNodeUnit) > 0};
}

std::string take_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason ? reason : "no reason given";
}

Result<Context> Context::create(const Pem& pem) {
  Context context;
  context.native_.reset(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  SSL_CTX* native = context.native();
  if (!native) return unusable("OpenSSL cannot start");
  SSL_CTX_set_min_proto_version(native, TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(native, "ECDHE+AESGCM:ECDHE+CHACHA20");
  // A resumed session would skip the check against the present authorities.
  SSL_CTX_set_options(native, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(native, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(native, 0);
  SSL_CTX_set_mode(native, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  if (!pem.certificate.empty() || !pem.key.empty()) RETURN_IF_ERROR(use_certificate(native, pem));
  if (!pem.authorities.empty()) RETURN_IF_ERROR(trust(native, pem.authorities));
  context.subject_ = subject_of(SSL_CTX_get0_certificate(native));
  if (!pem.certificate.empty()) {
    ASSIGN_OR_RETURN(context.expiries_, expiries_of(pem));
  }
  return context;
}

void Context::replace(Context other) {
  subject_ = std::move(other.subject_);
  expiries_ = std::move(other.expiries_);
  const std::scoped_lock lock(*mutex_);
  native_.swap(other.native_);
}

std::shared_ptr<ssl_ctx_st> Context::share_native() const {
  const std::scoped_lock lock(*mutex_);
  return native_;
}

void Context::offer_http() {
  SSL_CTX_set_alpn_select_cb(native(), choose_http, nullptr);
}

bool Context::is_valid_at(WallTime time) const {
  const X509* own = SSL_CTX_get0_certificate(native());
  time_t seconds = seconds_of(time);
  return own && X509_cmp_time(X509_get0_notBefore(own), &seconds) < 0 &&
         X509_cmp_time(X509_get0_notAfter(own), &seconds) > 0;
}

}  // namespace kahuna::tls
