#include "sim/frontends/redis/values.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "kahuna/client/keys.h"
#include "runtime/probe.h"
#include "sim/frontends/redis/round.h"

namespace kahuna::sim::redis {
namespace {

class ValueRound : public Round {
 public:
  using Round::Round;

  void run() {
    expect("FLUSHDB", "OK");
    if (random().chance(1, 2) && std::exchange(caller().transcript().affords_bitmap, false))
      return set_bits();
    // A step of the clocks ends any deadline.
    if (caller().transcript().has_steady_clocks && random().chance(4, 5)) return expire_fields();
    count_elements();
  }

 private:
  static constexpr int64_t kLongMs = 9'000'000;

  void expire_fields() {
    const uint64_t size = random().chance(1, 2) ? 6 : 40;
    std::string fill = "HSET h";
    for (uint64_t i = 0; i < size; ++i) {
      fill += fmt::format(" f{} {}", i, size > 6 ? long_word("v", 90) : "v");
      has_deadline_[fmt::format("f{}", i)] = false;
    }
    expect(fill, std::to_string(size));
    const bool key_expires = random().chance(1, 2);
    if (key_expires) expect(fmt::format("PEXPIRE h {}", 2 * kLongMs), "1");
    for (int i = 0; i < 6; ++i) change_field(fmt::format("f{}", random().below(6)));
    if (random().chance(1, 2)) expect("MULTI;COPY h g;RENAME g h;EXEC", "");
    for (int i = 0; i < 6; ++i) {
      const std::string field = fmt::format("f{}", i);
      expect_ttl("HPTTL h FIELDS 1 " + field, has_deadline_[field] ? kLongMs : -1);
    }
    check_other_units();
    expect(fmt::format("HPEXPIRE h {} FIELDS 2 f0 f1", random().between(1, 300)), "1 1");
    has_deadline_.erase("f0");
    has_deadline_.erase("f1");
    await_number("HLEN h", size - 2, size);
    expect("MULTI;HSETNX h f0 new;HPTTL h FIELDS 2 f0 f1;HLEN h;EXEC",
           fmt::format("1 -1 -2 {}", size - 1));
    expect_ttl("PTTL h", key_expires ? 2 * kLongMs : -1);
    std::string all = fmt::format("FIELDS {} f0", size - 1);
    for (const auto& each : has_deadline_) all += " " + each.first;
    if (random().chance(1, 2)) persist_key(all, key_expires);
    expect("HPEXPIRE h 300 " + all, "");
    await_number("EXISTS h", 0, 1);
    await_number("DBSIZE", 0, 1);
    if (!has_ended()) SOMETIMES(sim_redis_hash_ends_with_its_last_field);
  }

  // The partition stores the end of the last field as the key's time to live, and must not show it.
  void persist_key(const std::string& all_fields, bool key_expires) {
    expect(fmt::format("HPEXPIRE h {} {}", kLongMs, all_fields), "");
    expect_ttl("PTTL h", key_expires ? 2 * kLongMs : -1);
    expect("PERSIST h", key_expires ? "1" : "0");
    expect_ttl("PTTL h", -1);
  }

  void change_field(const std::string& field) {
    bool& has_deadline = has_deadline_[field];
    const std::string fields = " FIELDS 1 " + field, time = std::to_string(kLongMs);
    switch (random().below(6)) {
      case 0: expect("HPERSIST h" + fields, has_deadline ? "1" : "-1"), has_deadline = false; break;
      case 1: expect("HSET h " + field + " 1", "0"), has_deadline = false; break;
      case 2: expect("HSETEX h KEEPTTL" + fields + " 2", "1"); break;
      case 3: expect("HSETEX h FXX PX " + time + fields + " 3", "1"), has_deadline = true; break;
      case 4: expect("HGETEX h PX " + time + fields, ""), has_deadline = true; break;
      default:
        expect("HPEXPIRE h " + time + " NX" + fields, has_deadline ? "0" : "1");
        has_deadline = true;
    }
  }

