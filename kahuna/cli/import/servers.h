// The options of `kahuna import` for a source that is a server, and their forms of the import.
#pragma once

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/import/source_url.h"

namespace kahuna::cli {

class ServerImport {
 public:
  void declare(Syntax& syntax);
  // `source` may be a file, which takes none of these options but --verify.
  Result<> check(const std::string& source);
  bool verifies() const { return verifies_; }
  bool is_of_redis() const { return redis_.has_value(); }
  // The source is a URL. The last two are for Kahuna for .NET.
  int run(World& world, const ConnectOptions& connect, const std::string& url, bool if_absent,
          bool is_dry) const;

 private:
  SourceArguments arguments_;
  std::optional<follow::SourceOptions> redis_;
  bool follows_ = false, resyncs_ = false, verifies_ = false, cuts_over_ = false;
  bool accepts_losses_ = false, is_forced_ = false, copies_sequences_ = false;
  bool keeps_other_keys_ = false, are_buckets_complete_ = false;
  uint64_t wait_seconds_ = 60;
  std::vector<std::string> prefixes_;
};

}  // namespace kahuna::cli
