// A family of operations in what the clients of a run do: everything about it is in one file of this
// folder, from the draw of its share to the judge. families.cc lists them.
//
//   F1 a family's keys are its own: no other family touches them;
//   F2 its operations are in the run's History like all others, so they are counted, printed, left
//      out by the minimiser and shown in reports without further ado;
//   F3 judge() goes by the History alone, and must refuse no history that is right.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "kahuna/client/client.h"
#include "runtime/callback.h"
#include "sim/checkers/checker.h"
#include "sim/faults/spec.h"
#include "sim/history/history.h"

namespace kahuna::sim {

struct WorkloadState;

// What a client host offers to the families that issue operations on it (ClientDriver).
class Issuer {
 public:
  using Done = Callback<void(const Operation&)>;

  virtual ~Issuer() = default;
  virtual client::Client& client() = 0;
  // The one that the operation on a register goes through: a front door's, in runs that have one.
  virtual client::Client& client_of(const Operation& operation) = 0;
  // One whose keys are ephemeral.
  virtual client::Client& ephemeral_client() = 0;
  virtual Host& host() = 0;
  // For connections of a family's own: the native addresses of all nodes, and the client's settings.
  virtual const std::vector<Address>& endpoints() const = 0;
  virtual const client::Options& client_options() const = 0;
  // Of the operation being issued.
  virtual RandomStream& draws() = 0;
  virtual WorkloadState& state() = 0;
  // A number that no other operation of the run has, above 0.
  virtual ValueId fresh_value(uint64_t arrival) const = 0;
  // Each operation begins once, and ends in one of the others unless the client goes first. `done`
  // may be empty.
  virtual OperationNumber begin(Operation operation) = 0;
  virtual void end(OperationNumber number, const Reply& reply, Done& done) = 0;
  virtual void end(OperationNumber number, SeenPage page, Done& done) = 0;
  virtual void fail(OperationNumber number, const Error& error, Done& done) = 0;
  // Of transactions, whose steps go to the history; fail() ends them, too.
  virtual OperationNumber begin_transaction(Operation operation) = 0;
  virtual void end_transaction(OperationNumber number, Done& done) = 0;
};

// A family on one client host.
class Player {
 public:
  virtual ~Player() = default;
  // Operation `arrival` of the host, drawn from Issuer::draws().
  virtual void issue(uint64_t arrival) = 0;
  // Reads a key of the family, outside of the mix: the last word on it in a run.
  virtual void read(std::string_view key, Issuer::Done done) = 0;
  // The client library is about to be replaced: nothing that was built upon it may stay.
  virtual void let_go() {}
  // The first phase is over: an operation that ends must not begin another.
  virtual void stop() {}
  // A node on that host has opened its frontends, and does not serve yet.
  virtual void on_node_start(const std::string& /*host*/) {}
};

class Family {
 public:
  virtual ~Family() = default;
  // A word of --workload, and of the spec: the family's share of all operations.
  virtual std::string_view name() const = 0;
  // Shares that runs have of it; 0 is always one. Those of registers are around 100.
  virtual uint32_t draw_share(Spec& spec) const = 0;
  virtual std::unique_ptr<Player> play(Issuer& issuer) const = 0;
  // In exported histories, and for people. A name belongs to one family.
  virtual std::string_view function_of(const Operation& operation) const = 0;
  virtual bool has_function(std::string_view name, Operation& operation) const = 0;
  virtual Judgement judge(const History& history) const = 0;
  // The family exists for operations of this kind. A run passes only if one has succeeded (sim/workloads/work.h).
  virtual bool is_work(const Operation& operation) const {
    return operation.mutates() || (operation.is_transaction() && !operation.is_ok());
  }
  // The port of a frontend that nodes must open in a run with this family; 0: none.
  virtual uint16_t port() const { return 0; }
  // The key that decides the partition of what the history calls `name`.
  virtual std::string stored_key(std::string_view name) const { return std::string(name); }
  // Each revision of its keys has one version, and later ones have no lower one.
  virtual bool keeps_versions() const { return true; }
};

// All but registers, which every run has (registers.h).
std::span<const Family* const> families();

}  // namespace kahuna::sim
