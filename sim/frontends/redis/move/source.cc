#include "sim/frontends/redis/move/source.h"

#include <fmt/core.h>

#include "kahuna/rdb/file_writer.h"

namespace kahuna::sim::redis {

class Source::Peer final : StreamHandler {
 public:
  Peer(Source& source, std::unique_ptr<Stream> stream)
      : source_(source), stream_(std::move(stream)) {
    stream_->set_handler(this);
  }

  // Makes it a replica that has the stream up to that offset.
  void replicate_from(uint64_t offset) { sent_ = offset; }
  void send_stream(uint64_t end) {
    if (sent_ && *sent_ < end) unsent_ += source_.stream_.substr(*sent_, end - *sent_);
    if (sent_) sent_ = std::max(*sent_, end);
    on_writable();
  }

 private:
  void on_data(ByteView bytes) override {
    for (std::string_view rest = as_text(bytes); !rest.empty();)
      if (const auto command = reader_.next(rest).value())
        unsent_ += source_.answer(command->args, *this);
    send_stream(source_.stream_.size());
  }
  void on_writable() override {
    if (is_open_) unsent_.erase(0, stream_->write(as_bytes(unsent_)));
  }
  void on_closed(Error /*reason*/) override { is_open_ = false; }

  Source& source_;
  std::unique_ptr<Stream> stream_;
  follow::CommandReader reader_{0, 4096};
  std::string unsent_;
  std::optional<uint64_t> sent_;
  bool is_open_ = true;
};

Source::Source(Host& host, const std::string& host_name, int database, std::string replication_id)
    : database_(database),
      id_(std::move(replication_id)),
      listener_(host.network
                    ->listen({host_name, 0},
                             [this](auto stream) { peers_.emplace_back(*this, std::move(stream)); })
                    .value()) {
  add({"SELECT", std::to_string(database_)});
}

Source::~Source() = default;

void Source::transfer() {
  const std::string number = std::to_string(++transfers_);
  for (const Command& command :
       {Command{"MULTI"}, Command{"INCR", "sent"}, Command{"DECR", "owed"},
        Command{"RPUSH", "log", number}, Command{"EXEC"}, Command{"LPOP", "own"}, Command{"PING"}})
    add(command);
}

void Source::send() {
  for (Peer& peer : peers_) peer.send_stream(stream_.size());
}

void Source::break_connections(RandomStream& random, bool loses_backlog) {
  const uint64_t before = stream_.size();
  transfer();
  for (Peer& peer : peers_) peer.send_stream(random.between(before, stream_.size()));
  peers_.clear();
  if (loses_backlog) backlog_from_ = stream_.size();
}

std::string Source::answer(const Command& command, Peer& peer) {
  if (command[0] == "INFO") {
    const std::string text = fmt::format(
        "role:master\r\nmaster_replid:{}\r\nmaster_repl_offset:{}\r\n", id_, stream_.size());
    return fmt::format("${}\r\n{}\r\n", text.size(), text);
  }
  if (command[0] != "PSYNC") return command.size() > 1 && command[1] == "ACK" ? "" : "+OK\r\n";
  if (command[1] == id_ && std::stoull(command[2]) > backlog_from_) {
    peer.replicate_from(std::stoull(command[2]) - 1);
    return "+CONTINUE\r\n";
  }
  const uint64_t offset = stream_.size();
  const std::string file = snapshot();
  peer.replicate_from(offset);
  add({"SELECT", std::to_string(database_)});
  return fmt::format("+FULLRESYNC {} {}\r\n\n${}\r\n{}", id_, offset, file.size(), file);
}

std::string Source::snapshot() const {
  rdb::FileWriter file(rdb::Dialect::kRedis);
  rdb::WholeValue log{.type = collections::Type::kList};
  for (uint64_t number = 1; number <= transfers_; ++number)
    log.items.push_back({std::to_string(number)});
  const auto database = static_cast<uint64_t>(database_);
  file.add(database, "sent", {.items = {{std::to_string(transfers_)}}}, rdb::kNever);
  file.add(database, "owed", {.items = {{fmt::format("-{}", transfers_)}}}, rdb::kNever);
  file.add(database, "log", log, rdb::kNever);
  file.add(database, "due", {.items = {{"1"}}}, /*expires_ms=*/1);
  return file.finish();
}

}  // namespace kahuna::sim::redis
