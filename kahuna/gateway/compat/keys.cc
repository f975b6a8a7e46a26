#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::compat {
namespace {

using node::Answer;
using node::Request;
using node::Response;
using partition::CommandKind;

constexpr CommandKind kExtend = partition::kind_of(partition::RequestKind::Extend),
                      kRead = partition::kind_of(partition::RequestKind::Read);

Request write_of(CommandKind kind, const std::string& key, bool ephemeral) {
  Request request;
  request.command.kind = kind;
  request.command.key = key;
  request.ephemeral = ephemeral;
  request.age = node::kNoWait;
  return request;
}

Entry refused(const std::string& key, bool ephemeral) {
  return {.key = key, .type = Type::kInvalidInput, .ephemeral = ephemeral};
}

bool is_allowed(const Set& set) {
  return set.value && set.expires_ms >= 0;
}

Request request_of(const Set& set) {
  Request request = write_of(partition::kPut, set.key, set.ephemeral);
  partition::Command& command = request.command;
  command.value = *set.value;
  command.conditions.if_exists = (set.flags & kIfExists) != 0;
  command.conditions.if_absent = (set.flags & kIfAbsent) != 0;
  if (set.flags & kIfValue) command.conditions.if_value = set.compare_value.value_or("");
  if (set.flags & kIfRevision) command.conditions.if_revision = Revision(set.compare_revision);
  // A body takes room from the value.
  if (set.expires_ms == 0) {
    command.kind = CommandKind::kSet;
    return request;
  }
  command.body = make_body([&](auto& builder) {
    return keys::CreatePut(builder, static_cast<uint64_t>(set.expires_ms));
  });
  return request;
}

// `done`, `not_done`: the result types of this kind of write.
Entry written(const std::string& key, bool ephemeral, const Response& response, Type done,
              Type not_done) {
  Entry entry{.key = key, .type = done, .ephemeral = ephemeral};
  if (!response.ok() || response.is_locked()) {
    entry.type = response.ok() ? Type::kRetry : type_of(response.error, /*writes=*/true);
    entry.cause = response.ok() ? Reason::kLocked : response.error.reason;
    if (response.error.code == ErrorCode::kTooLarge || response.error.code == ErrorCode::kNoSpace)
      entry.reason = response.error.text;
    return entry;
  }
  if (response.answer != Answer::kDone) entry.type = not_done;
  entry.revision = response.revision.value();
  entry.modified = moment_of(response.version);
  return entry;
}

Entry removed(const Key& key, const Response& response) {
  const bool has_another = response.answer == Answer::kNotSet;
  Entry entry = written(key.key, key.ephemeral, response, Type::kDeleted,
                        has_another ? Type::kNotSet : Type::kDoesNotExist);
  entry.revision = std::max<int64_t>(entry.revision, 0);
  return entry;
}

Entry found(const Cluster& cluster, const Read& read, Response&& response, bool exists_only) {
  Entry entry{.key = read.key, .type = Type::kDoesNotExist, .ephemeral = read.ephemeral};
  if (!response.ok()) entry.type = type_of(response.error, /*writes=*/false);
  entry.cause = response.error.reason;
  if (!response.is_expired) entry.absent_revision = response.revision.value();
  if (!response.ok() || response.answer != Answer::kFound) return entry;
  entry.type = exists_only ? Type::kExists : Type::kGot;
  if (!exists_only) entry.value = std::move(response.value);
  entry.revision = response.revision.value();
  entry.modified = moment_of(response.version);
  if (const auto details = Body<keys::Details>::read(response.body))
    entry.expires = cluster.expiry((*details)->ttl_ms());
  return entry;
}

Result<Request> request_of(Cluster& cluster, Suspend s, const Read& read) {
  Request request;
  request.command.kind = kRead;
  request.command.key = read.key;
  request.command.body = make_body([&](auto& builder) {
    return keys::CreateRead(builder, std::max<int64_t>(read.revision, -1));
  });
  request.ephemeral = read.ephemeral;
  // A revision has its time already, and ephemeral keys have no snapshots.
  if (read.revision < 0 && !read.ephemeral && read.at) {
    if (FAULT_POINT(snapshot_read_times_out)) return fail(ErrorCode::kTimeout, "a fault point");
    ASSIGN_OR_RETURN(request.at, cluster.snapshot_at(s, read.at));
  }
  return request;
}

}  // namespace

