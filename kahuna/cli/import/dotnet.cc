#include "kahuna/cli/import/dotnet.h"

#include <set>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/redis_entries.h"
#include "kahuna/cli/import/dotnet_source.h"
#include "kahuna/client/sequences.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"
#include "kahuna/importer/token_floor.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/state_machine.h"
#include "runtime/level_refusal.h"

namespace kahuna::cli {
namespace {

constexpr std::string_view kDotnetSequences = "__kahuna:sequences:";

class DotnetImport {
 public:
  DotnetImport(World& world, const ConnectOptions& connect, const DotnetImportOptions& options,
               std::vector<DotnetSource> nodes)
      : world_(world), connect_(connect), options_(options), nodes_(std::move(nodes)) {}

  Result<> run() {
    if (!options_.is_dry) {
      client_ = make_client(world_, connect_);
      ASSIGN_OR_RETURN(level_, cluster_level(world_, *client_));
      announce_to_audit_log(world_, *client_, "import from " + options_.url);
    }
    has_cluster_ = true;
    if (const size_t needed = source().nodes_to_list(); needed > nodes_.size())
      return fail(ErrorCode::kInvalid,
                  fmt::format("each of the source's {} nodes lists only its own keys; name the "
                              "URLs of all, with commas",
                              needed));
    if (!options_.is_dry) RETURN_IF_ERROR(raise_tokens());
    for (const std::string& prefix : options_.prefixes) RETURN_IF_ERROR(copy_prefix(prefix));
    if (options_.copies_sequences)
      RETURN_IF_ERROR(each_page(std::string(kDotnetSequences), &DotnetImport::copy_sequences));
    return {};
  }

  int report(const Result<>& done) const {
    console::hide_progress();
    if (!done && !has_cluster_) return failed(done.error(), connect_);
    if (!done) {
      report_error(
          {done.error().code, fmt::format("the import stopped after {} keys, and you can run "
                                          "it again: {}",
                                          written_, done.error().text)},
          connect_.json);
      return status_of(done.error().code);
    }
    if (connect_.json && !options_.is_dry)
      print_json(Object()
                     .number("written", written_)
                     .number("skipped", skipped_)
                     .number("sequences", sequences_)
                     .number("left_out", left_out_)
                     .truth("complete", left_out_ == 0 && !may_lack_buckets()));
    else if (!options_.is_dry)
      console::print("{} written, {} skipped, {} sequences, {} left out\n", written_, skipped_,
                     sequences_, left_out_);
    if (may_lack_buckets()) name_buckets();
    return left_out_ > 0 || (may_lack_buckets() && !options_.is_dry) ? kNegative : kSuccess;
  }

 private:
  using Copy = Result<> (DotnetImport::*)(std::vector<std::string> names);

  // The source lists no locks, so all tokens rise.
  Result<> raise_tokens() {
    const auto raise = [this](Suspend s) { return importer::raise_token_floor(s, *client_); };
    Result<> raised = level_ >= kTokenFloorLevel
                          ? in_fiber(world_, raise)
                          : fail(level_refusal("all members need this version"));
    using enum ErrorCode;
    if (raised) return {};
    if (const ErrorCode code = raised.error().code;
        code != kVersion && code != kDenied && code != kUnauthenticated)
      return raised;
    leave_out("the fencing tokens, which may now repeat the source's", raised.error().text);
    return {};
  }

  // Only the scan discovers buckets, and its reply does not show whether it was cut.
  Result<> copy_prefix(const std::string& prefix) {
    ASSIGN_OR_RETURN(std::vector<std::string> keys, source().scan(prefix));
    const std::string shown = text::quoted(prefix);
    std::set<std::string> buckets;  // with their '/'
    for (const std::string& key : keys) buckets.insert(key.substr(0, key.rfind('/') + 1));
    if (prefix.ends_with('/')) buckets.insert(prefix);
    if (std::erase_if(buckets, [&](const auto& each) { return !each.starts_with(prefix); }) > 0 &&
        keys.size() >= DotnetSource::kScannedKeysMax)
      leave_out("further keys that begin with " + shown,
                "the source lists only 4,096 of them; name longer prefixes, or a whole bucket "
                "with its '/'");
    const size_t known = copied_.size();
    const bool has_keys = !keys.empty();
    std::erase_if(keys, [&](const std::string& key) { return !copied_.insert(key).second; });
    RETURN_IF_ERROR(copy_keys(std::move(keys)));
    for (const std::string& bucket : buckets)
      RETURN_IF_ERROR(each_page(bucket, &DotnetImport::copy_keys));
    if (!has_keys && copied_.size() == known)
      console::print_error("kahuna: warning: no key begins with {}\n", shown);
    buckets_.merge(buckets);
    return {};
  }

  // A key may come twice, from two prefixes or two nodes. The source routes a listing by its prefix
  // and a further '/'. Without the '/' it also lists the keys of a bucket's namesakes.
  Result<> each_page(const std::string& prefix, Copy copy) {
    const std::string routed = prefix.substr(0, prefix.size() - (prefix.ends_with('/') ? 1 : 0));
    for (const DotnetSource& node : nodes_) {
      DotnetSource::Page page;
      do {
        ASSIGN_OR_RETURN(page, node.list(routed.empty() ? prefix : routed, page.cursor));
        std::erase_if(page.keys, [&](const std::string& key) {
          return !key.starts_with(prefix) || !copied_.insert(key).second;
        });
        RETURN_IF_ERROR((this->*copy)(std::move(page.keys)));
        if (!options_.is_dry) console::show_progress(fmt::format("{} keys written", written_));
      } while (!page.cursor.empty());
    }
    return {};
  }

