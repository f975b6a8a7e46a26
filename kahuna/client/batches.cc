#include "kahuna/client/batches.h"

#include <algorithm>
#include <utility>

#include "kahuna/client/keys.h"
#include "kahuna/client/partitions.h"
#include "kahuna/partition/format/position.h"
#include "runtime/check.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::client {
namespace {

constexpr size_t kBatchKeysMax = 1024, kBatchBytesMax = size_t{256} << 10;
constexpr size_t kBatchBytesPerKey = 64;  // of its table in the commit
constexpr size_t kBatchedKeysMin = 64;    // fewer writes go as single requests
constexpr size_t kBatchRequestsMax = 256;

flatbuffers::Offset<txn::Write> add_batched(flatbuffers::FlatBufferBuilder& builder,
                                            const BatchedWrite& write, uint64_t import_epoch,
                                            bool follows = false) {
  constexpr int64_t kAbsent = -1, kWhatever = -2;  // revisions of schemas/txn.fbs
  const int64_t revision = write.deletes       ? write.deletes->value()
                           : write.if_revision ? write.if_revision->value()
                           : write.if_absent   ? kAbsent
                                               : kWhatever;
  // A partition checks the revision only of a write that names a time.
  const uint64_t at = revision == kWhatever ? 0 : kLatest.value();
  const auto key = bytes_in(builder, write.key), value = bytes_in(builder, write.value);
  const auto events = bytes_in(builder, write.events);
  return txn::CreateWrite(builder, key, value, write.deletes.has_value(), write.ttl_ms, at,
                          revision, /*keeps=*/0, write.from_redis, /*identity=*/0, follows, events,
                          /*lease=*/0, /*place=*/0, /*attached=*/0, /*drains=*/false, import_epoch);
}

size_t batched_bytes(const BatchedWrite& write) {
  size_t bytes = kBatchBytesPerKey + write.key.size() + write.value.size();
  for (const BatchedWrite& each : write.companions) bytes += batched_bytes(each);
  return bytes;
}

// Single requests would not help if the batch may have happened, or if no leader answers.
bool ends_batches(ErrorCode code) {
  return did_it_happen(code) == Happened::kUnknown || code == ErrorCode::kUnavailable ||
         code == ErrorCode::kTimeout || code == ErrorCode::kClosed;
}

}  // namespace

void BatchWriter::write(std::vector<BatchedWrite> writes, Callback<void(Result<uint64_t>)> done) {
  CHECK(writes_.empty());
  refused_.clear();
  if (writes.empty()) return done(uint64_t{0});
  done_ = std::move(done);
  for (BatchedWrite& each : writes) {
    std::string position = partition::position_of(each.key);
    writes_.push_back({std::move(position), std::move(each)});
  }
  std::ranges::sort(writes_, {}, &Placed::position);
  if (writes_.size() < kBatchedKeysMin) return cut_batches(1);
  // Few batches of one bucket span a boundary, and its user often has no right to the survey.
  const bool is_one_bucket = partition::space_start(writes_.front().position) ==
                             partition::space_start(writes_.back().position);
  may_survey_ && !is_one_bucket ? read_boundaries() : cut_batches(kBatchKeysMax);
}

// The client's routes would not do: a node names only the partitions that other nodes lead.
void BatchWriter::read_boundaries() {
  list_partitions(client_, [this, self = shared_from_this()](const Result<Survey>& survey) {
    may_survey_ = survey.has_value();
    if (survey) {
      boundaries_.clear();
      for (const Survey::Partition& each : survey->partitions)
        boundaries_.push_back(partition::position_of_hash(each.start_hash) + each.start_key);
      std::ranges::sort(boundaries_);
    }
    cut_batches(kBatchKeysMax);
  });
}

