// Carries exactly-once records (operation_table.h) through a merge, so that retries still find them.
//
//   OM1 the merged floor is at least the stamp of every record that either side has dropped;
//   OM2 a record's stamp may rise, since the stamps of one table must differ. It stays above the
//       start watermark of its operation, and the table needs no more.
//
// The packed form is a list of varints: the floor, then the records from the newest. A record is
// seven numbers, each as its zigzag difference to the record before, the length of the reply's
// body, and that body. So a full table usually fits the entry of a merge.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/indexes/operation_table.h"

namespace kahuna::partition {

struct CarriedOperations {
  Watermark floor;
  std::vector<OperationRow> records;  // ascending by stamp, all above the floor
};

// The floor, and the newest records that fit into `bytes_max`.
std::string pack_operations(const OperationTable& table, Watermark floor, size_t bytes_max);
// The floor in the result of pack_operations().
Watermark packed_floor(std::string_view packed);
// nullopt: the bytes are empty or malformed.
std::optional<CarriedOperations> unpack_operations(std::string_view bytes);

// Leaves the newest `records_max` records of both sides in `table`, and returns its new floor.
Watermark merge_operations(OperationTable& table, Watermark floor, CarriedOperations theirs,
                           size_t records_max);

}  // namespace kahuna::partition
