#include "sim/application/protocols/http_calls.h"

#include <deque>

#include "net/codec/http/h1.h"
#include "sim/application/protocols/http_text.h"

namespace kahuna::sim {
namespace {

class HttpCalls final : public WireProtocol {
 public:
  HttpCalls(Timeline& timeline, std::string server)
      : timeline_(timeline), server_(std::move(server)) {}

  WireOutput on_send(const Machine& caller, std::string_view bytes) override {
    WireOutput output{std::string(bytes)};
    if (!is_unreadable_) requests_.add(as_bytes(bytes));
    while (!is_unreadable_) {
      const Result<std::optional<Event>> next = requests_.next();
      is_unreadable_ = !next;
      if (!next || !*next) break;
      const Event& event = **next;
      if (event.kind == Event::Kind::kHead)
        partial_ = Sent{{event.head.method, server_ + event.head.path, event.head.query}};
      if (!partial_) continue;
      partial_->caller = &caller;
      partial_->request.body += event.body;
      if (event.kind != Event::Kind::kEnd) continue;
      begin();
      output.is_step |= !sent_.back().waiting.is_handshake;
    }
    if (is_unreadable_ && !unreadable_) {
      partial_.reset();
      unreadable_ =
          Waiting{timeline_.begin(caller, CallRequest{"(not HTTP/1.1)"}), timeline_.now()};
    }
    output.is_step |= is_unreadable_;
    return output;
  }

  void on_data(std::string_view bytes) override {
    while (!bytes.empty() && (!sent_.empty() || partial_)) {
      const Sent& first = sent_.empty() ? *partial_ : sent_.front();
      const Found found = responses_.next(bytes, first.request.method == "HEAD");
      if (found == Found::kNothing) return;
      // A refusal or a stream may come before the request has ended.
      if (sent_.empty()) begin();
      if (found == Found::kEnd || is_http_stream(sent_.front().request, responses_.response()))
        show_response();
      if (found == Found::kEnd) sent_.pop_front();
    }
    if (bytes.empty() || !unreadable_) return;
    const bool is_refused = bytes.starts_with("HTTP/1.1 ");
    timeline_.end(std::exchange(unreadable_, std::nullopt)->call,
                  {is_refused ? CallOutcome::kFailed : CallOutcome::kOk,
                   std::string(is_refused ? bytes.substr(0, bytes.find('\r')) : "")});
  }

  std::vector<Waiting> on_end(bool is_lost) override {
    if (!sent_.empty() && (is_lost || !sent_.front().is_answered) && responses_.ends_at_close()) {
      show_response();
      sent_.pop_front();
    }
    responses_ = {};
    std::vector<Waiting> waiting;
    for (const Sent& each : std::exchange(sent_, {})) {
      if (!each.is_answered)
        waiting.push_back(each.waiting);
      else if (is_lost)
        record_arrival(timeline_, *each.caller, "watch -> connection lost", CallOutcome::kFailed);
    }
    if (unreadable_) waiting.push_back(*std::exchange(unreadable_, std::nullopt));
    return waiting;
  }

 private:
  using Event = gateway::http::H1Reader::Event;
  using Found = HttpResponseReader::Found;
  struct Sent {
    HttpRequest request;
    const Machine* caller = nullptr;
    Waiting waiting;
    bool is_answered = false;  // its stream goes on
  };

  void begin() {
    Sent& sent = sent_.emplace_back(*std::exchange(partial_, std::nullopt));
    const CallRequest call = http_request(sent.request);
    sent.waiting = {timeline_.begin(*sent.caller, call), timeline_.now(),
                    call.role == CallRequest::Role::kHandshake};
  }

  void show_response() {
    Sent& sent = sent_.front();
    HttpResponse& response = responses_.response();
    if (std::exchange(sent.is_answered, true)) {
      const std::string event = http_event(sent.request, response.body);
      if (!event.empty()) record_arrival(timeline_, *sent.caller, "watch event: " + event);
    } else if (sent.waiting.is_handshake && response.status == 200) {
      timeline_.drop(sent.waiting.call);
    } else {
      timeline_.set_effect(sent.waiting.call, http_effect(sent.request, &response));
      timeline_.end(sent.waiting.call, http_result(sent.request, response));
    }
    response.body.clear();
  }

  Timeline& timeline_;
  const std::string server_;
  gateway::http::H1Reader requests_;
  HttpResponseReader responses_;
  std::optional<Sent> partial_;  // its body is not whole yet
  std::deque<Sent> sent_;
  std::optional<Waiting> unreadable_;
  bool is_unreadable_ = false;
};

}  // namespace

std::unique_ptr<WireProtocol> http_calls(Timeline& timeline, std::string server) {
  return std::make_unique<HttpCalls>(timeline, std::move(server));
}

}  // namespace kahuna::sim
