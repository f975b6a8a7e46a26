// Encodes the reads and writes of an Attempt: for checks, and for its commit, whole or in pieces.
#include "kahuna/txn/attempt_state.h"
#include "kahuna/txn/receipts.h"

namespace kahuna::txn {

std::string Attempt::State::confirm_body(Timestamp read_at, const std::set<Range>& ranges,
                                         uint32_t attempt) {
  return make_body([&](auto& builder) {
    ReadList all;
    for (const Range& range : ranges) {
      const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
      all.push_back(CreateRead(builder, from, to));
    }
    return CreateConfirm(builder, read_at.value(), builder.CreateVector(all), 0, attempt);
  });
}

std::string Attempt::State::local_read_body(bool names_earlier, bool checks_only) const {
  return make_body([&](auto& builder) {
    if (!names_earlier) return CreateLocalRead(builder, 0, checks_only);
    ReadList all;
    for (const auto& [range, read] : reads.all()) all.push_back(put_read(builder, range, read));
    return CreateLocalRead(builder, builder.CreateVector(all), checks_only);
  });
}

flatbuffers::Offset<Read> Attempt::State::put_read(flatbuffers::FlatBufferBuilder& builder,
                                                   const Range& range, const Read& read) {
  const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
  return CreateRead(builder, from, to, read.at.value(), read.revision, read.sum.has_value(),
                    read.sum.value_or(0), read.identity);
}

void Attempt::State::put_fences(flatbuffers::FlatBufferBuilder& builder, ReadList& list) const {
  for (const auto& [position, identity] : reads.fences())
    list.push_back(CreateRead(builder, bytes_in(builder, position), 0, kLatest.value(), INT64_MAX,
                              false, 0, identity));
}

void Attempt::State::put_writes(flatbuffers::FlatBufferBuilder& builder, const std::string& key,
                                const Write& last, WriteList& list) const {
  const auto name = bytes_in(builder, key);
  const Read since = reads.first_read_of(partition::position_of(key));
  bool follows = false;
  const auto add = [&](const Write& each) {
    const auto value = each.value ? bytes_in(builder, *each.value) : 0;
    list.push_back(CreateWrite(builder, name, value, !each.value, each.ttl_ms(), since.at.value(),
                               since.revision, static_cast<uint8_t>(each.keeps), options.flushable,
                               since.identity, std::exchange(follows, true),
                               bytes_in(builder, each.events), each.attachment.lease,
                               each.attachment.place, each.attachment.stamp, drains, import_epoch));
  };
  for (auto [kept, end] = writes.kept().equal_range(key); kept != end; ++kept) add(kept->second);
  add(last);
}

std::string Attempt::State::body(const CommitAs& how, const Upload* upload) const {
  return make_body([&, this](auto& builder) {
    ReadList all_reads;
    WriteList all_writes;
    if (!upload) {
      put_fences(builder, all_reads);
      for (const auto& [range, read] : reads.all())
        if (is_validated(read)) all_reads.push_back(put_read(builder, range, read));
      for (const auto& [key, write] : writes.last()) put_writes(builder, key, write, all_writes);
    }
    const auto its_reads =
        validates_reads() || reads.has_conditions() ? builder.CreateVector(all_reads) : 0;
    const auto its_writes = builder.CreateVector(all_writes);
    const auto receipts = put_receipts(builder, how.receipts);
    ReadList other_reads;
    WriteList other_writes;
    for (const auto& [its, as_of] : included) {
      for (auto [range, read] : its->reads.all()) {
        read.at = as_of;
        other_reads.push_back(put_read(builder, range, read));
      }
      for (const auto& [key, write] : its->writes.last())
        its->put_writes(builder, key, write, other_writes);
    }
    const auto ephemeral_reads = other_reads.empty() ? 0 : builder.CreateVector(other_reads);
    const auto ephemeral_writes = other_writes.empty() ? 0 : builder.CreateVector(other_writes);
    return CreateTransaction(builder, age_.value(), its_reads, its_writes, 0, 0, 0, locks.session(),
                             bytes_in(builder, how.note), how.records_outcome, receipts,
                             takes_automatic_locks(), upload, ephemeral_reads, ephemeral_writes);
  });
}

Attempt::State::EphemeralSize Attempt::State::ephemeral_size() const {
  EphemeralSize size;
  for (const auto& [its, as_of] : included) {
    size.reads += its->reads.all().size();
    size.writes += its->writes.last().size();
    size.bytes += its->commit_size().bytes;
  }
  return size;
}

CommitSize Attempt::State::commit_size() const {
  CommitSize size{.bytes = writes.bytes(), .ephemeral_bytes = ephemeral_size().bytes};
  for (const auto& [range, read] : reads.all())
    if (is_validated(read)) size.add(range.first.size() + range.second.size());
  // The record of a transaction over several partitions names each key again.
  for (const auto& write : writes.last()) size.add(write.first.size() + write.second.events.size());
  for (const auto& write : writes.kept()) size.add(write.first.size() + write.second.events.size());
  return size;
}

CommitPieces Attempt::State::pieces(CommitAs how, CommitSize total) {
  CommitPieces all{.size = total, .writes = writes.last().size()};
  all.commit = std::bind_front(&State::body, shared_from_this(), std::move(how));
  all.next = [this, read = reads.all().begin(),
              write = writes.last().begin()](const Upload& upload) mutable {
    if (upload.number() > 0 && read == reads.all().end() && write == writes.last().end())
      return std::string();
    return make_body([&](auto& builder) {
      CommitSize size;
      ReadList its_reads;
      WriteList its_writes;
      if (upload.number() == 0) put_fences(builder, its_reads);
      for (; read != reads.all().end(); ++read) {
        if (!is_validated(read->second)) continue;
        if (!size.add_to_piece(read->first.first.size() + read->first.second.size())) break;
        its_reads.push_back(put_read(builder, read->first, read->second));
      }
      for (; write != writes.last().end(); ++write) {
        const std::optional<std::string>& value = write->second.value;
        if (!size.add_to_piece(write->first.size() + (value ? value->size() : 0))) break;
        put_writes(builder, write->first, write->second, its_writes);
      }
      const auto list = builder.CreateVector(its_reads);
      return CreateTransaction(builder, 0, list, builder.CreateVector(its_writes), 0, 0, 0, 0, 0,
                               false, 0, false, &upload);
    });
  };
  return all;
}

}  // namespace kahuna::txn
