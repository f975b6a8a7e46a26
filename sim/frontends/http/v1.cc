// The operations of kahuna.v1. They use the keys of the older API, so the checker also compares the two.
#include <fmt/core.h>

#include <set>

#include "runtime/probe.h"
#include "sim/frontends/http/recorded.h"
#include "sim/frontends/http/v1_client.h"

namespace kahuna::sim::http {
namespace {

constexpr Method kV1Get = v1_method("/kahuna.v1.Keys/Get"),
                 kV1Put = v1_method("/kahuna.v1.Keys/Put"),
                 kV1List = v1_method("/kahuna.v1.Keys/List"),
                 kV1Run = v1_method("/kahuna.v1.Transactions/Run"),
                 kV1Read = v1_method("/kahuna.v1.Transactions/Read"),
                 kV1Commit = v1_method("/kahuna.v1.Transactions/Commit"),
                 kV1Renew = v1_method("/kahuna.v1.Transactions/Renew"),
                 kV1Script = v1_method("/kahuna.v1.Scripts/Run");

// Appends the entries of a reply in the form that Recorded takes.
void add_entries(const Message& reply, Fields& items) {
  for (const Message& entry : reply.all("entries"))
    items.emplace_back("", Fields{{"Key", entry["key"].text}, {"Value", entry["value"].text}});
}

Message put_step(std::string_view field, const std::string& key, const std::string& value) {
  return {field, Fields{{"put", Fields{{"key", key}, {"value", value}}}}};
}

// An interactive transaction, and one more attempt after a conflict.
class V1Transaction {
 public:
  explicit V1Transaction(Arrival& arrival)
      : arrival_(arrival),
        table_(arrival.random.chance(1, 2) ? 's' : 'p'),
        writes_(arrival.random.chance(2, 3)),
        chains_states_(arrival.random.chance(1, 2)),
        locks_(arrival.random.chance(1, 4)) {}

  void run() {
    for (int left = 2; left > 0; --left) {
      Recorded txn(arrival_, table_);
      const Result<> ended = attempt(txn);
      txn.end(ended);
      if (ended || ended.error().code != kV1Refusal) return;
      SOMETIMES(v1_transaction_is_aborted);
      // The checker needs a value of its own for each append, so the second attempt only reads.
      has_written_ = std::exchange(writes_, false);
    }
  }

 private:
  Result<> attempt(Recorded& txn) {
    retry_ = std::exchange(states_, {});
    for (uint64_t left = arrival_.random.between(1, 3); left > 0; --left)
      RETURN_IF_ERROR(arrival_.random.chance(1, 3) ? scan(txn) : read(txn, txn.draw_key(kLists)));
    std::set<std::string> written;
    for (uint64_t left = writes_ ? arrival_.random.between(1, 2) : 0; left > 0; --left)
      written.insert(txn.draw_key(kMarkedList));
    for (const std::string& key : written) RETURN_IF_ERROR(read(txn, key));
    if (renews_ && arrival_.random.chance(1, 2)) {
      arrival_.s.sleep_until(arrival_.caller.now() + Duration::millis(arrival_.draw(1, 100)));
      (void)call_v1(arrival_, kV1Renew, states_);
    }
    Fields commit = states_;
    for (const std::string& key : written) {
      txn.note_append(written_key_ = key);
      commit.push_back(put_step("writes", key, txn.value_of(key).value_or("")));
    }
    // A transaction without writes has no recorded outcome.
    RETURN_IF_ERROR(writes_ ? write_v1(arrival_, kV1Commit, commit)
                            : call_v1(arrival_, kV1Commit, commit));
    return {};
  }

  Result<> read(Recorded& txn, const std::string& key) {
    ASSIGN_OR_RETURN(const Message reply, send_read({{"keys", key}}));
    txn.note_read(key, reply["entries"]["value"].text);
    return {};
  }

  Result<> scan(Recorded& txn) {
    const std::string bucket = txn.draw_bucket();
    ASSIGN_OR_RETURN(const Message reply, send_read({{"range", Fields{{"bucket", bucket}}}}));
    Fields items;
    add_entries(reply, items);
    txn.note_scan(items, {bucket, bucket + "~"});
    return {};
  }

