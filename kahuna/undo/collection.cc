#include "kahuna/undo/collection.h"

#include <algorithm>
#include <charconv>
#include <cstring>

#include "kahuna/client/batches.h"
#include "kahuna/client/keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/undo/snapshot_source.h"
#include "runtime/hash.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::undo {
namespace {

class TreeWriter {
 public:
  TreeWriter(client::Client& client, const StoredKey& past, const Record& present, Timestamp at)
      : client_(client),
        past_(past),
        key_(partition::key_of(past.record.position)),
        at_(at),
        // A repeated undo gets the same id, so it overwrites the pages of an interrupted one.
        tree_(hash64(as_bytes(past.record.value), present.version.value())) {
    for (const auto& [number, page] : past.pages) tree_ = hash64(as_bytes(page), tree_ + number);
  }

  Result<bool> run(Suspend s) {
    ASSIGN_OR_RETURN(const bool is_written, write(s));
    if (is_written) return true;
    // A concurrent undo may have completed the same tree.
    const auto start = [&](auto done) { client::read(client_, key_, {}, std::move(done)); };
    ASSIGN_OR_RETURN(const auto found, await<Result<std::optional<client::Found>>>(s, start));
    if (!found || partition::tree_of(found->value.value) != tree_)
      RETURN_IF_ERROR(send_pages(s, /*deletes=*/true));
    return false;
  }

 private:
  using Writes = std::vector<client::BatchedWrite>;

  Result<bool> write(Suspend s) {
    ASSIGN_OR_RETURN(const bool has_pages, send_pages(s, /*deletes=*/false));
    if (!has_pages) return false;
    std::string value = past_.record.value;
    if (!MUTANT(undo_names_the_dropped_tree))
      std::memcpy(&value[partition::kTreeBegin.size()], &tree_, sizeof tree_);
    return commit(s, {{key_, value, ttl_ms_of(past_.record, s.fibers().clock().now())}},
                  /*deletes=*/false);
  }

  Result<bool> send_pages(Suspend s, bool deletes) {
    constexpr size_t kPagesMax = 512, kBytesMax = size_t{256} << 10;
    for (auto next = past_.pages.begin(); next != past_.pages.end();) {
      Writes writes;
      for (size_t bytes = 0; next != past_.pages.end() && writes.size() < kPagesMax; ++next) {
        bytes += key_.size() + next->second.size();
        if (bytes > kBytesMax && !writes.empty()) break;
        writes.push_back(
            {partition::page_key(key_, tree_, next->first), deletes ? "" : next->second});
      }
      ASSIGN_OR_RETURN(const bool is_done, commit(s, writes, deletes));
      if (!is_done) return false;
    }
    return true;
  }

  // All but deletions demand that the key is unchanged, so no late write alters a tree in use.
  Result<bool> commit(Suspend s, const Writes& writes, bool deletes) {
    client::Request request{.kind = static_cast<uint8_t>(wire::RequestKind::Commit),
                            .writes = true,
                            .key = writes.front().key};
    request.body = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<txn::Read>> reads;
      if (!deletes && !MUTANT(undo_overwrites_a_later_collection))
        reads.push_back(
            txn::CreateRead(builder, bytes_in(builder, past_.record.position), 0, at_.value()));
      std::vector<flatbuffers::Offset<txn::Write>> list;
      for (const client::BatchedWrite& each : writes) {
        const auto key = bytes_in(builder, each.key), value = bytes_in(builder, each.value);
        txn::WriteBuilder write(builder);
        write.add_key(key);
        write.add_value(value);
        write.add_deletes(deletes);
        write.add_ttl_ms(each.ttl_ms);
        write.add_flushable(past_.record.type == partition::kFlushableType);
        list.push_back(write.Finish());
      }
      return txn::CreateTransactionDirect(builder, 0, &reads, &list);
    });
    ASSIGN_OR_RETURN(const client::Reply reply, call(s, client_, std::move(request)));
    return reply.done;
  }

  client::Client& client_;
  const StoredKey& past_;
  const std::string key_;
  const Timestamp at_;
  uint64_t tree_;
};

void add_if_its_page(StoredKey& stored, Record page) {
  const std::optional<uint64_t> tree = partition::tree_of(stored.record.value);
  if (!tree || !page.is_alive) return;
  const std::string name = partition::key_of(page.position);
  const char* digits = &name[partition::kPagePrefix.size()];
  uint32_t number = 0;
  std::from_chars(digits + partition::kTreeDigits, digits + partition::kPageDigits, number, 16);
  if (number != 0 &&
      name == partition::page_key(partition::key_of(stored.record.position), *tree, number))
    stored.pages[number] = std::move(page.value);
}

}  // namespace

Result<std::optional<StoredKey>> next_key(Suspend s, Cursor& cursor) {
  std::optional<StoredKey> stored;
  for (;;) {
    ASSIGN_OR_RETURN(const Record* next, cursor.peek(s));
    const bool is_page = next && partition::owner_bytes_of_page(next->position) > 0;
    if (!next || (stored && !is_page)) return stored;
    Record record = cursor.take();
    if (stored)
      add_if_its_page(*stored, std::move(record));
    else if (!is_page)
      stored = {std::move(record)};
  }
}

bool has_same_value(const StoredKey& one, const StoredKey& other) {
  const std::string_view left = one.record.value, right = other.record.value;
  const bool are_trees = partition::tree_of(left) && partition::tree_of(right);
  const size_t from = are_trees ? partition::kTreeBegin.size() + sizeof(uint64_t) : 0;
  return left.substr(from) == right.substr(from) && one.pages == other.pages;
}

uint64_t ttl_ms_of(const Record& record, Time now) {
  if (!record.deadline || MUTANT(undo_drops_the_deadline)) return 0;
  return static_cast<uint64_t>(std::max<int64_t>((*record.deadline - now).millis(), 1));
}

Result<bool> write_tree(Suspend s, client::Client& client, const StoredKey& past,
                        const Record& present, Timestamp at) {
  return TreeWriter(client, past, present, at).run(s);
}

}  // namespace kahuna::undo
