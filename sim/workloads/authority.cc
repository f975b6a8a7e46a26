// OpenSSL 3 offers no other way than its old one to replace the randomness of a process that has used some already.
#define OPENSSL_SUPPRESS_DEPRECATED

#include "sim/workloads/authority.h"

#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "kahuna/access/secrets.h"
#include "runtime/check.h"
#include "sim/world/libc_guard.h"

namespace kahuna::sim {
namespace {

RandomStream seeded;

int draw_seeded(unsigned char* bytes, int count) {
  for (int i = 0; i < count; ++i) bytes[i] = static_cast<unsigned char>(seeded.next());
  return 1;
}
constexpr RAND_METHOD kSeeded{
    .bytes = draw_seeded, .pseudorand = draw_seeded, .status = [] { return 1; }};

template <class Write>
std::string pem_of(Write write) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> sink(BIO_new(BIO_s_mem()), BIO_free);
  CHECK_EQ(write(sink.get()), 1);
  char* text = nullptr;
  const long size = BIO_get_mem_data(sink.get(), &text);
  return {text, static_cast<size_t>(size)};
}

}  // namespace

// A key and its certificate, which is valid whatever a simulated clock says.
struct Authority::Keys {
  // Without an issuer it signs itself, as an authority.
  Keys(const Certified& subject, const std::string& host, const Keys* issuer) {
    X509* own = certificate.get();
    X509_set_version(own, X509_VERSION_3);
    ASN1_INTEGER_set_uint64(X509_get_serialNumber(own), seeded.next());
    ASN1_TIME_set_string_X509(X509_getm_notBefore(own), "16000101000000Z");
    ASN1_TIME_set_string_X509(X509_getm_notAfter(own), "99991231235959Z");
    X509_set_pubkey(own, key.get());
    if (subject.is_node) add_to_subject("OU", tls::kNodeUnit);
    add_to_subject("CN", subject.name);
    if (!host.empty()) extend(NID_subject_alt_name, "DNS:" + host);
    if (!issuer) extend(NID_basic_constraints, "critical,CA:TRUE");
    const Keys& signer = issuer ? *issuer : *this;
    X509_set_issuer_name(own, X509_get_subject_name(signer.certificate.get()));
    CHECK_GT(X509_sign(own, signer.key.get(), nullptr), 0);
  }

  void add_to_subject(const char* field, std::string_view text) const {
    X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate.get()), field, MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(text.data()),
                               static_cast<int>(text.size()), -1, 0);
  }
  void extend(int kind, const std::string& text) const {
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, nullptr, kind, text.c_str());
    CHECK_EQ(X509_add_ext(certificate.get(), extension, -1), 1);
    X509_EXTENSION_free(extension);
  }
  std::string certificate_text() const {
    return pem_of([this](BIO* sink) { return PEM_write_bio_X509(sink, certificate.get()); });
  }
  std::string key_text() const {
    return pem_of([this](BIO* sink) {
      return PEM_write_bio_PrivateKey(sink, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    });
  }

  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key{
      EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), EVP_PKEY_free};
  const std::unique_ptr<X509, decltype(&X509_free)> certificate{X509_new(), X509_free};
};

Authority::Authority(uint64_t seed) {
  const LibcGuard::Allow allow;  // OpenSSL reads its configuration
  seeded = RandomStream(seed, "openssl");
  CHECK_EQ(RAND_set_rand_method(&kSeeded), 1);
  keys_ = std::make_unique<Keys>(Certified{.name = "authority"}, "", nullptr);
}

Authority::~Authority() {
  RAND_set_rand_method(RAND_OpenSSL());
}

std::shared_ptr<const tls::Context> Authority::context(const Certified& subject,
                                                       const std::string& host) {
  tls::Pem pem{.authorities = keys_->certificate_text()};
  if (!subject.name.empty()) {
    const Keys its(subject, host, keys_.get());
    pem.certificate = its.certificate_text();
    pem.key = its.key_text();
  }
  Result<tls::Context> made = tls::Context::create(pem);
  CHECK(made.has_value());
  // The machine's openssl.cnf would change the bytes of a handshake, and so the hash of a seed.
  CHECK_EQ(SSL_CTX_set1_groups_list(made->native(), "X25519"), 1);
  CHECK_EQ(SSL_CTX_set1_sigalgs_list(made->native(), "ed25519"), 1);
  CHECK_EQ(SSL_CTX_set1_client_sigalgs_list(made->native(), "ed25519"), 1);
  CHECK_EQ(SSL_CTX_set_ciphersuites(made->native(), "TLS_AES_256_GCM_SHA384"), 1);
  return std::make_shared<tls::Context>(*std::move(made));
}

node::Security Authority::of_node(const std::string& name, const std::string& host) {
  return {.tls = context({name, /*is_node=*/true}, host),
          .root_password_hash = name == without_password_file
                                    ? ""
                                    : access::hash_password(kRootPassword, kPasswordCost),
          .on_audit = [this](const node::AuditLine& line) { ++audited[line.action]; }};
}

}  // namespace kahuna::sim
