// Sequences: counters that issue each number once, in the real-time order of requests. Nodes
// reserve blocks, so a stopped node leaves a gap. A gapless sequence writes for each request
// instead.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/client/client.h"

namespace kahuna::client {

struct SequenceOptions {
  int64_t start = 1;  // the first number given out
  int64_t increment = 1;
  std::optional<int64_t> min, max;  // none: from the start to the limit in its direction
  bool cycle = false;               // wraps to its other bound when it is exhausted
  bool gapless = false;
};
// False: the name exists already.
void create_sequence(Client& client, std::string_view name, SequenceOptions options,
                     Callback<void(Result<bool>)> done);

struct Numbers {
  int64_t first = 0, last = 0;  // in steps of the increment
  uint64_t count = 0;
};
// None: there is no such sequence. A request with the `idempotency` of an earlier one gets the same numbers,
// for ten minutes.
void next_numbers(Client& client, std::string_view name, uint64_t count,
                  std::string_view idempotency,
                  Callback<void(Result<std::optional<Numbers>>)> done);

struct SequenceInfo {
  std::string name;
  int64_t increment = 1, min = 1, max = 1;
  bool cycle = false, gapless = false;
  int64_t next = 1;        // no number from here on was given out
  bool exhausted = false;  // there is none left
};
void show_sequence(Client& client, std::string_view name,
                   Callback<void(Result<std::optional<SequenceInfo>>)> done);

struct SequenceChange {
  std::optional<int64_t> increment, min, max, next;
  std::optional<bool> cycle, gapless;
};
// False: there is no such sequence.
void alter_sequence(Client& client, std::string_view name, SequenceChange change,
                    Callback<void(Result<bool>)> done);
void delete_sequence(Client& client, std::string_view name, Callback<void(Result<bool>)> done);

// Names that begin with a prefix, in order.
struct SequenceNames {
  std::vector<std::string> names;
  std::string next;  // where to resume; empty: complete
};
void list_sequences(Client& client, std::string_view prefix, std::string_view from,
                    Callback<void(Result<SequenceNames>)> done);

}  // namespace kahuna::client
