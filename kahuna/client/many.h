// Operations on many keys: one concurrent request for each key, which succeeds or fails by itself.
// Use a transaction for atomicity.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "kahuna/client/client.h"
#include "kahuna/client/keys.h"

namespace kahuna::client {

// The results are in the order of the keys. `done` runs once, when all have arrived.
template <class T>
using All = Callback<void(std::vector<Result<T>>)>;

void get_many(Client& client, std::vector<std::string> keys, All<std::optional<Value>> done);
// With each key's time to live and lease.
void read_many(Client& client, std::vector<std::string> keys, All<std::optional<Found>> done);
void exists_many(Client& client, std::vector<std::string> keys, All<ExistsReply> done);
void set_many(Client& client, std::vector<std::pair<std::string, std::string>> items,
              PutOptions options, All<WriteReply> done);
void remove_many(Client& client, std::vector<std::string> keys, All<WriteReply> done);

// Deletes the keys with that prefix in batches (batches.h), and returns their number. Keys written
// meanwhile stay. After an error some may remain: repeat the call to continue.
void remove_all(Client& client, std::string prefix, Callback<void(Result<uint64_t>)> done);

}  // namespace kahuna::client
