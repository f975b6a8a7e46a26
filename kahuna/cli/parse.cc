#include "kahuna/cli/parse.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <set>
#include <sstream>

#include "kahuna/cli/arguments/arguments.h"
#include "kahuna/cli/arguments/config.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/output/version.h"
#include "kahuna/cli/server/server_settings.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/limits.h"
#include "kahuna/console/files.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

constexpr const char* kLocalEndpoints = "127.0.0.1:2073,127.0.0.1:2083,127.0.0.1:2093";
constexpr uint16_t kLocalHttpPort = 8081, kLocalRedisPort = 2074;
constexpr const char* kExitStatuses =
    "Exit status: 0 done; 1 no such key, or a condition did not hold; 2 wrong usage;\n"
    "3 not done (nobody reachable, or no answer in time); 4 sent, outcome unknown;\n"
    "5 the answer could not be written to standard output; 6 credentials or a right are missing.";

constexpr const char* kAsOfHelp =
    "what was there then: 10m (ago), 2026-12-21T08:30:00Z, or a version as --json prints it";

using Words = std::vector<std::string>;

// The type's name is the only record of it: --help shows it, and make_strict() reads it.
CLI::Option* typed(CLI::Option* option, Takes takes) {
  return option->type_name(std::string(name_of(takes)));
}

// Applies clean_argument() to every argument of the verb. Verb::Argument::takes states the defaults.
void make_strict(CLI::App& verb) {
  for (CLI::Option* option : verb.get_options()) {
    if (option->get_items_expected_max() == 0) continue;
    option->transform(CLI::Validator(
        [takes = takes_named(option->get_type_name())](std::string& text) {
          Result<std::string> clean = clean_argument(text, takes);
          if (!clean) return clean.error().text;
          text = std::move(*clean);
          return std::string();
        },
        ""));
  }
}

// A setting of the server that counts time says its unit in its name.
template <class T>
Takes takes_of(std::string_view flag) {
  if (std::is_same_v<T, std::string>) return Takes::kText;
  if (flag.ends_with("-ms") || flag.contains("-ms-")) return Takes::kMillis;
  return flag.ends_with("-s") ? Takes::kSeconds : Takes::kCount;
}

std::string variable_of(const std::string& flag) {
  std::string variable = "KAHUNA_" + flag;
  for (char& c : variable) c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
  return variable;
}

// The environment takes the place of an option's default before the command line is read: CLI11
// would read it afterwards, and for the verbs that are not called as well, whose options share what
// they bind.
void show_environment(CLI::Option* option, const std::string& name) {
  const std::string shown = option->get_default_str();
  option->option_text(option->get_type_name() + (shown.empty() ? "" : "=" + shown) +
                      " (Env:" + name + ")");
}

// Declares the server's settings. Values of the file become the defaults, those of the environment
// take their place, and flags are read last.
class ServerSettings {
 public:
  // `called`: the environment counts. `path`: of the file.
  ServerSettings(CLI::App& app, bool called, const std::string& path, const Config& config)
      : app_(app), called_(called), path_(path), config_(config) {}

  template <class T>
  void add(const std::string& flag, T& target, const std::string& help,
           std::optional<Takes> named = std::nullopt) {
    const Takes takes = named.value_or(takes_of<T>(flag));
    const std::string variable = variable_of(flag);
    std::string key = flag;
    std::replace(key.begin(), key.end(), '-', '_');
    keys_.push_back(key);
    if (const auto found = config_.find(key); found != config_.end() && outcome_) {
      outcome_ = take(target, takes, found->second.text,
                      path_ + ": line " + std::to_string(found->second.line));
    }
    if (const auto value = environment(variable); value && called_ && outcome_) {
      outcome_ = take(target, takes, *value, variable);
    }
    show_environment(
        typed(app_.add_option("--" + flag, target, help), takes)->capture_default_str(), variable);
  }
  // A flag without a value. The file and the environment say true or false.
  void add_flag(const std::string& flag, bool& target, const std::string& help) {
    const std::string variable = variable_of(flag);
    std::string& key = keys_.emplace_back(flag);
    std::replace(key.begin(), key.end(), '-', '_');
    if (const auto found = config_.find(key); found != config_.end() && outcome_)
      outcome_ = take_flag(target, found->second.text,
                           path_ + ": line " + std::to_string(found->second.line));
    if (const auto value = environment(variable); value && called_ && outcome_)
      outcome_ = take_flag(target, *value, variable);
    app_.add_flag("--" + flag, target, help)->option_text("(Env:" + variable + ")");
  }
  const std::vector<std::string>& keys() const { return keys_; }
  const Result<>& outcome() const { return outcome_; }

 private:
  template <class T>
  static Result<> take(T& target, Takes takes, const std::string& text, const std::string& where) {
    // Templates of configuration files write "" for a text that is not set.
    const bool is_none = std::is_same_v<T, std::string> && text.empty();
    const Result<std::string> clean = is_none ? text : clean_argument(text, takes);
    if (!clean) return fail(ErrorCode::kInvalid, where + ": " + clean.error().text);
    return assign(target, console::Setting::kNumber, *clean, where);
  }

  static Result<> take_flag(bool& target, std::string text, const std::string& where) {
    for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    target = text == "true" || text == "yes" || text == "on" || text == "1";
    return one_of(where, text, {"true", "false", "yes", "no", "on", "off", "1", "0"});
  }

  CLI::App& app_;
  const bool called_;
  const std::string& path_;
  const Config& config_;
  std::vector<std::string> keys_;
  Result<> outcome_;
};

// "" without a file.
Result<std::string> config_path(const Words& words) {
  std::string path = environment("KAHUNA_CONFIG").value_or(""), where = "KAHUNA_CONFIG";
  for (size_t i = 2; i < words.size(); ++i) {
    const std::string_view word = words[i];
    if (word == "--config" && i + 1 < words.size()) path = words[i + 1], where = word;
    if (word.starts_with("--config=")) path = word.substr(9), where = "--config";
  }
  RETURN_IF_ERROR(assign(path, console::Setting::kPath, path, where));
  return path;
}

