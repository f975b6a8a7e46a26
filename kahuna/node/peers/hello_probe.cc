#include "kahuna/node/peers/hello_probe.h"

#include <utility>

#include "runtime/timer.h"

namespace kahuna::node {
namespace {

constexpr Duration kHelloProbeTimeout = Duration::seconds(2);

struct HelloProbe final : codec::FrameConnection::Owner {
  void send_hello(Host& host, Result<std::unique_ptr<Stream>> stream) {
    if (!stream) return finish(std::nullopt);
    link = std::make_unique<codec::FrameConnection>(*host.scheduler, std::move(*stream), *this,
                                                    codec::FrameConnection::Options{});
    (void)link->send(codec::FrameKind::kHello, as_bytes(encode_hello({})));
  }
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
  std::unique_ptr<codec::FrameConnection> link;
};

}  // namespace

std::vector<Hello> probe_hellos(Suspend s, Host& host, const std::vector<Address>& addresses,
                                const IsAuthentic& is_authentic) {
  std::vector<Hello> answers;
  size_t open = addresses.size();
  if (open == 0) return answers;
  Callback<void(bool)> all_done;
  std::vector<HelloProbe> probes(open);
  Timer timer(*host.clock);
  Lifetime lifetime;
  (void)await<bool>(s, [&](auto done) {
    all_done = std::move(done);
    timer.start_after(kHelloProbeTimeout, [&] {
      for (HelloProbe& probe : probes) probe.finish(std::nullopt);
    });
    for (size_t i = 0; i < probes.size(); ++i) {
      probes[i].is_authentic = is_authentic;
      probes[i].done = [&](std::optional<Hello> hello) {
        if (hello) answers.push_back(std::move(*hello));
        if (--open == 0) all_done(true);
      };
      host.network->connect(addresses[i], kHelloProbeTimeout,
                            lifetime.guard([&, i](Result<std::unique_ptr<Stream>> stream) {
                              probes[i].send_hello(host, std::move(stream));
                            }));
    }
  });
  return answers;
}

std::optional<Hello> probe_hello(Suspend s, Host& host, const Address& address,
                                 const IsAuthentic& is_authentic) {
  std::vector<Hello> answers = probe_hellos(s, host, {address}, is_authentic);
  if (answers.empty()) return std::nullopt;
  return std::move(answers.front());
}

}  // namespace kahuna::node
