#include "kahuna/backup/s3/client.h"

#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <thread>

#include "kahuna/backup/s3/credentials.h"
#include "kahuna/backup/s3/dates.h"
#include "kahuna/backup/s3/refusal.h"
#include "kahuna/text/typed.h"
#include "runtime/backoff.h"

namespace kahuna::backup::s3 {
namespace {

// A request is repeated until its pauses add up to this.
constexpr Duration kPausesMax = Duration::seconds(20);
constexpr Duration kShortTimeout = Duration::seconds(2);
constexpr int kCorrectionsMax = 8, kRenewalsMax = 2;
constexpr std::time_t kSkewSecondsMax = 240;

// The state that all requests of the process share.
class Session {
 public:
  static Session& get() {
    static Session& session = *new Session;  // a worker may outlive the static destructors
    return session;
  }

  std::time_t now() const { return std::time(nullptr) + skew_seconds_; }
  void set_now(std::time_t time) { skew_seconds_ = time - std::time(nullptr); }
  std::string region_of(const std::string& bucket) {
    const std::scoped_lock lock(mutex_);
    return regions_.try_emplace(bucket, settings->region).first->second;
  }
  void set_region(const std::string& bucket, const std::string& region) {
    const std::scoped_lock lock(mutex_);
    regions_[bucket] = region;
  }

  const Result<Settings> settings = read_settings(std::getenv);
  CredentialCache credentials;

 private:
  std::atomic<std::time_t> skew_seconds_ = 0;
  std::mutex mutex_;
  std::map<std::string, std::string> regions_;
};

Response decode_response(const Request& request, HttpResponse received) {
  Response response{std::move(received)};
  if (!response.is_success() || !request.reads_object()) response.xml = parse_xml(response.body);
  uint64_t first = 0, last = 0, all = 0;
  const int numbers = std::sscanf(response.header("content-range").c_str(),
                                  "bytes %" SCNu64 "-%" SCNu64 "/%" SCNu64, &first, &last, &all);
  // Without Content-Length, libcurl takes a closed connection for the body's end.
  if (numbers >= 2 && response.body.size() <= last - first) response.is_cut = true;
  if (numbers == 3) response.object_bytes = all;
  return response;
}

// One attempt at a request, with the corrections that S3 demands.
class Attempt {
 public:
  Attempt(const Request& request, const HttpOptions& options)
      : request_(request), options_(options) {
    aim_at(settings_.bucket_url(request.object.bucket, region_));
  }

  Result<Response> run() {
    for (int corrections = 0;; ++corrections) {
      Result<Response> response = send_once();
      if (!response)
        return fail(response.error().code,
                    "cannot " + request_.text() + ": " + response.error().text);
      const Result<> checked = check_response(request_, *response, credentials_);
      if (checked) return response;
      retry_after_ = Duration::seconds(
          text::read_integer(response->header("retry-after"), 0, INT32_MAX).value_or(0));
      if (corrections == kCorrectionsMax) return fail(checked.error());
      ASSIGN_OR_RETURN(const bool has_moved, relocate(*response));
      if (!has_moved && !correct_time(*response) && !renew(*response)) return fail(checked.error());
    }
  }
  Duration retry_after() const { return retry_after_; }

 private:
  void aim_at(Url bucket) {
    url_ = std::move(bucket);
    if (!request_.object.key.empty()) url_.path += "/" + request_.object.key;
  }

  Result<Response> send_once() {
    const auto fetch = [this] { return fetch_credentials(settings_.source, options_); };
    ASSIGN_OR_RETURN(credentials_, session_.credentials.get(session_.now(), fetch));
    HttpRequest http{request_.method, url_, request_.headers, request_.body};
    for (const auto& [name, value] : request_.query) http.url.query[name] = value;
    if (http.method == "PUT" || http.method == "POST")
      http.headers.try_emplace("content-type", "application/octet-stream");
    if (request_.creates_object)
      http.headers.insert(settings_.object_headers.begin(), settings_.object_headers.end());
    signed_at_ = session_.now();
    sign(http, credentials_, region_, signed_at_);
    ASSIGN_OR_RETURN(HttpResponse received, send_http(http, options_));
    return decode_response(request_, std::move(received));
  }

