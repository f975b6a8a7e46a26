#include "kahuna/backup/s3/read_back.h"

#include <algorithm>

#include "kahuna/backup/s3/download.h"
#include "kahuna/backup/s3/listing.h"
#include "runtime/digest.h"

namespace kahuna::backup::s3 {
namespace {

Result<bool> has_same_tail(const Client& client, const Uploaded& uploaded) {
  Download download(client, uploaded.object, uploaded.bytes - uploaded.tail.size());
  std::string tail(uploaded.tail.size() + 1, '\0');  // the further byte shows a longer object
  ASSIGN_OR_RETURN(const size_t got, download.read(tail.data(), tail.size()));
  return tail.substr(0, got) == uploaded.tail;
}

Result<bool> has_same_bytes(const Client& client, const Uploaded& uploaded) {
  Download download(client, uploaded.object);
  Sha256 hash;
  for (std::string piece(size_t{1} << 20, '\0');;) {
    ASSIGN_OR_RETURN(const size_t got, download.read(piece.data(), piece.size()));
    if (got == 0) return hash.finish() == uploaded.sha256;
    hash.add({piece.data(), got});
  }
}

Presence find_in_listing(const Client& client, const Uploaded& uploaded) {
  const auto listed = list_objects(client, uploaded.object);
  if (!listed) return Presence::kUnreadable;
  const auto found = std::ranges::find(*listed, uploaded.object.key, &Listed::key);
  if (found == listed->end()) return Presence::kMissing;
  if (found->bytes != uploaded.bytes) return Presence::kDifferent;
  return uploaded.has_unexpected_etag ? Presence::kUnreadable : Presence::kIntact;
}

}  // namespace

Result<Presence> read_back(const Client& client, const Uploaded& uploaded) {
  const Result<bool> is_same = uploaded.has_unexpected_etag ? has_same_bytes(client, uploaded)
                                                            : has_same_tail(client, uploaded);
  if (is_same) return *is_same ? Presence::kIntact : Presence::kDifferent;
  if (is_same.error().code == ErrorCode::kNotFound) return Presence::kMissing;
  if (is_same.error().code == ErrorCode::kDamaged) return find_in_listing(client, uploaded);
  return fail(ErrorCode::kIo, "the upload could not be verified: " + is_same.error().text);
}

}  // namespace kahuna::backup::s3
