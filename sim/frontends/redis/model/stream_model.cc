#include "sim/frontends/redis/model/stream_model.h"

#include "sim/frontends/redis/model/arguments.h"
#include "sim/frontends/redis/model/group_model.h"
#include "sim/frontends/redis/model/stream_info.h"

namespace kahuna::sim::redis {
namespace {

// One command on a copy of a stream.
class StreamEdit {
 public:
  StreamEdit(Store& store, const std::string& key, Arguments words, Moment& moment)
      : store_(store),
        key_(key),
        words_(words),
        moment_(moment),
        before_(store.find(key)),
        stream_(before_ ? before_->stream : StreamState()) {}

  // None: the key has the type and the group that the command needs.
  std::optional<Value> error() const {
    const std::string& name = words_[0];
    if (before_ && before_->kind != Kind::kStream) return Value::error("WRONGTYPE");
    if (!before_ && (name == "XINFO" || name == "XSETID")) return Value::error("ERR no such key");
    if (!before_ && name == "XGROUP" && !words_.has("MKSTREAM"))
      return Value::error("ERR The XGROUP subcommand requires the key to exist");
    if ((has_consumer() || name == "XPENDING") && !stream_.groups.contains(words_[2]))
      return Value::error("NOGROUP");
    return std::nullopt;
  }

  // `id` is that of this key in XREAD or XREADGROUP.
  Value run(const std::string& id = "") {
    const std::string& name = words_[0];
    if (name == "XLEN") return Value::integer(std::ssize(stream_.entries));
    if (name.ends_with("RANGE")) return range();
    if (name == "XREAD") return read(id);
    if (name == "XINFO") return inspect_stream(stream_, words_, moment_.wall);
    if (name == "XPENDING") return list_pending(stream_.groups.at(words_[2]), words_, moment_);
    if (!before_ && words_.has("NOMKSTREAM")) return Value::nil();
    Value reply = write(id);
    if (!reply.is_error()) save();
    return reply;
  }

 private:
  bool has_consumer() const { return words_[0] == "XREADGROUP" || words_[0].ends_with("CLAIM"); }

  Value write(const std::string& id) {
    const std::string& name = words_[0];
    if (name == "XADD") return add();
    if (name == "XTRIM") return Value::integer(trim());
    if (name == "XDEL") return erase();
    if (name == "XDELEX" || name == "XACKDEL") return erase_by_references();
    if (name == "XSETID") return set_id();
    if (name == "XACK") return acknowledge(stream_, words_);
    if (name == "XGROUP") return change_group(stream_, words_, moment_.wall);
    ConsumerCall call(stream_, words_, moment_);
    Value reply = name == "XREADGROUP" ? call.read(id)
                  : name == "XCLAIM"   ? call.claim()
                                       : call.claim_next();
    has_found_nothing_ = !call.finish();
    return reply;
  }

  void save() {
    if (!before_ && stream_ == StreamState()) return;
    if (before_ && (has_found_nothing_ || stream_ == before_->stream)) {
      // Such a command may or may not abort a WATCH.
      store_.set_expiry(key_, before_->expiry);
      if (store_.watched.contains(key_) && store_.watched[key_].before)
        store_.watched[key_].before->stream = stream_;
    } else {
      store_.write(key_).kind = Kind::kStream;
    }
    store_.keys.at(key_).stream = std::move(stream_);
  }

  Value range() const {
    const bool is_reversed = words_[0] == "XREVRANGE";
    return stream_.range_reply(words_[is_reversed ? 3 : 2], words_[is_reversed ? 2 : 3],
                               words_.limit_after("COUNT"), is_reversed);
  }
  Value read(const std::string& id) const {
    if (id == "$") return Value::list({});
    if (id == "+") return stream_.range_reply("-", "+", 1, /*is_reversed=*/true);
    return stream_.range_reply("(" + id, "+", words_.limit_after("COUNT"));
  }

  Value add() {
    const size_t fields = words_.place_of("f");  // the first field of every entry
    const std::string& wanted = words_[fields - 1];
    const EntryId last = stream_.last_id;
    EntryId id = entry_id_of(wanted);
    if (wanted == "*") {
      const auto ms = int64_t(entry_id_of(moment_.reply->text).first);
      id.first =
          std::max<int64_t>(last.first, std::clamp(ms, moment_.wall.min_ms, moment_.wall.max_ms));
    }
    if (wanted.ends_with('*') && id.first == last.first) id.second = last.second + 1;
    if (id <= last) return Value::error("ERR The ID specified in XADD");
    stream_.entries[id].assign(words_.from(fields).begin(), words_.from(fields).end());
    stream_.last_id = id;
    ++stream_.added;
    trim();
    return id_reply(id);
  }