void declare_security(ServerSettings& settings, ServerSecurity& raw) {
  const auto file = [&](const std::string& flag, std::string& path, const std::string& help) {
    settings.add(flag, path, help, Takes::kPath);
  };
  file("tls-cert", raw.native.certificate,
       "this node's certificate (PEM), with OU=kahuna-node and its name as CN; turns TLS on for all ports");
  file("tls-key", raw.native.key, "its private key");
  file("tls-ca", raw.native.authorities, "certificates of the CAs that sign those of nodes and users");
  file("http-tls-cert", raw.http.certificate, "another certificate for the port of --http");
  file("http-tls-key", raw.http.key, "its private key");
  file("redis-tls-cert", raw.redis.certificate, "another certificate for the port of --redis");
  file("redis-tls-key", raw.redis.key, "its private key");
  file("etcd-tls-cert", raw.etcd.certificate, "another certificate for the ports of --etcd");
  file("etcd-tls-key", raw.etcd.key, "its private key");
  settings.add("without-tls", raw.without_tls,
               "any of http,redis,etcd: ports that stay without TLS", Takes::kTextOrNone);
  settings.add_flag("client-cert-auth", raw.client_cert_auth,
                    "ports with TLS serve only clients whose certificate --tls-ca has signed");
  settings.add("cors", raw.cors,
               "ORIGIN,… of other sites whose pages may use --http and --etcd, or '*' (none: no "
               "other site)");
  settings.add("host-whitelist", raw.host_whitelist,
               "NAME,… that requests to --http and --etcd may have as Host, or '*' (none: local "
               "names on loopback, any name elsewhere)");
  file("root-password-file", raw.root_password_file, "file with the password of the user root; turns users on");
  file("audit-log", raw.audit_log, "file to which the audit log is appended (none: stderr)");
}

// `called`: it is the server that is to be run. `configured` gets the variables that the file replaces.
Result<> declare_server(CLI::App& app, RawServer& raw, bool called, const Words& words,
                        std::set<std::string>& configured) {
  std::string path;
  if (called) {
    ASSIGN_OR_RETURN(path, config_path(words));
  }
  Config config;
  if (!path.empty()) {
    ASSIGN_OR_RETURN(config, load_config(path));
  }
  show_environment(
      typed(
          app.add_option(
              "--config", raw.config,
              "TOML file with these settings ('-' becomes '_'); flags and environment override it"),
          Takes::kPath),
      "KAHUNA_CONFIG");
  ServerSettings settings(app, called, path, config);
  settings.add("name", raw.name, "this node's name, unique in the cluster");
  settings.add("listen", raw.listen, "HOST:PORT for clients and other nodes");
  settings.add("advertise", raw.advertise,
               "HOST:PORT by which clients and other nodes reach this one (none: its own in "
               "--founders, or --listen); may change at a restart");
  settings.add("http", raw.http,
               "HOST:PORT for clients that speak HTTP (none: there is no such port)",
               Takes::kTextOrNone);
  settings.add("redis", raw.redis, "HOST:PORT for Redis clients (none: there is no such port)",
               Takes::kTextOrNone);
  settings.add("etcd", raw.etcd, "HOST:PORT for etcd's clients (none: there is no such port)",
               Takes::kTextOrNone);
  settings.add("etcd-advertise", raw.etcd_advertise,
               "URL by which etcd's clients reach this node (none: that of --etcd)");
  settings.add(
      "etcd-history", raw.etcd_history,
      "seconds of history that the keyspace 'default' keeps; 0: all, until a client compacts it",
      Takes::kSeconds);
  settings.add("etcd-progress-ms", raw.etcd_progress_ms,
               "milliseconds between progress notifications to an idle watch");
  settings.add("etcd-port-offset", raw.etcd_port_offset,
               "is added to the ports of keyspaces, for several nodes on one host");
  settings.add("http-patience-ms", raw.http_patience_ms,
               "milliseconds for the headers of a request over HTTP, and for each 4 KiB of its body "
               "or of a Redis command or native frame");
  settings.add("memory-mib", raw.memory_mib,
               "MiB of memory for this node; 0: half of the machine's or the container's");
  settings.add("request-memory-mib", raw.request_memory_mib,
               "MiB for the requests, replies and open transactions of all clients; 0: their share of "
               "--memory-mib");
  settings.add("data", raw.data, "directory that this node owns; created when missing",
               Takes::kPath);
  settings.add("founders", raw.founders,
               "NAME=HOST:PORT,… of the nodes that found the cluster, the same on each (none: this "
               "node alone); later only places to look for them");
  settings.add("join", raw.join,
               "HOST:PORT,… of nodes of a cluster that this node, on an empty directory, is to "
               "join; or 'wait', until "
               "'kahuna members add' names it; or 'founders', unless --founders lists this node");
  settings.add("partitions", raw.partitions, "user partitions of a cluster founded now, 1..16384");
  settings.add("replicas", raw.replicas,
               "replicas of each partition of a cluster founded now, 1..9; 0: one on every node");
  settings.add("backup-dir", raw.backup_dir,
               "directory for the backups that clients ask for over REST or gRPC", Takes::kPath);
  settings.add("backup-key-file", raw.backup_key_file,
               "file with the key that encrypts this node's backups", Takes::kPath);
  settings.add("zone", raw.zone,
               "this node's rack or site; the replicas of a partition spread over zones",
               Takes::kTextOrNone);
  settings.add("balance", raw.balance, "on | off: replicas and leaders move to even out the nodes");
  settings.add("split-mib", raw.split_mib, "MiB above which a partition is split; 0: never");
  settings.add("split-requests-per-second", raw.split_requests_per_second,
               "load above which a partition is split; 0: never");
  settings.add("merge-after-s", raw.merge_after_s,
               "seconds after which a small idle partition joins its neighbour; 0: never");
  settings.add("loops", raw.loops,
               "event loops, 1..64; 0: one for each core; may change at a restart");
  settings.add("engine", raw.engine, "rocks | memory (images on disk, all state in memory)");
  settings.add("io", raw.io, "uring | epoll");
  settings.add(
      "reads", raw.reads,
      "quorum | lease: how a leader makes sure that it still leads, for a read. By asking a "
      "majority each time; or by its followers' promise to elect nobody for an election "
      "timeout, which needs no message, but makes the failover of a killed node wait for it. Not "
      "in "
      "a virtual machine that may be paused, migrated or restored: its clocks stand still, and it "
      "may "
      "answer with old values when it goes on");
  settings.add(
      "clock-drift-ppm-max", raw.clock_drift_ppm_max,
      "parts per million by which a node's monotonic clock may be too fast or too slow, at "
      "most; the same on all nodes; leases rest on it");
  settings.add("request-timeout-ms", raw.request_timeout_ms,
               "milliseconds for a request that names no timeout");
  settings.add("slow-request-ms", raw.slow_request_ms,
               "milliseconds above which the log names a request; 0: none");
  settings.add("election-timeout-ms-min", raw.election_timeout_ms_min,
               "milliseconds of silence before a follower campaigns, at least");
  settings.add("election-timeout-ms-max", raw.election_timeout_ms_max, "… and below");
  settings.add("heartbeat-ms", raw.heartbeat_ms, "milliseconds between a leader's heartbeats");
  settings.add("flush-mib", raw.flush_mib, "MiB applied before the engine is flushed to disk");
  settings.add("disk-reserve-mib", raw.disk_reserve_mib,
               "MiB of the disk kept free for deletions, at most; 0: none");
  settings.add("log-keep-mib", raw.log_keep_mib,
               "MiB of each partition's log kept for nodes that are behind; who lacks more is sent "
               "the whole "
               "partition");
  settings.add("snapshot-mib-per-second", raw.snapshot_mib_per_second,
               "MiB a second of partitions that each event loop sends to new or lagging replicas; up "
               "to 16 times as "
               "many when the log that is kept for them gets full");
  settings.add("scrub-mib-per-second", raw.scrub_mib_per_second,
               "MiB a second that are read back from the disk while it is searched for damage");
  settings.add(
      "scrub-interval-s", raw.scrub_interval_s,
      "seconds from the end of one such search to the next; 0: only 'kahuna scrub' begins one");
  settings.add_flag("hold-level", raw.hold_level,
                    "the older version can come back until 'kahuna level release'");
  settings.add("retention-s", raw.retention_s,
               "seconds for which keys can be read as they were (--as-of); the same on all nodes");
  settings.add("revisions", raw.revisions,
               "revisions of each key that are kept beyond that, for 'kahuna history'");
  declare_security(settings, raw.security);
  settings.add("log-level", raw.log_level, "error | warn | info, to stderr");
  RETURN_IF_ERROR(refuse_unknown_keys(path, config, settings.keys()));
  for (const auto& [key, value] : config) configured.insert(variable_of(key));
  return settings.outcome();
}

