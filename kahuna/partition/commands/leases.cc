// Leases (partition/format/lease.h).
#include <algorithm>
#include <tuple>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/state/change.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

constexpr uint64_t kTtlMsMin = 1'000;

// The value of a lease's record.
struct Lease {
  uint64_t ttl_ms = 0;
  uint64_t keys = 0;        // attached
  uint64_t next_place = 1;  // places are never used twice
};
static_assert(sizeof(Lease) == 24);

template <class T>
std::string_view bytes_of(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}
template <class T>
T read(std::string_view bytes) {
  T value{};
  if (bytes.size() == sizeof value) bytes.copy(reinterpret_cast<char*>(&value), sizeof value);
  return value;
}

// The value of an attachment. It ends after `place` unless a place is retired (LSE4).
struct Places {
  uint64_t place = 0;    // for new writes; 0: the next attachment draws one
  uint64_t retired = 0;  // writes with it may still arrive
};
Places places_in(std::string_view value) {
  return value.size() == sizeof(Places) ? read<Places>(value) : Places{read<uint64_t>(value)};
}
void put_places(Change& change, std::string_view position, const Head& found, Places places) {
  change.put_copy(position, found, places.retired != 0 ? bytes_of(places) : bytes_of(places.place),
                  {.type = kLeaseType});
}

bool is_ended(const Head& lease) {
  return lease.fields.deadline == kLeaseEnded;
}
Fields fields_of(LogTime deadline) {
  return {.deadline = deadline, .type = kLeaseType};
}

Reply no_lease() {
  return {.outcome = Outcome::kNotFound};
}
Reply unfit(std::string_view why) {
  return {.outcome = Outcome::kUnfit, .body = std::string(why)};
}
Reply granted(uint64_t ttl_ms, const Change& change) {
  return {.outcome = Outcome::kDone,
          .version = change.version(),
          .body = make_body([&](auto& builder) { return leases::CreateGranted(builder, ttl_ms); })};
}

// The command's lease; null: there is none.
Result<const Head*> live_lease(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(lease_position(command.key)));
  return found->alive && !is_ended(*found) ? found : nullptr;
}

template <class Table>
Result<> validate_body(const CommandView& command) {
  if (!lease_id(command.key))
    return fail(ErrorCode::kInvalid, "a lease is named by 16 hexadecimal digits, not all 0");
  if (!Body<Table>::read(command.body))
    return fail(ErrorCode::kInvalid, "the request's body is malformed");
  return {};
}

}  // namespace

bool is_attachment_void(Change& change, uint64_t lease, uint64_t place, Watermark attached) {
  const bool is_closed =
      change.level() >= kDetachLevel && change.was_executed(lease, place | kClosedPlace);
  const bool ended = is_closed || change.was_executed(lease, place) || attached < change.floor();
  return ended;
}

// Ends a lease whose time to live has run out.
void end_lease(Change& change, std::string_view position, const Head& found) {
  SOMETIMES(lease_ends);
  change.change_fields(position, found, fields_of(kLeaseEnded));
}

Result<> validate_grant(const CommandView& command) {
  RETURN_IF_ERROR(validate_body<leases::Grant>(command));
  const uint64_t ttl_ms = (*Body<leases::Grant>::read(command.body))->ttl_ms();
  if (ttl_ms == 0 || (ttl_ms >= kTtlMsMin && ttl_ms <= kTtlMsMax)) return {};
  return fail(ErrorCode::kInvalid, "a lease is for 1 second to 100 years");
}

Result<Reply> apply_grant(const CommandView& command, Change& change) {
  const std::string position = lease_position(command.key);
  ASSIGN_OR_RETURN(const Head* found, change.newest(position));
  if (found->revision.value() >= 0) return unfit("there is, or was, a lease of this name");
  const uint64_t ttl_ms = (*Body<leases::Grant>::read(command.body))->ttl_ms();
  if (ttl_ms == 0) return unfit("a lease is granted for some time");
  change.put_copy(position, *found, bytes_of(Lease{.ttl_ms = ttl_ms}),
                  fields_of(log_deadline_of(ttl_ms, change)));
  return granted(ttl_ms, change);
}

