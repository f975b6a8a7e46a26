#include "kahuna/node/handlers/activity_report.h"

#include <algorithm>
#include <ranges>

#include "kahuna/keyspace/prefixes.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/usage.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"

namespace kahuna::node {
namespace {

// The key of a request that one loop sends to another.
constexpr std::string_view kOneLoop = "loop";
constexpr double kRateUnits = 1000;

// The bytes that name the database or keyspace of a sampled key, or that mark a lock or sequence.
size_t scope_bytes(std::string_view name) {
  for (const std::string_view mark : {partition::kLockPrefix, partition::kSequencePrefix})
    if (name.starts_with(mark)) return mark.size();
  return name.size() - partition::split_database(keyspace::split_grant(name).second).key.size();
}

ActivityReport report_of_loop(Activity& activity, const LockQueues& locks, std::string_view prefix,
                              Time now) {
  ActivityReport report;
  const auto count = [now](const Sampler& sampler, const Sampler::Sample& sample,
                           ActivityReport::Rate& rate) {
    (sample.writes ? rate.writes : rate.reads) += sample.weight / sampler.seconds(now);
  };
  for (const Sampler::Sample& sample : activity.keys.recent(now)) {
    const size_t scope = scope_bytes(sample.name);
    const std::string_view key = std::string_view(sample.name).substr(scope);
    if (!key.starts_with(prefix)) continue;
    count(activity.keys, sample, report.all);
    count(activity.keys, sample, report.keys[sample.name]);
    if (const size_t group = partition::group_bytes(key, prefix.size()); group > 0)
      count(activity.keys, sample, report.prefixes[sample.name.substr(0, scope + group)]);
  }
  for (const Sampler::Sample& sample : activity.contended.recent(now))
    if (std::string_view(sample.name).substr(scope_bytes(sample.name)).starts_with(prefix))
      count(activity.contended, sample, report.contended[sample.name]);
  for (const Sampler::Sample& sample : activity.users.recent(now))
    count(activity.users, sample, report.users[sample.name]);
  report.waits = locks.first_waiters();
  std::ranges::copy(activity.waits.recent(now), std::back_inserter(report.waits));
  std::erase_if(report.waits, [prefix](const LockWait& wait) {
    return !std::string_view(wait.lock).substr(scope_bytes(wait.lock)).starts_with(prefix);
  });
  return report;
}

text::Object rate_json(const ActivityReport::Rate& rate) {
  text::Object out;
  out.number("reads", static_cast<uint64_t>(rate.reads * kRateUnits));
  return out.number("writes", static_cast<uint64_t>(rate.writes * kRateUnits));
}

void add_rate(ActivityReport::Rate& rate, const text::Reader& in) {
  rate.reads += static_cast<double>(in.natural("reads")) / kRateUnits;
  rate.writes += static_cast<double>(in.natural("writes")) / kRateUnits;
}

}  // namespace

std::vector<std::pair<std::string, ActivityReport::Rate>> ActivityReport::first(const Rates& rates,
                                                                                size_t count) {
  std::vector<std::pair<std::string, Rate>> sorted(rates.begin(), rates.end());
  std::ranges::stable_sort(sorted, std::greater(),
                           [](const auto& each) { return each.second.total(); });
  sorted.resize(std::min(sorted.size(), count));
  return sorted;
}

std::vector<LockWait> ActivityReport::longest_waits(size_t count) const {
  std::vector<LockWait> sorted = waits;
  std::ranges::stable_sort(sorted, std::greater(), &LockWait::length);
  sorted.resize(std::min(sorted.size(), count));
  return sorted;
}

std::string ActivityReport::encode() const {
  text::Object out = rate_json(all);
  for (const auto& [field, rates] : {std::pair("keys", &keys),
                                     {"prefixes", &prefixes},
                                     {"users", &users},
                                     {"contended", &contended}}) {
    std::vector<std::string> rows;
    for (const auto& [name, rate] : first(*rates, kRowsMax))
      rows.push_back(rate_json(rate).bytes("name", name).take());
    out.list(field, std::move(rows));
  }
  std::vector<std::string> rows;
  for (const LockWait& wait : longest_waits(kRowsMax))
    rows.push_back(text::Object()
                       .bytes("lock", wait.lock)
                       .bytes("owner", wait.owner)
                       .number("ms", wait.length().millis())
                       .number("end", wait.end)
                       .take());
  return out.list("waits", std::move(rows)).take() + "\n";
}

void ActivityReport::add(std::string_view lines) {
  for (const auto line : std::views::split(lines, '\n')) {
    const auto in = text::Reader::parse(std::string_view(line.begin(), line.end()));
    if (!in) continue;
    const auto rows = [&in](std::string_view field) {
      return in->objects(field).value_or(std::vector<text::Reader>());
    };
    add_rate(all, *in);
    for (const auto& [field, rates] : {std::pair("keys", &keys),
                                       {"prefixes", &prefixes},
                                       {"users", &users},
                                       {"contended", &contended}})
      for (const text::Reader& row : rows(field))
        add_rate((*rates)[row.bytes("name").value_or("")], row);
    for (const text::Reader& row : rows("waits"))
      waits.push_back({row.bytes("lock").value_or(""), row.bytes("owner").value_or(""), Time(),
                       Time() + Duration::millis(row.integer("ms")),
                       LockWait::End{static_cast<uint8_t>(row.integer("end"))}});
  }
}

void serve_activity(Host& host, Service& service, const LockQueues& locks) {
  const auto serve = [&host, &service, &locks](Call&& call) {
    struct Collection {
      Respond done;
      size_t left = 1;
      ActivityReport report;
      void add(std::string_view part) {
        report.add(part);
        if (--left == 0) done({.answer = Answer::kDone, .body = report.encode()});
      }
    };
    const std::string& prefix = call.request.command.body;
    const auto all = std::make_shared<Collection>(std::move(call.done));
    const size_t loops =
        host.loops && call.request.command.key != kOneLoop ? host.loops->count() : 0;
    for (size_t loop = 0; loop < loops; ++loop) {
      if (loop == service.view().loop()) continue;
      ++all->left;
      service.send_to_loop(
          loop,
          {.command = {.kind = kActivityRequest, .key = std::string(kOneLoop), .body = prefix},
           .own = true},
          [all](const Response& response) { all->add(response.body); });
    }
    all->add(report_of_loop(service.activity(), locks, prefix, host.clock->now()).encode());
  };
  service.handlers().add(kActivityRequest, {.name = "activity",
                                            .permission = partition::Permission::kAdmin,
                                            .runs_on = Place::kAnyNode,
                                            .sender = Sender::kNode,
                                            .on_every_loop = true,
                                            .serve = serve});
}

}  // namespace kahuna::node
