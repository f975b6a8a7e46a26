#include "kahuna/client/many.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "kahuna/client/batches.h"

namespace kahuna::client {
namespace {

constexpr size_t kAtOnce = 256;  // concurrent requests
constexpr uint32_t kPageKeys = 1000;

// Calls send(i, done) for each index, so many at a time.
template <class T, class Send>
class Gathering : public std::enable_shared_from_this<Gathering<T, Send>> {
 public:
  Gathering(size_t count, Send send, All<T> done)
      : count_(count), send_(std::move(send)), done_(std::move(done)), results_(count) {}

  void begin() {
    if (count_ == 0) return done_({});
    for (size_t i = 0; i < std::min(count_, kAtOnce); ++i) next();
  }

 private:
  void next() {
    if (started_ == count_) return;
    const size_t place = started_++;
    send_(place, [self = this->shared_from_this(), place](Result<T> result) {
      self->take(place, std::move(result));
    });
  }
  void take(size_t place, Result<T> result) {
    results_[place].emplace(std::move(result));
    if (++finished_ < count_) return next();
    std::vector<Result<T>> all;
    all.reserve(count_);
    for (std::optional<Result<T>>& each : results_) all.push_back(*std::move(each));
    done_(std::move(all));
  }

  const size_t count_;
  Send send_;
  All<T> done_;
  std::vector<std::optional<Result<T>>> results_;
  size_t started_ = 0, finished_ = 0;
};

template <class T, class Send>
void gather(size_t count, Send send, All<T> done) {
  std::make_shared<Gathering<T, Send>>(count, std::move(send), std::move(done))->begin();
}

class Removal : public std::enable_shared_from_this<Removal> {
 public:
  Removal(Client& client, std::string prefix, Callback<void(Result<uint64_t>)> done)
      : client_(client),
        writer_(std::make_shared<BatchWriter>(client)),
        prefix_(std::move(prefix)),
        done_(std::move(done)) {}

  void next_page() {
    how_.limit = kPageKeys;
    list(client_, prefix_, how_, [self = shared_from_this()](Result<Listing> page) {
      if (!page) return self->done_(fail(std::move(page.error())));
      self->how_.from = page->next;
      if (!self->began_) self->began_ = page->at;
      // Each page is read at the present, so the removal needs no snapshot that could expire.
      if (*self->began_ > kTimelineBegins)
        std::erase_if(page->items,
                      [&](const Listed& item) { return item.version > *self->began_; });
      self->add(std::move(page->items));
    });
  }

 private:
  void add(std::vector<Listed> items) {
    for (Listed& item : items) {
      listed_bytes_ += item.key.size();
      listed_.push_back({.key = std::move(item.key), .deletes = item.revision});
    }
    const bool is_enough = listed_.size() >= BatchWriter::kGatheredKeys ||
                           listed_bytes_ >= BatchWriter::kGatheredBytes;
    if (!is_enough && !how_.from.empty()) return next_page();
    listed_bytes_ = 0;
    writer_->write(std::exchange(listed_, {}), [self = shared_from_this()](Result<uint64_t> count) {
      if (!count) return self->done_(std::move(count));
      self->removed_ += *count;
      self->how_.from.empty() ? self->done_(self->removed_) : self->next_page();
    });
  }

  Client& client_;
  const std::shared_ptr<BatchWriter> writer_;
  const std::string prefix_;
  Callback<void(Result<uint64_t>)> done_;
  ListOptions how_;
  std::optional<Timestamp> began_;    // the moment of the first page; later writes stay
  std::vector<BatchedWrite> listed_;  // not deleted yet
  size_t listed_bytes_ = 0;
  uint64_t removed_ = 0;
};

}  // namespace

void get_many(Client& client, std::vector<std::string> keys, All<std::optional<Value>> done) {
  const size_t count = keys.size();
  gather<std::optional<Value>>(
      count,
      [&client, keys = std::move(keys)](size_t place, auto result) {
        client.get(keys[place], std::nullopt, std::move(result));
      },
      std::move(done));
}

void read_many(Client& client, std::vector<std::string> keys, All<std::optional<Found>> done) {
  const size_t count = keys.size();
  gather<std::optional<Found>>(
      count,
      [&client, keys = std::move(keys)](size_t place, auto result) {
        read(client, keys[place], {}, std::move(result));
      },
      std::move(done));
}

void exists_many(Client& client, std::vector<std::string> keys, All<ExistsReply> done) {
  const size_t count = keys.size();
  gather<ExistsReply>(
      count,
      [&client, keys = std::move(keys)](size_t place, auto result) {
        client.exists(keys[place], std::nullopt, std::move(result));
      },
      std::move(done));
}

void set_many(Client& client, std::vector<std::pair<std::string, std::string>> items,
              PutOptions options, All<WriteReply> done) {
  const size_t count = items.size();
  gather<WriteReply>(
      count,
      [&client, items = std::move(items), options = std::move(options)](size_t place, auto result) {
        put(client, items[place].first, items[place].second, options, std::move(result));
      },
      std::move(done));
}

void remove_many(Client& client, std::vector<std::string> keys, All<WriteReply> done) {
  const size_t count = keys.size();
  gather<WriteReply>(
      count,
      [&client, keys = std::move(keys)](size_t place, auto result) {
        client.remove(keys[place], std::nullopt, std::move(result));
      },
      std::move(done));
}

void remove_all(Client& client, std::string prefix, Callback<void(Result<uint64_t>)> done) {
  std::make_shared<Removal>(client, std::move(prefix), std::move(done))->next_page();
}

}  // namespace kahuna::client
