#include "kahuna/node/auth/passwords.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "kahuna/access/secrets.h"
#include "kahuna/accounts/hashes.h"
#include "runtime/digest.h"

namespace kahuna::node {
namespace {

// Unknown users share one hash. Without the name, a quick refusal would reveal an unknown user.
std::string digest_of_claim(const Passwords::Claim& claim) {
  std::string text =
      std::to_string(claim.user.size()) + ":" + std::to_string(claim.hash.size()) + ":";
  return sha256(text.append(claim.user).append(claim.hash).append(claim.password));
}

std::array<std::string, 3> password_sources(const Address& from, std::string_view user) {
  return {"host " + from.host, "user " + std::string(user), "connection " + to_string(from)};
}

void refuse_password(Passwords::Checked& done) {
  done(fail(ErrorCode::kOverloaded,
            "too many passwords wait to be checked; try again, or use a token"));
}

}  // namespace

std::optional<bool> Passwords::remembered(const Claim& claim) const {
  return cache_.find(digest_of_claim(claim));
}

void Passwords::check(const Address& from, const Claim& claim, Checked done) {
  const std::string digest = digest_of_claim(claim);
  if (const std::optional<bool> matches = cache_.find(digest)) return done(*matches);
  const auto queued = std::ranges::find(queue_, digest, &Job::digest);
  if (queued != queue_.end() || (running_ && running_->digest == digest)) {
    std::vector<Checked>& waiting = (queued != queue_.end() ? *queued : *running_).waiting;
    return waiting.size() < kWaitingMax ? waiting.push_back(std::move(done))
                                        : refuse_password(done);
  }
  auto work = [hash = std::string(claim.hash), password = std::string(claim.password)] {
    return accounts::matches(hash, password);
  };
  add({digest, password_sources(from, claim.user), std::move(work)}, std::move(done));
}

void Passwords::hash(const Address& from, std::string password, bool is_for_etcd,
                     Callback<void(Result<std::string>)> done) {
  const auto hash = std::make_shared<std::string>();
  auto work = [hash, is_for_etcd, password = std::move(password)] {
    *hash = is_for_etcd && accounts::fits_bcrypt(password) ? accounts::hash_with_bcrypt(password)
                                                           : access::hash_password(password);
    return true;
  };
  add({"", password_sources(from, ""), std::move(work)},
      [hash, done = std::move(done)](const Result<bool>& ran) mutable {
        ran ? done(*hash) : done(fail(ran.error()));
      });
}

void Passwords::add(Job job, Checked done) {
  if (attempts_.size() >= kSourcesMax) attempts_.clear();
  for (const std::string& source : job.sources) ++attempts_[source];
  job.waiting.push_back(std::move(done));
  queue_.push_front(std::move(job));
  if (!running_) return run_next();
  if (queue_.size() <= kJobsMax) return;
  const auto last =
      std::ranges::max_element(queue_, {}, [this](const Job& each) { return rank(each); });
  std::vector<Checked> refused = std::move(last->waiting);
  queue_.erase(last);
  std::ranges::for_each(refused, refuse_password);
}

std::array<size_t, 3> Passwords::rank(const Job& job) const {
  std::array<size_t, 3> counts{};
  for (size_t i = 0; i < counts.size(); ++i)
    if (const auto found = attempts_.find(job.sources[i]); found != attempts_.end())
      counts[i] = found->second;
  return counts;
}

void Passwords::run_next() {
  if (queue_.empty()) return attempts_.clear();
  const auto next =
      std::ranges::min_element(queue_, {}, [this](const Job& each) { return rank(each); });
  running_ = std::move(*next);
  queue_.erase(next);
  const auto matches = std::make_shared<bool>(false);
  offload_.run(
      [matches, work = std::move(running_->work)]() mutable {
        static std::mutex one_at_a_time;  // PWD1, among the loops
        const std::scoped_lock lock(one_at_a_time);
        *matches = work();
      },
      lifetime_.guard([this, matches] { finish(*matches); }));
}

void Passwords::finish(bool matches) {
  Job ended = *std::exchange(running_, std::nullopt);
  if (!ended.digest.empty()) cache_.add(ended.digest, matches);
  for (const std::string& source : ended.sources)
    if (size_t& count = attempts_[source]; matches && count > 0) --count;
  std::list<Job> overdue;
  for (auto next = queue_.begin(); next != queue_.end();)
    if (const auto job = next++; !job->digest.empty() && ++job->overtaken >= kOvertakenMax)
      overdue.splice(overdue.end(), queue_, job);
  run_next();
  for (Checked& done : ended.waiting) done(matches);
  for (Job& job : overdue) std::ranges::for_each(job.waiting, refuse_password);
}

}  // namespace kahuna::node
