// `put`, `get`, `delete` and `exists`, of one key or of several.
#include <fmt/format.h>

#include <algorithm>

#include "kahuna/cli/calls/announcement.h"
#include "kahuna/cli/calls/json_listing.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/limits.h"
#include "kahuna/client/many.h"
#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::cli {
namespace {

Result<std::optional<Revision>> read_if_revision(std::optional<int64_t> given) {
  if (!given) return std::nullopt;
  if (*given >= -1) return Revision(*given);
  return fail(ErrorCode::kInvalid,
              "--if-revision is 0 or more, or -1 for a key that was never written");
}

std::vector<std::string> keys_of(const std::string& first, std::vector<std::string> more) {
  more.insert(more.begin(), first);
  return more;
}

void print_write(const client::WriteReply& reply, bool json) {
  if (json) {
    Object out;
    out.truth("done", reply.done).number("revision", reply.revision.value());
    out.number("stamp", reply.stamp.value()).truth("replayed", reply.replayed);
    print_json(out.append(version_fields(reply.version)));
  } else if (reply.done) {
    console::print("revision {}\n", reply.revision.value());
  }
}

// Prints the outcome of a conditional write, and returns the exit status. `done`: "written".
int report_write(const client::WriteReply& reply, const client::SetOptions& conditions, bool json,
                 std::string_view done) {
  print_write(reply, json);
  if (reply.done) return kSuccess;
  const bool is_gone =
      conditions.if_revision == reply.revision && !conditions.if_value && !conditions.if_absent;
  if (!json && is_gone)
    console::print_error(
        "kahuna: not {}: the key has expired or is missing; 'put --nx' creates it\n", done);
  else if (!json)
    console::print_error("kahuna: not {}: a condition did not hold; the key is at revision {}\n",
                         done, reply.revision.value());
  return kNegative;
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

class PutVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("put", "write a key");
    syntax.argument("key", key_, "the key");
    syntax.argument("value", value_, "the value; '-' reads it from stdin");
    syntax.rest("more", more_, "further keys and values, in turn");
    syntax.option("--nx", how_.conditions.if_absent, "only when the key has no value");
    syntax.option("--xx", how_.conditions.if_exists, "only when the key has a value");
    syntax.option("--if-value", how_.conditions.if_value, "only when the value is this",
                  Takes::kBytes);
    syntax.option("--if-revision", if_revision_,
                  "only when the key's revision is this (-1: never written)");
    syntax.option("--ttl", ttl_, "the key's time to live: 500ms, 30s, 10m, 2h, 7d");
    syntax.option("--lease", lease_, "the key expires with this lease ('kahuna lease grant')");
    syntax.option("--keep-ttl", how_.keep_ttl, "keep the key's time to live and its lease");
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(how_.conditions.if_revision, read_if_revision(if_revision_));
    if (!ttl_.empty()) RETURN_IF_ERROR(check_ttl());
    if (how_.conditions.if_absent && how_.conditions.if_exists)
      return fail(ErrorCode::kInvalid, "--nx and --xx exclude each other");
    if (more_.size() % 2 != 0)
      return fail(ErrorCode::kInvalid,
                  shell_word(more_.back()) + " has no value: write a value after each key");
    for (size_t value = 1; value < more_.size(); value += 2)
      if (more_[value] == "-")
        return fail(ErrorCode::kInvalid, "only the first value can be -, for standard input");
    if (!more_.empty() && !lease_.empty())
      return fail(ErrorCode::kInvalid, "--lease goes with one key at a time");
    if (!lease_.empty() && (!ttl_.empty() || how_.keep_ttl))
      return fail(ErrorCode::kInvalid, "--lease sets when the key expires: leave out --ttl");
    if (!lease_.empty() && !client::lease_id(lease_))
      return fail(ErrorCode::kInvalid, "--lease: write what 'kahuna lease grant' printed");
    if (value_ == "-") {
      ASSIGN_OR_RETURN(value_, read_value());
    }
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (!more_.empty()) return run_many(world, connect);
    const auto reply = ask<client::WriteReply>(world, connect, [&](auto& client, auto done) {
      if (const auto lease = client::lease_id(lease_))
        client::put_under_lease(client, key_, value_, *lease, how_.conditions, done);
      else
        client::put(client, key_, value_, how_, done);
    });
    if (!reply) return failed(reply.error(), connect);
    return report_write(*reply, how_.conditions, connect.json, "written");
  }

