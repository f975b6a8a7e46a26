#include "sim/application/process_link.h"

#include <utility>

#include "runtime/check.h"

namespace kahuna::sim {
namespace {

class LinkStream final : public Stream, private StreamHandler {
 public:
  LinkStream(std::shared_ptr<ProcessLink> link, ProcessLink::End end,
             std::unique_ptr<Stream> carrier)
      : link_(std::move(link)), end_(end), carrier_(std::move(carrier)) {}

  void set_handler(StreamHandler* handler) override {
    handler_ = handler;
    carrier_->set_handler(this);
  }
  size_t write(ByteView bytes) override {
    send(std::string(as_text(bytes)));
    return bytes.size();
  }
  void end_writing() override { send(std::nullopt); }
  void allow_half_close(Callback<void()> on_end) override { on_end_ = std::move(on_end); }
  void pause_reading() override { carrier_->pause_reading(); }
  void resume_reading() override { carrier_->resume_reading(); }
  Address peer() const override { return carrier_->peer(); }

 private:
  void send(std::optional<std::string> data) {
    if (std::exchange(has_ended_, has_ended_ || !data)) return;
    link_->in_flight.at(end_).push_back(std::move(data));
    carrier_->write(as_bytes(std::string_view("w")));
  }

  void on_data(ByteView writes) override {
    auto& sent = link_->in_flight.at(1 - end_);
    CHECK_LE(writes.size(), sent.size());
    std::string data;
    bool is_end = false;
    for (size_t left = writes.size(); left > 0; --left) {
      is_end = !sent.front();
      data += std::move(sent.front()).value_or("");
      sent.pop_front();
    }
    const std::weak_ptr<bool> alive = alive_;  // a handler may destroy this stream
    if (!data.empty()) handler_->on_data(as_bytes(data));
    if (is_end && !alive.expired() && on_end_) std::exchange(on_end_, {})();
  }
  void on_writable() override {}
  void on_closed(Error reason) override { handler_->on_closed(std::move(reason)); }

  const std::shared_ptr<ProcessLink> link_;
  const ProcessLink::End end_;
  const std::unique_ptr<Stream> carrier_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  StreamHandler* handler_ = nullptr;
  Callback<void()> on_end_;
  bool has_ended_ = false;  // its own data
};

}  // namespace

std::unique_ptr<Stream> link_stream(std::shared_ptr<ProcessLink> link, ProcessLink::End end,
                                    std::unique_ptr<Stream> carrier) {
  return std::make_unique<LinkStream>(std::move(link), end, std::move(carrier));
}

}  // namespace kahuna::sim
