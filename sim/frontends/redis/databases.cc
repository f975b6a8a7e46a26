#include "sim/frontends/redis/databases.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

// A round scans the keys of its database, or the members of the collection "all".
struct ScanStyle {
  std::string_view add, entry, remove, scan, count, draw;
};
constexpr ScanStyle kKeyStyle{"MSET", " {0} v{0}", "DEL", "SCAN", "DBSIZE", "RANDOMKEY"};
constexpr ScanStyle kMemberStyles[] = {
    {"HSET all", " {} 7", "HDEL all", "HSCAN all", "HLEN all", "HRANDFIELD all 9"},
    {"SADD all", " {}", "SREM all", "SSCAN all", "SCARD all", "SPOP all 9"},
    {"ZADD all", " 7 {}", "ZREM all", "ZSCAN all", "ZCARD all", "ZRANDMEMBER all 9"}};

class DatabaseRound : public Round {
 public:
  using Round::Round;

  void run() {
    const bool has_keys = random().chance(1, 2);
    if (!has_keys) style_ = kMemberStyles[random().below(std::size(kMemberStyles))];
    // A listing has pages of 1,000 keys, and a collection of up to 128 members is scanned at once.
    const bool is_large = has_keys && random().chance(1, 4) &&
                          std::exchange(caller().transcript().affords_many_keys, false);
    size_ = is_large ? 1100 : has_keys ? random().between(8, 80) : random().between(110, 300);
    separator_ = is_large || random().chance(1, 2) ? '/' : '-';
    expect("FLUSHDB", "OK");
    for (uint64_t first = 0; first < size_; first += kBatch) {
      Names batch;
      for (uint64_t i = first; i < std::min(first + kBatch, size_); ++i) batch.insert(name(2 * i));
      add(batch);
    }
    scan();
    has_keys ? list_keys() : list_members();
    draw();
    expect(std::string(style_.count), std::to_string(names_.size()));
    expect(is_large || random().chance(1, 2) ? "FLUSHDB" : "MULTI;SET new 1;FLUSHDB;EXEC", "");
    expect("DBSIZE", "0");
  }

  void flush_beside_native_keys() {
    const std::string native = "redis-flush-native", own = "redis-flush-own";
    const auto set_natively = [&](const std::string& key, const char* value) {
      const auto start = [&](auto done) {
        caller().issuer.client().set(key, value, {}, std::move(done));
      };
      if (!has_ended() && !await<Result<client::WriteReply>>(suspend(), start)) end();
    };
    // Each protocol edits a key that the other has created.
    const bool keeps_marks = !caller().issuer.state().workload.may_lack(kCreatorMarkLevel);
    set_natively(native, keeps_marks ? "1" : "2");
    for (const char* write : {"MSET {}1 1", "SET {}2 1", "INCR {}3", "RPUSH {}4 a"})
      expect(fmt::format(fmt::runtime(write), own), "");
    if (keeps_marks) {
      constexpr const char* kEdits[] = {"INCR {}", "SET {} 2", "MULTI;INCR {};EXEC"};
      expect(fmt::format(fmt::runtime(kEdits[random().below(std::size(kEdits))]), native), "");
      set_natively(own + "1", "2");
    }
    forget_unknown_write();  // only a flush affects other keys
    expect(random().chance(1, 4) ? "MULTI;FLUSHDB;EXEC" : "FLUSHDB", "");
    expect(fmt::format("EXISTS {0}1 {0}2 {0}3 {0}4", own), "0");
    expect("GET " + native, "2");
  }

 private:
  using Names = std::set<std::string>;
  static constexpr uint64_t kBatch = 160;

  std::string name(uint64_t number) const { return fmt::format("k{}{:04}", separator_, number); }

  void add(const Names& names) {
    std::string text(style_.add);
    for (const std::string& each : names) text += fmt::format(fmt::runtime(style_.entry), each);
    call(text);
    names_.insert(names.begin(), names.end());
  }

