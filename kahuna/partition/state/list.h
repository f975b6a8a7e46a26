// Lists the keys of one partition by prefix, ordered by name across all spaces. A page reads the
// matching names (names.h), and the records of those keys whose rows say too little.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/indexes/names.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::partition {

struct ListRequest {
  std::string_view prefix;
  std::string_view from;  // the first key that may be in the page
  size_t limit = 0;       // 1..1000
  // Keys with a '/' after the prefix are shown as folders: their name up to there, once.
  bool folders = false;
  Timestamp at = kLatest;
  bool names_only = false;  // revisions and versions may be left out
  // If set, it gets the deadlines of the listed keys, and of the first key of each folder.
  std::vector<Mortal>* deadlines = nullptr;
  bool of_redis = false;  // only collections, and keys with the mark of Redis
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

// Reads a key at the request's time.
using ReadRecord = std::function<Result<StateMachine::Seen>(const Names::Key& key)>;
Result<ListPage> list_keys(Names& names, const ReadRecord& read, const ListRequest& request);

}  // namespace kahuna::partition
