#include "kahuna/backup/s3_storage.h"

#include <fmt/format.h>

#include <ranges>

namespace kahuna::backup {
namespace {

using SharedClient = std::shared_ptr<S3Client>;

// An upload has at most 10,000 parts, so their size doubles after each thousand.
constexpr size_t kPartBytes = size_t{8} << 20, kPartsOfOneSize = 1000;

class S3Input final : public Input {
 public:
  S3Input(SharedClient client, S3Object object)
      : client_(std::move(client)), object_(std::move(object)) {}

  Result<size_t> read(char* into, size_t bytes) override {
    size_t got = 0;
    while (got < bytes && (at_ < part_.size() || !is_at_end_)) {
      if (at_ == part_.size()) RETURN_IF_ERROR(fetch());
      const size_t copied = part_.copy(into + got, bytes - got, at_);
      at_ += copied;
      got += copied;
    }
    return got;
  }
  Result<std::string> tail(size_t bytes) override {
    ASSIGN_OR_RETURN(const S3Response response,
                     client_->send({.object = object_, .range = fmt::format("-{}", bytes)}));
    if (response.status == 416) return "";
    return response.body.substr(response.body.size() - std::min(bytes, response.body.size()));
  }

 private:
  // The first part is small, since a reader may want the head alone.
  Result<> fetch() {
    const size_t wanted = offset_ == 0 ? 4096 : kPartBytes;
    ASSIGN_OR_RETURN(S3Response response,
                     client_->send({.object = object_,
                                    .range = fmt::format("{}-{}", offset_, offset_ + wanted - 1)}));
    part_ = response.status == 416 ? "" : std::move(response.body);
    at_ = 0;
    offset_ += part_.size();
    is_at_end_ = response.status != 206 || part_.size() < wanted;
    return {};
  }

  const SharedClient client_;
  const S3Object object_;
  std::string part_;
  size_t at_ = 0;
  uint64_t offset_ = 0;
  bool is_at_end_ = false;
};

// A short object is one request, and a longer one is a multipart upload.
class S3Output final : public Output {
 public:
  S3Output(SharedClient client, S3Object object)
      : client_(std::move(client)), object_(std::move(object)) {}

  Result<> write(std::string_view bytes) override {
    unsent_ += bytes;
    return unsent_.size() >= kPartBytes << (parts_ / kPartsOfOneSize) ? send_part() : Result<>();
  }
  Result<> finish() override {
    if (upload_.empty()) {
      RETURN_IF_ERROR(client_->send({"PUT", object_, {}, unsent_}));
      return {};
    }
    if (!unsent_.empty()) RETURN_IF_ERROR(send_part());
    const std::string list = "<CompleteMultipartUpload>" + listed_ + "</CompleteMultipartUpload>";
    const auto completed = client_->send({"POST", object_, {{"uploadId", upload_}}, list});
    // The response to an earlier attempt may have been lost.
    if (completed || (completed.error().code == ErrorCode::kNotFound &&
                      client_->send({.object = object_, .range = "0-0"})))
      return {};
    return fail(completed.error());
  }
  void abandon() override {
    if (!upload_.empty())
      (void)client_->send({"DELETE", object_, {{"uploadId", upload_}}}, /*retries=*/false);
  }

 private:
  Result<> send_part() {
    if (upload_.empty()) {
      ASSIGN_OR_RETURN(const S3Response begun, client_->send({"POST", object_, {{"uploads", ""}}}));
      upload_ = xml_text(begun.body, "UploadId");
      if (upload_.empty()) return fail(ErrorCode::kIo, "the server's answer is not that of S3");
    }
    const std::string number = std::to_string(++parts_);
    ASSIGN_OR_RETURN(
        const S3Response sent,
        client_->send({"PUT", object_, {{"partNumber", number}, {"uploadId", upload_}}, unsent_}));
    listed_ +=
        fmt::format("<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>", number, sent.etag);
    unsent_.clear();
    return {};
  }

  const SharedClient client_;
  const S3Object object_;
  std::string unsent_, upload_, listed_;
  size_t parts_ = 0;
};

class S3Storage final : public Storage {
 public:
  explicit S3Storage(const Access& access) : client_(std::make_shared<S3Client>(access)) {}

