#include "kahuna/backup/s3/signature.h"

#include <fmt/format.h>
#include <openssl/hmac.h>

#include "kahuna/backup/s3/dates.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/typed.h"
#include "runtime/check.h"
#include "runtime/digest.h"

namespace kahuna::backup::s3 {
namespace {

std::string sha256_hex(std::string_view bytes) {
  return text::to_hex(sha256(bytes));
}

std::string hmac(std::string_view key, std::string_view message) {
  std::string digest(Sha256::kBytes, '\0');
  const unsigned char* written =
      HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
           reinterpret_cast<const unsigned char*>(message.data()), message.size(),
           reinterpret_cast<unsigned char*>(digest.data()), nullptr);
  CHECK(written != nullptr);
  return digest;
}

std::string with_single_blanks(std::string_view value) {
  std::string out;
  for (const char c : text::trimmed(value))
    if (c != ' ' || !out.ends_with(' ')) out += c;
  return out;
}

}  // namespace

void sign(HttpRequest& request, const Credentials& credentials, const std::string& region,
          std::time_t now) {
  const std::string date = format_amz_date(now), day = date.substr(0, 8);
  const std::string body_hash = sha256_hex(request.body);
  request.headers["host"] = request.url.authority;
  request.headers["x-amz-date"] = date;
  request.headers["x-amz-content-sha256"] = body_hash;
  if (!credentials.token.empty()) request.headers["x-amz-security-token"] = credentials.token;

  std::string names, lines;
  for (const auto& [name, value] : request.headers) {
    names += (names.empty() ? "" : ";") + name;
    lines += name + ":" + with_single_blanks(value) + "\n";
  }
  const std::string canonical =
      fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, request.url.encoded_path(),
                  encode_query(request.url.query), lines, names, body_hash);
  const std::string scope = fmt::format("{}/{}/s3/aws4_request", day, region);
  const std::string key =
      hmac(hmac(hmac(hmac("AWS4" + credentials.secret, day), region), "s3"), "aws4_request");
  const std::string signature =
      hmac(key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", date, scope, sha256_hex(canonical)));
  request.headers["authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                  credentials.key_id, scope, names, text::to_hex(signature));
}

}  // namespace kahuna::backup::s3
