#include "kahuna/backup/s3/storage.h"

#include <ranges>

#include "kahuna/backup/s3/download.h"
#include "kahuna/backup/s3/listing.h"
#include "kahuna/backup/s3/upload.h"

namespace kahuna::backup::s3 {
namespace {

std::string last_name(const std::string& key) {
  return key.substr(key.rfind('/') + 1);
}

Result<Object> prefix_of(const std::string& directory) {
  ASSIGN_OR_RETURN(Object prefix, split_path(directory));
  if (!prefix.key.empty()) prefix.key += '/';
  return prefix;
}

class BucketStorage final : public Storage {
 public:
  explicit BucketStorage(const Access& access) : client_(access.is_cancelled) {}

  bool is_directory(const std::string& path) const override { return !path.ends_with(".backup"); }
  Result<std::unique_ptr<Input>> open(const std::string& path) const override {
    ASSIGN_OR_RETURN(Object object, split_path(path));
    return std::make_unique<Download>(client_, std::move(object));
  }
  Result<std::unique_ptr<Output>> create(const std::string& path) const override {
    ASSIGN_OR_RETURN(Object object, split_path(path));
    return std::make_unique<Upload>(client_, std::move(object));
  }
  Result<std::vector<std::string>> names(const std::string& directory) const override {
    ASSIGN_OR_RETURN(const Object prefix, prefix_of(directory));
    ASSIGN_OR_RETURN(const auto objects, list_objects(client_, prefix));
    std::vector<std::string> all;
    for (const Listed& each : objects) all.push_back(last_name(each.key));
    return all;
  }
  Result<> remove(const std::string& path) const override {
    ASSIGN_OR_RETURN(const Object object, split_path(path));
    return delete_if_there(object, {});
  }
  Result<Leftovers> sweep(const std::string& directory, std::string_view ending,
                          bool removes) const override {
    ASSIGN_OR_RETURN(const Object prefix, prefix_of(directory));
    ASSIGN_OR_RETURN(const auto uploads, list_uploads(client_, prefix));
    Leftovers found;
    for (const Listed& each : uploads) {
      // Without an id, the request would delete a finished object.
      if (!each.key.starts_with(prefix.key) || !each.key.ends_with(ending) ||
          each.upload_id.empty())
        continue;
      found.names.push_back(last_name(each.key));
      if (removes)
        RETURN_IF_ERROR(delete_if_there({prefix.bucket, each.key}, {{"uploadId", each.upload_id}}));
    }
    return found;
  }

 private:
  Result<> delete_if_there(const Object& object, const Query& query) const {
    const auto deleted = client_.send({"DELETE", object, query});
    if (deleted || deleted.error().code == ErrorCode::kNotFound) return {};
    return fail(deleted.error());
  }

  const Client client_;
};

}  // namespace

Result<Object> split_path(std::string_view path) {
  path.remove_prefix(std::string_view("s3://").size());
  Object object{std::string(path.substr(0, path.find('/'))), {}};
  for (const auto part : std::views::split(path.substr(object.bucket.size()), '/'))
    if (!part.empty())
      object.key.append(object.key.empty() ? "" : "/").append(part.begin(), part.end());
  if (is_word(object.bucket, ".-_")) return object;
  return fail(ErrorCode::kInvalid,
              "write s3://BUCKET/PREFIX, with letters, digits, '.' and '-' in BUCKET; "
              "AWS_ENDPOINT_URL names the server");
}

std::unique_ptr<Storage> make_storage(const Access& access) {
  return std::make_unique<BucketStorage>(access);
}

}  // namespace kahuna::backup::s3
