// Tests a protocol of your own in the simulator. A customer sends each payment as one byte, its
// number, and repeats it until the bank echoes it. The bank must book each payment once, although
// connections break. Both sides see only a Host, so they also run on a net::Loop.
#include <iostream>
#include <set>

#include "runtime/actor.h"
#include "runtime/sync.h"
#include "sim/world/world.h"

using namespace kahuna;
using namespace kahuna::literals;

namespace {

constexpr int kPayments = 20;
constexpr uint64_t kSeeds = 100;
const Address kBank{"bank", 7000};

// Carries one byte in each direction.
class Connection final : StreamHandler {
 public:
  explicit Connection(std::unique_ptr<Stream> stream) : stream_(std::move(stream)) {
    stream_->set_handler(this);
  }
  // The byte may be lost.
  void send(std::byte byte) { stream_->write({&byte, 1}); }
  Result<std::byte> receive(Suspend s) {
    return received_.receive(s, s.fibers().clock().now() + 1_s);
  }

 private:
  void on_data(ByteView bytes) override { (void)received_.try_send(bytes.front()); }
  void on_writable() override {}
  void on_closed(Error) override { received_.close(); }

  Channel<std::byte> received_{1};
  std::unique_ptr<Stream> stream_;
};
using Call = std::unique_ptr<Connection>;

class Teller final : public Actor<Call> {
 public:
  Teller(int& booked, bool deduplicates) : booked_(booked), deduplicates_(deduplicates) {}

  Result<> receive(Suspend s, Call call) override {
    if (const Result<std::byte> payment = call->receive(s)) {
      if (seen_.insert(*payment).second || !deduplicates_) ++booked_;
      call->send(*payment);
      (void)call->receive(s);  // until the customer hangs up: closing now could drop the echo
    }
    return {};
  }

 private:
  int& booked_;
  const bool deduplicates_;
  std::set<std::byte> seen_;
};

// False: the payment may be booked or not.
bool pay(Suspend s, Host& host, std::byte payment) {
  const Call call = await<Call>(s, [&](auto done) {
    host.network->connect(
        kBank, 1_s, [done = std::move(done)](Result<std::unique_ptr<Stream>> stream) mutable {
          done(stream ? std::make_unique<Connection>(std::move(*stream)) : nullptr);
        });
  });
  if (!call) return false;
  call->send(payment);
  return call->receive(s).has_value();
}

struct Outcome {
  int paid = 0, booked = 0;
  Hash128 hash;  // of all events
};

Outcome simulate(uint64_t seed, bool deduplicates) {
  Outcome outcome;
  sim::World world(seed, {.network = {.random_reset = 50'000}});  // in a million pieces sent

  Host& bank = world.start(world.add_node(kBank.host));
  Fibers bank_fibers(*bank.clock, *bank.scheduler);
  ActorSystem actors(bank_fibers, [&](const std::string&, const Error&) { world.stop(); });
  const auto teller = actors.spawn<Call>(
      "teller", {}, [&] { return std::make_unique<Teller>(outcome.booked, deduplicates); });
  const auto listener = bank.network->listen(kBank, [&](std::unique_ptr<Stream> stream) {
    (void)teller.tell(std::make_unique<Connection>(std::move(stream)));  // a full mailbox hangs up
  });
  CHECK(listener.has_value());

  Host& customer = world.start(world.add_node("customer", {.client = true}));
  Fibers customer_fibers(*customer.clock, *customer.scheduler);
  customer_fibers.spawn("pay", [&](Suspend s) {
    while (outcome.paid < kPayments)
      if (pay(s, customer, std::byte(outcome.paid))) ++outcome.paid;
  });

  world.run_until(world.now() + 600_s);
  outcome.hash = world.hash();
  return outcome;
}

}  // namespace

int main(int argc, char** argv) {
  const bool deduplicates = argc == 1;
  if (argc > 2 || (argc == 2 && std::string_view(argv[1]) != "--no-deduplication")) {
    std::cerr << "usage: protocol [--no-deduplication]\n";
    return 2;
  }
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const Outcome outcome = simulate(seed, deduplicates);
    CHECK(simulate(seed, deduplicates).hash == outcome.hash);  // a seed replays exactly
    if (outcome.paid != kPayments || outcome.booked != kPayments) {
      std::cout << "seed " << seed << " fails: paid " << outcome.paid << ", booked "
                << outcome.booked << '\n';
      return 1;
    }
  }
  std::cout << kSeeds << " seeds pass\n";
}
