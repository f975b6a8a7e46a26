// Reads at the version of a write, and the refusal of unusable versions (docs/reference/guarantees.md).
#include "runtime/probe.h"
#include "sim/models/key_model.h"

namespace kahuna::sim {

void KeyModel::read_at_a_write() {
  const std::string& name = draw_key();
  const Key& key = keys_.at(name);
  // A read below the horizon would abandon the test.
  if (key.rows.empty() || test_.is_ephemeral() || test_.limits().retention < Duration::seconds(10))
    return read(name);
  const Row& row = key.rows[test_.random().below(key.rows.size())];
  if (!row.is_alive()) return;
  // A client that writes alone seldom gets an unusable version, so some are made up.
  const bool makes_up = test_.is_healed() && test_.random().chance(1, 2);
  const Timestamp version = makes_up ? partition::unusable_version(row.version) : row.version;
  if (partition::is_unusable_version(version)) return expect_unusable(name, version);
  const auto found = test_.attempt<std::optional<client::Found>>(
      fmt::format("get {} at {}", name, row.version.value()),
      [&](auto done) { client::read(test_.client(), name, {.at = row.version}, std::move(done)); });
  // Runs lower the rate from which a key keeps only some of its writes.
  if (!found && &row != &key.rows.back() && found.error().text.contains("too often")) return;
  test_.expect(found && *found && (*found)->value.value == row.value &&
                   (*found)->value.revision.value() == row.revision,
               "a read at the version of a write shows that write");
}

void KeyModel::expect_unusable(const std::string& name, Timestamp version) {
  if (test_.is_ephemeral()) return;
  const auto expect_refusal = [&](const auto& reply) {
    test_.expect(!reply && reply.error().text.contains("unusable"),
                 "a request with an unusable version is refused, and names that cause");
  };
  expect_refusal(test_.attempt<std::optional<client::Found>>(
      fmt::format("get {} at {}", name, version.value()),
      [&](auto done) { client::read(test_.client(), name, {.at = version}, std::move(done)); }));
  const client::Step step{client::Step::What::kPut, draw_key(), "refused"};
  const client::Plan plan{.conditions = {{.key = name,
                                          .of = client::Condition::Of::kVersion,
                                          .number = static_cast<int64_t>(version.value())}},
                          .then = {step},
                          .otherwise = {step}};
  expect_refusal(test_.attempt<client::PlanReply>(
      fmt::format("txn: if {} has that version; put {}", name, step.key), [&](auto done) {
        client::carry_out(test_.host(), test_.client(), plan, {}, std::move(done));
      }));
  if (test_.going()) SOMETIMES(sim_model_sends_an_unusable_version);
}

}  // namespace kahuna::sim
