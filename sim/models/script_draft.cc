#include "sim/models/script_draft.h"

#include <utility>

namespace kahuna::sim {
namespace {

// All writes of a script to one key make one revision.
void write_view(ScriptDraft::View& view, std::optional<std::string> value) {
  if (!std::exchange(view.writes_value, true) && view.revision) ++*view.revision;
  view.value = std::move(value);
}

void extend_view(ScriptDraft::View& view, Duration ttl) {
  view.ttl = ttl;
  view.writes_ttl = true;
}

}  // namespace

ScriptDraft::ScriptDraft(ModelTest& test, const KeyModel::Keys& stored, Naming naming, bool is_past)
    : test_(test), stored_(stored), naming_(naming), is_past_(is_past) {
  const bool forgets = test.is_ephemeral() || test.limits().forget_after < Duration::seconds(600);
  for (const auto& [name, key] : stored) {
    View& view = views_[name];
    if (key.alive) view.value = key.value;
    if (key.alive || !forgets) view.revision = key.revision;
    if (key.deadline) view.ttl = key.deadline->ttl;
  }
}

// Most keys lie in one bucket, and the first one is frequent, so that commands meet.
ScriptDraft::Views::value_type& ScriptDraft::draw_key() {
  if (test_.random().chance(2, 5)) return *views_.find(test_.name() + "/a");
  return *std::next(views_.begin(), static_cast<ptrdiff_t>(test_.random().below(views_.size())));
}

std::string ScriptDraft::text_of(std::string_view verb, const std::string& name) const {
  std::string key = "'" + name + "'";
  if (naming_ == Naming::kComputed) key = "(" + key + " + '')";
  if (naming_ == Naming::kParameter && views_.contains(name))
    key = fmt::format("@k{}", std::distance(views_.begin(), views_.find(name)));
  return fmt::format("{}{} {}", test_.is_ephemeral() ? "e" : "", verb, key);
}

ScriptDraft::Item ScriptDraft::item_of(const View& view) const {
  if (!view.value) return {"", -1, Duration()};
  return {view.value, view.revision, is_past_ ? std::nullopt : std::optional(view.ttl)};
}

ScriptDraft::Command ScriptDraft::set(const std::string& name, View& view) {
  RandomStream& random = test_.random();
  const std::string value = std::to_string(random.below(1000));
  std::string text = text_of("set", name) + " " + value;
  bool holds = true;
  const auto add_condition = [&](const std::string& condition, bool is_true) {
    text += " " + condition;
    holds = holds && is_true;
  };
  if (const bool exists = random.chance(1, 2); random.chance(1, 4))
    add_condition(exists ? "xx" : "nx", exists == view.value.has_value());
  if (const bool is_same = view.value && random.chance(2, 3); random.chance(1, 5))
    add_condition(fmt::format("cmp '{}'", is_same ? *view.value : "other"), is_same);
  if (view.value && view.revision && random.chance(1, 4)) {
    const int64_t offset = static_cast<int64_t>((random.below(4) + 1) % 3) - 1;
    add_condition(fmt::format("cmprev '{}'", *view.revision + offset), offset == 0);
  }
  const Duration ttl = random.chance(2, 5) ? test_.draw_long_ttl() : Duration();
  if (ttl > Duration()) text += fmt::format(" ex {}", ttl.millis());
  if (random.chance(1, 10)) text += " norev";
  if (!holds)
    return {text, Kind::kNotSet, {{.revision = view.value ? view.revision : std::nullopt}}};
  write_view(view, value);
  view.keeps_lease = false;
  extend_view(view, ttl);
  return {text, Kind::kSet, {{.revision = view.revision}}};
}

ScriptDraft::Command ScriptDraft::draw_write() {
  RandomStream& random = test_.random();
  auto& [name, view] = draw_key();
  const uint64_t dice = random.below(10);
  if (dice < 4) {
    const bool deletes = dice < 2;
    const Duration ttl = deletes || random.chance(1, 3) ? Duration() : test_.draw_long_ttl();
    const std::string text = deletes ? text_of(dice == 0 ? "del" : "delete", name)
                                     : fmt::format("{} {}", text_of("extend", name), ttl.millis());
    if (!view.value) return {text, Kind::kDoesNotExist, {Item()}};
    if (deletes) write_view(view, std::nullopt);
    view.keeps_lease &= !deletes;
    extend_view(view, ttl);
    return {text, deletes ? Kind::kDeleted : Kind::kExtended, {{.revision = view.revision}}};
  }
  if (dice >= 6) return set(name, view);
  const int64_t amount = static_cast<int64_t>(random.below(20)) - 5;
  const std::string text = fmt::format("{} '{}'", text_of("add", name), amount);
  const std::string before = view.value.value_or("0");
  if (before.empty() || before.starts_with('v')) return {text, Kind::kErrored};
  write_view(view, std::to_string(std::stoll(before) + amount));
  return {text, Kind::kSet, {{view.value, view.revision}}};
}

ScriptDraft::Command ScriptDraft::draw_read(bool may_scan) {
  const auto& [name, view] = draw_key();
  const uint64_t dice = test_.random().below(10);
  if (dice < 4) return list(may_scan && dice < 2);
  if (dice < 5 && !view.value) return {text_of("exists", name), Kind::kDoesNotExist, {Item()}};
  if (dice < 5) return {text_of("exists", name), Kind::kExists, {{.revision = view.revision}}};
  if (dice < 7 && !is_past_ && stored_.at(name).alive) return read_revision(name);
  return {text_of("get", name), view.value ? Kind::kGet : Kind::kDoesNotExist, {item_of(view)}};
}

// A read by revision ignores the script's own writes.
ScriptDraft::Command ScriptDraft::read_revision(const std::string& name) {
  const std::vector<KeyModel::Row>& rows = stored_.at(name).rows;
  const bool gets = test_.random().chance(3, 4);
  const std::string text = text_of(gets ? "get" : "exists", name) + " at ";
  auto row = rows.rbegin();
  if (test_.random().chance(1, 4))
    return {text + std::to_string(row->revision + 100),
            Kind::kDoesNotExist,
            {gets ? item_of({}) : Item()}};
  if (rows.size() > 1 && test_.limits().revisions > 1 && row[1].is_alive()) ++row;
  if (!gets)
    return {text + std::to_string(row->revision), Kind::kExists, {{.revision = row->revision}}};
  return {text + std::to_string(row->revision), Kind::kGet, {{row->value, row->revision}}};
}

ScriptDraft::Command ScriptDraft::list(bool by_prefix) {
  const bool only_keys = test_.random().chance(1, 3);
  const std::string prefix = test_.name() + "/";
  const std::string verb = fmt::format("{}{} by {}", by_prefix ? "scan" : "get",
                                       only_keys ? " keys" : "", by_prefix ? "prefix" : "bucket");
  Command command{text_of(verb, by_prefix || test_.random().chance(1, 2) ? prefix : test_.name())};
  for (const auto& [name, view] : views_)
    if (view.value &&
        (by_prefix ? name.starts_with(prefix) : History::bucket_of(name) == test_.name()))
      command.items.push_back(only_keys ? Item{name, view.revision} : item_of(view));
  if (test_.is_ephemeral()) command.items.emplace_back();  // the marker of KeyModel
  return command;
}

}  // namespace kahuna::sim
