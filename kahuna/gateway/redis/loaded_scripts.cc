#include "kahuna/gateway/redis/loaded_scripts.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/text/encoding.h"
#include "runtime/digest.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kLoadsMax = 64;

bool is_load(const Entry& entry) {
  const Args args = entry.args();
  return entry.command != nullptr && entry.command->name == "script" && args.size() == 3 &&
         is_keyword(args[1], "load");
}

std::string hash_of(const Entry& load) {
  return text::to_hex(sha1(load.args()[2]));
}

}  // namespace

bool LoadedScripts::counts(const Entry& entry, const Cache& cache) const {
  if (!is_load(entry)) return false;
  const auto found =
      std::ranges::find_if(loads_, [&](const Load& load) { return *load.text == entry.args()[2]; });
  return found != loads_.end() && cache.find(found->sha) == found->text;
}

Reply LoadedScripts::reply_to(const Entry& entry) {
  SOMETIMES(redis_pipeline_repeats_a_script_load);
  return Reply::bulk(hash_of(entry));
}

void LoadedScripts::on_start(const Entry& entry, const Cache& cache) {
  if (!is_load(entry)) return;
  std::string sha = hash_of(entry);
  Cache::Text text = cache.find(sha);
  std::erase_if(loads_, [&](const Load& load) { return load.sha == sha; });
  if (!text) return;
  if (loads_.size() == kLoadsMax) loads_.erase(loads_.begin());
  loads_.push_back({std::move(sha), std::move(text)});
  is_loading_ = true;
}

void LoadedScripts::end_load(const Reply& reply) {
  is_loading_ = false;
  if (reply.kind == Reply::Kind::kError) loads_.pop_back();
}

}  // namespace kahuna::gateway::redis
