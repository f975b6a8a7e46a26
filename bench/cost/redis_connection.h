// A Redis client that knows each reply in advance, and so needs no parser.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "runtime/fiber.h"

namespace kahuna::cost {

// In RESP.
std::string bulk_string(const std::string& text);

class RedisConnection final : private StreamHandler {
 public:
  // It connects with its first command.
  RedisConnection(Network& network, Address address)
      : network_(network), address_(std::move(address)) {}

  // Sends the command, and fails unless exactly `reply` comes back.
  Result<> expect(Suspend s, const std::vector<std::string>& command, const std::string& reply) {
    return expect_all(s, {command}, reply);
  }
  // The same for a pipeline.
  Result<> expect_all(Suspend s, const std::vector<std::vector<std::string>>& commands,
                      const std::string& reply);

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override {}
  void on_closed(Error reason) override { on_data(as_bytes("-closed: " + reason.text)); }

  Network& network_;
  const Address address_;
  std::unique_ptr<Stream> stream_;
  std::string received_;
  Callback<void()> wake_;
};

}  // namespace kahuna::cost
