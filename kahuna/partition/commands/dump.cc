#include "kahuna/partition/state/dump.h"

#include <algorithm>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/state/kept_history.h"
#include "kahuna/partition/state/state.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/dump_generated.h"
#include "schemas/meta_generated.h"
#include "schemas/placement_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

// auth/directory.cc, operations/settings.cc and cluster/registry.cc of kahuna/node
constexpr std::string_view kDumpedUsersKey = "__kahuna:users",
                           kDumpedQuotasKey = "__kahuna:setting:quotas",
                           kDumpedLimitsKey = "__kahuna:setting:user-limits",
                           kDumpedFoundingKey = "__kahuna:founding",
                           kDumpedOrdersKey = "__kahuna:placement",
                           kDumpedScheduleKey = "__kahuna:setting:backup-schedule";
// The work for a record beside its bytes, so that a page of small records takes no longer than others.
constexpr size_t kDumpedRecordBytes = 64;

PositionRange dumped_range(const Descriptor& descriptor, const DumpRequest& request) {
  if (descriptor.id != PartitionId(0)) return {request.from, descriptor.end};
  PositionRange users{position_of(kDumpedQuotasKey), position_of(kDumpedUsersKey)};
  users.end.back() = '\x02';
  return users;
}

class DumpedRows {
 public:
  explicit DumpedRows(const Downtime& downtime) : downtime_(downtime) {}
  void add(std::string_view position, const Head& head) {
    make_record_row(position, head.version, Index(), 0, row_);
    RecordRow record{!head.alive, head.revision, head.version,
                     head.fields, head.created,  head.value};
    std::string lock;
    if (keeps_log_time(head.fields) && head.fields.deadline > kLeaseEnded) {  // DMP4
      const auto convert = [this](LogTime deadline) { return downtime_.key_time(deadline); };
      record.fields.deadline = convert(head.fields.deadline);
      if (is_lock(position)) record.value = lock = with_deadlines(head.value, convert);
    }
    make_record_value(record, value_);
    batch_.put(row_, value_);
  }
  std::string_view bytes() const { return batch_.bytes(); }

 private:
  const Downtime& downtime_;
  engine::WriteBatch batch_;
  std::string row_, value_;
};

// Adds the earlier versions to a page of changes. The page may end sooner then, even inside a position.
Result<> add_history(DumpPage& page, const DumpRequest& request, const Downtime& downtime,
                     const std::function<Result<Head>(const std::string&, Timestamp)>& head_at) {
  ASSIGN_OR_RETURN(const DumpPage::Records newest, page.records());
  DumpedRows rows(downtime);
  for (const auto& [view, record] : newest) {
    const std::string position(view);
    Timestamp below =
        request.below && position == request.from ? request.below : record.version.next();
    while (below > request.since || below > record.version) {
      if (rows.bytes().size() >= request.bytes) {
        page.next = position;
        page.below = below;
        break;
      }
      ASSIGN_OR_RETURN(const Head head, head_at(position, below.prev()));
      if (head.revision.value() < 0 ||
          (head.version <= request.since && head.version != record.version))
        break;
      if (is_marker(head.fields, head.value)) {
        page.has_history = false;
        break;
      }
      rows.add(position, head);
      below = head.version;
    }
    if (page.below) break;
  }
  page.rows = rows.bytes();
  return {};
}

// Treats the values beyond their retention as a compaction will.
Result<> hide_values(DumpPage& page, const DumpRequest& request, const ReadableHistory& past,
                     Timestamp at) {
  ASSIGN_OR_RETURN(const DumpPage::Records records, page.records());
  const Downtime none;  // the page is in key time already
  DumpedRows rows(none);
  for (const auto& [position, record] : records) {
    Head head = head_of(record);
    ASSIGN_OR_RETURN(const bool is_shown,
                     head.alive ? past.shows(std::string(position), at) : true);
    if (!is_shown && !request.shows_markers) return refuse_gap(position, at, /*is_marker=*/true);
    if (!is_shown)
      head = {.revision = head.revision,
              .version = head.version,
              .fields = {.type = kHistoryGapType},
              .value = kMarkerValue};
    rows.add(position, head);
  }
  page.rows = rows.bytes();
  return {};
}

