// A blocking client of the etcd keyspaces, over the native port. It needs the admin right on all keys,
// or in a cluster without users the role `root` of a protected keyspace.
#pragma once

#include "kahuna/cli/calls/calls.h"
#include "kahuna/keyspace/directory.h"
#include "kahuna/keyspace/prefixes.h"

namespace kahuna::cli {

// `where` opens the text of the error.
Result<> check_keyspace_name(const std::string& where, const std::string& name);
// An empty text means 0.
Result<int64_t> read_bounded(const std::string& where, const std::string& text, int64_t most);
// In bytes; 0: none. The native port does not enforce it, so each verb that writes does.
Result<uint64_t> keyspace_quota(World& world, const ConnectOptions& connect, std::string_view name);

class KeyspaceClient {
 public:
  using Request = keyspace::Request;
  using Reply = keyspace::Reply;
  using Refusal = keyspace::Refusal;
  static constexpr int64_t kUsualHistorySeconds = 3600;

  KeyspaceClient(World& world, const ConnectOptions& connect)
      : world_(world), client_(make_client(world, connect)) {}

  // Returns one page. Any refusal but `expected` is an error: kNotFound without the keyspace, else mostly kInvalid.
  Result<Reply> ask(std::string_view name, const Request& request,
                    Refusal expected = Refusal::kNone);
  // Delivers the pairs under `prefix`, page by page, all at one revision. `revision` 0 means the
  // newest.
  Result<> read(std::string_view name, const std::string& prefix, int64_t revision,
                Callback<Result<>(Reply&)> on_page);
  // False: it exists already.
  Result<bool> create(std::string_view name, int64_t revision, int64_t history_seconds);
  // In order, without the directory. Some may have been deleted a moment ago.
  Result<std::vector<std::string>> names();

 private:
  World& world_;
  const std::shared_ptr<client::Client> client_;
};

}  // namespace kahuna::cli
