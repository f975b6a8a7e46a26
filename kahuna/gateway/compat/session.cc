#include "kahuna/gateway/compat/session.h"

#include <algorithm>

#include "kahuna/gateway/compat/session_id.h"
#include "kahuna/gateway/compat/sessions.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::gateway::compat {
namespace {

const txn::TransactionOptions kOneAttempt{.runs_once = true};

bool conditions_hold(const Set& set, const Entry& found) {
  const bool exists = found.type == Type::kGot;
  if ((set.flags & kIfExists) && !exists) return false;
  if ((set.flags & kIfAbsent) && exists) return false;
  if ((set.flags & kIfValue) && set.compare_value.value_or("") != found.value.value_or(""))
    return false;
  return !(set.flags & kIfRevision) ||
         set.compare_revision == (exists ? found.revision : found.absent_revision);
}

std::string bucket_in(const std::string& key) {
  return std::string(partition::space_of(key));
}

}  // namespace

Session::Session(Cluster& cluster, node::Losses& losses, const Moment& id, const Begin& begin,
                 Duration timeout, Duration lasts, MemoryCharge charge)
    : until(cluster.host.clock->now() + lasts),
      cluster_(cluster),
      losses_(losses),
      options_(begin),
      number_(number_of(id)),
      locks_until_(cluster.host.clock->now() + timeout),
      until_max_(cluster.host.clock->now() + Sessions::kTimeoutMax * 2),
      earned_until_(until),
      charge_(std::make_shared<MemoryCharge>(std::move(charge))),
      durable_client_(cluster, operation_of(id, begin.coordinator_key), /*ephemeral=*/false, until),
      ephemeral_client_(cluster, operation_of(id, begin.coordinator_key), /*ephemeral=*/true,
                        until),
      durable_(std::in_place, durable_client_, kOneAttempt) {
  ephemeral_client_.charge = charge_;
  durable_client_.charge = std::make_shared<MemoryCharge>(charge_->account());
  node::Gate& gate = cluster.service.gate();
  if (!gate.has_users()) return;
  caller_ = node::Caller::of_user(gate, "session", user());
  monitor_ = caller_->monitor([this] { end_if_denied(); });
}

template <class Key, class Answer, class Fetch>
Result<Answer> Session::repeatable(bool ephemeral, std::map<Key, Answer>& first, const Key& key,
                                   Fetch fetch) {
  if (!ephemeral || !options_.is_optimistic) return fetch();
  if (const auto known = first.find(key); known != first.end()) return known->second;
  Result<Answer> answer = fetch();
  if (answer) first.emplace(key, *answer);
  return answer;
}

txn::Attempt& Session::attempt_for(const Name& name) {
  const auto& [is_ephemeral, key] = name;
  if (!is_ephemeral) {
    if (!first_read_.empty()) return *durable_;
    first_read_ = key;
    if (locked_.empty())
      durable_.emplace(durable_client_, kOneAttempt, Timestamp(), certain_reads(key));
    return *durable_;
  }
  return ephemeral_
      .try_emplace(bucket_in(key), ephemeral_client_,
                   txn::TransactionOptions{.one_partition = true, .checks_at_commit = true})
      .first->second;
}

Type Session::type_of_failure(const Error& error, const Name& name) {
  if (attempt_for(name).is_overtaken()) return Type::kAborted;
  return type_of(error, /*writes=*/false);
}

Type Session::refuse_write(const Error& error, const Name& name) {
  is_too_large_ |= error.code == ErrorCode::kTooLarge;
  return type_of_failure(error, name);
}

void Session::on_read(size_t key_bytes) {
  constexpr size_t kReadBytes = 256;
  // Each key takes a request of the client, or several.
  constexpr Duration kTimePerRead = Duration::millis(20);
  durable_client_.charge->set(0);  // the session keeps no value that it has read
  charge_->add(kReadBytes + key_bytes);
  earned_until_ = std::min(earned_until_ + kTimePerRead, until_max_);
  until = std::max(until, std::min(earned_until_, cluster_.host.clock->now() + Sessions::kGoesOn));
  durable_client_.extend(until);
  ephemeral_client_.extend(until);
}

// --- keys ---

Result<Entry> Session::lookup(Suspend s, const Name& name) {
  if (const auto own = writes_.find(name); own != writes_.end()) return own->second.shown;
  if (!name.first) {
    claim_for_retry(s, name.second);
    on_read(name.second.size());
  }
  auto seen = repeatable(name.first, first_reads_, name.second,
                         [&] { return attempt_for(name).look(s, name.second); });
  if (!seen) return fail(std::move(seen.error()));
  Entry entry{.key = name.second, .type = Type::kDoesNotExist, .ephemeral = name.first};
  entry.revision = seen->value.revision.value();
  if (!seen->is_expired) entry.absent_revision = entry.revision;
  if (!seen->exists) return entry;
  entry.type = Type::kGot;
  entry.value = std::move(seen->value.value);
  entry.modified = moment_of(seen->value.version);
  entry.expires = cluster_.expiry(static_cast<uint64_t>(seen->ttl.millis()));
  return entry;
}