std::string encode_dump_page(const DumpPage& page) {
  return make_body([&](auto& builder) {
    const auto from = bytes_in(builder, page.from);
    const auto next = bytes_in(builder, page.next);
    const auto rows = bytes_in(builder, page.rows);
    const auto schedule = bytes_in(builder, page.backup_schedule);
    return dump::CreatePage(builder, from, next, page.below.value(), rows, page.is_whole,
                            page.has_history, page.log_time.value(), page.first_token.value(),
                            page.ephemeral_begins, page.partition.value(), page.cluster.value(),
                            page.read_bytes, page.replicas, schedule);
  });
}

Result<> add_settings(StateMachine& state, DumpPage& page) {
  ASSIGN_OR_RETURN(const auto founded, state.get(kDumpedFoundingKey));
  if (const auto founding = founded ? Body<meta::Founding>::read(founded->value) : std::nullopt)
    page.replicas = static_cast<int32_t>((*founding)->replicas());
  ASSIGN_OR_RETURN(const auto ordered, state.get(kDumpedOrdersKey));
  if (const auto orders = ordered ? Body<placing::Orders>::read(ordered->value) : std::nullopt)
    page.replicas = static_cast<int32_t>((*orders)->factor());
  ASSIGN_OR_RETURN(const auto schedule, state.get(kDumpedScheduleKey));
  if (schedule) page.backup_schedule = schedule->value;
  return {};
}

}  // namespace

std::string encode_dump_request(const DumpRequest& request) {
  return make_body([&](auto& builder) {
    return dump::CreateRequest(builder, bytes_in(builder, request.from), request.below.value(),
                               request.since.value(), request.history, request.bytes,
                               request.shows_markers);
  });
}

std::optional<DumpRequest> decode_dump_request(std::string_view body) {
  const auto table = Body<dump::Request>::read(body);
  if (!table) return std::nullopt;
  const dump::Request& request = **table;
  if (view_of(request.from()).size() > 8 * kKeyBytesMax) return std::nullopt;
  return DumpRequest{text_of(request.from()),
                     Timestamp(request.below()),
                     Timestamp(request.since()),
                     request.history(),
                     std::clamp(request.bytes(), 1u, kDumpBytesMax),
                     request.shows_markers()};
}

bool is_record_of_users(std::string_view position) {
  return position < user_positions() && key_of(position) == kDumpedUsersKey;
}

std::string dump_key(const DumpRequest& request) {
  const std::string key = key_of(request.from);
  return validate_key(key) ? key : "backup";
}

Result<DumpPage> decode_dump_page(std::string_view body) {
  const auto table = Body<dump::Page>::read(body);
  if (!table) return fail(ErrorCode::kDamaged, "a page of records is malformed");
  const dump::Page& page = **table;
  return DumpPage{.from = text_of(page.from()),
                  .next = text_of(page.next()),
                  .below = Timestamp(page.below()),
                  .rows = text_of(page.rows()),
                  .is_whole = page.is_whole(),
                  .has_history = page.has_history(),
                  .log_time = LogTime(page.log_time_ms()),
                  .first_token = Revision(page.first_token()),
                  .ephemeral_begins = page.ephemeral_begins(),
                  .partition = PartitionId(page.partition()),
                  .cluster = ClusterId(page.cluster()),
                  .read_bytes = page.read_bytes(),
                  .replicas = page.replicas(),
                  .backup_schedule = text_of(page.backup_schedule())};
}

