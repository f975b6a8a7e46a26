// Asks a cluster to take this node in, as a client would: the leader of meta records it in the
// roster (roster.h), then its members come and bring the founding (bootstrap.h). Goes on
// asking until they have: whoever answered may have lost it again.
//
// A node that belongs to a cluster already only makes sure that it is that one.
//
// A node of 0.5.0 may belong to a cluster below this program's floor (kahuna/migrations/full_stop.h),
// and its handshake does not tell. So the joiner reads its status first.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/transport/wire.h"
#include "net/codec/frame.h"
#include "runtime/backoff.h"
#include "runtime/timer.h"

namespace kahuna::node {

// The value of the request of a node that its own --founders list.
inline constexpr std::string_view kFounderJoins = "founder";

class Joiner final : public codec::FrameConnection::Owner {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    virtual Watermark watermark() const = 0;
    virtual void hear(Watermark watermark) = 0;
    // The cluster will not have this node; the text says what to do.
    virtual void on_join_refused(Error error) = 0;
    // A node of another cluster has answered. True: the joiner tries the next address.
    virtual bool tolerates(const Hello& /*hello*/, const Error& /*mismatch*/) { return false; }
    // False: the node is a member already.
    virtual bool is_new() const { return true; }
    // The cluster has the floor.
    virtual void on_level_checked() {}
    // A node of the cluster says who its members are, and where.
    virtual void on_members_told(const std::vector<HelloMember>& members) { (void)members; }
  };
  static constexpr Duration kConnectTimeout = Duration::seconds(1);
  static constexpr Duration kAnswerTimeout = Duration::seconds(5);
  static constexpr Duration kBackOffMin = Duration::millis(100);
  static constexpr Duration kBackOffMax = Duration::seconds(2);
  // Between a wish that was granted and the next.
  static constexpr Duration kPatience = Duration::seconds(3);

  // `wish`: roster.h; empty: only the cluster is looked at. `cluster`: none when not known.
  Joiner(Host& host, Hooks& hooks, std::vector<Address> addresses, ClusterId cluster,
         std::string wish, bool is_founder = false);

  // What came of asking each address last, for people: "HOST:PORT: …; HOST:PORT: …".
  std::string outcomes() const;

  void on_frame(codec::FrameConnection& connection, codec::FrameKind kind,
                ByteView payload) override;
  void on_disconnect(codec::FrameConnection& connection, Error reason) override;

 private:
  void connect();
  void on_hello(ByteView payload);
  void on_status(ByteView payload);
  void send_request();
  void on_response(ByteView payload);
  void again(Duration wait);
  void try_another(std::string why);

  Host& host_;
  Hooks& hooks_;
  const std::vector<Address> addresses_;
  const ClusterId cluster_;
  const std::string wish_;
  const bool is_founder_;
  RandomStream random_;
  OperationIds ids_{host_, "joiner"};
  size_t next_ = 0;                    // of addresses_
  std::vector<std::string> outcomes_;  // of as many; "": not asked yet
  Backoff back_off_{kBackOffMin, kBackOffMax};
  std::unique_ptr<codec::FrameConnection> connection_;
  enum class Awaited : uint8_t { kHello, kStatus, kAdmission };
  Awaited awaited_ = Awaited::kHello;
  Timer timer_{*host_.clock};
  Lifetime lifetime_;
};

}  // namespace kahuna::node