std::optional<Type> Session::reserve(const Name& name, size_t value_bytes) {
  // The commit copies the value.
  constexpr size_t kCopies = 2, kWriteBytes = 512;
  const auto own = writes_.find(name);
  const size_t bytes = name.second.size() + value_bytes;
  const size_t before = own == writes_.end() ? 0 : name.second.size() + own->second.bytes;
  const size_t durable = name.first ? durable_bytes_ : durable_bytes_ - before + bytes;
  Result<> taken = fail(ErrorCode::kTooLarge, "");
  if (value_bytes <= partition::kValueBytesMax && durable <= kOneAttempt.bytes_max)
    taken = charge_->take(kWriteBytes + kCopies * (bytes - std::min(before, bytes)));
  if (taken) {
    durable_bytes_ = durable;
    return std::nullopt;
  }
  is_too_large_ |= taken.error().code == ErrorCode::kTooLarge;
  return type_of(taken.error(), /*writes=*/false);
}

Entry Session::set(Suspend s, const Set& set) {
  const Name name{set.ephemeral, set.key};
  Entry reply{.key = set.key, .type = Type::kInvalidInput, .ephemeral = set.ephemeral};
  if (!set.value || set.expires_ms < 0 || options_.at || !partition::validate_key(set.key))
    return reply;
  reply.type = Type::kRetry;
  if (!may_write(s, name)) return reply;
  const auto found = lookup(s, name);
  if (!found) {
    reply.type = refuse_write(found.error(), name);
    return reply;
  }
  reply.revision = found->revision;
  reply.modified = found->modified;
  reply.type = Type::kNotSet;
  if (!conditions_hold(set, *found)) return reply;
  if (const auto refusal = reserve(name, set.value->size()))
    return {.key = set.key, .type = *refusal, .ephemeral = set.ephemeral};
  // All writes of a session are one, and raise the revision once.
  const auto own = writes_.find(name);
  if (own == writes_.end() || own->second.what == Write::What::kExtend) ++reply.revision;
  reply.type = Type::kSet;
  reply.modified = cluster_.in_ms(0);
  Write write{.ttl_ms = set.expires_ms, .shown = reply, .bytes = set.value->size()};
  write.shown.type = Type::kGot;
  write.shown.value = set.value;
  write.shown.expires = cluster_.expiry(static_cast<uint64_t>(set.expires_ms));
  writes_.insert_or_assign(name, std::move(write));
  if (!set.ephemeral && anchor_.empty()) anchor_ = set.key;
  return reply;
}

Entry Session::extend(Suspend s, const Key& key, int64_t expires_ms) {
  const Name name{key.ephemeral, key.key};
  Entry reply{.key = key.key, .type = Type::kInvalidInput, .ephemeral = key.ephemeral};
  if (expires_ms <= 0 || options_.at || !partition::validate_key(key.key)) return reply;
  reply.type = Type::kRetry;
  if (!may_write(s, name)) return reply;
  const auto found = lookup(s, name);
  reply.type = found ? Type::kDoesNotExist : refuse_write(found.error(), name);
  if (!found || found->type != Type::kGot) return reply;
  Write write{.what = Write::What::kExtend, .shown = *found};
  if (const auto own = writes_.find(name); own != writes_.end()) write = own->second;
  if (const auto refusal = reserve(name, write.bytes))
    return {.key = key.key, .type = *refusal, .ephemeral = key.ephemeral};
  if (!key.ephemeral && !writes_.contains(name)) charge_->add(found->value->size());
  write.ttl_ms = expires_ms;
  write.shown.expires = cluster_.in_ms(expires_ms);
  writes_.insert_or_assign(name, std::move(write));
  if (!key.ephemeral && anchor_.empty()) anchor_ = key.key;
  reply.type = Type::kExtended;
  reply.revision = found->revision;
  reply.modified = cluster_.in_ms(0);
  return reply;
}

Entry Session::remove(Suspend s, const Key& key) {
  const Name name{key.ephemeral, key.key};
  Entry reply{.key = key.key, .type = Type::kInvalidInput, .ephemeral = key.ephemeral};
  if (options_.at || !partition::validate_key(key.key)) return reply;
  reply.type = Type::kRetry;
  if (!may_write(s, name)) return reply;
  const auto found = lookup(s, name);
  reply.type = found ? Type::kDoesNotExist : refuse_write(found.error(), name);
  if (found) reply.revision = std::max<int64_t>(found->revision, 0);
  if (!found || found->type != Type::kGot) return reply;
  if (const auto refusal = reserve(name, 0))
    return {.key = key.key, .type = *refusal, .ephemeral = key.ephemeral};
  const auto own = writes_.find(name);
  if (own == writes_.end() || own->second.what == Write::What::kExtend) ++reply.revision;
  reply.type = Type::kDeleted;
  reply.modified = cluster_.in_ms(0);
  Write write{.what = Write::What::kDelete, .shown = reply};
  write.shown.type = Type::kDoesNotExist;
  write.shown.absent_revision = reply.revision;
  writes_.insert_or_assign(name, std::move(write));
  if (!key.ephemeral && anchor_.empty()) anchor_ = key.key;
  return reply;
}

