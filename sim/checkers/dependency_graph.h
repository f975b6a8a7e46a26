// The dependency graph of transactions, and the search for its cycles. An edge leads from a
// transaction to one that must come after it. The graph holds no keys or values.
//
// A helper node stands for many transactions, so that "before all that began later" is one edge.
// Time and memory are in proportion to nodes and edges. Only a wrong history needs the search for a
// short cycle, which has a bound of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace kahuna::sim {

// Why one transaction comes before another. Adya's names are in parentheses.
enum Dependency : uint8_t {
  kOnward = 0,         // from a helper node, or between two: the way goes on as it began
  kAppendedFirst = 1,  // the other appended to the same key later (ww)
  kWasRead = 2,        // the other read this one's append (wr)
  // It read a key without the other's append, and appended to it itself.
  kUpdatedFirst = 4,
  kReadWithout = 8,   // it read a key without the other's append (rw)
  kEndedBefore = 16,  // it ended before the other began
};

// The edges that may be used.
struct WayRules {
  uint8_t dependencies = 0;  // their kinds
  // Not with two kReadWithout in a row: snapshot isolation permits these.
  bool is_apart = false;
};

class DependencyGraph {
 public:
  using Node = uint32_t;

  // The transactions are the nodes from 0 on.
  explicit DependencyGraph(Node transactions) : transactions_(transactions), nodes_(transactions) {}

  // The first of so many new ones.
  Node add_helpers(Node count) { return std::exchange(nodes_, nodes_ + count); }
  void connect(Node from, Node to, Dependency dependency) {
    loose_.push_back({from, to, dependency});
  }
  // Call once, when all edges are there.
  void close();

  Node transactions() const { return transactions_; }

 private:
  friend class CycleSearch;
  struct Edge {
    Node from, to;
    Dependency dependency;
  };
  struct Way {
    Node to;
    Dependency dependency;
  };

  Node transactions_, nodes_;
  std::vector<Edge> loose_;
  std::vector<uint32_t> first_;  // by node, into ways_; and one more
  std::vector<Way> ways_;
};

// Cycles of one graph under some rules.
class CycleSearch {
 public:
  using Node = DependencyGraph::Node;

  CycleSearch(const DependencyGraph& graph, WayRules rules);

  // Sets of transactions each of which must come before each other one of its set.
  size_t tangles() const { return tangles_.size(); }
  // A short cycle in the smallest tangle, of which there must be one: each transaction must come
  // before the next, and the last before the first. No cycle of the tangle is shorter, unless it is
  // huge.
  std::vector<Node> short_cycle();

 private:
  // A node, doubled for rules that keep kReadWithout apart: there, a transaction has a beginning,
  // which fixes its snapshot, and an end, at which its appends appear.
  using State = uint32_t;
  static constexpr uint32_t kNone = UINT32_MAX;

  static Node node_of(State state) { return state / 2; }
  static State beginning(Node node) { return node * 2; }
  static State end(Node node) { return node * 2 + 1; }

  struct Reached {
    State state = kNone;
    uint32_t cost = 0;  // 1: it is another transaction
  };
  // Where way number `way` of the state leads; kNone: the rules forbid it. The number after the
  // last one is the way from a beginning to its end.
  Reached follow(State state, uint32_t way) const;
  uint32_t ways_end(State state) const { return graph_.first_[node_of(state) + 1] + 1; }

  void find_tangles();
  void visit(State root);
  // Shorter than `length_max`; empty: there is none.
  std::vector<Node> cycle_through(State start, uint32_t length_max);

  const DependencyGraph& graph_;
  const WayRules rules_;
  std::vector<uint32_t> tangle_of_;  // by state; kNone: in none
  std::vector<std::vector<State>> tangles_;

  // Of visit(): Tarjan's numbers.
  std::vector<uint32_t> number_, low_;
  std::vector<State> open_;
  uint32_t next_number_ = 0;

  // Of cycle_through().
  std::vector<uint32_t> distance_;
  std::vector<State> from_;
  uint64_t steps_ = 0;
};

}  // namespace kahuna::sim