 private:
  Result<> check_ttl() {
    ASSIGN_OR_RETURN(how_.ttl, read_duration("--ttl", ttl_));
    if (how_.ttl < Duration::millis(1))
      return fail(ErrorCode::kInvalid,
                  "--ttl must be 1ms or more; leave it out for a key that stays");
    if (how_.keep_ttl) return fail(ErrorCode::kInvalid, "--ttl and --keep-ttl exclude each other");
    return {};
  }

  // `kahuna put KEY -`. Reads no more than a value may have.
  static Result<std::string> read_value() {
    Result<std::string> value = console::read_standard_input(client::kValueBytesMax);
    if (!value && value.error().code == ErrorCode::kTooLarge)
      return fail(client::value_too_large());
    return value;
  }

  int run_many(World& world, const ConnectOptions& connect) const {
    std::vector<std::pair<std::string, std::string>> items{{key_, value_}};
    std::vector<std::string> keys{key_};
    for (size_t i = 0; i + 1 < more_.size(); i += 2) {
      items.emplace_back(more_[i], more_[i + 1]);
      keys.push_back(more_[i]);
    }
    return print_all<client::WriteReply>(
        world, connect, keys,
        [&](auto& client, auto done) { client::set_many(client, items, how_, std::move(done)); },
        show_write);
  }

  std::string key_, value_, ttl_, lease_;
  std::vector<std::string> more_;
  std::optional<int64_t> if_revision_;
  client::PutOptions how_;
};

class GetVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("get", "print the value of a key");
    syntax.argument("key", key_, "the key");
    syntax.rest("more", more_, "further keys; each is printed before its value then");
    syntax.option("--raw", raw_, "print the exact bytes, without a line end after them");
    syntax.option("--as-of", as_of_, kAsOfHelp);
    syntax.option("--revision", revision_, "the value that had this revision");
  }
  Result<> check() override {
    if (!more_.empty() && (raw_ || revision_ || !as_of_.empty()))
      return fail(ErrorCode::kInvalid, "--raw, --revision and --as-of go with one key at a time");
    if (!as_of_.empty()) RETURN_IF_ERROR(read_moment("--as-of", as_of_));
    if (revision_ && (*revision_ < 0 || !as_of_.empty()))
      return fail(ErrorCode::kInvalid, "--revision is 0 or more, and does not go with --as-of");
    return {};
  }
  Result<> check_common(ConnectOptions& connect) override {
    if (raw_ && connect.json)
      return fail(ErrorCode::kInvalid, "--raw and --json exclude each other");
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (!more_.empty()) return run_many(world, connect);
    const auto client = make_client(world, connect);
    const auto at = resolve(world, *client, as_of_);
    if (!at) return failed(at.error(), connect);
    client::ReadOptions how{.at = *at};
    if (revision_) how.revision = Revision(*revision_);
    const auto reply = ask<std::optional<client::Found>>(world, *client, client::read, key_, how);
    if (!reply) return failed(reply.error(), connect);
    if (!*reply) {
      if (connect.json) print_json(Object().truth("found", false));
      return kNegative;
    }
    if (connect.json) {
      print_json(fields_of(**reply));
    } else {
      console::write((*reply)->value.value);
      if (!raw_) console::write("\n");
    }
    return kSuccess;
  }

 private:
  int run_many(World& world, const ConnectOptions& connect) const {
    const std::vector<std::string> keys = keys_of(key_, more_);
    return print_all<std::optional<client::Found>>(
        world, connect, keys,
        [&](auto& client, auto done) { client::read_many(client, keys, std::move(done)); },
        [](const std::optional<client::Found>& found) {
          if (!found) return Shown{std::nullopt, Object().truth("found", false), false};
          return Shown{found->value.value, fields_of(*found)};
        });
  }

  static Object fields_of(const client::Found& found) {
    const client::Value& value = found.value;
    Object out;
    out.truth("found", true).text_or_bytes("value", value.value);
    out.number("revision", value.revision.value()).number("stamp", value.stamp.value());
    out.append(version_fields(value.version));
    out.append(expiry_fields(found.ttl.value_or(Duration()), found.lease));
    return out;
  }

  std::string key_, as_of_;
  std::vector<std::string> more_;
  std::optional<int64_t> revision_;
  bool raw_ = false;
};

class DeleteVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("delete", "delete a key");
    syntax.argument("key", key_, "the key");
    syntax.rest("more", more_, "further keys");
    syntax.option("--prefix", prefix_, "delete all keys with this prefix");
    syntax.option("--all", deletes_all_, "confirms --prefix '', which deletes every key");
    syntax.option("--if-value", conditions_.if_value, "only when the value is this", Takes::kBytes);
    syntax.option("--if-revision", if_revision_, "only when the key's revision is this");
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(conditions_.if_revision, read_if_revision(if_revision_));
    if ((prefix_ || !more_.empty()) && (conditions_.if_value || if_revision_))
      return fail(ErrorCode::kInvalid, "conditions go with one key at a time");
    if (prefix_ && !more_.empty())
      return fail(ErrorCode::kInvalid, "--prefix takes one prefix at a time");
    if (deletes_all_ != (prefix_ && key_.empty()))
      return fail(
          ErrorCode::kInvalid,
          deletes_all_
              ? "--all goes with --prefix '' only"
              : "the prefix is empty (is a variable unset?); add --all to delete every key");
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (prefix_ || !more_.empty()) return run_many(world, connect);
    const auto reply =
        ask<client::WriteReply>(world, connect, client::remove_if, key_, conditions_);
    if (!reply) return failed(reply.error(), connect);
    if (!conditions_.if_value && !if_revision_) {
      print_write(*reply, connect.json);
      return reply->done ? kSuccess : kNegative;
    }
    return report_write(*reply, conditions_, connect.json, "deleted");
  }

 private:
  int run_many(World& world, const ConnectOptions& connect) const {
    if (prefix_) {
      const auto removed = ask<uint64_t>(world, connect, [this](client::Client& its, auto done) {
        its.ask(audit_announcement("delete --prefix " + key_), [](const auto&) {});
        client::remove_all(its, key_, std::move(done));
      });
      if (!removed) return failed(removed.error(), connect);
      if (connect.json)
        print_json(Object().number("deleted", *removed));
      else
        console::print("{}\n", *removed);
      return *removed > 0 ? kSuccess : kNegative;
    }
    const std::vector<std::string> keys = keys_of(key_, more_);
    return print_all<client::WriteReply>(
        world, connect, keys,
        [&](auto& client, auto done) { client::remove_many(client, keys, std::move(done)); },
        show_write);
  }

  std::string key_;
  std::vector<std::string> more_;
  std::optional<int64_t> if_revision_;
  client::SetOptions conditions_;
  bool prefix_ = false, deletes_all_ = false;
};

class ExistsVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("exists", "print whether a key has a value");
    syntax.argument("key", key_, "the key");
    syntax.rest("more", more_, "further keys");
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (!more_.empty()) return run_many(world, connect);
    const auto reply =
        ask<client::ExistsReply>(world, connect, &client::Client::exists, key_, std::nullopt);
    if (!reply) return failed(reply.error(), connect);
    if (connect.json) {
      print_json(
          Object().truth("exists", reply->exists).number("revision", reply->revision.value()));
    } else {
      console::print("{}\n", reply->exists ? "yes" : "no");
    }
    return reply->exists ? kSuccess : kNegative;
  }

 private:
  int run_many(World& world, const ConnectOptions& connect) const {
    const std::vector<std::string> keys = keys_of(key_, more_);
    return print_all<client::ExistsReply>(
        world, connect, keys,
        [&](auto& client, auto done) { client::exists_many(client, keys, std::move(done)); },
        [](const client::ExistsReply& reply) {
          return Shown{reply.exists ? "yes" : "no", Object().truth("exists", reply.exists),
                       reply.exists};
        });
  }

  std::string key_;
  std::vector<std::string> more_;
};

}  // namespace

std::shared_ptr<Verb> put_verb() {
  return std::make_shared<PutVerb>();
}
std::shared_ptr<Verb> get_verb() {
  return std::make_shared<GetVerb>();
}
std::shared_ptr<Verb> delete_verb() {
  return std::make_shared<DeleteVerb>();
}
std::shared_ptr<Verb> exists_verb() {
  return std::make_shared<ExistsVerb>();
}

}  // namespace kahuna::cli