  Result<bool> relocate(const Response& response) {
    std::string location = response.header("location");
    if (location.starts_with('/')) location.insert(0, url_.origin());
    const bool was_https = url_.is_https;
    const bool has_new_region = correct_region(response);
    if (response.status / 100 != 3) return has_new_region;
    const std::optional<Url> target = parse_url(location);
    if (!target) return has_new_region || follow_endpoint(response.xml["Endpoint"].text);
    if (was_https && !target->is_https)
      return fail(ErrorCode::kIo, "S3 redirects " + request_.text() + " to " + target->origin() +
                                      ", which is not encrypted; check AWS_ENDPOINT_URL");
    url_ = *target;
    return true;
  }

  bool correct_region(const Response& response) {
    std::string region = response.header("x-amz-bucket-region");
    if (region.empty()) region = response.xml["Region"].text;
    if (region == region_ || !is_word(region, "-_")) return false;
    region_ = region;
    session_.set_region(request_.object.bucket, region);
    if (!settings_.endpoint) aim_at(settings_.bucket_url(request_.object.bucket, region));
    return true;
  }

  // PermanentRedirect names a host in its body, and has no Location.
  bool follow_endpoint(const std::string& host) {
    std::optional<Url> target = parse_url((url_.is_https ? "https://" : "http://") + host);
    if (!target || target->authority == url_.authority) return false;
    const std::string& bucket = request_.object.bucket;
    if (target->authority.starts_with(bucket + ".")) target->authority.erase(0, bucket.size() + 1);
    target->path = "/" + bucket;
    aim_at(*target);
    return true;
  }

  // Providers differ in the error code for a wrong clock.
  bool correct_time(const Response& response) {
    std::optional<std::time_t> time = parse_iso_date(response.xml["ServerTime"].text);
    if (!time) time = parse_http_date(response.header("date"));
    if ((response.status != 400 && response.status != 403) || !time ||
        std::abs(*time - signed_at_) <= kSkewSecondsMax)
      return false;
    session_.set_now(*time);
    return true;
  }

  bool renew(const Response& response) {
    if (!refuses_credentials(response) || std::holds_alternative<Credentials>(settings_.source))
      return false;
    session_.credentials.discard(credentials_);
    return ++renewals_ <= kRenewalsMax;
  }

  const Request& request_;
  const HttpOptions& options_;
  Session& session_ = Session::get();
  const Settings& settings_ = *session_.settings;
  std::string region_ = session_.region_of(request_.object.bucket);
  Url url_;
  Credentials credentials_;
  std::time_t signed_at_ = 0;
  int renewals_ = 0;
  Duration retry_after_;
};

}  // namespace

Result<Response> Client::send(const Request& request) const {
  const Result<Settings>& settings = Session::get().settings;
  if (!settings) return fail(settings.error());
  const HttpOptions options{settings->ca_bundle, is_cancelled_.get(),
                            request.retries ? Duration() : kShortTimeout};
  Backoff backoff(Duration::millis(100), Duration::seconds(4));
  for (Duration paused;;) {
    Attempt attempt(request, options);
    Result<Response> response = attempt.run();
    if (response || response.error().code != ErrorCode::kUnavailable) return response;
    const Duration delay = std::clamp(attempt.retry_after(), backoff.next(), kPausesMax);
    if (!request.retries || paused >= kPausesMax || !pause(delay))
      return fail(ErrorCode::kIo, response.error().text);
    paused = paused + delay;
  }
}

bool Client::pause(Duration time) const {
  constexpr Duration kStep = Duration::millis(50);
  for (Duration paused; paused < time; paused = paused + kStep) {
    if (is_cancelled_ && *is_cancelled_) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(kStep.millis()));
  }
  return true;
}

}  // namespace kahuna::backup::s3