  Result<Message> send_read(Fields request) {
    if (!states_.empty()) {
      request.emplace_back("state", states_[0].text);
    } else if (!retry_.empty()) {
      retry_.emplace_back("read_only", has_written_ ? 0 : 1);
      if (has_written_ && !written_key_.empty()) retry_.emplace_back("written_keys", written_key_);
      request.emplace_back("retry", retry_);
    }
    if (locks_ && arrival_.random.chance(2, 3)) {
      request.emplace_back("locks", 1);
    } else if (!locks_ && !writes_ && arrival_.random.chance(1, 2)) {
      request.emplace_back("read_only", 1);
    }
    if (chains_states_ && arrival_.random.chance(3, 4)) request.emplace_back("queue", 1);
    Result<Message> reply = call_v1(arrival_, kV1Read, request);
    if (!reply) return fail(ErrorCode::kUnavailable, "the read has failed");
    renews_ = (*reply)["renews"].number != 0;
    if (chains_states_) states_.clear();
    states_.emplace_back("states", (*reply)["state"].text);
    return reply;
  }

  Arrival& arrival_;
  const char table_;
  bool writes_, has_written_ = false, renews_ = false;
  const bool chains_states_, locks_;
  Fields states_, retry_;
  std::string written_key_;  // one of the last commit
};

Result<> append_by_condition(Arrival& arrival, Recorded& txn) {
  const std::string key = txn.draw_key(kMarkedList);
  const Result<Message> found = call_v1(arrival, kV1Get, {{"key", key}});
  if (!found) return fail(ErrorCode::kUnavailable, "the read has failed");
  const Message& entry = (*found)["entry"];
  const int64_t revision = entry.name.empty() ? -1 : entry["revision"].number;
  txn.note_read(key, entry["value"].text);
  txn.note_append(key);
  const std::string value = txn.value_of(key).value_or("");
  if (arrival.random.chance(1, 2)) {
    const Message condition =
        revision < 0 ? Message("if_absent", 1) : Message("if_revision", revision);
    RETURN_IF_ERROR(write_v1(arrival, kV1Put, {{"key", key}, {"value", value}, condition}));
    return {};
  }
  ASSIGN_OR_RETURN(const Message ran,
                   write_v1(arrival, kV1Run,
                            {{"conditions", Fields{{"key", key}, {"revision", revision}}},
                             put_step("then", key, value)}));
  return ran["succeeded"].number != 0 ? Result<>() : fail(kV1Refusal, "a conflict");
}

// Only the request id keeps this append from happening twice.
Result<> append_by_script(Arrival& arrival, Recorded& txn) {
  const std::string key = txn.draw_key(kMarkedList);
  txn.note_append(key);
  const std::string script =
      fmt::format("let list = get '{0}'\nset '{0}' to_string(list) + '{1}'", key, txn.suffix());
  RETURN_IF_ERROR(write_v1(arrival, kV1Script, {{"script", script}}));
  return {};
}

Result<> list_in_pages(Arrival& arrival, Recorded& txn) {
  const int64_t limit = arrival.draw(2, 5);
  Fields items;
  std::string token;
  do {
    ASSIGN_OR_RETURN(const Message page,
                     call_v1(arrival, kV1List,
                             {{"prefix", txn.table()}, {"limit", limit}, {"page_token", token}}));
    add_entries(page, items);
    token = page["next_page_token"].text;
  } while (!token.empty());
  txn.note_scan(items, {txn.table(), txn.table() + "~"});
  return {};
}

}  // namespace

void run_v1_transaction(Arrival& arrival) {
  V1Transaction(arrival).run();
}

void run_v1_append(Arrival& arrival) {
  Recorded txn(arrival, 'p');
  txn.end(arrival.random.chance(1, 2) ? append_by_condition(arrival, txn)
                                      : append_by_script(arrival, txn));
}

void run_v1_listing(Arrival& arrival) {
  Recorded txn(arrival, 's');
  txn.end(list_in_pages(arrival, txn));
}

}  // namespace kahuna::sim::http
