#include "kahuna/partition/state/steps.h"

#include <algorithm>
#include <string_view>

#include "kahuna/partition/format/notes.h"
#include "kahuna/partition/format/versions.h"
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
  return found.alive && holds_for_value(condition, found.value);
}

bool holds_for_value(const txn::Condition& condition, std::string_view found) {
  const Bytes* value = condition.value();
  const std::string_view wanted =
      value ? std::string_view(reinterpret_cast<const char*>(value->data()), value->size())
            : std::string_view();
  return compare(found, wanted, Condition::Relation(condition.relation()));
}

Result<> check_usable(const txn::Condition& condition, const Head& found) {
  const Condition::Of of{condition.of()};
  const Timestamp version(static_cast<uint64_t>(std::max<int64_t>(condition.number(), 0)));
  // A commit from before kSpacingLevel may have any even version.
  if ((of != Condition::Of::kVersion && of != Condition::Of::kCreated) ||
      !is_unusable_version(version) || number_in(condition, found) == condition.number())
    return {};
  return refuse_unusable(version);
}

StepResult result_of(const Head& found, uint64_t ttl_ms, bool is_own) {
  if (!found.alive) return {};
  if (is_own) return {.done = true, .value = std::string(found.value), .ttl_ms = ttl_ms};
  return {.done = true,
          .value = std::string(found.value),
          .revision = found.revision,
          .version = found.version,
          .created = found.created,
          .ttl_ms = ttl_ms,
          .lease = found.fields.lease};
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
                                     result.created.revision.value(), result.ttl_ms, result.lease));
    }
    flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<txn::Found>>> list;
    if (!all.empty()) list = builder.CreateVector(all);
    return txn::CreateResults(builder, held, list);
  });
}

bool has_results(const flatbuffers::Vector<flatbuffers::Offset<txn::Step>>* steps) {
  return steps != nullptr && std::any_of(steps->begin(), steps->end(), [](const txn::Step* step) {
           return Step::What{step->what()} != Step::What::kPut;
         });
}

std::string note_of_plan(bool held, std::string_view results, bool keeps_results) {
  const std::string summary = results_of(held, {});
  return keeps_results ? note_for(results, summary) : summary;
}

}  // namespace kahuna::partition
