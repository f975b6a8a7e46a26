#include "kahuna/gateway/compat/failed_readers.h"

#include <utility>

namespace kahuna::gateway::compat {

void FailedReaders::add(std::string user, std::string first_key, txn::Restart restart, Time now) {
  size_t bytes = first_key.size();
  for (const auto& [from, to] : restart.certain) bytes += from.size() + to.size();
  readers_.push_front(
      {std::move(user), std::move(first_key), std::move(restart), bytes, now + kRemembered});
  bytes_ += bytes;
  trim(now);
}

txn::Restart FailedReaders::find(const std::string& user, const std::string& first_key, Time now) {
  trim(now);
  for (const Reader& reader : readers_)
    if (reader.first_key == first_key && reader.user == user) return reader.restart;
  return {};
}

void FailedReaders::trim(Time now) {
  while (!readers_.empty() &&
         (readers_.back().until < now || readers_.size() > kReadersMax || bytes_ > kBytesMax)) {
    bytes_ -= readers_.back().bytes;
    readers_.pop_back();
  }
}

}  // namespace kahuna::gateway::compat
