// The explicit locks of three transactions, against each other and against writers. Locks end with
// their leader, so under faults only values and conflicts count.
#include <array>
#include <bit>

#include "kahuna/client/keys.h"
#include "kahuna/client/transactions.h"
#include "runtime/probe.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

class TransactionLockModel {
 public:
  // A repeated request of an older transaction would take locks again, even after its end.
  explicit TransactionLockModel(ModelTest& test)
      : test_(test), client_(test.connect(test.is_healed() ? kRoundMax : Duration())) {
    test.call<std::optional<client::Value>>(
        "find the bucket's leader", [&](auto done) { client_->get(key(0), {}, std::move(done)); });
  }

  std::string key(uint64_t number) const { return fmt::format("{}/{}", test_.name(), number); }

  void run_random_steps() {
    RandomStream& random = test_.random();
    begin_round();
    random.chance(1, 2) ? change_mode() : lock_neighbours();
    for (int step = 0; step < 6 && test_.going(); ++step) {
      const size_t place = random.below(holders_.size());
      if (random.chance(1, 4))
        write(random.below(kKeys));
      else if (holders_[place].is_open)
        lock(place, draw_area());
    }
    for (Holder& holder : holders_) end(holder);
  }

  // The youngest transaction queues first, and is served last.
  void queue_by_age() {
    begin_round();
    Area area = draw_area();
    area.is_exclusive = true;
    lock(0, area);
    const Pending youngest = start_lock(holders_[2], area);
    expect_waiting(youngest);
    const Pending older = start_lock(holders_[1], area);
    expect_waiting(older);
    end(holders_[0]);
    await_reply(older);
    expect_waiting(youngest);
    end(holders_[1]);
    await_reply(youngest);
    end(holders_[2]);
  }

  // A waiter times out behind a holder that never ends.
  void outlast_a_holder() {
    // 15 seconds by the slowest clock, and a margin for a delayed copy of the request.
    constexpr Duration kLockLastsMax = Duration::seconds(21);
    begin_round(1);
    const Area area = area_of(0);
    lock(0, area);
    const auto try_lock = [&] {
      Holder waiter{"the waiter", {*client_, {.timeout = test_.tolerance() * 2}}};
      const Pending reply = start_lock(waiter, area);
      expect_calm(test_.wait_for([&] { return reply->has_value(); }, test_.tolerance() * 8),
                  "the wait for a lock ends at its timeout");
      waiter.txn.give_up();
      return reply->value_or("");
    };
    expect_calm(!try_lock(), "a request waits for the lock of an older transaction");
    if (!test_.is_healed() || test_.random().chance(3, 4)) return end(holders_[0]);
    test_.sleep(kLockLastsMax);
    const auto late = try_lock();
    test_.expect(late || !late.error().text.contains("holds the lock"),
                 "the locks of a transaction end after 15 seconds");
  }

 private:
  static constexpr uint64_t kKeys = 4;
  // A set of keys and of the gaps around them. Bit 2n + 1 is key n.
  using Slots = uint32_t;
  // Empty until the reply has come. The text is the value of a get.
  using Pending = std::shared_ptr<std::optional<Result<std::string>>>;
  struct Area {
    Slots slots = 0;
    uint64_t key = 0;  // one inside it
    bool is_exclusive = true, is_range = false;
    std::string from, to;
  };
  struct Holder {
    std::string name;
    client::Transaction txn;
    bool locks_on_read = false, is_open = true;
    bool is_stale = false;  // another has written a key that it has read
    Slots requested = 0, held = 0, exclusive = 0, read = 0;
    Slots doubtful = 0;  // it has lost a lock, and the manual leaves open whether these stay

    bool blocks(const Area& area) const {
      return is_open && ((area.is_exclusive ? held : exclusive) & area.slots) != 0;
    }
  };

  static Slots slot_of(uint64_t number) { return Slots{2} << (2 * number); }
  static Area area_of(uint64_t number) { return {slot_of(number), number}; }

