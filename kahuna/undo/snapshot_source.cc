#include "kahuna/undo/snapshot_source.h"

#include "kahuna/partition/format/retention_rules.h"

namespace kahuna::undo {
namespace {

Error no_history_at(std::string_view position) {
  Error error = partition::refuse_gap(position, {}, /*is_marker=*/true).error();
  error.text += ". For an undo, name a prefix without such keys, or a backup with --from";
  return error;
}

}  // namespace

Result<Chunk> SnapshotSource::read(Suspend s, const Selection& selection) {
  // A loop serves no other request while it reads a page.
  constexpr uint32_t kPageBytes = 256 << 10;
  const partition::DumpRequest request{
      .from = selection.range.start, .bytes = kPageBytes, .shows_markers = true};
  ASSIGN_OR_RETURN(const client::Reply reply, call(s, client_,
                                                   {.kind = static_cast<uint8_t>(partition::kDump),
                                                    .key = partition::dump_key(request),
                                                    .body = partition::encode_dump_request(request),
                                                    .at = at_}));
  ASSIGN_OR_RETURN(const partition::DumpPage page, partition::decode_dump_page(reply.body));
  ASSIGN_OR_RETURN(const auto rows, page.records());
  read_bytes_ += page.rows.size();
  Chunk chunk;
  for (const auto& [position, row] : rows) {
    if (!selection.contains(position)) continue;
    if (partition::is_marker(row.fields, row.value)) {
      if (!selection.prefix) continue;
      return fail(no_history_at(position));
    }
    chunk.records.push_back(record_of(position, row, page.log_time, clock_.now()));
  }
  if (selection.range.end.empty() || page.next < selection.range.end) chunk.next = page.next;
  return chunk;
}

void SnapshotSource::release(Suspend s) {
  (void)await<Result<client::WriteReply>>(s, [&](auto done) { hold_.release(std::move(done)); });
}

}  // namespace kahuna::undo
