#include "kahuna/gateway/compat/watch.h"
#include "kahuna/gateway/rest/call.h"
#include "kahuna/gateway/server/json_response.h"

namespace kahuna::gateway::rest {
namespace {

using compat::Frame;

compat::Watch read_watch(const text::Reader& in) {
  const uint64_t scope = in.natural("scopeKind");
  const int32_t durability = in.integer("durability", 1);
  const bool exists = scope < UINT8_MAX && (durability == 0 || durability == 1);
  compat::Watch watch{.scope = static_cast<compat::Watch::Scope>(exists ? scope : UINT8_MAX),
                      .name = in.text("scopeValue"),
                      .start = in.text_if("startKey"),
                      .end = in.text_if("endKey"),
                      .ephemeral = durability == 0,
                      .keys_only = in.truth("keysOnly"),
                      .partitions = in.integers("partitions"),
                      .since = {in.moment<compat::Moment>("resumeFrom")}};
  for (const text::Reader& cursor :
       in.objects("resumePartitions").value_or(std::vector<text::Reader>()))
    watch.since.push_back(cursor.moment<compat::Moment>("timestamp"));
  return watch;
}

std::string written(const Frame& frame) {
  text::Object out;
  out.number("frame", frame.what).number("type", frame.type).number("partitionId", frame.partition);
  frame.key.empty() ? out.null("key") : out.text("key", frame.key);
  std::vector<std::string> partitions;
  for (const int64_t partition : frame.partitions) partitions.push_back(std::to_string(partition));
  return out.number("kind", frame.deletes ? 1 : 0)
      .bytes("value", frame.value)
      .number("revision", frame.revision)
      .moment("expires", {})
      .moment("commitTimestamp", frame.committed)
      .moment("transactionId", {})
      .moment("timestamp", {})
      .number("lagReason", frame.lag_reason)
      .raw("partitions", text::list_of(partitions))
      .json();
}

class Events final : public compat::Watcher {
 public:
  explicit Events(http::Response& response) : response_(response) {}

  void take(const Frame& frame) override {
    // Nothing has begun, and the client may try again.
    if (!has_begun_ && frame.type == compat::Type::kRetry) {
      has_ended_ = true;
      return respond(response_, 200, text::Object().number("type", frame.type).json());
    }
    if (!has_begun_)
      response_.begin(200, {{"content-type", "text/event-stream"}, {"cache-control", "no-store"}});
    has_begun_ = true;
    response_.send("data: " + written(frame) + "\n\n");
    response_.set_open_ended();
  }
  void note_silence() override { response_.send(": nothing has happened\n\n"); }
  bool is_open() const override { return response_.is_open(); }
  size_t unsent_bytes() const override { return response_.unsent_bytes(); }

  void end() {
    if (has_begun_ && !has_ended_) response_.end();
  }

 private:
  http::Response& response_;
  bool has_begun_ = false, has_ended_ = false;
};

}  // namespace

void serve_frames(Suspend s, node::FrontendApi& service, const text::Reader& in,
                  http::Response& response, std::shared_ptr<http::Admission> admission) {
  compat::Watch watch = read_watch(in);
  watch.admission = std::move(admission);
  if (!in.wrong().empty()) return refuse(response, 400, in.wrong());
  Events events(response);
  compat::run_watch(s, service, watch, events);
  events.end();
}

}  // namespace kahuna::gateway::rest
