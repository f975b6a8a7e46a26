// The Change of the command that is being applied. Its writes go to the cache of heads. For state_machine.cc only.
#pragma once

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/indexes/forgotten_names.h"
#include "kahuna/partition/indexes/read_times.h"
#include "kahuna/partition/indexes/scan.h"
#include "kahuna/partition/state/change.h"
#include "kahuna/partition/state/due_keys.h"
#include "kahuna/partition/state/pages.h"
#include "kahuna/partition/state/state.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {

class StateMachine::Applying final : public Change {
 public:
  Applying(State& state, const raft::Entry& entry, const CommandView& command, Watermark stamp)
      : Change(state.key_position, state.draw_version(command, stamp), stamp, state.log_time),
        state_(state),
        entry_(entry),
        command_(command) {}

  bool owns(std::string_view at) const override { return state_.descriptor.contains(at); }
  bool owns(const PositionRange& range) const override { return state_.descriptor.covers(range); }
  bool was_executed(uint64_t client, uint64_t sequence) const override {
    return state_.operations.find(client, sequence).has_value();
  }
  Watermark floor() const override { return state_.floor; }
  Result<const Head*> newest(std::string_view at) override { return state_.head(at); }
  Result<> visit(const PositionRange& range, const RecordVisitor& visitor) override {
    return visit_live_records(state_.engine, state_.heads, state_.gaps, range, visitor);
  }
  bool is_ephemeral() const override { return state_.limits.forgotten_names != nullptr; }
  LogTime key_time() const override { return state_.downtime.key_time(log_time()); }
  uint64_t import_epoch() const override { return state_.import_epoch; }
  void raise_import_epoch(uint64_t epoch) override {
    state_.import_epoch = std::max(state_.import_epoch, epoch);
  }
  Revision token_floor() const override { return state_.token_floor; }
  void raise_token_floor(Revision floor) override {
    state_.token_floor = std::max(state_.token_floor, floor);
    // The next ephemeral store must begin above the tokens that the present one gives from now on.
    state_.ephemeral_begins =
        std::max(state_.ephemeral_begins, static_cast<uint64_t>(floor.next().value()));
  }
  const std::string& range_end() const override { return state_.descriptor.end; }
  Term term() const override { return entry_.term; }
  SemanticLevel level() const override { return state_.level; }
  void keep_earlier_writes() override { ++ordinal_; }
  void note_events(std::string_view at, std::string_view events) override {
    if (level() >= kNotificationsLevel)
      state_.noted.push_back({key_of(at), std::string(events), version()});
  }
  Seen seen(std::string_view at, const Head& head) const override { return state_.seen(at, head); }
  Revision put(std::string_view at, const Head& found, std::string_view value,
               const Fields& fields) override {
    return write(at, found,
                 {.alive = true,
                  .revision = next_revision(at, found),
                  .fields = fields,
                  .holder = entry_.payload,
                  .value = value});
  }
  Revision put_copy(std::string_view at, const Head& found, std::string_view value,
                    const Fields& fields) override {
    Payload holder{value};
    std::string_view held = holder.text();
    return write(at, found,
                 {.alive = true,
                  .revision = next_revision(at, found),
                  .fields = fields,
                  .holder = std::move(holder),
                  .value = held});
  }
  void put_at(std::string_view at, const Head& found, Revision revision, std::string_view value,
              const Fields& fields) override {
    CHECK_GE(revision, found.revision);
    Payload holder{value};
    std::string_view held = holder.text();
    write(at, found,
          {.alive = true,
           .revision = revision,
           .fields = fields,
           .holder = std::move(holder),
           .value = held});
  }
  Revision next_revision(std::string_view at, const Head& found) const override {
    if (found.revision.value() >= 0) return found.revision.next();
    if (const ForgottenNames* names = state_.limits.forgotten_names; names && names->is_complete())
      return names->next_revision(at);
    return state_.limits.revisions_never_go_back || is_lock(at) ? state_.first_token : Revision(0);
  }
  bool is_restored() const override { return state_.first_token.value() >= kTokenFloorMin; }
  Result<Reply> split_or_merge(const CommandView& command) override {
    return state_.split_or_merge(command, entry_.index, version());
  }
  // It depends on the log alone whether one was lost; what was left is in memory, and may be gone here.
  Transactions& transactions() override { return state_.transactions; }
  std::optional<Reply> executed(const OperationId& id) const override {
    return state_.executed(id, position());
  }
  bool is_too_old(const OperationId& id) const override {
    return id.birth < state_.floor && !state_.transactions.is_pending(name_of(id));
  }
  void remember(Reply reply) override {
    remembered_.emplace_back(command_.operation, std::move(reply));
  }
  void remember(const OperationId& id, Reply reply) override {
    remembered_.emplace_back(id, std::move(reply));
  }
  const std::vector<std::pair<OperationId, Reply>>& remembered() const { return remembered_; }
  void write_at(Timestamp version) override {
    set_version(version);
    state_.version = std::max(state_.version, version);
  }
  Result<bool> is_unchanged(const PositionRange& range, Timestamp at, size_t& rows) override {
    std::string next;
    return state_.is_unchanged(range, at, kLatest, rows, next, counts_tombstones());
  }
  Result<uint64_t> sum_of(const PositionRange& range, size_t& rows, bool has_identities) override {
    return state_.sum_of(range, rows, kLatest, {.has_identities = has_identities},
                         counts_tombstones());
  }
  Timestamp purged() const override { return state_.purged; }
  void free_old_replies() override {
    constexpr size_t kFreedAtOnce = 16'384;
    state_.free_replies(kFreedAtOnce, kOldRepliesKept);
  }
  const Limits& limits() const override { return state_.limits; }
  void reschedule_expiry(std::string_view at, const Head& found) override {
    if (!found.fields.deadline) return;
    state_.add_change(at, found, found).before = {};
  }
  void begin_ephemeral(EphemeralBegin how) override {
    const bool goes_on = how == EphemeralBegin::kGoesOn ||
                         (how == EphemeralBegin::kTakesOver && state_.ephemeral_left);
    if (!goes_on)
      state_.ephemeral_begins = count_after_ephemeral_loss(state_.ephemeral_begins, version());
    state_.ephemeral_taken = std::exchange(state_.ephemeral_parts, {});
    if (how != EphemeralBegin::kTakesOver || !goes_on) state_.ephemeral_taken.clear();
    state_.ephemeral_left = false;
    state_.ephemeral_begin = {entry_.index, entry_.term};
  }
  void take_ephemeral(uint64_t number, bool is_last, std::string_view bytes) override {
    if (number == 0) state_.ephemeral_parts.clear();
    if (number == state_.ephemeral_parts.size()) state_.ephemeral_parts.emplace_back(bytes);
    state_.ephemeral_whole = is_last && number + 1 == state_.ephemeral_parts.size();
    state_.ephemeral_left = is_last;
  }
  void change_fields(std::string_view at, const Head& found, const Fields& fields) override {
    Head head = found;
    head.fields = fields;
    write(at, found, std::move(head));
  }
  Revision remove(std::string_view at, const Head& found, bool expired) override {
    Head head{.revision = expired ? found.revision : found.revision.next()};
    if (expired && has_time_to_live(found.fields)) head.fields.type = type_of_expired();
    // No client sees the revisions of a page, so only snapshots need its tombstone.
    constexpr uint64_t kPageForgottenMs = uint64_t{15} * 60 * 1000;
    uint64_t kept_ms = state_.limits.forget_after_ms;
    if (owner_bytes_of_page(at) > 0) kept_ms = std::min(kept_ms, kPageForgottenMs);
    if (state_.level > kFirstSemanticLevel)
      head.fields.deadline = LogTime(key_time().value() + kept_ms);
    return write(at, found, std::move(head));
  }
  void evict(std::string_view at, const Head& found) override {
    // The tombstones of a whole day could take far more room than the cache.
    constexpr uint64_t kEvictedForgottenMs = uint64_t{15} * 60 * 1000;
    const uint64_t kept_ms = std::min(state_.limits.forget_after_ms, kEvictedForgottenMs);
    write(
        at, found,
        {.revision = found.revision,
         .fields = {.deadline = LogTime(key_time().value() + kept_ms), .type = type_of_expired()}});
  }
  void note_read(std::string_view at) override { state_.prefix_sizes.on_read(at, version()); }
  void note_read_of_leader(KeyRead read) override {
    if (state_.limits.read_times) state_.limits.read_times->note(read);
  }
  void forget(std::string_view at, const Head& found, Timestamp horizon) override {
    state_.horizon = std::max(state_.horizon, horizon);
    state_.purged = std::max(state_.purged, found.version);
    if (is_lock(at) || state_.limits.revisions_never_go_back)
      state_.first_token = std::max(state_.first_token, found.revision.next());
    if (ForgottenNames* names = state_.limits.forgotten_names)
      names->add(at, found.revision.next());
    write(at, found, {});
  }
  // Follows the command's own writes.
  bool drops_trees() const { return !dropped_.empty(); }
  Result<> drop_trees() {
    for (const auto& [at, tree] : std::exchange(dropped_, {})) {
      ASSIGN_OR_RETURN(const Head* now, newest(at));
      if (tree_of(now->value) != tree) RETURN_IF_ERROR(drop_tree(*this, at, tree));
    }
    return {};
  }

