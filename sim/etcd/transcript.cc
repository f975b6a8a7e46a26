#include "sim/etcd/transcript.h"

#include <fmt/core.h>

#include <algorithm>

namespace kahuna::sim::etcd {

bool Watch::shows(const Pair& change) const {
  return keys.contains(change.key) && !(change.version > 0 ? omits_puts : omits_deletions);
}

bool Watch::shows_everything() const {
  return is_everything(keys) && !omits_puts && !omits_deletions;
}

int64_t Watch::next_after(const Notice& notice, int64_t next) {
  switch (notice.what) {
    case Notice::What::kCreated: return next == 0 ? notice.revision + 1 : next;
    case Notice::What::kEvents: return notice.events.back().pair.modified + 1;
    case Notice::What::kProgress: return std::max(next, notice.revision + 1);
    case Notice::What::kCompacted: break;
  }
  return next;
}

Keys all_keys() {
  return {{'\0'}, {'\0'}};
}

bool is_everything(const Keys& keys) {
  return keys.is_open() && keys.key == keys.end;
}

Keys contenders(const std::string& name) {
  return {name + "/", name + "0"};
}

std::string contender(const std::string& name, int64_t lease) {
  return fmt::format("{}/{:x}", name, lease);
}

Step oldest_contender(const std::string& name) {
  return {.keys = contenders(name), .selection = {.limit = 1, .order = Field::kCreated}};
}

Step contend(const std::string& name, int64_t lease) {
  const Keys own{contender(name, lease)};
  return {.what = Step::What::kTxn,
          .compares = {{own, Field::kCreated}},
          .then = {{.what = Step::What::kPut, .keys = own, .lease = lease}},
          .otherwise = {{.keys = own}}};
}

}  // namespace kahuna::sim::etcd
