#include "kahuna/cli/data/import_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "kahuna/console/files.h"
#include "kahuna/rdb/file_reader.h"

namespace kahuna::cli {
namespace {

constexpr size_t kImportPieceBytes = size_t{256} << 10;

std::string scratch_folder() {
  const char* chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/tmp";
}

std::unexpected<Error> scratch_error() {
  const std::string reason = std::strerror(errno);
  return fail(ErrorCode::kIo,
              fmt::format("cannot use a temporary file in {}: {}; set TMPDIR to another folder",
                          scratch_folder(), reason));
}

// zlib passes on a file that is not compressed.
Result<std::string_view> unpack_piece(gzFile file, std::string& buffer) {
  if (file == nullptr) return fail(ErrorCode::kIo, "too many open files");
  const int size = gzread(file, buffer.data(), static_cast<unsigned>(buffer.size()));
  if (size > 0) return std::string_view(buffer).substr(0, size);
  int code = Z_OK;
  gzerror(file, &code);
  if (code == Z_OK) return std::string_view();
  if (code == Z_ERRNO) return fail(ErrorCode::kIo, std::strerror(errno));
  return fail(ErrorCode::kDamaged,
              code == Z_BUF_ERROR ? "it ends too early" : "gzip cannot unpack it");
}

// So few bytes do not show the format, and would pass as text without entries.
Result<> refuse_cut_header(const std::string& path, std::string_view start) {
  if (start.size() < rdb::kHeaderBytes && (path.ends_with(".rdb") || path.ends_with(".rdb.gz")))
    return fail(ErrorCode::kDamaged,
                path + " is cut off: it ends within the header of an RDB file");
  return {};
}

std::unexpected<Error> append_only_error(std::string_view what) {
  return fail(ErrorCode::kInvalid, fmt::format("it is {}; {}", what, rdb::kAppendOnlyAdvice));
}

}  // namespace

Result<> refuse_append_only_file(std::string_view path, std::string_view bytes) {
  const std::string_view line = bytes.substr(0, bytes.find('\n'));
  if (line.starts_with("file ") && line.contains(" seq ") && line.contains(" type "))
    return append_only_error("the manifest of an append-only directory of Redis");
  const bool has_commands = line.starts_with("#TS:") ||
                            (line.starts_with('*') && bytes.substr(line.size()).starts_with("\n$"));
  if (has_commands || (bytes.empty() && path.ends_with(".aof")))
    return append_only_error("an append-only file of Redis, and may hold only a part of the data");
  return {};
}

ScratchFile::~ScratchFile() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

Result<> ScratchFile::write(uint64_t offset, std::string_view bytes) {
  if (descriptor_ < 0) {
    std::string path = scratch_folder() + "/kahuna-import-XXXXXX";
    descriptor_ = mkostemp(path.data(), O_CLOEXEC);
    if (descriptor_ < 0 || unlink(path.c_str()) != 0) return scratch_error();
  }
  while (!bytes.empty()) {
    const ssize_t count =
        pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (count < 0) return scratch_error();
    bytes.remove_prefix(count);
    offset += count;
  }
  return {};
}

Result<> ScratchFile::read(uint64_t offset, std::span<char> bytes) {
  if (pread(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset)) !=
      std::ssize(bytes))
    return scratch_error();
  return {};
}

ImportFile::~ImportFile() {
  if (descriptor_ > STDIN_FILENO) ::close(descriptor_);
}

Result<> ImportFile::open(const std::string& path) {
  name_ = path == "-" ? "standard input" : path;
  ASSIGN_OR_RETURN(descriptor_, console::open_input(path));
  start_ = lseek(descriptor_, 0, SEEK_CUR);
  RETURN_IF_ERROR(console::read_up_to(descriptor_, name_, rdb::kHeaderBytes, head_));
  RETURN_IF_ERROR(refuse_cut_header(path, head_));
  if (!rdb::version_of(head_) && !head_.starts_with("\x1f\x8b")) return {};
  if (start_ < 0) RETURN_IF_ERROR(copy_to_scratch());
  const rdb::Source pieces = source();
  const Result<std::string_view> first = pieces();
  if (first) RETURN_IF_ERROR(refuse_cut_header(path, *first));
  is_rdb_ = !first || rdb::version_of(*first);  // the reader reports an error
  return {};
}

Result<> ImportFile::copy_to_scratch() {
  uint64_t offset = 0;
  for (std::string piece = head_; !piece.empty();) {
    RETURN_IF_ERROR(copy_.write(offset, piece));
    offset += piece.size();
    piece.clear();
    RETURN_IF_ERROR(console::read_up_to(descriptor_, name_, kImportPieceBytes, piece));
  }
  return {};
}

rdb::Source ImportFile::source() const {
  const int descriptor = dup(start_ < 0 ? copy_.descriptor() : descriptor_);
  lseek(descriptor, start_ < 0 ? 0 : start_, SEEK_SET);
  return [file = std::shared_ptr<gzFile_s>(gzdopen(descriptor, "rb"), gzclose),
          buffer = std::string(kImportPieceBytes, '\0')]() mutable {
    return unpack_piece(file.get(), buffer);
  };
}

Result<> ImportFile::keep() {
  constexpr size_t kKeptBytesMax = size_t{16} << 20;
  if (copy_.descriptor() >= 0 || start_ == 0) return {};
  start_ = -1;
  RETURN_IF_ERROR(console::read_up_to(descriptor_, name_, kKeptBytesMax, head_));
  is_in_memory_ = head_.size() < kKeptBytesMax;
  return is_in_memory_ ? Result<>() : copy_to_scratch();
}

Result<std::string> ImportFile::read_at(uint64_t offset, size_t size) const {
  if (is_in_memory_) return head_.substr(std::min<uint64_t>(offset, head_.size()), size);
  std::string bytes(size, '\0');
  size_t filled = 0;
  for (ssize_t count = 1; count > 0 && filled < size; filled += count) {
    count = pread(start_ < 0 ? copy_.descriptor() : descriptor_, &bytes[filled], size - filled,
                  static_cast<off_t>(offset + filled));
    if (count < 0)
      return fail(ErrorCode::kIo, "cannot read " + name_ + ": " + std::strerror(errno));
  }
  bytes.resize(filled);
  return bytes;
}

std::string ImportFile::mapped_path() const {
  if (is_in_memory_) return "";
  return fmt::format("/proc/self/fd/{}", start_ < 0 ? copy_.descriptor() : descriptor_);
}

}  // namespace kahuna::cli