struct RawConnect {
  std::string endpoints = environment("KAHUNA_ENDPOINTS").value_or(kLocalEndpoints);
  std::string timeout = "5";
  bool json = false;
  bool ephemeral = false;
  ClientSecurity::Settings security = client_security_of_environment();
  std::optional<ClientSecurity> loaded;  // by the shell, which asks for a password once
};

RawConnect raw_of(const ConnectOptions& options) {
  RawConnect raw{.endpoints = "",
                 .timeout = std::to_string(options.timeout.millis()) + "ms",
                 .json = options.json,
                 .ephemeral = options.ephemeral,
                 .security = options.security.settings,
                 .loaded = options.security};
  for (const Address& endpoint : options.endpoints)
    raw.endpoints += (raw.endpoints.empty() ? "" : ",") + to_string(endpoint);
  return raw;
}

void declare_security(CLI::App& app, ClientSecurity::Settings& raw) {
  const auto add = [&](const char* flag, const char* variable, std::string& target,
                       const char* help, Takes takes = Takes::kPath) {
    show_environment(typed(app.add_option(flag, target, help), takes)->group("Security"), variable);
  };
  add("--tls-ca", "KAHUNA_TLS_CA", raw.files.authorities, "certificate of the CA to trust; turns TLS on");
  add("--tls-cert", "KAHUNA_TLS_CERT", raw.files.certificate, "certificate whose CN names the user");
  add("--tls-key", "KAHUNA_TLS_KEY", raw.files.key, "its private key");
  add("--user", "KAHUNA_USER", raw.user, "name of the user", Takes::kText);
  add("--password-file", "KAHUNA_PASSWORD_FILE", raw.password_file,
      "file with the password (none: KAHUNA_PASSWORD, or the terminal)", Takes::kPathOrStream);
  add("--token-file", "KAHUNA_TOKEN_FILE", raw.token_file, "file with a token (none: KAHUNA_TOKEN)",
      Takes::kPathOrStream);
}

// `keys`: the verb is about keys or locks.
void declare_connect(CLI::App& app, RawConnect& raw, bool keys = true) {
  show_environment(app.add_option("--endpoints", raw.endpoints, "HOST:PORT,… of some nodes")
                       ->capture_default_str(),
                   "KAHUNA_ENDPOINTS");
  app.add_option("--timeout", raw.timeout,
                 "for the whole operation, retries included: seconds, or 500ms, 2m")
      ->capture_default_str();
  app.add_flag("--json", raw.json, "print JSON");
  if (keys)
    app.add_flag("--ephemeral", raw.ephemeral,
                 "keys and locks in memory only, which are lost when a node dies");
  declare_security(app, raw.security);
  app.footer(kExitStatuses);
}

// `named`: the endpoints come from the flag.
Result<ConnectOptions> check_connect(const RawConnect& raw, bool named) {
  ConnectOptions options;
  const std::string where =
      named || !environment("KAHUNA_ENDPOINTS") ? "--endpoints" : "KAHUNA_ENDPOINTS";
  ASSIGN_OR_RETURN(options.endpoints,
                   read_endpoints(where, raw.endpoints, !raw.security.files.authorities.empty()));
  if (options.endpoints.empty()) {
    return fail(ErrorCode::kInvalid, where + " names nobody; write HOST:PORT,HOST:PORT,…");
  }
  ASSIGN_OR_RETURN(options.timeout, read_duration("--timeout", raw.timeout));
  if (options.timeout <= Duration() || options.timeout > Duration::seconds(3600)) {
    return fail(ErrorCode::kInvalid, "--timeout must be above 0 and at most 3600 seconds");
  }
  options.json = raw.json;
  options.ephemeral = raw.ephemeral;
  const bool is_loaded = raw.loaded && raw.loaded->settings == raw.security;
  ASSIGN_OR_RETURN(options.security, is_loaded ? *raw.loaded : load_client_security(raw.security));
  return options;
}

