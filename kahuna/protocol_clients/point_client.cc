#include "kahuna/protocol_clients/point_client.h"

#include <algorithm>

#include "kahuna/text/encoding.h"
#include "runtime/bytes.h"
#include "runtime/probe.h"

namespace kahuna::client {

PointClient::PointClient(Host& host, const Options& options, Address endpoint, std::string protocol)
    : host_(host),
      options_(options),
      endpoint_(std::move(endpoint)),
      protocol_(std::move(protocol)) {
  host_.network->connect(endpoint_, options_.connect_timeout,
                         [this, alive = alive_](Result<std::unique_ptr<Stream>> stream) {
                           if (!*alive || broken_) return;
                           if (!stream) return break_off(stream.error());
                           stream_ = std::move(*stream);
                           if (options_.tls)
                             stream_ = tls::as_client(host_, std::move(stream_), *options_.tls,
                                                      endpoint_.host);
                           stream_->set_handler(this);
                           flush();
                         });
}

PointClient::~PointClient() {
  *alive_ = false;
  host_.clock->cancel(timer_);
}

std::string PointClient::authorization() const {
  const auto& [user, secret] = options_.credentials;
  if (user.empty()) return secret.empty() ? "" : "Bearer " + secret;
  return "Basic " + text::to_base64(user + ":" + secret);
}

// --- operations ---

namespace {

Callback<void(Result<PointAnswer>)> as_write(Callback<void(Result<WriteReply>)> done) {
  return [done = std::move(done)](Result<PointAnswer> answer) mutable {
    if (!answer) return done(fail(std::move(answer.error())));
    done(
        WriteReply{.done = answer->done, .revision = answer->revision, .version = answer->version});
  };
}

}  // namespace

void PointClient::set(std::string_view key, std::string_view value, SetOptions options,
                      Callback<void(Result<WriteReply>)> done) {
  begin({.kind = PointRequest::Kind::kPut,
         .key = key,
         .value = value,
         .conditions = &options,
         .timeout = options.timeout.value_or(options_.timeout)},
        as_write(std::move(done)));
}

void PointClient::remove(std::string_view key, std::optional<Duration> timeout,
                         Callback<void(Result<WriteReply>)> done) {
  begin({.kind = PointRequest::Kind::kDelete,
         .key = key,
         .timeout = timeout.value_or(options_.timeout)},
        as_write(std::move(done)));
}

void PointClient::get(std::string_view key, std::optional<Duration> timeout,
                      Callback<void(Result<std::optional<Value>>)> done) {
  begin(
      {.kind = PointRequest::Kind::kGet, .key = key, .timeout = timeout.value_or(options_.timeout)},
      [done = std::move(done)](Answer answer) mutable {
        if (!answer) return done(fail(std::move(answer.error())));
        if (!answer->done) return done(std::nullopt);
        done(Value{.value = std::move(answer->value),
                   .revision = answer->revision,
                   .version = answer->version});
      });
}

void PointClient::exists(std::string_view key, std::optional<Duration> timeout,
                         Callback<void(Result<ExistsReply>)> done) {
  begin({.kind = PointRequest::Kind::kExists,
         .key = key,
         .timeout = timeout.value_or(options_.timeout)},
        [done = std::move(done)](Answer answer) mutable {
          if (!answer) return done(fail(std::move(answer.error())));
          done(ExistsReply{.exists = answer->done, .revision = answer->revision});
        });
}

void PointClient::begin(const PointRequest& request, Done done) {
  if (!offers(request)) return refuse(std::move(done));
  if (broken_) return fail_later(std::move(done), *broken_);
  const int64_t number = this->request(request);
  if (number < 0)
    return fail_later(std::move(done), {ErrorCode::kClosed, "the server is ending the connection"});
  const Time now = host_.clock->now(), deadline = now + request.timeout;
  waiting_.emplace_hint(waiting_.end(), number,
                        Waiting{std::move(done), now, deadline, request.writes()});
  watch_time(deadline);
  request_flush();
}

void PointClient::fail_later(Done done, Error reason) {
  host_.clock->call_at(host_.clock->now() + kPause,
                       [done = std::move(done), reason = std::move(reason)]() mutable {
                         done(fail(std::move(reason)));
                       });
}

// --- the connection ---

void PointClient::request_flush() {
  if (std::exchange(flush_requested_, true)) return;
  host_.scheduler->defer([this, alive = alive_] {
    if (!*alive) return;
    flush_requested_ = false;
    flush();
  });
}

void PointClient::flush() {
  if (!stream_ || broken_) return;
  collect_output();
  if (!output_.empty()) output_.erase(0, stream_->write(as_bytes(output_)));
  deliver_answers();
}

void PointClient::on_data(ByteView bytes) {
  if (broken_) return;
  last_received_ = host_.clock->now();
  const Result<> sound = read(bytes);
  if (!deliver_answers()) return;
  if (!sound) return break_off(sound.error());
  request_flush();
}

void PointClient::answered(int64_t number, Answer answer) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;
  // An unreadable reply leaves the outcome unknown.
  if (found->second.writes && !answer && answer.error().code == ErrorCode::kDamaged)
    answer.error().code = ErrorCode::kUnknown;
  answers_.emplace_back(std::move(found->second.done), std::move(answer));
  waiting_.erase(found);
}