Entry Session::read(Suspend s, const Read& read, bool exists_only) {
  if (options_.at || read.revision >= 0) {
    Read past = read;
    if (!past.at) past.at = options_.at;
    return std::move(read_keys(cluster_, s, {past}, exists_only)[0]);
  }
  const Name name{read.ephemeral, read.key};
  Entry entry{.key = read.key, .type = Type::kInvalidInput, .ephemeral = read.ephemeral};
  if (!partition::validate_key(read.key)) return entry;
  auto found = lookup(s, name);
  if (!found) {
    entry.type = type_of_failure(found.error(), name);
    return entry;
  }
  entry.type = Type::kDoesNotExist;
  if (found->type != Type::kGot) return entry;
  if (exists_only) {
    found->type = Type::kExists;
    found->value.reset();
  }
  return *std::move(found);
}

// --- lists ---

Result<std::map<std::string, Entry>> Session::scan(Suspend s, const std::string& bucket,
                                                   const Span& span, bool ephemeral,
                                                   size_t wanted) {
  constexpr size_t kKeysMin = 128;
  const size_t limit = wanted == 0 || ephemeral ? 0 : std::max(wanted, kKeysMin);
  const std::string prefix = bucket + "/";
  if (!ephemeral) claim_for_retry(s, prefix);
  std::map<std::string, Entry> found;
  for (Span its = inside(bucket, span); !its.is_empty();) {
    if (!ephemeral) on_read(2 * prefix.size() + its.from.size() + its.to.size());
    auto items = repeatable(ephemeral, first_scans_, {bucket, its.from, its.to}, [&] {
      return attempt_for({ephemeral, prefix})
          .scan(s, bucket, {.from = its.from, .to = its.to, .limit = limit, .is_exact = true});
    });
    if (!items) return fail(std::move(items.error()));
    const bool is_whole = limit == 0 || items->size() < limit;
    const std::string end = is_whole ? span.to : items->back().key + '\0';
    for (txn::Item& item : *items) {
      std::string key = item.key;
      found.emplace(std::move(key), listed_entry(cluster_, std::move(item), ephemeral));
    }
    size_t own = 0;
    for (auto at = writes_.lower_bound({ephemeral, std::max(prefix, its.from)});
         at != writes_.end() && (wanted == 0 || own < wanted); ++at) {
      const auto& [is_ephemeral, key] = at->first;
      if (is_ephemeral != ephemeral || !key.starts_with(prefix) || (!end.empty() && key >= end))
        break;
      if (bucket_in(key) != bucket) continue;
      found.erase(key);
      if (at->second.shown.type != Type::kGot) continue;
      found.emplace(key, at->second.shown);
      ++own;
    }
    if (is_whole || found.size() >= wanted) break;
    its = inside(bucket, {.from = end, .to = span.to});
  }
  return found;
}

Page Session::bucket(Suspend s, const Read& bucket) {
  if (options_.at) {
    Read past = bucket;
    past.at = options_.at;
    return list_bucket(cluster_, s, past);
  }
  const std::string name = bucket_of(bucket.key);
  if (name.empty()) return {.type = Type::kInvalidInput};
  auto found = scan(s, name, {}, bucket.ephemeral);
  if (!found) return {.type = type_of_failure(found.error(), {bucket.ephemeral, name + "/"})};
  Page page;
  for (auto& [key, entry] : *found) page.items.push_back(std::move(entry));
  return page;
}

Page Session::range(Suspend s, const Range& range) {
  if (options_.at) {
    Range past = range;
    past.at = options_.at;
    return list_range(cluster_, s, past);
  }
  const std::string bucket = bucket_of(range.bounds.prefix);
  if (bucket.empty() || range.limit < 0) return {.type = Type::kInvalidInput};
  Span span = span_of(range.bounds);
  if (range.cursor && !range.cursor->empty()) {
    const auto cursor = read_cursor(*range.cursor);
    if (!cursor) return {.type = Type::kInvalidInput};
    span.from = std::max(span.from, cursor->last + '\0');
  }
  if (span.is_empty()) return {};
  auto found = scan(s, bucket, span, range.ephemeral, static_cast<size_t>(range.limit) + 1);
  if (!found) return {.type = type_of_failure(found.error(), {range.ephemeral, bucket + "/"})};
  Page page;
  for (auto& [key, entry] : *found) {
    page.has_more = page.items.size() == static_cast<size_t>(range.limit);
    if (page.has_more) break;
    page.items.push_back(std::move(entry));
  }
  if (page.has_more && !page.items.empty())
    page.cursor = write_cursor({kLatest, page.items.back().key});
  return page;
}

}  // namespace kahuna::gateway::compat
