#include "kahuna/backup/s3/settings.h"

#include <arpa/inet.h>

#include "kahuna/text/typed.h"

namespace kahuna::backup::s3 {
namespace {

constexpr const char* kEcsHost = "169.254.170.2";

std::string amazon_host(const std::string& service, const std::string& region) {
  return service + "." + region +
         (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
}

// Loopback, and the agents of ECS and EKS.
bool is_on_this_machine(const std::string& host) {
  in_addr address{};
  return (host.starts_with("127.") && inet_pton(AF_INET, host.c_str(), &address) == 1) ||
         host == "localhost" || host == "[::1]" || host == kEcsHost || host == "169.254.170.23" ||
         host == "[fd00:ec2::23]";
}

// Keeps the first error, and reads on.
class SettingsReader {
 public:
  explicit SettingsReader(const Environment& environment) : environment_(environment) {}

  Result<Settings> read() {
    const std::string region = get("AWS_REGION", get("AWS_DEFAULT_REGION", "us-east-1"));
    require(is_word(region, "-_.:"),
            "AWS_REGION or AWS_DEFAULT_REGION must be a region such as eu-west-1");
    Settings settings{service_endpoint("AWS_ENDPOINT_URL_S3"), region,
                      get("AWS_CA_BUNDLE", get("SSL_CERT_FILE")), object_headers(), source(region)};
    if (!error_.empty()) return fail(ErrorCode::kInvalid, error_);
    return settings;
  }

 private:
  void require(bool condition, const std::string& error) {
    if (!condition && error_.empty()) error_ = error;
  }

  std::string get(const std::string& name, const std::string& otherwise = {}) {
    const char* found = environment_(name.c_str());
    const std::string_view value = text::trimmed(found ? found : "");
    require(is_header_value(value), name + " has a line end or control character; remove it");
    return value.empty() ? otherwise : std::string(value);
  }

  std::optional<Url> endpoint(const std::string& name) {
    const std::string value = get(name);
    if (value.empty()) return {};
    std::optional<Url> url = parse_url(value.contains("://") ? value : "https://" + value);
    require(url && url->query.empty(), name + " must have the form http[s]://HOST[:PORT][/PATH]");
    while (url && url->path.ends_with('/')) url->path.pop_back();
    return url;
  }

  std::optional<Url> service_endpoint(const std::string& name) {
    return endpoint(get(name).empty() ? "AWS_ENDPOINT_URL" : name);
  }

  Headers object_headers() {
    const std::string key = get("KAHUNA_S3_SSE_KMS_KEY_ID");
    const std::string sse = get("KAHUNA_S3_SSE", key.empty() ? "" : "aws:kms");
    const bool is_kms = sse == "aws:kms" || sse == "aws:kms:dsse";
    require(is_kms || sse.empty() || sse == "AES256",
            "KAHUNA_S3_SSE must be AES256, aws:kms or aws:kms:dsse");
    require(is_kms || key.empty(), "KAHUNA_S3_SSE_KMS_KEY_ID needs KAHUNA_S3_SSE=aws:kms");
    Headers headers{{"x-amz-server-side-encryption", sse},
                    {"x-amz-server-side-encryption-aws-kms-key-id", key},
                    {"x-amz-acl", get("KAHUNA_S3_ACL")}};
    std::erase_if(headers, [](const auto& header) { return header.second.empty(); });
    return headers;
  }

  CredentialSource source(const std::string& region) {
    Credentials keys{get("AWS_ACCESS_KEY_ID"), get("AWS_SECRET_ACCESS_KEY"),
                     get("AWS_SESSION_TOKEN")};
    require(keys.key_id.empty() == keys.secret.empty(),
            "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, but only one is set");
    if (!keys.key_id.empty()) return keys;
    if (const std::string file = get("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty()) {
      const std::string role = get("AWS_ROLE_ARN");
      require(!role.empty(), "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
      const Url regional{.authority = amazon_host("sts", region)};
      return WebIdentity{service_endpoint("AWS_ENDPOINT_URL_STS").value_or(regional), file, role,
                         get("AWS_ROLE_SESSION_NAME", "kahuna")};
    }
    if (const std::optional<Url> url = container_url())
      return ContainerEndpoint{*url, get("AWS_CONTAINER_AUTHORIZATION_TOKEN"),
                               get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")};
    return instance_role();
  }

  std::optional<Url> container_url() {
    if (const std::string path = get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); !path.empty()) {
      require(path.starts_with('/'), "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with /");
      return parse_url(std::string("http://") + kEcsHost + path);
    }
    const std::string full = get("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    std::optional<Url> url = parse_url(full);
    require(full.empty() || (url && (url->is_https || is_on_this_machine(url->host()))),
            "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https://, or http:// with loopback or the "
            "agent of ECS or EKS");
    return url;
  }

  InstanceRole instance_role() {
    const std::string wanted = lower_case(get("KAHUNA_S3_INSTANCE_ROLE", "false"));
    require(
        wanted != "false" && wanted != "0",
        "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, or "
        "AWS_WEB_IDENTITY_TOKEN_FILE, a container's credentials, or KAHUNA_S3_INSTANCE_ROLE=true");
    require(wanted == "true" || wanted == "1", "KAHUNA_S3_INSTANCE_ROLE must be true or false");
    require(lower_case(get("AWS_EC2_METADATA_DISABLED")) != "true",
            "AWS_EC2_METADATA_DISABLED forbids KAHUNA_S3_INSTANCE_ROLE; unset one of them");
    const bool is_ipv6 = lower_case(get("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE")) == "ipv6";
    const Url usual{.is_https = false,
                    .authority = is_ipv6 ? "[fd00:ec2::254]" : "169.254.169.254"};
    return {endpoint("AWS_EC2_METADATA_SERVICE_ENDPOINT").value_or(usual)};
  }

  const Environment& environment_;
  std::string error_;
};

}  // namespace

Url Settings::bucket_url(const std::string& bucket, const std::string& its_region) const {
  Url url = endpoint.value_or(Url{.authority = amazon_host("s3", its_region)});
  // A wildcard certificate does not cover a name with a dot, and a host name has no capitals.
  if (!endpoint && is_word(bucket, "-") && bucket == lower_case(bucket))
    url.authority.insert(0, bucket + ".");
  else
    url.path += "/" + bucket;
  return url;
}

Result<Settings> read_settings(const Environment& environment) {
  return SettingsReader(environment).read();
}

}  // namespace kahuna::backup::s3
