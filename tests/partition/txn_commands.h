// Commands and queries of transactions, with their bodies (schemas/txn.fbs), from plain values.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/commands/transaction_reads.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/steps.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {

struct TxnRead {
  std::string from, to;  // positions; `to` empty: `from` alone
  Timestamp at;
  int64_t revision = kAnyRevision;
  std::optional<uint64_t> sum = {};
};
struct TxnWrite {
  std::string key;
  std::optional<std::string> value;  // none: it is deleted
  Timestamp at = {};
  int64_t revision = kAnyRevision;
  uint64_t ttl_ms = 0;
  Keeps keeps = Keeps::kNothing;
  bool follows = false;
  uint64_t lease = 0, place = 0, attached = 0;
};
struct TxnCondition {
  std::string key;
  Condition::Of of = Condition::Of::kValue;
  Condition::Relation relation = Condition::Relation::kEqual;
  int64_t number = 0;
  std::string value = {};
};
struct TxnStep {
  Step::What what = Step::What::kGet;
  std::string key;
  std::string value = {};
  uint64_t ttl_ms = 0;
};
struct TxnCommit {
  std::vector<TxnRead> reads = {};
  std::vector<TxnWrite> writes = {};
  std::vector<TxnCondition> conditions = {};
  std::vector<TxnStep> then = {}, otherwise = {};
  Timestamp age = {};
  uint64_t session = 0;
};

inline TxnRead key_read(std::string_view key, Timestamp at, int64_t revision = kAnyRevision) {
  return {.from = position_of(key), .to = {}, .at = at, .revision = revision};
}
// All keys directly in a bucket.
inline PositionRange positions_in_bucket(const std::string& bucket) {
  return {position_in(bucket, bucket + "/"), position_in(bucket, bucket + "0")};
}
inline TxnRead bucket_read(const std::string& bucket, Timestamp at) {
  PositionRange range = positions_in_bucket(bucket);
  return {.from = std::move(range.start), .to = std::move(range.end), .at = at};
}

namespace txn_body {

using Builder = flatbuffers::FlatBufferBuilder;

inline auto bytes(Builder& builder, std::string_view text) {
  return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
}
inline auto reads(Builder& builder, const std::vector<TxnRead>& list) {
  std::vector<flatbuffers::Offset<txn::Read>> all;
  for (const TxnRead& read : list) {
    const auto from = bytes(builder, read.from);
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> to;
    if (!read.to.empty()) to = bytes(builder, read.to);
    all.push_back(txn::CreateRead(builder, from, to, read.at.value(), read.revision,
                                  read.sum.has_value(), read.sum.value_or(0)));
  }
  return builder.CreateVector(all);
}
inline auto writes(Builder& builder, const std::vector<TxnWrite>& list) {
  std::vector<flatbuffers::Offset<txn::Write>> all;
  for (const TxnWrite& write : list) {
    const auto key = bytes(builder, write.key), value = bytes(builder, write.value.value_or(""));
    all.push_back(txn::CreateWrite(builder, key, value, !write.value, write.ttl_ms,
                                   write.at.value(), write.revision,
                                   static_cast<uint8_t>(write.keeps), false, 0, write.follows, 0,
                                   write.lease, write.place, write.attached));
  }
  return builder.CreateVector(all);
}
inline auto keys(Builder& builder, const std::vector<std::string>& list) {
  std::vector<flatbuffers::Offset<txn::Key>> all;
  for (const std::string& key : list) all.push_back(txn::CreateKey(builder, bytes(builder, key)));
  return builder.CreateVector(all);
}
inline auto steps(Builder& builder, const std::vector<TxnStep>& list) {
  std::vector<flatbuffers::Offset<txn::Step>> all;
  for (const TxnStep& step : list) {
    const auto key = bytes(builder, step.key), value = bytes(builder, step.value);
    all.push_back(
        txn::CreateStep(builder, static_cast<uint8_t>(step.what), key, value, step.ttl_ms));
  }
  return builder.CreateVector(all);
}
inline txn::Id id(const OperationId& its) {
  return {its.client, its.sequence, its.birth.value()};
}

}  // namespace txn_body

