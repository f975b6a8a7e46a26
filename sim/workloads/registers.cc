// Keys as registers: set, deleted, read and scanned, with conditions. sim/checkers/checker.h checks them.
#include "sim/workloads/registers.h"

#include <algorithm>

#include "runtime/check.h"

namespace kahuna::sim {

class RegistersGenerator::Impl {
 public:
  explicit Impl(Issuer& issuer) : issuer_(issuer), state_(issuer.state()) {}

  void issue_drawn(uint64_t arrival) {
    Operation op;
    op.arrival = arrival;
    const OperationMix& mix = workload().mix;
    uint64_t dice = draws().below(mix.total());
    uint64_t key = draw_key();
    if (falls_in(dice, mix.set))
      op.function = Function::kWrite;
    else if (falls_in(dice, mix.remove))
      op.function = Function::kDelete;
    else if (falls_in(dice, mix.get))
      op.function = Function::kRead;
    else if (falls_in(dice, mix.exists))
      op.function = Function::kExists;
    else
      op.function = Function::kScan;
    if (op.function == Function::kScan) {
      op.key = state_.history.name(workload().bucket(key));
    } else {
      op.key = state_.history.name(workload().key(key));
    }
    if (op.function == Function::kWrite) {
      bool blank = draws().below(100) < workload().blank_percent;
      op.value = blank ? kBlank : issuer_.fresh_value(arrival);
      op.conditions = draw_conditions(op.key);
    }
    issue(op, {});
  }

  void issue(const Operation& op, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(op);
    // The name's storage may move while the client works: it is given a copy.
    const std::string key = state_.history.text(op.key);
    switch (op.function) {
      case Function::kWrite: return send_set(number, op, key, std::move(done));
      case Function::kDelete:
        issuer_.client_of(op).remove(key, std::nullopt, on_write(number, std::move(done)));
        return;
      case Function::kRead: return send_get(number, op, key, std::move(done));
      case Function::kExists: return send_exists(number, op, key, std::move(done));
      case Function::kScan: return send_scan(number, key, std::move(done));
    }
  }

 private:
  const Workload& workload() const { return state_.workload; }
  RandomStream& draws() { return issuer_.draws(); }

  // Whether `dice` is below `weight`. If not, it subtracts the weight for the next alternative.
  static bool falls_in(uint64_t& dice, uint32_t weight) {
    if (dice < weight) return true;
    dice -= weight;
    return false;
  }

  uint64_t draw_key() {
    if (draws().below(100) < workload().hot_percent) return 0;
    return draws().below(workload().keys);
  }

  WriteConditions draw_conditions(NameId key) {
    WriteConditions c;
    const OperationMix& mix = workload().mix;
    uint64_t dice = draws().below(100);
    WorkloadState::Seen seen = seen_of(key);
    if (falls_in(dice, mix.if_absent / 2)) {
      c.if_absent = true;
    } else if (falls_in(dice, mix.if_exists / 2)) {
      c.if_exists = true;
    } else if (falls_in(dice, mix.compare_value / 2)) {
      c.compare_value = true;
    } else if (falls_in(dice, mix.compare_revision / 2)) {
      c.compare_revision = true;
    } else if (falls_in(dice, mix.both_compares / 2)) {
      c.compare_value = c.compare_revision = true;
    }
    if (c.compare_value) c.value = draws().chance(9, 10) ? seen.value : kBlank;
    // Without it the protocols differ on a missing key.
    if (c.compare_value && c.value == kBlank) c.if_exists = true;
    if (c.compare_revision) {
      c.revision = seen.revision + int64_t(draws().chance(1, 10));
      c.revision -= int64_t(draws().chance(1, 10));
      c.revision = std::max<int64_t>(c.revision, -1);
    }
    return c;
  }

  WorkloadState::Seen& seen_of(NameId key) {
    if (state_.seen.size() <= key) state_.seen.resize(key + 1);
    return state_.seen[key];
  }

  std::string bytes_of(ValueId value) const {
    return value_bytes(value, value_size(value, workload().value_bytes_max));
  }

  void send_set(OperationNumber number, const Operation& op, const std::string& key,
                Issuer::Done done) {
    client::SetOptions options;
    options.if_absent = op.conditions.if_absent;
    options.if_exists = op.conditions.if_exists;
    if (op.conditions.compare_value) options.if_value = bytes_of(op.conditions.value);
    if (op.conditions.compare_revision) options.if_revision = Revision(op.conditions.revision);
    issuer_.client_of(op).set(key, bytes_of(op.value), std::move(options),
                              on_write(number, std::move(done)));
  }

