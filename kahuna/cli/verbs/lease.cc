
#include <random>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/leases.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class Lease final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("lease", "manage leases: keys that expire together unless the lease is renewed");
    syntax.argument("action", what_, "grant | renew | revoke | show | list");
    syntax.optional("argument", argument_,
                    "grant: for how long (30s, 10m); otherwise the lease, as grant printed it",
                    Takes::kText);
  }
  Result<> check() override {
    RETURN_IF_ERROR(
        one_of("the argument after 'lease'", what_, {"grant", "renew", "revoke", "show", "list"}));
    if (argument_.empty() != (what_ == "list"))
      return fail(
          ErrorCode::kInvalid,
          "usage: kahuna lease grant TIME | renew LEASE | revoke LEASE | show LEASE | list");
    if (what_ == "list") return {};
    if (what_ == "grant") {
      ASSIGN_OR_RETURN(ttl_, read_duration("the lease's time", argument_));
      if (ttl_ >= Duration::seconds(1)) return {};
      return fail(ErrorCode::kInvalid, "a lease is for 1s or more");
    }
    const auto id = client::lease_id(argument_);
    if (!id)
      return fail(ErrorCode::kInvalid,
                  "'" + argument_ +
                      "' is no lease: write what 'kahuna lease grant' printed, "
                      "up to 16 hexadecimal digits");
    id_ = *id;
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (what_ == "list" && connect.ephemeral)
      return failed({ErrorCode::kInvalid, "leases are never ephemeral"}, connect);
    if (what_ == "list") return list_leases(world, connect);
    if (what_ == "grant") return grant(world, connect);
    if (what_ == "renew") return renew(world, connect);
    if (what_ == "revoke") return revoke(world, connect);
    return show(world, connect);
  }

 private:
  static uint64_t draw_id() {
    std::random_device device;
    return (uint64_t{device()} << 32 | device()) >> 1 | 1;
  }
  static int gone(const ConnectOptions& connect) {
    if (connect.json)
      print_json(Object().truth("found", false));
    else
      console::print_error("kahuna: there is no such lease; it may have ended\n");
    return kNegative;
  }

  int grant(World& world, const ConnectOptions& connect) {
    id_ = draw_id();
    const auto granted = ask<void>(world, connect, client::grant_lease, id_, ttl_, std::nullopt);
    if (!granted) return failed(granted.error(), connect);
    if (connect.json)
      print_json(Object().text("lease", client::lease_name(id_)).number("ttl_ms", ttl_.millis()));
    else
      console::print("{}\n", client::lease_name(id_));
    return kSuccess;
  }

  int renew(World& world, const ConnectOptions& connect) {
    const auto left = ask<std::optional<Duration>>(world, connect, client::renew_lease, id_,
                                                   std::nullopt, std::nullopt);
    if (!left) return failed(left.error(), connect);
    if (!*left) return gone(connect);
    if (connect.json)
      print_json(Object().truth("found", true).number("ttl_ms", (*left)->millis()));
    else
      console::print("{}\n", short_duration(**left));
    return kSuccess;
  }

  int revoke(World& world, const ConnectOptions& connect) {
    const auto done = ask<bool>(world, connect, client::revoke_lease, id_, std::nullopt);
    if (!done) return failed(done.error(), connect);
    if (!*done) return gone(connect);
    if (connect.json) print_json(Object().truth("found", true));
    return kSuccess;
  }

  int show(World& world, const ConnectOptions& connect) {
    const auto found = ask<std::optional<client::LeaseInfo>>(world, connect, client::show_lease,
                                                             id_, std::nullopt);
    if (!found) return failed(found.error(), connect);
    if (!*found) return gone(connect);
    const client::LeaseInfo& info = **found;
    if (!connect.json) {
      console::print("{} left of {}\n", short_duration(info.left), short_duration(info.granted));
      for (const std::string& key : info.keys) console::print("{}\n", console::listed(key));
      if (info.more) console::print_error("kahuna: it has more keys\n");
      return kSuccess;
    }
    std::vector<std::string> keys;
    for (const std::string& key : info.keys)
      keys.push_back(Object().text_or_bytes("key", key).take());
    Object out;
    out.truth("found", true).number("ttl_ms", info.granted.millis());
    out.number("left_ms", info.left.millis()).list("keys", std::move(keys));
    print_json(out.truth("more", info.more));
    return kSuccess;
  }

  std::string what_, argument_;
  Duration ttl_;
  uint64_t id_ = 0;
};

}  // namespace

std::shared_ptr<Verb> lease_verb() {
  return std::make_shared<Lease>();
}

}  // namespace kahuna::cli
