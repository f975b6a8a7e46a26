// Runs the commands of ../behaviours.py with the C++ client.
#include <cstdlib>
#include <deque>
#include <iostream>
#include <map>
#include <ranges>

#include "kahuna/client/counters.h"
#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/locks.h"
#include "kahuna/client/scripts.h"
#include "kahuna/client/sequences.h"
#include "kahuna/client/transactions.h"
#include "kahuna/client/watch.h"
#include "net/loop.h"

namespace kahuna::client {
namespace {

using Words = std::vector<std::string>;
using Answer = Result<std::string>;

constexpr Duration kTimeout = Duration::seconds(60);

Words split(std::string_view text, char separator) {
  Words words;
  for (const auto word : std::views::split(text, separator))
    words.emplace_back(word.begin(), word.end());
  return words;
}

int64_t number(const std::string& text) {
  return std::strtoll(text.c_str(), nullptr, 10);
}

class Driver {
 public:
  Driver(Suspend s, Host& host, Client& client) : s_(s), host_(host), client_(client) {}

  Answer run(const Words& w) {
    using Command = Answer (Driver::*)(const Words&);
    static const std::map<std::string, Command> commands{
        {"put", &Driver::put_key},      {"create", &Driver::put_key},
        {"swap", &Driver::put_key},     {"expiring", &Driver::put_key},
        {"get", &Driver::get_key},      {"delete", &Driver::delete_key},
        {"add", &Driver::add_to_key},   {"list", &Driver::list_keys},
        {"history", &Driver::versions}, {"lease", &Driver::lease_key},
        {"revoke", &Driver::revoke},    {"lock", &Driver::take_lock},
        {"unlock", &Driver::release},   {"holder", &Driver::holder},
        {"fenced", &Driver::fenced},    {"transfer", &Driver::transfer},
        {"sum", &Driver::sum},          {"sequence", &Driver::sequence},
        {"next", &Driver::next},        {"script", &Driver::script},
        {"bill", &Driver::bill},        {"thrown", &Driver::thrown},
        {"watch", &Driver::watch},      {"event", &Driver::event}};
    return (this->*commands.at(w[0]))(w);
  }

 private:
  template <class T, class Function, class... Arguments>
  Result<T> ask(Function function, const Arguments&... arguments) {
    return await<Result<T>>(s_,
                            [&](auto done) { function(client_, arguments..., std::move(done)); });
  }

  Answer put_key(const Words& w) {
    PutOptions options{.conditions = {.if_absent = w[0] == "create"}};
    if (w[0] == "swap") options.conditions.if_revision = Revision(number(w[3]));
    if (w[0] == "expiring") options.ttl = Duration::millis(number(w[3]));
    ASSIGN_OR_RETURN(const auto reply, ask<WriteReply>(put, w[1], w[2], options));
    return reply.done ? std::to_string(reply.revision.value()) : "failed";
  }
  Answer get_key(const Words& w) {
    ASSIGN_OR_RETURN(const auto found, ask<std::optional<Found>>(read, w[1], ReadOptions()));
    return found ? found->value.value : "none";
  }
  Answer delete_key(const Words& w) {
    ASSIGN_OR_RETURN(const auto reply, ask<WriteReply>(remove_if, w[1], SetOptions()));
    return reply.done ? "deleted" : "none";
  }
  Answer add_to_key(const Words& w) {
    ASSIGN_OR_RETURN(const auto reply, ask<AddReply>(add, w[1], number(w[2]), std::nullopt));
    return std::to_string(reply.value);
  }
  Answer list_keys(const Words& w) {
    std::string all;
    ListOptions options;
    do {
      ASSIGN_OR_RETURN(const auto page, ask<Listing>(list, w[1], options));
      for (const Listed& item : page.items) all += item.key + " ";
      options = {.from = page.next, .at = page.at};
    } while (!options.from.empty());
    return all;
  }
  Answer versions(const Words& w) {
    ASSIGN_OR_RETURN(const auto kept,
                     ask<std::vector<Version>>(history, w[1], std::nullopt, 100U, std::nullopt));
    std::string all;
    for (const Version& version : kept) all += version.value.value + " ";
    return all;
  }

