// Lists the keys of one partition by prefix, ordered by name across all spaces. A page reads only
// the names of matching spaces and the matching keys.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/derived.h"
#include "kahuna/partition/head_cache.h"
#include "kahuna/partition/state_machine.h"

namespace kahuna::partition {

struct ListRequest {
  std::string_view prefix;
  std::string_view from;  // the first key that may be in the page
  size_t limit = 0;       // 1..1000
  // Keys with a '/' after the prefix are shown as folders: their name up to there, once.
  bool folders = false;
  Timestamp at = kLatest;
};

struct ListItem {
  std::string key;  // a folder ends in '/'
  bool folder = false;
  Revision revision;  // keys
  Timestamp version;
};
struct ListPage {
  std::vector<ListItem> items;
  std::string next;  // where to resume; empty: complete
};

// The first key after all keys that `item` stands for.
std::string after(const ListItem& item);

Result<ListPage> list_keys(engine::Engine& engine, const HeadCache& heads, const Derived& derived,
                           const Descriptor& descriptor, const ListRequest& request);

}  // namespace kahuna::partition
