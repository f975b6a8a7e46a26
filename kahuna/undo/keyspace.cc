// Keeps a hash of each present value in memory, and streams the past against these.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "kahuna/keyspace/directory.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/undo/keyspace_reader.h"
#include "kahuna/undo/snapshot_source.h"
#include "kahuna/undo/undo.h"
#include "runtime/hash.h"
#include "runtime/reason.h"

namespace kahuna::undo {
namespace {

using keyspace::Pair;
using keyspace::Refusal;
using keyspace::Step;
using What = keyspace::Request::What;

// `modified` is 0 for a missing key.
Step if_unchanged(Step step, int64_t modified) {
  Step guarded{
      .what = Step::What::kTxn,
      .compares = {{.keys = step.keys, .field = keyspace::Field::kModified, .number = modified}}};
  guarded.then.push_back(std::move(step));
  return guarded;
}

class KeyspaceUndo {
 public:
  KeyspaceUndo(Suspend s, Job& job, const std::string& name, uint64_t bytes_max)
      : s_(s),
        job_(job),
        name_(name),
        bytes_max_(bytes_max),
        past_(job.past, name),
        present_(job.present, name) {}

  Result<> run() {
    RETURN_IF_ERROR(past_.open(s_, job_.prefix));
    if (past_.status().id == 0)
      return fail(ErrorCode::kNotFound,
                  "the keyspace '" + name_ + "' did not exist at that moment");
    if (!past_.has_keys()) RETURN_IF_ERROR(job_.accept_empty_past());
    RETURN_IF_ERROR(present_.open(s_, job_.into.value_or(job_.prefix)));
    stored_bytes_ = present_.status().bytes;
    job_.counts.creates_keyspace = present_.status().id == 0;
    Step accounts{.what = Step::What::kTxn}, ports{.what = Step::What::kTxn};
    if (job_.counts.creates_keyspace || (was_deleted() && past_.has_keys()))
      RETURN_IF_ERROR(plan_directory_entries(accounts, ports));
    // The accounts come first. So the keys are never open to all, and a client that is none of their
    // roots changes nothing.
    RETURN_IF_ERROR(edit_directory(accounts));
    if (!accounts.then.empty())
      job_.warnings.emplace_back(
          "the keyspace gets its earlier users and roles back, and requires a login if it did "
          "then");
    if (job_.counts.creates_keyspace && !job_.is_dry) RETURN_IF_ERROR(create());
    RETURN_IF_ERROR(edit_directory(ports));
    if (!job_.counts.creates_keyspace && present_.status().revision < past_.status().revision)
      job_.warnings.emplace_back(
          "the keyspace's revision is below the earlier one; restart its clients");
    RETURN_IF_ERROR(present_.visit(s_, [&](const Pair& pair) -> Result<> {
      unmatched_[pair.key] = {pair.modified, hash_of(pair)};
      return {};
    }));
    RETURN_IF_ERROR(past_.visit(s_, std::bind_front(&KeyspaceUndo::restore, this)));
    if (job_.into) unmatched_.clear();
    for (const auto& [key, found] : unmatched_)
      if (job_.decide(Action::kDelete, key))
        RETURN_IF_ERROR(gather({Step::What::kDelete, {key}}, found.modified));
    return flush();
  }

 private:
  struct Present {
    int64_t modified = 0;
    uint64_t hash = 0;
  };

  static uint64_t hash_of(const Pair& pair) {
    return hash64(as_bytes(pair.value), static_cast<uint64_t>(pair.lease));
  }
  bool was_deleted() const { return past_.status().id != present_.status().id; }

  Result<keyspace::Reply> send(std::string_view name, const keyspace::Request& request,
                               Refusal accepted = Refusal::kNone) {
    ASSIGN_OR_RETURN(const client::Reply response,
                     call(s_, job_.client,
                          {.kind = keyspace::kWriteKind,
                           .writes = true,
                           .key = std::string(keyspace::kNamePrefix).append(name),
                           .body = keyspace::encode(request)}));
    std::optional<keyspace::Reply> reply = keyspace::decode_reply(response.body);
    if (!reply) return fail(ErrorCode::kVersion, "the server's answer is malformed");
    if (reply->refusal == Refusal::kNone || reply->refusal == accepted) return *std::move(reply);
    const std::string subject = "the keyspace '" + name_ + "' ";
    switch (reply->refusal) {
      case Refusal::kBeingDestroyed:
        return fail(ErrorCode::kInUse, subject + "is still being deleted");
      case Refusal::kNoKeyspace:
        return fail(ErrorCode::kNotFound, subject + "was deleted meanwhile");
      case Refusal::kReplyLost: return fail(ErrorCode::kUnknown, subject + "has lost its answer");
      default:
        return fail(ErrorCode::kInvalid,
                    subject + "refuses a write; docs/reference/etcd.md lists its limits");
    }
  }

  Result<> create() {
    constexpr int kAttemptsMax = 600;
    // No client sees a revision again, as after a restore.
    const int64_t floor = partition::revision_floor_at(job_.present.moment());
    const int64_t rise =
        std::max<int64_t>(floor - partition::revision_floor_at(job_.past.moment()), 1);
    const keyspace::Request request{
        .what = What::kCreate,
        .revision =
            std::min(std::max(floor, past_.status().revision + rise), keyspace::kFirstRevisionMax),
        .seconds = past_.status().history_seconds};
    for (int attempt = 1;; ++attempt) {
      const auto created = send(name_, request, Refusal::kKeyspaceExists);
      if (created) return {};
      if (created.error().code != ErrorCode::kInUse || attempt == kAttemptsMax)
        return fail(created.error());
      s_.sleep_until(s_.fibers().clock().now() + Duration::millis(100));
    }
  }

