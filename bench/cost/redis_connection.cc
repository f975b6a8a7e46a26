#include "bench/cost/redis_connection.h"

namespace kahuna::cost {

std::string bulk_string(const std::string& text) {
  return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

Result<> RedisConnection::expect_all(Suspend s,
                                     const std::vector<std::vector<std::string>>& commands,
                                     const std::string& reply) {
  if (!stream_) {
    const auto connect = [&](auto done) {
      network_.connect(address_, Duration::seconds(1), std::move(done));
    };
    ASSIGN_OR_RETURN(stream_, await<Result<std::unique_ptr<Stream>>>(s, connect));
    stream_->set_handler(this);
  }
  std::string request;
  for (const std::vector<std::string>& command : commands) {
    request += "*" + std::to_string(command.size()) + "\r\n";
    for (const std::string& argument : command) request += bulk_string(argument);
  }
  CHECK_EQ(stream_->write(as_bytes(request)), request.size());
  while (received_ != reply) {
    if (!reply.starts_with(received_))
      return fail(ErrorCode::kInvalid, commands[0][0] + " has the unexpected reply " + received_);
    wake_ = s.waker();
    s.park();
  }
  received_.clear();
  return {};
}

void RedisConnection::on_data(ByteView bytes) {
  received_ += as_text(bytes);
  if (wake_) std::exchange(wake_, nullptr)();
}

}  // namespace kahuna::cost