  Answer lease_key(const Words& w) {
    const uint64_t id = client_.draw() | 1;
    RETURN_IF_ERROR(ask<void>(grant_lease, id, Duration::millis(number(w[3])), std::nullopt));
    RETURN_IF_ERROR(ask<WriteReply>(put_under_lease, w[1], w[2], id, SetOptions()));
    return lease_name(id);
  }
  Answer revoke(const Words& w) {
    ASSIGN_OR_RETURN(const bool was_alive,
                     ask<bool>(revoke_lease, lease_id(w[1]).value_or(0), std::nullopt));
    return was_alive ? "revoked" : "none";
  }

  Answer take_lock(const Words& w) {
    auto lock = std::make_unique<Lock>(
        host_, client_, w[1],
        LockOptions{.ttl = Duration::millis(number(w[2])),
                    .wait = Duration::millis(number(w[3])),
                    .limit = w.size() > 4 ? static_cast<uint32_t>(number(w[4])) : 0},
        [](const std::string&) {});
    ASSIGN_OR_RETURN(const bool is_taken,
                     await<Result<bool>>(s_, [&](auto done) { lock->take(std::move(done)); }));
    if (!is_taken) return "busy";
    return std::to_string((locks_[w[1]] = std::move(lock))->token().value());
  }
  Answer release(const Words& w) {
    ASSIGN_OR_RETURN(const bool was_held, await<Result<bool>>(s_, [&](auto done) {
                       locks_.at(w[1])->release(std::move(done));
                     }));
    return was_held ? "ok" : "lost";
  }
  Answer holder(const Words& w) {
    ASSIGN_OR_RETURN(const auto info, ask<LockInfo>(show_lock, w[1]));
    return info.holders.empty() ? "none" : std::to_string(info.holders[0].token.value());
  }
  // This client requires a lock in a script.
  Answer fenced(const Words& w) {
    ASSIGN_OR_RETURN(
        const auto outcome,
        execute({.text = "require lock @l token @t set @k @v",
                 .parameters = {{"@k", w[1]}, {"@v", w[2]}, {"@l", w[3]}, {"@t", w[4]}}}));
    return outcome.ok() ? "ok" : "lost";
  }

  Answer transfer(const Words& w) {
    const auto body = [&](Suspend s, Transaction& t) -> Result<> {
      for (const auto& [key, sign] : {std::pair(w[1], -1), std::pair(w[2], 1)}) {
        ASSIGN_OR_RETURN(const auto found, t.get(s, key));
        t.put(key, std::to_string((found ? number(found->value) : 0) + sign * number(w[3])));
      }
      return {};
    };
    RETURN_IF_ERROR(client::run(s_, host_, client_, {.timeout = kTimeout}, body));
    return "ok";
  }
  Answer bill(const Words& w) {
    std::string numbers;
    const auto body = [&](Suspend s, Transaction& t) -> Result<> {
      ASSIGN_OR_RETURN(const int64_t first, t.next(s, w[1]));
      ASSIGN_OR_RETURN(const int64_t second, t.next(s, w[1]));
      RETURN_IF_ERROR(t.add(s, w[2], 1));
      ASSIGN_OR_RETURN(const int64_t sum, t.add(s, w[2], 1));
      if (w[3] == "decline") return fail(ErrorCode::kInvalid, "declined");
      numbers = std::to_string(first) + "," + std::to_string(second) + "," + std::to_string(sum);
      return {};
    };
    const auto billed = client::run(s_, host_, client_, {.timeout = kTimeout}, body);
    if (billed) return numbers;
    return billed.error().code == ErrorCode::kNotFound ? "none" : billed.error().text;
  }
  Answer thrown(const Words& w) {
    ASSIGN_OR_RETURN(const auto outcome, execute({.text = w[1]}));
    return outcome.thrown.value_or("nothing");
  }
  Answer sum(const Words& w) {
    int64_t total = 0;
    const auto body = [&](Suspend s, Transaction& t) -> Result<> {
      total = 0;
      for (const std::string& bucket : w | std::views::drop(1)) {
        ASSIGN_OR_RETURN(const auto items, t.scan(s, bucket));
        for (const Item& item : items) total += number(item.value.value);
      }
      return {};
    };
    RETURN_IF_ERROR(client::run(s_, host_, client_, {.timeout = kTimeout}, body));
    return std::to_string(total);
  }