  Area draw_area() {
    RandomStream& random = test_.random();
    Area area = area_of(random.below(kKeys));
    area.is_exclusive = random.chance(1, 2);
    area.is_range = random.chance(1, 2);
    if (!area.is_range) return area;
    const uint64_t end = random.between(area.key + 1, kKeys);
    if (random.chance(3, 4)) area.from = key(area.key);
    if (end < kKeys) area.to = key(end);
    area.slots = slot_of(end) - (area.from.empty() ? 1 : slot_of(area.key));
    return area;
  }

  // A transaction gets its age with its first lock.
  void begin_round(size_t count = 3) {
    holders_.clear();
    began_ = test_.fastest_clock();
    leaderless_ = test_.state().leaderless;
    for (size_t place = 0; place < count; ++place) {
      const bool locks = test_.random().chance(1, 2);
      holders_.push_back({fmt::format("{}-txn{}", test_.name(), ++serial_),
                          {*client_, {.locks = locks, .timeout = kRoundMax}},
                          locks});
      Holder& added = holders_.back();
      test_.call<void>(added.name + ": lock the key of its name", [&](auto done) {
        added.txn.lock(added.name, client::LockMode::kExclusive, std::move(done));
      });
      const uint64_t ms = client::millis_of(added.txn.age());
      const uint64_t before = place > 0 ? client::millis_of(holders_[place - 1].txn.age()) : 0;
      if (ms == before) test_.abandon();  // the cluster's clock stands still, so a draw decides
      expect_calm(ms > before, "a later transaction is younger");
      test_.sleep(Duration::millis(20));
    }
  }

  // --- requests that may wait ---

  template <class Start>
  Pending start(std::string call, Start send) {
    auto pending = std::make_shared<Pending::element_type>();
    test_.log(std::move(call));
    if (!test_.going()) return pending;
    send([pending]<class T>(const Result<T>& reply) {
      pending->emplace(reply ? Result<std::string>() : fail(reply.error()));
      if constexpr (std::is_same_v<T, std::optional<client::Value>>)
        if (reply && *reply) pending->emplace((*reply)->value);
      if constexpr (std::is_same_v<T, client::ScriptOutcome>)
        if (reply && !reply->ok()) pending->emplace(fail(ErrorCode::kTimeout, reply->reason));
    });
    return pending;
  }

  Pending start_lock(Holder& holder, const Area& area) {
    const auto mode = area.is_exclusive ? client::LockMode::kExclusive : client::LockMode::kShared;
    const std::string call =
        fmt::format("{}: lock {} {}", holder.name, area.is_exclusive ? "exclusive" : "shared",
                    area.is_range ? fmt::format("[{}, {})", area.from, area.to) : key(area.key));
    return start(call, [&](auto done) {
      if (!area.is_range) return holder.txn.lock(key(area.key), mode, done);
      holder.txn.lock_bucket(test_.name(), area.from, area.to, mode, done);
    });
  }

  Pending start_get(Holder& holder, uint64_t number) {
    return start(holder.name + (holder.locks_on_read ? ": lock and get " : ": get ") + key(number),
                 [&](auto done) { holder.txn.get(key(number), done); });
  }

  void expect_calm(bool holds, std::string_view expectation) {
    if (holds) return test_.expect(true, expectation);
    if (test_.state().leaderless == leaderless_ && test_.fastest_clock() - began_ < kRoundMax)
      test_.expect_when_calm(false, expectation);
    test_.abandon();
  }

  // Some pauses outlast an automatic lock.
  void expect_waiting(const Pending& pending) {
    test_.sleep(test_.tolerance() / 2 + Duration::millis(test_.random().chance(1, 4) ? 300 : 0));
    if (*pending && !**pending) test_.abandon();
    expect_calm(!*pending, "a request waits for the lock of an older transaction");
  }

