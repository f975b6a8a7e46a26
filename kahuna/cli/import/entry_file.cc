#include "kahuna/cli/import/entry_file.h"

#include <fmt/format.h>

#include "kahuna/cli/data/keyspace_files.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

constexpr size_t kTextPieceBytes = size_t{4} << 20;
constexpr uint64_t kEntryBytesMax = uint64_t{1} << 30;

class EntryFile {
 public:
  EntryFile(const ImportFile& file, bool for_keyspace)
      : file_(file), for_keyspace_(for_keyspace), parser_(for_keyspace) {}

  Result<EntryFileHead> read(const EachEntries& each) {
    RETURN_IF_ERROR(read_piece(kTextPieceBytes));
    ASSIGN_OR_RETURN(const int64_t revision, take_revision_line(text_));
    if (revision != 0 && !for_keyspace_)
      return fail(ErrorCode::kInvalid,
                  "the file holds a keyspace; name its target with --keyspace");
    for (;;) {
      std::vector<KeyEntry> entries;
      const size_t lines = is_last_ ? text_.size() : text_.find_last_of("\r\n") + 1;
      ASSIGN_OR_RETURN(const size_t used,
                       parser_.parse(std::string_view(text_).substr(0, lines), is_last_, entries));
      text_.erase(0, used);
      if (!entries.empty() || is_last_) RETURN_IF_ERROR(each(entries));
      if (is_last_) return EntryFileHead{revision, parser_.ignored()};
      if (text_.size() >= kTextPieceBytes) RETURN_IF_ERROR(check_length(used < lines));
      // A long entry doubles the piece, so that it is parsed only a few times.
      RETURN_IF_ERROR(read_piece(std::max(kTextPieceBytes, text_.size())));
    }
  }

 private:
  Result<> read_piece(size_t size) {
    for (size_t done = 0; done < size && !is_last_; done += kTextPieceBytes) {
      ASSIGN_OR_RETURN(const std::string bytes, file_.read_at(offset_, kTextPieceBytes));
      offset_ += bytes.size();
      is_last_ = bytes.size() < kTextPieceBytes;
      ASSIGN_OR_RETURN(const std::string text, decoder_.decode(bytes, is_last_));
      text_ += text;
    }
    return {};
  }

  // Looks ahead for the end of a long entry, so that one beyond the limit takes no memory.
  Result<> check_length(bool is_in_quotes) const {
    for (uint64_t ahead = 0; text_.size() + ahead <= kEntryBytesMax; ahead += kTextPieceBytes) {
      ASSIGN_OR_RETURN(const std::string bytes, file_.read_at(offset_ + ahead, kTextPieceBytes));
      const bool has_end =
          is_in_quotes ? bytes.contains('"') : bytes.contains('\n') || bytes.contains('\r');
      if (has_end || bytes.size() < kTextPieceBytes) return {};
    }
    return fail(
        ErrorCode::kInvalid,
        fmt::format("line {}: {}", parser_.line(),
                    is_in_quotes ? "a quote is not closed within 1 GiB"
                                 : "it exceeds 1 GiB; a larger collection needs an RDB file"));
  }

  const ImportFile& file_;
  const bool for_keyspace_;
  text::TextDecoder decoder_;
  EntryParser parser_;
  std::string text_;  // decoded, and not parsed yet
  uint64_t offset_ = 0;
  bool is_last_ = false;
};

}  // namespace

Result<EntryFileHead> read_entry_file(const ImportFile& file, bool for_keyspace,
                                      const EachEntries& each) {
  return EntryFile(file, for_keyspace).read(each);
}

}  // namespace kahuna::cli
