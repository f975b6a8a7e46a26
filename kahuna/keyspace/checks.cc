// Validates a request without reading the keyspace.
#include <algorithm>
#include <ranges>
#include <set>

#include "kahuna/keyspace/messages.h"
#include "kahuna/keyspace/uploads.h"
#include "runtime/old_levels.h"

namespace kahuna::keyspace {
namespace {

bool has_writes(const Step& step) {
  if (step.what != Step::What::kTxn) return step.what != Step::What::kRange;
  return std::ranges::any_of(step.then, has_writes) ||
         std::ranges::any_of(step.otherwise, has_writes);
}

struct Extent {
  size_t steps_max, steps = 0, bytes = 0, step_bytes_max = 0;
};

Refusal check_plain(const Step& step) {
  const bool has_branches = !step.then.empty() || !step.otherwise.empty();
  if (step.what > Step::What::kTxn || step.selection.order > Field::kLease || has_branches)
    return Refusal::kMalformed;
  if (step.keys.key.empty()) return Refusal::kEmptyKey;
  if (step.what != Step::What::kPut) return Refusal::kNone;
  if (!step.keys.end.empty()) return Refusal::kMalformed;
  if (step.keeps_value && !step.value.empty()) return Refusal::kValueProvided;
  if (step.keeps_lease && step.lease != 0) return Refusal::kLeaseProvided;
  return step.keys.key.size() > kKeyBytesMax ? Refusal::kTooLarge : Refusal::kNone;
}

// `room`: the longest list that the transactions around this step leave it.
Refusal check_step(const Step& step, size_t room, size_t depth, Extent& extent) {
  extent.steps += 1 + step.compares.size();
  const size_t bytes = step.keys.key.size() + step.keys.end.size() + step.value.size();
  extent.bytes += bytes;
  extent.step_bytes_max = std::max(extent.step_bytes_max, bytes);
  if (extent.steps > extent.steps_max || depth > kDepthMax) return Refusal::kTooManySteps;
  if (step.what != Step::What::kTxn) return check_plain(step);
  const size_t longest = std::max({step.compares.size(), step.then.size(), step.otherwise.size()});
  if (longest > room) return Refusal::kTooManySteps;
  for (const Compare& each : step.compares) {
    if (each.keys.key.empty()) return Refusal::kEmptyKey;
    if (each.field == Field::kKey || each.field > Field::kLease ||
        each.relation > Compare::Relation::kNotEqual)
      return Refusal::kMalformed;
    extent.bytes += each.keys.key.size() + each.keys.end.size() + each.value.size();
  }
  for (const auto* branch : {&step.then, &step.otherwise})
    for (const Step& inner : *branch)
      if (const Refusal refusal = check_step(inner, room - longest, depth + 1, extent);
          refusal != Refusal::kNone)
        return refusal;
  return Refusal::kNone;
}

struct Footprint {
  std::vector<std::string_view> puts;
  std::vector<const Keys*> ranges;  // that are put or deleted
};

// Whether a step changes a key that an earlier one has put.
bool changes_earlier_put(const auto& footprints) {
  std::set<std::string_view> puts;
  for (const Footprint& each : footprints) {
    for (const Keys* keys : each.ranges)
      if (const auto first = puts.lower_bound(keys->key);
          first != puts.end() && keys->contains(*first))
        return true;
    puts.insert(each.puts.begin(), each.puts.end());
  }
  return false;
}

// None: some path through the step puts a key and changes it a second time.
std::optional<Footprint> footprint_of(const Step& step) {
  if (step.what == Step::What::kPut) return Footprint{{step.keys.key}, {&step.keys}};
  if (step.what == Step::What::kDelete) return Footprint{{}, {&step.keys}};
  Footprint either;
  for (const auto* branch : {&step.then, &step.otherwise}) {
    std::vector<Footprint> steps;
    for (const Step& inner : *branch) {
      auto next = footprint_of(inner);
      if (!next) return std::nullopt;
      either.puts.insert(either.puts.end(), next->puts.begin(), next->puts.end());
      either.ranges.insert(either.ranges.end(), next->ranges.begin(), next->ranges.end());
      if (branch->size() > 1) steps.push_back(*std::move(next));
    }
    if (changes_earlier_put(steps) || changes_earlier_put(std::views::reverse(steps)))
      return std::nullopt;
  }
  return either;
}

Refusal check_whole(const Step& step, size_t list_max, size_t steps_max, size_t bytes_max) {
  Extent extent{steps_max};
  if (const Refusal refusal = check_step(step, list_max, 0, extent); refusal != Refusal::kNone)
    return refusal;
  if (extent.bytes > bytes_max || extent.step_bytes_max > kRequestBytesMax)
    return Refusal::kTooLarge;
  return step.what != Step::What::kTxn || footprint_of(step) ? Refusal::kNone
                                                             : Refusal::kDuplicateKey;
}

Refusal check_piece(const Request& request, SemanticLevel level) {
  // A leader may learn of the level later than the sender.
  if (level < kLargeTransactionsLevel) return Refusal::kUploadLost;
  return size_t(request.seconds) > kUploadPiecesMax || request.step.value.size() > kUploadPieceBytes
             ? Refusal::kTooLarge
             : Refusal::kNone;
}

Refusal check_load(const Request& request) {
  if (request.loaded.size() > kStepsMax || request.revision > kFirstRevisionMax)
    return Refusal::kTooLarge;
  size_t bytes = 0;
  for (const auto& [pair, order] : request.loaded) {
    bytes += pair.key.size() + pair.value.size();
    if (pair.key.empty()) return Refusal::kEmptyKey;
    if (pair.key.size() > kKeyBytesMax || bytes > kRequestBytesMax) return Refusal::kTooLarge;
    if (pair.version < 1 || pair.created < 1 || pair.modified < pair.created ||
        pair.modified > request.revision)
      return Refusal::kMalformed;
  }
  const bool has_wrong_lease = std::ranges::count(request.leases, 0) > 0 ||
                               (!request.leases.empty() && request.seconds < kLeaseSecondsMin);
  return request.revision < 1 || has_wrong_lease ? Refusal::kMalformed : Refusal::kNone;
}

}  // namespace

uint8_t kind_of(const Request& request) {
  if (request.what == Request::What::kStep)
    return has_writes(request.step) ? kWriteKind : kReadKind;
  if (request.what == Request::What::kAwaitEvents) return kAwaitKind;
  return request.what < Request::What::kStatus || request.what >= Request::What::kLoad ? kWriteKind
                                                                                       : kReadKind;
}

Refusal check(const Request& request, SemanticLevel level) {
  using enum Request::What;
  if (request.what > kRunUpload || (request.what != kGrant && request.seconds < 0))
    return Refusal::kMalformed;
  if (request.seconds > kSecondsMax) return Refusal::kTooManySeconds;
  if (request.leases.size() > kRenewalsMax ||
      (request.what == kCreate && request.revision > kFirstRevisionMax))
    return Refusal::kTooLarge;
  const bool names_a_lease = request.what == kGrant || request.what == kRevoke ||
                             request.what == kShowLease || request.what == kLeaseKeys;
  if (names_a_lease &&
      (request.leases.size() != 1 || (request.what == kGrant && request.leases[0] == 0)))
    return Refusal::kMalformed;
  if (request.what == kLoad) return check_load(request);
  if (request.what == kStage || request.what == kRunUpload) return check_piece(request, level);
  if (request.what != kStep) return Refusal::kNone;
  return level >= kLargeTransactionsLevel
             ? check_whole(request.step, kTxnStepsMax, 1 + kTxnStepsMax, kRequestBytesMax)
             : check_whole(request.step, kBranchStepsMax, kStepsMax, kRequestBytesMax);
}

Refusal check_upload(const Step& transaction) {
  if (transaction.what != Step::What::kTxn) return Refusal::kMalformed;
  return check_whole(transaction, kUploadListMax, 1 + kUploadStepsMax, kUploadBytesMax);
}

}  // namespace kahuna::keyspace
