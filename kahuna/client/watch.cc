#include "kahuna/client/watch.h"

#include <array>
#include <charconv>
#include <utility>

#include "kahuna/client/keys.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::client {
namespace {

constexpr uint8_t kWatch = uint8_t(wire::RequestKind::Watch);

using Positions = std::map<uint64_t, uint64_t>;  // partitions and entries of their logs

std::string hex(uint64_t number) {
  std::array<char, 16> digits = {};
  const auto end = std::to_chars(digits.begin(), digits.end(), number, 16).ptr;
  return {digits.begin(), end};
}

// "w1a2b.1-3a.2-7f": the version that counts for other partitions, then partitions and entries, all
// hexadecimal.
std::string token_of(uint64_t from, const Positions& positions) {
  std::string token = "w" + hex(from);
  for (const auto& [partition, index] : positions) token += "." + hex(partition) + "-" + hex(index);
  return token;
}

bool read_number(std::string_view& text, int base, uint64_t& number) {
  const char* begin = std::to_address(text.begin());
  const auto [stop, error] = std::from_chars(begin, std::to_address(text.end()), number, base);
  if (error != std::errc()) return false;
  text.remove_prefix(static_cast<size_t>(stop - begin));
  return true;
}

bool read_token(std::string_view text, uint64_t& from, Positions& positions) {
  text.remove_prefix(1);
  if (!read_number(text, 16, from)) return false;
  while (text.starts_with('.')) {
    text.remove_prefix(1);
    uint64_t partition = 0, index = 0;
    if (!read_number(text, 16, partition) || !text.starts_with('-')) return false;
    text.remove_prefix(1);
    if (!read_number(text, 16, index) || index == 0) return false;
    positions[partition] = index;
  }
  return text.empty();
}

}  // namespace

struct Watch::State : std::enable_shared_from_this<State> {
  Client& client;
  const std::string key;
  const WatchOptions options;
  Callback<void(const std::vector<Event>&, const std::string&)> seen;
  Callback<void(Error)> ended;
  Positions positions;
  uint64_t from = 0;
  bool has_begun = false, is_in_outage = false;
  bool alive = true;

  State(Client& c, std::string k, WatchOptions o,
        Callback<void(const std::vector<Event>&, const std::string&)> s, Callback<void(Error)> e)
      : client(c),
        key(std::move(k)),
        options(std::move(o)),
        seen(std::move(s)),
        ended(std::move(e)) {}

  void begin() {
    if (options.from.empty()) return poll();
    std::string_view text = options.from;
    const bool sound = text.starts_with('w')
                           ? read_token(text, from, positions)
                           : read_number(text, 10, from) && text.empty() && from > 1;
    // Later writes may share a write's version, so the watch rather reports that write again.
    from -= from % 2;
    if (sound) return poll();
    // A turn later, as all callbacks.
    now(client, std::nullopt, [self = weak_from_this()](const Result<Timestamp>&) {
      const auto state = self.lock();
      if (state && state->alive)
        state->ended({ErrorCode::kInvalid,
                      "'" + state->options.from + "' is neither a watch's token nor a version"});
    });
  }

  void poll() {
    // The first answer comes at once, so that an outage soon after does not count as a failure to begin.
    const Duration wait = has_begun ? options.idle : Duration();
    Request request{.kind = kWatch, .key = key, .waits = wait};
    request.body = make_body([&](auto& builder) {
      std::vector<watch::Position> all;
      for (const auto& [partition, index] : positions) all.emplace_back(partition, index);
      const auto list = builder.CreateVectorOfStructs(all);
      return watch::CreateWatch(builder, options.prefix, list, from,
                                static_cast<uint64_t>(wait.nanos() / 1'000'000));
    });
    client.ask(std::move(request), [self = weak_from_this()](Result<Reply> reply) {
      const auto state = self.lock();
      if (state && state->alive) state->on_reply(std::move(reply));
    });
  }

  void on_reply(Result<Reply> reply) {
    if (!reply) {
      const ErrorCode code = reply.error().code;
      // kClosed: the client itself was closed, and fails every request at once.
      const bool passes =
          has_begun && code != ErrorCode::kClosed && may_retry(code) != Retry::kNever;
      if (!passes) return ended(std::move(reply.error()));
      if (!std::exchange(is_in_outage, true) && options.on_outage) options.on_outage(reply.error());
      if (alive) poll();
      return;
    }
    const auto body = Body<watch::Events>::read(reply->body);
    if (!body) return ended({ErrorCode::kVersion, "the server's answer is malformed"});
    if ((*body)->other_cluster())
      return ended({ErrorCode::kTooOld,
                    "compacted: the watch began in another cluster, or before this one was "
                    "restored; list the keys, and watch from the version of that list on"});
    if ((*body)->compacted())
      return ended({ErrorCode::kTooOld,
                    "compacted: some events since then are no longer kept; list the keys, and "
                    "watch from the version of that list on"});
    has_begun = true;
    is_in_outage = false;
    from = (*body)->from();
    // The first position names the cluster, and belongs in every token.
    if (const auto* list = (*body)->positions(); list && list->size() > 0)
      if (list->Get(0)->partition() == 0) positions[0] = list->Get(0)->index();
    std::vector<Event> events;
    if ((*body)->events()) read_events(*(*body)->events(), events);
    if ((*body)->positions())
      for (const watch::Position* each : *(*body)->positions())
        if (each->index() > 0) positions[each->partition()] = each->index();
    const auto self = shared_from_this();
    seen(events, token_of(from, positions));
    if (alive) poll();
  }

  void read_events(const flatbuffers::Vector<flatbuffers::Offset<watch::Event>>& from_server,
                   std::vector<Event>& events) {
    for (uint32_t i = 0; i < from_server.size(); ++i) {
      const watch::Event& each = *from_server.Get(i);
      // Of several events of an entry, the last one ends it.
      const bool ends = i + 1 == from_server.size() ||
                        from_server.Get(i + 1)->partition() != each.partition() ||
                        from_server.Get(i + 1)->index() != each.index();
      if (each.index() > 0) positions[each.partition()] = each.index() - (ends ? 0 : 1);
      events.push_back({.what = Event::What(each.what()),
                        .key = text_of(each.key()),
                        .value = text_of(each.value()),
                        .revision = Revision(each.revision()),
                        .version = Timestamp(each.version()),
                        .token = options.tokens ? token_of(from, positions) : std::string(),
                        .is_value_omitted = each.value_omitted()});
    }
  }
};

Watch::Watch(Client& client, std::string key, WatchOptions options,
             Callback<void(const std::vector<Event>&, const std::string&)> seen,
             Callback<void(Error)> ended)
    : state_(std::make_shared<State>(client, std::move(key), std::move(options), std::move(seen),
                                     std::move(ended))) {
  state_->begin();
}

Watch::~Watch() {
  state_->alive = false;
}

}  // namespace kahuna::client
