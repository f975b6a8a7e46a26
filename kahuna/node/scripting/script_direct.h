// Runs a script of one command as a plain request, without a transaction.
#pragma once

#include "kahuna/node/client/router_sender.h"
#include "kahuna/script/workspace.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class ScriptDirect final : public script::Commands {
 public:
  // `store`: for reads of the past, values of sequences and the time.
  ScriptDirect(Suspend s, RouterSender& durable, RouterSender& ephemeral, script::Store& store)
      : s_(s), durable_(durable), ephemeral_(ephemeral), store_(store) {}

  Result<script::Outcome> carry_out(const script::Command& command, const std::string& key,
                                    std::span<const script::Value> values) override;
  Result<> sleep(int64_t ms) override { return store_.sleep(ms); }
  Result<> pause(Duration work) override { return store_.pause(work); }
  void set_time(script::RunContext& around) override { store_.set_time(around); }

  // Of the write.
  Timestamp version() const { return version_; }
  bool replayed() const { return replayed_; }
  // Nothing was written, because a transaction has locked the key.
  bool is_locked() const { return locked_; }

 private:
  Result<txn::Reply> write(bool ephemeral, txn::Request request);

  Suspend s_;
  RouterSender &durable_, &ephemeral_;
  script::Store& store_;
  Timestamp version_;
  bool replayed_ = false, locked_ = false;
};

}  // namespace kahuna::node
