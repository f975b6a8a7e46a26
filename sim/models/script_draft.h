// The commands of one random script, and the result that docs/reference/script-language.md gives each of them. A
// draft makes no call.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/client/scripts.h"
#include "sim/models/key_model.h"

namespace kahuna::sim {

class ScriptDraft {
 public:
  using Kind = client::ScriptOutcome::Kind;
  enum class Naming : uint8_t { kLiteral, kParameter, kComputed };
  // An empty field is not compared.
  struct Item {
    std::optional<std::string> value;
    std::optional<int64_t> revision;
    std::optional<Duration> ttl;  // as it was set; zero: the key does not expire
  };
  struct Command {
    std::string text;
    Kind kind = Kind::kGet;
    std::vector<Item> items;
  };
  // A key as the script sees it.
  struct View {
    std::optional<std::string> value;
    std::optional<int64_t> revision;  // none: the store may have forgotten the last one
    Duration ttl;
    bool writes_value = false, writes_ttl = false, keeps_lease = true;
  };
  using Views = std::map<std::string, View>;

  // `stored` outlives the draft. `is_past`: it is an earlier state.
  ScriptDraft(ModelTest& test, const KeyModel::Keys& stored, Naming naming, bool is_past);

  Command draw_write();
  // Only a script without writes may read by prefix.
  Command draw_read(bool may_scan);
  const Views& views() const { return views_; }

 private:
  Views::value_type& draw_key();
  std::string text_of(std::string_view verb, const std::string& name) const;
  Item item_of(const View& view) const;
  Command set(const std::string& name, View& view);
  Command read_revision(const std::string& name);
  Command list(bool by_prefix);

  ModelTest& test_;
  const KeyModel::Keys& stored_;
  const Naming naming_;  // the parameter @kN names the key at place N
  const bool is_past_;
  Views views_;
};

}  // namespace kahuna::sim
