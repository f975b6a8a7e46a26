#include "kahuna/node/handlers/joined_events.h"

#include <memory>
#include <vector>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/paged_strings.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::node {
namespace {

// Only one commit of many such strings exceeds it.
constexpr size_t kJoinedEventBytesMax = size_t{4} << 20;

class EventJoin : public std::enable_shared_from_this<EventJoin> {
 public:
  EventJoin(Service& service, std::string body, Callback<void(Response&&)> done)
      : service_(service),
        body_(std::move(body)),
        events_(Body<watch::Events>::read(body_).value()),
        done_(std::move(done)) {}

  void read_next() {
    while (values_.size() < events_->events()->size()) {
      const watch::Event& event = *events_->events()->Get(values_.size());
      const auto paged = partition::joinable_string(values_.emplace_back(view_of(event.value())));
      bytes_ += paged ? paged->bytes : 0;
      if (!paged || bytes_ > kJoinedEventBytesMax) continue;
      Request read{.command = {.kind = partition::kind_of(wire::RequestKind::Read),
                               .key = std::string(view_of(event.key()))}};
      read.command.body =
          make_body([&](auto& builder) { return keys::CreateRead(builder, event.revision()); });
      read.inspects = true;
      return service_.ask(std::move(read), [self = shared_from_this()](Response&& found) {
        self->on_read(std::move(found));
      });
    }
    done_({.answer = Answer::kFound, .body = joined_body()});
  }

 private:
  void on_read(Response found) {
    if (!found.ok() && found.error.code != ErrorCode::kInvalid)
      return done_({.error = {ErrorCode::kUnavailable, std::move(found.error.text)}});
    if (found.answer == Answer::kFound) values_.back() = std::move(found.value);
    read_next();
  }

  std::string joined_body() const {
    return make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<watch::Event>> events;
      for (const watch::Event* each : *events_->events()) {
        const auto key = bytes_in(builder, view_of(each->key()));
        const std::string_view joined = values_[events.size()];
        const bool is_omitted = partition::is_stored_form(joined);
        const auto value = bytes_in(builder, is_omitted ? "" : joined);
        events.push_back(watch::CreateEvent(builder, each->what(), key, value, each->revision(),
                                            each->version(), each->partition(), each->index(),
                                            is_omitted));
      }
      std::vector<watch::Position> positions;
      for (const watch::Position* each : *events_->positions()) positions.push_back(*each);
      return watch::CreateEventsDirect(builder, &events, &positions, /*compacted=*/false,
                                       events_->from());
    });
  }

  Service& service_;
  const std::string body_;
  const Body<watch::Events> events_;
  Callback<void(Response&&)> done_;
  std::vector<std::string> values_;  // of the events so far
  size_t bytes_ = 0;
};

}  // namespace

void join_events(Service& service, Response&& response, Callback<void(Response&&)> done) {
  if (!response.body.contains(partition::kCollectionBegin)) return done(std::move(response));
  std::make_shared<EventJoin>(service, std::move(response.body), std::move(done))->read_next();
}

}  // namespace kahuna::node