Result<Reply> apply_renew(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, live_lease(command, change));
  if (!found) return no_lease();
  Lease lease = read<Lease>(found->value);
  if (const uint64_t ttl_ms = (*Body<leases::Grant>::read(command.body))->ttl_ms(); ttl_ms > 0)
    lease.ttl_ms = ttl_ms;
  const LogTime deadline = log_deadline_of(lease.ttl_ms, change);
  change.put_copy(lease_position(command.key), *found, bytes_of(lease), fields_of(deadline));
  return granted(lease.ttl_ms, change);
}

Result<Reply> apply_revoke(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, live_lease(command, change));
  if (!found) return no_lease();
  end_lease(change, lease_position(command.key), *found);
  return Reply{.outcome = Outcome::kDone, .version = change.version()};
}

Result<> validate_attach(const CommandView& command) {
  RETURN_IF_ERROR(validate_body<leases::Attach>(command));
  return validate_key(view_of((*Body<leases::Attach>::read(command.body))->key()));
}

void prefetch_lease(const CommandView& command, StateMachine& state) {
  state.prefetch(lease_position(command.key));
  if (command.kind != kind_of(RequestKind::LeaseAttach)) return;
  const auto body = Body<leases::Attach>::read(command.body);
  state.prefetch(attachment_position(command.key, view_of((*body)->key())));
}

// LSE1.
Result<Reply> apply_attach(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, live_lease(command, change));
  if (!found) return no_lease();
  Lease lease = read<Lease>(found->value);
  const Fields fields = found->fields;
  const auto body = Body<leases::Attach>::read(command.body);
  const std::string position = attachment_position(command.key, view_of((*body)->key()));
  const Head lease_head = *found;
  ASSIGN_OR_RETURN(const Head* before, change.newest(position));
  Places places = before->alive ? places_in(before->value) : Places();
  const bool is_swept = change.level() >= kDetachLevel, is_new = places.place == 0;
  if (!before->alive) {
    if (const uint64_t full = (*body)->waits_at(); is_swept && full > 0 && lease.keys >= full)
      return Reply{.outcome = Outcome::kWaits};
    if (lease.keys == kLeaseKeysMax)
      return unfit("a lease has 100,000 keys at most; grant another");
    ++lease.keys;
  }
  if (is_new) {
    places.place = lease.next_place++;
    put_places(change, position, *before, places);
    change.put_copy(lease_position(command.key), lease_head, bytes_of(lease), fields);
  }
  return Reply{.outcome = Outcome::kDone,
               .version = change.version(),
               .body = make_body([&](auto& builder) {
                 return leases::CreateAttached(builder, places.place, change.stamp().value(),
                                               is_swept && is_new ? lease.keys : 0);
               })};
}

Result<> validate_detach(const CommandView& command) {
  return validate_body<leases::Detach>(command);
}

// LSE4. Each step names its place, so a late or repeated one changes nothing.
Result<Reply> apply_detach(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, live_lease(command, change));
  if (!found) return no_lease();
  const Head lease_head = *found;
  Lease lease = read<Lease>(found->value);
  const auto body = Body<leases::Detach>::read(command.body);
  for (const leases::Key* key : all((*body)->keys())) {
    const std::string position = attachment_position(command.key, view_of(key->bytes()));
    ASSIGN_OR_RETURN(const Head* attached, change.newest(position));
    if (!attached->alive) continue;
    const auto [place, retired] = places_in(attached->value);
    if (!(*body)->is_closed()) {
      if (place == key->place() && retired == 0)
        put_places(change, position, *attached, {0, place});
    } else if (retired == key->place() && (place != 0 || key->belongs())) {
      SOMETIMES(key_returns_to_its_lease);
      put_places(change, position, *attached, {place != 0 ? place : lease.next_place++});
    } else if (retired == key->place()) {
      SOMETIMES(key_is_detached);
      change.remove(position, *attached, /*expired=*/true);
      --lease.keys;
    }
  }
  change.put_copy(lease_position(command.key), lease_head, bytes_of(lease), lease_head.fields);
  return Reply{.outcome = Outcome::kDone, .version = change.version()};
}

// LSE4. The record of this operation closes the place.
Result<Reply> apply_close(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  const uint64_t lease = (*Body<leases::Drop>::read(command.body))->lease();
  const bool belongs = found->alive && found->fields.lease == lease;
  return Reply{.outcome = belongs ? Outcome::kNotSet : Outcome::kDone, .version = change.version()};
}

