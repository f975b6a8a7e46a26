#include "kahuna/node/api/meta.h"

namespace kahuna::node {

Result<std::optional<partition::Record>> Meta::read(std::string_view key) {
  partition::StateMachine* meta = state();
  if (!meta) return std::nullopt;
  auto record = meta->get(key);
  if (record) return record;
  failed(record.error());
  return record;
}

}  // namespace kahuna::node
