// Commands that add, list and remove entries.
#include "kahuna/gateway/redis/streams/references.h"

namespace kahuna::gateway::redis::streams {
namespace {

// With "~", Redis removes only whole blocks of this size, and by default so many entries.
constexpr uint64_t kBlockEntries = 100, kBlockBytes = 4096, kTrimmedEntriesDefault = 10'000;

struct Trim {
  std::optional<uint64_t> length_max, limit;
  std::optional<StreamId> id_min;
  std::optional<Removal> removal;
  bool is_approximate = false;

  bool is_set() const { return length_max || id_min; }
};

// Of XADD and XTRIM.
struct AddOptions {
  Trim trim;
  bool creates = true;
  std::optional<uint64_t> ms, sequence;  // none: automatic
  Args fields;
};

Result<uint64_t> parse_trim_count(std::string_view text, const std::string& option) {
  ASSIGN_OR_RETURN(const int64_t count, parse_integer(text));
  if (count < 0) return refuse("The " + option + " argument must be >= 0.");
  return count;
}

// `rest` begins with MAXLEN or MINID. Returns the number of further arguments that belong to it.
Result<size_t> parse_threshold(Args rest, Trim& trim) {
  if (trim.is_set())
    return refuse("syntax error, MAXLEN and MINID options at the same time are not compatible");
  const size_t at = rest.size() > 2 && (rest[1] == "~" || rest[1] == "=") ? 2 : 1;
  trim.is_approximate = rest[1] == "~";
  if (is_keyword(rest[0], "maxlen")) {
    ASSIGN_OR_RETURN(trim.length_max, parse_trim_count(rest[at], "MAXLEN"));
  } else {
    ASSIGN_OR_RETURN(trim.id_min, parse_id(rest[at]));
  }
  return at;
}

Result<> parse_new_id(std::string_view text, AddOptions& options) {
  if (text == "*") return {};
  const bool is_partial = text.ends_with("-*") && text.find('-') == text.size() - 2;
  ASSIGN_OR_RETURN(const StreamId id, parse_id(text.substr(0, text.size() - (is_partial ? 2 : 0))));
  options.ms = id.ms;
  if (!is_partial) options.sequence = id.sequence;
  return {};
}

Result<AddOptions> parse_add_options(Args args, bool adds) {
  AddOptions options;
  Trim& trim = options.trim;
  for (size_t i = 2; i < args.size(); ++i) {
    const bool has_next = i + 1 < args.size();
    if (has_next && (is_keyword(args[i], "maxlen") || is_keyword(args[i], "minid"))) {
      ASSIGN_OR_RETURN(const size_t taken, parse_threshold(args.subspan(i), trim));
      i += taken;
    } else if (has_next && is_keyword(args[i], "limit")) {
      ASSIGN_OR_RETURN(trim.limit, parse_trim_count(args[++i], "LIMIT"));
    } else if (const auto removal = removal_named(args[i]); removal && !trim.removal) {
      trim.removal = removal;
    } else if (!adds) {
      return refuse_syntax();
    } else if (is_keyword(args[i], "nomkstream")) {
      options.creates = false;
    } else {
      RETURN_IF_ERROR(parse_new_id(args[i], options));
      options.fields = args.subspan(i + 1);
      break;
    }
  }
  if (!trim.is_set() && trim.limit.value_or(0) > 0)
    return refuse("syntax error, LIMIT cannot be used without specifying a trimming strategy");
  if (!trim.is_set() && !adds)
    return refuse("syntax error, XTRIM must be called with a trimming strategy");
  if (trim.limit && !trim.is_approximate)
    return refuse("syntax error, LIMIT cannot be used without the special ~ option");
  return options;
}

// Removes up to `count` entries one by one, since each may be pending in a group.
Result<uint64_t> trim_released(Stream& stream, const Trim& trim, Removal removal, uint64_t count) {
  ASSIGN_OR_RETURN(References references, References::open(stream, removal));
  std::vector<StreamId> released;
  const auto release = [&](StreamId id, Stream::Fields) -> Result<bool> {
    if (released.size() == count || (trim.id_min && id >= *trim.id_min)) return false;
    ASSIGN_OR_RETURN(const bool is_released, references.release(id));
    if (is_released) released.push_back(id);
    return true;
  };
  RETURN_IF_ERROR(
      stream.visit({.last = references.last_releasable()}, Direction::kForward, release));
  // Only a deletion counts towards the highest deleted id.
  const collections::StreamHistory history = stream.history();
  for (const StreamId id : released) RETURN_IF_ERROR(stream.erase(id));
  stream.set_history(history);
  return released.size();
}

Result<uint64_t> apply_trim(Stream& stream, const Trim& trim) {
  uint64_t count = stream.size() - std::min(stream.size(), trim.length_max.value_or(kNoLimit));
  if (trim.id_min) {
    ASSIGN_OR_RETURN(count, stream.count_below(*trim.id_min));
  }
  if (trim.is_approximate) {
    if (trim.limit != 0U) count = std::min(count, trim.limit.value_or(kTrimmedEntriesDefault));
    if (count < stream.size()) {
      const uint64_t entry_bytes = 1 + (stream.entry_bytes() / stream.size());
      count -= count % std::clamp<uint64_t>(kBlockBytes / entry_bytes, 1, kBlockEntries);
    }
  }
  if (const Removal removal = trim.removal.value_or(Removal::kKeepsPending);
      count > 0 && removal != Removal::kKeepsPending)
    return trim_released(stream, trim, removal, count);
  RETURN_IF_ERROR(stream.erase_oldest(count));
  return count;
}

Result<StreamId> choose_id(const AddOptions& options, StreamId last, Now now) {
  const std::optional<StreamId> next = last.next();
  if (!next)
    return refuse("The stream has exhausted the last possible ID, unable to add more items");
  if (!options.ms) {
    const StreamId by_clock{static_cast<uint64_t>(std::max<Now>(now, 0)), 0};
    return std::max(by_clock, *next);
  }
  const StreamId id{*options.ms,
                    options.sequence.value_or(*options.ms == last.ms ? next->sequence : 0)};
  if (id > last) return id;
  return refuse("The ID specified in XADD is equal or smaller than the target stream top item");
}

struct NewHistory {
  StreamId last_id, max_deleted_id;
  std::optional<uint64_t> entries_added;
};

Result<NewHistory> parse_new_history(Args args) {
  NewHistory wanted;
  ASSIGN_OR_RETURN(wanted.last_id, parse_id(args[2]));
  for (size_t i = 3; i < args.size(); i += 2) {
    if (i + 1 == args.size()) return refuse_syntax();
    if (is_keyword(args[i], "entriesadded")) {
      ASSIGN_OR_RETURN(const int64_t added, parse_integer(args[i + 1]));
      if (added < 0) return refuse("entries_added must be positive");
      wanted.entries_added = added;
    } else if (is_keyword(args[i], "maxdeletedid")) {
      ASSIGN_OR_RETURN(wanted.max_deleted_id, parse_id(args[i + 1]));
      if (wanted.last_id < wanted.max_deleted_id)
        return refuse(
            "The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
    } else {
      return refuse_syntax();
    }
  }
  return wanted;
}

}  // namespace

Result<Reply> xadd(Args args, Database& db, Now now) {
  ASSIGN_OR_RETURN(const AddOptions options, parse_add_options(args, /*adds=*/true));
  if (options.fields.empty() || options.fields.size() % 2 != 0) return wrong_arity("xadd");
  if (options.ms == 0U && options.sequence == 0U)
    return refuse("The ID specified in XADD must be greater than 0-0");
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  if (!stream.exists() && !options.creates) return Reply::nil();
  ASSIGN_OR_RETURN(const StreamId id, choose_id(options, stream.history().last_id, now));
  RETURN_IF_ERROR(within_limits(stream.append(id, options.fields)));
  ASSIGN_OR_RETURN(const uint64_t trimmed, apply_trim(stream, options.trim));
  RETURN_IF_ERROR(store_stream(db, stream));
  db.notify(args[1], "xadd");
  if (trimmed > 0) db.notify(args[1], "xtrim");
  return id_reply(id);
}

Result<Reply> xtrim(Args args, Database& db, Now) {
  ASSIGN_OR_RETURN(const AddOptions options, parse_add_options(args, /*adds=*/false));
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  ASSIGN_OR_RETURN(const uint64_t trimmed, apply_trim(stream, options.trim));
  if (trimmed > 0) {
    RETURN_IF_ERROR(store_stream(db, stream));
    db.notify(args[1], "xtrim");
  }
  return count_reply(trimmed);
}

Result<Reply> xdel(Args args, Database& db, Now) {
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  if (!stream.exists()) return count_reply(0);
  ASSIGN_OR_RETURN(const std::vector<StreamId> ids, parse_ids(args.subspan(2)));
  const uint64_t before = stream.size();
  for (const StreamId id : ids) RETURN_IF_ERROR(stream.erase(id));
  const uint64_t erased = before - stream.size();
  if (erased > 0) {
    RETURN_IF_ERROR(store_stream(db, stream));
    db.notify(args[1], "xdel");
  }
  return count_reply(erased);
}

Result<Reply> xsetid(Args args, Database& db, Now) {
  ASSIGN_OR_RETURN(const NewHistory wanted, parse_new_history(args));
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  if (!stream.exists()) return refuse("no such key");
  collections::StreamHistory history = stream.history();
  if (wanted.last_id < history.max_deleted_id)
    return refuse("The ID specified in XSETID is smaller than current max_deleted_entry_id");
  if (const std::optional<StreamId> next = wanted.last_id.next()) {
    ASSIGN_OR_RETURN(const uint64_t covered, stream.count_below(*next));
    if (covered < stream.size())
      return refuse("The ID specified in XSETID is smaller than the target stream top item");
  }
  if (wanted.entries_added.value_or(kNoLimit) < stream.size())
    return refuse("The entries_added specified in XSETID is smaller than the target stream length");
  history.last_id = wanted.last_id;
  history.entries_added = wanted.entries_added.value_or(history.entries_added);
  if (wanted.max_deleted_id != StreamId()) history.max_deleted_id = wanted.max_deleted_id;
  stream.set_history(history);
  RETURN_IF_ERROR(store_stream(db, stream));
  db.notify(args[1], "xsetid");
  return Reply::ok();
}

Result<Reply> xlen(Args args, Database& db, Now) {
  ASSIGN_OR_RETURN(const Stream stream, open_stream(db, args[1]));
  return count_reply(stream.size());
}

Result<Reply> xrange(Args args, Database& db, Now) {
  const bool is_forward = is_keyword(args[0], "xrange");
  ASSIGN_OR_RETURN(const IdRange range,
                   parse_range(args[is_forward ? 2 : 3], args[is_forward ? 3 : 2]));
  uint64_t count = kNoLimit;
  for (size_t i = 4; i < args.size(); i += 2) {
    if (i + 1 == args.size() || !is_keyword(args[i], "count")) return refuse_syntax();
    ASSIGN_OR_RETURN(count, parse_clamped(args[i + 1]));
  }
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[1]));
  if (count == 0) return stream.exists() ? nil_list() : Reply::list({});
  return entries_reply(db, stream, range, count,
                       is_forward ? Direction::kForward : Direction::kBackward);
}

}  // namespace kahuna::gateway::redis::streams
