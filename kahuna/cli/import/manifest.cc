#include "kahuna/cli/import/manifest.h"

#include <algorithm>
#include <filesystem>
#include <iomanip>
#include <map>
#include <sstream>

#include "kahuna/console/files.h"

namespace kahuna::cli {
namespace {

namespace fs = std::filesystem;

constexpr size_t kManifestBytesMax = size_t{1} << 20;

// The entries with that extension. Redis writes a new manifest under a temporary name.
std::vector<fs::path> entries_of(const fs::path& folder, std::string_view extension) {
  std::vector<fs::path> found;
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; at != end; at.increment(error))
    if (at->path().extension() == extension && !at->path().filename().string().starts_with("temp-"))
      found.push_back(at->path());
  return found;
}

// A manifest or a single file. Empty: the folder has neither.
Result<fs::path> log_in(const fs::path& folder) {
  for (const auto& found :
       {entries_of(folder, ".manifest"), entries_of(folder / "appendonlydir", ".manifest"),
        entries_of(folder, ".aof")}) {
    if (found.size() > 1)
      return fail(ErrorCode::kInvalid, "the directory has several append-only logs, such as " +
                                           found[0].string() + "; name one");
    if (!found.empty()) return found[0];
  }
  return fs::path();
}

}  // namespace

Result<std::vector<std::string>> read_manifest(std::string_view text) {
  std::vector<std::string> names;
  std::istringstream lines{std::string(text)};
  size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    std::istringstream words(line);
    std::map<std::string, std::string> fields;
    for (std::string name; words >> name && !name.starts_with('#');)
      words >> std::quoted(fields[name]);
    if (fields.empty()) continue;
    const std::string &name = fields["file"], &type = fields["type"];
    if (name.empty() || name.contains('/') || (type != "b" && type != "i" && type != "h"))
      return fail(ErrorCode::kInvalid,
                  "line " + std::to_string(number) + " of the manifest is malformed");
    if (type != "h") names.insert(type == "b" ? names.begin() : names.end(), name);
  }
  if (names.empty()) return fail(ErrorCode::kInvalid, "the manifest names no file");
  return names;
}

Result<std::vector<std::string>> append_only_files(const std::string& path) {
  std::error_code error;
  ASSIGN_OR_RETURN(const fs::path log,
                   fs::is_directory(path, error) ? log_in(path) : fs::path(path));
  const std::string name = log.filename().string();
  // The import refuses a part of a directory for its content.
  const bool is_part = name.contains(".incr.aof") || name.contains(".base.aof");
  if ((name.ends_with(".aof") || name.ends_with(".aof.gz")) && !is_part)
    return std::vector{log.string()};
  if (log.extension() != ".manifest") return std::vector<std::string>();
  ASSIGN_OR_RETURN(const std::string text,
                   console::read_text_file(log.string(), kManifestBytesMax));
  ASSIGN_OR_RETURN(std::vector<std::string> files, read_manifest(text));
  for (std::string& file : files) file = (log.parent_path() / file).string();
  return files;
}

}  // namespace kahuna::cli