struct RawBench {
  std::string workload = "mixed";
  std::string duration = "10", warmup = "1";
  std::string fill = "auto", distribution;  // empty: the workload's own
};

template <class Enum, size_t N>
Result<Enum> read_choice(const std::string& flag, const std::string& value,
                         const std::array<std::string_view, N>& names) {
  RETURN_IF_ERROR(one_of(flag, value, {names.begin(), names.end()}));
  return static_cast<Enum>(std::ranges::find(names, value) - names.begin());
}

Result<> check_bench_keys(const RawBench& raw, BenchOptions& options) {
  const Workload workload = options.workload;
  ASSIGN_OR_RETURN(options.fill, read_choice<Fill>("--fill", raw.fill, kFillNames));
  if (workload >= Workload::kLock && (options.fill == Fill::kAlways || options.fill == Fill::kOnly))
    return fail(ErrorCode::kInvalid, "--workload " + raw.workload + " uses no filled keys");
  if (is_transfer(workload) && options.keys < 2)
    return fail(ErrorCode::kInvalid, "a transfer needs two accounts; pass --keys 2 or more");
  if (raw.distribution.empty()) {
    if (raw.workload.starts_with("ycsb-"))
      options.distribution = workload == Workload::kYcsbD ? Distribution::kLatest : Distribution::kZipf;
    return {};
  }
  if ((workload >= Workload::kLock && workload < Workload::kTxn) || workload == Workload::kWatch)
    return fail(ErrorCode::kInvalid, "--workload " + raw.workload + " takes no --distribution");
  ASSIGN_OR_RETURN(options.distribution,
                   read_choice<Distribution>("--distribution", raw.distribution, kDistributionNames));
  return {};
}