  std::string await_reply(const Pending& pending) {
    expect_calm(test_.wait_for([&] { return pending->has_value(); },
                               Duration::seconds(1) + test_.tolerance() * 3),
                "a request waits only for conflicting locks of older transactions");
    if (test_.going() && **pending) return ***pending;
    test_.abandon();
    return "";
  }

  // Ends the transactions before `place` that are in the request's way.
  std::string clear_the_way(size_t place, const Area& area, const Pending& pending) {
    for (size_t older = 0; older < place; ++older) {
      Holder& holder = holders_[older];
      if (holder.blocks(area)) expect_waiting(pending);
      if (holder.blocks(area))
        end(holder, area);
      else if ((holder.doubtful & area.slots) != 0)
        give_up(holder);
    }
    return await_reply(pending);
  }

  // --- steps ---

  // The stronger mode counts, in either order.
  void change_mode() {
    Area area = draw_area();
    lock(1, area);
    area.is_exclusive = !area.is_exclusive;
    lock(1, area);
    area.is_exclusive = false;
    lock(2, area);
  }

  // An area and the key or range behind it, in either order.
  void lock_neighbours() {
    const Area first = draw_area();
    const uint64_t next = static_cast<uint64_t>(std::bit_width(first.slots)) / 2 % kKeys;
    const Area rest{
        .slots = slot_of(kKeys) - slot_of(next), .key = next, .is_range = true, .from = key(next)};
    std::array areas{first, test_.random().chance(1, 2) ? rest : area_of(next)};
    if (test_.random().chance(1, 2)) std::swap(areas[0], areas[1]);
    lock(0, areas[0]);
    lock(1, areas[1]);
  }

  void lock(size_t place, const Area& area) {
    Holder& holder = holders_[place];
    // A get does not lock a key again.
    const bool by_get = holder.locks_on_read && area.is_exclusive && !area.is_range &&
                        (holder.requested & area.slots) == 0;
    const std::string before = values_.at(area.key);
    const std::string shown =
        clear_the_way(place, area, by_get ? start_get(holder, area.key) : start_lock(holder, area));
    holder.requested |= area.slots;
    holder.held |= area.slots;
    if (area.is_exclusive) holder.exclusive |= area.slots;
    for (size_t younger = place + 1; younger < holders_.size(); ++younger) {
      Holder& loser = holders_[younger];
      if (!loser.blocks(area)) continue;
      if (test_.going()) SOMETIMES(sim_model_takes_a_younger_lock);
      loser.doubtful |= loser.held & ~(area.is_exclusive ? area.slots : 0);
      loser.held = loser.exclusive = 0;
    }
    if (by_get)
      expect_locked_value(holder, shown, before, values_.at(area.key));
    else if (!holder.locks_on_read && !holder.is_stale)
      test_.expect_equal(await_reply(start_get(holder, area.key)), values_.at(area.key),
                         "the value that a transaction reads after a lock");
    else
      return;
    holder.read |= slot_of(area.key);
  }

  // A commit over several partitions frees its locks before it has a version. So a get that has
  // waited may show the earlier value, and its transaction must fail then.
  void expect_locked_value(Holder& holder, const std::string& shown, const std::string& before,
                           const std::string& newest) {
    if (shown == newest) return;
    test_.expect_equal(shown, before, "the value that a transaction reads with its lock");
    test_.expect_when_calm(last_write_may_span_, "a get that has waited shows the holder's write");
    holder.is_stale = true;
  }

