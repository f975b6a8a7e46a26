#include "kahuna/partition/format/fence.h"

#include <algorithm>

#include "kahuna/partition/format/lock.h"
#include "schemas/body.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {

bool is_fence(const txn::Read& read) {
  return read.identity() != 0 && !read.to() && is_lock(view_of(read.from()));
}

bool fence_holds(const txn::Read& read, std::string_view lock, LogTime now) {
  const auto held = Body<locks::Held>::read(lock);
  return held && std::ranges::any_of(all((*held)->holders()), [&](const locks::Holder* holder) {
           return static_cast<uint64_t>(holder->token()) + 1 == read.identity() &&
                  now <= LogTime(holder->deadline());
         });
}

}  // namespace kahuna::partition