  void check_other_units() {
    expect("HEXPIREAT h 4000000000 FIELDS 1 f0", "1");
    expect("HPEXPIRETIME h FIELDS 1 f0", "4000000000000");
    expect("HPEXPIREAT h 3900000000000 FIELDS 1 f0", "1");
    expect("HEXPIRETIME h FIELDS 1 f0", "3900000000");
    expect(fmt::format("HEXPIRE h {} FIELDS 1 f0", kLongMs / 1000), "1");
    const int64_t left_ms = 1000 * number_of("HTTL h FIELDS 1 f0");
    require(std::abs(left_ms - kLongMs) < 2 * kWallErrorMs, "the time of HEXPIRE");
  }

  int64_t number_of(const std::string& text) {
    const Texts reply = call(text);
    return reply.empty() ? 0 : std::stoll(reply[0]);
  }

  void expect_ttl(const std::string& text, int64_t ms) {
    const int64_t found = number_of(text);
    require(ms < 0 ? found == ms : std::abs(found - ms) < 2 * kWallErrorMs, std::to_string(ms));
  }

  // The nodes' clocks may differ by seconds, so a late expiry is no violation. An expiry that one
  // node has shown must hold on all.
  void await_number(const std::string& text, uint64_t wanted, uint64_t most) {
    constexpr int kPollsMax = 24;
    for (int i = 0; i < kPollsMax && !has_ended(); ++i) {
      sleep(Duration::millis(10) * (i + 1));
      const auto found = static_cast<uint64_t>(number_of(text));
      require(found >= wanted && found <= most, fmt::format("{} to {}", wanted, most));
      if (found == wanted) return expect(text, std::to_string(wanted));
    }
    end();
  }

  // Up to 200 elements rarely share a register.
  void count_elements() {
    const auto add = [](const char* key, int64_t first, int64_t end) {
      std::string text = fmt::format("PFADD {}", key);
      for (int64_t i = first; i < end; ++i) text += fmt::format(" e{}", i);
      return text;
    };
    const auto size = static_cast<int64_t>(random().between(2, 100));
    expect(add("a", 0, size), "1");
    expect(add("b", size / 2, 2 * size), "1");
    expect(add("a", 0, size / 2), "0");
    const int64_t count = number_of("PFCOUNT a b");
    require(std::abs(count - (2 * size)) <= 4, fmt::format("about {}", 2 * size));
    expect("PFMERGE a b", "OK");
    expect("PFCOUNT a", std::to_string(count));
  }

  void set_bits() {
    constexpr uint64_t kBits = 560'000;  // above 64 KiB
    std::set<uint64_t> bits{kBits};
    expect(fmt::format("SETBIT bits {} 1", kBits), "0");
    for (int i = 0; i < 6; ++i) {
      const uint64_t bit = random().below(kBits);
      expect(fmt::format("SETBIT bits {} 1", bit), bits.insert(bit).second ? "0" : "1");
    }
    expect("MULTI;BITCOUNT bits;BITPOS bits 1;STRLEN bits;EXEC",
           fmt::format("{} {} {}", bits.size(), *bits.begin(), (kBits / 8) + 1));
    if (has_ended()) return;
    const auto read = [&](std::optional<Revision> revision) {
      return await<Result<std::optional<client::Found>>>(suspend(), [&](auto done) {
        client::read(caller().issuer.client(), fmt::format("__kahuna:~db{}:bits", database()),
                     {.revision = revision}, std::move(done));
      });
    };
    const auto found = read({});
    std::string bytes((kBits / 8) + 1, '\0');
    for (const uint64_t bit : bits)
      bytes[bit / 8] = static_cast<char>(bytes[bit / 8] | (0x80 >> (bit % 8)));
    if (found) require(*found && (*found)->value.value == bytes, "the same bytes in a native read");
    expect("SETRANGE bits 0 changed", std::to_string(bytes.size()));
    if (found && *found && !has_ended())
      if (const auto earlier = read((*found)->value.revision); earlier && *earlier)
        require((*earlier)->value.value == bytes, "the earlier bytes at the earlier revision");
    expect("DEL bits", "1");
  }

  std::map<std::string, bool> has_deadline_;  // by field
};

}  // namespace

void run_value_round(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random) {
  run_round<ValueRound>(s, caller, arrival, random);
}

}  // namespace kahuna::sim::redis
