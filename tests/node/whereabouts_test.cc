#include "kahuna/node/cluster/whereabouts.h"

#include <gtest/gtest.h>

#include "kahuna/node/cluster/roster.h"

namespace kahuna::node {
namespace {

const Address kOld{"a", 1}, kNew{"b", 1}, kFlag{"f", 1};

Roster member_list_of(const Address& address, uint64_t boot = 0) {
  Roster member_list;
  member_list.members.push_back({NodeId(1), "n1", address, 1, MemberState::kVoter, boot});
  return member_list;
}

TEST(Whereabouts, AnAnnouncedAddressIsTriedFirstAndRecordedOnSuccess) {
  Whereabouts w;
  const Roster member_list = member_list_of(kOld);
  const RosterMember& n1 = member_list.members[0];
  EXPECT_EQ(w.places(n1, nullptr), std::vector{kOld});
  w.note_advertised(NodeId(1), 5, kNew);
  EXPECT_EQ(w.places(n1, nullptr), (std::vector{kNew, kOld}));
  EXPECT_EQ(w.address(n1, nullptr), kOld);
  EXPECT_TRUE(w.moves(member_list).empty());
  w.found(NodeId(1), 5, kFlag);
  EXPECT_TRUE(w.moves(member_list).empty()) << "it did not say that it is there";
  w.found(NodeId(1), 5, kNew);
  EXPECT_EQ(w.address(n1, nullptr), kNew);
  const auto news = w.moves(member_list);
  ASSERT_EQ(news.size(), 1u);
  const auto next = relocate(member_list, news);
  ASSERT_TRUE(next);
  EXPECT_EQ(next->members[0].address, kNew);
  EXPECT_EQ(next->members[0].address_boot, 5u);
  EXPECT_TRUE(w.moves(*next).empty());
  EXPECT_FALSE(relocate(*next, news));
}

TEST(Whereabouts, ForgetsTheAddressOfACloneWhenItsOriginalAnswers) {
  Whereabouts w;
  w.found(NodeId(1), 5, kNew);
  w.forget_after(NodeId(1), 5);
  EXPECT_EQ(w.moves(member_list_of(kOld)).size(), 1u);
  w.forget_after(NodeId(1), 4);
  EXPECT_TRUE(w.moves(member_list_of(kOld)).empty());
}

TEST(Whereabouts, TheLatestBootCounts) {
  Whereabouts w;
  w.found(NodeId(1), 5, kNew);
  w.found(NodeId(1), 4, kOld);
  EXPECT_EQ(*w.advertised(NodeId(1)), kNew);
  EXPECT_TRUE(w.moves(member_list_of(kOld, 6)).empty());
  w.note_advertised(NodeId(1), 7, kOld);
  EXPECT_TRUE(w.moves(member_list_of(kOld)).empty()) << "it is back where it was";
}

TEST(Whereabouts, FlagsCountUntilTheMemberAnnouncesAnotherAddress) {
  Whereabouts w;
  EXPECT_EQ(w.places(member_list_of(kOld).members[0], &kFlag), std::vector{kFlag});
  EXPECT_EQ(w.places(member_list_of(kOld, 2).members[0], &kFlag), (std::vector{kOld, kFlag}));
  w.hint(NodeId(1), kNew);
  EXPECT_EQ(w.places(member_list_of(kOld).members[0], nullptr), (std::vector{kOld, kNew}));
}

TEST(Whereabouts, AWildcardAddressIsNeverDialed) {
  Whereabouts w;
  w.note_advertised(NodeId(1), 5, {"0.0.0.0", 2073});
  w.note_advertised(NodeId(1), 5, {"a", 0});
  EXPECT_EQ(w.advertised(NodeId(1)), nullptr);
  w.note_advertised(NodeId(1), 5, kNew);
  EXPECT_EQ(w.places(member_list_of({"0.0.0.0", 2073}).members[0], nullptr), std::vector{kNew});
}

}  // namespace
}  // namespace kahuna::node