Result<DumpPage::Records> DumpPage::records() const {
  Records found;
  bool is_sound = true;
  const bool is_read = engine::WriteBatch::for_each_in(rows, [&](const auto& each) {
    const std::string_view position = position_in_record_row(each.row);
    const auto record = read_record_row(each.row, each.value);
    is_sound = is_sound && record && position.ends_with('\x01');
    if (is_sound) found.emplace_back(position, *record);
  });
  if (!is_read || !is_sound) return fail(ErrorCode::kDamaged, "a record is malformed");
  return found;
}

Result<DumpPage> dump_page(StateMachine& machine, const DumpRequest& request, Timestamp at) {
  auto& state = *machine.state_;
  DumpPage page{.from = request.from,
                .next = state.descriptor.end,
                .is_whole = !request.since || state.purged > request.since ||
                            (!request.history && FAULT_POINT(backup_page_is_whole)),
                .log_time = machine.key_time(state.log_time),
                .first_token = std::max(state.first_token, state.token_floor),
                .ephemeral_begins = state.ephemeral_begins,
                .partition = state.descriptor.id};
  if (page.partition == PartitionId(0)) RETURN_IF_ERROR(add_settings(machine, page));
  DumpedRows rows(state.downtime);
  const auto take = [&](std::string_view position, const Head& head) {
    if (page.partition == PartitionId(0)) {
      if (const std::string key = key_of(position);
          key != kDumpedUsersKey && key != kDumpedQuotasKey && key != kDumpedLimitsKey)
        return true;
    } else if (page.read_bytes >= request.bytes) {
      page.next = position;
      return false;
    }
    page.read_bytes += kDumpedRecordBytes + position.size() + head.value.size();
    const bool is_wanted =
        page.is_whole || head.version > request.since || (head.alive && head.fields.deadline);
    if (is_wanted && head.revision.value() >= 0) rows.add(position, head);
    return true;
  };
  RETURN_IF_ERROR(
      visit_records(state.engine, state.heads,
                    {.range = dumped_range(state.descriptor, request),
                     .at = at,
                     .markers = request.shows_markers ? Markers::kAsStored : Markers::kRefused},
                    take));
  page.rows = rows.bytes();
  if (const ReadableHistory past(state.engine, state.heads, state.limits); past.may_hide(at))
    RETURN_IF_ERROR(hide_values(page, request, past, at));
  if (!request.history || page.is_whole) return page;
  page.has_history = true;
  const auto head_at = [&](const std::string& position, Timestamp then) {
    return state.head_or_gap_at(position, then);
  };
  RETURN_IF_ERROR(add_history(page, request, state.downtime, head_at));
  // After the rows, since another loop may have dropped versions meanwhile.
  page.has_history &= std::max(state.horizon, state.engine.kept().horizon) <= request.since;
  return page;
}

Result<Answer> read_dump(StateMachine& state, const Query& query) {
  const std::optional<DumpRequest> request = decode_dump_request(query.body);
  if (!request) return fail(ErrorCode::kInvalid, "the request's body is malformed");
  if (!state.descriptor().contains(request->from))
    return fail(ErrorCode::kWrongPartition, "the position belongs to another partition");
  ASSIGN_OR_RETURN(DumpPage page, dump_page(state, *request, query.at));
  Answer answer;
  const PositionRange range{page.from, page.below ? page.next + '\0' : page.next};
  const auto* intent = state.transactions().blocker_of(range, query.at);
  if (intent) {
    answer.blocked_read = std::make_unique<BlockedRead>(
        BlockedRead{encode_intent_owner(intent->first, intent->second), query});
    return answer;
  }
  if (page.partition == PartitionId(0)) {
    ASSIGN_OR_RETURN(const auto record, state.get(kDumpedFoundingKey));
    const auto founding = record ? Body<meta::Founding>::read(record->value) : std::nullopt;
    if (!founding) return fail(ErrorCode::kUnavailable, "the cluster is still being founded");
    page.cluster = ClusterId((*founding)->cluster());
  }
  page.log_time = std::max(page.log_time, state.key_time(query.now));
  answer.body = encode_dump_page(page);
  return answer;
}

}  // namespace kahuna::partition
