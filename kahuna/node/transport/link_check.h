// Detects that the direct link to a peer works again, while a relay carries the connection. Lives on the main loop.
//
// It sends a client's handshake, because a node's would close the relayed connection. A completed connect alone
// proves nothing: a proxy or a firewall may still drop the data.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "net/codec/frame.h"
#include "runtime/timer.h"

namespace kahuna::node {

class LinkCheck final : private codec::FrameConnection::Owner {
 public:
  // Between attempts, and the timeout of each.
  static constexpr Duration kInterval = Duration::seconds(2);

  // `next_address` names the address for each attempt. `on_reached` runs when the node `name` has
  // answered there, and may destroy this.
  LinkCheck(Host& host, std::string name, std::function<Address()> next_address,
            Callback<void()> on_reached);

 private:
  void schedule();
  void attempt();
  void on_frame(codec::FrameConnection& connection, codec::FrameKind kind,
                ByteView payload) override;
  void on_disconnect(codec::FrameConnection&, Error) override { connection_.reset(); }

  Host& host_;
  const std::string name_;
  const std::function<Address()> next_address_;
  Callback<void()> on_reached_;
  std::unique_ptr<codec::FrameConnection> connection_;
  Timer timer_{*host_.clock};
  std::optional<Lifetime> attempt_;
};

}  // namespace kahuna::node