  // A writer is younger than all three, and a reader waits for none.
  void write(uint64_t number) {
    const std::string name = key(number), value = std::to_string(++serial_);
    client::Client& to = *client_;
    const Pending read = start("get " + name, [&](auto done) { to.get(name, {}, done); });
    test_.expect_equal(await_reply(read), values_.at(number), "the value of a locked key");
    constexpr std::array kWays{"put ", "txn: put ", "script: set "};
    const uint64_t way = test_.random().below(kWays.size());
    const Pending pending = start(kWays.at(way) + name, [&](auto done) {
      if (way == 0) return to.set(name, value, {}, done);
      const client::Plan plan{.then = {{client::Step::What::kPut, name, value}}};
      if (way == 1) return client::carry_out(test_.host(), to, plan, kRoundMax, done);
      client::run_script(test_.host(), to, {fmt::format("set '{}' {}", name, value)}, done);
    });
    const std::string before = values_.at(number);
    clear_the_way(holders_.size(), area_of(number), pending);
    if (values_.at(number) != before)
      expect_calm(
          await_reply(start("get " + name, [&](auto done) { to.get(name, {}, done); })) == value,
          "a write that has waited follows the holder's write");
    note_write(number, value);
  }

  void note_write(uint64_t number, const std::string& value) {
    values_.at(number) = value;
    for (Holder& holder : holders_) holder.is_stale |= (holder.read & slot_of(number)) != 0;
  }

  void give_up(Holder& holder) {
    if (!std::exchange(holder.is_open, false)) return;
    test_.log(holder.name + ": give up");
    holder.txn.give_up();
  }

  // A commit may write the key of `awaited`, a key in another bucket, both, or nothing.
  void end(Holder& holder) { end(holder, area_of(test_.random().below(kKeys))); }
  void end(Holder& holder, const Area& awaited) {
    RandomStream& random = test_.random();
    if (!holder.is_open || random.chance(1, 3)) return give_up(holder);
    holder.is_open = false;
    const std::string value = std::to_string(++serial_);
    // A commit whose request id is too old frees its locks, and its next copy takes them back.
    const bool may_repeat = test_.is_healed() && test_.limits().drops_operation_records;
    const bool writes =
        !may_repeat && (holder.exclusive & slot_of(awaited.key)) != 0 && random.chance(3, 4);
    const bool writes_far = holder.is_stale || random.chance(1, 3);
    if (writes) holder.txn.put(key(awaited.key), value);
    if (writes_far) holder.txn.put(holder.name, value);
    const auto committed = test_.call<std::optional<client::Committed>>(
        fmt::format("{}: commit {} {}", holder.name, writes ? key(awaited.key) : "",
                    writes_far ? holder.name : ""),
        [&](auto done) { holder.txn.commit(std::move(done)); });
    test_.expect(!holder.is_stale || !committed, "a commit checks the reads under a lost lock");
    // Its reads can outlast a short retention, or the locks in one part of a split bucket.
    const bool may_fail = may_repeat || test_.limits().retention < kRoundMax * 2 ||
                          (writes_far && test_.limits().repartitions);
    if (holder.held == holder.requested && !holder.is_stale && !may_fail)
      expect_calm(committed.has_value(), "a transaction that has kept its locks is committed");
    if (!committed || !writes) return;
    note_write(awaited.key, value);
    last_write_may_span_ = writes_far || test_.limits().repartitions;
  }

  static constexpr Duration kRoundMax = Duration::seconds(12);  // locks last 15 seconds

  ModelTest& test_;
  const std::unique_ptr<client::Client> client_;
  std::vector<Holder> holders_;  // the oldest first
  std::array<std::string, kKeys> values_;
  uint64_t serial_ = 0;
  bool last_write_may_span_ = false;  // several partitions
  Duration began_, leaderless_;       // at the beginning of the round
};

}  // namespace

void test_transaction_locks(ModelTest& test) {
  TransactionLockModel model(test);
  // A range over two partitions has two queues, so this comes before the split.
  if (test.random().chance(1, 3)) model.queue_by_age();
  model.run_random_steps();
  if (test.random().chance(1, 2)) test.split_or_merge(model.key(2));
  model.run_random_steps();
  if (test.random().chance(1, 3)) model.outlast_a_holder();
  if (test.going()) SOMETIMES(sim_model_transaction_locks_match);
}

}  // namespace kahuna::sim
