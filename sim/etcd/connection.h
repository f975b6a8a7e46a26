// One connection of HTTP/1.1, for one POST at a time. It lives on a client host, and `on_end` may destroy it.
#pragma once

#include <functional>
#include <memory>

#include "net/codec/tls.h"

namespace kahuna::sim::etcd {

class Connection final : private StreamHandler {
 public:
  enum class End : uint8_t { kAnswered, kNotSent, kBroken };
  struct Post {
    std::string path, body;
    Duration patience;  // for the whole answer
    // If set, it gets each line of the body as it comes. False closes the connection.
    std::function<bool(std::string_view line)> on_line;
    std::function<void(End end, std::string_view body)> on_end;  // runs once, in a later turn
  };

  // `tls` may be null.
  Connection(Host& host, Address address, std::shared_ptr<const tls::Context> tls);
  ~Connection() override;

  const Address& address() const { return address_; }
  bool is_idle() const { return !is_closed_ && !post_; }
  bool is_closed() const { return is_closed_; }
  void post(Post post);

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override;
  void on_closed(Error) override { close(); }

  // Each returns false while more bytes must come.
  bool read_head();
  bool read_body();
  void close();
  void finish(End end);

  Host& host_;
  const Address address_;
  std::unique_ptr<Stream> stream_;
  std::optional<Post> post_;
  std::string output_, input_, head_, body_;  // the head in lower case
  TimerId timer_ = 0;
  bool is_closed_ = false;
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace kahuna::sim::etcd
