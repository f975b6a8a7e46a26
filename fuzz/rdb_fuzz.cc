// The RDB reader against arbitrary bytes: a file if they begin like one, or else the payload of
// RESTORE. A wrong checksum hides no path, since it stands at the end. The test checks:
// 1. A file reads the same in one piece and in many, and whether its values are built or skipped.
// 2. A value that was built can be dumped, and restoring that dump gives the same dump.
#include <string>

#include "kahuna/importer/page_store.h"
#include "kahuna/rdb/builder.h"
#include "kahuna/rdb/dump.h"
#include "kahuna/rdb/file_reader.h"
#include "runtime/check.h"

namespace kahuna::rdb {
namespace {

constexpr std::string_view kKey = "key";

// Empty: the value is damaged, unsupported or without elements.
std::string build_and_dump(const std::function<Result<>(Sink&)>& read) {
  importer::PageStore pages(1);
  Builder builder(pages, kKey, {.now_ms = 1, .persists_fields = true, .unsaved_bytes_max = 20'000});
  if (!read(builder)) return "";
  const auto value = builder.finish();
  CHECK(value || is_unsupported(value.error()));
  if (!value || !*value) return "";
  const Result<std::string> dump = dump_of(pages, kKey, **value);
  CHECK(dump && has_valid_checksum(*dump));
  return *dump;
}

void check_value(const std::function<Result<>(Sink&)>& read) {
  const std::string dump = build_and_dump(read);
  CHECK(dump == build_and_dump([&](Sink& sink) { return read_dump(dump, sink); }));
}

// The names of the records, and the error.
std::string outline(std::string_view rest, size_t piece_bytes, bool builds) {
  FileReader file([&]() -> Result<std::string_view> {
    const std::string_view piece = rest.substr(0, piece_bytes);
    rest.remove_prefix(piece.size());
    return piece;
  });
  for (std::string names;;) {
    const auto record = file.next();
    if (!record) return names + record.error().text;
    if (!*record) return names;
    names += (*record)->name + "\n";
    if (builds && (*record)->kind == Record::Kind::kKey)
      check_value([&](Sink& sink) { return file.read_value(sink); });
  }
}

void check(std::string_view bytes) {
  if (!version_of(bytes)) return check_value([&](Sink& sink) { return read_dump(bytes, sink); });
  CHECK(outline(bytes, SIZE_MAX, true) == outline(bytes, 1 + (bytes.size() % 61), false));
}

}  // namespace
}  // namespace kahuna::rdb

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::rdb::check({reinterpret_cast<const char*>(data), size});
  return 0;
}
