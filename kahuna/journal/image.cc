#include "kahuna/journal/image.h"

#include <algorithm>
#include <cstring>

#include "runtime/check.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::journal {

namespace {
constexpr std::byte kBlankPage[kPageBytes] = {};

bool is_bounded(const HeaderItems& items) {
  uint64_t entries = 0;
  for (const RangeItem& range : items.ranges) entries += range.last - range.first + 1;
  return entries <= kRangeEntriesMax;
}
}  // namespace

SegmentBytes::SegmentBytes(uint64_t size) : size_(size), pages_(size / kPageBytes) {
  CHECK_EQ(size % kPageBytes, 0u);
}

void SegmentBytes::put(uint64_t offset, ByteView bytes) {
  CHECK_EQ(offset % kPageBytes, 0u);
  CHECK_LE(offset + bytes.size(), size_);
  for (size_t done = 0; done < bytes.size(); done += kPageBytes) {
    const size_t step = std::min(kPageBytes, bytes.size() - done);
    std::unique_ptr<std::byte[]>& page = pages_[(offset + done) / kPageBytes];
    if (!page) {
      if (std::memcmp(bytes.data() + done, kBlankPage, step) == 0) continue;
      page = std::make_unique<std::byte[]>(kPageBytes);
      held_ += kPageBytes;
    }
    std::memcpy(page.get(), bytes.data() + done, step);
  }
}

ByteView SegmentBytes::sector(uint64_t offset) const {
  const std::byte* page = pages_[offset / kPageBytes].get();
  return {(page ? page : kBlankPage) + offset % kPageBytes, kSectorBytes};
}

SegmentImage::SegmentImage(const SegmentHeader& header, SegmentBytes bytes)
    : header_(header), bytes_(std::move(bytes)) {
  CHECK_EQ(bytes_.size(), header.bytes);
  uint64_t links_batch = 0;
  for (uint64_t at = kBodyZone; at < header.bytes; at += kSectorBytes) {
    if (at % kPageBytes == 0 && bytes_.blank(at)) {
      at += kPageBytes - kSectorBytes;  // sectors never written leave no trace
      continue;
    }
    Sector sector = sector_at(at);
    if (sector.state == SectorState::kForeign) {
      SOMETIMES(journal_misdirected_sector);
      foreign_.emplace_back(sector.life, sector.batch);
    }
    if (sector.state != SectorState::kWritten || sector.life != header.id.life) continue;
    batch_min_ = batch_min_ == 0 ? sector.batch : std::min(batch_min_, sector.batch);
    batch_max_ = std::max(batch_max_, sector.batch);
    other_than_seals_ |= !sector.seal;
    std::optional<BatchLinks> links;
    if (sector.zone == Zone::kHeader) {
      headers_.push_back({sector.batch, at});
      if (auto slot = decode_slot(bytes_at(at), nullptr))
        links = BatchLinks{slot->synced, slot->oldest_batch, slot->oldest_life};
    } else if (auto preamble = preamble_at(at, sector.batch)) {
      links = BatchLinks{preamble->synced, preamble->oldest_batch, preamble->oldest_life};
      if (header.defers_headers()) bodies_.push_back({sector.batch, at});
    }
    if (links && sector.batch >= links_batch) {
      links_batch = sector.batch;
      links_ = links;
    }
  }
  std::sort(headers_.begin(), headers_.end());
  std::sort(bodies_.begin(), bodies_.end());
}

Sector SegmentImage::sector_at(uint64_t offset) const {
  return inspect_sector(header_.id, offset, bytes_at(offset));
}

std::optional<Preamble> SegmentImage::preamble_at(uint64_t offset, uint64_t number) const {
  if (offset + kSectorBytes > header_.bytes) return std::nullopt;
  Sector sector = sector_at(offset);
  if (sector.state != SectorState::kWritten || !sector.first || sector.batch != number)
    return std::nullopt;
  Preamble preamble;
  std::memcpy(&preamble, bytes_at(offset).data(), sizeof(preamble));
  if (preamble.magic != kPreambleMagic || preamble.length < sizeof(Preamble) ||
      preamble.length > header_.bytes || preamble.header_sectors == 0 ||
      preamble.is_packed > (header_.packs_headers() ? 1 : 0) ||
      offset + sectors_for(preamble.length) * kSectorBytes > header_.bytes)
    return std::nullopt;
  return preamble;
}

