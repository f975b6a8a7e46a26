// Locks (partition/format/lock.h).
#include <algorithm>
#include <vector>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/change.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

using Bytes = flatbuffers::Vector<uint8_t>;

struct Holder {
  std::string owner, about;
  Revision token;
  bool shared = false;
  LogTime deadline;
};

std::vector<Holder> read_holders(std::string_view value) {
  std::vector<Holder> holders;
  const auto held = Body<locks::Held>::read(value);
  if (!held || !(*held)->holders()) return holders;
  for (const locks::Holder* each : *(*held)->holders())
    holders.push_back({.owner = std::string(view_of(each->owner())),
                       .about = std::string(view_of(each->about())),
                       .token = Revision(each->token()),
                       .shared = each->shared(),
                       .deadline = LogTime(each->deadline())});
  return holders;
}

// Without `now`: in the form of the record. Otherwise in the form that clients see.
std::string write_holders(const std::vector<Holder>& holders, std::optional<LogTime> now = {},
                          uint32_t waiting = 0) {
  return make_body([&](auto& builder) {
    const auto bytes = [&](std::string_view text) {
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    std::vector<flatbuffers::Offset<locks::Holder>> all;
    for (const Holder& each : holders) {
      const auto owner = bytes(each.owner);
      const auto about = bytes(each.about);
      all.push_back(locks::CreateHolder(builder, owner, about, each.token.value(), each.shared,
                                        now ? 0 : each.deadline.value(),
                                        now ? time_left(each.deadline, *now) : 0));
    }
    return locks::CreateHeld(builder, builder.CreateVector(all), waiting);
  });
}

// The present holders, without the expired ones.
Result<std::vector<Holder>> holders_of(const Head& found, const Change& change) {
  std::vector<Holder> holders;
  if (found.alive) holders = read_holders(found.value);
  std::erase_if(holders, [&](const Holder& each) { return change.log_time() > each.deadline; });
  return holders;
}

void write(Change& change, std::string_view position, const Head& found, Revision revision,
           const std::vector<Holder>& holders) {
  if (holders.empty()) {
    change.remove(position, found, /*expired=*/true);
    return;
  }
  const auto first =
      std::min_element(holders.begin(), holders.end(),
                       [](const Holder& a, const Holder& b) { return a.deadline < b.deadline; });
  change.put_at(position, found, revision, write_holders(holders),
                {.deadline = first->deadline, .type = kLockType});
}

auto find_owner(std::vector<Holder>& holders, std::string_view owner) {
  return std::find_if(holders.begin(), holders.end(),
                      [&](const Holder& each) { return each.owner == owner; });
}

Reply granted(const Holder& holder, const Change& change) {
  return {.outcome = Outcome::kDone,
          .revision = holder.token,
          .version = change.version(),
          .body = make_body([&](auto& builder) {
            return locks::CreateGranted(builder, time_left(holder.deadline, change.log_time()),
                                        holder.shared);
          })};
}

Result<> validate_owner(std::string_view owner) {
  if (!owner.empty() && owner.size() <= kOwnerBytesMax) return {};
  return fail(ErrorCode::kInvalid, "a lock's owner is named by 1 to 256 bytes");
}
Result<> validate_lock_ttl(uint64_t ttl_ms) {
  if (ttl_ms >= 1 && ttl_ms <= kTtlMsMax) return {};
  return fail(ErrorCode::kInvalid, "a lock is held for 1 millisecond to 100 years at a time");
}

}  // namespace

bool is_lock(std::string_view position) {
  constexpr size_t kHashPrefixBytes = 1 + 1 + 8;
  return position.size() > kHashPrefixBytes &&
         position.substr(kHashPrefixBytes).starts_with(kLockPrefix);
}

std::string with_deadlines(std::string_view value, const std::function<LogTime(LogTime)>& convert) {
  std::vector<Holder> holders = read_holders(value);
  for (Holder& each : holders) each.deadline = convert(each.deadline);
  return write_holders(holders);
}

uint64_t lock_wait_ms(std::string_view body) {
  const auto acquire = Body<locks::Acquire>::read(body);
  return acquire ? (*acquire)->wait_ms() : 0;
}
bool is_attempt(std::string_view body) {
  const auto acquire = Body<locks::Acquire>::read(body);
  return acquire && (*acquire)->attempt() != 0;
}
bool is_shared(std::string_view body) {
  const auto acquire = Body<locks::Acquire>::read(body);
  return acquire && (*acquire)->shared();
}
std::string lock_owner(std::string_view body) {
  const auto acquire = Body<locks::Acquire>::read(body);
  return acquire ? std::string(view_of((*acquire)->owner())) : std::string();
}

bool is_held_by(std::string_view shown, std::string_view owner) {
  std::vector<Holder> holders = read_holders(shown);
  return find_owner(holders, owner) != holders.end();
}

std::string unlocking_owner(std::string_view body) {
  const auto unlock = Body<locks::Owner>::read(body);
  return unlock ? std::string(view_of((*unlock)->owner())) : std::string();
}