  // DBS1. The writes also hit the name at which the cursor of a SCAN stands.
  void scan() {
    constexpr int kPagesMax = 200, kPagesWithWrites = 3;
    const bool has_type = style_.scan == "SCAN" && size_ < kBatch && random().chance(1, 2);
    const uint64_t count = size_ / random().between(2, 4);
    const size_t step = style_.entry.contains('7') ? 2 : 1;
    Names missing = names_, seen;
    std::string cursor = "0";
    for (int page = 0; page == 0 || cursor != "0"; ++page) {
      const Texts reply = call(fmt::format("{} {} COUNT {}{}", style_.scan, cursor, count,
                                           has_type ? " TYPE string" : ""));
      require(!reply.empty() && page < kPagesMax, "a scan that ends");
      if (has_ended()) return;
      cursor = reply[0];
      for (size_t i = 1; i < reply.size(); i += step) {
        require(names_.contains(reply[i]) && seen.insert(reply[i]).second, "no " + reply[i]);
        missing.erase(reply[i]);
      }
      if (page >= kPagesWithWrites || missing.empty()) continue;
      Names added, removed{*missing.begin()};
      for (uint64_t left = std::min<uint64_t>(size_ / 8, 12); left > 0; --left) {
        added.insert(name((2 * random().below(size_)) + 1));
        removed.insert(name(random().below(2 * size_)));
      }
      call(fmt::format("{} {}", style_.remove, fmt::join(removed, " ")));
      for (const std::string& each : removed) names_.erase(each), missing.erase(each);
      add(added);
    }
    if (!missing.empty()) require(false, "a page with " + *missing.begin());
  }

  void list_keys() {
    if (has_ended()) return;
    expect("KEYS *", fmt::format("{}", fmt::join(names_, " ")));
    const std::string first = *names_.begin(), last = *names_.rbegin();
    expect(fmt::format("MULTI;RPUSH list {1} none {0};SORT list BY * ALPHA GET *;DBSIZE;"
                       "SCAN 0 MATCH l* TYPE list;DEL list {0};DBSIZE;KEYS {0};EXEC",
                       first, last),
           fmt::format("3 nil v{} v{} {} 0 list 2 {}", first, last, names_.size() + 1,
                       names_.size() - 1));
    names_.erase(first);
    if (caller().issuer.state().workload.may_lack(kListingReadsLevel)) return;
    expect(fmt::format("EXPIRE {} 99999", last), "1");
    const Texts info = call(random().chance(1, 2) ? "INFO keyspace" : "MULTI;INFO keyspace;EXEC");
    const std::string line = fmt::format("db{}:keys={},expires=1,", database(), names_.size());
    require(!info.empty() && info[0].contains(line), line);
  }

  void list_members() {
    if (style_.scan != "ZSCAN all") return;
    const std::string low = name(random().below(size_)), high = name(size_ + random().below(size_));
    const auto first = names_.upper_bound(low), end = names_.upper_bound(high);
    expect(fmt::format("ZRANGEBYLEX all ({} [{}", low, high),
           fmt::format("{}", fmt::join(first, end, " ")));
  }

  void draw() {
    const Texts reply = call(std::string(style_.draw));
    const Names drawn(reply.begin(), reply.end());
    require(drawn.size() == (style_.draw.ends_with('9') ? 9 : 1) &&
                std::ranges::includes(names_, drawn),
            "distinct names that exist");
    if (!style_.draw.starts_with("SPOP")) return;
    for (const std::string& each : drawn) names_.erase(each);
    expect("SORT all ALPHA", fmt::format("{}", fmt::join(names_, " ")));
  }

  ScanStyle style_ = kKeyStyle;
  uint64_t size_ = 0;     // before the scan
  char separator_ = '/';  // with it, all keys share a bucket
  Names names_;           // the keys or members that exist
};

}  // namespace

void run_database_round(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random) {
  run_round<DatabaseRound>(s, caller, arrival, random);
}

bool awaits_first_flush(const Caller& caller) {
  const Workload& workload = caller.issuer.state().workload;
  const bool has_other_clients = workload.opens_all_ports || workload.door == Door::kRedis;
  return caller.transcript().flushes_first && !has_other_clients;
}

void run_first_flush(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random) {
  if (!caller.transcript().taken_databases.insert(0).second) return;
  DatabaseRound round({s, &caller, arrival, &random, 0});
  caller.issuer.state().flush_has_begun = true;
  round.flush_beside_native_keys();
  caller.issuer.state().flush_has_ended = !round.has_unknown_write();
  caller.transcript().flushes_first = round.has_unknown_write();
}

}  // namespace kahuna::sim::redis
