#include "kahuna/node/auth/passwords.h"

#include <algorithm>
#include <mutex>

#include "kahuna/access/secrets.h"
#include "runtime/digest.h"

namespace kahuna::node {

bool Passwords::has_matched(const std::string& hash, const std::string& password) const {
  return matched_.contains(sha256(hash + password));
}

void Passwords::check(const std::string& hash, const std::string& password, Checked done) {
  const std::string digest = sha256(hash + password);
  const auto same = std::ranges::find(checks_, digest, &Check::digest);
  if (same == checks_.end() ? checks_.size() >= kChecksMax : same->waiting.size() >= kWaitingMax)
    return done(fail(ErrorCode::kOverloaded,
                     "too many passwords wait to be checked; try again, or use a token"));
  if (same != checks_.end()) return same->waiting.push_back(std::move(done));
  checks_.push_back({digest, hash, password, {}});
  checks_.back().waiting.push_back(std::move(done));
  if (checks_.size() == 1) run_first();
}

void Passwords::run_first() {
  const auto matches = std::make_shared<bool>(false);
  offload_.run(
      [matches, hash = checks_.front().hash, password = checks_.front().password] {
        static std::mutex one_at_a_time;  // PWD1, among the loops
        const std::scoped_lock lock(one_at_a_time);
        *matches = access::matches(hash, password);
      },
      lifetime_.guard([this, matches] {
        Check ended = std::move(checks_.front());
        checks_.pop_front();
        if (matched_.size() >= kRememberedMax) matched_.clear();
        if (*matches) matched_.insert(ended.digest);
        if (!checks_.empty()) run_first();
        for (Checked& done : ended.waiting) done(*matches);
      }));
}

}  // namespace kahuna::node
