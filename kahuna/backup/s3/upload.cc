#include "kahuna/backup/s3/upload.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include "kahuna/text/encoding.h"
#include "runtime/backoff.h"

namespace kahuna::backup::s3 {
namespace {

// An upload has at most 10,000 parts, so their size doubles after each thousand.
constexpr size_t kPartBytes = size_t{8} << 20, kPartsOfOneSize = 1000;
constexpr size_t kTailBytes = 1024;
// Some providers show a new object late. The pauses add up to 3.1 seconds.
constexpr int kReadBackRetries = 5;

// Empty if OpenSSL is restricted to FIPS. The signature still covers the body then.
std::string md5(std::string_view bytes) {
  std::string digest(EVP_MAX_MD_SIZE, '\0');
  size_t size = 0;
  const int done = EVP_Q_digest(nullptr, "MD5", "-fips", bytes.data(), bytes.size(),
                                reinterpret_cast<unsigned char*>(digest.data()), &size);
  return digest.substr(0, done == 1 ? size : 0);
}

bool has_expected_etag(const Response& response, const std::string& body_md5) {
  const std::string etag = lower_case(response.header("etag"));
  // The ETag of an encrypted object need not be its MD5.
  return !etag.empty() && (etag.contains(text::to_hex(body_md5)) ||
                           response.header("x-amz-server-side-encryption").starts_with("aws:kms"));
}

}  // namespace

Result<> Upload::write(std::string_view bytes) {
  unsent_ += bytes;
  hash_.add(bytes);
  uploaded_.bytes += bytes.size();
  std::string& tail = uploaded_.tail.append(bytes);
  tail.erase(0, tail.size() - std::min(tail.size(), kTailBytes));
  while (unsent_.size() >= part_bytes()) RETURN_IF_ERROR(send_part());
  return {};
}

Result<> Upload::finish() {
  uploaded_.sha256 = hash_.finish();
  if (parts_ > 0 && !unsent_.empty()) RETURN_IF_ERROR(send_part());
  const Result<std::string> etag = parts_ > 0 ? complete() : put_unsent({});
  if (etag) return verify(!etag->empty());
  // An earlier attempt may have succeeded and lost its response. The repetition then gets NoSuchUpload.
  if (parts_ > 0 && read_back(client_, uploaded_) == Presence::kIntact) return {};
  return fail(etag.error());
}

void Upload::abandon() {
  if (upload_id_.empty()) return;
  (void)client_.send({.method = "DELETE",
                      .object = uploaded_.object,
                      .query = {{"uploadId", upload_id_}},
                      .retries = false});
}

size_t Upload::part_bytes() const {
  return kPartBytes << (parts_ / kPartsOfOneSize);
}

// Some providers demand parts of exactly one size, so the excess stays for the next part.
Result<std::string> Upload::put_unsent(const Query& part) {
  Request request{.method = "PUT",
                  .object = uploaded_.object,
                  .query = part,
                  .body = std::string_view(unsent_).substr(0, part_bytes()),
                  .creates_object = part.empty()};
  const std::string digest = md5(request.body);
  if (!digest.empty()) request.headers["content-md5"] = text::to_base64(digest);
  ASSIGN_OR_RETURN(const Response response, client_.send(request));
  if (!has_expected_etag(response, digest)) uploaded_.has_unexpected_etag = true;
  unsent_.erase(0, request.body.size());
  return response.header("etag");
}

Result<> Upload::send_part() {
  if (upload_id_.empty()) {
    const Request request{.method = "POST",
                          .object = uploaded_.object,
                          .query = {{"uploads", ""}},
                          .result = "InitiateMultipartUploadResult",
                          .creates_object = true};
    ASSIGN_OR_RETURN(const Response begun, client_.send(request));
    upload_id_ = begun.xml["UploadId"].text;
    if (upload_id_.empty())
      return fail(ErrorCode::kIo, "S3 gives the upload no id; check AWS_ENDPOINT_URL");
  }
  const Query part{{"partNumber", std::to_string(parts_ + 1)}, {"uploadId", upload_id_}};
  ASSIGN_OR_RETURN(const std::string etag, put_unsent(part));
  parts_xml_ += fmt::format("<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>", ++parts_,
                            xml_escaped(etag));
  return {};
}

Result<std::string> Upload::complete() {
  const std::string body = "<CompleteMultipartUpload>" + parts_xml_ + "</CompleteMultipartUpload>";
  const Request request{.method = "POST",
                        .object = uploaded_.object,
                        .query = {{"uploadId", upload_id_}},
                        .headers = {{"content-type", "application/xml"}},
                        .body = body,
                        .result = "CompleteMultipartUploadResult"};
  ASSIGN_OR_RETURN(const Response response, client_.send(request));
  return response.xml["ETag"].text;
}

Result<> Upload::verify(bool has_etag) {
  ASSIGN_OR_RETURN(Presence found, read_back(client_, uploaded_));
  Backoff backoff(Duration::millis(100), Duration::seconds(2));
  for (int i = 0;
       found == Presence::kMissing && i < kReadBackRetries && client_.pause(backoff.next()); ++i) {
    ASSIGN_OR_RETURN(found, read_back(client_, uploaded_));
  }
  if (found == Presence::kIntact) return {};
  const std::string accepted = "S3 has accepted " + uploaded_.object.path() + ", but ";
  if (found == Presence::kMissing)
    return fail(ErrorCode::kIo, accepted + "does not have it; check the server and any proxy");
  if (found == Presence::kUnreadable) {
    if (has_etag && !uploaded_.has_unexpected_etag) return {};
    return fail(
        ErrorCode::kIo,
        accepted + "its ETag does not confirm it; allow s3:GetObject, so that it can be verified");
  }
  // The next backup must not build on this one.
  const bool is_gone = client_.send({"DELETE", uploaded_.object}).has_value();
  return fail(ErrorCode::kIo, accepted + "has stored other bytes; " +
                                  (is_gone ? "" : "delete it, and ") +
                                  "check the server and any proxy");
}

}  // namespace kahuna::backup::s3
