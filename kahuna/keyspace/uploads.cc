#include "kahuna/keyspace/uploads.h"

namespace kahuna::keyspace {

std::string StoredUpload::piece_name(int64_t number) const {
  return name(Shelf::kPiece, id_ + number_part(uint64_t(number)));
}

int64_t StoredUpload::count(Records& records) const {
  const auto stored = records.get(name(Shelf::kUpload, id_));
  return stored ? stored_as<int64_t>(stored->bytes, records) : 0;
}

void StoredUpload::keep(MutableRecords& records, int64_t pieces) const {
  records.put(name(Shelf::kUpload, id_), stored_bytes(pieces),
              LogTime(records.now().value() + kUploadKeptMs));
}

Refusal StoredUpload::add(MutableRecords& records, const Request& piece) const {
  if (count(records) != piece.seconds) return Refusal::kUploadLost;
  records.add_once(piece_name(piece.seconds), piece.step.value);
  keep(records, piece.seconds + 1);
  return Refusal::kNone;
}

Refusal StoredUpload::join(Records& records, int64_t pieces, Request& whole) const {
  if (count(records) != pieces) return Refusal::kUploadLost;
  std::string body;
  records.visit(piece_name(0), piece_name(pieces), [&](std::string_view, std::string_view piece) {
    if (body.empty()) body.reserve(piece.size() * size_t(pieces));
    body += piece;
    return true;
  });
  std::optional<Request> decoded = decode_request(body);
  if (!decoded) return Refusal::kMalformed;
  whole.step = std::move(decoded->step);
  return check_upload(whole.step);
}

size_t StoredUpload::remove(MutableRecords& records) const {
  const int64_t pieces = count(records);
  for (int64_t number = 0; number < pieces; ++number) records.remove_once(piece_name(number));
  records.remove(name(Shelf::kUpload, id_));
  return size_t(pieces);
}

}  // namespace kahuna::keyspace
