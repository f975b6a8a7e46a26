#include "kahuna/partition/indexes/stored_records.h"

#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "kahuna/partition/format/rows.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

class StoredRecords {
 public:
  StoredRecords(engine::Engine& engine, const RecordScan& scan, const RecordVisitor& visit)
      : engine_(engine), scan_(scan), visit_(visit) {}

  Result<bool> run() {
    using enum engine::RowKind;
    std::string from = rows_from(kRecord, scan_.range.start);
    std::string to =
        scan_.range.end.empty() ? rows_from(kIntent, {}) : rows_from(kRecord, scan_.range.end);
    while (goes_on_ && from < to) {
      rows_ = 0;
      RETURN_IF_ERROR(engine_.visit_rows(
          {.from = from,
           .to = to,
           .newest_only = scan_.at == kLatest && !scan_.descending,
           .descending = scan_.descending},
          [this](std::string_view row, std::string_view value) { return step(row, value); }));
      if (!goes_on_ || rows_ <= rows_max_) break;
      RETURN_IF_ERROR(seek());
      (scan_.descending ? to : from) =
          scan_.descending ? rows_from(kRecord, position_) : rows_after(kRecord, position_);
    }
    show_held();
    if (is_malformed_) return fail(ErrorCode::kDamaged, "a malformed record row");
    return goes_on_;
  }

 private:
  static constexpr size_t kSteppedRowsMax = 48;  // of one position; they cost about one seek

  bool step(std::string_view row, std::string_view value) {
    if (const std::string_view position = position_in_record_row(row); position != position_) {
      show_held();
      position_ = position;
      rows_ = 0;
      is_shown_ = false;
    }
    if (!goes_on_ || ++rows_ > rows_max_) return false;
    if (is_shown_ || version_in_record_row(row) > scan_.at) return true;
    if (!scan_.descending) return show(row, value);
    // Older versions come first, so the last one up to the snapshot counts.
    std::tie(row_, value_, is_held_) = std::tuple(row, value, true);
    return true;
  }

  // Ends the present position without a look at its other rows.
  Result<> seek() {
    SOMETIMES(scan_seeks_past_a_history);
    if (is_shown_) return {};
    std::string from;
    make_record_row(position_, scan_.at, Index(UINT64_MAX), UINT32_MAX, from);
    const std::string to = rows_after(engine::RowKind::kRecord, position_);
    ASSIGN_OR_RETURN(
        is_held_, engine_.first({.from = from, .to = to, .is_one_position = true}, row_, value_));
    show_held();
    return {};
  }

  void show_held() {
    if (std::exchange(is_held_, false)) show(row_, value_);
  }

  bool show(std::string_view row, std::string_view value) {
    const auto record = read_record_row(row, value);
    is_shown_ = true;
    is_malformed_ = !record;
    return goes_on_ = record && visit_(position_in_record_row(row), head_of(*record));
  }

  engine::Engine& engine_;
  const RecordScan& scan_;
  const RecordVisitor& visit_;
  const size_t rows_max_ = FAULT_POINT(scan_seeks_past_short_histories) ? 1 : kSteppedRowsMax;
  std::string position_;
  size_t rows_ = 0;        // of that position, so far
  bool is_shown_ = false;  // the visitor has its record
  bool is_held_ = false;   // row_ and value_ have its best record so far
  std::string row_, value_;
  bool goes_on_ = true, is_malformed_ = false;
};

}  // namespace

Result<bool> visit_stored_records(engine::Engine& engine, const RecordScan& scan,
                                  const RecordVisitor& visit) {
  return StoredRecords(engine, scan, visit).run();
}

}  // namespace kahuna::partition
