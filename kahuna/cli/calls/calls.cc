#include "kahuna/cli/calls/calls.h"

#include <fmt/format.h>

#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/many.h"
#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

void print_write(const client::WriteReply& reply, bool json) {
  if (json) {
    Object out;
    out.truth("done", reply.done).number("revision", reply.revision.value());
    out.number("stamp", reply.stamp.value()).truth("replayed", reply.replayed);
    print_json(out.append(version_fields(reply.version)));
  } else if (reply.done) {
    console::print("revision {}\n", reply.revision.value());
  }
}

// By Ctrl-C in a shell, which closes the client.
constexpr std::string_view kClientClosed = "the client was closed";
bool was_interrupted(const Error& error) {
  return error.text.starts_with(kClientClosed);
}

}  // namespace

Error with_advice(Error error, const ConnectOptions& connect) {
  if (was_interrupted(error)) {
    error.text.replace(0, kClientClosed.size(), "not waited for any longer");
    return error;
  }
  if (error.code == ErrorCode::kUnauthenticated)
    error.text += "\n  credentials come from --user, --token-file or --tls-cert";
  if (error.code == ErrorCode::kWrongCluster || error.code == ErrorCode::kVersion) return error;
  // Of a file on this machine: the cluster was not asked.
  const bool is_local = error.code == ErrorCode::kNotFound || error.code == ErrorCode::kIo;
  const bool is_up = error.code == ErrorCode::kNoSpace || error.code == ErrorCode::kOverloaded;
  if (status_of(error.code) != kUnavailable || is_up || is_local) return error;
  std::string list;
  for (const Address& endpoint : connect.endpoints) {
    list += (list.empty() ? "" : ",") + to_string(endpoint);
  }
  error.text += "\n  asked: " + list +
                "\n  is the cluster up? start one with 'kahuna local', or name its nodes with "
                "--endpoints or KAHUNA_ENDPOINTS";
  return error;
}

int status_of(ErrorCode code) {
  if (did_it_happen(code) == Happened::kUnknown) return kUnknown;
  if (code == ErrorCode::kUnauthenticated || code == ErrorCode::kDenied) return kRefused;
  if (code == ErrorCode::kInvalid || code == ErrorCode::kTooLarge) return kUsage;
  return kUnavailable;
}

int report_write(const client::WriteReply& reply, bool json, std::string_view done) {
  print_write(reply, json);
  if (reply.done) return kSuccess;
  if (!json)
    console::print_error("kahuna: not {}: a condition did not hold; the key is at revision {}\n",
                         done, reply.revision.value());
  return kNegative;
}

int failed(const Error& error, const ConnectOptions& connect) {
  // Nothing was done, and whoever pressed the key knows why.
  if (error.code == ErrorCode::kClosed && was_interrupted(error)) return status_of(error.code);
  report_error(with_advice(error, connect), connect.json);
  return status_of(error.code);
}

int run_verb(World& world, const ConnectOptions& connect, const PutOptions& options) {
  if (!options.more.empty()) return run_many(world, connect, options);
  client::PutOptions how{.keep_ttl = options.keep_ttl};
  how.conditions.if_absent = options.if_absent;
  how.conditions.if_exists = options.if_exists;
  how.conditions.if_value = options.if_value;
  if (options.if_revision) how.conditions.if_revision = Revision(*options.if_revision);
  if (!options.ttl.empty()) how.ttl = *read_duration("--ttl", options.ttl);
  const auto reply = ask<client::WriteReply>(world, connect, [&](auto& client, auto done) {
    if (const auto lease = client::lease_id(options.lease))
      client::put_under_lease(client, options.key, options.value, *lease, how.conditions, done);
    else
      client::put(client, options.key, options.value, how, done);
  });
  if (!reply) return failed(reply.error(), connect);
  return report_write(*reply, connect.json, "written");
}

int run_verb(World& world, const ConnectOptions& connect, const GetOptions& options) {
  if (!options.more.empty()) return run_many(world, connect, options);
  const auto client = make_client(world, connect);
  const auto at = resolve(world, *client, options.as_of);
  if (!at) return failed(at.error(), connect);
  client::ReadOptions how{.at = *at};
  if (options.revision) how.revision = Revision(*options.revision);
  const auto reply = ask<std::optional<client::Found>>(
      world, *client, [&](auto& asked, auto done) { client::read(asked, options.key, how, done); });
  if (!reply) return failed(reply.error(), connect);
  if (!*reply) {
    if (connect.json) print_json(Object().truth("found", false));
    return kNegative;
  }
  const client::Found& found = **reply;
  const client::Value& value = found.value;
  if (connect.json) {
    Object out;
    out.truth("found", true).text_or_bytes("value", value.value);
    out.number("revision", value.revision.value()).number("stamp", value.stamp.value());
    out.append(version_fields(value.version));
    if (found.ttl) out.number("ttl_ms", found.ttl->millis());
    if (found.lease != 0) out.text("lease", fmt::format("{:x}", found.lease));
    print_json(out);
  } else {
    console::write(value.value);
    if (!options.raw) console::write("\n");
  }
  return kSuccess;
}

int run_verb(World& world, const ConnectOptions& connect, const DeleteOptions& options) {
  if (options.prefix || !options.more.empty()) return run_many(world, connect, options);
  client::SetOptions conditions{.if_value = options.if_value};
  if (options.if_revision) conditions.if_revision = Revision(*options.if_revision);
  const auto reply = ask<client::WriteReply>(world, connect, [&](auto& client, auto done) {
    client::remove_if(client, options.key, conditions, done);
  });
  if (!reply) return failed(reply.error(), connect);
  if (!options.if_value && !options.if_revision) {
    print_write(*reply, connect.json);
    return reply->done ? kSuccess : kNegative;
  }
  return report_write(*reply, connect.json, "deleted");
}

int run_verb(World& world, const ConnectOptions& connect, const ExistsOptions& options) {
  if (!options.more.empty()) return run_many(world, connect, options);
  const auto reply = ask<client::ExistsReply>(world, connect, [&](auto& client, auto done) {
    client.exists(options.key, std::nullopt, done);
  });
  if (!reply) return failed(reply.error(), connect);
  if (connect.json) {
    print_json(Object().truth("exists", reply->exists).number("revision", reply->revision.value()));
  } else {
    console::print("{}\n", reply->exists ? "yes" : "no");
  }
  return reply->exists ? kSuccess : kNegative;
}

int run_verb(World& world, const ConnectOptions& connect, const MoveLeaderOptions& options) {
  const auto moved = ask<void>(world, connect, [&](auto& client, auto done) {
    client.move_leader(PartitionId(options.partition), options.node, done);
  });
  if (!moved) return failed(moved.error(), connect);
  if (connect.json) {
    print_json(Object().number("partition", options.partition).text("leader", options.node));
  } else {
    console::print("partition {} is led by {}\n", options.partition, options.node);
  }
  return kSuccess;
}

}  // namespace kahuna::cli
