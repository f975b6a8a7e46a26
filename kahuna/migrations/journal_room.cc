#include "kahuna/migrations/journal_room.h"

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "runtime/host.h"

namespace kahuna::migrations {
namespace {

struct JournalFiles {
  size_t journals = 0;
  uint64_t bytes = 0;
};

JournalFiles find_journals(const std::string& data) {
  namespace fs = std::filesystem;
  constexpr std::string_view kName = "journal";
  JournalFiles found;
  std::error_code error;  // the node reports a directory that it cannot read
  for (fs::directory_iterator at(data, error), end; at != end; at.increment(error)) {
    const std::string name = at->path().filename();  // "journal", "journal-2" or "journal-2.17"
    if (!name.starts_with(kName)) continue;
    size_t number = 0;
    if (name.size() > kName.size())
      std::from_chars(name.data() + kName.size() + 1, name.data() + name.size(), number);
    if (number < kLoopsMax) found.journals = std::max(found.journals, number + 1);
    for (fs::directory_iterator file(at->path(), error); file != end; file.increment(error))
      if (const uint64_t bytes = file->file_size(error); !error) found.bytes += bytes;
  }
  return found;
}

}  // namespace

size_t journals_in(const std::string& data) {
  return find_journals(data).journals;
}

std::optional<size_t> journals_without_room(const std::string& data, uint64_t free_bytes) {
  constexpr uint64_t kEmptyJournalBytes = uint64_t{68} << 20;
  const auto [journals, bytes] = find_journals(data);
  if (journals <= 1 || free_bytes >= bytes + kEmptyJournalBytes) return std::nullopt;
  return journals;
}

}  // namespace kahuna::migrations
