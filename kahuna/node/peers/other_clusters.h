// Keeps a node from serving as a second cluster beside the one that its operator means. Peers owns
// it, on the main loop. Age and size decide nothing, since an old majority may return after
// `kahuna recover`.
//
//   OTH1 a node with an expected cluster id founds no cluster, and belongs to no other one. The id
//        also confirms its directory, so OTH2 to OTH4 do not apply;
//   OTH2 a node stops if it has founded alone, was not restored, has never admitted a member, and
//        another cluster lists its name and address;
//   OTH3 a cluster's only member serves only if no other founder answers for another cluster. Its
//        port opens first, so of two such nodes at least one sees the other. Until it has admitted a
//        member, a majority of the founders must answer, since the old cluster may only be down;
//   OTH4 both refusals mark the directory, so a restart does not serve while the others are down;
//   OTH5 any other conflict raises a condition;
//   OTH6 a cluster takes no second voter while its first node would found another cluster on an
//        empty directory. That node could otherwise grant a held lock while the others are down.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/peers/options.h"
#include "kahuna/node/transport/wire.h"
#include "net/codec/frame.h"
#include "runtime/timer.h"

namespace kahuna::node {

class OtherClusters {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    virtual const Roster& roster() const = 0;
    virtual Address advertised() const = 0;
    virtual Result<> validate_certificate(const Hello& hello,
                                          const codec::FrameConnection& connection) = 0;
    virtual void on_second_cluster(Error reason) = 0;  // the node must stop
  };

  // All outlive it.
  OtherClusters(Host& host, Hooks& hooks, const PeerOptions& options,
                const std::unique_ptr<Identity>& identity, Meta& meta)
      : host_(host), hooks_(hooks), options_(options), identity_(identity), meta_(meta) {}

  // The steps of a start: before the port opens, before the replicas start, and after that.
  // kWrongCluster: the node must not serve.
  Result<> check_directory(Suspend s);
  Result<> check_founders(Suspend s);
  void begin();

  // The cluster of the directory, or else the expected one. None: any.
  ClusterId own() const;
  bool is_foreign(const Hello& hello) const {
    return hello.cluster && own() && hello.cluster != own();
  }
  // The following take the handshake of a foreign node.
  // Returns the refusal of an authenticated peer. kUnavailable: OTH2 stops this node, or may yet.
  Error refuse(const Hello& hello);
  // The peer has refused a dialer of this node.
  void on_refused(const Hello& hello);
  // It has answered at an address of --join. False: `mismatch` stops this node now.
  bool tolerates_at_join(const Hello& hello, const Error& mismatch);

  // OTH5, for people. Empty: there was no conflict of late.
  std::string conflict() const;
  // The cluster has grown, and these settings would found another one on an empty directory.
  bool would_found_again() const;
  // OTH6, for a command of roster.h. `is_founder`: the joining node has several founders, so the
  // first node gets that list too.
  Result<> check_growth(std::string_view command, bool is_founder) const;
  // What check_founders() waits for. Empty: nothing.
  const std::string& awaited() const { return awaited_; }

 private:
  size_t member_count() const;
  bool founds_alone() const { return options_.founders.size() == 1; }
  bool asks_founders() const;
  // The handshakes of the other founders that answer under their names.
  std::vector<Hello> ask_founders(Suspend s);
  void ask_founders_later();
  Result<> await_empty_founders(Suspend s);
  Result<bool> is_unconfirmed();
  void report(const Hello& hello);
  Error lost_volume(const std::string& cluster, const std::string& addresses) const;
  Error separate_founders(const std::string& finding) const;

  Host& host_;
  Hooks& hooks_;
  const PeerOptions& options_;
  const std::unique_ptr<Identity>& identity_;
  Meta& meta_;
  bool has_begun_ = false, is_stopping_ = false;
  std::string conflict_, awaited_;
  Time conflict_until_;
  std::optional<std::pair<ClusterId, Error>> join_mismatch_;
  Timer timer_{*host_.clock};
  Fibers fibers_{*host_.clock, *host_.scheduler};
};

}  // namespace kahuna::node
