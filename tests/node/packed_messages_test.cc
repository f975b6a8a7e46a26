#include "kahuna/node/transport/packed_messages.h"

#include <gtest/gtest.h>

#include <tuple>

#include "runtime/random.h"

namespace kahuna::node {
namespace {

constexpr NodeId kSender{1}, kReceiver{2};

auto fields_of(const raft::Message& m) {
  std::vector<std::tuple<Index, Term, raft::EntryKind, SemanticLevel, std::string>> entries;
  entries.reserve(m.entries.size());
  for (const raft::Entry& e : m.entries)
    entries.emplace_back(e.index, e.term, e.kind, e.level, e.payload.text());
  return std::tuple(m.kind, m.group, m.from, m.to, m.term, m.prev, m.commit, m.trim, m.round,
                    m.unanswered, m.quiesce, m.promise, m.transfer, m.match, m.rejected,
                    m.needs_snapshot, entries);
}

raft::Message random_message(RandomStream& random) {
  const auto number = [&] {
    const uint64_t bits = random.next();
    return random.chance(1, 2) ? bits % 2 : bits >> (1 + random.below(63));
  };
  raft::Message m{.kind = static_cast<raft::MessageKind>(1 + random.below(13)),
                  .group = PartitionId(number()),
                  .from = {kSender, number()},
                  .to = {kReceiver, number()},
                  .term = Term(number()),
                  .prev = {Index(number()), Term(number())},
                  .commit = Index(number()),
                  .trim = Index(number()),
                  .round = number(),
                  .unanswered = random.chance(1, 2),
                  .quiesce = random.chance(1, 2),
                  .promise = Duration::micros(static_cast<int64_t>(random.below(1'000'000))),
                  .transfer = random.chance(1, 2),
                  .match = {Index(number()), Term(number())},
                  .rejected = random.chance(1, 2),
                  .needs_snapshot = random.chance(1, 2)};
  for (uint64_t i = 1, count = random.below(4); i <= count; ++i)
    m.entries.push_back({Index(m.prev.index.value() + i), Term(number()), raft::EntryKind::kCommand,
                         SemanticLevel(number()), Payload(std::string(random.below(300), 'v'))});
  return m;
}

TEST(PackedMessages, EveryFieldArrivesAndACutEndsAtAWholeMessage) {
  RandomStream random(1, "messages");
  PackedWriter writer;
  std::vector<raft::Message> sent;
  for (int i = 0; i < 200; ++i) writer.add(sent.emplace_back(random_message(random)));
  for (int round = 0; round < 50; ++round) {
    const size_t size = round == 0 ? writer.bytes().size() : random.below(writer.bytes().size());
    size_t count = 0;
    for (PackedReader reader(writer.bytes().first(size)); reader.next(); ++count)
      ASSERT_TRUE(fields_of(reader.message(kSender, kReceiver)) == fields_of(sent.at(count)));
    EXPECT_EQ(count == sent.size(), round == 0);
  }
}

TEST(PackedMessages, AnAcknowledgementOfAnotherGroupTakesAFewBytes) {
  raft::Message reply{.kind = raft::MessageKind::kAppendReply,
                      .group = PartitionId(5),
                      .from = {kSender, 1},
                      .to = {kReceiver, 1},
                      .term = Term(3),
                      .match = {Index(1'000'000), Term(3)}};
  PackedWriter writer;
  writer.add(reply);
  const size_t first = writer.bytes().size();
  reply.group = PartitionId(6);
  reply.match.index = Index(1'200'000);
  writer.add(reply);
  EXPECT_EQ(writer.bytes().size() - first, 5U);
}

}  // namespace
}  // namespace kahuna::node
