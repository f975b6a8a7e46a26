#include "kahuna/node/cluster/progress_file.h"

#include <algorithm>
#include <cstring>

#include "runtime/hash.h"

namespace kahuna::node {
namespace {

struct ProgressHead {
  uint32_t crc;
  uint16_t length;
  uint8_t is_copy, holds_level;
  uint64_t sequence;
};
constexpr size_t kProgressSlotBytes = 4096, kProgressSlots = 4;
static_assert(sizeof(ProgressHead) + (BootCounters::kEntriesMax * sizeof(BootCounters::Entry)) <=
              kProgressSlotBytes);

std::string encode_progress(const ProgressRecord& record) {
  std::string bytes = std::string(sizeof(ProgressHead), '\0') + record.counters.encode();
  ProgressHead head{0, static_cast<uint16_t>(bytes.size()), record.is_copy, record.holds_level,
                    record.sequence};
  std::memcpy(bytes.data(), &head, sizeof head);
  head.crc = crc32c(as_bytes(std::string_view(bytes).substr(sizeof head.crc)));
  std::memcpy(bytes.data(), &head, sizeof head);
  return bytes;
}

ProgressRecord read_progress(Suspend s, File& file) {
  constexpr int kAttempts = 4;
  std::vector<std::byte> bytes(std::min<size_t>(file.size(), kProgressSlots * kProgressSlotBytes));
  if (!read_whole(s, file, 0, bytes, kAttempts)) return {};
  return ProgressFile::parse(as_text(bytes));
}

// A sync of an earlier boot may have failed, and later syncs of that file may then keep nothing. Its
// newest record may also be in the page cache alone. So each boot begins with a new file.
constexpr const char* kNewProgressFile = "progress.tmp";

}  // namespace

ProgressRecord ProgressFile::parse(std::string_view bytes) {
  ProgressRecord newest;
  for (size_t at = 0; at + sizeof(ProgressHead) <= bytes.size(); at += kProgressSlotBytes) {
    ProgressHead head{};
    std::memcpy(&head, bytes.data() + at, sizeof head);
    const std::string_view slot = bytes.substr(at, head.length);
    if (slot.size() < sizeof head || head.sequence <= newest.sequence) continue;
    if (head.crc != crc32c(as_bytes(slot.substr(sizeof head.crc)))) continue;
    newest = {head.sequence, head.is_copy != 0, BootCounters::decode(slot.substr(sizeof head)),
              head.holds_level != 0};
  }
  return newest;
}

ProgressRecord ProgressFile::load(Suspend s) {
  const auto file = open(s, disk_, kName, {});
  ProgressRecord record = file ? read_progress(s, **file) : ProgressRecord();
  sequence_ = record.sequence;
  holds_level_ |= record.holds_level;
  return record;
}

Result<bool> ProgressFile::store(Suspend s, const BootCounters& counters, bool is_copy) {
  // A failed attempt may leave its record in a slot, so the next one takes a higher number.
  // Steps of 2 keep the parity, which selects the slots.
  const uint64_t sequence = sequence_ + 1 + (2 * attempts_++);
  const std::string bytes = encode_progress({sequence, is_copy, counters, holds_level_});
  if (!has_stored_) (void)remove(s, disk_, kNewProgressFile);
  const auto file = open(s, disk_, has_stored_ ? kName : kNewProgressFile,
                         {.create = !has_stored_, .write = true});
  if (!file && file.error().code == ErrorCode::kNotFound) return fail(taken_away("removed"));
  if (!file) return false;
  // A write would make an earlier copy look current.
  const uint64_t found = has_stored_ ? read_progress(s, **file).sequence : 0;
  if (found != 0 && found < sequence_) return fail(taken_away("rolled back to an earlier copy"));
  // A new file gets all slots, so that later records need no room.
  const size_t stride = has_stored_ ? 2 : 1;
  for (size_t slot = sequence_ % stride; slot < kProgressSlots; slot += stride)
    if (!write_whole(s, **file, slot * kProgressSlotBytes, as_bytes(bytes))) return false;
  Result<> synced = sync(s, **file);
  if (synced && !has_stored_) synced = rename(s, disk_, kNewProgressFile, kName);
  if (synced && !has_stored_) synced = sync_dir(s, disk_, "");
  if (!synced && synced.error().code == ErrorCode::kNoSpace) return false;
  RETURN_IF_ERROR(synced);
  sequence_ = sequence;
  attempts_ = 0;
  has_stored_ = true;
  return true;
}

Result<> ProgressFile::check_directory(Suspend s) {
  auto names = list(s, disk_, "");
  if (!names && names.error().code == ErrorCode::kNotFound)
    return fail(taken_away("moved, removed or replaced"));
  if (!names) return {};
  std::erase_if(*names, [](const std::string& name) {
    const bool is_journal =
        name == "journal" || (name.starts_with("journal-") &&
                              name.find_first_not_of("0123456789.", 8) == std::string::npos);
    return name != "identity" && name != "engine" && !is_journal;
  });
  std::vector<std::string> found = *names;
  for (const std::string& name : *names) {
    if (name == "identity") continue;
    const auto files = list(s, disk_, name);
    if (!files) return {};
    const auto lasts = [](const std::string& file) { return !file.ends_with(".tmp"); };
    if (std::ranges::any_of(*files, lasts)) found.push_back(name + "/*");
  }
  for (const std::string& part : parts_)
    if (std::ranges::count(found, part) == 0) return fail(taken_away("emptied of '" + part + "'"));
  parts_ = std::move(found);
  return {};
}

Error ProgressFile::taken_away(const std::string& how) const {
  return {ErrorCode::kRolledBack,
          "data directory " + disk_.native_path("") + " was " + how +
              " while this node ran, so its writes would be lost; start the node on the directory "
              "that it had, or replace it (docs/guides/repair.md#copies-of-a-directory)"};
}

}  // namespace kahuna::node
