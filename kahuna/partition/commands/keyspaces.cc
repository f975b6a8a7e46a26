#include "kahuna/partition/state/keyspaces.h"

#include "kahuna/keyspace/machine.h"
#include "kahuna/keyspace/view.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/state/change.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// A removed record is purged so much later, unless a backup still reads it.
constexpr uint64_t kKeyspaceTombstoneMs = 15 * 60 * 1000;
constexpr std::string_view kBehindRoot("\0\2", 2);

// The root lies at a key's position, which ends with 00 01. Another record has 00 02, its name and 01 there.
template <class Interface>
class PlacedRecords : public Interface {
 public:
  void report_damage() override {
    note(fail(ErrorCode::kDamaged, "a record of a keyspace is malformed or missing"));
  }
  const Result<>& outcome() const { return outcome_; }
  std::string_view name_at(std::string_view position) const {
    return position.substr(root_.size(), position.size() - root_.size() - 1);
  }

 protected:
  explicit PlacedRecords(std::string root) : root_(std::move(root)) {}
  std::string bound(std::string_view name) const {
    std::string position;
    position.reserve(root_.size() + name.size() + 1);
    position.append(root_, 0, root_.size() - kBehindRoot.size()).append(kBehindRoot).append(name);
    return position;
  }
  std::string position(std::string_view name) const {
    return name.empty() ? root_ : bound(name) + '\1';
  }
  void note(Result<> result) {
    if (outcome_) outcome_ = std::move(result);
  }

 private:
  const std::string root_;
  Result<> outcome_;
};

class AppliedRecords final : public PlacedRecords<keyspace::Records> {
 public:
  AppliedRecords(StateMachine& state, std::string_view key, LogTime now)
      : PlacedRecords(position_of(key)), state_(state), now_(std::max(now, state.log_time())) {}
  LogTime now() const override { return now_; }
  std::optional<keyspace::Stored> get(std::string_view name) override {
    auto found = state_.record_at(position(name));
    if (!found) note(fail(std::move(found.error())));
    if (!outcome() || !*found) return std::nullopt;
    return keyspace::Stored{std::move((*found)->value), (*found)->fields.deadline};
  }
  void visit(std::string_view from, std::string_view to, const Visitor& visitor) override {
    note(state_.visit({bound(from), bound(to)}, [&](std::string_view at, const Record& record) {
      return visitor(name_at(at), record.value);
    }));
  }

 private:
  StateMachine& state_;
  const LogTime now_;
};

class ChangingRecords final : public PlacedRecords<keyspace::MutableRecords> {
 public:
  ChangingRecords(Change& change, std::string root)
      : PlacedRecords(std::move(root)), change_(change) {}
  LogTime now() const override { return change_.log_time(); }
  std::optional<keyspace::Stored> get(std::string_view name) override {
    const Head* found = newest(position(name));
    if (!found || !found->alive) return std::nullopt;
    return keyspace::Stored{std::string(found->value), found->fields.deadline};
  }
  void visit(std::string_view from, std::string_view to, const Visitor& visitor) override {
    note(change_.visit({bound(from), bound(to)}, [&](std::string_view at, const Head& head) {
      return visitor(name_at(at), head.value);
    }));
  }
  void put(std::string_view name, std::string_view bytes, LogTime deadline) override {
    const std::string at = position(name);
    if (const Head* found = newest(at))
      change_.put_copy(at, *found, bytes, {.deadline = deadline, .type = kKeyspaceType});
  }
  void remove(std::string_view name) override {
    const std::string at = position(name);
    if (const Head* found = newest(at); found && found->alive)
      bury(at, found->revision, found->fields);
  }
  void add_once(std::string_view name, std::string_view bytes) override {
    if (outcome())
      change_.put_at(position(name), {.revision = Revision(0)}, Revision(0), bytes,
                     {.type = kKeyspaceType});
  }
  void remove_once(std::string_view name) override {
    if (outcome()) bury(position(name), Revision(0), {});
  }
  size_t step_changes() const override {
    return change_.level() >= kSteppedRevisionsLevel ? change_.limits().keyspace_step
                                                     : MutableRecords::step_changes();
  }

 private:
  // Null after an error.
  const Head* newest(std::string_view at) {
    auto found = change_.newest(at);
    if (!found) note(fail(std::move(found.error())));
    return outcome() ? *found : nullptr;
  }
  void bury(std::string_view at, Revision revision, Fields former) {
    change_.change_fields(at, {.revision = revision, .fields = former},
                          {LogTime(change_.key_time().value() + kKeyspaceTombstoneMs)});
  }

  Change& change_;
};

keyspace::Refusal refusal_of(const std::optional<keyspace::Request>& request, CommandKind kind,
                             SemanticLevel level = kCurrentSemanticLevel) {
  if (!request || CommandKind(keyspace::kind_of(*request)) != kind)
    return keyspace::Refusal::kMalformed;
  return keyspace::check(*request, level);
}

}  // namespace

