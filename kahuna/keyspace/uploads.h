// A transaction that exceeds a log entry. Its encoded request is stored in pieces, and one more
// entry executes it as one revision.
//
// In both kinds of request `revision` names the upload, and `seconds` counts the earlier pieces.
// `step.what` is kPut if the transaction adds data. A kStage has its piece in `step.value`.
//
//   KUP1 pieces change no key, and do not count in Status::bytes;
//   KUP2 pieces outlast their last use by kUploadKeptMs, so that a repeated command finds its reply.
#pragma once

#include "kahuna/keyspace/view.h"

namespace kahuna::keyspace {

// The longest list of an uploaded transaction, all its steps, and its keys and values.
inline constexpr size_t kUploadListMax = 100'000, kUploadStepsMax = 3 * kUploadListMax;
inline constexpr size_t kUploadBytesMax = size_t{80} << 20;
inline constexpr size_t kUploadPieceBytes = size_t{256} << 10, kUploadPiecesMax = 512;
inline constexpr uint64_t kUploadKeptMs = 60'000;

// Like check(), with these limits. Each single step keeps the limit of a request.
Refusal check_upload(const Step& transaction);

// Lives for one request.
class StoredUpload : private View {
 public:
  StoredUpload(Records& records, int64_t id) : View(records), id_(number_part(uint64_t(id))) {}

  Refusal add(MutableRecords& records, const Request& piece) const;
  // Fills `whole` with the checked transaction.
  Refusal join(Records& records, int64_t pieces, Request& whole) const;
  void keep(MutableRecords& records, int64_t pieces) const;
  // Returns the number of pieces.
  size_t remove(MutableRecords& records) const;

 private:
  int64_t count(Records& records) const;
  std::string piece_name(int64_t number) const;

  std::string id_;
};

}  // namespace kahuna::keyspace
