#include "kahuna/cli/data/etcd_snapshot.h"

#include <functional>

#include "kahuna/keyspace/bolt.h"
#include "net/codec/grpc/message.h"
#include "runtime/digest.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::cli {
namespace {

namespace bolt = keyspace::bolt;

std::unexpected<Error> damaged_snapshot(const std::string& why) {
  return fail(ErrorCode::kInvalid, "the snapshot is damaged: " + why + "; save it again");
}

// Zeros if the bytes end before it.
template <class Struct>
Struct struct_at(std::string_view bytes, size_t offset) {
  Struct value{};
  if (offset <= bytes.size() && sizeof value <= bytes.size() - offset)
    bytes.copy(reinterpret_cast<char*>(&value), sizeof value, offset);
  return value;
}

int64_t big_endian_at(std::string_view bytes, size_t offset) {
  return static_cast<int64_t>(std::byteswap(struct_at<uint64_t>(bytes, offset)));
}

class BoltFile {
 public:
  using Visit = std::function<Result<>(std::string_view key, std::string_view value)>;

  Result<> open(std::string_view bytes) {
    const auto meta_at = [bytes](size_t offset) {
      const auto meta = struct_at<bolt::Meta>(bytes, offset + sizeof(bolt::PageHead));
      return meta.checksum == meta.sum() && meta.version == bolt::kVersion ? std::optional(meta)
                                                                           : std::nullopt;
    };
    const std::optional<bolt::Meta> first = meta_at(0);
    const std::optional<bolt::Meta> second =
        meta_at(struct_at<bolt::Meta>(bytes, sizeof(bolt::PageHead)).page_bytes);
    const std::optional<bolt::Meta> meta =
        !first || (second && second->transaction > first->transaction) ? second : first;
    if (!meta || meta->page_bytes < 512) return damaged_snapshot("its first pages are wrong");
    if (meta->pages > bytes.size() / meta->page_bytes)
      return damaged_snapshot("its end is missing");
    bytes_ = bytes.substr(0, meta->pages * meta->page_bytes);
    page_bytes_ = meta->page_bytes;
    visited_.assign(meta->pages, false);
    return visit_page(meta->root.root, 0, [this](std::string_view name, std::string_view value) {
      buckets_[name] = value;
      return Result<>();
    });
  }

  bool has(std::string_view bucket) const { return buckets_.contains(bucket); }
  // In the order of the keys.
  Result<> visit(std::string_view bucket, const Visit& visit) {
    if (!has(bucket)) return {};
    const std::string_view value = buckets_[bucket];
    if (value.size() < sizeof(bolt::Bucket)) return damaged_snapshot("a bucket is cut short");
    const uint64_t root = struct_at<bolt::Bucket>(value, 0).root;
    return root != 0 ? visit_page(root, 0, visit)
                     : visit_node(value.substr(sizeof(bolt::Bucket)), 0, visit);
  }

 private:
  static constexpr size_t kBoltDepthMax = 32;

  Result<> visit_page(uint64_t id, size_t depth, const Visit& visit) {
    if (id >= visited_.size() || visited_[id] || depth > kBoltDepthMax)
      return damaged_snapshot("a link between pages is wrong");
    visited_[id] = true;
    const std::string_view rest = bytes_.substr(id * page_bytes_);
    return visit_node(
        rest.substr(0, (struct_at<bolt::PageHead>(rest, 0).overflow + size_t{1}) * page_bytes_),
        depth, visit);
  }

  Result<> visit_node(std::string_view page, size_t depth, const Visit& visit) {
    const auto head = struct_at<bolt::PageHead>(page, 0);
    if ((head.flags != bolt::kBranch && head.flags != bolt::kLeaf) ||
        (head.count + size_t{1}) * sizeof head > page.size())
      return damaged_snapshot("a page is malformed");
    for (size_t at = sizeof head; at <= head.count * sizeof head; at += sizeof head) {
      if (head.flags == bolt::kBranch) {
        RETURN_IF_ERROR(
            visit_page(struct_at<bolt::BranchElement>(page, at).page, depth + 1, visit));
        continue;
      }
      const auto element = struct_at<bolt::LeafElement>(page, at);
      const size_t key = at + element.offset;
      if (key + element.key_bytes + element.value_bytes > page.size())
        return damaged_snapshot("an entry leaves its page");
      RETURN_IF_ERROR(visit(page.substr(key, element.key_bytes),
                            page.substr(key + element.key_bytes, element.value_bytes)));
    }
    return {};
  }