std::vector<std::byte> SegmentImage::gather(uint64_t offset, uint64_t length) const {
  std::vector<std::byte> out(length);
  for (uint64_t done = 0; done < length; done += kSectorPayload, offset += kSectorBytes)
    std::memcpy(out.data() + done, bytes_at(offset).data(),
                std::min<uint64_t>(kSectorPayload, length - done));
  return out;
}

Judgement SegmentImage::judge(uint64_t number, uint64_t body_at, uint64_t header_end) const {
  Judgement result = judge_in_place(number, body_at, header_end);
  if (!result.body_good && !result.header_good) take_carried(number, body_at, header_end, result);
  return result;
}

// Looks for the header in the body of the next batch.
void SegmentImage::take_carried(uint64_t number, uint64_t body_at, uint64_t header_end,
                                Judgement& result) const {
  const auto next = std::ranges::lower_bound(bodies_, HeaderSector{number + 1, body_at + 1});
  if (next == bodies_.end() || next->batch != number + 1 || next->offset % header_.unit != 0) return;
  const auto preamble = preamble_at(next->offset, next->batch);
  Judgement carrier;
  if (preamble) judge_body(next->batch, next->offset, preamble->length, preamble->body_crc, carrier);
  for (ByteView rest = carrier.body; auto record = parse_record(rest);
       rest = rest.subspan(record->bytes)) {
    if (static_cast<RecordType>(record->head.type) != RecordType::kCarried) continue;
    auto items = record->head.index == number ? carried_of(*record) : std::nullopt;
    if (!items || !is_bounded(*items)) return;
    const uint64_t parts = header_sectors(items->states.size(), items->ranges.size());
    const bool is_packed = header_.packs_headers() && record->head.kind != 0;
    const uint64_t header_bytes = is_packed ? 0 : round_up(parts * kSectorBytes, header_.unit);
    if (next->offset + header_bytes > header_end) return;
    SOMETIMES(journal_header_found_in_next_body);
    result.header_good = result.is_carried = true;
    result.body_bytes = next->offset - body_at;
    result.header_bytes = header_bytes;
    result.items = *std::move(items);
    return;
  }
}

Judgement SegmentImage::judge_in_place(uint64_t number, uint64_t body_at,
                                       uint64_t header_end) const {
  Judgement result;
  if (body_at + kSectorBytes + kSectorBytes > header_end) return result;
  const uint64_t header_last = header_end - kSectorBytes;

  auto preamble = preamble_at(body_at, number);
  // The first header sector that agrees with where this batch must lie.
  std::optional<SlotHead> slot;
  uint64_t slot_end = 0;
  auto from = std::lower_bound(headers_.begin(), headers_.end(), HeaderSector{number, 0});
  for (auto it = from; it != headers_.end() && it->batch == number && !slot; ++it) {
    result.seen = true;
    auto candidate = decode_slot(bytes_at(it->offset), nullptr);
    if (!candidate || candidate->body_offset != body_at) continue;
    slot_end = it->offset + uint64_t(candidate->parts - candidate->part) * kSectorBytes;
    const bool is_in_padding = header_.packs_headers() && header_end < header_.bytes &&
                               slot_end >= header_end + candidate->parts * kSectorBytes &&
                               slot_end < header_end + header_.unit;
    if (slot_end != header_end && !is_in_padding) continue;
    if (body_at + sectors_for(candidate->body_length) * kSectorBytes > header_end) continue;
    if (candidate->body_length > header_.bytes) continue;
    if (candidate->body_length < sizeof(Preamble)) continue;
    slot = candidate;
  }
  if (preamble) result.seen = true;
  if (!preamble && !slot) {
    // Its extent is unknown, but its first body sectors and its last header sector have fixed places.
    if (header_.defers_headers())
      result.unwritten = sector_at(body_at + kSectorBytes).state == SectorState::kUnwritten;
    for (uint64_t at : {body_at, header_last}) {
      Sector sector = sector_at(at);
      if (at == body_at || header_proves_tears())
        result.unwritten |= sector.state == SectorState::kUnwritten;
      result.corrupt |= sector.state == SectorState::kCorrupt;
      result.seen |= sector.state == SectorState::kWritten && sector.batch == number;
      result.seal |= sector.state == SectorState::kWritten && sector.seal;
    }
    return result;
  }
  uint64_t length = preamble ? preamble->length : slot->body_length;
  uint64_t parts = slot ? slot->parts : preamble->header_sectors;
  uint32_t crc = slot ? slot->body_crc : preamble->body_crc;
  result.body_bytes = round_up(sectors_for(length) * kSectorBytes, header_.unit);
  const bool is_packed = slot ? slot_end != header_end : preamble->is_packed != 0;
  result.header_bytes = is_packed ? 0 : round_up(parts * kSectorBytes, header_.unit);
  if (result.body_bytes + result.header_bytes > header_end - body_at) return result;

  judge_body(number, body_at, length, crc, result);
  if (slot) {
    judge_header(number, slot_end - parts * kSectorBytes, *slot, result);
  } else if (header_proves_tears()) {
    for (uint64_t at = header_end - parts * kSectorBytes; at < header_end; at += kSectorBytes)
      result.unwritten |= sector_at(at).state == SectorState::kUnwritten;
  }
  return result;
}

