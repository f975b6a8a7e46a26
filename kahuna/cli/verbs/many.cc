#include "kahuna/cli/verbs/many.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/client/many.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

template <class Options>
std::vector<std::string> keys_of(const Options& options) {
  std::vector<std::string> keys{options.key};
  keys.insert(keys.end(), options.more.begin(), options.more.end());
  return keys;
}

// Runs `start(client, done)` and prints each result. `show(value)` returns its text, its JSON and
// whether it counts as success. Returns the worst exit status.
template <class T, class Start, class Show>
int print_all(World& world, const ConnectOptions& connect, const std::vector<std::string>& keys,
              Start start, Show show) {
  const auto results = ask<std::vector<Result<T>>>(world, connect, [&](auto& client, auto done) {
    start(client,
          [done = std::move(done)](std::vector<Result<T>> all) mutable { done(std::move(all)); });
  });
  int status = kSuccess;
  JsonListing listing(connect, "items");
  for (size_t i = 0; i < keys.size(); ++i) {
    const Result<T>& result = (*results)[i];
    Object item;
    item.text_or_bytes("key", keys[i]);
    if (!result) {
      status = std::max(status, status_of(result.error().code));
      if (connect.json)
        console::write(listing.next(item.append(error_fields(result.error()))));
      else
        console::print_error("kahuna: {}: {}\n", console::shown(keys[i]),
                             one_message(result.error().text));
      continue;
    }
    const auto [text, json, good] = show(*result);
    if (!good) status = std::max<int>(status, kNegative);
    if (connect.json)
      console::write(listing.next(item.append(json)));
    else if (text)
      console::print("{}\t{}\n", console::listed(keys[i]), console::listed_value(*text));
  }
  listing.finish();
  return status;
}

struct Shown {
  std::optional<std::string> text;  // none: there is no line
  Object json;
  bool good = true;
};

Shown show_write(const client::WriteReply& reply) {
  return {reply.done ? fmt::format("revision {}", reply.revision.value()) : "not done",
          write_fields(reply), reply.done};
}

}  // namespace

int run_many(World& world, const ConnectOptions& connect, const PutOptions& options) {
  std::vector<std::pair<std::string, std::string>> items{{options.key, options.value}};
  std::vector<std::string> keys{options.key};
  for (size_t i = 0; i + 1 < options.more.size(); i += 2) {
    items.emplace_back(options.more[i], options.more[i + 1]);
    keys.push_back(options.more[i]);
  }
  client::PutOptions how{.keep_ttl = options.keep_ttl};
  how.conditions.if_absent = options.if_absent;
  how.conditions.if_exists = options.if_exists;
  how.conditions.if_value = options.if_value;
  if (options.if_revision) how.conditions.if_revision = Revision(*options.if_revision);
  if (!options.ttl.empty()) how.ttl = *read_duration("--ttl", options.ttl);
  return print_all<client::WriteReply>(
      world, connect, keys,
      [&](auto& client, auto done) { client::set_many(client, items, how, std::move(done)); },
      show_write);
}

int run_many(World& world, const ConnectOptions& connect, const GetOptions& options) {
  const std::vector<std::string> keys = keys_of(options);
  return print_all<std::optional<client::Value>>(
      world, connect, keys,
      [&](auto& client, auto done) { client::get_many(client, keys, std::move(done)); },
      [](const std::optional<client::Value>& value) {
        if (!value) return Shown{std::nullopt, Object().truth("found", false), false};
        return Shown{value->value, Object()
                                       .truth("found", true)
                                       .text_or_bytes("value", value->value)
                                       .number("revision", value->revision.value())
                                       .append(version_fields(value->version))};
      });
}

int run_many(World& world, const ConnectOptions& connect, const ExistsOptions& options) {
  const std::vector<std::string> keys = keys_of(options);
  return print_all<client::ExistsReply>(
      world, connect, keys,
      [&](auto& client, auto done) { client::exists_many(client, keys, std::move(done)); },
      [](const client::ExistsReply& reply) {
        return Shown{reply.exists ? "yes" : "no", Object().truth("exists", reply.exists),
                     reply.exists};
      });
}

int run_many(World& world, const ConnectOptions& connect, const DeleteOptions& options) {
  if (options.prefix) {
    const auto removed = ask<uint64_t>(world, connect, [&](auto& client, auto done) {
      client::remove_all(client, options.key, std::move(done));
    });
    if (!removed) return failed(removed.error(), connect);
    if (connect.json)
      print_json(Object().number("deleted", *removed));
    else
      console::print("{}\n", *removed);
    return *removed > 0 ? kSuccess : kNegative;
  }
  const std::vector<std::string> keys = keys_of(options);
  return print_all<client::WriteReply>(
      world, connect, keys,
      [&](auto& client, auto done) { client::remove_many(client, keys, std::move(done)); },
      show_write);
}

}  // namespace kahuna::cli
