#include "kahuna/cli/data/keyspace_files.h"

#include <algorithm>
#include <map>

#include "kahuna/cli/output/json.h"
#include "kahuna/console/output.h"
#include "runtime/hash.h"
#include "runtime/reason.h"

namespace kahuna::cli {
namespace {

using KeyspaceRequest = keyspace::Request::What;

Result<uint64_t> granted_ms(KeyspaceClient& client, const std::string& name, int64_t lease) {
  ASSIGN_OR_RETURN(const auto reply,
                   client.ask(name, {.what = KeyspaceRequest::kShowLease, .leases = {lease}}));
  // A lease that has expired since the export's revision gets the shortest time to live.
  return std::max(reply.leases.at(0).granted_seconds, keyspace::kLeaseSecondsMin) * 1000;
}

// Entries with a time to live and no lease share one new lease per time. `revision` distinguishes
// batches.
int64_t lease_for(const KeyEntry& entry, int64_t revision) {
  if (entry.lease != 0 || entry.ttl_ms == 0) return entry.lease;
  return int64_t(hash64(as_bytes(std::to_string(entry.ttl_ms)), revision) >> 1 | 1);
}

Result<keyspace::Reply> put_batch(KeyspaceClient& client, const std::string& name, int64_t revision,
                                  std::span<const KeyEntry> entries, bool if_absent) {
  using keyspace::Step;
  keyspace::Request batch{.step = {.what = Step::What::kTxn}},
      renewal{.what = KeyspaceRequest::kRenew};
  for (const KeyEntry& entry : entries) {
    const int64_t lease = lease_for(entry, revision), seconds = int64_t(entry.ttl_ms + 999) / 1000;
    if (lease != 0 && std::ranges::count(renewal.leases, lease) == 0) {
      renewal.leases.push_back(lease);
      RETURN_IF_ERROR(
          client.ask(name, {.what = KeyspaceRequest::kGrant, .leases = {lease}, .seconds = seconds},
                     keyspace::Refusal::kLeaseExists));
    }
    batch.step.then.push_back(
        {.what = Step::What::kTxn, .then = {{Step::What::kPut, {entry.key}, entry.value, lease}}});
    if (if_absent) batch.step.then.back().compares = {{.keys = {entry.key}}};
  }
  if (!renewal.leases.empty()) RETURN_IF_ERROR(client.ask(name, renewal));
  return client.ask(name, batch);
}

size_t batch_size(std::span<const KeyEntry> entries) {
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(entries.size(), keyspace::kBranchStepsMax - 1); ++count) {
    bytes += 2 * entries[count].key.size() + entries[count].value.size();
    if (count > 0 && bytes > keyspace::kRequestBytesMax) break;
  }
  return count;
}

}  // namespace

Result<> export_keyspace(KeyspaceClient& client, const std::string& name, const std::string& prefix,
                         int64_t revision, bool as_csv) {
  std::map<int64_t, uint64_t> ttl_ms{{0, 0}};  // by lease
  bool has_begun = false;
  return client.read(name, prefix, revision, [&](keyspace::Reply& page) -> Result<> {
    if (!std::exchange(has_begun, true)) {
      const int64_t at = revision != 0 ? revision : page.status.revision;
      as_csv ? console::write(kCsvHeader)
             : print_json(Object().text("keyspace", name).number("revision", at));
    }
    for (keyspace::Pair& pair : page.step.pairs) {
      if (!ttl_ms.contains(pair.lease)) {
        ASSIGN_OR_RETURN(ttl_ms[pair.lease], granted_ms(client, name, pair.lease));
      }
      const KeyEntry entry{.key = std::move(pair.key),
                           .value = std::move(pair.value),
                           .ttl_ms = ttl_ms[pair.lease],
                           .lease = pair.lease};
      console::write(as_csv ? csv_line(entry) : json_line(entry));
    }
    return {};
  });
}

void warn_of_keyspaces(KeyspaceClient& client) {
  const auto names = client.names();
  if (names && names->empty()) return;
  console::print_error(
      "kahuna: this export leaves out the keyspaces of etcd's clients ({}); export each with "
      "--keyspace NAME\n",
      !names               ? "if there are any"
      : names->size() == 1 ? names->front()
                           : fmt::format("{} and {} more", names->front(), names->size() - 1));
}

Result<int64_t> take_revision_line(std::string& text) {
  const size_t start = std::min(text.find_first_not_of(" \t\r\n"), text.size());
  const std::string_view line =
      std::string_view(text).substr(start, text.find_first_of("\r\n", start) - start);
  const Result<Json> head = parse_json(line);
  if (!head || head->names.size() != 2 || (*head)["keyspace"].text.empty() ||
      (*head)["revision"].text.empty())
    return 0;
  text.erase(start, line.size());
  return read_bounded("the revision in the first line", (*head)["revision"].text,
                      keyspace::kFirstRevisionMax);
}

Result<size_t> import_keyspace(KeyspaceClient& client, const std::string& name, int64_t revision,
                               std::span<const KeyEntry> entries, bool if_absent,
                               uint64_t bytes_max) {
  RETURN_IF_ERROR(client.create(name, revision, KeyspaceClient::kUsualHistorySeconds));
  Result<keyspace::Reply> last = client.ask(name, {.what = KeyspaceRequest::kStatus});
  if (!last) return fail(last.error());
  if (last->status.revision < revision)
    console::print_error(
        "kahuna: '{}' exists at revision {}, below the file's {}; restart the clients that move to "
        "it\n",
        name, last->status.revision, revision);
  size_t written = 0;
  while (!entries.empty()) {
    const auto batch = entries.first(batch_size(entries));
    if (bytes_max > 0 && static_cast<uint64_t>(last->status.bytes) >= bytes_max)
      return fail(stopped_in(batch, {ErrorCode::kTooLarge, Reason::kQuota,
                                     "the quota of the keyspace '" + name +
                                         "' is used up; raise it with 'kahuna quota set'"}));
    last = put_batch(client, name, last->status.revision, batch, if_absent);
    if (!last) return fail(stopped_in(batch, last.error()));
    written += std::ranges::count(last->step.replies, true, &keyspace::StepReply::succeeded);
    entries = entries.subspan(batch.size());
  }
  return written;
}

}  // namespace kahuna::cli