Result<> check_bench(const RawBench& raw, BenchOptions& options) {
  ASSIGN_OR_RETURN(options.workload, read_choice<Workload>("--workload", raw.workload, kWorkloadNames));
  RETURN_IF_ERROR(check_bench_keys(raw, options));
  RETURN_IF_ERROR(one_of("--protocol", options.protocol, {"native", "redis", "http", "grpc", "v1"}));
  const bool single_keys = options.workload <= Workload::kMixed ||
                           (raw.workload.starts_with("ycsb-") && options.workload != Workload::kYcsbE);
  if (options.protocol != "native" && !single_keys)
    return fail(ErrorCode::kInvalid,
                "--protocol " + options.protocol +
                    " goes with --workload put, get and mixed, and YCSB's mixes except ycsb-e");
  if (options.stages && (options.protocol != "native" || raw.workload == "watch"))
    return fail(ErrorCode::kInvalid,
                "--stages goes with --protocol native and any workload but watch; under other "
                "load, read kahuna_write_stage_seconds from /metrics");
  ASSIGN_OR_RETURN(options.duration, read_duration("--duration", raw.duration));
  ASSIGN_OR_RETURN(options.warmup, read_duration("--warmup", raw.warmup));
  if (options.duration <= Duration() || options.duration > Duration::seconds(86'400)) {
    return fail(ErrorCode::kInvalid, "--duration must be above 0 and at most 86400 seconds");
  }
  if (options.connections < 1 || options.connections > 10'000 || options.pipeline < 1 ||
      options.pipeline > 10'000 || options.clients > options.connections || options.keys < 1) {
    return fail(ErrorCode::kInvalid,
                "--connections and --pipeline must be 1..10000, --clients at most --connections, "
                "--keys at least 1");
  }
  if (options.value_bytes > client::kValueBytesMax) {
    return fail(ErrorCode::kInvalid, "--value-size must be at most 1048576 bytes");
  }
  return {};
}

// CLI11 takes "[a,b]" for two words where several may come. A mark behind such words keeps them whole, and
// is taken off once it has read them.
constexpr char kWholeMark = '\x1f';
bool is_bracketed(std::string_view word) {
  const size_t end = word.find_last_not_of(kWholeMark);
  return word.starts_with('[') && end != std::string_view::npos && word[end] == ']';
}
void take_mark_off(std::string& word) {
  if (is_bracketed(word) && word.ends_with(kWholeMark)) word.pop_back();
}

// The command line as CLI11 must get it: the options, and behind "--" the words that it would
// misread, such as "-hello", which it takes for a request for help.
Result<Words> with_dashes_as_data(const CLI::App& verb, const Words& typed_words) {
  const Grammar grammar{.takes_value = [&](const std::string& name) -> std::optional<bool> {
                          const CLI::Option* option = verb.get_option_no_throw(name);
                          if (!option) return std::nullopt;
                          return option->get_items_expected_min() > 0;
                        },
                        .required_words = verb.get_options([](const CLI::Option* each) {
                                                return each->get_positional() &&
                                                       each->get_required();
                                              })
                                              .size(),
                        .runs_program = verb.get_name() == "lock" || verb.get_name() == "elect"};
  ASSIGN_OR_RETURN(Arguments sorted,
                   sort_arguments(grammar, Words(typed_words.begin() + 2, typed_words.end())));
  Words all = {typed_words[0], typed_words[1]}, &data = sorted.words;
  all.insert(all.end(), sorted.options.begin(), sorted.options.end());
  const bool takes_several =
      !verb.get_options([](const CLI::Option* each) {
             return each->get_positional() && each->get_items_expected_max() > 1;
           }).empty();
  const auto misread = [&](const std::string& word) {
    return word.starts_with('-') || word == "++";
  };
  if (std::any_of(data.begin(), data.end(), misread)) all.emplace_back("--");
  for (std::string& word : data)
    if (takes_several && is_bracketed(word)) word += kWholeMark;
  all.insert(all.end(), data.begin(), data.end());
  return all;
}

// Adds a word behind the verb. Verb::Argument::takes states the defaults.
template <class T>
CLI::Option* add_word(CLI::App& verb, const std::string& name, T& target, const std::string& help,
                      bool required = true, std::optional<Takes> takes = std::nullopt) {
  const bool may_be_empty = required || std::is_same_v<T, Words>;
  return typed(verb.add_option(name, target, help)->required(required),
               takes.value_or(may_be_empty ? Takes::kBytes : Takes::kKey));
}

class Parser {
 public:
  explicit Parser(const ConnectOptions* usual)
      : app_("A distributed key/value store. Start with: kahuna local", "kahuna") {
    app_.require_subcommand(1);
    app_.set_help_all_flag("--help-all", "Help of every verb");
    app_.set_version_flag("--version", std::string(version_line()), "print the version");
    if (usual) connect_ = raw_of(*usual);
  }

  std::vector<VerbInfo> list() {
    (void)declare_all({"kahuna"});
    std::vector<VerbInfo> all;
    for (const CLI::App* verb : app_.get_subcommands(nullptr)) {
      VerbInfo info{.name = verb->get_name(), .help = verb->get_description()};
      for (const CLI::Option* option : verb->get_options())
        for (const std::string& name : option->get_lnames()) info.flags.push_back("--" + name);
      all.push_back(std::move(info));
    }
    return all;
  }

  std::expected<Invocation, int> run(const Words& typed_words) {
    const auto data = std::find(typed_words.begin(), typed_words.end(), "--");
    json_ = connect_.json || std::find(typed_words.begin(), data, "--json") != data;
    const Result<> declared = declare_all(typed_words);
    if (!declared) return std::unexpected(refuse(declared.error()));
    const Result<Words> words = prepare(typed_words);
    if (!words) return std::unexpected(refuse(words.error()));
    try {
      app_.parse(Words(words->rbegin(), words->rend() - 1));
    } catch (const CLI::ParseError& error) {
      std::ostringstream out, err;
      const int status = app_.exit(error, out, err);
      console::write(out.str());
      if (status == 0) return std::unexpected(kSuccess);
      const std::string guess = suggestion(typed_words);
      if (json_) print_json(error_fields({ErrorCode::kInvalid, error.what() + ("\n" + guess)}));
      console::write_error(err.str() + guess);
      return std::unexpected(kUsage);
    }
    const auto take_marks_off = [](auto& options) {
      take_mark_off(options.key);
      for (std::string& word : options.more) take_mark_off(word);
    };
    take_marks_off(put_), take_marks_off(get_), take_marks_off(delete_), take_marks_off(exists_);
    take_mark_off(put_.value);
    const std::shared_ptr<Verb> called = find(app_.get_subcommands().front()->get_name());
    if (std::vector<std::string>* rest = called ? called->rest().target : nullptr) {
      for (const Verb::Argument& word : called->arguments()) take_mark_off(*word.target);
      for (std::string& word : *rest) take_mark_off(word);
    }
    Result<Invocation> invocation = collect();
    if (!invocation) return std::unexpected(refuse(invocation.error()));
    return *std::move(invocation);
  }

 private:
  Result<> declare_all(const Words& words) {
    declare_keys();
    for (const auto& verb : verbs_) declare(*verb);
    declare_bench();
    declare_local();
    CLI::App* server = app_.add_subcommand("server", "run one node of a cluster");
    const bool serves = words.size() > 1 && words[1] == "server";
    RETURN_IF_ERROR(declare_server(*server, server_, serves, words, configured_));
    app_.add_subcommand("check", "judge a history file; see kahuna check --help");
    app_.add_subcommand("sim", "run the simulator; see kahuna sim --help");
    app_.add_subcommand("version", "print the version");
    app_.add_subcommand("completion", "print shell completion")
        ->add_option("shell", shell_, "bash")
        ->required();
    return {};
  }

  int refuse(const Error& error) const {
    if (json_) print_json(error_fields(error));
    console::print_error("kahuna: {}\n", one_message(error.text));
    return error.code == ErrorCode::kIo ? kUnavailable : kUsage;
  }

  Result<Words> prepare(const Words& words) {
    for (CLI::App* verb : app_.get_subcommands([](CLI::App*) { return true; })) {
      if (words.size() < 2 || verb->get_name() != words[1]) continue;
      make_strict(*verb);
      return with_dashes_as_data(*verb, words);
    }
    return words;
  }

  // Of the settings that have a variable, and that neither a flag nor the file gives.
  Result<> refuse_misspelt_variables(const CLI::App& called) const {
    for (const CLI::Option* option : called.get_options()) {
      if (option->count() > 0 || !option->get_option_text().contains("(Env:")) continue;
      const std::string variable = variable_of(option->get_lnames().front());
      if (!configured_.contains(variable)) RETURN_IF_ERROR(refuse_misspelt_variable(variable));
    }
    return {};
  }

  std::shared_ptr<Verb> find(std::string_view name) const {
    for (const auto& verb : verbs_)
      if (verb->name() == name) return verb;
    return nullptr;
  }

  void declare(Verb& verb) {
    CLI::App* app = app_.add_subcommand(std::string(verb.name()), std::string(verb.help()));
    for (const Verb::Argument& word : verb.arguments())
      add_word(*app, word.name, *word.target, word.help, word.required, word.takes);
    if (const Verb::Rest rest = verb.rest(); rest.target)
      add_word(*app, rest.name, *rest.target, rest.help, false);
    for (const Verb::Flag& flag : verb.flags()) app->add_flag(flag.name, *flag.target, flag.help);
    for (const Verb::Argument& option : verb.options())
      typed(app->add_option(option.name, *option.target, option.help),
            option.takes.value_or(Takes::kText))
          ->capture_default_str()
          ->required(option.required);
    declare_connect(*app, connect_, verb.is_about_keys());
  }

  CLI::App* keyed(const char* verb, const char* help, std::string& key) {
    CLI::App* app = app_.add_subcommand(verb, help);
    add_word(*app, "key", key, "the key");
    declare_connect(*app, connect_);
    return app;
  }

  void declare_keys() {
    CLI::App* put = keyed("put", "write a key", put_.key);
    add_word(*put, "value", put_.value, "the value; '-' reads it from stdin");
    add_word(*put, "more", put_.more, "further keys and values, in turn", false);
    put->add_flag("--nx", put_.if_absent, "only when the key has no value");
    put->add_flag("--xx", put_.if_exists, "only when the key has a value");
    typed(put->add_option("--if-value", put_.if_value, "only when the value is this"),
          Takes::kBytes);
    put->add_option("--if-revision", put_.if_revision,
                    "only when the key's revision is this (-1: never written)");
    put->add_option("--ttl", put_.ttl, "the key expires so long after this: 500ms, 30s, 10m, 2h, 7d");
    put->add_option("--lease", put_.lease, "the key goes when this lease ends ('kahuna lease grant')");
    put->add_flag("--keep-ttl", put_.keep_ttl, "the key expires when it would have before");
    CLI::App* get = keyed("get", "print the value of a key", get_.key);
    add_word(*get, "more", get_.more, "further keys; each is printed before its value then", false);
    get->add_flag("--raw", get_.raw, "print the exact bytes, without a line end after them");
    get->add_option("--as-of", get_.as_of, kAsOfHelp);
    get->add_option("--revision", get_.revision, "the value that had this revision");
    CLI::App* remove = keyed("delete", "delete a key", delete_.key);
    add_word(*remove, "more", delete_.more, "further keys", false);
    remove->add_flag("--prefix", delete_.prefix, "delete all keys that begin so");
    remove->add_flag("--all", deletes_all_, "confirms --prefix '', which deletes every key");
    typed(remove->add_option("--if-value", delete_.if_value, "only when the value is this"),
          Takes::kBytes);
    remove->add_option("--if-revision", delete_.if_revision, "only when the key's revision is this");
    add_word(*keyed("exists", "tell whether a key has a value", exists_.key), "more", exists_.more,
             "further keys", false);
    CLI::App* scan = app_.add_subcommand("scan", "list the keys of one bucket, in order");
    add_word(*scan, "bucket", scan_.bucket,
             "what the keys have before their last '/': foo, or foo/, lists foo/1");
    scan->add_option("--limit", scan_.limit, "keys at most; 0 = all")->capture_default_str();
    typed(scan->add_option("--cursor", scan_.cursor, "go on where an earlier scan stopped"),
          Takes::kBytes);
    typed(scan->add_option("--from", scan_.from, "the first key that counts"), Takes::kBytes);
    typed(scan->add_option("--to", scan_.to, "the first key that counts no more"), Takes::kBytes);
    scan->add_flag("--reverse", scan_.reverse, "in descending order");
    scan->add_flag("--keys-only", scan_.keys_only, "print no values");
    scan->add_flag("--count", scan_.count, "print how many there are, and nothing else");
    scan->add_option("--as-of", scan_.as_of, kAsOfHelp);
    declare_connect(*scan, connect_);
    declare_connect(*app_.add_subcommand("status", "show the nodes and their partitions"),
                    connect_, /*keys=*/false);
    CLI::App* members = app_.add_subcommand("members", "show or change who holds the data");
    members->add_option("what", members_.what, "list | add | remove | promote");
    members->add_option(
        "name", members_.name,
        "the member to remove, or the learner that is to vote; add: HOST:PORT of a server that was "
        "started with --join wait");
    members->add_flag("--learner", members_.learner,
                      "add: it holds everything and votes on nothing, until promoted");
    members->add_flag("--force", members_.force,
                      "remove: also a member that is up while another one is down");
    declare_connect(*members, connect_, /*keys=*/false);
    CLI::App* scrub = app_.add_subcommand(
        "scrub",
        "have nodes read back and verify what is on their disks, and repair it; waits for the end");
    scrub->add_option("--node", scrub_.node, "the name of one node; without it, all that answer");
    declare_connect(*scrub, connect_, /*keys=*/false);
    CLI::App* move =
        app_.add_subcommand("move-leader", "make another node lead a partition; no request fails");
    move->add_option("partition", partition_, "its number, as 'status --json' has it")->required();
    move->add_option("node", move_leader_.node, "the name of the node that is to lead")->required();
    declare_connect(*move, connect_, /*keys=*/false);
  }

  void declare_bench() {
    CLI::App* app = app_.add_subcommand("bench", "measure throughput and latency");
    app->add_option("--workload", raw_bench_.workload, 
                    "put | get | mixed | ttl (puts that expire) | lease (puts under one) | as-of "
                    "(gets at one time) | list (100 names each) | ycsb-a to ycsb-f (YCSB's mixes) | "
                    "lock (and unlock) | hand-over (of "
                    "one lock that all want) | seq | txn (reads two keys of a partition and writes them) | "
                    "txn-spread (any two) | txn-once (two conditions and two writes in one "
                    "request) | script (three statements about two keys of a partition) | script-txn (the "
                    "same as a transaction of the client) | script-turn (the same with ephemeral "
                    "keys) | transfer (between two of --keys accounts, in random order) | "
                    "transfer-script (the same as a script) | watch (as many watches as connections)")
        ->capture_default_str();
    app->add_option("--protocol", bench_.protocol,
                    "native | http | grpc | v1 | redis. All but native are for put, get, mixed and "
                    "YCSB's mixes except ycsb-e, and spread "
                    "the connections over --endpoints: for http, grpc and v1 the ports that 'kahuna server "
                    "--http' opens (default: 127.0.0.1:8081), for redis those of --redis, or a Redis "
                    "server (default: 127.0.0.1:2074)")
        ->capture_default_str();
    app->add_option("--connections", bench_.connections, "concurrent connections")
        ->capture_default_str();
    app->add_option("--pipeline", bench_.pipeline, "operations in flight per connection")
        ->capture_default_str();
    app->add_option("--clients", bench_.clients,
                    "client objects they share; 0 = one per connection")
        ->capture_default_str();
    app->add_option("--value-size", bench_.value_bytes, "bytes per value")->capture_default_str();
    app->add_option("--keys", bench_.keys, "distinct keys")->capture_default_str();
    app->add_option("--distribution", raw_bench_.distribution,
                    "uniform | zipf | latest: how keys are drawn (default: latest for ycsb-d, zipf "
                    "for YCSB's other mixes, otherwise uniform)");
    app->add_option("--fill", raw_bench_.fill,
                    "auto (write the keys first if the workload reads them and they are missing) | "
                    "always | never | only (write them if they are missing, and measure nothing)")
        ->capture_default_str();
    typed(app->add_option("--prefix", bench_.prefix, "what the keys start with"), Takes::kBytes)
        ->capture_default_str();
    app->add_option("--duration", raw_bench_.duration, "time measured: seconds, or 2m")
        ->capture_default_str();
    app->add_option("--warmup", raw_bench_.warmup, "time before that")->capture_default_str();
    app->add_flag("--stages", bench_.stages,
                  "also print when writes reached each stage inside the servers");
    app->add_option(
           "--rate", bench_.rate,
           "operations per second, started on schedule however slow the answers, and timed "
           "from the schedule; 0 = each waits for the one before")
        ->capture_default_str();
    declare_connect(*app, connect_);
  }

  void declare_local() {
    CLI::App* app =
        app_.add_subcommand("local", "run a cluster on this machine, in the foreground");
    app->add_option("--nodes", local_.nodes, "nodes (default: 3, or what DIR holds)");
    typed(app->add_option("--data", local_.data, "directory; reused when it is there"),
          Takes::kPath)
        ->capture_default_str();
    app->add_option("--partitions", local_.partitions,
                    "user partitions of a new cluster (default: 16)");
    app->add_option("--loops", local_.loops, "event loops of each node (default: its share of the cores)");
    app->add_option("--base-port", local_.base_port,
                    "port of the first node; 10 more for each further one (default: 2073)");
    app->add_flag("--etcd", local_.etcd, "serve etcd's clients too, from port 2379 on");
    app->add_option("--engine", local_.engine, "rocks | memory")->capture_default_str();
    app->add_option("--io", local_.io, "uring | epoll")->capture_default_str();
    app->add_flag("--json", connect_.json, "print JSON when the cluster is ready");
  }

  // A line, or "".
  std::string suggestion(const Words& words) const {
    if (words.size() < 2 || words[1].starts_with('-')) return "";
    // The names that users of other stores know.
    static const std::map<std::string, std::string> kSynonyms{
        {"set", "put"},   {"del", "delete"}, {"rm", "delete"},     {"ls", "list"},
        {"keys", "list"}, {"incr", "add"},   {"expire", "extend"}, {"snapshot", "backup"}};
    std::vector<std::string> verbs;
    for (const CLI::App* verb : app_.get_subcommands(nullptr)) {
      if (verb->get_name() == words[1]) return "";
      verbs.push_back(verb->get_name());
    }
    const std::string guess =
        kSynonyms.contains(words[1]) ? kSynonyms.at(words[1]) : nearest(words[1], verbs);
    return guess.empty() ? "" : "Did you mean 'kahuna " + guess + "'?\n";
  }

  Result<Invocation> collect() {
    Invocation invocation;
    const CLI::App* called = app_.get_subcommands().front();
    RETURN_IF_ERROR(refuse_misspelt_variables(*called));
    if (put_.if_revision.value_or(0) < -1 || delete_.if_revision.value_or(0) < -1)
      return fail(ErrorCode::kInvalid,
                  "--if-revision is 0 or more, or -1 for a key that was never written");
    if (const CLI::Option* endpoints = called->get_option_no_throw("--endpoints")) {
      ASSIGN_OR_RETURN(invocation.connect, check_connect(connect_, endpoints->count() > 0));
    }
    const std::string verb = called->get_name();
    if (const std::shared_ptr<Verb> other = find(verb)) {
      RETURN_IF_ERROR(other->check());
      invocation.verb = VerbOptions{other};
    } else if (verb == "put") {
      if (!put_.ttl.empty()) RETURN_IF_ERROR(check_ttl(put_));
      if (put_.if_absent && put_.if_exists)
        return fail(ErrorCode::kInvalid, "--nx and --xx exclude each other");
      if (put_.more.size() % 2 != 0)
        return fail(ErrorCode::kInvalid,
                    shell_word(put_.more.back()) + " has no value: write a value after each key");
      for (size_t value = 1; value < put_.more.size(); value += 2)
        if (put_.more[value] == "-")
          return fail(ErrorCode::kInvalid, "only the first value can be -, for standard input");
      if (!put_.more.empty() && !put_.lease.empty())
        return fail(ErrorCode::kInvalid, "--lease goes with one key at a time");
      if (!put_.lease.empty() && (!put_.ttl.empty() || put_.keep_ttl))
        return fail(ErrorCode::kInvalid, "--lease says when the key goes: leave out --ttl");
      if (!put_.lease.empty() && !client::lease_id(put_.lease))
        return fail(ErrorCode::kInvalid, "--lease: write what 'kahuna lease grant' printed");
      if (put_.value == "-") {
        ASSIGN_OR_RETURN(put_.value, read_value());
      }
      invocation.verb = put_;
    } else if (verb == "get") {
      if (!get_.more.empty() && (get_.raw || get_.revision || !get_.as_of.empty()))
        return fail(ErrorCode::kInvalid, "--raw, --revision and --as-of go with one key at a time");
      if (get_.raw && connect_.json)
        return fail(ErrorCode::kInvalid, "--raw and --json exclude each other");
      if (!get_.as_of.empty()) RETURN_IF_ERROR(read_moment("--as-of", get_.as_of));
      if (get_.revision && (*get_.revision < 0 || !get_.as_of.empty()))
        return fail(ErrorCode::kInvalid,
                    "--revision is 0 or more, and does not go with --as-of: a revision is of one time");
      invocation.verb = get_;
    } else if (verb == "delete") {
      if ((delete_.prefix || !delete_.more.empty()) && (delete_.if_value || delete_.if_revision))
        return fail(ErrorCode::kInvalid, "conditions go with one key at a time");
      if (delete_.prefix && !delete_.more.empty())
        return fail(ErrorCode::kInvalid, "--prefix takes one prefix at a time");
      if (deletes_all_ != (delete_.prefix && delete_.key.empty()))
        return fail(
            ErrorCode::kInvalid,
            deletes_all_
                ? "--all goes with --prefix '' only"
                : "the prefix is empty (is a variable unset?); add --all to delete every key");
      invocation.verb = delete_;
    } else if (verb == "exists") {
      invocation.verb = exists_;
    } else if (verb == "scan") {
      if (!scan_.as_of.empty()) RETURN_IF_ERROR(read_moment("--as-of", scan_.as_of));
      if (scan_.count && (scan_.keys_only || scan_.limit > 0))
        return fail(ErrorCode::kInvalid, "--count counts all keys, and prints none");
      invocation.verb = scan_;
    } else if (verb == "status") {
      invocation.verb = StatusOptions();
    } else if (verb == "members") {
      const std::vector<std::string> words = {"list", "add", "remove", "promote"};
      if (members_.what.empty())
        return fail(ErrorCode::kInvalid,
                    "say what: kahuna members list | add HOST:PORT | remove NAME | promote NAME");
      RETURN_IF_ERROR(one_of("the word after 'members'", members_.what, words));
      if (members_.name.empty() != (members_.what == "list"))
        return fail(ErrorCode::kInvalid,
                    members_.what == "list"
                        ? "'members list' takes no name"
                        : "name the member: kahuna members " + members_.what +
                              (members_.what == "add" ? " HOST:PORT" : " NAME"));
      if (members_.learner && members_.what != "add")
        return fail(ErrorCode::kInvalid, "--learner goes with 'members add' only");
      if (members_.force && members_.what != "remove")
        return fail(ErrorCode::kInvalid, "--force goes with 'members remove' only");
      if (members_.what == "add") {
        ASSIGN_OR_RETURN(const Address address, read_address("members add", members_.name));
        members_.name = to_string(address);
      }
      invocation.verb = members_;
    } else if (verb == "move-leader") {
      if (!assign(move_leader_.partition, console::Setting::kNumber, partition_, ""))
        return fail(ErrorCode::kInvalid,
                    "'" + partition_ +
                        "' is not a partition: write its number, as 'kahuna status --json' has it "
                        "(kahuna move-leader 3 n1)");
      invocation.verb = move_leader_;
    } else if (verb == "scrub") {
      invocation.verb = scrub_;
    } else if (verb == "bench") {
      RETURN_IF_ERROR(check_bench(raw_bench_, bench_));
      // KAHUNA_ENDPOINTS names other ports than those of HTTP and Redis.
      if (called->count("--endpoints") == 0 && bench_.protocol != "native")
        invocation.connect.endpoints = {
            {"127.0.0.1", bench_.protocol == "redis" ? kLocalRedisPort : kLocalHttpPort}};
      invocation.verb = bench_;
    } else if (verb == "local") {
      RETURN_IF_ERROR(one_of("--engine", local_.engine, {"rocks", "memory"}));
      RETURN_IF_ERROR(one_of("--io", local_.io, {"uring", "epoll"}));
      if (local_.nodes && (*local_.nodes < 1 || *local_.nodes > 25)) {
        return fail(ErrorCode::kInvalid, "--nodes must be 1..25");
      }
      invocation.connect.json = connect_.json;
      invocation.verb = local_;
    } else if (verb == "server") {
      ASSIGN_OR_RETURN(invocation.verb, check_server(server_));
    } else if (verb == "version") {
      invocation.verb = VersionOptions();
    } else if (verb == "completion") {
      RETURN_IF_ERROR(one_of("the shell", shell_, {"bash"}));
      invocation.verb = CompletionOptions();
    } else {
      return fail(ErrorCode::kInvalid, "'" + verb + "' is not part of this build");
    }
    return invocation;
  }

  static Result<> check_ttl(const PutOptions& put) {
    ASSIGN_OR_RETURN(const Duration ttl, read_duration("--ttl", put.ttl));
    if (ttl < Duration::millis(1))
      return fail(ErrorCode::kInvalid, "--ttl must be 1ms or more; leave it out for a key that stays");
    if (put.keep_ttl) return fail(ErrorCode::kInvalid, "--ttl and --keep-ttl exclude each other");
    return {};
  }

  // `kahuna put KEY -`. Reads no more than a value may have.
  static Result<std::string> read_value() {
    Result<std::string> value = console::read_standard_input(client::kValueBytesMax);
    if (!value && value.error().code == ErrorCode::kTooLarge)
      return fail(client::value_too_large());
    return value;
  }

  const std::vector<std::shared_ptr<Verb>> verbs_ = make_verbs();
  CLI::App app_;
  bool json_ = false;  // asked for, as far as can be told before the command line is understood
  RawConnect connect_;
  PutOptions put_;
  bool deletes_all_ = false;
  GetOptions get_;
  DeleteOptions delete_;
  ExistsOptions exists_;
  ScanOptions scan_;
  MembersOptions members_;
  MoveLeaderOptions move_leader_;
  std::string partition_;  // to be one's number
  ScrubOptions scrub_;
  RawBench raw_bench_;
  BenchOptions bench_;
  LocalOptions local_;
  RawServer server_;
  std::set<std::string> configured_;
  std::string shell_;
};

}  // namespace

std::expected<Invocation, int> parse(int argc, char** argv, const ConnectOptions* usual) {
  return parse(Words(argv, argv + argc), usual);
}

std::expected<Invocation, int> parse(const std::vector<std::string>& words,
                                     const ConnectOptions* usual) {
  return Parser(usual).run(words);
}

std::vector<std::string> names_of(const std::vector<VerbInfo>& verbs) {
  std::vector<std::string> names;
  for (const VerbInfo& verb : verbs) names.push_back(verb.name);
  return names;
}

std::vector<VerbInfo> list_verbs() {
  return Parser(nullptr).list();
}

}  // namespace kahuna::cli
