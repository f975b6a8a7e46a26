#include "kahuna/backup/archive.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "kahuna/backup/place.h"

namespace kahuna::backup {
namespace {

constexpr std::string_view kMagic = "KAHUNAB1";
constexpr uint32_t kSummaryFrame = 1, kPageFrame = 2;
constexpr uint32_t kPayloadBytesMax = 8 << 20;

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
  OpenFile file;
  uint64_t offset = 0;
  Frame frame;
  std::string payload;

  std::unexpected<Error> damaged(std::string_view why) const {
    return fail(ErrorCode::kDamaged,
                fmt::format("{} is damaged near byte {}: {}; use another copy or another backup",
                            name, offset, why));
  }
  Result<> read(void* into, size_t bytes) {
    const size_t got = std::fread(into, 1, bytes, file.get());
    offset += got;
    if (got == bytes) return {};
    return std::ferror(file.get()) != 0 ? system_failure("read " + name)
                                        : damaged("its end is missing");
  }
  Result<> open(const std::string& path) {
    name = path == "-" ? "standard input" : path;
    file.reset(path == "-" ? fdopen(dup(STDIN_FILENO), "r") : std::fopen(path.c_str(), "re"));
    if (!file) return system_failure("open " + name);
    std::string magic(kMagic.size(), '\0');
    RETURN_IF_ERROR(read(magic.data(), magic.size()));
    if (magic == kMagic) return {};
    if (magic.starts_with(kMagic.substr(0, kMagic.size() - 1)))
      return fail(ErrorCode::kVersion, name + " needs a newer version of this program");
    return fail(ErrorCode::kDamaged,
                name + " is not a backup; unpack it first if it is compressed");
  }
  Result<> next() {
    RETURN_IF_ERROR(read(&frame, sizeof frame));
    if (frame.length > kPayloadBytesMax) return damaged("a length is impossible");
    payload.resize(frame.length);
    RETURN_IF_ERROR(read(payload.data(), payload.size()));
    if (frame.hash != frame.hash_with(payload)) return damaged("a checksum is wrong");
    return {};
  }
  Result<Summary> next_summary() {
    RETURN_IF_ERROR(next());
    Summary summary;
    if (frame.kind != kSummaryFrame || payload.size() != sizeof summary)
      return damaged("a summary is missing");
    payload.copy(reinterpret_cast<char*>(&summary), sizeof summary);
    return summary;
  }
};

}  // namespace

std::string Summary::id() const {
  std::string text = fmt::format("{:016x}{:016x}", at.value(), cluster.value());
  for (const size_t place : {20, 16, 12, 8}) text.insert(place, "-");
  return text;
}

Result<> ArchiveWriter::begin(const std::string& path, const Summary& summary) {
  path_ = path;
  const int descriptor = path == "-" ? dup(STDOUT_FILENO)
                                     : ::open((path + ".partial").c_str(),
                                              O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor >= 0) file_.reset(fdopen(descriptor, "w"));
  if (!file_) return system_failure("create " + path);
  bytes_ = std::fwrite(kMagic.data(), 1, kMagic.size(), file_.get());
  RETURN_IF_ERROR(write_frame(kSummaryFrame, 0, bytes_of(summary)));
  return {};
}

Result<uint64_t> ArchiveWriter::write_frame(uint32_t kind, uint64_t read_ms,
                                            std::string_view payload) {
  Frame frame{static_cast<uint32_t>(payload.size()), kind, read_ms};
  frame.hash = frame.hash_with(payload);
  for (const std::string_view part : {bytes_of(frame), payload})
    if (std::fwrite(part.data(), 1, part.size(), file_.get()) != part.size())
      return system_failure("write the backup");
  bytes_ += sizeof frame + payload.size();
  return frame.hash;
}

Result<> ArchiveWriter::add(std::string_view page, uint64_t read_ms) {
  constexpr uint64_t kStep = 256 << 10;
  const uint64_t from = bytes_ / kStep * kStep;
  ASSIGN_OR_RETURN(const uint64_t hash, write_frame(kPageFrame, read_ms, page));
  pages_hash_ = fold(pages_hash_, hash);
  // One large sync at the end would delay the journal of a node on the same disk.
  if (const uint64_t to = bytes_ / kStep * kStep; to > from)
    sync_file_range(fileno(file_.get()), off_t(from), off_t(to - from), SYNC_FILE_RANGE_WRITE);
  return {};
}

Result<Summary> ArchiveWriter::finish(Summary summary) {
  summary.pages_hash = pages_hash_;
  summary.bytes = bytes_ + sizeof(Frame) + sizeof summary;
  RETURN_IF_ERROR(write_frame(kSummaryFrame, 0, bytes_of(summary)));
  // A pipe cannot be synced.
  if (std::fflush(file_.get()) != 0 || (fsync(fileno(file_.get())) != 0 && errno != EINVAL))
    return system_failure("write the backup");
  if (path_ != "-") RETURN_IF_ERROR(move_durably(path_ + ".partial", path_));
  file_.reset();
  return summary;
}

ArchiveWriter::~ArchiveWriter() {
  if (file_ && path_ != "-") unlink((path_ + ".partial").c_str());
}

Result<Summary> read_archive(const std::string& path, const PageVisitor& visit) {
  FrameReader in;
  RETURN_IF_ERROR(in.open(path));
  ASSIGN_OR_RETURN(const Summary first, in.next_summary());
  std::string position;
  uint64_t records = 0, pages_hash = 0;
  do {
    RETURN_IF_ERROR(in.next());
    const auto page = partition::decode_dump_page(in.payload);
    if (in.frame.kind != kPageFrame || !page || page->from != position)
      return in.damaged("a page is missing");
    const auto its = page->records();
    if (!its) return in.damaged(its.error().text);
    records += its->size();
    pages_hash = fold(pages_hash, in.frame.hash);
    if (visit) RETURN_IF_ERROR(visit(first, *page, in.frame.read_ms));
    position = page->next;
  } while (!position.empty());
  ASSIGN_OR_RETURN(const Summary last, in.next_summary());
  if (last.id() != first.id() || last.records != records || last.pages_hash != pages_hash)
    return in.damaged("its pages do not match its summary");
  if (std::fgetc(in.file.get()) != EOF) return in.damaged("other data follows its end");
  return last;
}

Result<Summary> read_summary(const std::string& path) {
  FrameReader in;
  RETURN_IF_ERROR(in.open(path));
  if (std::fseek(in.file.get(), -long{sizeof(Frame) + sizeof(Summary)}, SEEK_END) == 0) {
    in.offset = static_cast<uint64_t>(std::ftell(in.file.get()));
    if (auto summary = in.next_summary()) return summary;
  }
  return in.damaged("its end is missing or wrong");
}

}  // namespace kahuna::backup