void SegmentImage::judge_body(uint64_t number, uint64_t body_at, uint64_t length, uint32_t crc,
                              Judgement& result) const {
  bool whole = true;
  for (uint64_t i = 0; i < sectors_for(length); ++i) {
    Sector sector = sector_at(body_at + i * kSectorBytes);
    bool good = sector.state == SectorState::kWritten && sector.zone == Zone::kBody &&
                sector.batch == number;
    whole &= good;
    result.seen |= good;
    result.seal |= good && sector.seal;
    result.unwritten |= sector.state == SectorState::kUnwritten;
    result.corrupt |= sector.state == SectorState::kCorrupt;
  }
  auto preamble = preamble_at(body_at, number);
  if (!preamble || preamble->length != length || preamble->body_crc != crc) return;
  if (!whole) return;
  std::vector<std::byte> body = gather(body_at, length);
  ByteView records = ByteView(body).subspan(sizeof(Preamble));
  if (crc32c(records) != crc || !records_good(records, header_.id, number, sizeof(Preamble)))
    return;
  result.body_good = true;
  result.links = BatchLinks{preamble->synced, preamble->oldest_batch, preamble->oldest_life};
  body.erase(body.begin(), body.begin() + static_cast<ptrdiff_t>(sizeof(Preamble)));
  result.body = std::move(body);
}

void SegmentImage::judge_header(uint64_t number, uint64_t begin, const SlotHead& like,
                                Judgement& result) const {
  bool whole = true;
  HeaderItems items;
  for (uint64_t part = 0; part < like.parts; ++part) {
    uint64_t at = begin + part * kSectorBytes;
    Sector sector = sector_at(at);
    result.unwritten |= sector.state == SectorState::kUnwritten && header_proves_tears();
    if (sector.state != SectorState::kWritten || sector.zone != Zone::kHeader ||
        sector.batch != number) {
      whole = false;
      continue;
    }
    result.seal |= sector.seal;
    auto slot = decode_slot(bytes_at(at), &items);
    whole &= slot && slot->part == part && slot->parts == like.parts &&
             slot->body_length == like.body_length && slot->body_crc == like.body_crc;
  }
  if (!whole || !is_bounded(items)) return;
  result.header_good = true;
  if (!result.links) result.links = BatchLinks{like.synced, like.oldest_batch, like.oldest_life};
  result.items = std::move(items);
}

bool records_good(ByteView records, const SegmentId& id, uint64_t batch, uint64_t first_offset) {
  uint64_t lost = 0;
  for (size_t at = 0; at < records.size();) {
    auto record = parse_record(records.subspan(at));
    if (!record) return false;
    if (static_cast<RecordType>(record->head.type) == RecordType::kFaulty)
      lost += faulty_last_of(*record) - record->head.index + 1;
    if (lost > kRangeEntriesMax) return false;
    if (record_crc(records.subspan(at), record->payload.size(), id, batch, first_offset + at) !=
        record->head.crc)
      return false;
    at += record->bytes;
  }
  return true;
}

}  // namespace kahuna::journal