  using Entries = std::map<std::string, std::string>;
  Result<Entries> read_directory(Source& source) {
    KeyspaceReader directory(source, keyspace::kDirectoryName);
    RETURN_IF_ERROR(directory.open(s_, ""));
    Entries entries;
    RETURN_IF_ERROR(directory.visit(s_, [&](const Pair& entry) -> Result<> {
      entries[entry.key] = entry.value;
      return {};
    }));
    return entries;
  }

  // A port or user that belongs to another keyspace now stays there.
  Result<> plan_directory_entries(Step& accounts, Step& ports) {
    ASSIGN_OR_RETURN(const Entries then, read_directory(job_.past));
    ASSIGN_OR_RETURN(const Entries now, read_directory(job_.present));
    for (const auto& [entry, value] : then) {
      const bool has_accounts = entry == std::string(keyspace::kAccountsEntry) + name_;
      if (!has_accounts && !(job_.counts.creates_keyspace && value == name_)) continue;
      if (!now.contains(entry)) {
        (has_accounts ? accounts : ports)
            .then.push_back(if_unchanged({Step::What::kPut, {entry}, value}, 0));
      } else if (!has_accounts) {
        job_.warnings.push_back(fmt::format(
            "{} belongs to the keyspace '{}' now; choose another with 'kahuna keyspace alter {}'",
            entry, now.at(entry), name_));
      }
    }
    return {};
  }

  Result<> edit_directory(const Step& edit) {
    if (edit.then.empty() || job_.is_dry) return {};
    RETURN_IF_ERROR(send(keyspace::kDirectoryName,
                         {.what = What::kCreate, .seconds = keyspace::kDirectoryHistorySeconds},
                         Refusal::kKeyspaceExists));
    RETURN_IF_ERROR(send(keyspace::kDirectoryName, {.step = edit}));
    return {};
  }

  Result<> restore(Pair pair) {
    pair.key = job_.target_of(pair.key);
    const auto found = unmatched_.extract(pair.key);
    if (found && found.mapped().hash == hash_of(pair)) {
      ++job_.counts.equal;
      return {};
    }
    ASSIGN_OR_RETURN(const bool has_lease, provide_lease(pair.lease));
    if (!has_lease) job_.leave_expired(pair.key);
    if (!has_lease || !job_.decide(found ? Action::kReplace : Action::kCreate, pair.key)) return {};
    return gather({Step::What::kPut, {std::move(pair.key)}, std::move(pair.value), pair.lease},
                  found ? found.mapped().modified : 0);
  }

  // Only a lease that has ended with its keyspace is granted again. Any other may be a released lock.
  Result<bool> provide_lease(int64_t id) {
    if (id == 0 || present_.lease(id) || granted_.contains(id)) return true;
    const KeyspaceReader::Lease* lease = past_.lease(id);
    if (!was_deleted() || !lease || lease->deadline <= s_.fibers().clock().now()) return false;
    if (!job_.is_dry)
      RETURN_IF_ERROR(send(name_, {.what = What::kGrant, .leases = {id}, .seconds = lease->seconds},
                           Refusal::kLeaseExists));
    granted_.insert(id);
    return true;
  }

  Result<> gather(Step step, int64_t modified) {
    constexpr size_t kBytesMax = size_t{512} << 10;
    const size_t bytes = (2 * step.keys.key.size()) + step.value.size();
    if (steps_.size() == keyspace::kBranchStepsMax - 1 || bytes_ + bytes > kBytesMax)
      RETURN_IF_ERROR(flush());
    bytes_ += bytes;
    const bool overwrites = job_.overwrites && step.what == Step::What::kPut;
    steps_.push_back(if_unchanged(std::move(step), modified));
    if (overwrites) steps_.back().compares.clear();
    return {};
  }

  Result<> flush() {
    bytes_ = 0;
    return steps_.empty() ? Result<>() : write(std::exchange(steps_, {}));
  }

  Result<> write(const std::vector<Step>& steps) {
    // Only the etcd frontend enforces this quota. Deletions come last, and always pass.
    if (bytes_max_ > 0 && std::cmp_greater_equal(stored_bytes_, bytes_max_) &&
        steps.front().then.front().what == Step::What::kPut)
      return fail(
          ErrorCode::kTooLarge, Reason::kQuota,
          "the quota of the keyspace '" + name_ + "' is used up; raise it with 'kahuna quota set'");
    ASSIGN_OR_RETURN(
        const auto reply,
        send(name_, {.step = {.what = Step::What::kTxn, .then = steps}}, Refusal::kLeaseNotFound));
    stored_bytes_ = reply.status.bytes;
    for (size_t i = 0; i < steps.size(); ++i) {
      if (reply.refusal != Refusal::kNone && steps.size() > 1)
        RETURN_IF_ERROR(write({steps[i]}));
      else if (i < reply.step.replies.size() && reply.step.replies[i].succeeded)
        ++job_.counts.written;
      else
        job_.skip(steps[i].then.front().keys.key);
    }
    return {};
  }

  Suspend s_;
  Job& job_;
  const std::string name_;
  const uint64_t bytes_max_;
  KeyspaceReader past_, present_;
  std::map<std::string, Present> unmatched_;
  std::set<int64_t> granted_;
  std::vector<Step> steps_;
  size_t bytes_ = 0;  // of steps_
  int64_t stored_bytes_ = 0;
};

}  // namespace

Result<> undo_keyspace(Suspend s, Job& job, const std::string& name, uint64_t bytes_max) {
  return KeyspaceUndo(s, job, name, bytes_max).run();
}

}  // namespace kahuna::undo
