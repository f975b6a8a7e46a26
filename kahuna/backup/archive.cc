#include "kahuna/backup/archive.h"

#include <fmt/format.h>
#include <zstd.h>

#include <charconv>
#include <filesystem>

#include "kahuna/text/typed.h"

namespace kahuna::backup {
namespace {

// A key keeps these bytes, because existing backups may be encrypted with them.
std::string key_flaw(std::string_view key) {
  if (key.starts_with("\xff\xfe") || key.starts_with("\xfe\xff"))
    return "; this key's file is in UTF-16, so try it in UTF-8";
  return text::trimmed(key) == key ? "" : "; this key begins or ends with an invisible character";
}

constexpr std::string_view kMagic = "KAHUNAB2", kFirstMagic = "KAHUNAB1";
constexpr uint32_t kSummaryFrame = 1, kPageFrame = 2, kKeyFrame = 3, kPackedFrame = 4;
constexpr uint32_t kPayloadBytesMax = 8 << 20;
// A node compresses beside its loops.
constexpr int kZstdLevel = 1;

template <class T>
std::string_view bytes_of(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

struct Frame {
  uint32_t length = 0, kind = 0;
  uint64_t read_ms = 0, hash = 0;
  uint64_t hash_with(std::string_view payload) const {
    return hash64(as_bytes(payload),
                  hash64(as_bytes(bytes_of(*this)).first(offsetof(Frame, hash))));
  }
};
static_assert(sizeof(Frame) == 24 && sizeof(Summary) == 72);

uint64_t fold(uint64_t sum, uint64_t hash) {
  return hash64(as_bytes(bytes_of(hash)), sum);
}

struct FrameReader {
  std::string name;
  std::unique_ptr<Input> input;
  uint64_t offset = 0;
  Frame frame;
  std::string payload;
  std::optional<Cipher> cipher;

  std::unexpected<Error> damaged(std::string_view why) const {
    return fail(ErrorCode::kDamaged,
                fmt::format("{} is damaged near byte {}: {}; use another copy or another backup",
                            name, offset, why));
  }
  Result<> read(void* into, size_t bytes) {
    ASSIGN_OR_RETURN(const size_t got, input->read(static_cast<char*>(into), bytes));
    offset += got;
    return got == bytes ? Result<>() : damaged("its end is missing");
  }
  Result<> open(const std::string& path, const Access& access) {
    name = path == "-" ? "standard input" : path;
    ASSIGN_OR_RETURN(input, storage_of(path, access)->open(path));
    std::string magic(kMagic.size(), '\0');
    RETURN_IF_ERROR(read(magic.data(), magic.size()));
    if (magic == kMagic || magic == kFirstMagic) return {};
    if (magic.starts_with(kMagic.substr(0, kMagic.size() - 1)))
      return fail(ErrorCode::kVersion, name + " needs a newer version of this program");
    return fail(ErrorCode::kDamaged, name +
                                         " is not a backup; unpack it first if it is compressed. "
                                         "'kahuna import' reads a snapshot of etcd");
  }
  Result<> next() {
    RETURN_IF_ERROR(read(&frame, sizeof frame));
    if (frame.length > kPayloadBytesMax) return damaged("a length is impossible");
    payload.resize(frame.length);
    RETURN_IF_ERROR(read(payload.data(), payload.size()));
    if (frame.hash != frame.hash_with(payload)) return damaged("a checksum is wrong");
    return {};
  }
  Result<Summary> summary() const {
    Summary its;
    if (frame.kind != kSummaryFrame || payload.size() != sizeof its)
      return damaged("a summary is missing");
    payload.copy(reinterpret_cast<char*>(&its), sizeof its);
    return its;
  }

  Result<std::optional<Summary>> last_summary() {
    ASSIGN_OR_RETURN(const std::string tail, input->tail(sizeof(Frame) + sizeof(Summary)));
    tail.copy(reinterpret_cast<char*>(&frame), sizeof frame);
    payload = tail.substr(std::min(tail.size(), sizeof frame));
    if (const auto its = summary(); its && frame.hash == frame.hash_with(payload)) return *its;
    return std::nullopt;
  }

  // Returns the first summary, with the frame of the first page as the present one.
  Result<Summary> begin(const std::string& path, const Access& access) {
    RETURN_IF_ERROR(open(path, access));
    RETURN_IF_ERROR(next());
    ASSIGN_OR_RETURN(const Summary first, summary());
    RETURN_IF_ERROR(next());
    if (frame.kind != kKeyFrame) return first;
    if (access.passphrase.empty())
      return fail(ErrorCode::kInvalid, name + " is encrypted; name its key with --key-file");
    const std::string_view salt = std::string_view(payload).substr(0, Cipher::kSaltBytes);
    if (!cipher.emplace(access.passphrase, salt).open(payload.substr(salt.size()), bytes_of(first)))
      return fail(ErrorCode::kInvalid,
                  name + " is encrypted with another key" + key_flaw(access.passphrase));
    RETURN_IF_ERROR(next());
    return first;
  }

  Result<partition::DumpPage> page() {
    if (cipher) {
      std::optional<std::string> opened = cipher->open(payload, bytes_of(frame.read_ms));
      if (!opened || frame.kind != kPackedFrame) return damaged("a page was changed or moved");
      payload = *std::move(opened);
    }
    if (frame.kind == kPackedFrame) {
      const uint64_t size = ZSTD_getFrameContentSize(payload.data(), payload.size());
      std::string whole(size <= kPayloadBytesMax ? size : 0, '\0');
      if (ZSTD_decompress(whole.data(), whole.size(), payload.data(), payload.size()) !=
          whole.size())
        return damaged("a page cannot be unpacked");
      payload = std::move(whole);
    } else if (frame.kind != kPageFrame) {
      return damaged("a page is missing");
    }
    auto its = partition::decode_dump_page(payload);
    return its ? std::move(its) : damaged("a page is missing");
  }
};

}  // namespace

std::string Summary::id() const {
  std::string text = fmt::format("{:016x}{:016x}", at.value(), cluster.value());
  for (const size_t place : {20, 16, 12, 8}) text.insert(place, "-");
  return text;
}

std::optional<Summary> parse_id(std::string_view id) {
  std::string digits(id);
  std::erase(digits, '-');
  if (digits.size() != 32) return std::nullopt;
  uint64_t at = 0, cluster = 0;
  std::from_chars(digits.data(), digits.data() + 16, at, 16);
  std::from_chars(digits.data() + 16, digits.data() + 32, cluster, 16);
  const Summary named{ClusterId(cluster), Timestamp(at)};
  return named.id() == id ? std::optional(named) : std::nullopt;
}

Result<> ArchiveWriter::begin(const std::string& path, const Summary& summary,
                              const Access& access) {
  ASSIGN_OR_RETURN(output_, storage_of(path, access)->create(path));
  RETURN_IF_ERROR(output_->write(kMagic));
  bytes_ = kMagic.size();
  RETURN_IF_ERROR(write_frame(kSummaryFrame, 0, bytes_of(summary)));
  if (access.passphrase.empty()) return {};
  const std::string salt = Cipher::draw_salt();
  cipher_.emplace(access.passphrase, salt);
  RETURN_IF_ERROR(write_frame(kKeyFrame, 0, salt + cipher_->seal({}, bytes_of(summary))));
  return {};
}

Result<uint64_t> ArchiveWriter::write_frame(uint32_t kind, uint64_t read_ms,
                                            std::string_view payload) {
  Frame frame{static_cast<uint32_t>(payload.size()), kind, read_ms};
  frame.hash = frame.hash_with(payload);
  for (const std::string_view part : {bytes_of(frame), payload})
    RETURN_IF_ERROR(output_->write(part));
  bytes_ += sizeof frame + payload.size();
  return frame.hash;
}

Result<> ArchiveWriter::add(std::string_view page, uint64_t read_ms) {
  std::string packed(ZSTD_compressBound(page.size()), '\0');
  const size_t size =
      ZSTD_compress(packed.data(), packed.size(), page.data(), page.size(), kZstdLevel);
  if (ZSTD_isError(size) != 0) return fail(ErrorCode::kIo, ZSTD_getErrorName(size));
  packed.resize(size);
  if (cipher_) packed = cipher_->seal(packed, bytes_of(read_ms));
  ASSIGN_OR_RETURN(const uint64_t hash, write_frame(kPackedFrame, read_ms, packed));
  pages_hash_ = fold(pages_hash_, hash);
  return {};
}

Result<Summary> ArchiveWriter::finish(Summary summary) {
  summary.pages_hash = pages_hash_;
  summary.bytes = bytes_ + sizeof(Frame) + sizeof summary;
  RETURN_IF_ERROR(write_frame(kSummaryFrame, 0, bytes_of(summary)));
  RETURN_IF_ERROR(output_->finish());
  output_.reset();
  return summary;
}

void ArchiveWriter::abandon() {
  if (output_) std::exchange(output_, nullptr)->abandon();
}

Result<Summary> read_archive(const std::string& path, const Access& access,
                             const PageVisitor& visit) {
  FrameReader in;
  ASSIGN_OR_RETURN(const Summary first, in.begin(path, access));
  std::string position;
  uint64_t records = 0, pages_hash = 0;
  do {
    ASSIGN_OR_RETURN(const partition::DumpPage page, in.page());
    if (page.from != position) return in.damaged("a page is missing");
    const auto its = page.records();
    if (!its) return in.damaged(its.error().text);
    records += its->size();
    pages_hash = fold(pages_hash, in.frame.hash);
    if (visit) RETURN_IF_ERROR(visit(first, page, in.frame.read_ms));
    position = page.next;
    RETURN_IF_ERROR(in.next());
  } while (!position.empty());
  ASSIGN_OR_RETURN(const Summary last, in.summary());
  if (last.id() != first.id() || last.since != first.since || last.records != records ||
      last.pages_hash != pages_hash)
    return in.damaged("its pages do not match its summary");
  char more = 0;
  ASSIGN_OR_RETURN(const size_t got, in.input->read(&more, 1));
  return got == 0 ? Result<Summary>(last) : in.damaged("other data follows its end");
}

Result<std::optional<Summary>> read_last_summary(const std::string& path, const Access& access) {
  FrameReader in;
  ASSIGN_OR_RETURN(in.input, storage_of(path, access)->open(path));
  return in.last_summary();
}

Result<Summary> read_summary(const std::string& path, const Access& access) {
  FrameReader in;
  RETURN_IF_ERROR(in.open(path, access));
  ASSIGN_OR_RETURN(const std::optional<Summary> summary, in.last_summary());
  if (summary) return *summary;
  return fail(
      ErrorCode::kDamaged,
      path + " is damaged: its end is missing or wrong; use another copy or another backup");
}

Result<> check_key(const std::string& path, const Access& access) {
  // A pipe can be read only once.
  if (std::error_code code; !is_in_s3(path) && !std::filesystem::is_regular_file(path, code))
    return {};
  const Result<Summary> first = FrameReader().begin(path, access);
  return first || first.error().code != ErrorCode::kInvalid ? Result<>() : fail(first.error());
}

Result<bool> has_same_key(const std::string& path, const Access& access) {
  FrameReader in;
  const Result<Summary> first = in.begin(path, access);
  if (!first && first.error().code == ErrorCode::kIo) return fail(first.error());
  return first && in.cipher.has_value() == !access.passphrase.empty();
}

}  // namespace kahuna::backup
