// The address that a server advertises, and the refusal of flags that would make it unreachable.
#include "kahuna/cli/server/advertise.h"

#include <gtest/gtest.h>

#include <map>

namespace kahuna::cli {
namespace {

// 10.0.0.1, which its own /etc/hosts calls 127.0.1.1, as Debian's installer writes it.
Machine machine(std::vector<std::string> addresses = {"10.0.0.1"}) {
  return {.resolve = [](const std::string& host) -> std::vector<std::string> {
            const std::map<std::string, std::vector<std::string>> names = {
                {"h1", {"127.0.1.1"}}, {"h2", {"10.0.0.2"}}, {"localhost", {"127.0.0.1"}}};
            if (const auto known = names.find(host); known != names.end()) return known->second;
            return host.find_first_not_of("0123456789.") == host.npos
                       ? std::vector<std::string>{host}
                       : std::vector<std::string>{};
          },
          .addresses = std::move(addresses)};
}

ServerOptions server_at(Address listen,
                        std::vector<std::pair<std::string, Address>> founders = {}) {
  ServerOptions options;
  options.listen = std::move(listen);
  options.founders = std::move(founders);
  if (options.founders.empty()) options.founders.emplace_back("n1", options.listen);
  return options;
}

std::string refusal(const Result<Advertised>& chosen) {
  return chosen ? "" : chosen.error().text;
}

TEST(Advertise, ExplicitFlagsTakePrecedence) {
  for (const Address& listen : {Address{"10.0.0.1", 1}, Address{"127.0.0.1", 1}}) {
    const auto chosen = choose_address(server_at(listen), machine());
    ASSERT_TRUE(chosen);
    EXPECT_FALSE(chosen->address || chosen->founder_entry_outdated);
    EXPECT_EQ(chosen->warning, "");
  }
  ServerOptions named = server_at({"0.0.0.0", 1});
  named.advertise = Address{"h1", 5};
  EXPECT_EQ(choose_address(named, machine())->address, (Address{"h1", 5}));
}

TEST(Advertise, AWildcardStandsForAnAddressOfTheMachine) {
  EXPECT_EQ(choose_address(server_at({"0.0.0.0", 1}), machine())->address,
            (Address{"10.0.0.1", 1}));
  EXPECT_EQ(choose_address(server_at({"::", 1}), machine({}))->address, (Address{"127.0.0.1", 1}));
  const auto several =
      choose_address(server_at({"0.0.0.0", 1}), machine({"10.0.0.1", "172.17.0.1"}));
  EXPECT_EQ(several->address, (Address{"10.0.0.1", 1}));
  EXPECT_NE(several->warning.find("--advertise"), std::string::npos) << several->warning;
  // With others the list says it.
  const auto listed =
      choose_address(server_at({"0.0.0.0", 1}, {{"n1", {"h1", 1}}, {"n2", {"h2", 1}}}), machine());
  ASSERT_TRUE(listed);
  EXPECT_FALSE(listed->address || listed->founder_entry_outdated);
}

TEST(Advertise, ANameThatMeansLoopbackHereIsRefusedWhenOthersAreElsewhere) {
  const auto refused =
      choose_address(server_at({"h1", 1}, {{"n1", {"h1", 1}}, {"n2", {"h2", 1}}}), machine());
  EXPECT_EQ(refusal(refused),
            "--listen h1:1 is 127.0.1.1 here (see /etc/hosts), and takes connections from this "
            "machine only, but other nodes are elsewhere: write --listen 0.0.0.0:1 --advertise "
            "h1:1");
  ServerOptions joins = server_at({"127.0.0.1", 1});
  joins.founders.clear();
  joins.joins = true;
  joins.join = {{"10.0.0.2", 1}};
  EXPECT_NE(refusal(choose_address(joins, machine())), "");
  // All on this machine, or nobody else yet.
  EXPECT_TRUE(
      choose_address(server_at({"h1", 1}, {{"n1", {"h1", 1}}, {"n2", {"h1", 2}}}), machine()));
  const auto alone = choose_address(server_at({"h1", 1}), machine());
  ASSERT_TRUE(alone);
  EXPECT_NE(alone->warning.find("from this machine only"), std::string::npos) << alone->warning;
}

TEST(Advertise, AnEntryOfAnEarlierAddressIsOutdated) {
  const auto outdated = [](Address listen, Address entry) {
    const auto chosen = choose_address(
        server_at(std::move(listen), {{"n1", std::move(entry)}, {"n2", {"10.0.0.2", 1}}}),
        machine());
    return chosen && chosen->founder_entry_outdated;
  };
  EXPECT_TRUE(outdated({"10.0.0.1", 1}, {"10.0.0.9", 1}));
  EXPECT_TRUE(outdated({"10.0.0.1", 2}, {"10.0.0.1", 1}));
  EXPECT_TRUE(outdated({"127.0.0.1", 2}, {"127.0.0.1", 1}));
  EXPECT_FALSE(outdated({"10.0.0.1", 1}, {"198.51.100.1", 1})) << "a router forwards it";
  EXPECT_FALSE(outdated({"127.0.0.1", 1}, {"10.0.0.1", 1})) << "a proxy forwards it";
  EXPECT_FALSE(outdated({"10.0.0.1", 1}, {"h1", 1})) << "a name follows its machine";
}

TEST(Advertise, RefusesAddressesThatNameNoMachine) {
  ServerOptions options = server_at({"10.0.0.1", 1});
  EXPECT_TRUE(check_addresses(options));
  options.advertise = Address{"0.0.0.0", 1};
  EXPECT_FALSE(check_addresses(options));
  options.advertise = Address{"h1", 0};
  EXPECT_FALSE(check_addresses(options));
  EXPECT_TRUE(check_addresses(server_at({"0.0.0.0", 1})));
  EXPECT_FALSE(check_addresses(
      server_at({"0.0.0.0", 1}, {{"n1", {"0.0.0.0", 1}}, {"n2", {"10.0.0.2", 1}}})));
  options = server_at({"0.0.0.0", 1});
  options.joins = true;
  EXPECT_FALSE(check_addresses(options));
  options.advertise = Address{"h1", 1};
  EXPECT_TRUE(check_addresses(options));
}

}  // namespace
}  // namespace kahuna::cli