bool PointClient::deliver_answers() {
  const std::shared_ptr<bool> alive = alive_;
  auto answers = std::exchange(answers_, {});
  for (auto& [done, answer] : answers) {
    done(std::move(answer));
    if (!*alive) return false;
  }
  return true;
}

void PointClient::watch_time(Time deadline) {
  if (timer_ != 0 && timer_at_ <= deadline) return;
  host_.clock->cancel(timer_);
  timer_at_ = deadline;
  timer_ = host_.clock->call_at(deadline, [this] {
    timer_ = 0;
    end_overdue();
  });
}

void PointClient::end_overdue() {
  const Time now = host_.clock->now();
  const Error late(ErrorCode::kTimeout, "no answer from " + to_string(endpoint_) + " in time");
  std::vector<int64_t> overdue;
  Time next = Time::max();
  for (const auto& [number, its] : waiting_) {
    if (its.deadline > now) {
      next = std::min(next, its.deadline);
      continue;
    }
    if (last_received_ <= its.begun) return break_off(late);
    overdue.push_back(number);
  }
  if (next != Time::max()) watch_time(next);
  for (const int64_t number : overdue) {
    SOMETIMES(point_request_is_overdue);
    const bool writes = waiting_.at(number).writes;
    answered(number, fail(writes ? Error(ErrorCode::kUnknown, late.text) : late));
    forget(number);
  }
  request_flush();
  deliver_answers();
}

void PointClient::on_closed(Error reason) {
  break_off(reason);
}

void PointClient::close() {
  break_off({ErrorCode::kClosed, "the client was closed"});
}

void PointClient::break_off(const Error& reason) {
  if (broken_) return;
  broken_ = reason;
  const bool was_connected = stream_ != nullptr;
  stream_.reset();
  const std::shared_ptr<bool> alive = alive_;
  auto waiting = std::exchange(waiting_, {});
  for (auto& [number, its] : waiting) {
    const bool may_have_happened = was_connected && its.writes;
    its.done(
        fail(may_have_happened ? Error(ErrorCode::kUnknown, reason.reason, reason.text) : reason));
    if (!*alive) return;
  }
}

// --- refused ---

template <class T>
void PointClient::refuse(Callback<void(Result<T>)> done) {
  host_.scheduler->post([done = std::move(done), protocol = protocol_]() mutable {
    done(fail(ErrorCode::kInvalid,
              "with the protocol " + protocol + " the only workloads are put, get and mixed"));
  });
}

void PointClient::scan(std::string_view, std::string_view, uint32_t, std::optional<Duration>,
                       Callback<void(Result<Page>)> done) {
  refuse(std::move(done));
}
void PointClient::ask(Request, Callback<void(Result<Reply>)> done) {
  refuse(std::move(done));
}
void PointClient::members(std::string_view, std::optional<Duration>,
                          Callback<void(Result<WriteReply>)> done) {
  refuse(std::move(done));
}
void PointClient::status(const Address&, Callback<void(Result<std::string>)> done) {
  refuse(std::move(done));
}
void PointClient::scrub(const Address&, std::string_view,
                        Callback<void(Result<std::string>)> done) {
  refuse(std::move(done));
}
void PointClient::move_leader(PartitionId, std::string_view, Callback<void(Result<>)> done) {
  refuse(std::move(done));
}

}  // namespace kahuna::client
