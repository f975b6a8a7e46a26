// Leases, and keys that move from one lease to another or to none.
#include "kahuna/client/leases.h"

#include <algorithm>

#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"
#include "sim/models/key_model.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kModelLeases = uint64_t{1} << 60, kLeasesOfATest = 256;
constexpr int kShowsMax = 100;  // of a lease that is being revoked

std::optional<client::LeaseInfo> lease_info(ModelTest& test, uint64_t id) {
  return test.call<std::optional<client::LeaseInfo>>(
      "show lease " + client::lease_name(id),
      [&](auto done) { client::show_lease(test.client(), id, {}, std::move(done)); });
}

std::optional<Duration> renew_for(ModelTest& test, uint64_t id, std::optional<Duration> ttl) {
  return test.call<std::optional<Duration>>(
      fmt::format("renew lease {} {}", client::lease_name(id), ttl ? to_string(*ttl) : ""),
      [&](auto done) { client::renew_lease(test.client(), id, ttl, {}, std::move(done)); });
}

}  // namespace

// One of the last three.
std::pair<const uint64_t, KeyModel::Lease>& KeyModel::draw_lease() {
  if (leases_.empty() || !leases_.rbegin()->second.alive) grant_lease();
  const uint64_t back = test_.random().below(std::min<size_t>(leases_.size(), 3));
  return *std::next(leases_.rbegin(), static_cast<ptrdiff_t>(back));
}

void KeyModel::grant_lease() {
  // The record of an ended lease may be forgotten, and its id is free then.
  const bool repeats =
      !leases_.empty() && test_.random().chance(1, 4) &&
      (leases_.begin()->second.alive || test_.limits().forget_after > Duration::seconds(600));
  const uint64_t id =
      kModelLeases + (test_.serial() * kLeasesOfATest) + (repeats ? 0 : leases_.size());
  const Duration ttl = test_.draw_long_ttl();
  const Result<> granted = test_.attempt<void>(
      fmt::format("grant lease {} {}", client::lease_name(id), to_string(ttl)),
      [&](auto done) { client::grant_lease(test_.client(), id, ttl, {}, std::move(done)); });
  test_.expect_equal(granted.has_value(), !repeats, "whether a lease is granted");
  if (repeats) return;
  leases_[id].deadline = test_.deadline(ttl);
}

void KeyModel::renew_lease() {
  auto& [id, lease] = draw_lease();
  const auto ttl =
      test_.random().chance(1, 2) ? std::optional(test_.draw_long_ttl()) : std::nullopt;
  const std::optional<Duration> renewed = renew_for(test_, id, ttl);
  test_.expect_equal(renewed.has_value(), lease.alive, "whether a lease is renewed");
  if (!renewed) return;
  lease.deadline = test_.deadline(ttl.value_or(lease.deadline.ttl));
  test_.expect_equal(renewed->millis(), lease.deadline.ttl.millis(), "the time of a renewal");
}

void KeyModel::put_under_lease() {
  auto& drawn = draw_lease();
  const uint64_t id = drawn.first;
  Lease& lease = drawn.second;
  const std::string& name = draw_key();
  const std::string value = draw_value();
  client::SetOptions conditions;
  std::string call = fmt::format("put {} '{}' lease={}", name, value, client::lease_name(id));
  const bool holds = draw_conditions(keys_.at(name), conditions, call);
  const auto reply = test_.attempt<client::WriteReply>(call, [&](auto done) {
    client::put_under_lease(test_.client(), name, value, id, conditions, std::move(done));
  });
  // The key's partition has dropped exactly-once records between the two requests of the put.
  if (!reply && lease.alive && test_.limits().drops_operation_records) return test_.abandon();
  test_.expect_equal(reply.has_value(), lease.alive, "whether a lease takes a put");
  if (!reply) return;
  test_.expect_equal(reply->done, holds, "whether a put takes effect");
  if (!holds) return expect_unchanged(keys_.at(name), *reply);
  note_put(name, {value, std::nullopt, id, reply->version, reply->revision.value()});
}

