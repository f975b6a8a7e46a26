#include "kahuna/client/internal/plan_requests.h"

#include <algorithm>
#include <span>

#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::client {
namespace {

auto plan_item(flatbuffers::FlatBufferBuilder& builder, const Condition& each) {
  const auto key = bytes_in(builder, each.key), value = bytes_in(builder, each.value);
  return txn::CreateCondition(builder, key, static_cast<uint8_t>(each.of),
                              static_cast<uint8_t>(each.relation), each.number, value);
}

auto plan_item(flatbuffers::FlatBufferBuilder& builder, const Step& each) {
  const auto key = bytes_in(builder, each.key), value = bytes_in(builder, each.value);
  const int64_t ttl_ms =
      each.ttl && *each.ttl != Duration() ? std::max<int64_t>(each.ttl->millis(), 1) : 0;
  return txn::CreateStep(builder, static_cast<uint8_t>(each.what), key, value,
                         static_cast<uint64_t>(ttl_ms));
}

// The items of a plan that are not sent yet.
class UnsentItems {
 public:
  explicit UnsentItems(const Plan& plan)
      : conditions_(plan.conditions), then_(plan.then), otherwise_(plan.otherwise) {}

  bool empty() const { return conditions_.empty() && then_.empty() && otherwise_.empty(); }

  // The next piece. Without an upload it has all items.
  std::string take(const txn::Upload* upload) {
    return make_body([&](flatbuffers::FlatBufferBuilder& builder) {
      txn::CommitSize piece;
      const auto take_from = [&](auto& items) {
        std::vector<decltype(plan_item(builder, items[0]))> taken;
        for (; !items.empty(); items = items.subspan(1)) {
          if (upload && !piece.add_to_piece(items[0].key.size() + items[0].value.size())) break;
          taken.push_back(plan_item(builder, items[0]));
        }
        return builder.CreateVector(taken);
      };
      const auto conditions = take_from(conditions_);
      const auto then = take_from(then_), otherwise = take_from(otherwise_);
      return txn::CreateTransaction(builder, 0, 0, 0, conditions, then, otherwise, 0, 0, false, 0,
                                    false, upload);
    });
  }

 private:
  std::span<const Condition> conditions_;
  std::span<const Step> then_, otherwise_;
};

}  // namespace

Result<txn::CommitSize> size_of(const Plan& plan) {
  txn::CommitSize size;
  for (const Condition& each : plan.conditions) size.add(each.key.size() + each.value.size());
  for (const auto* steps : {&plan.then, &plan.otherwise})
    for (const Step& each : *steps) size.add(each.key.size() + each.value.size());
  if (std::max({plan.conditions.size(), plan.then.size(), plan.otherwise.size()}) <=
          txn::kKeysMax &&
      size.bytes - (size.items * txn::CommitSize::kItemBytes) <= txn::kBytesMax)
    return size;
  return fail(ErrorCode::kTooLarge, "a transaction has at most " + std::to_string(txn::kKeysMax) +
                                        " conditions, as many steps in a branch, and " +
                                        std::to_string(txn::kBytesMax >> 20) +
                                        " MiB; do it in parts");
}

void send_plan(Client& client, Request commit, const std::shared_ptr<const Plan>& plan,
               txn::CommitSize size, Callback<void(Result<Reply>)> done) {
  if (size.items == 0 || !(size.is_large() || FAULT_POINT(small_plan_goes_in_pieces))) {
    commit.body = UnsentItems(*plan).take(nullptr);
    return client.ask(std::move(commit), std::move(done));
  }
  txn::CommitPieces pieces{.size = size};
  pieces.next = [plan, items = UnsentItems(*plan)](const txn::Upload& upload) mutable {
    return items.empty() ? std::string() : items.take(&upload);
  };
  pieces.commit = [plan](const txn::Upload* upload) {
    if (!upload) return UnsentItems(*plan).take(nullptr);
    return make_body([&](auto& builder) {
      return txn::CreateTransaction(builder, 0, 0, 0, 0, 0, 0, 0, 0, false, 0, false, upload);
    });
  };
  txn::send_pieces(client, std::move(commit), std::move(pieces), std::move(done));
}

}  // namespace kahuna::client
