// Locks (partition/format/lock.h).
#include <algorithm>
#include <vector>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/change.h"
#include "runtime/levels.h"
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
  uint32_t limit = 0;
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
                       .deadline = LogTime(each->deadline()),
                       .limit = each->limit()});
  return holders;
}

// Without `now`: in the form of the record. Otherwise in the form that clients see, with the waiters of `queue`.
std::string write_holders(const std::vector<Holder>& holders, std::optional<LogTime> now = {},
                          const locks::Held* queue = nullptr) {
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
                                        now ? time_left(each.deadline, *now) : 0, each.limit));
    }
    const auto list = builder.CreateVector(all);
    if (!queue || !queue->waiters())
      return locks::CreateHeld(builder, list, queue ? queue->waiting() : 0);
    std::vector<flatbuffers::Offset<locks::Waiter>> waiters;
    for (const locks::Waiter* each : *queue->waiters())
      waiters.push_back(
          locks::CreateWaiter(builder, bytes(view_of(each->about())), each->shared()));
    return locks::CreateHeld(builder, list, queue->waiting(), builder.CreateVector(waiters));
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

Reply granted(const Holder& holder, size_t holders, const Change& change) {
  const uint32_t room = holder.limit == 0 ? 0 : holder.limit - static_cast<uint32_t>(holders);
  return {.outcome = Outcome::kDone,
          .revision = holder.token,
          .version = change.version(),
          .body = make_body([&](auto& builder) {
            return locks::CreateGranted(builder, time_left(holder.deadline, change.log_time()),
                                        holder.shared, room);
          })};
}

// Such as "held by 'web-1' (token 7), token 8 and 3 more".
std::string names_of(const std::vector<Holder>& holders) {
  constexpr size_t kNamedMax = 3, kNameBytesMax = 60;
  std::string text = "held by ";
  for (size_t i = 0; i < std::min(holders.size(), kNamedMax); ++i) {
    const Holder& each = holders[i];
    const std::string token = "token " + std::to_string(each.token.value());
    const std::string name = "'" + each.about + "' (" + token + ")";
    if (i > 0) text += ", ";
    // The text goes into messages and logs.
    const bool is_one_line =
        std::ranges::none_of(each.about, [](char c) { return uint8_t(c) < ' '; });
    text += !each.about.empty() && is_one_line && name.size() <= kNameBytesMax ? name : token;
  }
  static_assert((kNamedMax * (kNameBytesMax + 2)) + 48 <= kReplyBodyBytesMax);
  if (holders.size() > kNamedMax)
    text += " and " + std::to_string(holders.size() - kNamedMax) + " more";
  if (holders.front().limit != 0)
    text += ", with the limit " + std::to_string(holders.front().limit);
  return text;
}

