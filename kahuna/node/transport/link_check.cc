#include "kahuna/node/transport/link_check.h"

#include <utility>

#include "kahuna/node/transport/wire.h"

namespace kahuna::node {

LinkCheck::LinkCheck(Host& host, std::string name, std::function<Address()> next_address,
                     Callback<void()> on_reached)
    : host_(host),
      name_(std::move(name)),
      next_address_(std::move(next_address)),
      on_reached_(std::move(on_reached)) {
  schedule();
}

void LinkCheck::schedule() {
  timer_.start_after(kInterval, [this] { attempt(); });
}

void LinkCheck::attempt() {
  schedule();
  connection_.reset();
  attempt_.emplace();
  host_.network->connect(
      next_address_(), kInterval, attempt_->guard([this](Result<std::unique_ptr<Stream>> stream) {
        if (!stream) return;
        Owner& owner = *this;
        connection_ = std::make_unique<codec::FrameConnection>(
            *host_.scheduler, std::move(*stream), owner, codec::FrameConnection::Options{});
        (void)connection_->send(codec::FrameKind::kHello, as_bytes(encode_hello({})));
      }));
}

void LinkCheck::on_frame(codec::FrameConnection&, codec::FrameKind kind, ByteView payload) {
  const Result<Hello> hello = decode_hello(payload);
  connection_.reset();
  if (kind != codec::FrameKind::kHello || !hello || hello->name != name_) return;
  timer_.cancel();
  std::exchange(on_reached_, {})();
}

}  // namespace kahuna::node
