// Segments are read while their batches rot, to copy forward what is live in them.
#include <gtest/gtest.h>

#include <array>

#include "kahuna/journal/format.h"
#include "model.h"

namespace kahuna::journal_test {
namespace {

// One bit of some batch's body, in any segment.
void rot_a_body(FakeDisk& disk, RandomStream& random) {
  std::vector<std::pair<std::string, uint64_t>> found;
  for (const std::string& name : disk.names()) {
    const ByteView bytes = *disk.bytes(name);
    if (bytes.size() < journal::kBodyZone) continue;
    const auto header = journal::decode_segment_header(bytes.first(kSector));
    if (!header) continue;
    for (uint64_t at = journal::kBodyZone; at < bytes.size(); at += kSector) {
      const auto sector = journal::inspect_sector(header->id, at, bytes.subspan(at, kSector));
      if (sector.state == journal::SectorState::kWritten && sector.zone == journal::Zone::kBody)
        found.emplace_back(name, at);
    }
  }
  if (found.empty()) return;
  const auto& [name, at] = found[random.below(found.size())];
  disk.rot(name, at + random.below(journal::kSectorPayload), std::byte{1});
}

// Groups 1 and 2 write little and release nothing, so that their entries are copied forward; the
// others fill segments. Leaders change often: entries are replaced by later ones.
std::vector<Command> commands_that_copy_forward(RandomStream random, size_t count) {
  constexpr uint8_t kMany = 5, kReplace = 6, kRelease = 11, kSettle = 12, kRestart = 15;
  std::vector<Command> out(count);
  for (Command& command : out) {
    const auto b = static_cast<uint32_t>(random.below(1000));
    if (random.chance(1, 6))
      command = {kReplace, static_cast<uint32_t>(random.below(2)), b};
    else if (random.chance(1, 60))
      command = {kRestart, 0, b};
    else
      command = {std::array{kMany, kMany, kRelease, kSettle}[random.below(4)],
                 static_cast<uint32_t>(random.between(2, 4)), b};
  }
  return out;
}

// "" or what went wrong.
std::string run(uint64_t seed) {
  Harness harness(seed);
  harness.remembers = false;
  harness.packs_headers = harness.options.direct = seed > 100;
  harness.expect_faulty = harness.lost_acknowledged = true;
  RandomStream random(seed, "rot");
  const uint64_t every = random.between(3, 40);
  std::string error = harness.open();
  for (const Command& command : commands_that_copy_forward(RandomStream(seed, "commands"), 300)) {
    if (error.empty()) error = harness.execute(command);
    if (error.empty() && random.chance(1, every)) rot_a_body(harness.disk, random);
  }
  if (!error.empty()) return error;
  harness.kill();
  return harness.reopen();
}

// Whatever the journal makes of a damaged segment, an entry that was replaced does not come back.
TEST(JournalCopies, NothingThatWasReplacedFromRottenSegments) {
  for (uint64_t seed = 1; seed <= 130; ++seed) ASSERT_EQ(run(seed), "") << "seed " << seed;
}

}  // namespace
}  // namespace kahuna::journal_test