  Answer sequence(const Words& w) {
    RETURN_IF_ERROR(ask<bool>(create_sequence, w[1], SequenceOptions{.gapless = true}));
    return "ok";
  }
  Answer next(const Words& w) {
    ASSIGN_OR_RETURN(const auto numbers, ask<std::optional<Numbers>>(next_numbers, w[1], 1U, ""));
    return numbers ? std::to_string(numbers->first) : "none";
  }
  Result<ScriptOutcome> execute(Script script) {
    script.timeout = kTimeout;
    return await<Result<ScriptOutcome>>(
        s_, [&](auto done) { run_script(host_, client_, script, std::move(done)); });
  }
  Answer script(const Words& w) {
    ASSIGN_OR_RETURN(const auto outcome, execute({.text = w[1]}));
    return outcome.ok() ? outcome.items.at(0).value.value_or("none") : "failed";
  }

  Answer watch(const Words& w) {
    events_.clear();
    is_watching_ = false;
    const auto on_events = [this](const std::vector<Event>& events, const std::string&) {
      is_watching_ = true;
      for (const Event& each : events)
        events_.push_back(each.key + "=" + (each.what == Event::What::kPut ? each.value : "none"));
    };
    watch_.emplace(client_, w[1], WatchOptions{.prefix = true}, on_events,
                   [this](const Error& error) { events_.push_back(error.text); });
    while (!is_watching_ && events_.empty())
      s_.sleep_until(host_.clock->now() + Duration::millis(5));
    return is_watching_ ? "ok" : events_.front();
  }
  Answer event(const Words&) {
    while (events_.empty()) s_.sleep_until(host_.clock->now() + Duration::millis(5));
    std::string first = std::move(events_.front());
    events_.pop_front();
    return first;
  }

  Suspend s_;
  Host& host_;
  Client& client_;
  std::map<std::string, std::unique_ptr<Lock>> locks_;
  std::deque<std::string> events_;
  bool is_watching_ = false;
  std::optional<Watch> watch_;
};

void serve(Suspend s, Host& host, Client& client) {
  Driver driver(s, host, client);
  for (;;) {
    // A thread reads, so that the loop renews locks meanwhile.
    const auto line = std::make_shared<std::string>();
    offload(s, *host.offload, [line] { std::getline(std::cin, *line); });
    if (line->empty()) return;
    const Answer answer = driver.run(split(*line, '\t'));
    const bool is_invalid = !answer && answer.error().code == ErrorCode::kInvalid;
    std::cout << (answer       ? *answer
                  : is_invalid ? "invalid"
                               : answer.error().text)
              << '\n'
              << std::flush;
  }
}

}  // namespace
}  // namespace kahuna::client

int main(int argc, char** argv) {
  using namespace kahuna;
  const auto loop = net::Loop::create({});
  if (argc != 2 || !loop) return 2;
  client::Options options{.timeout = client::kTimeout};
  for (const std::string& endpoint : client::split(argv[1], ','))
    if (const auto address = parse_address(endpoint)) options.endpoints.push_back(*address);
  Host& host = (*loop)->host();
  const auto cluster = client::Client::create(host, options);
  Fibers fibers(*host.clock, *host.scheduler);
  fibers.spawn("driver", [&](Suspend s) {
    client::serve(s, host, *cluster);
    (*loop)->stop();
  });
  (*loop)->run();
}