  std::string_view bytes_;
  size_t page_bytes_ = 0;
  std::vector<bool> visited_;
  std::map<std::string_view, std::string_view> buckets_;
};

Result<> add_change(EtcdSnapshot& snapshot, std::string_view key, std::string_view value) {
  using In = etcdpb::Pair;
  const gateway::grpc::Fields pair(value);
  const int64_t revision = big_endian_at(key, 0);
  if (key.size() < bolt::kRevisionKeyBytes || !pair.is_valid() || pair.bytes(In::kKey).empty())
    return damaged_snapshot("a key is malformed");
  snapshot.revision = std::max(snapshot.revision, revision);
  if (key.size() > bolt::kRevisionKeyBytes) {
    snapshot.keys.erase(pair.bytes(In::kKey));
    return {};
  }
  if (pair.number(In::kModRevision) != revision || pair.number(In::kCreateRevision) < 1 ||
      pair.number(In::kCreateRevision) > revision || pair.number(In::kVersion) < 1)
    return damaged_snapshot("the revisions of a key are wrong");
  const auto order = std::clamp<int64_t>(big_endian_at(key, sizeof revision + 1), 0, UINT32_MAX);
  snapshot.keys[pair.bytes(In::kKey)] = {value, static_cast<uint32_t>(order)};
  return {};
}

Result<> read_accounts(BoltFile& file, accounts::Accounts& all) {
  RETURN_IF_ERROR(file.visit("auth", [&](std::string_view name, std::string_view value) {
    if (name == "authEnabled") all.is_enabled = value.starts_with('\1');
    if (name == "authRevision") all.revision = std::max<int64_t>(big_endian_at(value, 0), 1);
    return Result<>();
  }));
  RETURN_IF_ERROR(file.visit("authUsers", [&](std::string_view, std::string_view value) {
    return accounts::add_user(all, value) ? Result<>() : damaged_snapshot("a user is malformed");
  }));
  return file.visit("authRoles", [&](std::string_view, std::string_view value) {
    return accounts::add_role(all, value) ? Result<>() : damaged_snapshot("a role is malformed");
  });
}

}  // namespace

bool is_etcd_snapshot(std::string_view bytes) {
  return struct_at<uint32_t>(bytes, sizeof(bolt::PageHead)) == bolt::kMagic;
}

Result<EtcdSnapshot> read_etcd_snapshot(std::string_view bytes) {
  constexpr size_t kSectorBytes = 512;
  const bool has_checksum = bytes.size() % kSectorBytes == Sha256::kBytes;
  if (has_checksum) {
    const std::string_view digest = bytes.substr(bytes.size() - Sha256::kBytes);
    bytes.remove_suffix(digest.size());
    if (sha256(bytes) != digest) return damaged_snapshot("its SHA-256 is wrong");
  } else if (bytes.size() % kSectorBytes != 0) {
    return damaged_snapshot("its end is missing");
  }
  BoltFile file;
  RETURN_IF_ERROR(file.open(bytes));
  if (!file.has("key"))
    return fail(ErrorCode::kInvalid, "the file is a bbolt database, but not one of etcd");
  EtcdSnapshot snapshot;
  snapshot.has_checksum = has_checksum;
  RETURN_IF_ERROR(file.visit("key", std::bind_front(add_change, std::ref(snapshot))));
  RETURN_IF_ERROR(file.visit("meta", [&](std::string_view name, std::string_view value) {
    if (name.ends_with("CompactRev"))
      snapshot.revision = std::max(snapshot.revision, big_endian_at(value, 0));
    return Result<>();
  }));
  RETURN_IF_ERROR(file.visit("lease", [&](std::string_view, std::string_view value) -> Result<> {
    const gateway::grpc::Fields lease(value);
    if (!lease.is_valid() || lease.number(etcdpb::StoredLease::kId) == 0)
      return damaged_snapshot("a lease is malformed");
    snapshot.leases[lease.number(etcdpb::StoredLease::kId)] = std::clamp(
        lease.number(etcdpb::StoredLease::kTtl), keyspace::kLeaseSecondsMin, keyspace::kSecondsMax);
    return {};
  }));
  RETURN_IF_ERROR(read_accounts(file, snapshot.accounts));
  return snapshot;
}

keyspace::Pair pair_of(const EtcdSnapshot::Change& change) {
  const gateway::grpc::Fields its(change.pair);
  return {its.text(etcdpb::Pair::kKey),
          its.text(etcdpb::Pair::kValue),
          its.number(etcdpb::Pair::kCreateRevision),
          its.number(etcdpb::Pair::kModRevision),
          its.number(etcdpb::Pair::kVersion),
          its.number(etcdpb::Pair::kLease)};
}

}  // namespace kahuna::cli
