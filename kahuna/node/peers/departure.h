// A node that was removed from the cluster goes on serving its replicas until no partition needs
// them: they may be what a quorum is made of. It asks all the others, and the leader of each
// partition that can do without it says so; when the ranges of these partitions cover all
// positions, the node has left. It needs no map for that, since its replica of meta hears no more.
//
//   A leader says so when its group's configuration is committed, is no joint one, and does not
//   have the node, and the leader itself knows of the removal: whoever leads the group later, and
//   knows of it too, finds the same. (One that does not know yet may add the node again; when it
//   has left meanwhile, that costs what its crash would, until the leader hears of the removal.)
//   That it still leads is confirmed after it was asked, once a term: one that others have replaced
//   knows an earlier configuration, to which the node may have been added since.
//
//   A range may be merged into its left neighbour, which has the node, and be split off again. So
//   each leader names the generation of its right neighbour, and an older word does not count there.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "kahuna/partition/format/map.h"
#include "runtime/ids.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Departure {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    virtual void ask_whether_gone() = 0;  // everybody who can be reached
    virtual void on_departed() = 0;       // once
  };
  static constexpr Duration kPace = Duration::millis(500);

  Departure(Host& host, Hooks& hooks) : host_(host), hooks_(hooks) {}

  // This node was removed from a cluster that was founded with so many partitions.
  void begin(size_t founded);
  void heard(PartitionId as_founded);
  struct Word {
    std::string start, end;  // positions; an empty end has no bound
    uint64_t generation = 0, next_generation = 0;  // 0: not told
    friend auto operator<=>(const Word&, const Word&) = default;
  };
  void heard(Word word);

 private:
  void ask();

  Host& host_;
  Hooks& hooks_;
  bool begun_ = false, ended_ = false;
  std::vector<partition::Descriptor> founded_;
  std::string covered_;  // all positions before it can do without this node
  uint64_t generation_ = 0;  // the least that counts at covered_
  std::set<Word> later_;
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
