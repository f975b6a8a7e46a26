#include "kahuna/backup/s3/http.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "kahuna/text/typed.h"

namespace kahuna::backup::s3 {
namespace {

constexpr long kConnectSeconds = 10;
constexpr std::chrono::seconds kStallMax{30};
constexpr size_t kBodyBytesMax = size_t{64} << 20, kHeadersMax = 1000;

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
  decltype(curl_easy_setopt)* set = find<decltype(curl_easy_setopt)>("curl_easy_setopt");
  decltype(curl_easy_perform)* perform = find<decltype(curl_easy_perform)>("curl_easy_perform");
  decltype(curl_easy_getinfo)* get = find<decltype(curl_easy_getinfo)>("curl_easy_getinfo");
  decltype(curl_easy_strerror)* explain = find<decltype(curl_easy_strerror)>("curl_easy_strerror");
  decltype(curl_slist_append)* append = find<decltype(curl_slist_append)>("curl_slist_append");
  decltype(curl_slist_free_all)* free = find<decltype(curl_slist_free_all)>("curl_slist_free_all");
};

const CurlLibrary& curl() {
  static const CurlLibrary library;
  return library;
}

// A handle owns its connections. There are as many handles as there ever were concurrent requests.
std::shared_ptr<CURL> borrow_handle() {
  static std::mutex mutex;
  static auto& idle = *new std::vector<CURL*>;  // a worker may outlive the static destructors
  const std::scoped_lock lock(mutex);
  CURL* handle = idle.empty() ? curl().init() : idle.back();
  if (handle == nullptr) return {};
  if (!idle.empty()) idle.pop_back();
  return {handle, [](CURL* used) {
            curl().reset(used);
            const std::scoped_lock returning(mutex);
            idle.push_back(used);
          }};
}

struct Transfer {
  const HttpOptions& options;
  HttpResponse response = {};
  std::array<char, CURL_ERROR_SIZE> reason = {};
  curl_off_t bytes = 0;
  std::chrono::steady_clock::time_point progressed = std::chrono::steady_clock::now();

  bool is_cancelled() const { return options.is_cancelled && *options.is_cancelled; }
};

size_t on_body(char* bytes, size_t /*one*/, size_t count, std::string* body) {
  if (body->size() + count > kBodyBytesMax) return 0;
  body->append(bytes, count);
  return count;
}

size_t on_header(char* bytes, size_t /*one*/, size_t count, Headers* headers) {
  const std::string_view line(bytes, count);
  // The responses to CONNECT and to "Expect" come first.
  if (line.starts_with("HTTP/"))
    headers->clear();
  else if (const size_t colon = line.find(':'); colon != std::string_view::npos)
    (*headers)[lower_case(line.substr(0, colon))] = text::trimmed(line.substr(colon + 1));
  return headers->size() > kHeadersMax ? 0 : count;
}

// libcurl's own speed limit would end a slow completion, which sends less than a byte a second.
int on_progress(Transfer* transfer, curl_off_t /*to_receive*/, curl_off_t received,
                curl_off_t /*to_send*/, curl_off_t sent) {
  const auto now = std::chrono::steady_clock::now();
  if (std::exchange(transfer->bytes, received + sent) != received + sent)
    transfer->progressed = now;
  return transfer->is_cancelled() || now - transfer->progressed > kStallMax ? 1 : 0;
}

CURLcode perform(const HttpRequest& request, Transfer& transfer) {
  curl_slist* lines = nullptr;
  for (const auto& [name, value] : request.headers)
    lines = curl().append(lines, (name + ": " + value).c_str());
  const std::shared_ptr<curl_slist> owner(lines, curl().free);
  const std::shared_ptr<CURL> handle = borrow_handle();
  CURLcode code = handle ? CURLE_OK : CURLE_FAILED_INIT;
  const auto set = [&](CURLoption option, auto value) {
    if (code == CURLE_OK) code = curl().set(handle.get(), option, value);
  };
  const HttpOptions& options = transfer.options;
  set(CURLOPT_ERRORBUFFER, transfer.reason.data());
  set(CURLOPT_URL, request.url.text().c_str());
  set(CURLOPT_PATH_AS_IS, 1L);
  set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set(CURLOPT_USERAGENT, "kahuna");
  set(CURLOPT_HTTPHEADER, lines);
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  if (request.method == "PUT" || request.method == "POST") {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  const std::string bundle = options.ca_bundle.empty() ? system_ca_bundle() : options.ca_bundle;
  if (!bundle.empty()) set(CURLOPT_CAINFO, bundle.c_str());
  if (!options.may_use_proxy) set(CURLOPT_PROXY, "");
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(options.timeout.millis()));
  set(CURLOPT_WRITEFUNCTION, on_body);
  set(CURLOPT_WRITEDATA, &transfer.response.body);
  set(CURLOPT_HEADERFUNCTION, on_header);
  set(CURLOPT_HEADERDATA, &transfer.response.headers);
  set(CURLOPT_XFERINFOFUNCTION, on_progress);
  set(CURLOPT_XFERINFODATA, &transfer);
  set(CURLOPT_NOPROGRESS, 0L);
  if (code != CURLE_OK) return code;
  code = curl().perform(handle.get());
  curl().get(handle.get(), CURLINFO_RESPONSE_CODE, &transfer.response.status);
  return code;
}

}  // namespace

// The libcurl in our archive knows only Debian's path.
std::string system_ca_bundle() {
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"})
    if (::access(path, R_OK) == 0) return path;
  return "";
}

std::string HttpResponse::header(const std::string& name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? "" : found->second;
}

Result<HttpResponse> send_http(const HttpRequest& request, const HttpOptions& options) {
  if (!curl().is_complete)
    return fail(ErrorCode::kIo, "S3 needs libcurl; install the package libcurl4");
  Transfer transfer{options};
  const CURLcode code = perform(request, transfer);
  if (code == CURLE_OK) return std::move(transfer.response);
  if (transfer.is_cancelled()) return fail(ErrorCode::kIo, "the request was cancelled");
  std::string reason = transfer.reason[0] != 0 ? transfer.reason.data() : curl().explain(code);
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return fail(ErrorCode::kIo, reason +
                                      "; install ca-certificates, or name the server's CA in " +
                                      std::string(options.ca_setting));
    case CURLE_WRITE_ERROR:
      return fail(ErrorCode::kIo, "the response is too large; the server must support ranges");
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_UNKNOWN_OPTION:
    case CURLE_BAD_FUNCTION_ARGUMENT: return fail(ErrorCode::kIo, reason);
    case CURLE_ABORTED_BY_CALLBACK: reason = request.url.authority + " does not respond"; break;
    default: break;
  }
  if (transfer.response.body.empty()) return fail(ErrorCode::kUnavailable, reason);
  transfer.response.is_cut = true;
  return std::move(transfer.response);
}

bool is_header_value(std::string_view text) {
  return std::ranges::none_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

}  // namespace kahuna::backup::s3