inline std::string body_of(const TxnCommit& commit) {
  return make_body([&](auto& builder) {
    const auto reads = txn_body::reads(builder, commit.reads);
    const auto writes = txn_body::writes(builder, commit.writes);
    const bool has_steps =
        !commit.conditions.empty() || !commit.then.empty() || !commit.otherwise.empty();
    if (!has_steps)
      return txn::CreateTransaction(builder, commit.age.value(), reads, writes, 0, 0, 0,
                                    commit.session);
    std::vector<flatbuffers::Offset<txn::Condition>> conditions;
    for (const TxnCondition& each : commit.conditions) {
      const auto key = txn_body::bytes(builder, each.key),
                 value = txn_body::bytes(builder, each.value);
      conditions.push_back(txn::CreateCondition(builder, key, static_cast<uint8_t>(each.of),
                                                static_cast<uint8_t>(each.relation), each.number,
                                                value));
    }
    const auto all = builder.CreateVector(conditions);
    const auto then = txn_body::steps(builder, commit.then),
               otherwise = txn_body::steps(builder, commit.otherwise);
    return txn::CreateTransaction(builder, commit.age.value(), reads, writes, all, then, otherwise,
                                  commit.session);
  });
}

inline Command commit_command(const OperationId& id, std::string anchor, const TxnCommit& commit) {
  return {.kind = kCommit, .operation = id, .key = std::move(anchor), .body = body_of(commit)};
}

struct TxnPrepare {
  std::string anchor;
  std::vector<TxnWrite> writes;
  std::vector<std::string> all_keys = {};  // then the anchor is here
  Timestamp age = {};
  bool takes_time = false;
};
inline Command prepare_command(const OperationId& id, const TxnPrepare& prepare) {
  const bool names_anchor = !prepare.all_keys.empty();
  std::string body = make_body([&](auto& builder) {
    const auto anchor = txn_body::bytes(builder, prepare.anchor);
    const auto writes = txn_body::writes(builder, prepare.writes);
    flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<txn::Key>>> keys;
    if (names_anchor) keys = txn_body::keys(builder, prepare.all_keys);
    return txn::CreatePrepare(builder, prepare.age.value(), anchor, writes, keys, 0, 0, false,
                              false, 0, prepare.takes_time);
  });
  return {.kind = kPrepare,
          .operation = id,
          .key = names_anchor ? prepare.anchor : prepare.writes.at(0).key,
          .body = std::move(body)};
}

// `commit` 0: abort. `of`: the client's operation that this run carries out.
inline Command decide_command(const OperationId& id, std::string anchor, Timestamp commit,
                              std::string_view note = {}, const OperationId& of = {}) {
  std::string body = make_body([&](auto& builder) {
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> its;
    if (!note.empty()) its = txn_body::bytes(builder, note);
    const txn::Id requested = txn_body::id(of);
    return txn::CreateDecide(builder, commit.value(), its, of.client != 0 ? &requested : nullptr);
  });
  return {.kind = kDecide, .operation = id, .key = std::move(anchor), .body = std::move(body)};
}

struct TxnResolution {
  OperationId id;
  Timestamp commit;
  std::vector<std::string> keys;
};
inline Command resolve_command(const std::vector<TxnResolution>& transactions) {
  std::string body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Resolution>> all;
    for (const TxnResolution& each : transactions) {
      const auto keys = txn_body::keys(builder, each.keys);
      const txn::Id id = txn_body::id(each.id);
      all.push_back(txn::CreateResolution(builder, &id, each.commit.value(), keys));
    }
    return txn::CreateResolve(builder, builder.CreateVector(all));
  });
  return {.kind = kResolve,
          .operation = transactions.at(0).id,
          .key = transactions[0].keys.at(0),
          .body = std::move(body)};
}

inline Command forget_command(const OperationId& id, std::string anchor) {
  std::string body = make_body([&](auto& builder) {
    const std::vector<txn::Id> names{txn_body::id(id)};
    return txn::CreateForget(builder, builder.CreateVectorOfStructs(names));
  });
  return {.kind = kTxnForget, .operation = id, .key = std::move(anchor), .body = std::move(body)};
}

inline Query show_query(const OperationId& id, std::string anchor) {
  std::string body = make_body([&](auto& builder) {
    const txn::Id its = txn_body::id(id);
    return txn::CreateShow(builder, &its);
  });
  return {.kind = kTxnShow, .key = std::move(anchor), .body = std::move(body)};
}
inline Query check_query(const OperationId& id, const std::vector<TxnRead>& reads, Timestamp at) {
  std::string body = make_body([&](auto& builder) {
    const auto list = txn_body::reads(builder, reads);
    const txn::Id its = txn_body::id(id);
    return txn::CreateCheck(builder, &its, list);
  });
  return {.kind = kTxnCheck, .at = at, .body = std::move(body)};
}
inline Query local_query(std::string key, const std::vector<TxnRead>& earlier,
                         bool checks_only = false) {
  std::string body = make_body([&](auto& builder) {
    return txn::CreateLocalRead(builder, txn_body::reads(builder, earlier), checks_only);
  });
  return {.kind = kTxnRead, .key = std::move(key), .body = std::move(body)};
}

}  // namespace kahuna::partition
