// The parts of the S3 client that open no connection. buckets.py and credentials.py test the rest.
#include <gtest/gtest.h>

#include "kahuna/backup/s3/credentials.h"
#include "kahuna/backup/s3/dates.h"
#include "kahuna/backup/s3/refusal.h"

namespace kahuna::backup::s3 {
namespace {

constexpr std::time_t kExampleTime = 1369353600;  // 2013-05-24
using Variables = std::map<std::string, std::string>;

std::string signature_of(HttpRequest request, const Credentials& keys, const std::string& region) {
  sign(request, keys, region, kExampleTime);
  const std::string& header = request.headers["authorization"];
  return header.substr(header.rfind('=') + 1);
}

Result<Settings> settings_from(const Variables& variables) {
  return read_settings([&](const char* name) {
    return variables.contains(name) ? variables.at(name).c_str() : nullptr;
  });
}

TEST(S3Signature, MatchesTheExamplesOfAws) {
  const auto of = [](const std::string& target, const Headers& headers) {
    return signature_of(
        {"GET", *parse_url("https://examplebucket.s3.amazonaws.com" + target), headers},
        {"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}, "us-east-1");
  };
  EXPECT_EQ(of("/test.txt", {{"range", "bytes=0-9"}}),
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
  EXPECT_EQ(of("?lifecycle", {}),
            "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
  EXPECT_EQ(of(":443/?prefix=J&max-keys=2", {}),
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

TEST(S3Signature, MatchesBotocoreOnOddCharacters) {
  const Url url{
      false, "localhost:9000", "/b/a b+é/../%20", {{"uploadId", "x+/= ~"}, {"partNumber", "1"}}};
  EXPECT_EQ(signature_of({"PUT", url, {{"x-amz-acl", "a   b"}}, "body"},
                         {"id", "se/cr+et", "to+ken="}, "eu-west-1"),
            "5fdf0f0b8de6a22159a0d61838930e6c73848c73ba9836dc14c4422728bd3306");
}

TEST(S3Dates, ReadFractionsAndOffsets) {
  EXPECT_EQ(parse_iso_date("2013-05-24T00:00:00Z"), kExampleTime);
  EXPECT_EQ(parse_iso_date("2013-05-24T02:00:00.123+02:00"), kExampleTime);
  EXPECT_EQ(parse_http_date("Fri, 24 May 2013 00:00:00 GMT"), kExampleTime);
  EXPECT_FALSE(parse_iso_date("soon"));
}

TEST(S3Xml, ReadsOnlyWholeDocuments) {
  const std::string whole = " \n<?xml version='1.0'?><s:A xmlns:s='x'><B>&#x2b;<![CDATA[<]]>" +
                            xml_escaped("&>") + "</B></s:A>";
  EXPECT_EQ(parse_xml(whole).name, "A");
  EXPECT_EQ(parse_xml(whole)["B"].text, "+<&>");
  for (size_t size = 0; size < whole.size(); ++size)
    EXPECT_EQ(parse_xml(whole.substr(0, size)).name, "") << size;
}

TEST(S3Xml, RefusesEntitiesAndDeepNesting) {
  EXPECT_EQ(parse_xml("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>").name, "");
  std::string nested = "<a/>";
  for (int depth = 1; depth < 20; ++depth, nested = "<a>" + nested + "</a>")
    EXPECT_EQ(parse_xml(nested).name, depth < 16 ? "a" : "");
}

TEST(S3Settings, PutOnlyPlainBucketNamesIntoTheHost) {
  Variables variables{{"AWS_ACCESS_KEY_ID", "a"}, {"AWS_SECRET_ACCESS_KEY", "b"}};
  const auto url = [&](const char* bucket, const char* region) {
    return settings_from(variables)->bucket_url(bucket, region).text();
  };
  EXPECT_EQ(url("a-b", "eu-west-1"), "https://a-b.s3.eu-west-1.amazonaws.com/");
  EXPECT_EQ(url("a.b", "cn-north-1"), "https://s3.cn-north-1.amazonaws.com.cn/a.b");
  EXPECT_EQ(url("Old", "us-east-1"), "https://s3.us-east-1.amazonaws.com/Old");
  variables["AWS_ENDPOINT_URL"] = " Example.com:443/s3/\n";
  EXPECT_EQ(url("b", "auto"), "https://example.com/s3/b");
}

TEST(S3Settings, ChooseTheSourceOfCredentialsInOrder) {
  Variables variables;
  EXPECT_FALSE(settings_from(variables));
  const auto with = [&](Variables more) {
    variables.merge(more);
    return settings_from(variables).value().source;
  };
  EXPECT_EQ(
      std::get<InstanceRole>(with({{"KAHUNA_S3_INSTANCE_ROLE", "True"}})).metadata_service.text(),
      "http://169.254.169.254/");
  EXPECT_EQ(
      std::get<ContainerEndpoint>(with({{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2?id=1"}}))
          .url.text(),
      "http://169.254.170.2/v2?id=1");
  EXPECT_EQ(
      std::get<WebIdentity>(with({{"AWS_WEB_IDENTITY_TOKEN_FILE", "f"}, {"AWS_ROLE_ARN", "r"}}))
          .sts.text(),
      "https://sts.us-east-1.amazonaws.com/");
  EXPECT_EQ(
      std::get<Credentials>(with({{"AWS_ACCESS_KEY_ID", "a"}, {"AWS_SECRET_ACCESS_KEY", "b"}}))
          .key_id,
      "a");
}

TEST(S3Settings, NameTheWrongVariableWithoutItsValue) {
  const std::multimap<std::string, std::string> wrong{
      {"AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1.example/"},
      {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", ".example/"},
      {"AWS_ENDPOINT_URL", "https://user:password@example/"},
      {"AWS_ENDPOINT_URL", "ftp://example"},
      {"AWS_REGION", "example/"},
      {"AWS_SESSION_TOKEN", "example\nline"},
      {"AWS_SECRET_ACCESS_KEY", "example"},
      {"AWS_WEB_IDENTITY_TOKEN_FILE", "example"},
      {"AWS_EC2_METADATA_DISABLED", "true"},
      {"KAHUNA_S3_INSTANCE_ROLE", "example"},
      {"KAHUNA_S3_SSE", "example"}};
  for (const auto& [name, value] : wrong) {
    Variables variables{{"KAHUNA_S3_INSTANCE_ROLE", "true"}};
    variables[name] = value;
    const Result<Settings> settings = settings_from(variables);
    ASSERT_FALSE(settings) << name;
    EXPECT_TRUE(settings.error().text.contains(name)) << settings.error().text;
    EXPECT_FALSE(settings.error().text.contains("example")) << name;
  }
}

TEST(S3Credentials, AreRenewedEarlyAndOutlastAFailedRenewal) {
  CredentialCache cache;
  bool is_up = true;
  const auto key_at = [&](std::time_t now) {
    const auto fetch = [&]() -> Result<IssuedCredentials> {
      if (!is_up) return fail(ErrorCode::kUnavailable, "down");
      return IssuedCredentials{{std::to_string(now)}, now + 3600};
    };
    return cache.get(now, fetch).value_or(Credentials{"none"}).key_id;
  };
  EXPECT_EQ(key_at(0), "0");
  EXPECT_EQ(key_at(3299), "0");
  EXPECT_EQ(key_at(3300), "3300");
  cache.discard({"0"});
  EXPECT_EQ(key_at(3301), "3300");
  cache.discard({"3300"});
  EXPECT_EQ(key_at(3400), "3400");
  is_up = false;
  EXPECT_EQ(key_at(6999), "3400");
  EXPECT_EQ(key_at(7000), "none");
}

TEST(S3Refusal, SeparatesOneObjectFromTheBucket) {
  const auto code_of = [](const char* method, const char* key, long status,
                          const std::string& code) {
    const Response response{{status}, parse_xml("<Error><Code>" + code + "</Code></Error>")};
    const Result<> checked = check_response({method, {"b", key}}, response, {});
    return checked ? ErrorCode::kOk : checked.error().code;
  };
  EXPECT_EQ(code_of("GET", "k", 403, "InvalidObjectState"), ErrorCode::kDamaged);
  EXPECT_EQ(code_of("GET", "k", 400, "KMS.DisabledException"), ErrorCode::kDamaged);
  EXPECT_EQ(code_of("DELETE", "k", 403, "AccessDenied"), ErrorCode::kDamaged);
  EXPECT_EQ(code_of("GET", "", 403, "AccessDenied"), ErrorCode::kIo);
  EXPECT_EQ(code_of("GET", "k", 403, "SignatureDoesNotMatch"), ErrorCode::kIo);
  EXPECT_EQ(code_of("DELETE", "k", 404, "NoSuchBucket"), ErrorCode::kIo);
  EXPECT_EQ(code_of("GET", "k", 404, "NoSuchKey"), ErrorCode::kNotFound);
  EXPECT_EQ(code_of("PUT", "k", 403, "QuotaExceeded"), ErrorCode::kNoSpace);
  EXPECT_EQ(code_of("GET", "k", 400, "KMS.ThrottlingException"), ErrorCode::kUnavailable);
  EXPECT_EQ(code_of("POST", "k", 200, "InternalError"), ErrorCode::kUnavailable);
}

}  // namespace
}  // namespace kahuna::backup::s3