  bool is_directory(const std::string& path) const override { return !path.ends_with(".backup"); }
  Result<std::unique_ptr<Input>> open(const std::string& path) const override {
    ASSIGN_OR_RETURN(S3Object object, split_s3_path(path));
    return std::make_unique<S3Input>(client_, std::move(object));
  }
  Result<std::unique_ptr<Output>> create(const std::string& path) const override {
    ASSIGN_OR_RETURN(S3Object object, split_s3_path(path));
    return std::make_unique<S3Output>(client_, std::move(object));
  }
  Result<std::vector<std::string>> names(const std::string& directory) const override {
    ASSIGN_OR_RETURN(S3Request list, listing_of(directory));
    list.query["list-type"] = "2";
    std::vector<std::string> all;
    for (;;) {
      ASSIGN_OR_RETURN(const S3Response page, client_->send(list));
      if (!page.body.contains("<ListBucketResult"))
        return fail(ErrorCode::kIo,
                    "the server's answer is not that of S3; check AWS_ENDPOINT_URL");
      for (const std::string_view each : xml_elements(page.body, "Contents"))
        all.push_back(last_name(xml_text(each, "Key")));
      const std::string next = xml_text(page.body, "NextContinuationToken");
      if (xml_text(page.body, "IsTruncated") != "true" || next.empty()) return all;
      list.query["continuation-token"] = next;
    }
  }
  Result<> remove(const std::string& path) const override {
    ASSIGN_OR_RETURN(const S3Object object, split_s3_path(path));
    return delete_if_there({"DELETE", object});
  }
  // Later calls find the uploads beyond the first page.
  Result<Leftovers> sweep(const std::string& directory, std::string_view ending,
                          bool removes) const override {
    ASSIGN_OR_RETURN(S3Request list, listing_of(directory));
    list.query["uploads"] = "";
    ASSIGN_OR_RETURN(const S3Response page, client_->send(list));
    Leftovers found;
    for (const std::string_view each : xml_elements(page.body, "Upload")) {
      const std::string key = xml_text(each, "Key");
      if (key != list.query["prefix"] + last_name(key) || !key.ends_with(ending)) continue;
      found.names.push_back(last_name(key));
      if (removes)
        RETURN_IF_ERROR(delete_if_there(
            {"DELETE", {list.object.bucket, key}, {{"uploadId", xml_text(each, "UploadId")}}}));
    }
    return found;
  }

 private:
  static std::string last_name(const std::string& key) { return key.substr(key.rfind('/') + 1); }
  static Result<S3Request> listing_of(const std::string& directory) {
    ASSIGN_OR_RETURN(const S3Object place, split_s3_path(directory));
    return S3Request{
        .object = {place.bucket, ""},
        .query = {{"delimiter", "/"}, {"prefix", place.key.empty() ? "" : place.key + "/"}}};
  }
  Result<> delete_if_there(const S3Request& request) const {
    const auto deleted = client_->send(request);
    if (deleted || deleted.error().code == ErrorCode::kNotFound) return {};
    return fail(deleted.error());
  }

  const SharedClient client_;
};

}  // namespace

Result<S3Object> split_s3_path(std::string_view path) {
  path.remove_prefix(std::string_view("s3://").size());
  S3Object object{std::string(path.substr(0, path.find('/'))), {}};
  for (const auto part : std::views::split(path.substr(object.bucket.size()), '/'))
    if (!part.empty())
      object.key.append(object.key.empty() ? "" : "/").append(part.begin(), part.end());
  const bool is_name = std::ranges::all_of(object.bucket, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  });
  if (is_name && !object.bucket.empty()) return object;
  return fail(ErrorCode::kInvalid,
              "write s3://BUCKET/PREFIX, with letters, digits, '.' and '-' in BUCKET; "
              "AWS_ENDPOINT_URL names the server");
}

std::unique_ptr<Storage> make_s3_storage(const Access& access) {
  return std::make_unique<S3Storage>(access);
}

}  // namespace kahuna::backup
