// XGROUP.
#include "kahuna/gateway/redis/streams/access.h"

namespace kahuna::gateway::redis::streams {
namespace {

struct GroupOptions {
  bool creates_stream = false;
  int64_t entries_read = -1;
};

Result<GroupOptions> parse_group_options(Args args, bool creates) {
  GroupOptions options;
  for (size_t i = 5; i < args.size(); ++i) {
    if (creates && is_keyword(args[i], "mkstream")) {
      options.creates_stream = true;
    } else if (i + 1 < args.size() && is_keyword(args[i], "entriesread")) {
      ASSIGN_OR_RETURN(options.entries_read, parse_integer(args[++i]));
      if (options.entries_read < -1) return refuse("value for ENTRIESREAD must be positive or -1");
    } else {
      return refuse_subcommand(args);
    }
  }
  return options;
}

// One subcommand on an open stream.
struct GroupChange {
  Args args;
  Database& db;
  Stream& stream;
  StreamGroups groups{stream};

  Result<Reply> stored(std::string_view event, Reply reply) {
    RETURN_IF_ERROR(store_stream(db, stream));
    db.notify(args[2], event);
    return reply;
  }

  Result<Reply> create(int64_t entries_read) {
    Group group{.name = std::string(args[3]), .entries_read = entries_read};
    ASSIGN_OR_RETURN(group.last_id, args[4] == "$" ? stream.history().last_id : parse_id(args[4]));
    ASSIGN_OR_RETURN(const std::optional<Group> found, groups.find(args[3]));
    if (found) return Reply::error("BUSYGROUP Consumer Group name already exists");
    RETURN_IF_ERROR(within_limits(groups.put(group)));
    return stored("xgroup-create", Reply::ok());
  }

  Result<Reply> set_id(int64_t entries_read) {
    ASSIGN_OR_RETURN(Group group, find_group(stream, args[3]));
    ASSIGN_OR_RETURN(group.last_id,
                     args[4] == "$" ? stream.history().last_id : parse_bound(args[4]));
    group.entries_read = entries_read;
    RETURN_IF_ERROR(groups.reposition(group));
    return stored("xgroup-setid", Reply::ok());
  }

  Result<Reply> destroy() {
    ASSIGN_OR_RETURN(const std::optional<Group> group, groups.find(args[3]));
    if (!group) return count_reply(0);
    RETURN_IF_ERROR(groups.erase(*group));
    return stored("xgroup-destroy", count_reply(1));
  }

  Result<Reply> create_consumer(Now now) {
    ASSIGN_OR_RETURN(const Group group, find_group(stream, args[3]));
    ASSIGN_OR_RETURN(const std::optional<Consumer> found, groups.find_consumer(group, args[4]));
    if (found) return count_reply(0);
    Consumer consumer{{.name = std::string(args[4]), .seen_ms = now}};
    RETURN_IF_ERROR(within_limits(groups.put_consumer(group, consumer)));
    return stored("xgroup-createconsumer", count_reply(1));
  }

  Result<Reply> delete_consumer() {
    ASSIGN_OR_RETURN(const Group group, find_group(stream, args[3]));
    ASSIGN_OR_RETURN(const std::optional<Consumer> found, groups.find_consumer(group, args[4]));
    if (!found) return count_reply(0);
    ASSIGN_OR_RETURN(const uint64_t pending, groups.erase_consumer(group, *found));
    return stored("xgroup-delconsumer", count_reply(pending));
  }
};

bool is_group_subcommand(std::string_view verb, size_t args) {
  if (verb == "create" || verb == "setid") return args >= 5;
  if (verb == "createconsumer" || verb == "delconsumer") return args == 5;
  return verb == "destroy" && args == 4;
}

}  // namespace

Result<Reply> xgroup(Args args, Database& db, Now now) {
  const std::string verb = lower_case(args[1]);
  if (!is_group_subcommand(verb, args.size()))
    return other_subcommand(args,
                            {"CREATE key group id|$ [MKSTREAM] [ENTRIESREAD count]",
                             "CREATECONSUMER key group consumer", "DELCONSUMER key group consumer",
                             "DESTROY key group", "SETID key group id|$ [ENTRIESREAD count]"});
  ASSIGN_OR_RETURN(const GroupOptions options, parse_group_options(args, verb == "create"));
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[2]));
  if (!stream.exists() && !options.creates_stream)
    return refuse(
        "The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use "
        "the MKSTREAM option to create an empty stream automatically.");
  const int64_t entries_read =
      std::min(options.entries_read, static_cast<int64_t>(stream.history().entries_added));
  GroupChange change{args, db, stream};
  if (verb == "create") return change.create(entries_read);
  if (verb == "setid") return change.set_id(entries_read);
  if (verb == "destroy") return change.destroy();
  return verb == "createconsumer" ? change.create_consumer(now) : change.delete_consumer();
}

}  // namespace kahuna::gateway::redis::streams
