#include "kahuna/node/clock/horizon.h"

#include <algorithm>

#include "kahuna/access/users.h"
#include "kahuna/node/api/hold_owner.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/partition/state/command.h"
#include "kahuna/text/writer.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::node {
namespace {

// The horizon moves in steps of at least the retention divided by this.
constexpr uint64_t kSteps = 8;
constexpr uint64_t kHoldMsMax = uint64_t{7} * 24 * 60 * 60 * 1000;

// The horizon after the entries that meta has yet to apply.
Timestamp coming_horizon(const Meta& meta, Timestamp horizon) {
  meta.visit_unapplied([&](const raft::Entry& entry) {
    if (entry.kind != raft::EntryKind::kCommand) return;
    const auto command = partition::read_command(entry.payload.view(), entry.level);
    if (command && command->key == kHorizonKey)
      horizon = std::max(horizon, read_timestamp(command->value));
  });
  return horizon;
}

}  // namespace

Timestamp Horizon::recorded() const {
  const auto record = meta_.read(kHorizonKey);
  const Timestamp found = record && *record ? read_timestamp((*record)->value) : Timestamp();
  return std::max(found, kTimelineBegins);
}

void Horizon::open(engine::Engine& engine) {
  engine_ = &engine;
  check_later();
  engine.keep({.revisions = revisions_});
  if (!meta_.state()) return;  // it is being replaced: no snapshots until then
  engine.keep({.horizon = recorded(), .revisions = revisions_});
  hooks_.set_horizon(recorded());
}

void Horizon::check_later() {
  const Duration step =
      std::clamp(retention_ / int64_t{kSteps}, Duration::seconds(1), Duration::seconds(10));
  timer_.start_after(step, [this, step] {
    if (engine_->awaits_horizon()) {
      SOMETIMES(garbage_awaits_the_horizon);
      update();
      if (next_) hooks_.flush_meta();
      hooks_.request_timestamp(clock_.now() + step);
    }
    check_later();
  });
}

void Horizon::update() {
  partition::StateMachine* state = meta_.state();
  if (!state || !engine_) return;
  // A later horizon waits until this one is flushed, or they would postpone each other for ever.
  if (const Timestamp latest = recorded(); !next_ && latest > engine_->kept().horizon) {
    next_ = latest;
    next_since_ = state->applied().index;
  }
  if (!next_ || hooks_.meta_flushed() < next_since_) return;
  SOMETIMES(horizon_moves);
  hooks_.set_horizon(next_);
  engine_->keep({.horizon = next_, .revisions = revisions_});
  next_ = {};
}

std::optional<Timestamp> Horizon::lowest_held() const {
  // A horizon that is being written counts already.
  bool known = true;
  meta_.visit_unapplied([&](const raft::Entry& entry) {
    if (entry.kind != raft::EntryKind::kCommand) return;
    const auto command = partition::read_command(entry.payload.view(), entry.level);
    known = known && !(command && command->key.starts_with(kHoldPrefix));
  });
  if (!known || !meta_.state()) return std::nullopt;
  auto holds = meta_.state()->reserved(kHoldPrefix);
  if (!holds) return std::nullopt;
  Timestamp lowest = kLatest;
  for (const partition::ScanItem& hold : *holds)
    lowest = std::min(lowest, HoldRecord::decode(hold.record.value).at);
  return lowest;
}

Timestamp Horizon::held_from() {
  if (!meta_.state()) return {};
  if (const Index applied = meta_.state()->applied().index; applied != held_from_as_of_) {
    const std::optional<Timestamp> lowest = lowest_held();
    held_from_ = lowest ? std::max(*lowest, recorded()) : recorded();
    if (lowest) held_from_as_of_ = applied;
  }
  return held_from_;
}

void Horizon::move(Timestamp now) {
  update();
  if (moving_ || !meta_.leads()) return;
  const auto retention = static_cast<uint64_t>(retention_.nanos() / 1'000'000);
  const uint64_t millis = txn::millis_of(now);
  const uint64_t before = txn::millis_of(recorded());
  if (millis < retention || millis - retention < before + retention / kSteps + 1) return;
  const auto held = lowest_held();
  if (!held) return;
  const Timestamp next = std::min(txn::timestamp_of(millis - retention), *held);
  if (next <= recorded()) return;
  const auto record = meta_.read(kHorizonKey);
  if (!record) return;
  partition::Command command;
  command.key = kHorizonKey;
  command.value = std::to_string(next.value());
  command.conditions.if_revision = *record ? (*record)->revision : Revision();
  command.operation = ids_.next(meta_.watermark());
  moving_ = meta_.propose(std::move(command), [this](const auto&) { moving_ = false; }).has_value();
}

Result<std::string> Horizon::holds_json() const {
  if (!meta_.state()) return fail(ErrorCode::kUnavailable, "meta cannot be read now");
  ASSIGN_OR_RETURN(const auto holds, meta_.state()->reserved(kHoldPrefix));
  const LogTime now = meta_.state()->log_time();
  std::vector<std::string> rows;
  for (const partition::ScanItem& hold : holds) {
    text::Object out;
    out.text_or_bytes("name", std::string_view(hold.key).substr(kHoldPrefix.size()));
    const HoldRecord record = HoldRecord::decode(hold.record.value);
    out.text("version", std::to_string(record.at.value())).text("user", record.owner);
    out.number("left_ms", std::max(hold.record.fields.deadline, now).value() - now.value());
    rows.push_back(out.take());
  }
  return text::Object().list("holds", std::move(rows)).take();
}

Result<partition::Command> Horizon::hold_command(const Request& request) const {
  const auto body = Body<keys::Hold>::read(request.command.body);
  const std::string& id = request.argument();
  if (!body || id.empty() || id.size() > 128)
    return fail(ErrorCode::kInvalid, "the name of a hold has 1 to 128 bytes");
  partition::Command command;
  command.key = std::string(kHoldPrefix) + id;
  const HoldSender sender = HoldSender::decode(request.command.value);
  ASSIGN_OR_RETURN(const auto stored, meta_.read(command.key));
  const std::string owner = stored ? HoldRecord::decode(stored->value).owner : sender.user;
  if (!owner.empty() && owner != sender.user && !sender.is_admin)
    return fail(ErrorCode::kDenied, "the hold " + access::shown(id) + " belongs to user " +
                                        access::shown(owner) +
                                        "; only that user or an admin can change it");
  if ((*body)->ttl_ms() == 0) {
    command.kind = partition::CommandKind::kDelete;
    return command;
  }
  if ((*body)->ttl_ms() > kHoldMsMax)
    return fail(ErrorCode::kInvalid, "a snapshot is held for 7 days at most; renew it in time");
  // The first reads might still succeed, since the nodes apply a new horizon after a flush.
  if ((*body)->needs_all() && Timestamp((*body)->at()) < coming_horizon(meta_, recorded()))
    return fail(ErrorCode::kInvalid, Reason::kVersionsNotKept,
                "versions of that time are not kept any more, so no hold can keep them; hold a "
                "later time");
  command.kind = partition::kPut;
  command.value = HoldRecord{Timestamp((*body)->at()), owner}.encode();
  command.body =
      make_body([&](auto& builder) { return keys::CreatePut(builder, (*body)->ttl_ms()); });
  // Renewing an ended hold would promise versions that may be gone.
  command.conditions.if_exists = (*body)->renews();
  return command;
}

}  // namespace kahuna::node
