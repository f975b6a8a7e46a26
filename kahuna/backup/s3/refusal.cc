#include "kahuna/backup/s3/refusal.h"

#include <fmt/format.h>

#include <algorithm>

#include "kahuna/text/encoding.h"
#include "kahuna/text/typed.h"

namespace kahuna::backup::s3 {
namespace {

constexpr size_t kQuotedBytesMax = 400;

bool is_among(std::string_view code, std::initializer_list<std::string_view> codes) {
  return std::ranges::find(codes, code) != codes.end();
}

bool is_denied(const Response& response) {
  return is_among(response.error_code(), {"AccessDenied", "Forbidden"}) ||
         (response.status == 403 && response.error_code().empty());
}

bool is_full(const Response& response) {
  return response.status == 507 || response.error_code().contains("QuotaExceeded");
}

ErrorCode classify(const Request& request, const Response& response) {
  const std::string& code = response.error_code();
  if (code == "NoSuchBucket" || refuses_credentials(response)) return ErrorCode::kIo;
  if (is_full(response)) return ErrorCode::kNoSpace;
  if (code == "NoSuchUpload" || (response.status == 404 && !request.object.key.empty()))
    return ErrorCode::kNotFound;
  if (response.is_transient() || code.contains("Throttl") ||
      is_among(code, {"RequestTimeout", "BadDigest", "XAmzContentSHA256Mismatch", "IncompleteBody",
                      "OperationAborted"}))
    return ErrorCode::kUnavailable;
  // The completion of an upload may fail after its status 200.
  if (response.is_success() && !is_among(code, {"AccessDenied", "InvalidPart", "EntityTooSmall"}))
    return ErrorCode::kUnavailable;
  // InvalidRequest: the object has a customer's key, or MinIO has locked it.
  const bool concerns_object =
      is_denied(response) || code.starts_with("KMS") ||
      is_among(code, {"InvalidObjectState", "InvalidRequest", "ObjectLocked", "MethodNotAllowed"});
  return concerns_object && (request.reads_object() || request.method == "DELETE")
             ? ErrorCode::kDamaged
             : ErrorCode::kIo;
}

std::string_view advice_for(const Request& request, const Response& response) {
  const std::string& code = response.error_code();
  if (is_among(code, {"InvalidAccessKeyId", "SignatureDoesNotMatch"}))
    return "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  if (refuses_credentials(response))
    return "renew AWS_SESSION_TOKEN, or check the source of the credentials";
  if (code == "NoSuchBucket") return "check its name, or create the bucket first";
  if (is_full(response)) return "raise the bucket's quota, or keep fewer backups";
  if (code == "RequestTimeTooSkewed") return "set this machine's clock";
  if (code == "InvalidObjectState")
    return "the object is archived: bring it back with 'aws s3api restore-object', or use another "
           "backup";
  if (code.starts_with("KMS")) return "check the KMS key, and the rights to use it";
  if (response.status / 100 == 3 || code == "AuthorizationHeaderMalformed")
    return "set AWS_REGION to the bucket's region, and check AWS_ENDPOINT_URL";
  if (!is_denied(response))
    return code.empty() && !response.is_transient() ? "check AWS_ENDPOINT_URL" : "";
  if (request.reads_object()) return "allow s3:GetObject, and kms:Decrypt for a KMS key";
  if (request.method == "GET") return "allow s3:ListBucket, or take backups with --full";
  if (request.method == "DELETE")
    return "allow s3:DeleteObject, or wait until the object's lock ends";
  return "allow s3:PutObject; the bucket's policy may also demand KAHUNA_S3_SSE or KAHUNA_S3_ACL";
}

}  // namespace

Result<> check_response(const Request& request, const Response& response,
                        const Credentials& credentials) {
  const auto refused = [&](ErrorCode code, const std::string& answer) {
    return fail(code, "S3 answers " + request.text() + " with " + answer);
  };
  const bool can_continue = request.accepts_cut && response.status == 206 && !response.body.empty();
  if (response.is_cut && !can_continue && response.xml.name.empty())
    return refused(ErrorCode::kUnavailable, "a response that was cut short");
  if (response.status == 416 && request.reads_object()) return {};
  if (!response.is_success() || response.xml.name == "Error") {
    std::string answer =
        quote_error(response.status, response.xml, {credentials.token, credentials.secret});
    if (const std::string_view advice = advice_for(request, response); !advice.empty())
      answer.append("; ").append(advice);
    return refused(classify(request, response), answer);
  }
  if (request.result.empty() || response.xml.name == request.result) return {};
  const bool may_be_cut = response.xml.name.empty() && !lower_case(response.body).contains("<html");
  return refused(may_be_cut ? ErrorCode::kUnavailable : ErrorCode::kIo,
                 "a response that is incomplete or not that of S3; check AWS_ENDPOINT_URL");
}

bool refuses_credentials(const Response& response) {
  return is_among(response.error_code(), {"ExpiredToken", "InvalidToken", "InvalidTokenId",
                                          "TokenRefreshRequired", "InvalidAccessKeyId"});
}

std::string quote_error(long status, const Xml& error, const std::vector<std::string>& secrets) {
  constexpr std::string_view kHidden = "***";
  std::string message = error["Message"].text;
  for (const std::string& secret : secrets) {
    if (secret.empty()) continue;
    for (const std::string& form : {secret, percent_encoded(secret)})
      for (size_t at = message.find(form); at < kQuotedBytesMax;
           at = message.find(form, at + kHidden.size()))
        message.replace(at, form.size(), kHidden);
  }
  message = fmt::format("{} {} {}", status, error["Code"].text, message).substr(0, kQuotedBytesMax);
  std::ranges::replace(message, '\n', ' ');
  if (message.ends_with('.')) message.pop_back();
  return text::printable(text::trimmed(message));
}

}  // namespace kahuna::backup::s3