  int64_t trim() {
    auto& entries = stream_.entries;
    const size_t sign = words_.has("~") || words_.has("=") ? 1 : 0;
    const size_t place = std::min(words_.place_of("MAXLEN"), words_.place_of("MINID")) + 1 + sign;
    int64_t count = 0;
    if (words_.has("MAXLEN"))
      count = std::max<int64_t>(std::ssize(entries) - words_.number(place), 0);
    if (words_.has("MINID"))
      count = std::distance(entries.begin(), entries.lower_bound(entry_id_of(words_[place])));
    if (words_.has("~")) count = approximate(std::min(count, words_.limit_after("LIMIT")));
    int64_t removed = 0;
    for (auto entry = entries.begin(); entry != entries.end() && removed < count;) {
      const EntryId id = entry++->first;
      if (words_.has("MINID") && id >= entry_id_of(words_[place])) break;
      if (may_remove(id)) removed += int64_t(entries.erase(id));
    }
    return removed;
  }

  // Applies DELREF and ACKED.
  bool may_remove(EntryId id) {
    for (auto& [name, group] : stream_.groups) {
      if (words_.has("DELREF")) group.pending.erase(id);
      if (words_.has("ACKED") && (id > group.last_delivered || group.pending.contains(id)))
        return false;
    }
    return true;
  }

  Value erase_by_references() {
    Value results = Value::list({});
    for (const std::string& word : words_.from(words_.place_of("IDS") + 2))
      results.items.push_back(Value::integer(erase_entry(entry_id_of(word))));
    return results;
  }

  int64_t erase_entry(EntryId id) {
    const bool acknowledges = words_[0] == "XACKDEL";
    if (acknowledges &&
        (!stream_.groups.contains(words_[2]) || stream_.groups[words_[2]].pending.erase(id) == 0))
      return -1;
    if (!may_remove(id)) return 2;
    if (stream_.entries.erase(id) == 0) return acknowledges ? 1 : -1;
    stream_.max_deleted = std::max(stream_.max_deleted, id);
    return 1;
  }

  // "~" spares less than one block, which has 100 entries or 4 KiB.
  int64_t approximate(int64_t most) {
    constexpr int64_t kBlockEntries = 100, kBlockBytes = 4096;
    int64_t bytes = 1;
    for (const auto& [id, fields] : stream_.entries) bytes += std::ssize(full_text(fields[1]));
    const int64_t block =
        std::min(kBlockEntries, kBlockBytes * std::ssize(stream_.entries) / bytes);
    const int64_t least = std::max<int64_t>(most - block, 0);
    if (words_[0] == "XTRIM") return std::clamp(moment_.reply->number, least, most);
    int64_t count = least;
    for (int64_t step = 1; step <= most - least; step *= 2) count += moment_.guess() ? step : 0;
    return std::min(count, most);
  }

  Value erase() {
    int64_t count = 0;
    for (const std::string& id : words_.from(2)) {
      if (stream_.entries.erase(entry_id_of(id)) == 0) continue;
      stream_.max_deleted = std::max(stream_.max_deleted, entry_id_of(id));
      ++count;
    }
    return Value::integer(count);
  }

  Value set_id() {
    stream_.last_id = entry_id_of(words_[2]);
    if (stream_.last_id < stream_.max_deleted ||
        stream_.entries.upper_bound(stream_.last_id) != stream_.entries.end())
      return Value::error("ERR The ID specified in XSETID is smaller");
    stream_.added = words_.number_after("ENTRIESADDED", stream_.added);
    if (stream_.added < std::ssize(stream_.entries))
      return Value::error("ERR The entries_added specified in XSETID is smaller");
    if (words_.has("MAXDELETEDID"))
      stream_.max_deleted = entry_id_of(words_.text_after("MAXDELETEDID"));
    return Value::status("OK");
  }

  Store& store_;
  const std::string& key_;
  const Arguments words_;
  Moment& moment_;
  const Entry* const before_;
  StreamState stream_;
  bool has_found_nothing_ = false;  // at most the time of a consumer has changed
};

Value read_streams(Store& store, Arguments words, Moment& moment) {
  const std::span<const std::string> rest = words.from(words.place_of("STREAMS") + 1);
  const auto keys = rest.first(rest.size() / 2), ids = rest.last(keys.size());
  for (const std::string& key : keys)
    if (const auto error = StreamEdit(store, key, words, moment).error()) return *error;
  Value reply = Value::list({}, Value::Form::kPairs);
  for (size_t i = 0; i < keys.size(); ++i) {
    const Value entries = StreamEdit(store, keys[i], words, moment).run(ids[i]);
    const bool is_history = words[0] == "XREADGROUP" && ids[i] != ">";
    if (is_history || !entries.items.empty())
      reply.items.insert(reply.items.end(), {Value::bulk(keys[i]), entries});
  }
  return reply.items.empty() ? Value::nil() : reply;
}

}  // namespace

Value apply_to_stream(Store& store, const Command& command, Moment& moment) {
  const Arguments words(command);
  if (words[0].starts_with("XREAD")) return read_streams(store, words, moment);
  StreamEdit edit(store, words[words[0] == "XGROUP" || words[0] == "XINFO" ? 2 : 1], words, moment);
  const std::optional<Value> error = edit.error();
  return error ? *error : edit.run();
}

}  // namespace kahuna::sim::redis
