// Splits and merges (partition/state/split_merge.h). They change the state machine itself: state_split_merge.cc.
#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/format/split_merge_tables.h"
#include "kahuna/partition/state/change.h"
#include "kahuna/partition/state/split_merge.h"

namespace kahuna::partition {
namespace {

bool is_sound_content(const split_merge::Content& content, const Descriptor& right) {
  bool sound =
      read_state_value(view_of(content.state())) && decode_merges(view_of(content.merges()));
  const bool whole = engine::WriteBatch::for_each_in(
      view_of(content.records()), [&](const engine::WriteBatch::Operation& each) {
        if (each.row.starts_with(static_cast<char>(engine::RowKind::kReply))) {
          sound = sound && is_well_formed(each.row, each.value) &&
                  right.contains(position_in_reply_row(each.row));
          return;
        }
        const std::string_view position = position_in_record_row(each.row);
        sound = sound && read_record_row(each.row, each.value) && right.contains(position) &&
                position.ends_with('\x01');
      });
  return sound && whole;
}

bool is_sound_split_merge(CommandKind kind, const split_merge::RangeCommand& request) {
  if (kind == kSplit)
    return request.child() != 0 && (!request.at() || is_boundary(view_of(request.at())));
  if (request.left_generation() == 0) return false;
  if (kind != kAbsorb) return true;
  return request.right() && (!request.content() ||
                             is_sound_content(*request.content(), descriptor_of(*request.right())));
}

}  // namespace

Result<> validate_split_merge(const CommandView& command) {
  const auto body = Body<split_merge::RangeCommand>::read(command.body);
  if (body && is_sound_split_merge(command.kind, **body)) return {};
  return fail(ErrorCode::kInvalid, "the split or merge is malformed");
}

Result<Reply> apply_split_merge(const CommandView& command, Change& change) {
  return change.split_or_merge(command);
}

Result<Answer> read_content(StateMachine& state, const Query& query) {
  Answer answer;
  ASSIGN_OR_RETURN(answer.body, state.frozen_content(query.limit));
  return answer;
}

Result<Answer> read_replicas(StateMachine& state, const Query&) {
  Answer answer;
  answer.body = make_body([&](auto& builder) {
    return split_merge::CreateReplicas(builder, bytes_in(builder, state.members()),
                                       state.applied().index.value(), state.applied().term.value());
  });
  return answer;
}

}  // namespace kahuna::partition
