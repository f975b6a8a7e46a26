// One connection to etcd's port, for one request at a time. It lives on a client host, and `on_end` may destroy it.
#pragma once

#include <functional>
#include <memory>

#include "sim/etcd/codec.h"
#include "sim/workloads/family.h"

namespace kahuna::sim::etcd {

class Connection final : private StreamHandler {
 public:
  enum class End : uint8_t { kAnswered, kNotSent, kBroken, kTimedOut };
  struct Post {
    std::string path, body;
    Duration timeout;  // for the whole answer
    // If set, it gets each line of the body as it comes. False closes the connection.
    std::function<bool(std::string_view line)> on_line;
    std::function<void(End end, std::string_view body)> on_end;  // runs once, in a later turn
    // The client waits beyond its timeout while the node runs and the connection passes bytes.
    bool must_be_answered = false;
  };

  Connection(Issuer& issuer, Address address, std::unique_ptr<Codec> codec);
  ~Connection() override;

  const Address& address() const { return address_; }
  bool is_idle() const { return !is_closed_ && !post_; }
  bool is_closed() const { return is_closed_; }
  bool is_grpc() const { return codec_->is_grpc(); }
  void post(Post post);

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override;
  void on_closed(Error) override { close(); }

  void arm_timeout(Duration timeout);
  void close(End if_sent = End::kBroken);
  void finish(End end);

  Host& host_;
  const Address address_;
  const std::unique_ptr<Codec> codec_;
  std::unique_ptr<Stream> stream_;
  std::function<bool()> is_live_;  // set with the stream
  std::optional<Post> post_;
  std::string output_, body_;
  TimerId timer_ = 0;
  bool is_closed_ = false;
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace kahuna::sim::etcd
