#include "kahuna/gateway/redis/streams/references.h"

namespace kahuna::gateway::redis::streams {

std::optional<Removal> removal_named(std::string_view arg) {
  if (is_keyword(arg, "keepref")) return Removal::kKeepsPending;
  if (is_keyword(arg, "delref")) return Removal::kDropsPending;
  return is_keyword(arg, "acked") ? std::optional(Removal::kOnlyAcknowledged) : std::nullopt;
}

Result<References> References::open(Stream& stream, Removal removal) {
  References references(stream, removal);
  if (removal != Removal::kKeepsPending)
    RETURN_IF_ERROR(references.groups_.visit([&](const Group& group) {
      references.all_.push_back(group);
      return true;
    }));
  return references;
}

Result<bool> References::release(StreamId id) {
  if (id > last_releasable()) return false;
  for (const Group& group : all_) {
    if (removal_ == Removal::kDropsPending) {
      ASSIGN_OR_RETURN(const bool was_pending, groups_.erase_pending(group, id));
      has_changed_ |= was_pending;
    } else {
      ASSIGN_OR_RETURN(const auto pending, groups_.find_pending(group, id));
      if (pending) return false;
    }
  }
  return true;
}

StreamId References::last_releasable() const {
  if (removal_ != Removal::kOnlyAcknowledged || all_.empty()) return StreamId::max();
  return std::ranges::min_element(all_, {}, &Group::last_id)->last_id;
}

}  // namespace kahuna::gateway::redis::streams
