// Leases (partition/lease.h).
#include <algorithm>

#include "kahuna/partition/change.h"
#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/lease.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

constexpr uint64_t kTtlMsMin = 1'000;
constexpr size_t kKeysShown = 1'000, kShownBytes = 256 * 1024;  // whichever comes first

// The value of a lease's record. That of an attachment is the key's place.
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
  return found->alive && (!is_ended(*found) || MUTANT(ended_lease_counts_as_living)) ? found
                                                                                     : nullptr;
}

template <class Table>
Result<> validate_body(const CommandView& command) {
  if (!lease_id(command.key))
    return fail(ErrorCode::kInvalid, "a lease is named by 16 hexadecimal digits, not all 0");
  if (!Body<Table>::read(command.body))
    return fail(ErrorCode::kInvalid, "the request's body is not understood");
  return {};
}

}  // namespace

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
                  fields_of(deadline_of(ttl_ms, change)));
  return granted(ttl_ms, change);
}

Result<Reply> apply_renew(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, live_lease(command, change));
  if (!found) return no_lease();
  Lease lease = read<Lease>(found->value);
  if (const uint64_t ttl_ms = (*Body<leases::Grant>::read(command.body))->ttl_ms(); ttl_ms > 0)
    lease.ttl_ms = ttl_ms;
  const LogTime deadline =
      MUTANT(lease_not_renewed) ? found->fields.deadline : deadline_of(lease.ttl_ms, change);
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

// J1.
Result<Reply> apply_attach(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, live_lease(command, change));
  if (!found) return no_lease();
  Lease lease = read<Lease>(found->value);
  const Fields fields = MUTANT(attach_renews_the_lease)
                            ? fields_of(deadline_of(lease.ttl_ms, change))
                            : found->fields;
  const auto body = Body<leases::Attach>::read(command.body);
  const std::string position = attachment_position(command.key, view_of((*body)->key()));
  const Head lease_head = *found;
  ASSIGN_OR_RETURN(const Head* before, change.newest(position));
  uint64_t place = before->alive ? read<uint64_t>(before->value) : 0;
  if (place == 0) {
    if (lease.keys == kLeaseKeysMax)
      return unfit("a lease has 100,000 keys at most; grant another");
    place = lease.next_place++;
    ++lease.keys;
    change.put_copy(position, *before, bytes_of(place), {.type = kLeaseType});
    change.put_copy(lease_position(command.key), lease_head, bytes_of(lease), fields);
  }
  return Reply{.outcome = Outcome::kDone,
               .version = change.version(),
               .body = make_body([&](auto& builder) {
                 return leases::CreateAttached(builder, place, change.stamp().value());
               })};
}

LeaseTerms terms_of_lease(std::string_view value) {
  const auto lease = read<Lease>(value);
  return {lease.ttl_ms, lease.keys};
}

Result<Answer> read_lease(StateMachine& state, const Query& query) {
  const auto body = Body<leases::Show>::read(query.body);
  if (!body || !lease_id(query.key))
    return fail(ErrorCode::kInvalid, "the request's body is not understood");
  Answer answer;
  ASSIGN_OR_RETURN(const auto found, state.record_at(lease_position(query.key)));
  if (!found) return answer;
  std::vector<std::pair<std::string, uint64_t>> keys;
  std::string next;
  size_t bytes = 0;
  RETURN_IF_ERROR(state.visit(attachments(query.key, view_of((*body)->from())),
                              [&](std::string_view position, const Record& record) {
                                std::string key = attached_key(query.key, position);
                                bytes += key.size();
                                if (keys.size() == kKeysShown || bytes > kShownBytes) {
                                  next = std::move(key);
                                  return false;
                                }
                                keys.emplace_back(std::move(key), read<uint64_t>(record.value));
                                return true;
                              }));
  const LogTime deadline = found->fields.deadline;
  answer.body = make_body([&](auto& builder) {
    const auto bytes = [&](std::string_view text) {
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    std::vector<flatbuffers::Offset<leases::Key>> all;
    for (const auto& [key, place] : keys) {
      const auto its = bytes(key);
      all.push_back(leases::CreateKey(builder, its, place));
    }
    const auto list = builder.CreateVector(all);
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> rest;
    if (!next.empty()) rest = bytes(next);
    const bool ended = deadline == kLeaseEnded;
    return leases::CreateShown(builder, read<Lease>(found->value).ttl_ms,
                               ended ? 0 : time_left(deadline, query.now), ended, list, rest);
  });
  return answer;
}

// --- when it has ended ---

Result<> validate_drop(const CommandView& command) {
  if (Body<leases::Drop>::read(command.body)) return {};
  return fail(ErrorCode::kInvalid, "the request's body is not understood");
}

// J2. The operation's id is the lease's, with the key's place.
Result<Reply> apply_drop(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  const uint64_t lease = (*Body<leases::Drop>::read(command.body))->lease();
  const bool its = found->fields.lease == lease || MUTANT(lease_takes_keys_of_others);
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
