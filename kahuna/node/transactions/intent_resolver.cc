#include "kahuna/node/transactions/intent_resolver.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

void IntentResolver::resolve(const OperationId& id, const std::string& anchor, Timestamp commit,
                             const std::vector<std::string_view>& keys) {
  auto txn = std::make_shared<Decided>(Decided{id, anchor, commit, host_.clock->now() + kTimeout});
  const partition::Descriptor& anchor_range = map_.owner_of(partition::position_of(anchor));
  Part others{txn, {}};
  std::string position;
  for (const std::string_view key : keys) {
    partition::assign_position(key, position);
    const bool is_resolved = !intent_key(key).ephemeral && anchor_range.contains(position);
    (is_resolved ? txn->with_anchor : others.keys).emplace_back(key);
  }
  txn->left = 1;
  divide(std::move(others));
}

void IntentResolver::divide(Part part) {
  std::map<Store, std::vector<std::string>> parts;
  std::string position;
  for (std::string& name : part.keys) {
    const auto [key, ephemeral] = intent_key(name);
    partition::assign_position(key, position);
    if (ephemeral) position.resize(partition::space_start(position).size());
    parts[{map_.owner_of(position).id, ephemeral}].push_back(std::move(name));
  }
  part.txn->left += parts.size();
  if (--part.txn->left == 0) forget_soon(part.txn);
  for (auto& [store, its] : parts) {
    Queue& queue = queues_[store];
    if (queue.parts.size() < kQueuedMax) queue.parts.push_back({part.txn, std::move(its)});
    send(store);
  }
}

void IntentResolver::divide_soon(Part part) {
  SOMETIMES(resolve_meets_another_map);
  if (host_.clock->now() >= part.txn->until || refused_.size() >= kQueuedMax) return;
  refused_.push_back(std::move(part));
  arm();
}

void IntentResolver::send(Store store) {
  Queue& queue = queues_[store];
  if (queue.busy) return;
  if (queue.parts.empty()) return void(queues_.erase(store));
  queue.busy = true;
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(queue.parts.size(), kAtOnce) && bytes < kBytesAtOnce;
       ++count)
    for (const std::string& key : queue.parts[count].keys) bytes += key.size();
  const auto end = queue.parts.begin() + static_cast<ptrdiff_t>(count);
  std::vector<Part> parts(std::make_move_iterator(queue.parts.begin()),
                          std::make_move_iterator(end));
  queue.parts.erase(queue.parts.begin(), end);
  if (count > 1) SOMETIMES(transactions_are_resolved_together);
  Timestamp observed;
  const std::string body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Resolution>> all;
    for (const Part& part : parts) {
      std::vector<flatbuffers::Offset<txn::Key>> keys;
      for (const std::string& key : part.keys)
        keys.push_back(txn::CreateKey(builder, present_bytes_in(builder, intent_key(key).key)));
      const auto list = builder.CreateVector(keys);
      const txn::Id name = txn_id_of(part.txn->id);
      all.push_back(txn::CreateResolution(builder, &name, part.txn->commit.value(), list));
      observed = std::max(observed, part.txn->commit);
    }
    return txn::CreateResolve(builder, builder.CreateVector(all));
  });
  Request request = txn_request(partition::kResolve, parts[0].txn->id,
                                std::string(intent_key(parts[0].keys[0]).key), body);
  request.ephemeral = store.second;
  request.command.heard = observed;
  request.regroups = true;
  router_.send(std::move(request), host_.clock->now() + kTimeout,
               [this, store, parts = std::move(parts)](Response&& response) {
                 queues_[store].busy = false;
                 if (response.error.code == ErrorCode::kWrongPartition)
                   for (const Part& part : parts) divide_soon(part);
                 if (response.ok())
                   for (const Part& part : parts)
                     if (--part.txn->left == 0) forget_soon(part.txn);
                 send(store);
               });
}

void IntentResolver::forget_soon(const std::shared_ptr<Decided>& txn) {
  resolved_[map_.owner_of(partition::position_of(txn->anchor)).id].push_back(txn);
  arm();
}

void IntentResolver::arm() {
  if (timer_.is_pending()) return;
  timer_.start_after(kForgetPause, [this] {
    for (Part& part : std::exchange(refused_, {})) divide(std::move(part));
    for (auto& [partition, all] : std::exchange(resolved_, {})) forget(std::move(all));
  });
}

void IntentResolver::forget(std::vector<std::shared_ptr<Decided>> all) {
  std::vector<txn::Id> names;
  std::vector<std::string> positions;
  for (const auto& txn : all) {
    names.push_back(txn_id_of(txn->id));
    positions.push_back(partition::position_of(txn->anchor));
    for (const std::string& key : txn->with_anchor)
      positions.push_back(partition::position_of(key));
  }
  const std::string body = make_body([&](auto& builder) {
    const auto [least, most] = std::ranges::minmax_element(positions);
    const auto first = bytes_in(builder, *least), last = bytes_in(builder, *most);
    return txn::CreateForget(builder, builder.CreateVectorOfStructs(names), first, last);
  });
  Request request = txn_request(partition::kTxnForget, all[0]->id, all[0]->anchor, body);
  request.regroups = true;
  router_.send(std::move(request), host_.clock->now() + kTimeout,
               [this, all = std::move(all)](Response&& response) {
                 if (response.error.code != ErrorCode::kWrongPartition) return;
                 for (const auto& txn : all) {
                   ++txn->left;
                   divide_soon({txn, std::exchange(txn->with_anchor, {})});
                 }
               });
}

}  // namespace kahuna::node
