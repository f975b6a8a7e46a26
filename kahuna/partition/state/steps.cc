#include "kahuna/partition/state/steps.h"

#include <string_view>

#include "schemas/body.h"

namespace kahuna::partition {
namespace {

using Bytes = flatbuffers::Vector<uint8_t>;

template <class T>
bool compare(const T& found, const T& wanted, Condition::Relation relation) {
  switch (relation) {
    case Condition::Relation::kEqual: return found == wanted;
    case Condition::Relation::kNotEqual: return found != wanted;
    case Condition::Relation::kLess: return found < wanted;
    case Condition::Relation::kGreater: return found > wanted;
  }
  return false;
}

int64_t number_in(const txn::Condition& condition, const Head& found) {
  if (!found.alive) return Condition::Of(condition.of()) == Condition::Of::kRevision ? -1 : 0;
  switch (Condition::Of(condition.of())) {
    case Condition::Of::kVersion: return static_cast<int64_t>(found.version.value());
    case Condition::Of::kCreated: return static_cast<int64_t>(found.created.version.value());
    case Condition::Of::kWrites: return found.revision.value() - found.created.revision.value() + 1;
    case Condition::Of::kLease: return static_cast<int64_t>(found.fields.lease);
    case Condition::Of::kRevision:
    case Condition::Of::kValue: break;
  }
  return found.revision.value();
}

}  // namespace

bool holds(const txn::Condition& condition, const Head& found) {
  const auto relation = Condition::Relation(condition.relation());
  if (Condition::Of(condition.of()) != Condition::Of::kValue)
    return compare(number_in(condition, found), condition.number(), relation);
  const Bytes* value = condition.value();
  const std::string_view wanted =
      value ? std::string_view(reinterpret_cast<const char*>(value->data()), value->size())
            : std::string_view();
  return found.alive && compare(found.value, wanted, relation);
}

StepResult result_of(const Head& found) {
  if (!found.alive) return {};
  return {.done = true,
          .value = std::string(found.value),
          .revision = found.revision,
          .version = found.version,
          .created = found.created};
}

std::string results_of(bool held, const std::vector<StepResult>& results) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Found>> all;
    for (const StepResult& result : results) {
      flatbuffers::Offset<Bytes> value;
      if (!result.value.empty())
        value = builder.CreateVector(reinterpret_cast<const uint8_t*>(result.value.data()),
                                     result.value.size());
      all.push_back(txn::CreateFound(builder, result.done, value, result.revision.value(),
                                     result.version.value(), result.created.version.value(),
                                     result.created.revision.value()));
    }
    flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<txn::Found>>> list;
    if (!all.empty()) list = builder.CreateVector(all);
    return txn::CreateResults(builder, held, list);
  });
}

}  // namespace kahuna::partition