LeaseTerms terms_of_lease(std::string_view value) {
  const auto lease = read<Lease>(value);
  return {lease.ttl_ms, lease.keys};
}

Result<Answer> read_lease(StateMachine& state, const Query& query) {
  const auto body = Body<leases::Show>::read(query.body);
  if (!body || !lease_id(query.key))
    return fail(ErrorCode::kInvalid, "the request's body is malformed");
  Answer answer;
  ASSIGN_OR_RETURN(const auto found, state.record_at(lease_position(query.key)));
  if (!found) return answer;
  std::vector<std::tuple<std::string, Places, Timestamp>> keys;
  std::string next;
  size_t bytes = 0;
  const size_t most =
      (*body)->attachments() && FAULT_POINT(lease_page_is_short) ? 1 : kShownKeysMax;
  RETURN_IF_ERROR(state.visit(attachments(query.key, view_of((*body)->from())),
                              [&](std::string_view position, const Record& record) {
                                std::string key = attached_key(query.key, position);
                                bytes += key.size();
                                if (keys.size() == most || bytes > kShownBytesMax) {
                                  next = std::move(key);
                                  return false;
                                }
                                keys.emplace_back(std::move(key), places_in(record.value),
                                                  record.version);
                                return true;
                              }));
  const LogTime deadline = found->fields.deadline;
  const bool ended = deadline == kLeaseEnded;
  answer.body = make_body([&](auto& builder) {
    const auto bytes = [&](std::string_view text) {
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    std::vector<flatbuffers::Offset<leases::Key>> all;
    for (const auto& [key, places, version] : keys) {
      const auto its = bytes(key);
      // A sweep closes the retired place first. The end of the lease must refuse writes with both.
      for (const uint64_t place : {places.retired, places.place}) {
        if (place == 0) continue;
        all.push_back(leases::CreateKey(builder, its, place, version.value()));
        if (!ended) break;
      }
    }
    const auto list = builder.CreateVector(all);
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> rest;
    if (!next.empty()) rest = bytes(next);
    return leases::CreateShown(builder, read<Lease>(found->value).ttl_ms,
                               ended ? 0 : time_left(deadline, query.now), ended, list, rest);
  });
  return answer;
}

// --- when it has ended ---

Result<> validate_drop(const CommandView& command) {
  if (Body<leases::Drop>::read(command.body)) return {};
  return fail(ErrorCode::kInvalid, "the request's body is malformed");
}

// LSE2. The operation's id is the lease's, with the key's place.
Result<Reply> apply_drop(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  const uint64_t lease = (*Body<leases::Drop>::read(command.body))->lease();
  const bool its = found->fields.lease == lease;
  if (!found->alive || !its) {
    SOMETIMES(key_left_its_lease);
    return Reply{.outcome = Outcome::kNotFound, .revision = found->revision};
  }
  const Revision revision = change.remove(change.position(), *found, /*expired=*/false);
  return Reply{.outcome = Outcome::kDone, .revision = revision, .version = change.version()};
}

Result<> validate_forget(const CommandView& command) {
  return validate_body<leases::Forget>(command);
}

Result<Reply> apply_forget(const CommandView& command, Change& change) {
  const std::string position = lease_position(command.key);
  ASSIGN_OR_RETURN(const Head* found, change.newest(position));
  if (!found->alive || !is_ended(*found)) return no_lease();
  Head lease_head = *found;
  Lease lease = read<Lease>(found->value);
  const auto body = Body<leases::Forget>::read(command.body);
  if ((*body)->keys())
    for (const leases::Key* key : *(*body)->keys()) {
      const std::string attachment = attachment_position(command.key, view_of(key->bytes()));
      ASSIGN_OR_RETURN(const Head* attached, change.newest(attachment));
      if (!attached->alive) continue;
      change.remove(attachment, *attached, /*expired=*/true);
      --lease.keys;
    }
  if (lease.keys == 0) {
    change.remove(position, lease_head, /*expired=*/true);
  } else {
    change.put_copy(position, lease_head, bytes_of(lease), fields_of(kLeaseEnded));
  }
  return Reply{.outcome = Outcome::kDone, .version = change.version()};
}

}  // namespace kahuna::partition
