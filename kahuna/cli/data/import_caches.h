// Adds up the bytes that an import would write into each cache, before its first write.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "kahuna/cli/data/operator_client.h"
#include "kahuna/console/output.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/placement/survey.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {

class ImportedCaches {
 public:
  // A user who may not read the quotas imports without this check.
  ImportedCaches(World& world, const ConnectOptions& connect) {
    const auto report = OperatorClient(world, connect).report("caches");
    if (!report) return;
    for (const Json& each : report->json["caches"].items) {
      const std::string prefix =
          text::from_base64(each["name_base64"].text).value_or("") + each["name"].text;
      all_.push_back(
          {partition::database_key(static_cast<int>(whole_number(each["database"])), prefix),
           name_in_report(each), whole_number(each["quota_bytes"]), whole_number(each["bytes"])});
    }
  }

  bool empty() const { return all_.empty(); }
  void add(std::string_view key, uint64_t value_bytes) {
    for (Cache& cache : all_)
      if (partition::lies_below(key, cache.prefix))
        cache.imported_bytes += partition::split_database(key).key.size() + value_bytes;
  }

  // Fails if the import would evict all keys of a cache, and warns if it would evict some.
  Result<> check() const {
    for (const Cache& cache : all_) {
      const std::string sizes = fmt::format("the file has {} for the cache {}, whose quota is {}",
                                            placement::bytes_text(cache.imported_bytes),
                                            cache.shown, placement::bytes_text(cache.quota_bytes));
      if (cache.imported_bytes >= cache.quota_bytes)
        return fail(ErrorCode::kTooLarge,
                    "nothing was imported: " + sizes +
                        "; that would evict all its keys and a part of the file. Raise the quota, "
                        "or add --evict");
      if (cache.imported_bytes > 0 && cache.used_bytes + cache.imported_bytes > cache.quota_bytes)
        console::print_error("kahuna: warning: {}; its least recently used keys may go\n", sizes);
    }
    return {};
  }

 private:
  struct Cache {
    std::string prefix, shown;
    uint64_t quota_bytes = 0, used_bytes = 0, imported_bytes = 0;
  };
  std::vector<Cache> all_;
};

}  // namespace kahuna::cli