std::string other_limit_text(uint32_t held, uint32_t wanted) {
  const auto shown = [](uint32_t limit) {
    return limit == 0 ? "no limit" : "the limit " + std::to_string(limit);
  };
  return "the lock's holders have " + shown(held) + ", and this request has " + shown(wanted) +
         "; use theirs, or wait until all have left";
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

LockWanted lock_wanted(std::string_view body) {
  const auto read = Body<locks::Acquire>::read(body);
  if (!read) return {};
  const locks::Acquire& acquire = **read;
  return {.owner = text_of(acquire.owner()),
          .about = text_of(acquire.about()),
          .wait_ms = acquire.wait_ms(),
          .shared = acquire.shared() || acquire.limit() != 0,
          .limit = acquire.limit(),
          .is_attempt = acquire.attempt() != 0};
}

uint32_t room_after(std::string_view granted) {
  const auto read = Body<locks::Granted>::read(granted);
  return read ? (*read)->room() : 0;
}

bool needs_no_turn(std::string_view shown, const LockWanted& wanted) {
  return std::ranges::any_of(read_holders(shown), [&](const Holder& each) {
    return each.owner == wanted.owner ||
           (each.shared && wanted.shared && each.limit != wanted.limit);
  });
}

std::string unlocking_owner(std::string_view body) {
  const auto unlock = Body<locks::Owner>::read(body);
  return unlock ? std::string(view_of((*unlock)->owner())) : std::string();
}

std::string lock_attempt(std::string_view body, LockAttempt attempt, std::string_view behind) {
  const auto acquire = Body<locks::Acquire>::read(body);
  if (!acquire) return {};
  return make_body([&](auto& builder) {
    const auto copy = [&](const Bytes* bytes) {
      const std::string_view text = view_of(bytes);
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    const auto owner = copy((*acquire)->owner());
    const auto about = copy((*acquire)->about());
    const auto earlier = behind.empty() ? 0 : bytes_in(builder, behind);
    return locks::CreateAcquire(builder, owner, (*acquire)->ttl_ms(), (*acquire)->shared(), about,
                                0, uint8_t(attempt), (*acquire)->limit(), earlier);
  });
}

Result<> validate_lock(const CommandView& command) {
  const auto body = Body<locks::Acquire>::read(command.body);
  if (!body || (*body)->attempt() > uint8_t(LockAttempt::kBehind))
    return fail(ErrorCode::kInvalid, "the request's body is malformed");
  RETURN_IF_ERROR(validate_owner(view_of((*body)->owner())));
  if (view_of((*body)->about()).size() > kOwnerBytesMax)
    return fail(ErrorCode::kInvalid, "the description of a lock's owner has at most 256 bytes");
  if (command.level >= kLockLimitLevel && (*body)->limit() > kHoldersMax)
    return fail(ErrorCode::kInvalid, "a lock's limit is 1 to 1000 holders");
  return validate_lock_ttl((*body)->ttl_ms());
}

Result<Reply> apply_lock(const CommandView& command, Change& change) {
  const auto body = Body<locks::Acquire>::read(command.body);
  const locks::Acquire& wanted = **body;
  const auto attempt = LockAttempt(wanted.attempt());
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  ASSIGN_OR_RETURN(std::vector<Holder> holders, holders_of(*found, change));
  const bool knows_limits = change.level() >= kLockLimitLevel;
  const uint32_t limit = knows_limits ? wanted.limit() : 0;
  const bool shares = wanted.shared() || limit != 0;
  const bool joins = shares && !holders.empty() && holders.front().shared;
  if (joins && holders.front().limit != limit)  // X5
    return Reply{.outcome = Outcome::kUnfit,
                 .revision = found->revision,
                 .body = other_limit_text(holders.front().limit, limit)};
  if (const auto own = find_owner(holders, view_of(wanted.owner())); own != holders.end()) {
    if (!own->shared || shares) {
      own->deadline = std::max(own->deadline, log_deadline_of(wanted.ttl_ms(), change));
      Reply reply = granted(*own, holders.size(), change);
      write(change, change.position(), *found, found->revision, holders);
      return reply;
    }
    return Reply{.outcome = Outcome::kUnfit,
                 .revision = found->revision,
                 .body = "this owner shares the lock: unlock it first"};
  }
  const bool fits = holders.empty() || (joins && (limit == 0 || holders.size() < limit));
  const bool overtakes = knows_limits && wanted.behind() &&
                         find_owner(holders, view_of(wanted.behind())) == holders.end();
  if (!fits || overtakes || attempt == LockAttempt::kBehind) {
    Reply reply{.outcome = attempt == LockAttempt::kOnly ? Outcome::kNotSet : Outcome::kWaits,
                .revision = found->revision,
                .version = found->version};
    if (attempt != LockAttempt::kOnly && fits && overtakes) reply.body = kPermitIsFree;
    if (attempt == LockAttempt::kOnly && knows_limits && !holders.empty())
      reply.body = names_of(holders);
    return reply;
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
                     .shared = shares,
                     .deadline = log_deadline_of(wanted.ttl_ms(), change),
                     .limit = limit});
  Reply reply = granted(holders.back(), holders.size(), change);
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
  Reply reply = granted(*own, holders.size(), change);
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
  const auto queue = Body<locks::Held>::read(query.body);  // from LockQueues
  answer.body = write_holders(holders, query.now, queue ? &**queue : nullptr);
  return answer;
}

}  // namespace kahuna::partition
