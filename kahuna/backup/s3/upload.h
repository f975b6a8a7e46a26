// Writes an object: a short one with one request, and a longer one as a multipart upload.
// finish() succeeds only after read_back(). For write-only credentials the ETags decide.
#pragma once

#include "kahuna/backup/s3/read_back.h"
#include "kahuna/backup/storage.h"
#include "runtime/digest.h"

namespace kahuna::backup::s3 {

class Upload final : public Output {
 public:
  Upload(Client client, Object object) : client_(std::move(client)), uploaded_{std::move(object)} {}

  Result<> write(std::string_view bytes) override;
  Result<> finish() override;
  void abandon() override;

 private:
  size_t part_bytes() const;
  // These two return the ETag.
  Result<std::string> put_unsent(const Query& part);
  Result<std::string> complete();
  Result<> send_part();
  Result<> verify(bool has_etag);

  const Client client_;
  Uploaded uploaded_;
  Sha256 hash_;
  std::string unsent_, upload_id_, parts_xml_;
  size_t parts_ = 0;
};

}  // namespace kahuna::backup::s3