// A client stalls between the two requests of a put. The lease may refuse that put, but not lose its key.
void KeyModel::put_after_a_sweep() {
  const uint64_t id = draw_lease().first;
  if (!leases_.at(id).alive) return;
  const std::string& name = draw_key();
  const auto request = [&](std::string call, wire::RequestKind kind, std::string key, auto body) {
    return test_.attempt<client::Reply>(std::move(call), [&](auto done) {
      test_.client().ask({uint8_t(kind), true, key, "", make_body(body)}, std::move(done));
    });
  };
  Result<client::Reply> reply;
  for (const std::string& key : {bucket() + "/unwritten", name})
    reply = request(
        "attach " + key, wire::RequestKind::LeaseAttach, client::lease_name(id),
        [&](auto& builder) { return leases::CreateAttach(builder, bytes_in(builder, key)); });
  const std::string body = reply ? reply->body : "";
  const auto attached = kahuna::Body<leases::Attached>::read(body);
  test_.expect(attached.has_value(), "a lease attaches a key");
  // A show starts the sweep, which spares attachments of the last two seconds by its node's timestamps.
  test_.sleep(Duration::millis(2'200));
  test_.timestamp();
  renew_for(test_, id, std::nullopt);
  leases_.at(id).deadline = test_.deadline(leases_.at(id).deadline.ttl);
  show_lease(id);
  test_.sleep((test_.now() - test_.call_began()) * static_cast<int64_t>(test_.random().below(12)));
  reply = request("put " + name + " late", wire::RequestKind::Put, name, [&](auto& builder) {
    return keys::CreatePut(builder, 0, false, id, (*attached)->place(), (*attached)->stamp());
  });
  if (reply) note_put(name, {"", std::nullopt, id, reply->version, reply->revision.value()});
  if (!reply && test_.going()) SOMETIMES(sim_model_put_follows_a_sweep);
  read(name);
  show_lease(id);
}

void KeyModel::show_lease() {
  show_lease(draw_lease().first);
}

void KeyModel::show_lease(uint64_t id) {
  const Lease& lease = leases_.at(id);
  const auto info = lease_info(test_, id);
  test_.expect_equal(info.has_value(), lease.alive, "whether a lease exists");
  if (!info) return;
  test_.expect_equal(info->granted.millis(), lease.deadline.ttl.millis(), "the time of a lease");
  test_.expect_left(info->left, lease.deadline);
  std::vector<std::string> own;
  for (const auto& [name, key] : keys_)
    if (key.lease == id) own.push_back(name);
  test_.expect(!info->more && info->keys == own, "a lease shows the keys that belong to it");
}

void KeyModel::end_lease() {
  auto& drawn = draw_lease();
  const uint64_t id = drawn.first;
  Lease& lease = drawn.second;
  const Duration sent_at = test_.fastest_clock();
  // The deletions come from another client, so an earlier snapshot may show them.
  snapshot_.reset();
  if (lease.alive && test_.random().chance(1, 3)) {
    const Duration ttl = Duration::millis(static_cast<int64_t>(test_.random().between(1000, 1500)));
    test_.expect(renew_for(test_, id, ttl).has_value(), "a lease is renewed");
    const ModelTest::Deadline deadline = test_.deadline(ttl);
    if (test_.random().chance(1, 2)) test_.split_or_merge(client::lease_name(id));
    test_.await_end(deadline, [&] { return lease_info(test_, id).has_value(); });
  } else if (lease.alive && test_.random().chance(1, 2)) {
    // Another client revokes the lease, so a show is the first reply to report its end.
    const auto other = test_.connect();
    client::revoke_lease(*other, id, {}, [](const auto&) {});
    for (int shows = 0; lease_info(test_, id); ++shows)
      if (shows == kShowsMax) test_.abandon();
  } else {
    const bool revoked = test_.call<bool>("revoke lease " + client::lease_name(id), [&](auto done) {
      client::revoke_lease(test_.client(), id, {}, std::move(done));
    });
    test_.expect_equal(revoked, lease.alive, "whether a lease is revoked");
  }
  lease.alive = false;
  if (test_.random().chance(1, 2))
    test_.expect(!renew_for(test_, id, std::nullopt), "an ended lease is not renewed");
  for (auto& each : keys_) {
    if (each.second.lease != id) continue;
    test_.expect(!get(each.first), "the keys of a lease are gone before its end is reported");
    note_end(each.second, client::Event::What::kDelete, sent_at);
  }
}

void test_leases(ModelTest& test) {
  KeyModel model(test, /*is_ephemeral=*/false);
  model.grant_lease();
  // Only a healed test checks that a time to live runs down, and only beyond its tolerance.
  if (test.is_healed() && test.random().chance(1, 4)) {
    test.sleep(Duration::seconds(1));
    model.put_under_lease();
    model.show_lease();
  }
  for (int step = 0; step < 26 && test.going(); ++step) {
    const uint64_t dice = test.random().below(22);
    if (dice < 8)
      model.put_under_lease();
    else if (dice < 10)
      model.grant_lease();
    else if (dice < 12)
      model.renew_lease();
    else if (dice < 15)
      model.show_lease();
    else if (dice < 17)
      model.end_lease();
    else if (dice < 18)
      model.put();
    else if (dice < 19)
      test.random().chance(1, 2) ? model.remove() : model.extend();
    else if (dice < 20)
      test.random().chance(1, 2) ? model.run_plan() : model.run_transaction();
    else if (dice < 21)
      test.random().chance(1, 2) ? model.read(model.draw_key()) : model.add();
    else
      model.split_or_merge();
  }
  if (test.random().chance(1, 2)) model.put_after_a_sweep();
  model.end_lease();
  model.read_all();
}

}  // namespace kahuna::sim
