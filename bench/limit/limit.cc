// The least work of a replicated, durable store: one of the processes that bench/limit/run starts.
//
//   limit DIR PORT [PORT-OF-A-PEER…]
//
// A SET in Redis' protocol goes into the log and to the peers. Its answer leaves when this process and one peer have synced
// it. Any other command is answered at once. Nothing is checked, kept, or read again.
#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <deque>
#include <list>

#include "net/loop.h"
#include "runtime/check.h"

namespace kahuna::limit {
namespace {

constexpr size_t kPageBytes = 4096, kFileBytes = size_t{32} << 20;
// A peer opens its connection with this byte, and gets it back once for each synced request.
constexpr char kPeerMark = '!';

size_t number_in(std::string_view text) {
  size_t number = 0;
  std::from_chars(text.begin(), text.end(), number);
  return number;
}

// Of the first command in `input`; 0: it is not whole yet.
size_t command_bytes(std::string_view input) {
  size_t at = input.find('\n') + 1;
  if (at == 0) return 0;
  for (size_t words = number_in(input.substr(1)); words > 0; --words) {
    const size_t end = input.find('\n', at);
    if (end == std::string_view::npos) return 0;
    at = end + 1 + number_in(input.substr(at + 1)) + 2;
  }
  return at <= input.size() ? at : 0;
}

class Process {
 public:
  Process(Host& host, uint16_t port, const std::vector<uint16_t>& peers) : host_(host) {
    host.disk->open("log", {.create = true, .write = true, .direct = true},
                    [this, port](auto opened) {
                      CHECK(opened.has_value());
                      file_ = std::move(*opened);
                      file_->write_durably_at(0, buffer_, [this, port](Result<size_t> filled) {
                        CHECK_EQ(filled.value_or(0), kFileBytes);
                        listen(port);
                      });
                    });
    for (const uint16_t peer : peers) dial(followers_.emplace_back(*this), peer);
  }

 private:
  struct Link final : StreamHandler {
    explicit Link(Process& owner) : process(owner) {}
    void on_data(ByteView bytes) override { process.read(*this, as_text(bytes)); }
    void on_writable() override { send({}); }
    void on_closed(Error) override { stream.reset(); }
    void send(std::string_view bytes) {
      unsent += bytes;
      if (stream) unsent.erase(0, stream->write(as_bytes(unsent)));
    }

    Process& process;
    std::unique_ptr<Stream> stream;
    std::string unread, unsent;
    enum class Role { kClient, kLeader, kFollower } role = Role::kClient;
    uint64_t synced = 0;  // of a follower: requests that it has on its disk
  };

  void listen(uint16_t port) {
    auto listener = host_.network->listen({"127.0.0.1", port}, [this](auto stream) {
      Link& link = accepted_.emplace_back(*this);
      link.stream = std::move(stream);
      link.stream->set_handler(&link);
    });
    CHECK(listener.has_value());
    listener_ = std::move(*listener);
  }

  void dial(Link& link, uint16_t port) {
    host_.network->connect({"127.0.0.1", port}, Duration::seconds(1),
                           [this, &link, port](auto stream) {
                             if (!stream) {
                               host_.clock->call_at(host_.clock->now() + Duration::millis(20),
                                                    [this, &link, port] { dial(link, port); });
                               return;
                             }
                             link.role = Link::Role::kFollower;
                             link.stream = std::move(*stream);
                             link.stream->set_handler(&link);
                             link.unsent.insert(0, 1, kPeerMark);
                             link.send({});
                           });
  }

  void read(Link& link, std::string_view bytes) {
    if (link.role == Link::Role::kFollower) {
      link.synced += bytes.size();
      return answer();
    }
    std::string_view input = link.unread.append(bytes);
    if (input.starts_with(kPeerMark)) link.role = Link::Role::kLeader, input.remove_prefix(1);
    while (const size_t size = command_bytes(input)) {
      take(link, input.substr(0, size));
      input.remove_prefix(size);
    }
    link.unread.erase(0, link.unread.size() - input.size());
  }

  void take(Link& link, std::string_view command) {
    if (!command.starts_with("*3")) return link.send("$0\r\n\r\n");
    if (link.role == Link::Role::kClient) {
      waiting_.push_back(&link);
      for (Link& follower : followers_) follower.send(command);
    }
    queue_ += command;
    queued_.push_back(&link);
    if (queued_.size() == 1) host_.scheduler->defer([this] { write(); });
  }

  // One write is one sync, of all requests that came while the last write was under way.
  void write() {
    if (!writing_.empty() || queued_.empty()) return;
    const size_t bytes = (queue_.size() + kPageBytes - 1) / kPageBytes * kPageBytes;
    CHECK_LE(bytes, kFileBytes);
    if (offset_ + bytes > kFileBytes) offset_ = 0;
    std::memcpy(buffer_.data(), queue_.data(), queue_.size());
    queue_.clear();
    writing_.swap(queued_);
    file_->write_durably_at(offset_, ByteView(buffer_).first(bytes),
                            [this, bytes](Result<size_t> written) {
                              CHECK_EQ(written.value_or(0), bytes);
                              synced();
                            });
    offset_ += bytes;
  }

  void synced() {
    for (Link* link : writing_) {
      if (link->role == Link::Role::kLeader)
        link->send({&kPeerMark, 1});
      else
        ++synced_;
    }
    writing_.clear();
    answer();
    host_.scheduler->defer([this] { write(); });
  }

  void answer() {
    uint64_t followed = followers_.empty() ? synced_ : 0;
    for (const Link& follower : followers_) followed = std::max(followed, follower.synced);
    for (; answered_ < std::min(synced_, followed); ++answered_) {
      waiting_.front()->send("+OK\r\n");
      waiting_.pop_front();
    }
  }

  alignas(kPageBytes) std::array<std::byte, kFileBytes> buffer_{};
  Host& host_;
  std::unique_ptr<File> file_;
  std::unique_ptr<Listener> listener_;
  std::list<Link> accepted_, followers_;
  std::string queue_;
  std::vector<Link*> queued_, writing_;  // the sender of each request
  std::deque<Link*> waiting_;            // clients, in the order of their requests
  uint64_t synced_ = 0, answered_ = 0;   // requests of clients
  size_t offset_ = 0;
};

}  // namespace
}  // namespace kahuna::limit

int main(int count, char** words) {
  using namespace kahuna;
  if (count < 3) return std::fputs("usage: limit DIR PORT [PORT-OF-A-PEER…]\n", stderr), 2;
  auto loop = net::Loop::create({.data_dir = words[1]});
  if (!loop) return std::fprintf(stderr, "limit: %s\n", loop.error().text.c_str()), 1;
  std::vector<uint16_t> peers;
  for (int i = 3; i < count; ++i) peers.push_back(limit::number_in(words[i]));
  const auto process =
      std::make_unique<limit::Process>((*loop)->host(), limit::number_in(words[2]), peers);
  (*loop)->run();
}
