#include "kahuna/cli/server/former_journals.h"

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "runtime/host.h"

namespace kahuna::cli {

std::optional<size_t> journals_without_room(const std::string& data, uint64_t free_bytes) {
  namespace fs = std::filesystem;
  constexpr std::string_view kName = "journal";
  constexpr uint64_t kEmptyJournalBytes = uint64_t{68} << 20;
  uint64_t needed_bytes = kEmptyJournalBytes;
  size_t journals = 0;
  std::error_code error;  // the node reports a directory that it cannot read
  for (fs::directory_iterator at(data, error), end; at != end; at.increment(error)) {
    const std::string name = at->path().filename();  // "journal", "journal-2" or "journal-2.17"
    if (!name.starts_with(kName)) continue;
    size_t number = 0;
    if (name.size() > kName.size())
      std::from_chars(name.data() + kName.size() + 1, name.data() + name.size(), number);
    if (number < kLoopsMax) journals = std::max(journals, number + 1);
    for (fs::directory_iterator file(at->path(), error); file != end; file.increment(error))
      if (const uint64_t bytes = file->file_size(error); !error) needed_bytes += bytes;
  }
  return journals > 1 && free_bytes < needed_bytes ? std::optional(journals) : std::nullopt;
}

}  // namespace kahuna::cli
