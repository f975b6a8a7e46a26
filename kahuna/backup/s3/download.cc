#include "kahuna/backup/s3/download.h"

#include <fmt/format.h>

namespace kahuna::backup::s3 {
namespace {

// The first range is small, since a reader may want the head alone.
constexpr size_t kFirstRangeBytes = 4096, kRangeBytes = size_t{8} << 20;

}  // namespace

Result<size_t> Download::read(char* into, size_t bytes) {
  size_t got = 0;
  while (got < bytes && (consumed_ < range_.size() || !is_at_end_)) {
    if (consumed_ == range_.size()) RETURN_IF_ERROR(fetch());
    const size_t copied = range_.copy(into + got, bytes - got, consumed_);
    consumed_ += copied;
    got += copied;
  }
  return got;
}

Result<std::string> Download::tail(size_t bytes) {
  const auto end_of = [bytes](const std::string& all) {
    return all.substr(all.size() - std::min(bytes, all.size()));
  };
  if (is_at_end_ && range_.size() >= bytes) return end_of(range_);
  const Request request{.object = object_, .headers = {{"range", fmt::format("bytes=-{}", bytes)}}};
  ASSIGN_OR_RETURN(const Response response, client_.send(request));
  return response.status == 416 ? "" : end_of(response.body);
}

Result<> Download::fetch() {
  const size_t wanted = offset_ == 0 ? kFirstRangeBytes : kRangeBytes;
  const Request request{
      .object = object_,
      .headers = {{"range", fmt::format("bytes={}-{}", offset_, offset_ + wanted - 1)}},
      .accepts_cut = true};
  ASSIGN_OR_RETURN(Response response, client_.send(request));
  range_ = response.status == 416 ? "" : std::move(response.body);
  const bool is_range = response.status == 206 || response.object_bytes;
  if (!is_range) range_.erase(0, offset_);
  consumed_ = 0;
  offset_ += range_.size();
  const bool is_last = response.object_bytes ? offset_ >= *response.object_bytes
                                             : range_.size() < wanted && !response.is_cut;
  is_at_end_ = is_last || !is_range || range_.empty();
  return {};
}

}  // namespace kahuna::backup::s3
