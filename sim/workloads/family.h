// A family is a workload with operations of its own, such as `locks`. One file holds its share of
// the arrivals, its generator of operations and its checker. sim/cluster/families.cc lists them.
//
//   FAM1 no other family touches a family's keys;
//   FAM2 its operations are in the run's History like all others, so counts, reports and the
//      minimiser cover them;
//   FAM3 check() reads the History alone, and must accept every correct history.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "kahuna/client/client.h"
#include "kahuna/client/keys.h"
#include "runtime/callback.h"
#include "sim/checkers/checker.h"
#include "sim/faults/spec.h"
#include "sim/history/family_description.h"

namespace kahuna::sim {

struct WorkloadState;

// The services of a client host (ClientDriver) for the generators that run on it.
class Issuer {
 public:
  using Done = Callback<void(const Operation&)>;

  virtual ~Issuer() = default;
  virtual client::Client& client() = 0;
  // The client for an operation on a register: a frontend's, in runs that have one.
  virtual client::Client& client_of(const Operation& operation) = 0;
  // A client whose keys are ephemeral.
  virtual client::Client& ephemeral_client() = 0;
  virtual Host& host() = 0;
  virtual const std::string& host_name() const = 0;
  // For connections of a family's own: the native addresses of all nodes, and the client's settings.
  virtual const std::vector<Address>& endpoints() const = 0;
  virtual const client::Options& client_options() const = 0;
  // The random stream of the operation being issued.
  virtual RandomStream& draws() = 0;
  virtual WorkloadState& state() = 0;
  // A number that no other operation of the run has, above 0.
  virtual ValueId fresh_value(uint64_t arrival) const = 0;
  // Each operation begins once. It ends in end(), fail() or give_up(), unless its client is replaced
  // first. `done` may be empty.
  virtual OperationNumber begin(Operation operation) = 0;
  virtual void end(OperationNumber number, const Reply& reply, Done& done = none()) = 0;
  virtual void end(OperationNumber number, SeenPage page, Done& done = none()) = 0;
  // For an error of the client library. A healthy cluster must not cause it.
  virtual void fail(OperationNumber number, const Error& error, Done& done = none()) = 0;
  // Likewise for a conflict, a decision of the client, or an error that a frontend's client has
  // noted already (history/failed_request.h).
  virtual void give_up(OperationNumber number, const Error& error, Done& done = none()) = 0;
  // For transactions, whose steps go to the history. fail() ends them too.
  virtual OperationNumber begin_transaction(Operation operation) = 0;
  virtual void end_transaction(OperationNumber number, Done& done = none()) = 0;

 private:
  static Done& none() {
    static Done empty;
    return empty;
  }
};

class Family;

// Issues the operations of one family on one client host.
class Generator {
 public:
  Generator(Issuer& issuer, const Family* family) : issuer_(issuer), family_(family) {}
  virtual ~Generator() = default;
  // Issues operation `arrival` of the host, drawn from Issuer::draws().
  virtual void issue(uint64_t arrival) = 0;
  // The final read of a key, after healing. By default it records whether the key exists.
  virtual void read(std::string_view key, Issuer::Done done);
  // The client library is about to be replaced: drop every object that uses it.
  virtual void release_client() {}
  // The first phase is over: an operation that ends must not begin another.
  virtual void stop() {}
  // A node on that host has opened its frontends, and does not serve yet.
  virtual void on_node_start(const std::string& /*host*/) {}

 protected:
  Operation operation(std::string_view key, uint64_t arrival, Function function);
  // A completion for the client library. It ends the operation with the error of its Result, or
  // with the Reply that `to_reply` makes of the value.
  template <class ToReply>
  auto record(OperationNumber number, ToReply to_reply, Issuer::Done done = {}) {
    return [this, number, to_reply, done = std::move(done)](auto result) mutable -> void {
      if (!result) return issuer_.fail(number, result.error(), done);
      issuer_.end(number, to_reply(*result), done);
    };
  }

  Issuer& issuer_;
  const Family* const family_;  // null: registers
};

class Family : public FamilyDescription {
 public:
  // The shares that runs draw, each with its weight. Registers have about 100.
  // Empty: a run has the family only on request.
  using Shares = std::vector<std::pair<uint64_t, uint32_t>>;

  Family(Traits traits, Shares shares)
      : FamilyDescription(std::move(traits)), shares_(std::move(shares)) {}

  bool is_drawn() const { return !shares_.empty(); }
  uint32_t draw_share(Spec& spec) const {
    return shares_.empty() ? 0 : static_cast<uint32_t>(spec.pick(name(), shares_));
  }
  virtual std::unique_ptr<Generator> make_generator(Issuer& issuer) const = 0;
  virtual Judgement check(const History& history) const = 0;
  // The port of a frontend that nodes must open in a run with this family; 0: none.
  virtual uint16_t port() const { return 0; }

 private:
  const Shares shares_;
};

// A family of a generator class and a checker function.
template <std::derived_from<Generator> ItsGenerator>
class FamilyOf : public Family {
 public:
  using Checker = Judgement (*)(const History&, const Family*);

  FamilyOf(Traits traits, Shares shares, Checker checker)
      : Family(std::move(traits), std::move(shares)), checker_(checker) {}

  std::unique_ptr<Generator> make_generator(Issuer& issuer) const override {
    return std::make_unique<ItsGenerator>(issuer, this);
  }
  Judgement check(const History& history) const override { return checker_(history, this); }

 private:
  const Checker checker_;
};

// All but registers, which every run has (registers.h).
std::span<const Family* const> families();

// Replies of the client library, as a history records them.
Reply reply_of(const client::WriteReply& from);
Reply unstamped_reply_of(const client::WriteReply& from);
Reply read_reply_of(const std::optional<client::Found>& found);
inline Reply done_reply_of(bool done) {
  return {.done = done};
}

// Ends transaction `number` with a read of the list in `key` (lists.h) as its only step.
void read_list(Issuer& issuer, client::Client& client, OperationNumber number, std::string_view key,
               Issuer::Done done);

}  // namespace kahuna::sim