Error keyspace_is_busy() {
  return {ErrorCode::kOverloaded,
          "the keyspace still writes a large deletion or transaction; try again in a moment"};
}

Result<> validate_keyspace(const CommandView& command) {
  const std::string_view name = command.key.substr(keyspace::kNamePrefix.size());
  if (name.size() <= keyspace::kNameBytesMax && !name.contains('/') && !name.contains('\0'))
    return {};
  return fail(ErrorCode::kInvalid, "the name of a keyspace has at most 64 bytes, and no '/'");
}

Result<Reply> apply_keyspace(const CommandView& command, Change& change) {
  auto request = keyspace::decode_request(command.body);
  keyspace::Reply reply{refusal_of(request, command.kind, change.level())};
  if (request && request->what == keyspace::Request::What::kLoad && change.level() < kLoadLevel)
    reply.refusal = keyspace::Refusal::kMalformed;
  if (reply.refusal != keyspace::Refusal::kNone) return Reply{.body = keyspace::encode(reply)};
  // The old cluster may have had a keyspace of this name that the backup lacks.
  if (request->what == keyspace::Request::What::kCreate && change.is_restored())
    request->revision = std::max(request->revision, revision_floor_at(change.version()));
  ChangingRecords records(change, change.position());
  if (keyspace::must_wait(records, *request)) {
    SOMETIMES(keyspace_write_waits_for_a_revision);
    return Reply{.outcome = Outcome::kBusy};
  }
  const OperationId& id = command.operation;
  const bool is_once = request->what != keyspace::Request::What::kRenew;
  const auto executed = is_once ? change.executed(id) : std::nullopt;
  if (executed) {
    // Another size: the client has used the id for another kind of command.
    if (executed->body.size() != sizeof(keyspace::Receipt))
      return Reply{.outcome = Outcome::kRefused};
    reply = keyspace::repeat(records, *request,
                             keyspace::stored_as<keyspace::Receipt>(executed->body, records));
  } else {
    if (is_once && change.is_too_old(id)) return Reply{.outcome = Outcome::kTooOld};
    keyspace::Receipt receipt;
    const uint64_t nonce = hash64(as_bytes(command.key), id.client + change.stamp().value());
    reply = keyspace::execute(records, *request, {change.term(), change.level(), nonce}, receipt);
    if (is_once) change.remember({.body = std::string(keyspace::stored_bytes(receipt))});
  }
  RETURN_IF_ERROR(Result<>(records.outcome()));
  return Reply{.version = change.version(),
               .replayed = executed.has_value(),
               .body = keyspace::encode(reply)};
}

void prefetch_keyspace(const CommandView& command, StateMachine& state) {
  const auto request = keyspace::decode_request(command.body);
  if (refusal_of(request, command.kind) != keyspace::Refusal::kNone) return;
  AppliedRecords records(state, command.key, {});
  keyspace::prefetch(records, *request);
}

Result<Answer> read_keyspace(StateMachine& state, const Query& query) {
  if (query.at != kLatest)
    return fail(ErrorCode::kInvalid, "a keyspace is read by revision, not by time");
  const auto request = keyspace::decode_request(query.body);
  keyspace::Reply reply{refusal_of(request, query.kind)};
  AppliedRecords records(state, query.key, query.now);
  const std::optional<keyspace::Reply> found =
      reply.refusal == keyspace::Refusal::kNone ? keyspace::read(records, *request) : reply;
  RETURN_IF_ERROR(Result<>(records.outcome()));
  if (!found) return fail(keyspace_is_busy());
  return Answer{.body = keyspace::encode(*found)};
}

Result<> expire_in_keyspace(Change& change, std::string_view position, size_t& work) {
  const size_t end = position.find(kBehindRoot, space_start(position).size());
  ChangingRecords records(change, std::string(position.substr(0, end + 1)) + '\1');
  keyspace::on_deadline(records, records.name_at(position), change.term(), change.level(), work);
  return records.outcome();
}

bool is_keyspace_root(std::string_view position) {
  return position.find(kBehindRoot, space_start(position).size()) == std::string_view::npos;
}

std::string behind_keyspace(std::string_view position) {
  const size_t end = position.find(kBehindRoot, space_start(position).size());
  return std::string(position.substr(0, end + 1)) + '\3';
}

Result<std::string> restored_keyspace_root(std::string_view root, Timestamp at, Timestamp now) {
  // A keyspace that was created at a high revision lies above the floor.
  const int64_t distance = std::max<int64_t>(revision_floor_at(now) - revision_floor_at(at), 2);
  auto restored = keyspace::restored_root(root, revision_floor_at(now), distance);
  if (!restored) return fail(ErrorCode::kDamaged, "the root of a keyspace is malformed");
  return *std::move(restored);
}

bool is_keyspace_below(StateMachine& state, std::string_view key, int64_t revision) {
  AppliedRecords records(state, key, {});
  const keyspace::View view(records);
  return view.exists() && view.root().status.revision < revision;
}

}  // namespace kahuna::partition
