// Cuts a plan into the pieces of an upload.
#include <algorithm>
#include <memory>

#include "kahuna/txn/upload.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn {
namespace {

size_t bytes_of_item(const auto& item) {
  return view_of(item.key()).size() + view_of(item.value()).size();
}

auto copy_item(flatbuffers::FlatBufferBuilder& builder, const Condition& item) {
  const auto key = bytes_in(builder, view_of(item.key()));
  return CreateCondition(builder, key, item.of(), item.relation(), item.number(),
                         bytes_in(builder, view_of(item.value())));
}

auto copy_item(flatbuffers::FlatBufferBuilder& builder, const Step& item) {
  const auto key = bytes_in(builder, view_of(item.key()));
  return CreateStep(builder, item.what(), key, bytes_in(builder, view_of(item.value())),
                    item.ttl_ms());
}

// Copies the items from `next` on that fit the piece.
template <class Item>
auto copy_items(flatbuffers::FlatBufferBuilder& builder,
                const flatbuffers::Vector<flatbuffers::Offset<Item>>* list, uint32_t& next,
                CommitSize& piece) {
  std::vector<flatbuffers::Offset<Item>> copies;
  for (; list && next < list->size() && piece.add_to_piece(bytes_of_item(*list->Get(next))); ++next)
    copies.push_back(copy_item(builder, *list->Get(next)));
  return builder.CreateVector(copies);
}

struct PlanCursor {
  std::string body;
  uint32_t condition = 0, then = 0, otherwise = 0;

  std::string next(const Upload& upload) {
    const auto plan = Body<Transaction>::read_again(body);
    CommitSize size;
    std::string piece = make_body([&](auto& builder) {
      const auto conditions = copy_items(builder, plan->conditions(), condition, size);
      const auto first = copy_items(builder, plan->then(), then, size);
      const auto second = copy_items(builder, plan->otherwise(), otherwise, size);
      return CreateTransaction(builder, 0, 0, 0, conditions, first, second, 0, 0, false, 0, false,
                               &upload);
    });
    return size.items > 0 ? std::move(piece) : std::string();
  }
};

}  // namespace

void send_plan(RequestSender& sender, Request commit, Callback<void(Result<Reply>)> done) {
  const auto plan = Body<Transaction>::read_again(commit.body);
  CommitSize size;
  size_t longest = 0;
  const auto count = [&](const auto* list) {
    if (!list) return;
    longest = std::max<size_t>(longest, list->size());
    for (const auto* item : *list) size.add(bytes_of_item(*item));
  };
  count(plan->conditions());
  count(plan->then());
  count(plan->otherwise());
  if (longest > kKeysMax || size.bytes - (size.items * CommitSize::kItemBytes) > kBytesMax)
    return done(fail(ErrorCode::kTooLarge, "a transaction has at most " + std::to_string(kKeysMax) +
                                               " conditions, as many steps in a branch, and " +
                                               std::to_string(kBytesMax >> 20) +
                                               " MiB; do it in parts"));
  if (size.items == 0 || !all(plan->reads()).empty() || plan->session() != 0 ||
      !(size.is_large() || FAULT_POINT(small_plan_goes_in_pieces)))
    return sender.ask(std::move(commit), std::move(done));
  const auto cursor = std::make_shared<PlanCursor>(PlanCursor{std::move(commit.body)});
  CommitPieces pieces{.size = size};
  pieces.next = std::bind_front(&PlanCursor::next, cursor);
  pieces.commit = [cursor](const Upload* upload) {
    if (!upload) return std::move(cursor->body);
    return make_body([&](auto& builder) {
      return CreateTransaction(builder, 0, 0, 0, 0, 0, 0, 0, 0, false, 0, false, upload);
    });
  };
  send_pieces(sender, std::move(commit), std::move(pieces), std::move(done));
}

}  // namespace kahuna::txn
