#include "kahuna/partition/indexes/operation_table.h"

#include <utility>

#include "runtime/check.h"
#include "runtime/random.h"

namespace kahuna::partition {

Reply OperationTable::Record::reply() const {
  Reply reply{.revision = revision, .stamp = reply_stamp, .version = version};
  if (!rest) return reply;
  reply.outcome = Outcome(rest[0]);
  reply.body.assign(&rest[2], uint8_t(rest[1]));
  return reply;
}

uint64_t OperationTable::Segment::hash(uint64_t client, uint64_t sequence) const {
  return detail::finalize(client ^ detail::finalize(sequence + seed + 0x9e3779b97f4a7c15ull));
}

const OperationTable::Record* OperationTable::Segment::find(uint64_t client, uint64_t sequence,
                                                            size_t evicted) const {
  const Record* found = nullptr;
  index.find(hash(client, sequence), [&](uint32_t number) {
    const size_t place = (number - first) % kNumbers;
    const Record& record = records[place];
    if (place >= evicted && record.client == client && record.sequence == sequence) found = &record;
    return found != nullptr;
  });
  return found;
}

[[gnu::flatten]] std::optional<Reply> OperationTable::find(uint64_t client, uint64_t sequence) const {
  const Record* found = own_.find(client, sequence, 0);
  for (size_t i = 0; !found && i < shared_.size(); ++i)
    found = shared_[i]->find(client, sequence, i == 0 ? evicted_ : 0);
  return found ? std::optional(found->reply()) : std::nullopt;
}

const OperationTable::Record& OperationTable::at(size_t place) const {
  if (place >= shared_size_) return own_.records[place - shared_size_];
  auto segment = shared_.begin();
  for (place += evicted_; place >= (*segment)->records.size(); ++segment)
    place -= (*segment)->records.size();
  return (*segment)->records[place];
}

OperationRow OperationTable::operator[](size_t place) const {
  const Record& record = at(place);
  return {record.client, record.sequence, record.stamp, record.reply()};
}

[[gnu::flatten]] void OperationTable::append(uint64_t client, uint64_t sequence, Watermark stamp,
                                             const Reply& reply) {
  static_assert(kReplyBodyBytesMax <= UINT8_MAX);
  CHECK_LT(size(), kNumbers);
  Record record{client, sequence, stamp, reply.stamp, reply.version, reply.revision, {}};
  if (reply.outcome != Outcome::kDone || !reply.body.empty()) {
    record.rest = std::make_unique<char[]>(3 + reply.body.size());
    record.rest[0] = char(reply.outcome);
    record.rest[1] = char(reply.body.size());
    reply.body.copy(&record.rest[2], reply.body.size());
  }
  own_.index.insert(own_.hash(client, sequence),
                    (own_.first + uint32_t(own_.records.size())) % kNumbers);
  own_.records.push_back(std::move(record));
}

void OperationTable::evict_oldest() {
  if (shared_size_ > 0) {
    --shared_size_;
    if (++evicted_ < shared_.front()->records.size()) return;
    shared_.erase(shared_.begin());
    evicted_ = 0;
    return;
  }
  CHECK(!own_.records.empty());
  const Record& oldest = own_.records.front();
  own_.index.erase(own_.hash(oldest.client, oldest.sequence), own_.first);
  own_.index.shrink();
  own_.records.pop_front();
  own_.first = (own_.first + 1) % kNumbers;
}

std::shared_ptr<const OperationTable> OperationTable::share() {
  if (shared_.size() == kSharedMax && !own_.records.empty()) {
    OperationTable joined(own_.seed);
    for (size_t i = 0; i < size(); ++i) joined.append((*this)[i]);
    *this = std::move(joined);
  }
  if (!own_.records.empty()) {
    shared_size_ += own_.records.size();
    shared_.push_back(std::make_shared<Segment>(std::exchange(own_, {.seed = own_.seed})));
  }
  auto shared = std::make_shared<OperationTable>();
  shared->inherit(*this);
  return shared;
}

void OperationTable::inherit(const OperationTable& shared) {
  CHECK(shared.own_.records.empty());
  shared_ = shared.shared_;
  evicted_ = shared.evicted_;
  shared_size_ = shared.shared_size_;
  own_ = {.seed = own_.seed};
}

}  // namespace kahuna::partition