  Callback<void(Result<client::WriteReply>)> on_write(OperationNumber number, Issuer::Done done) {
    return [this, number, done = std::move(done)](Result<client::WriteReply> result) mutable {
      if (!result) return issuer_.fail(number, result.error(), done);
      Reply reply = reply_of(*result);
      const Operation& op = state_.history.operations()[number];
      if (reply.done)
        see(op.key, reply.revision, op.function == Function::kWrite ? op.value : kBlank);
      issuer_.end(number, reply, done);
    };
  }

  void send_get(OperationNumber number, const Operation& op, const std::string& key,
                Issuer::Done done) {
    issuer_.client_of(op).get(
        key, std::nullopt,
        [this, number,
         done = std::move(done)](Result<std::optional<client::Value>> result) mutable {
          if (!result) return issuer_.fail(number, result.error(), done);
          Reply reply;
          if (*result) {
            const client::Value& value = **result;
            reply.value = value_of(value.value);
            reply.revision = value.revision.value();
            reply.stamp = value.stamp.value();
            reply.version = version_of(value.version);
            see(state_.history.operations()[number].key, reply.revision, reply.value);
          }
          issuer_.end(number, reply, done);
        });
  }

  void send_exists(OperationNumber number, const Operation& op, const std::string& key,
                   Issuer::Done done) {
    issuer_.client_of(op).exists(
        key, std::nullopt,
        [this, number, done = std::move(done)](Result<client::ExistsReply> result) mutable {
          if (!result) return issuer_.fail(number, result.error(), done);
          Reply reply;
          reply.done = result->exists;
          if (reply.done) reply.revision = result->revision.value();
          issuer_.end(number, reply, done);
        });
  }

  // One page, from the start of the bucket or from a cursor that an earlier page left.
  void send_scan(OperationNumber number, const std::string& bucket, Issuer::Done done) {
    uint32_t limit = static_cast<uint32_t>(draws().between(1, workload().scan_limit_max));
    std::string after;
    std::string cursor;
    auto left = cursors_.find(bucket);
    if (left != cursors_.end() && draws().chance(2, 3)) {
      after = left->second.after;
      cursor = left->second.cursor;
    }
    issuer_.client().scan(
        bucket, cursor, limit, std::nullopt,
        [this, number, after, bucket, done = std::move(done)](Result<client::Page> result) mutable {
          if (!result) return issuer_.fail(number, result.error(), done);
          finish_scan(number, bucket, std::move(after), *result, done);
        });
  }

  void finish_scan(OperationNumber number, const std::string& bucket, std::string after,
                   const client::Page& from, Issuer::Done& done) {
    SeenPage page;
    page.after = std::move(after);
    page.complete = from.cursor.empty();
    for (const client::Item& item : from.items) {
      page.items.push_back({state_.history.name(item.key), value_of(item.value.value),
                            item.value.revision.value(), item.value.stamp.value(),
                            version_of(item.value.version)});
    }
    if (page.complete || page.items.empty())
      cursors_.erase(bucket);
    else
      cursors_[bucket] = {from.items.back().key, from.cursor};
    issuer_.end(number, std::move(page), done);
  }

  void see(NameId key, int64_t revision, ValueId value) {
    WorkloadState::Seen& seen = seen_of(key);
    if (revision == kNoRevision) revision = seen.revision;
    if (revision >= seen.revision) seen = {revision, value == kGarbage ? kBlank : value};
  }

  struct Cursor {
    std::string after, cursor;
  };

  Issuer& issuer_;
  WorkloadState& state_;
  std::map<std::string, Cursor> cursors_;  // by bucket: where the last page ended
};

RegistersGenerator::RegistersGenerator(Issuer& issuer)
    : Generator(issuer, nullptr), impl_(std::make_unique<Impl>(issuer)) {}
RegistersGenerator::~RegistersGenerator() = default;

void RegistersGenerator::issue(uint64_t arrival) {
  impl_->issue_drawn(arrival);
}

void RegistersGenerator::read(std::string_view key, Issuer::Done done) {
  Operation op;
  op.function = Function::kRead;
  op.key = issuer_.state().history.name(key);
  impl_->issue(op, std::move(done));
}

void RegistersGenerator::write(std::string_view key, ValueId value, Issuer::Done done) {
  Operation op;
  op.function = Function::kWrite;
  op.key = issuer_.state().history.name(key);
  op.value = value;
  impl_->issue(op, std::move(done));
}

}  // namespace kahuna::sim
