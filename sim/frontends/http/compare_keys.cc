// The models of a bucket with its past, and of a session.
#include <algorithm>
#include <ranges>

#include "runtime/probe.h"
#include "sim/frontends/http/comparison.h"

namespace kahuna::sim::http {
namespace {

constexpr Method kDeleteMany{"/KeyValuer/TryDeleteManyKeyValue", "/v1/kv/try-delete-many"};
constexpr Method kExistsMany{"/KeyValuer/TryExistsManyValues", "/v1/kv/try-exists-many"};
constexpr Method kSetUnderUsedId{kSetKey.rpc, kSetKey.route, 0, {kErrored, kSet, kNotSet}};

using Contents = std::map<std::string, std::string>;

std::string listing_of(const Contents& contents, size_t limit = SIZE_MAX) {
  std::string text;
  for (auto each = contents.begin(); each != contents.end() && limit-- > 0; ++each)
    text += each->first + "=" + each->second + " ";
  return text;
}

std::string listing_of(const Message& page) {
  std::string text;
  for (const Message& item : page.all("Items"))
    text += item["Key"].text + "=" + item["Value"].text + " ";
  return text;
}

// Only REST has a cursor.
void expect_range(Comparison& test, Fields first, const Contents& contents) {
  const int64_t limit = test.arrival.draw(1, 4);
  const bool has_cursor = !test.arrival.caller.is_grpc();
  first.emplace_back("Limit", limit);
  Message page = test.compat(kGetRange, first);
  std::string listing = listing_of(page);
  for (size_t left = contents.size(); left > 0 && has_cursor && page["HasMore"].number != 0;
       --left) {
    Fields request = first;
    request.emplace_back("Cursor", page["NextCursor"].text);
    page = test.compat(kGetRange, request);
    listing += listing_of(page);
  }
  test.expect_equal(listing, listing_of(contents, has_cursor ? SIZE_MAX : limit), "the range");
}

// Three keys in a bucket, and the key with the bucket's name.
class BucketWithPast {
 public:
  explicit BucketWithPast(Comparison& test) : test_(test) {
    for (const char* suffix : {"", "/a", "/b", "/c"}) values_[test.name + suffix];
  }

  void run() {
    for (int step = 0; step < 5; ++step) write();
    const Contents past = contents();
    for (const auto& [key, values] : values_) watched_[key] = values.size();
    const int64_t version = list({}, past);
    for (int step = 0; step < 3; ++step) write();
    if (test_.chance(2)) list({{"version", version}}, past);
    if (test_.chance(2)) read_past(version, past);
    if (test_.chance(2)) read_history();
    if (test_.chance(2)) read_reports();
    if (test_.chance(2)) call_many();
    // A lost event shows as a gap before these.
    for (const auto& [key, values] : values_) put(key);
    watch(version);
  }

