#include "kahuna/node/api/meta.h"

#include "runtime/probe.h"

namespace kahuna::node {

Result<std::optional<partition::Record>> Meta::read(std::string_view key) {
  partition::StateMachine* meta = state();
  if (!meta) return std::nullopt;
  auto record = meta->get(key);
  if (record) return record;
  failed(record.error());
  if (MUTANT(failed_read_is_no_record)) return std::nullopt;
  return record;
}

}  // namespace kahuna::node
