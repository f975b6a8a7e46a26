#include "kahuna/node/peers/hello_probe.h"

#include <utility>

#include "runtime/timer.h"

namespace kahuna::node {
namespace {

constexpr Duration kHelloProbeTimeout = Duration::seconds(2);

struct HelloProbe final : codec::FrameConnection::Owner {
  void on_frame(codec::FrameConnection& connection, codec::FrameKind kind,
                ByteView payload) override {
    Result<Hello> hello = decode_hello(payload);
    if (kind != codec::FrameKind::kHello || !hello || !is_authentic(*hello, connection))
      return finish(std::nullopt);
    finish(std::move(*hello));
  }
  void on_disconnect(codec::FrameConnection& /*connection*/, Error /*reason*/) override {
    finish(std::nullopt);
  }
  void finish(std::optional<Hello> hello) {
    if (done) std::exchange(done, {})(std::move(hello));
  }

  IsAuthentic is_authentic;
  Callback<void(std::optional<Hello>)> done;
};

}  // namespace

std::optional<Hello> probe_hello(Suspend s, Host& host, const Address& address,
                                 const IsAuthentic& is_authentic) {
  HelloProbe probe;
  probe.is_authentic = is_authentic;
  std::unique_ptr<codec::FrameConnection> connection;
  Timer timer(*host.clock);
  Lifetime lifetime;
  const auto send_hello = [&](Result<std::unique_ptr<Stream>> stream) {
    if (!stream) return probe.finish(std::nullopt);
    connection = std::make_unique<codec::FrameConnection>(*host.scheduler, std::move(*stream),
                                                          probe, codec::FrameConnection::Options{});
    (void)connection->send(codec::FrameKind::kHello, as_bytes(encode_hello({})));
  };
  return await<std::optional<Hello>>(s, [&](auto done) {
    probe.done = std::move(done);
    timer.start_after(kHelloProbeTimeout, [&] { probe.finish(std::nullopt); });
    host.network->connect(address, kHelloProbeTimeout, lifetime.guard(send_hello));
  });
}

}  // namespace kahuna::node
