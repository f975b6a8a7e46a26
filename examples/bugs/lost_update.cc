// Two processes read a counter and write it back, so one increment can get lost.
// With --mended the write depends on the value that was read.
#include <string>

#include "sim/testing/simulate.h"

using namespace kahuna;
using sim::app::Process;

int main(int argc, char** argv) {
  const bool is_mended = argc > 1 && std::string(argv[1]) == "--mended";
  const bool passes = sim::app::simulate([&](Process& test) -> Result<> {
    RETURN_IF_ERROR(test.put("counter", "0"));
    int increments = 0;
    const auto increment = [&](Process& self) -> Result<> {
      ASSIGN_OR_RETURN(const auto old, self.get("counter"));
      ASSIGN_OR_RETURN(const bool is_done, self.put("counter", std::to_string(std::stoi(*old) + 1),
                                                    {.if_value = is_mended ? old : std::nullopt}));
      increments += is_done;
      return {};
    };
    test.spawn("ada", increment);
    test.spawn("bob", increment);
    test.invariant([](Process& self, client::Transaction& snapshot) -> Result<> {
      ASSIGN_OR_RETURN(const auto counter,
                       await<Result<std::optional<client::Value>>>(self.suspend(), [&](auto done) {
                         snapshot.get("counter", std::move(done));
                       }));
      self.check(counter.has_value(), "the counter is gone");
      return {};
    });
    test.run();
    ASSIGN_OR_RETURN(const auto counter, test.get("counter"));
    test.check(std::stoi(*counter) >= increments, "an increment is lost");
    return {};
  });
  return passes ? 0 : 1;
}