 private:
  Contents contents() const {
    Contents live;
    for (const auto& [key, values] : values_)
      if (!values.empty() && !values.back().empty()) live[key] = values.back();
    return live;
  }
  const std::string& draw_key() {
    return std::next(values_.begin(), test_.arrival.draw(0, 3))->first;
  }
  std::string draw_value() { return std::to_string(test_.arrival.draw(1, 99'999)); }

  void put(const std::string& key) {
    const Message reply =
        test_.v1("Keys/Put", {{"key", key}, {"value", values_[key].emplace_back(draw_value())}});
    test_.expect_equal(reply["revision"].number, std::ssize(values_[key]) - 1, "the revision");
  }

  // A stale ETag has the key's revision and names another value, as one from before a restore does.
  std::string etag_of(const std::string& key, bool is_current) {
    Exchange read = test_.fetch({.method = "GET", .path = "/v1/keys/" + key});
    if (read.status != 200) {
      test_.abandon();
      return "*";
    }
    char& last = read.etag[read.etag.size() - 2];
    if (!is_current) last = last == '0' ? '1' : '0';
    return read.etag;
  }

  // A node checks a list of ETags by a read before its write.
  void write() {
    const std::string& key = draw_key();
    if (!contents().contains(key)) return put(key);
    const bool holds = !test_.chance(3), wants_match = test_.chance(2);
    const size_t revision = values_[key].size() - (holds == wants_match ? 1 : 0);
    const std::string value = test_.chance(2) ? "" : draw_value();
    const std::string tags = test_.chance(2) ? fmt::format(R"("99", "{}")", revision)
                                             : etag_of(key, holds == wants_match);
    const Exchange response =
        test_.fetch({.method = value.empty() ? "DELETE" : "PUT",
                     .path = "/v1/keys/" + key,
                     .headers = {{wants_match ? "if-match" : "if-none-match", tags}},
                     .output = value});
    if (response.status != 200 && response.status != 404 && response.status != 412) test_.abandon();
    test_.expect_equal(response.status, holds ? 200 : 412, "the status");
    if (holds) values_[key].push_back(value);
  }

  // Writes between the pages. Returns the list's version.
  int64_t list(Fields request, Contents expected) {
    request = joined(request, {{"prefix", test_.name}, {"limit", test_.arrival.draw(1, 4)}});
    if (test_.chance(3)) {
      request.emplace_back("keys_only", 1);
      for (auto& [key, value] : expected) value.clear();
    }
    std::string listing;
    Message page;
    do {
      page = test_.v1("Keys/List", joined(request, {{"page_token", page["next_page_token"].text}}));
      for (const Message& entry : page.all("entries"))
        listing += entry["key"].text + "=" + entry["value"].text + " ";
      if (test_.chance(2)) write();
    } while (!page["next_page_token"].text.empty());
    test_.expect_equal(listing, listing_of(expected), "the list");
    return page["version"].number;
  }

  // In a session with a read timestamp, or without a session.
  void read_past(int64_t version, Contents past) {
    Fields when{{"ReadTimestampPhysical", version >> 16},
                {"ReadTimestampCounter", version & 0xffff}};
    const bool has_session = test_.chance(2);
    if (has_session) when = begin_session(test_, when);
    expect_range(test_, joined({{"Prefix", test_.name}, {"Durability", kPersistent}}, when), past);
    const std::string& key = draw_key();
    test_.expect_equal(test_.compat(kGetKey, joined(read_request(key), when))["Value"].text,
                       past[key], "the past value");
    if (has_session) test_.compat(kRollBack, when);
  }

  void read_history() {
    const std::string& key = draw_key();
    if (!contents().contains(key)) return;
    const int64_t newest = std::ssize(values_[key]) - 1, from = test_.arrival.draw(0, newest);
    const Fields events =
        test_.v1("Keys/History", {{"key", key}, {"revision", from}, {"limit", 2}}).all("events");
    test_.expect(events.size() <= 2 && (from < newest || !events.empty()),
                 "a history has the newest revision, and keeps to its limit");
    auto above = static_cast<size_t>(from + 1);
    for (const Message& event : events) {
      const size_t revision = expect_event(event);
      test_.expect(revision < std::exchange(above, revision), "a history descends");
    }
  }

  void read_reports() {
    Contents live = contents();
    const int64_t limit = test_.arrival.draw(1, 4);
    const Json list = test_.get_json(fmt::format("/v1/keys?prefix={}&limit={}", test_.name, limit));
    const auto has_key = [](const Json& row, const auto& each) {
      return member(row, "key").text == each.first;
    };
    test_.expect(
        list.kind == Json::kNull ||
            std::ranges::equal(member(list, "keys").list, live | std::views::take(limit), has_key),
        "a listing has the first keys");
    const Json usage = test_.get_json(fmt::format("/dashboard/du?prefix={}/", test_.name));
    if (usage.kind == Json::kNull) return;
    Contents sizes;
    for (const Json& row : member(usage, "rows").list)
      if (member(row, "kind").text == "key")
        sizes[member(row, "name").text] = std::to_string(member(row, "bytes").number);
    live.erase(test_.name);
    for (auto& [key, value] : live) value = std::to_string(key.size() + value.size());
    test_.expect_equal(listing_of(sizes), listing_of(live), "the report of sizes");
  }

  void call_many() {
    const bool deletes = test_.chance(2);
    Fields request;
    for (const auto& [key, values] : values_)
      request.emplace_back(
          "Items", deletes ? Fields{{"Key", key}, {"Durability", kPersistent}} : read_request(key));
    const Fields items = test_.compat(deletes ? kDeleteMany : kExistsMany, request).all("Items");
    test_.expect_equal(items.size(), request.size(), "the number of items");
    for (const Message& item : items) {
      const bool exists = contents().contains(item["Key"].text);
      test_.expect_equal(item.type() != kDoesNotExist, exists, "the existence of a key");
      if (exists && deletes) values_[item["Key"].text].emplace_back();
    }
  }

  // Catches up, and then resumes by its token. A stream also gets a write while it waits.
  void watch(int64_t version) {
    const Fields scope{{"key", test_.name}, {"prefix", 1}, {"after_version", version}};
    const bool streams = test_.arrival.caller.is_grpc();
    for (int left = streams ? static_cast<int>(test_.arrival.draw(0, 1)) : 2; left > 0; --left) {
      while (lacks_events())
        take_events(test_.v1("Keys/Poll", joined(scope, {{"token", token_}, {"wait_ms", 1'000}})));
      const std::string& key = draw_key();
      put(key);
      put(key);
    }
    if (!streams) return;
    test_.arrival.caller.count({.rpc = "/kahuna.v1.Keys/Watch"},
                               joined(scope, {{"token", token_}}));
    const auto stream = test_.start(
        {.path = "/kahuna.v1.Keys/Watch",
         .headers = grpc_headers(),
         .output = framed(to_protobuf("WatchRequest", joined(scope, {{"token", token_}})))});
    for (int writes = 2; lacks_events();) {
      if (const auto bytes = take_message(stream->body))
        take_events(from_protobuf("WatchResponse", *bytes).value_or(Message()));
      else if (!test_.await_more(*stream))
        test_.abandon();
      if (writes-- > 0) put(test_.name);
    }
  }

  bool lacks_events() {
    return test_.going() && std::ranges::any_of(values_, [&](const auto& each) {
             return watched_[each.first] < each.second.size();
           });
  }

  void take_events(const Message& response) {
    token_ = response["token"].text;
    for (const Message& event : response.all("events"))
      test_.expect_equal(expect_event(event), watched_[event["entry"]["key"].text]++,
                         "the revision of the next event");
  }

  // Returns its revision.
  size_t expect_event(const Message& event) {
    const Message& entry = event["entry"];
    const std::vector<std::string>& values = values_[entry["key"].text];
    const auto revision = static_cast<size_t>(entry["revision"].number);
    test_.expect(revision < values.size() && entry["value"].text == values[revision] &&
                     event["type"].number == (values[revision].empty() ? 2 : 1),
                 "an event shows the write of its revision");
    return revision;
  }

  Comparison& test_;
  std::map<std::string, std::vector<std::string>> values_;  // by revision; empty: a deletion
  std::map<std::string, size_t> watched_;                   // the revision of the next event
  std::string token_;
};

// A bucket of persistent or of ephemeral keys, before, in and after a session.
class SessionBucket {
 public:
  SessionBucket(Comparison& test, const char* suffix)
      : test_(test),
        prefix_(test.name + suffix),
        durability_("Durability", test.arrival.draw(0, 1)) {
    marker_ = write_marker();
    set(prefix_ + "0", {});
    committed_ = keys_;
  }

  void step(const Fields& session) {
    const std::string key = prefix_ + std::to_string(test_.arrival.draw(0, 2));
    const int64_t dice = test_.arrival.draw(0, 5);
    if (dice == 0) return set(key, session);
    if (dice == 1) return set_if(key, session);
    if (dice == 2) return list(session);
    Fields request = joined({{"Key", key}, durability_}, session);
    if (dice == 3) request.emplace_back("Revision", -1);
    if (dice == 4) request.emplace_back("ExpiresMs", test_.draw_ttl_ms());
    constexpr std::array kMethods{&kGetKey, &kExtendKey, &kDeleteKey};
    const Message reply = test_.compat(*kMethods.at(dice - 3), request);
    expect_equal(reply.type() != kDoesNotExist, keys_.contains(key));
    if (!keys_.contains(key)) return;
    if (dice == 3) expect_equal(shown(reply), keys_[key]);
    if (dice == 4 && !keys_[key].ends_with('!')) keys_[key] += '!';
    if (dice == 5) keys_.erase(key);
  }

  void finish(bool is_committed) {
    if (!is_committed) keys_ = committed_;
    list({});
  }

 private:
  // A value ends with '!' here if its key expires.
  static std::string shown(const Message& item) {
    return item["Value"].text + (item["ExpiresPhysical"].number != 0 ? "!" : "");
  }

  void set(const std::string& key, const Fields& session) {
    keys_[key] = std::to_string(test_.arrival.draw(1, 99'999));
    test_.compat(kSetKey, joined({{"Key", key}, {"Value", keys_[key]}, durability_}, session));
  }

  void set_if(const std::string& key, const Fields& session) {
    constexpr int64_t kIfExists = 4, kIfValue = 16;
    const std::string value = std::to_string(test_.arrival.draw(1, 99'999));
    const bool exists = keys_.contains(key), holds = !test_.chance(3), expires = test_.chance(2);
    Fields request = joined({{"Key", key}, {"Value", value}, durability_}, session);
    if (expires) request.emplace_back("ExpiresMs", test_.draw_ttl_ms());
    if (exists && test_.chance(2)) {
      const std::string before = keys_[key].substr(0, keys_[key].find('!'));
      request = joined(request, {{"Flags", kIfValue}, {"CompareValue", holds ? before : "other"}});
    } else {
      request.emplace_back("Flags", exists == holds ? kIfExists : kIfAbsent);
    }
    expect_equal(test_.compat(kSetKey, request).type() == kSet, holds);
    if (holds) keys_[key] = value + (expires ? "!" : "");
    if (!test_.chance(3)) return;
    test_.reuse_operation_id();
    request = joined({{"Key", key}, {"Value", "another"}, durability_}, session);
    test_.expect_equal(test_.compat(kSetUnderUsedId, request).type(), kErrored,
                       "the type of another write under a used operation id");
  }

  void list(const Fields& session) {
    Contents found;
    const Message page =
        test_.compat(kGetBucket, joined({{"PrefixKey", prefix_}, durability_}, session));
    for (const Message& item : page.all("Items")) found[item["Key"].text] = shown(item);
    found.erase(prefix_ + "z");
    expect_equal(listing_of(found), listing_of(keys_));
    if (durability_.number != kPersistent || session.empty()) return;
    for (auto& [key, value] : found) std::erase(value, '!');
    expect_range(test_, joined({{"Prefix", prefix_}, durability_}, session), found);
  }

  // The revision of this key jumps when the ephemeral keys are lost.
  int64_t write_marker() {
    if (durability_.number == kPersistent) return marker_ + 1;
    return test_.compat(kSetKey, {{"Key", prefix_ + "z"}, {"Value", "z"}, durability_})["Revision"]
        .number;
  }

  template <class T>
  void expect_equal(const T& actual, const T& expected) {
    if (actual != expected && write_marker() != marker_ + 1) test_.abandon();
    test_.expect_equal(actual, expected, "the result in " + prefix_);
  }

  Comparison& test_;
  const std::string prefix_;
  const Message durability_;
  int64_t marker_ = 0;
  Contents keys_, committed_;
};

}  // namespace

void compare_keys(Comparison& test) {
  BucketWithPast(test).run();
  if (test.going()) SOMETIMES(sim_http_keys_match);
}

void compare_session(Comparison& test) {
  std::vector<SessionBucket> buckets;
  buckets.emplace_back(test, "a/");
  if (test.chance(2)) buckets.emplace_back(test, "b/");
  const Fields session = begin_session(test, {{"LockingType", test.arrival.draw(0, 1)}});
  for (int step = 0; step < 8; ++step)
    buckets[test.arrival.random.below(buckets.size())].step(session);
  const int64_t type = test.compat(test.chance(5) ? kRollBack : kCommit, session).type();
  for (SessionBucket& bucket : buckets) bucket.finish(type == kCommitted);
  if (test.going() && type == kCommitted) SOMETIMES(sim_http_sessions_match);
}

// Two sessions add to one ephemeral counter, and each writes another key. Both commit at once.
void compare_rival_sessions(Comparison& test) {
  if (test.state().workload.limits.evicts_ephemeral_keys) return;
  const Fields counter{{"Key", test.name + "c/n"}, {"Durability", 0}};
  const int64_t first = test.compat(kSetKey, joined(counter, {{"Value", "0"}}))["Revision"].number;
  const auto get = [&](const Fields& key) {
    return test.compat(kGetKey, joined(key, {{"Revision", -1}}));
  };
  struct Rival {
    Fields session, key;
    Call commit;
  };
  std::array<Rival, 2> rivals;
  for (Rival& rival : rivals) {
    rival.session = begin_session(test, {{"LockingType", 1}});
    rival.key = {{"Key", fmt::format("{}{}/k", test.name, &rival - rivals.data())},
                 {"Durability", test.chance(4) ? 0 : kPersistent}};
    const std::string count = get(joined(counter, rival.session))["Value"].text;
    for (const Fields& key : {counter, rival.key})
      if (test.compat(kSetKey, joined(joined(key, rival.session), {{"Value", count + "1"}}))
              .type() != kSet)
        test.abandon();
  }
  if (!test.going()) return;
  Arrival& arrival = test.arrival;
  for (Rival& rival : rivals)
    rival.commit =
        arrival.caller.start(arrival.caller.draw_route(arrival.random), kCommit, rival.session);
  std::string expected = "0";
  for (const Rival& rival : rivals) {
    const Result<Message> reply = arrival.caller.finish(arrival.s, rival.commit);
    if (!reply && reply.error().code != Caller::kWasAborted) test.abandon();
    const bool is_committed = reply && reply->type() == kCommitted;
    if (is_committed) expected += '1';
    // Another store may have lost the key.
    if (!is_committed || rival.key[1].number == kPersistent)
      test.expect_equal(get(rival.key).type() != kDoesNotExist, is_committed,
                        "whether a session has written its other key");
  }
  const std::string found = get(counter)["Value"].text;
  constexpr int kBitsBelowLosses = 32;
  const int64_t last = test.compat(kSetKey, joined(counter, {{"Value", "0"}}))["Revision"].number;
  if (last >> kBitsBelowLosses != first >> kBitsBelowLosses) test.abandon();
  test.expect_equal(found, expected, "the ephemeral counter of two sessions");
  if (test.going() && expected != "0") SOMETIMES(sim_http_rival_sessions_match);
}

}  // namespace kahuna::sim::http
