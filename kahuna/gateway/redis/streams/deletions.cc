// XDELEX and XACKDEL, which delete entries with regard to their groups.
#include "kahuna/gateway/redis/streams/references.h"

namespace kahuna::gateway::redis::streams {
namespace {

// The replies for one id.
constexpr int64_t kNoSuchId = -1, kEntryDeleted = 1, kStillReferenced = 2;

struct Deletion {
  std::optional<Removal> removal;
  Args ids;
};

Result<Deletion> parse_deletion(Args rest) {
  Deletion deletion;
  for (size_t i = 0; i < rest.size(); ++i) {
    if (const auto removal = removal_named(rest[i]); removal && !deletion.removal) {
      deletion.removal = removal;
      continue;
    }
    if (!is_keyword(rest[i], "ids") || i + 1 == rest.size()) return refuse_syntax();
    ASSIGN_OR_RETURN(
        const uint64_t count,
        types::parse_at_least(1, rest[++i], "Number of IDs must be a positive integer"));
    if (count >= rest.size() - i)
      return refuse("The `numids` parameter must match the number of arguments");
    deletion.ids = rest.subspan(i + 1, count);
    i += count;
  }
  if (deletion.ids.empty()) return refuse("IDS option is required");
  return deletion;
}

// With a group, only its pending entries count, and each is acknowledged first.
Result<Reply> delete_entries(Database& db, Stream& stream, const Deletion& deletion,
                             const Group* group) {
  ASSIGN_OR_RETURN(const std::vector<StreamId> ids, parse_ids(deletion.ids));
  ASSIGN_OR_RETURN(References references,
                   References::open(stream, deletion.removal.value_or(Removal::kKeepsPending)));
  const uint64_t before = stream.size();
  bool has_acknowledged = false;
  const auto delete_entry = [&](StreamId id) -> Result<int64_t> {
    if (group) {
      ASSIGN_OR_RETURN(const bool was_pending, StreamGroups(stream).erase_pending(*group, id));
      if (!was_pending) return kNoSuchId;
      has_acknowledged = true;
    }
    ASSIGN_OR_RETURN(const bool is_released, references.release(id));
    if (!is_released) return kStillReferenced;
    ASSIGN_OR_RETURN(const bool was_there, stream.erase(id));
    return was_there || group ? kEntryDeleted : kNoSuchId;
  };
  std::vector<Reply> results;
  for (const StreamId id : ids) {
    ASSIGN_OR_RETURN(const int64_t result, delete_entry(id));
    results.push_back(Reply::integer(result));
  }
  if (stream.size() < before || has_acknowledged || references.has_changed())
    RETURN_IF_ERROR(store_stream(db, stream));
  if (stream.size() < before) db.notify(stream.key(), "xdel");
  return Reply::list(std::move(results));
}

Reply no_such_ids(const Deletion& deletion) {
  return Reply::list(std::vector(deletion.ids.size(), Reply::integer(kNoSuchId)));
}

}  // namespace

Result<Reply> xdelex(Args args, Database& db, Now) {
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  ASSIGN_OR_RETURN(const Deletion deletion, parse_deletion(args.subspan(2)));
  return stream.exists() ? delete_entries(db, stream, deletion, nullptr) : no_such_ids(deletion);
}

Result<Reply> xackdel(Args args, Database& db, Now) {
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  ASSIGN_OR_RETURN(const Deletion deletion, parse_deletion(args.subspan(3)));
  ASSIGN_OR_RETURN(const std::optional<Group> group, StreamGroups(stream).find(args[2]));
  return group ? delete_entries(db, stream, deletion, &*group) : no_such_ids(deletion);
}

}  // namespace kahuna::gateway::redis::streams
