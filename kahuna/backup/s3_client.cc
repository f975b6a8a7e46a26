#include "kahuna/backup/s3_client.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <fmt/format.h>

#include <array>
#include <chrono>
#include <cstdlib>
#include <thread>

#include "kahuna/access/sha256.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/typed.h"
#include "runtime/backoff.h"

namespace kahuna::backup {
namespace {

// A request is repeated until its pauses add up to this.
constexpr Duration kS3PausesMax = Duration::seconds(20);
constexpr long kConnectSeconds = 10, kStalledSeconds = 30, kShortSeconds = 2;
constexpr size_t kS3BodyBytesMax = size_t{64} << 20;

struct CurlLibrary {
  template <class Function>
  Function* find(const char* name) {
    void* found = library ? dlsym(library, name) : nullptr;
    is_complete = is_complete && found != nullptr;
    return reinterpret_cast<Function*>(found);
  }
  void* library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  bool is_complete = true;
  decltype(curl_easy_init)* init = find<decltype(curl_easy_init)>("curl_easy_init");
  decltype(curl_easy_reset)* reset = find<decltype(curl_easy_reset)>("curl_easy_reset");
  decltype(curl_easy_cleanup)* cleanup = find<decltype(curl_easy_cleanup)>("curl_easy_cleanup");
  decltype(curl_easy_setopt)* set = find<decltype(curl_easy_setopt)>("curl_easy_setopt");
  decltype(curl_easy_perform)* perform = find<decltype(curl_easy_perform)>("curl_easy_perform");
  decltype(curl_easy_getinfo)* get = find<decltype(curl_easy_getinfo)>("curl_easy_getinfo");
  decltype(curl_easy_header)* header = find<decltype(curl_easy_header)>("curl_easy_header");
  decltype(curl_slist_append)* append = find<decltype(curl_slist_append)>("curl_slist_append");
  decltype(curl_slist_free_all)* free = find<decltype(curl_slist_free_all)>("curl_slist_free_all");
};

const CurlLibrary& curl() {
  static const CurlLibrary library;
  return library;
}

std::string variable(const char* name, std::string otherwise = {}) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no thread sets one
  const std::string_view setting = text::trimmed(value ? value : "");
  return setting.empty() ? std::move(otherwise) : std::string(setting);
}

std::string region() {
  return variable("AWS_REGION", variable("AWS_DEFAULT_REGION", "us-east-1"));
}

std::string uri_encoded(std::string_view text, bool keeps_slashes) {
  std::string out;
  for (const char c : text) {
    const bool is_plain = std::isalnum(static_cast<unsigned char>(c)) != 0 ||
                          std::string_view("-._~").contains(c) || (keeps_slashes && c == '/');
    out += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return out;
}

// libcurl 7.88 signs the query as it stands, so it is sorted and every name has its '='.
std::string url_of(const S3Request& request) {
  const auto& [bucket, key] = request.object;
  std::string url = variable("AWS_ENDPOINT_URL_S3", variable("AWS_ENDPOINT_URL"));
  while (url.ends_with('/')) url.pop_back();
  if (!url.empty() && !url.contains("://")) url.insert(0, "https://");
  // A wildcard certificate does not cover a bucket with a dot.
  if (url.empty() && bucket.contains('.'))
    url = fmt::format("https://s3.{}.amazonaws.com", region());
  url += url.empty() ? fmt::format("https://{}.s3.{}.amazonaws.com/", bucket, region())
                     : "/" + bucket + (key.empty() ? "" : "/");
  url += uri_encoded(key, /*keeps_slashes=*/true);
  char separator = '?';
  for (const auto& [name, value] : request.query)
    url += fmt::format("{}{}={}", std::exchange(separator, '&'), name, uri_encoded(value, false));
  return url;
}

size_t take_body(char* bytes, size_t /*one*/, size_t count, std::string* body) {
  if (body->size() + count > kS3BodyBytesMax) return 0;
  body->append(bytes, count);
  return count;
}

int on_progress(const std::atomic<bool>* is_cancelled, curl_off_t /*to_receive*/,
                curl_off_t /*received*/, curl_off_t /*to_send*/, curl_off_t /*sent*/) {
  return is_cancelled && *is_cancelled ? 1 : 0;
}

std::string describe(const S3Request& request) {
  return fmt::format("{} s3://{}/{}", request.method, request.object.bucket, request.object.key);
}

Error error_in(const S3Request& request, const S3Response& response) {
  const std::string code = xml_text(response.body, "Code");
  std::string advice;
  if (code == "InvalidAccessKeyId" || code == "SignatureDoesNotMatch")
    advice = "; check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  if (code == "NoSuchBucket") advice = "; create the bucket first";
  if (code == "PermanentRedirect" || code == "AuthorizationHeaderMalformed")
    advice = "; set AWS_REGION to the bucket's region";
  std::string message =
      text::printable((code + " " + xml_text(response.body, "Message")).substr(0, 300));
  if (message.ends_with('.')) message.pop_back();
  return {response.status == 404 ? ErrorCode::kNotFound : ErrorCode::kIo,
          fmt::format("S3 answers {} with {} {}{}", describe(request), response.status, message,
                      advice)};
}

}  // namespace

S3Client::Attempt S3Client::attempt(const S3Request& request, bool is_short) {
  const CurlLibrary& library = curl();
  void* handle = handle_.get();
  const auto set = [&](CURLoption option, auto value) { library.set(handle, option, value); };
  library.reset(handle);
  // libcurl 7.88 does not add this header, but signs the body with its value.
  std::vector<std::string> lines{
      "x-amz-content-sha256: " + text::to_hex(access::Sha256().add(request.body).finish()),
      "content-type: application/octet-stream"};
  if (const std::string token = variable("AWS_SESSION_TOKEN"); !token.empty())
    lines.push_back("x-amz-security-token: " + token);
  curl_slist* headers = nullptr;
  for (const std::string& line : lines) headers = library.append(headers, line.c_str());
  const std::shared_ptr<curl_slist> owner(headers, library.free);

  S3Response response;
  std::array<char, CURL_ERROR_SIZE> reason{};
  set(CURLOPT_URL, url_of(request).c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  set(CURLOPT_PATH_AS_IS, 1L);
  set(CURLOPT_AWS_SIGV4, ("aws:amz:" + region() + ":s3").c_str());
  set(CURLOPT_USERNAME, variable("AWS_ACCESS_KEY_ID").c_str());
  set(CURLOPT_PASSWORD, variable("AWS_SECRET_ACCESS_KEY").c_str());
  set(CURLOPT_HTTPHEADER, headers);
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  if (request.method == "PUT" || request.method == "POST") {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  if (!request.range.empty()) set(CURLOPT_RANGE, request.range.c_str());
  if (const std::string bundle = variable("AWS_CA_BUNDLE"); !bundle.empty())
    set(CURLOPT_CAINFO, bundle.c_str());
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  set(CURLOPT_TIMEOUT, is_short ? kShortSeconds : 0L);
  set(CURLOPT_LOW_SPEED_LIMIT, 1L);
  set(CURLOPT_LOW_SPEED_TIME, kStalledSeconds);
  set(CURLOPT_WRITEFUNCTION, take_body);
  set(CURLOPT_WRITEDATA, &response.body);
  set(CURLOPT_XFERINFOFUNCTION, on_progress);
  set(CURLOPT_XFERINFODATA, access_.is_cancelled.get());
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_ERRORBUFFER, reason.data());
  const CURLcode code = library.perform(handle);
  set(CURLOPT_ERRORBUFFER, static_cast<char*>(nullptr));
  if (code != CURLE_OK)
    return {fail(ErrorCode::kIo, fmt::format("cannot {}: {}", describe(request), reason.data())),
            code != CURLE_PEER_FAILED_VERIFICATION && code != CURLE_URL_MALFORMAT &&
                code != CURLE_UNSUPPORTED_PROTOCOL && code != CURLE_SSL_CACERT_BADFILE};
  library.get(handle, CURLINFO_RESPONSE_CODE, &response.status);
  if (curl_header* etag = nullptr;
      library.header(handle, "etag", 0, CURLH_HEADER, -1, &etag) == CURLHE_OK)
    response.etag = etag->value;
  // The end of an upload may fail after its status 200.
  const bool fails_late = request.method == "POST" && response.body.contains("<Error>");
  if ((response.status / 100 == 2 && !fails_late) || response.status == 416)
    return {std::move(response)};
  const bool is_transient = response.status / 100 == 2 || response.status == 408 ||
                            response.status == 429 ||
                            (response.status >= 500 && response.status != 501) ||
                            xml_text(response.body, "Code") == "RequestTimeout";
  return {fail(error_in(request, response)), is_transient};
}

Result<S3Response> S3Client::send(const S3Request& request, bool retries) {
  if (variable("AWS_ACCESS_KEY_ID").empty() || variable("AWS_SECRET_ACCESS_KEY").empty())
    return fail(ErrorCode::kInvalid,
                "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment");
  if (!curl().is_complete)
    return fail(ErrorCode::kIo, "S3 needs libcurl 7.85 or later; install the package libcurl4");
  if (!handle_) handle_.reset(curl().init(), curl().cleanup);
  constexpr Duration kStep = Duration::millis(50);
  Backoff backoff(Duration::millis(100), Duration::seconds(4));
  for (Duration paused;;) {
    Attempt last = attempt(request, /*is_short=*/!retries);
    if (!last.is_transient || !retries || paused >= kS3PausesMax) return std::move(last.result);
    for (const Duration until = paused + backoff.next(); paused < until; paused = paused + kStep) {
      if (is_cancelled()) return std::move(last.result);
      std::this_thread::sleep_for(std::chrono::milliseconds(kStep.millis()));
    }
  }
}

std::vector<std::string_view> xml_elements(std::string_view xml, std::string_view name) {
  const std::string open = fmt::format("<{}>", name);
  const std::string close = fmt::format("</{}>", name);
  std::vector<std::string_view> all;
  for (size_t begin = xml.find(open); begin != std::string_view::npos; begin = xml.find(open)) {
    xml.remove_prefix(begin + open.size());
    all.push_back(xml.substr(0, xml.find(close)));
  }
  return all;
}

std::string xml_text(std::string_view xml, std::string_view name) {
  static constexpr std::pair<std::string_view, char> kEscapes[] = {
      {"&amp;", '&'},   {"&lt;", '<'},  {"&gt;", '>'},  {"&quot;", '"'},
      {"&apos;", '\''}, {"&#34;", '"'}, {"&#39;", '\''}};
  const std::vector<std::string_view> all = xml_elements(xml, name);
  std::string text;
  for (std::string_view rest = all.empty() ? "" : all[0]; !rest.empty();) {
    const auto* escape = std::ranges::find_if(
        kEscapes, [rest](const auto& each) { return rest.starts_with(each.first); });
    text += escape == std::end(kEscapes) ? rest[0] : escape->second;
    rest.remove_prefix(escape == std::end(kEscapes) ? 1 : escape->first.size());
  }
  return text;
}

}  // namespace kahuna::backup
