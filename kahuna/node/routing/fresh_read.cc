#include "kahuna/node/routing/fresh_read.h"

#include <algorithm>
#include <utility>

#include "kahuna/txn/due_keys.h"

namespace kahuna::node {
namespace {

// The state of a read that has met a due key.
struct RepeatedRead : std::enable_shared_from_this<RepeatedRead> {
  using Step = void (RepeatedRead::*)(Response&&);

  RepeatedRead(FrontendApi& its_service, Clock& its_clock, Request first, Time its_end,
               Respond respond)
      : service(its_service),
        clock(its_clock),
        read(std::move(first)),
        until(its_end),
        done(std::move(respond)) {}

  void send(Request request, Step next) {
    request.own = true;
    request.timeout = std::max(until - clock.now(), Duration::millis(1));
    service.ask(std::move(request), [self = shared_from_this(), next](Response&& response) {
      if (!response.ok()) return self->done(std::move(response));
      (self.get()->*next)(std::move(response));
    });
  }
  void read_at(Timestamp at, Step next) {
    Request request = read;
    request.at = at;
    request.confirmation = {};
    send(std::move(request), next);
  }

  void on_read(Response&& response) {
    if (txn::was_due_before(txn::due_mark(response), read.at) && ++rounds < txn::kDueRoundsMax)
      return read_at(kLatest, &RepeatedRead::on_expired);
    response.age = {};
    done(std::move(response));
  }
  void on_expired(Response&& /*response*/) {
    send({.command = {.kind = kTimestampRequest}}, &RepeatedRead::on_timestamp);
  }
  void on_timestamp(Response&& issued) { read_at(issued.version, &RepeatedRead::on_read); }

  FrontendApi& service;
  Clock& clock;
  const Request read;
  const Time until;
  Respond done;
  int rounds = 0;
};

class FreshRead final : public Responder {
 public:
  FreshRead(FrontendApi& service, Clock& clock, Request read, Time until,
            CountedPtr<Responder> caller)
      : service_(service),
        clock_(clock),
        read_(std::move(read)),
        until_(until),
        caller_(std::move(caller)) {}

  void answer(uint64_t id, Response&& response) override {
    if (!response.ok() || !txn::due_mark(response)) return caller_->answer(id, std::move(response));
    auto done = [caller = caller_, id](Response&& last) {
      if (auto room = caller->admit_answer(memory_of(last)); last.ok() && !room)
        return caller->answer(id, {.error = std::move(room.error())});
      caller->answer(id, std::move(last));
    };
    std::make_shared<RepeatedRead>(service_, clock_, std::move(read_), until_, std::move(done))
        ->on_read(std::move(response));
  }
  Result<> admit_answer(size_t bytes) const override { return caller_->admit_answer(bytes); }
  bool is_there() const override { return caller_->is_there(); }
  bool is_abandoned() const override { return caller_->is_abandoned(); }

 private:
  FrontendApi& service_;
  Clock& clock_;
  Request read_;
  const Time until_;
  const CountedPtr<Responder> caller_;
};

}  // namespace

CountedPtr<Responder> fresh_read(FrontendApi& service, Clock& clock, const Request& read,
                                 Time until, CountedPtr<Responder> caller) {
  return make_counted<FreshRead>(service, clock, read, until, std::move(caller));
}

}  // namespace kahuna::node
