// Reads a Kahuna for .NET. Calls block, and repeat a request that the server asks to be repeated.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/backup/s3/http.h"
#include "kahuna/text/json.h"

namespace kahuna::cli {

class DotnetSource {
 public:
  static Result<DotnetSource> open(const std::string& url, const std::string& ca_bundle);

  struct Page {
    std::vector<std::string> keys;  // a key may also be on an earlier page
    std::string cursor;             // empty: it is the last page
  };
  Result<Page> list(const std::string& prefix, const std::string& cursor) const;

  // The live ones among the first kScannedKeysMax rows with the prefix, from all buckets. So a short
  // reply may be cut too. list() pages one bucket, by the rows of this node.
  static constexpr size_t kScannedKeysMax = 4096;
  Result<std::vector<std::string>> scan(const std::string& prefix) const;

  // The nodes that an import must list: all members, unless each has every key. 0: it does not say.
  size_t nodes_to_list() const;

  struct Key {
    std::string value;
    int64_t expires_ms = 0;  // since 1970; 0: never
  };
  // Only a request for one key shows its expiry, so several run at once. None: the key has gone.
  Result<std::vector<std::optional<Key>>> read(const std::vector<std::string>& keys) const;

  struct Sequence {
    int64_t current = 0, initial = 0, increment = 1,
            max = INT64_MAX;  // no later number was given out
  };
  Result<std::optional<Sequence>> read_sequence(const std::string& name) const;

 private:
  DotnetSource(backup::s3::Url url, backup::s3::HttpOptions options)
      : url_(std::move(url)), options_(std::move(options)) {}

  // `retry_type` is the route's type for "try again".
  Result<text::Json> post(const std::string& route, const std::string& body,
                          std::string_view retry_type) const;
  Result<std::optional<Key>> read_one(const std::string& key) const;
  std::unexpected<Error> strange(const std::string& route, const std::string& what) const;

  backup::s3::Url url_;
  backup::s3::HttpOptions options_;
};

}  // namespace kahuna::cli