  bool may_lack_buckets() const {
    return !options_.prefixes.empty() && !options_.are_buckets_complete;
  }
  void name_buckets() const {
    console::print_error(
        "kahuna: further buckets may be missing, since the source names only those of a prefix's "
        "first 4,096 rows, deleted ones included. These {} buckets were read whole:\n",
        buckets_.size());
    for (const std::string& bucket : buckets_) console::print_error("  {}\n", text::quoted(bucket));
    console::print_error(
        "kahuna: add each missing bucket as a prefix, with its '/'. If none is missing, confirm "
        "that with --buckets-complete\n");
  }

  const DotnetSource& source() const { return nodes_.front(); }

  void leave_out(const std::string& what, const std::string& reason) {
    ++left_out_;
    console::print_error("kahuna: left out {}: {}\n", what, reason);
  }

  Result<> copy_keys(std::vector<std::string> names) {
    std::erase_if(names, [&](const std::string& name) {
      if (name.starts_with(partition::kReservedPrefix)) return copied_.erase(name) > 0;
      const Result<> valid = partition::validate_key(name);
      if (!valid) leave_out("key " + text::quoted(name), valid.error().text);
      return !valid;
    });
    ASSIGN_OR_RETURN(auto found, source().read(names));
    catch_up(world_);
    const int64_t now_ms = (world_.host().clock->wall() - WallTime()).millis();
    std::vector<KeyEntry> entries;
    for (size_t i = 0; std::optional<DotnetSource::Key>& key : found) {
      const std::string& name = names[i++];
      if (!key || (key->expires_ms != 0 && key->expires_ms <= now_ms)) continue;
      if (key->value.size() > partition::kValueBytesMax)
        leave_out("key " + text::quoted(name), "its value has more than 1 MiB");
      else if (partition::tree_of(key->value))
        leave_out("key " + text::quoted(name),
                  "it is a large value of Redis; use 'kahuna export' there");
      else
        entries.push_back(
            {name, std::move(key->value),
             static_cast<uint64_t>(key->expires_ms == 0 ? 0 : key->expires_ms - now_ms)});
    }
    if (options_.is_dry) {
      for (const KeyEntry& entry : entries) console::write(json_line(entry));
      return {};
    }
    ASSIGN_OR_RETURN(const size_t count,
                     write_entries(world_, *client_, entries, options_.if_absent));
    written_ += count;
    skipped_ += entries.size() - count;
    return {};
  }

  Result<> copy_sequences(
      std::vector<std::string> keys) {  // NOLINT(performance-unnecessary-value-param)
    for (const std::string& key : keys) {
      const std::string name = key.substr(std::min(key.size(), kDotnetSequences.size()));
      ASSIGN_OR_RETURN(const auto sequence, source().read_sequence(name));
      if (!sequence) continue;
      if (options_.is_dry) {
        console::print_error("kahuna: sequence {} would go on after {}\n", text::quoted(name),
                             sequence->current);
        continue;
      }
      const Result<> copied = copy_sequence(name, *sequence);
      if (!copied && copied.error().code != ErrorCode::kInvalid) return copied;
      if (!copied) leave_out("sequence " + text::quoted(name), copied.error().text);
      sequences_ += copied ? 1 : 0;
    }
    return {};
  }

  // A sequence that exists here moves only forward, so that no number is given out twice.
  Result<> copy_sequence(const std::string& name, const DotnetSource::Sequence& from) {
    const bool is_exhausted = from.increment > static_cast<__int128>(from.max) - from.current;
    const int64_t next = is_exhausted ? from.max : from.current + from.increment;
    const client::SequenceOptions wanted{.start = next,
                                         .increment = from.increment,
                                         .min = std::min(from.initial, next),
                                         .max = from.max,
                                         .gapless = true};
    ASSIGN_OR_RETURN(const bool is_new,
                     ask<bool>(world_, *client_, client::create_sequence, name, wanted));
    if (!is_new) {
      ASSIGN_OR_RETURN(const auto own, ask<std::optional<client::SequenceInfo>>(
                                           world_, *client_, client::show_sequence, name));
      if (!own || own->increment != from.increment)
        return fail(ErrorCode::kInvalid,
                    "this cluster has a sequence of that name with another increment");
      if (options_.if_absent || own->exhausted || own->next > next) return {};
      RETURN_IF_ERROR(ask<bool>(world_, *client_, client::alter_sequence, name,
                                client::SequenceChange{.max = from.max, .next = next}));
    }
    if (is_exhausted)
      RETURN_IF_ERROR(ask<std::optional<client::Numbers>>(world_, *client_, client::next_numbers,
                                                          name, uint64_t{1}, std::string_view()));
    return {};
  }

  World& world_;
  const ConnectOptions& connect_;
  const DotnetImportOptions& options_;
  const std::vector<DotnetSource> nodes_;
  std::shared_ptr<client::Client> client_;
  std::set<std::string> copied_, buckets_;
  SemanticLevel level_;
  bool has_cluster_ = false;
  uint64_t written_ = 0, skipped_ = 0, sequences_ = 0, left_out_ = 0;
};

}  // namespace

int import_dotnet(World& world, const ConnectOptions& connect, const DotnetImportOptions& options) {
  std::vector<DotnetSource> nodes;
  for (const std::string& url : parts_of(options.url)) {
    Result<DotnetSource> node = DotnetSource::open(url, options.ca_bundle);
    if (!node) return failed(node.error(), connect);
    nodes.push_back(*std::move(node));
  }
  DotnetImport import(world, connect, options, std::move(nodes));
  return import.report(import.run());
}

}  // namespace kahuna::cli