std::string lock_attempt(std::string_view body, LockAttempt attempt) {
  const auto acquire = Body<locks::Acquire>::read(body);
  if (!acquire) return {};
  return make_body([&](auto& builder) {
    const auto copy = [&](const Bytes* bytes) {
      const std::string_view text = view_of(bytes);
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    const auto owner = copy((*acquire)->owner());
    const auto about = copy((*acquire)->about());
    return locks::CreateAcquire(builder, owner, (*acquire)->ttl_ms(), (*acquire)->shared(), about,
                                0, uint8_t(attempt));
  });
}

Result<> validate_lock(const CommandView& command) {
  const auto body = Body<locks::Acquire>::read(command.body);
  if (!body || (*body)->attempt() > uint8_t(LockAttempt::kBehind))
    return fail(ErrorCode::kInvalid, "the request's body is malformed");
  RETURN_IF_ERROR(validate_owner(view_of((*body)->owner())));
  if (view_of((*body)->about()).size() > kOwnerBytesMax)
    return fail(ErrorCode::kInvalid, "the description of a lock's owner has at most 256 bytes");
  return validate_lock_ttl((*body)->ttl_ms());
}

Result<Reply> apply_lock(const CommandView& command, Change& change) {
  const auto body = Body<locks::Acquire>::read(command.body);
  const locks::Acquire& wanted = **body;
  const auto attempt = LockAttempt(wanted.attempt());
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  ASSIGN_OR_RETURN(std::vector<Holder> holders, holders_of(*found, change));
  if (const auto own = find_owner(holders, view_of(wanted.owner())); own != holders.end()) {
    if (!own->shared || wanted.shared()) {
      own->deadline = std::max(own->deadline, log_deadline_of(wanted.ttl_ms(), change));
      Reply reply = granted(*own, change);
      write(change, change.position(), *found, found->revision, holders);
      return reply;
    }
    return Reply{.outcome = Outcome::kUnfit,
                 .revision = found->revision,
                 .body = "this owner shares the lock: unlock it first"};
  }
  const bool fits = holders.empty() || (wanted.shared() && holders.front().shared);
  if (!fits || attempt == LockAttempt::kBehind) {
    const bool waits = attempt != LockAttempt::kOnly;
    return Reply{.outcome = waits ? Outcome::kWaits : Outcome::kNotSet,
                 .revision = found->revision,
                 .version = found->version};
  }
  if (holders.size() == kHoldersMax)
    return Reply{.outcome = Outcome::kUnfit,
                 .revision = found->revision,
                 .body = "a lock is shared by 1000 owners at most"};
  const Revision token =
      std::max(change.next_revision(change.position(), *found), change.token_floor());
  holders.push_back({.owner = std::string(view_of(wanted.owner())),
                     .about = std::string(view_of(wanted.about())),
                     .token = token,
                     .shared = wanted.shared(),
                     .deadline = log_deadline_of(wanted.ttl_ms(), change)});
  Reply reply = granted(holders.back(), change);
  write(change, change.position(), *found, token, holders);
  return reply;
}

Result<> validate_lock_owner(const CommandView& command) {
  const auto body = Body<locks::Owner>::read(command.body);
  if (!body) return fail(ErrorCode::kInvalid, "the request's body is malformed");
  if (command.kind == kUnlock) {
    return (*body)->owner() ? validate_owner(view_of((*body)->owner())) : Result<>();
  }
  RETURN_IF_ERROR(validate_owner(view_of((*body)->owner())));
  return validate_lock_ttl((*body)->ttl_ms());
}

// kNotFound: the lock is free; kNotSet: another owner holds it.
Result<Reply> apply_lock_renew(const CommandView& command, Change& change) {
  const auto body = Body<locks::Owner>::read(command.body);
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  ASSIGN_OR_RETURN(std::vector<Holder> holders, holders_of(*found, change));
  const auto own = find_owner(holders, view_of((*body)->owner()));
  if (own == holders.end())
    return Reply{.outcome = holders.empty() ? Outcome::kNotFound : Outcome::kNotSet,
                 .revision = found->revision,
                 .version = found->version};
  own->deadline = log_deadline_of((*body)->ttl_ms(), change);
  Reply reply = granted(*own, change);
  write(change, change.position(), *found, found->revision, holders);
  return reply;
}

Result<Reply> apply_unlock(const CommandView& command, Change& change) {
  const auto body = Body<locks::Owner>::read(command.body);
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  // An expired holder may still release it.
  std::vector<Holder> holders;
  if (found->alive) holders = read_holders(found->value);
  Reply reply{
      .outcome = Outcome::kNotFound, .revision = found->revision, .version = found->version};
  if (holders.empty()) return reply;
  if ((*body)->owner()) {
    const auto own = find_owner(holders, view_of((*body)->owner()));
    if (own == holders.end()) {
      reply.outcome = Outcome::kNotSet;
      return reply;
    }
    holders.erase(own);
  } else {
    holders.clear();
  }
  reply.outcome = Outcome::kDone;
  reply.version = change.version();
  write(change, change.position(), *found, found->revision, holders);
  return reply;
}

void end_holders(Change& change, std::string_view position, const Head& found) {
  SOMETIMES(lock_expires);
  std::vector<Holder> holders = read_holders(found.value);
  std::erase_if(holders, [&](const Holder& each) { return change.log_time() > each.deadline; });
  write(change, position, found, found.revision, holders);
}

Result<Answer> read_lock(StateMachine& state, const Query& query) {
  Answer answer;
  ASSIGN_OR_RETURN(const auto found, state.get(query.key));
  std::vector<Holder> holders;
  if (found) {
    holders = read_holders(found->value);
    answer.revision = found->revision;
  }
  // Only the log's time ends a hold. A renewal with an earlier time than the read may be on its way.
  std::erase_if(holders, [&](const Holder& each) { return state.log_time() > each.deadline; });
  answer.body = write_holders(holders, query.now, query.waiting);
  return answer;
}

}  // namespace kahuna::partition
