#include "kahuna/backup/s3/listing.h"

#include <set>

#include "kahuna/text/typed.h"

namespace kahuna::backup::s3 {
namespace {

constexpr size_t kPagesMax = 100'000;

// Some servers ignore the request to encode keys.
std::string key_in(const Xml& page, const Xml& element) {
  return page["EncodingType"].text == "url" ? percent_decoded(element.text, /*plus_is_blank=*/true)
                                            : element.text;
}

// The parameters that request the next page.
Query continuation_of(const Xml& page) {
  Query next{{"continuation-token", page["NextContinuationToken"].text},
             {"marker", key_in(page, page["NextMarker"])},  // of a server without ListObjectsV2
             {"key-marker", key_in(page, page["NextKeyMarker"])},
             {"upload-id-marker", page["NextUploadIdMarker"].text}};
  std::erase_if(next, [](const auto& parameter) { return parameter.second.empty(); });
  if (next.contains("continuation-token")) next.erase("marker");
  return next;
}

Result<std::vector<Listed>> list_pages(const Client& client, const Object& prefix, Query query,
                                       std::string_view root, std::string_view entry) {
  query.insert({{"delimiter", "/"}, {"encoding-type", "url"}, {"prefix", prefix.key}});
  std::vector<Listed> all;
  std::set<Query> requested;
  for (Query next; requested.insert(next).second && requested.size() <= kPagesMax;) {
    next.insert(query.begin(), query.end());
    const Request request{.object = {prefix.bucket, ""}, .query = next, .result = root};
    ASSIGN_OR_RETURN(const Response response, client.send(request));
    const Xml& page = response.xml;
    for (const Xml& each : page.children) {
      const std::string key = key_in(page, each["Key"]);
      const bool is_deeper =
          key.starts_with(prefix.key) && key.find('/', prefix.key.size()) != std::string::npos;
      if (each.name == entry && !is_deeper)
        all.push_back(
            {key, text::read_count(each["Size"].text).value_or(0), each["UploadId"].text});
    }
    if (lower_case(text::trimmed(page["IsTruncated"].text)) != "true") return all;
    next = continuation_of(page);
  }
  return fail(ErrorCode::kIo, "the listing of " + prefix.path() +
                                  " is incomplete, since its pages do not advance; check the "
                                  "server and any proxy before it");
}

}  // namespace

Result<std::vector<Listed>> list_objects(const Client& client, const Object& prefix) {
  return list_pages(client, prefix, {{"list-type", "2"}}, "ListBucketResult", "Contents");
}

Result<std::vector<Listed>> list_uploads(const Client& client, const Object& prefix) {
  return list_pages(client, prefix, {{"uploads", ""}}, "ListMultipartUploadsResult", "Upload");
}

}  // namespace kahuna::backup::s3