 private:
  // An ephemeral store keeps the level of its start, and has no other replica.
  bool counts_tombstones() const {
    return state_.level < kLiveRowsLevel && !state_.limits.forgotten_names;
  }
  uint8_t type_of_expired() const {
    return state_.level >= kExpiryMarkLevel || is_ephemeral() ? kExpiredType : 0;
  }
  void note_garbage(std::string_view at, const Head& replaced) const {
    const auto rules = state_.limits.retention->get_if_any();
    if (const RetentionRule* rule =
            rules ? rules->find(at, replaced.fields, replaced.value) : nullptr)
      rules->add_garbage(*rule, replaced.value.size());
  }
  // `found` is where `head` goes.
  Revision write(std::string_view at, const Head& found, Head&& head) {
    const Revision revision = head.revision;
    if (revision.value() >= 0) head.version = version();  // else it is as if never written
    head.index = entry_.index;
    head.ordinal = ordinal_;
    // Records of the first release do not say when their key was created.
    const bool goes_on = found.alive && state_.level > kFirstSemanticLevel;
    if (head.alive) head.created = goes_on ? found.created : Origin{head.version, revision};
    if (head.alive && !found.alive) state_.gaps.cut(at);
    if (found.value.starts_with(kTreeBegin[0]) && state_.level >= kDatabasesLevel)
      if (const auto tree = tree_of(found.value); tree && tree != tree_of(head.value))
        dropped_.emplace_back(at, *tree);
    state_.derived.on_write(at, found, head, log_time());
    state_.prefix_sizes.on_write(at, found, head, log_time());
    if (found.alive && state_.limits.retention) note_garbage(at, found);
    if (found.alive && !head.alive) {
      const auto writes = uint64_t(found.revision.value() - found.created.revision.value()) + 1;
      const uint64_t rows = std::min<uint64_t>(writes, state_.limits.revisions);
      state_.garbage.add({rows * (at.size() + found.value.size()), head.version});
    }
    Changed& change = state_.add_change(at, found, head);
    if (at.data() == position().data() && head.holder.data() == entry_.payload.data())
      change.key = command_.key;
    state_.heads.write(at, std::move(head));
    return revision;
  }

  State& state_;
  const raft::Entry& entry_;
  uint32_t ordinal_ = 0;
  const CommandView& command_;
  std::vector<std::pair<OperationId, Reply>> remembered_;
  std::vector<std::pair<std::string, uint64_t>> dropped_;  // positions of keys, and their trees
};

}  // namespace kahuna::partition