Entry set_key(Cluster& cluster, Suspend s, const Set& set) {
  if (!is_allowed(set)) return refused(set.key, set.ephemeral);
  return written(set.key, set.ephemeral, cluster.call(s, request_of(set)), Type::kSet,
                 Type::kNotSet);
}

Entry read_key(Cluster& cluster, Suspend s, const Read& read, bool exists_only) {
  Result<Request> request = request_of(cluster, s, read);
  if (!request) return {.type = type_of(request.error(), /*writes=*/false)};
  return found(cluster, read, cluster.call(s, *std::move(request)), exists_only);
}

std::vector<Entry> set_keys(Cluster& cluster, Suspend s, const std::vector<Set>& all) {
  std::vector<Entry> entries(all.size());
  // Writes of one key follow each other; the others go at once.
  std::map<std::pair<std::string, bool>, size_t> times;
  std::vector<std::vector<size_t>> rounds;
  for (size_t i = 0; i < all.size(); ++i) {
    const Set& set = all[i];
    if (!is_allowed(set)) {
      entries[i] = refused(set.key, set.ephemeral);
      continue;
    }
    const size_t round = times[{set.key, set.ephemeral}]++;
    if (round == rounds.size()) rounds.emplace_back();
    rounds[round].push_back(i);
  }
  for (const std::vector<size_t>& round : rounds) {
    std::vector<Request> requests;
    for (const size_t i : round) requests.push_back(request_of(all[i]));
    const std::vector<Response> responses = cluster.call_all(s, std::move(requests));
    for (size_t i = 0; i < round.size(); ++i) {
      const Set& set = all[round[i]];
      entries[round[i]] = written(set.key, set.ephemeral, responses[i], Type::kSet, Type::kNotSet);
    }
  }
  return entries;
}

std::vector<Entry> remove_keys(Cluster& cluster, Suspend s, const std::vector<Key>& all) {
  std::vector<Request> requests;
  for (const Key& key : all) {
    Request& request =
        requests.emplace_back(write_of(CommandKind::kDelete, key.key, key.ephemeral));
    if (key.if_revision) request.command.conditions.if_revision = Revision(*key.if_revision);
  }
  const std::vector<Response> responses = cluster.call_all(s, std::move(requests));
  std::vector<Entry> entries;
  for (size_t i = 0; i < all.size(); ++i) entries.push_back(removed(all[i], responses[i]));
  return entries;
}

std::vector<Entry> read_keys(Cluster& cluster, Suspend s, const std::vector<Read>& all,
                             bool exists_only) {
  std::vector<Request> requests;
  for (const Read& read : all) {
    Result<Request> request = request_of(cluster, s, read);
    if (!request) return {all.size(), Entry{.type = type_of(request.error(), /*writes=*/false)}};
    requests.push_back(*std::move(request));
  }
  std::vector<Response> responses = cluster.call_all(s, std::move(requests), exists_only);
  const bool is_too_large = std::ranges::any_of(
      responses, [](const Response& each) { return is_beyond_memory_budget(each.error); });
  std::vector<Entry> entries;
  entries.reserve(all.size());
  for (size_t i = 0; i < all.size(); ++i) {
    entries.push_back(is_too_large ? refused(all[i].key, all[i].ephemeral)
                                   : found(cluster, all[i], std::move(responses[i]), exists_only));
    entries.back().is_too_large = is_too_large;
  }
  return entries;
}

Entry extend_key(Cluster& cluster, Suspend s, const Key& key, int64_t expires_ms) {
  if (expires_ms <= 0) return refused(key.key, key.ephemeral);
  Request request = write_of(kExtend, key.key, key.ephemeral);
  request.command.body = make_body([&](auto& builder) {
    return keys::CreateExtend(builder, static_cast<uint64_t>(expires_ms));
  });
  Entry entry = written(key.key, key.ephemeral, cluster.call(s, std::move(request)),
                        Type::kExtended, Type::kDoesNotExist);
  if (entry.type == Type::kDoesNotExist) entry.revision = 0;
  return entry;
}

}  // namespace kahuna::gateway::compat
