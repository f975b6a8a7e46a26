#include "sim/etcd/saved_snapshots.h"

#include <fmt/core.h>

#include "kahuna/text/encoding.h"
#include "runtime/probe.h"
#include "runtime/varint.h"
#include "sim/etcd/reply_fields.h"

namespace kahuna::sim::etcd {
namespace {

// The message KeyValue of etcd, which the file stores in one piece.
std::string stored_form_of(const Pair& pair) {
  constexpr uint64_t kFieldShift = 3, kHasLength = 2;
  std::string bytes;
  const auto add_number = [&](uint64_t number, int64_t value) {
    if (value == 0) return;
    append_varint(bytes, number << kFieldShift);
    append_varint(bytes, static_cast<uint64_t>(value));
  };
  const auto add_text = [&](uint64_t number, const std::string& value) {
    if (value.empty()) return;
    append_varint(bytes, (number << kFieldShift) | kHasLength);
    append_varint(bytes, value.size());
    bytes += value;
  };
  add_text(1, pair.key);
  add_number(2, pair.created);
  add_number(3, pair.modified);
  add_number(4, pair.version);
  add_text(5, pair.value);
  add_number(6, pair.lease);
  return bytes;
}

// A value follows its key in a page. This one begins with 8 bytes, the highest first.
int64_t compact_revision_in(std::string_view file) {
  constexpr std::string_view kKey = "finishedCompactRev";
  const size_t at = file.find(kKey);
  if (at == std::string_view::npos) return 0;
  uint64_t revision = 0;
  for (const char byte : file.substr(at + kKey.size(), sizeof revision))
    revision = (revision << 8) | static_cast<uint8_t>(byte);
  return static_cast<int64_t>(revision);
}

}  // namespace

void save_snapshot(Caller& caller) {
  constexpr size_t kDigestBytes = 32;
  caller.ask("maintenance/snapshot", "{}",
             [&transcript = caller.transcript(), begun = caller.moment()](std::string_view body) {
               std::string file, blob;
               for (const std::string& line : split_list(body, '\n')) {
                 file += blob;
                 const Json message = json_in(line);
                 blob =
                     text::from_base64(field(field(message, "result"), "blob").text).value_or("");
               }
               if (blob.size() != kDigestBytes) return;
               SOMETIMES(sim_etcd_snapshot_is_saved);
               transcript.snapshots.push_back({std::move(file), begun});
             });
}

std::string flaw_of_snapshot(const SavedSnapshot& snapshot, const KeyspaceHistory& past) {
  const int64_t revision = compact_revision_in(snapshot.file);
  if (const int64_t known = past.at_least(snapshot.begun); revision < known)
    return fmt::format("a snapshot has revision {}, but {} was known before it", revision, known);
  if (!past.states.contains(revision)) return {};
  for (const auto& [key, pair] : past.states.at(revision))
    if (!snapshot.file.contains(stored_form_of(pair)))
      return fmt::format("a snapshot of revision {} lacks {}", revision,
                         text_of(std::vector{pair}));
  return {};
}

}  // namespace kahuna::sim::etcd
