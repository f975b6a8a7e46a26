#include "kahuna/node/transactions/runner/note_room.h"

#include <algorithm>
#include <optional>
#include <string>

#include "kahuna/node/routing/service.h"
#include "kahuna/partition/format/notes.h"
#include "kahuna/txn/upload.h"

namespace kahuna::node {

size_t noted_commit_bytes_max(const Service& service) {
  return 2 * service.options().value_bytes_max;
}

txn::CommitAs fit_notes(txn::CommitAs how, const txn::Attempt& attempt, size_t commit_bytes_max) {
  const auto free_bytes = [&] {
    constexpr size_t kReceiptBytes = 320, kOtherBytes = 1024;
    const txn::CommitSize size = attempt.commit_size();
    // The last request of a large commit has no persistent reads and writes.
    const size_t used = kOtherBytes + (how.receipts.size() * kReceiptBytes) + size.ephemeral_bytes +
                        (size.is_large() ? 0 : size.bytes);
    return commit_bytes_max - std::min(used, commit_bytes_max);
  };
  std::optional<size_t> room;
  const auto fit = [&](std::string& note) {
    if (!partition::is_long_note(note)) return;
    if (!room) room = free_bytes();
    if (note.size() <= *room)
      *room -= note.size();
    else
      note = std::string(partition::summary_in(note));
  };
  fit(how.note);
  for (txn::Receipt& receipt : how.receipts) fit(receipt.note);
  return how;
}

}  // namespace kahuna::node
