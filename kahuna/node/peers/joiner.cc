#include "kahuna/node/peers/joiner.h"

#include "kahuna/text/json.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "schemas/tables.h"

namespace kahuna::node {

Joiner::Joiner(Host& host, Hooks& hooks, std::vector<Address> addresses, ClusterId cluster,
               std::string wish, bool is_founder)
    : host_(host),
      hooks_(hooks),
      addresses_(std::move(addresses)),
      cluster_(cluster),
      wish_(std::move(wish)),
      is_founder_(is_founder),
      random_(host.random("joiner")) {
  CHECK(!addresses_.empty());
  outcomes_.resize(addresses_.size());
  connect();
}

std::string Joiner::outcomes() const {
  std::string all;
  for (size_t i = 0; i < addresses_.size(); ++i)
    all += (i ? "; " : "") + to_string(addresses_[i]) + ": " +
           (outcomes_[i].empty() ? "not contacted yet" : outcomes_[i]);
  return all;
}

void Joiner::connect() {
  awaited_ = Awaited::kHello;
  host_.network->connect(
      addresses_[next_], kConnectTimeout,
      lifetime_.guard([this](Result<std::unique_ptr<Stream>> stream) {
        if (!stream) return try_another(stream.error().text);
        connection_ = std::make_unique<codec::FrameConnection>(
            *host_.scheduler, std::move(*stream), *this, codec::FrameConnection::Options{});
        Hello hello;
        hello.cluster = cluster_;
        hello.watermark = hooks_.watermark();
        (void)connection_->send(codec::FrameKind::kHello, as_bytes(encode_hello(hello)));
        timer_.start_after(kAnswerTimeout,
                           [this] { try_another("it accepts connections, but does not answer"); });
      }));
}

void Joiner::again(Duration wait) {
  connection_.reset();
  auto half = static_cast<uint64_t>(wait.nanos() / 2);
  timer_.start_after(Duration::nanos(static_cast<int64_t>(half + random_.below(half + 1))),
                     [this] { connect(); });
}

void Joiner::try_another(std::string why) {
  outcomes_[next_] = std::move(why);
  next_ = (next_ + 1) % addresses_.size();
  again(back_off_.next());
}

void Joiner::on_frame(codec::FrameConnection&, codec::FrameKind kind, ByteView payload) {
  if (awaited_ == Awaited::kHello && kind == codec::FrameKind::kHello) return on_hello(payload);
  if (awaited_ == Awaited::kStatus && kind == codec::FrameKind::kResponse) return on_status(payload);
  if (awaited_ == Awaited::kAdmission && kind == codec::FrameKind::kResponse)
    return on_response(payload);
  try_another(kStrangeAnswer);
}

void Joiner::on_disconnect(codec::FrameConnection&, Error reason) {
  try_another("the connection is lost: " + reason.text);
}

void Joiner::on_hello(ByteView payload) {
  auto hello = decode_hello(payload);
  if (!hello) return try_another(hello.error().text);
  if (cluster_ && hello->cluster && hello->cluster != cluster_) {
    Error mismatch(ErrorCode::kWrongCluster,
                   "this data directory belongs to another cluster than the node at " +
                       to_string(addresses_[next_]) + "; fix --join or --data");
    if (hooks_.tolerates(*hello, mismatch))
      return try_another("it belongs to cluster " + std::to_string(hello->cluster.value()) +
                         ", not to " + std::to_string(cluster_.value()));
    connection_.reset();
    timer_.cancel();
    return hooks_.on_join_refused(std::move(mismatch));
  }
  if (hello->level < kOldestLiveLevel)
    return try_another("it runs a release from before 0.5.0; upgrade its cluster first");
  hooks_.hear(hello->watermark);
  if (!hello->refused.empty()) return try_another("it refuses: " + hello->refused);
  if (!hello->cluster) return try_another("the node there is in no cluster itself, or not yet");
  if (cluster_) hooks_.on_members_told(hello->members);
  if (hello->level > kOldestLiveLevel || !hooks_.is_new()) return send_request();
  awaited_ = Awaited::kStatus;
  flatbuffers::FlatBufferBuilder b;
  wire::RequestBuilder request(b);
  request.add_id(1);
  request.add_kind(wire::RequestKind::Status);
  request.add_timeout_us(static_cast<uint64_t>(kAnswerTimeout.micros()));
  b.Finish(request.Finish());
  (void)connection_->send(codec::FrameKind::kRequest,
                          {reinterpret_cast<const std::byte*>(b.GetBufferPointer()), b.GetSize()});
}

void Joiner::on_status(ByteView payload) {
  const wire::Response* response = decode_response(payload);
  if (!response) return try_another(kStrangeAnswer);
  if (!response->status()) return try_another(flatbuffers::GetString(response->text()));
  const Result<text::Json> status = text::parse_json(response->status()->string_view());
  if (!status) return try_another(kStrangeAnswer);
  const std::string& level = (*status)["level"].text;
  if (std::strtoull(level.c_str(), nullptr, 10) >= kOldestLiveLevel.value()) return send_request();
  // 'members add' has made this node a member, and the level waits for every member.
  const std::string_view first =
      wish_.empty() ? "take this node out with 'kahuna members remove', empty its data directory, "
                    : "";
  try_another("its cluster has level " + level + ", and this program needs 12; " +
              std::string(first) +
              "finish the upgrade to 0.5.0, and run 'kahuna level release' if the level is held");
}

void Joiner::send_request() {
  hooks_.on_level_checked();
  if (wish_.empty()) {
    connection_.reset();
    timer_.cancel();
    return;
  }
  awaited_ = Awaited::kAdmission;
  flatbuffers::FlatBufferBuilder b;
  auto key = b.CreateVector(reinterpret_cast<const uint8_t*>(wish_.data()), wish_.size());
  const auto value = bytes_in(b, is_founder_ ? kFounderJoins : "");
  wire::RequestBuilder request(b);
  request.add_value(value);
  request.add_id(2);
  request.add_kind(wire::RequestKind::Members);
  request.add_key(key);
  const OperationId id = ids_.next(hooks_.watermark());
  request.add_client(id.client);
  request.add_sequence(id.sequence);
  request.add_birth(id.birth.value());
  request.add_watermark(hooks_.watermark().value());
  request.add_timeout_us(static_cast<uint64_t>(kAnswerTimeout.micros()));
  b.Finish(request.Finish());
  (void)connection_->send(codec::FrameKind::kRequest,
                          {reinterpret_cast<const std::byte*>(b.GetBufferPointer()), b.GetSize()});
}

void Joiner::on_response(ByteView payload) {
  const wire::Response* response = decode_response(payload);
  if (!response) return try_another(kStrangeAnswer);
  hooks_.hear(Watermark(response->watermark()));
  hooks_.hear(Watermark(response->stamp()));
  const auto code = static_cast<ErrorCode>(response->error());
  if (code == ErrorCode::kOk && response->outcome() == wire::Outcome::Done) {
    SOMETIMES(node_was_let_in);
    back_off_.reset();
    outcomes_[next_] = "it has admitted this node; the members have not connected yet";
    return again(kPatience);
  }
  Error error(code, response->text() ? response->text()->str() : std::string());
  if (code == ErrorCode::kOk) error.text = "another membership change was in progress";
  if (code != ErrorCode::kRemoved && code != ErrorCode::kInvalid)
    return try_another(std::move(error.text));
  connection_.reset();
  timer_.cancel();
  hooks_.on_join_refused(std::move(error));
}

}  // namespace kahuna::node