void BatchWriter::cut_batches(size_t keys_max) {
  for (size_t end = 0; end < writes_.size();) {
    const size_t begin = end;
    const auto boundary = std::ranges::upper_bound(boundaries_, writes_[begin].position);
    for (size_t bytes = 0; end < writes_.size() && end - begin < keys_max; ++end) {
      const auto& [position, next] = writes_[end];
      bytes += batched_bytes(next);
      const bool is_beyond = boundary != boundaries_.end() && position >= *boundary;
      if (end > begin && (is_beyond || bytes > kBatchBytesMax)) break;
    }
    unsent_.push_back({begin, end});
  }
  std::ranges::reverse(unsent_);  // they are sent from the back
  send_more();
}

void BatchWriter::send_more() {
  while (!unsent_.empty() && in_flight_ < kBatchRequestsMax) {
    const Batch batch = unsent_.back();
    unsent_.pop_back();
    ++in_flight_;
    const BatchedWrite& first = writes_[batch.begin].write;
    batch.end - batch.begin == 1 && first.companions.empty() && !first.recreates &&
            import_epoch_ == 0
        ? send_single(batch.begin)
        : send_commit(batch);
  }
}

void BatchWriter::send_single(size_t index) {
  const BatchedWrite& write = writes_[index].write;
  auto done = [self = shared_from_this(), index](auto reply) {
    if (!reply) return self->on_reply(fail(std::move(reply.error())));
    if (!reply->done) self->refused_.push_back(std::move(self->writes_[index].write));
    self->on_reply(reply->done ? 1 : 0);
  };
  if (write.deletes)
    return remove_if(client_, write.key, {.if_revision = write.deletes}, std::move(done));
  const SetOptions conditions{.if_absent = write.if_absent, .if_revision = write.if_revision};
  if (write.ttl_ms == 0 && !write.from_redis && write.events.empty())
    return client_.set(write.key, write.value, conditions, std::move(done));
  std::string body = make_body([&](auto& builder) {
    const auto events = bytes_in(builder, write.events);
    keys::PutBuilder options(builder);
    options.add_events(events);
    options.add_ttl_ms(write.ttl_ms);
    options.add_flushable(write.from_redis);
    return options.Finish();
  });
  client_.ask({.kind = uint8_t(wire::RequestKind::Put),
               .writes = true,
               .key = write.key,
               .value = write.value,
               .body = std::move(body),
               .conditions = conditions},
              std::move(done));
}

void BatchWriter::send_commit(Batch batch) {
  Request request{.kind = uint8_t(wire::RequestKind::Commit),
                  .writes = true,
                  .key = writes_[batch.begin].write.key};
  request.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Write>> list;
    for (size_t i = batch.begin; i < batch.end; ++i) {
      const BatchedWrite& write = writes_[i].write;
      if (write.recreates)
        list.push_back(add_batched(
            builder, {.key = write.key, .deletes = write.if_revision, .events = write.events},
            import_epoch_));
      list.push_back(add_batched(builder, write, import_epoch_, /*follows=*/write.recreates));
      for (const BatchedWrite& each : writes_[i].write.companions)
        list.push_back(add_batched(builder, each, import_epoch_));
    }
    return txn::CreateTransaction(builder, 0, 0, builder.CreateVector(list));
  });
  client_.ask(std::move(request), [this, self = shared_from_this(), batch](Result<Reply> reply) {
    if (reply && reply->done) return on_reply(batch.end - batch.begin);
    const bool is_single = batch.end - batch.begin == 1;
    if (!reply && (is_single || ends_batches(reply.error().code)))
      return on_reply(fail(std::move(reply.error())));
    if (is_single) refused_.push_back(std::move(writes_[batch.begin].write));
    for (size_t i = batch.end; i > batch.begin && !is_single; --i) unsent_.push_back({i - 1, i});
    on_reply(0);
  });
}

void BatchWriter::on_reply(Result<uint64_t> written) {
  --in_flight_;
  if (written_ && written) *written_ += *written;
  if (written_ && !written) written_ = std::move(written);
  if (!written_) unsent_.clear();
  send_more();
  if (in_flight_ > 0) return;
  writes_.clear();
  std::exchange(done_, {})(std::exchange(written_, 0));
}

}  // namespace kahuna::client
